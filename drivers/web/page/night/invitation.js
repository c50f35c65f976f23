// @ts-check
/**
 * The lobby's invitation: the group link's QR code, its short code, and its places and expiry.
 *
 * @module
 */

import { hostLink } from '../host/host-link.js';
import { isLoopback } from '../join/address.js';
import { groupLink } from '../join/group-link.js';
import { describeLink, joinCode, qrCode, spellCode } from '../menu/invite.js';
import { post } from '../node/server.js';
import { leadOf } from '../text/format.js';
import { menuText } from '../text/menu.js';
import { h, put } from '../ui/dom.js';

const words = menuText.invite;

/** @param {HTMLElement} element @param {import('../node/node.js').PageNode} node @param {import('../../types.js').GameView | null} view */
export async function showInvitation(element, node, view) {
  const hosted = hostLink.state?.game?.invitation;
  const invitation = hosted ?? view?.invitation;
  const shown = JSON.stringify([groupLink()?.slice(-8), invitation, node.condition.online]);
  if (!invitation || shown === element.dataset.shown) return;
  element.dataset.shown = shown;
  const join = await joinCode(node).catch(() => null);
  /** @type {import('../../api.js').ShortCodeView | null} */
  const short = join && (await post('code', { type: 'show', ticket: join.link }).catch(() => null));
  if (shown !== element.dataset.shown) return;
  element.hidden = false;
  put(
    element,
    // The short link has larger modules.
    short ? qrCode(node, short.qr_link, words.code) : join?.code,
    h(
      'div',
      {},
      h('h3', {}, join ? words.scan : menuText.host.link),
      short && h('p', { class: 'short-code' }, ...spellCode(short)),
      h('p', { id: 'lobby-link' }, describeLink(invitation, hosted ? 0 : leadOf(node.condition))),
      join && isLoopback(short?.qr_link ?? join.link) && h('p', {}, words.local),
    ),
  );
}
