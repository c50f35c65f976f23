// @ts-check
/**
 * The header's title and buttons.
 *
 * @module
 */

import { say } from '../text/format.js';
import { words } from '../text/table.js';
import { byId, h, mark, put, redraw, tell } from '../ui/dom.js';
import { icon } from '../ui/icons.js';

const { header } = words;

/** Draws the buttons that need no data. @param {import('../ui/sound.js').Sound} sound */
export function emptyHeader(sound) {
  put(byId('menu'), icon('menu'));
  put(byId('standings'), icon('trophy'));
  put(byId('chat'), icon('chat'));
  put(byId('leave-tv'), icon('close'));
  // Only the TV view, which has no menu, shows this button.
  const mute = byId('mute');
  const showMute = () => {
    put(mute, icon(sound.isMuted ? 'muted' : 'sound'));
    mark(mute, { 'aria-pressed': String(sound.isMuted) });
  };
  mute.addEventListener('click', () => sound.toggle());
  sound.addEventListener('change', showMute);
  showMute();
}

/** Keeps the header current. @param {import('./game.js').Game} game */
export function connectHeader(game) {
  const showTable = () => {
    const { name, deceived } = game.node.condition;
    tell(byId('where'), game.table?.name ?? name);
    const title = game.table ? `${game.table.name} · BitCraps` : 'BitCraps';
    if (document.title !== title) document.title = title;
    const verified = byId('verified');
    const label = deceived ? header.unverified : header.verified;
    redraw(verified, label, () => [icon(deceived ? 'warning' : 'shield'), h('span', {}, label)]);
    mark(verified, {
      hidden: !game.scene && !game.night.closed?.log.size,
      'data-bad': deceived,
      'aria-label': deceived ? label : header.verifiedLabel,
    });
  };
  game.addEventListener('change', showTable);
  showTable();
}

/** Shows the chat's news in the header. @param {import('../social/chat.js').Chat} chat */
export function connectChat(chat) {
  const showChat = () => {
    const unread = chat.unread > 9 ? '9+' : chat.unread || '';
    redraw(byId('chat'), unread, () => [icon('chat'), h('b', { class: 'count', 'aria-hidden': 'true' }, unread)]);
    mark(byId('chat'), { 'aria-label': unread ? say(header.unread, { n: unread }) : header.chat });
  };
  chat.addEventListener('change', showChat);
}
