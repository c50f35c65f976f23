// @ts-check
/**
 * Offers the return link to a player who has just joined without a spare key. No page can tell whether its storage lasts.
 *
 * @module
 */

import { returnLink } from '../join/keys.js';
import { hideBar, showBar } from '../ui/bar.js';
import { copyable } from '../ui/device.js';
import { h, put } from '../ui/dom.js';
import { Sheet } from '../ui/sheet.js';

const words = {
  offer: 'This browser may forget your chips.',
  save: 'Back up',
  dismiss: 'Later',
  title: 'Your return link',
  how: 'Copy this link into your notes. It brings your chips back in any browser.',
  label: 'Return link',
  secret: 'Anyone who sees it can take your chips.',
  again: 'It is also in the menu, under More › Key and recovery.',
};

/** @param {import('../table/game.js').Game} game */
export function offerReturnLink(game) {
  const open = () => {
    hideBar(words);
    const sheet = new Sheet('return-sheet', words.title);
    // Secrets do not stay in the document.
    sheet.addEventListener('close', () => put(sheet.body));
    sheet.open(
      h('p', {}, words.how),
      copyable('return-link', words.label, returnLink(game.node, game.id)),
      h('p', { class: 'warning' }, words.secret),
      h('p', { class: 'quiet' }, words.again),
    );
  };
  showBar(words, words.offer, [words.save, open], [words.dismiss, () => hideBar(words)]);
}
