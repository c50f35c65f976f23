// @ts-check
/**
 * A tournament's podium: one step for each of the first three places, on which players who share a place stand together.
 *
 * @module
 */

import { words } from '../text/closing.js';
import { chips, listNames, say } from '../text/format.js';
import { counted } from '../text/social.js';
import { avatar } from '../ui/avatar.js';
import { crown } from '../ui/crown.js';
import { h } from '../ui/dom.js';

/** @typedef {import('./summary.js').Row} Row */
/** @typedef {{place: number, players: Row[]}} Step */

/** The most faces and names on one step. */
export const MAX_FACES = 3;

/** Returns the steps that somebody stands on, highest first. @param {Row[]} rows @returns {Step[]} */
export const stepsOf = (rows) =>
  [1, 2, 3]
    .map((place) => ({ place, players: rows.filter((row) => row.place === place) }))
    .filter(({ players }) => players.length > 0);

/** @param {Step} step */
export function drawStep({ place, players }) {
  const [{ score, rollOff, wins }] = /** @type {[Row]} */ (players);
  const faces = players.slice(0, MAX_FACES);
  return h(
    'li',
    { class: `tone-place-${place}`, 'data-place': place, 'data-faces': faces.length },
    h(
      'div',
      { class: 'standing' },
      place === 1 && crown(),
      h('span', { class: 'faces' }, ...faces.map(avatar)),
      h('bdi', {}, listNames(players, 'conjunction', MAX_FACES)),
    ),
    h(
      'div',
      { class: 'step' },
      h('b', { class: 'place' }, words.podium.places[place - 1]),
      h('b', { class: 'score' }, chips(score ?? 0)),
      rollOff.length > 0 && h('small', {}, say(words.podium.rollOff, { totals: rollOff.join(', ') })),
      place === 1 && players.length === 1 && wins > 1 && h('small', {}, counted(wins, words.win)),
    ),
  );
}
