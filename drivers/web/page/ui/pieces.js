// @ts-check
/**
 * Chips and dice as decorative pictures.
 *
 * @module
 */

import { colourOf, initialOf, isBot } from './avatar.js';
import { h, s } from './dom.js';

/** The chips of the tray. */
export const CHIPS = [1, 5, 25, 100, 500];

/** An amount that fits on a chip: 1250 is `1.2k`. @param {number} amount */
export function short(amount) {
  if (amount < 1000) return String(amount);
  const [size, unit] = amount < 1e6 ? [1e3, 'k'] : amount < 1e9 ? [1e6, 'M'] : [1e9, 'G'];
  const scaled = amount / size;
  return `${scaled < 10 ? Math.floor(scaled * 10) / 10 : Math.floor(scaled)}${unit}`;
}

/** @param {string} classes @param {string} label @param {number} size The font size, in fortieths of the chip. */
const clay = (classes, label, size) =>
  s(
    'svg',
    { class: `chip ${classes}`, viewBox: '-20 -20 40 40', 'aria-hidden': 'true' },
    s('circle', { class: 'chip-body', r: 20 }),
    s('circle', { class: 'chip-edge', r: 17.6, pathLength: 24 }),
    s('circle', { class: 'chip-face', r: 13 }),
    s('text', { class: 'chip-text', y: '.35em', 'font-size': size }, label),
  );

/** A chip with an amount, in the colour of the largest chip that it contains. @param {number} amount */
export function chip(amount) {
  const label = short(amount);
  return clay(`chip-${CHIPS.findLast((value) => amount >= value) ?? 1}`, label, [18, 16, 12][label.length - 1] ?? 10);
}

/**
 * A chip with a player's colour and initial, or a robot's face for a bot. It has no digit, which would read as an amount.
 *
 * @param {import('./avatar.js').Person} person
 */
export function marker(person) {
  if (!isBot(person)) return clay(`marker ${colourOf(person)}`, initialOf(person).replace(/\d/, ''), 23);
  return s(
    'svg',
    { class: `chip marker bot ${colourOf(person)}`, viewBox: '0 0 40 40', 'aria-hidden': 'true' },
    s('rect', { class: 'chip-body', width: 40, height: 40 }),
    s('path', { class: 'chip-text', d: 'M8 10h8v9H8zM24 10h8v9h-8zM10 26h20v5H10z' }),
  );
}

/** A marker that stands for several players. @param {number} count */
export const crowd = (count) => clay('marker crowd', `+${count}`, count > 9 ? 17 : 21);

/** The pips of each face, as positions in a grid of three by three. */
const PIPS = [[4], [2, 6], [2, 4, 6], [0, 2, 6, 8], [0, 2, 4, 6, 8], [0, 2, 3, 5, 6, 8]];

/** One die, whose size follows the font size. @param {number} face @param {'white' | 'red'} [colour] */
export const die = (face, colour = 'white') =>
  s(
    'svg',
    { class: `die ${colour}`, viewBox: '0 0 40 40', 'aria-hidden': 'true' },
    s('rect', { x: 0.5, y: 0.5, width: 39, height: 39, rx: 6 }),
    ...(PIPS[face - 1] ?? []).map((at) =>
      s('circle', { cx: 10 + (at % 3) * 10, cy: 10 + Math.floor(at / 3) * 10, r: 3.8 }),
    ),
  );

/** Two dice. @param {readonly number[]} faces @param {'white' | 'red'} [colour] */
export const pair = (faces, colour) => h('span', { class: 'pair' }, ...faces.map((face) => die(face, colour)));
