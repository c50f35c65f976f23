// @ts-check
/**
 * Draws chips and dice.
 *
 * @module
 */

import { h, s } from './dom.js';

/** The chips of the tray, and the colours that casinos give them. */
export const CHIPS = [1, 5, 25, 100, 500, 1000];

/** The largest chip that an amount has. @param {number} amount */
const kind = (amount) => CHIPS.findLast((chip) => amount >= chip) ?? 1;

/** An amount that fits on a chip: 1250 is `1.2k`. @param {number} amount */
export function short(amount) {
  if (amount < 1000) return String(amount);
  const [size, unit] = amount < 1e6 ? [1e3, 'k'] : amount < 1e9 ? [1e6, 'M'] : [1e9, 'G'];
  const scaled = amount / size;
  return `${scaled < 10 ? Math.floor(scaled * 10) / 10 : Math.floor(scaled)}${unit}`;
}

/**
 * A chip with an amount.
 *
 * @param {number} amount
 * @param {object} [how]
 * @param {number} [how.x]
 * @param {number} [how.y]
 * @param {number} [how.radius]
 * @param {'up' | 'sent' | 'off'} [how.state]
 */
export function chip(amount, { x = 0, y = 0, radius = 17, state = 'up' } = {}) {
  const label = short(amount);
  const around = 2 * Math.PI * (radius - 2.5);
  const edge = `${(around / 16).toFixed(2)} ${(around / 16).toFixed(2)}`;
  const size = label.length > 3 ? radius * 0.62 : label.length > 2 ? radius * 0.74 : radius * 0.9;
  return s(
    'g',
    { class: `chip chip-${kind(amount)} chip-${state}`, transform: `translate(${x} ${y})` },
    s('circle', { class: 'chip-shadow', r: radius, cy: 2 }),
    s('circle', { class: 'chip-body', r: radius }),
    s('circle', { class: 'chip-edge', r: radius - 2.5, 'stroke-width': 5, 'stroke-dasharray': edge }),
    s('circle', { class: 'chip-face', r: radius - 5 }),
    s('text', { class: 'chip-text', 'font-size': size.toFixed(1), dy: '0.36em' }, label),
    state === 'off' && s('text', { class: 'chip-off', 'font-size': 9, y: radius + 7 }, 'OFF'),
  );
}

/** Where the pips are, in quarters of the die. @type {Record<number, [number, number][]>} */
const PIPS = {
  1: [[2, 2]],
  2: [[1, 1], [3, 3]],
  3: [[1, 1], [2, 2], [3, 3]],
  4: [[1, 1], [3, 1], [1, 3], [3, 3]],
  5: [[1, 1], [3, 1], [2, 2], [1, 3], [3, 3]],
  6: [[1, 1], [3, 1], [1, 2], [3, 2], [1, 3], [3, 3]],
};

/** One die. @param {number} face @param {{x?: number, y?: number, size: number}} where */
export function die(face, { x = 0, y = 0, size }) {
  const pips = PIPS[face] ?? [];
  const body = s('rect', { class: 'die-body', width: size, height: size, rx: size * 0.2 });
  const spots = pips.map(([column, row]) =>
    s('circle', { class: 'pip', cx: (column * size) / 4, cy: (row * size) / 4, r: size * 0.095 }),
  );
  return s('g', { class: 'die', transform: `translate(${x} ${y})` }, s('g', { class: 'cube' }, body, ...spots));
}

/** Two dice, whose size follows the font size. They are decorative. @param {readonly number[]} faces @param {'white' | 'red'} [colour] */
export const pair = (faces, colour = 'white') =>
  h('span', { class: 'pair', 'aria-hidden': 'true' }, ...faces.map((face) => s('svg', { class: `die ${colour}`, viewBox: '0 0 40 40' }, die(face, { size: 40 }))));

/** Two dice as a picture of their own. @param {[number, number]} faces @param {number} size */
export function diceIcon([a, b], size) {
  const box = { class: 'dice-icon', viewBox: '-1 -1 46 22', width: size * 2.2, height: size, 'aria-hidden': 'true' };
  return s('svg', box, die(a, { size: 20 }), die(b, { x: 24, size: 20 }));
}
