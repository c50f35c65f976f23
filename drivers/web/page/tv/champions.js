// @ts-check
/**
 * The holder of the title, and everybody's wins, in the TV's lobby. Both are the host's word.
 *
 * @module
 */

import { say } from '../text/format.js';
import { words } from '../text/tv.js';
import { avatar } from '../ui/avatar.js';
import { crown } from '../ui/crown.js';
import { byId, h } from '../ui/dom.js';
import { nameLinesOf, redrawToFit } from './fit.js';
import { faceOf } from './frame.js';

/** @typedef {import('../table/game.js').Game} Game */

const text = words.champions;
const [MAX_WINNERS, MAX_FACES] = [4, 2];

/** Fills the element once a tournament has been won, and empties it otherwise. @param {HTMLElement} element @param {Game} game */
export function showChampions(element, { night }) {
  const holders = (night.terms?.holders ?? []).map((key) => night.personOf(key));
  const winners = Object.entries(night.terms?.wins ?? {})
    .sort(([, a], [, b]) => b - a)
    .slice(0, MAX_WINNERS)
    .map(([key, n]) => ({ ...night.personOf(key), n }));
  redrawToFit(element, [holders, winners], () => {
    if (!holders.length) return [];
    return [
      h('div', { class: 'faces' }, ...holders.slice(0, MAX_FACES).map((one) => faceOf({ ...one, isLeader: true }))),
      h('div', {}, h('h3', {}, text.title[Number(holders.length > 1)]), nameLinesOf(holders), h('p', {}, text.note)),
      h(
        'ol',
        { 'aria-label': text.label },
        ...winners.map(({ n, ...one }) =>
          h(
            'li',
            {},
            avatar(one),
            h('bdi', {}, one.name),
            h('b', {}, ` ${say(text.wins[Number(n > 1)] ?? '', { n })}`),
          ),
        ),
      ),
    ];
  });
}

/** Crowns the holders' avatars on the rail, and no others. @param {string[]} holders */
export function crownSeats(holders) {
  for (const face of byId('rail').querySelectorAll('.avatar')) {
    const isHolder = holders.includes(face.closest('.seat')?.getAttribute('data-player') ?? '');
    const worn = face.querySelector('.crown');
    if (!isHolder) worn?.remove();
    else if (!worn) face.append(crown());
  }
}
