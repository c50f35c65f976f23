// @ts-check
/**
 * The stage's scoreboard: the leader on a card, and the others below, each with the latest roll's change.
 *
 * @module
 */

import { chips, say, signed } from '../text/format.js';
import { words } from '../text/tv.js';
import { h } from '../ui/dom.js';
import { die } from '../ui/pieces.js';
import { mayAnimate } from '../ui/preferences.js';
import { nameLinesOf, redrawToFit } from './fit.js';
import { faceOf } from './frame.js';

/** @typedef {import('./frame.js').Player} Player */

const text = words.scores;
const [MAX_ROWS, MAX_FACES] = [12, 2];

/** @param {HTMLElement} element @param {import('./frame.js').Frame} frame */
export function showScores(element, { players, left }) {
  const leaders = players.filter(({ isLeader }) => isLeader);
  const rows = leaders.length === 1 ? players.filter(({ isLeader }) => !isLeader) : players;
  const listed = rows.length > MAX_ROWS ? rows.slice(0, MAX_ROWS - 1) : rows;
  const shown = players.map((player) => ({ ...player, bets: null, risk: null, isReading: null }));
  /** @type {Map<string, number> | undefined} */
  let before;
  redrawToFit(element, [shown, left > 0], () => {
    before = mayAnimate() ? topsOf(element) : undefined;
    return [
      cardOf(leaders, rows, left),
      h(
        'ol',
        {},
        ...listed.map(rowOf),
        listed !== rows && h('li', { class: 'rest' }, say(text.more, { n: rows.length - listed.length })),
      ),
    ];
  });
  if (before) slide(element, before);
}

/** @param {Player[]} leaders @param {Player[]} rows @param {number} left */
function cardOf(leaders, rows, left) {
  const [leader, other] = leaders;
  if (!leader) return h('div', { id: 'tv-leader' }, h('h2', {}, text.noLeader), h('strong', {}, text.level));
  const rival = other ? undefined : rows.find(({ place }) => place);
  const gap = rival ? leader.score - rival.score : 0;
  return h(
    'div',
    { id: 'tv-leader', class: 'taken', ...(other ? {} : marksOf(leader)) },
    h('h2', {}, other ? text.tied : left ? text.leader : text.first),
    h('div', { class: 'faces' }, ...leaders.slice(0, MAX_FACES).map(other ? faceOf : portraitOf)),
    nameLinesOf(leaders),
    h('p', {}, h('b', {}, ` ${chips(leader.score)}`), !other && changeOf(leader)),
    h(
      'small',
      {},
      gap > 0 && ` ${say(text.ahead, { n: chips(gap) })}`,
      !other && leader.isOffline && ` · ${text.offline}`,
    ),
  );
}

/** @param {Player} player */
function rowOf(player) {
  const note = player.isOffline ? text.offline : player.score <= 0 && text.bust;
  return h(
    'li',
    { ...marksOf(player), class: player.isLeader && 'leading' },
    h('span', { class: 'place' }, `${player.place ?? '–'} `),
    portraitOf(player),
    h('span', { class: 'name' }, h('bdi', {}, player.name), note && h('em', {}, ` ${note}`)),
    changeOf(player),
    h('b', {}, ` ${chips(player.score)}`),
  );
}

/** @param {Player} player */
const marksOf = ({ key, name, score, isOffline, isShooter }) => ({
  title: name,
  'data-key': key,
  'data-score': score,
  'data-state': isOffline ? 'offline' : isShooter && 'shooter',
});

/** @param {Player} player */
function portraitOf(player) {
  const face = faceOf(player);
  if (player.isShooter) face.append(die(3, 'red'));
  return face;
}

/** @param {Player} player */
const changeOf = ({ change }) => change !== 0 && h('i', { class: change > 0 ? 'up' : 'down' }, ` ${signed(change)}`);

/** @param {HTMLElement} element */
const playersIn = (element) => [.../** @type {NodeListOf<HTMLElement>} */ (element.querySelectorAll('[data-key]'))];

/** @param {HTMLElement} element */
const topsOf = (element) => new Map(playersIn(element).map((row) => [row.dataset.key ?? '', row.offsetTop]));

/** Moves each player from their former place to the new one. @param {HTMLElement} element @param {Map<string, number>} before */
function slide(element, before) {
  for (const row of playersIn(element)) {
    const distance = (before.get(row.dataset.key ?? '') ?? row.offsetTop) - row.offsetTop;
    if (distance) row.animate({ translate: [`0 ${distance}px`, '0 0'] }, { duration: 500, easing: 'ease-in-out' });
  }
}
