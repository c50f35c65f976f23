// @ts-check
/**
 * The emblems of a tournament's awards. The core names them, and decides who gets which.
 *
 * @module
 */

import { s } from '../ui/dom.js';

/** Line drawings in a box of 24 by 24. @type {Record<string, string>} */
const EMBLEMS = {
  big_win: 'm12 2.5 3 6.3 6.5 1-4.7 4.7 1.1 6.7-5.9-3.2-5.9 3.2 1.1-6.7-4.7-4.7 6.5-1z',
  comeback: 'M2 10l6 9L21 5M14 5h7v7',
  front_runner: 'M5 22V3h15l-4 5 4 5H5',
  streak: 'M13 2 4 14h7l-1 8 10-13h-7z',
  hot_shooter: 'M12 2q1 4 5 8a7 7 0 1 1-11 1q1 2 3 2 0-7 3-11z',
  high_roller: 'M7 4h10l5 6-10 11L2 10zM2 10h20M9 10l3 11 3-11',
  contrarian: 'M3 8h17m-4-4 4 4-4 4M21 17H4m4-4-4 4 4 4',
  hard_luck: 'M7 15a4.5 4.5 0 1 1 1-9 5 5 0 0 1 9 2 3.5 3.5 0 0 1 0 7zM8 18l-1 3M13 18l-1 3M18 18l-1 3',
  reliable: 'M12 7a2.5 2.5 0 1 1 .01 0zv15M8 11h8M4 14q0 8 8 8t8-8',
  spectator: 'M2 12q10-14 20 0-10 14-20 0zM12 9a3 3 0 1 0 .01 0',
};

/** @param {import('../../types.js').Award} award */
export const emblemOf = ({ type }) =>
  s('svg', { class: 'icon emblem', viewBox: '0 0 24 24', 'aria-hidden': 'true' }, s('path', { d: EMBLEMS[type] }));
