// @ts-check
/**
 * The way back into a game that its host has restored from a backup.
 *
 * @module
 */

import { OF_BRANCH } from '../node/profile.js';
import { joinText } from '../text/join.js';
import { h } from '../ui/dom.js';
import { later } from '../ui/later.js';
import { Sheet } from '../ui/sheet.js';
import { ofGame, ofTab } from '../ui/stored.js';
import { parseLink } from './address.js';
import { reloadWithKey } from './keys.js';

/** @typedef {import('../node/node.js').PageNode} PageNode */

const words = joinText.restored;

/** Whether the node has halted because the host no longer has its latest block. @param {PageNode} node */
export const isGameRestored = (node) => node.condition.restored === true;

/** Asks the player whether to continue, as soon as the node has proof of a restore. @param {PageNode} node */
export function watchRestore(node) {
  node.addEventListener('change', function ask() {
    if (!isGameRestored(node)) return;
    node.removeEventListener('change', ask);
    const sheet = new Sheet('restored', words.title);
    // Nothing works behind the sheet, and closing it is not consent.
    sheet.addEventListener('close', () => sheet.open());
    const button = h('button', { type: 'button', class: 'primary', onclick: () => rejoin(node) }, words.go);
    sheet.open(h('p', {}, words.what), h('p', {}, words.next), button);
  });
}

/** Forgets the old branch. The reload drops pending transactions. @param {PageNode} node */
async function rejoin(node) {
  const { Book } = await later(() => import('../social/book.js'));
  // The host's signed records stay, because the restore may have lost them.
  for (const name of OF_BRANCH) {
    ofGame.set(name, null);
    ofTab.set(`${node.condition.network}.${name}`, null);
  }
  ofGame.set('claims', null);
  ofGame.set('night', null);
  ofGame.set('previous-night', null);
  new Book(node.condition.network, node.key.peer).clear();
  // The player's joining may be undone too.
  const { ticket } = parseLink(ofGame.get('link') ?? '');
  if (ticket && !parseLink(location.hash).ticket) {
    history.replaceState(null, '', `#${[ticket, location.hash.slice(1)].filter(Boolean).join('&')}`);
  }
  reloadWithKey(node);
}
