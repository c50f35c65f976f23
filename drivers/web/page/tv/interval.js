// @ts-check
/**
 * The standings that cover the TV's felt between two rounds of a tournament, until the next throw.
 *
 * @module
 */

import { isBetweenRounds, progressOf } from '../night/rules.js';
import { chips, say, signed } from '../text/format.js';
import { words } from '../text/tv.js';
import { avatar } from '../ui/avatar.js';
import { h, redraw } from '../ui/dom.js';

const text = words.interval;
/** Two columns have room for this many lines. */
const MAX_LINES = 12;

/** Fills the element between rounds, and empties it otherwise. @param {HTMLElement} element @param {import('../table/game.js').Game} game @param {boolean} isOn */
export function showInterval(element, { night, table, isRolling }, isOn) {
  const { tournament } = night;
  const isShown = isOn && tournament && night.isScored && !isRolling && isBetweenRounds(tournament, table?.point);
  if (!isShown) return redraw(element, null, () => []);
  const [{ round, stake }, all] = [progressOf(tournament), night.ranked];
  const listed = all.length > MAX_LINES ? all.slice(0, MAX_LINES - 1) : all;
  redraw(element, [round, all], () => [
    h('h2', {}, say(text.title, { n: round - 1 })),
    h(
      'ul',
      {},
      ...listed.map((row) =>
        h(
          'li',
          { 'data-place': row.place },
          h('span', { class: 'quiet' }, `${row.place ?? '–'} `),
          avatar(row),
          h('bdi', {}, row.name),
          h('b', {}, ` ${row.score < 0 ? signed(row.score) : chips(row.score)}`),
        ),
      ),
      listed !== all && h('li', { class: 'quiet' }, say(text.more, { n: all.length - listed.length })),
    ),
    h('p', {}, say(round === tournament.stakes.length ? text.last : text.next, { round, n: chips(stake) })),
  ]);
}
