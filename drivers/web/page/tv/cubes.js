// @ts-check
/**
 * The stage's large dice. They are blank until they are given a verified roll. Only transforms are animated, which a
 * TV's slow processor leaves to the compositor.
 *
 * @module
 */

import { h, mark, redraw } from '../ui/dom.js';
import { die } from '../ui/pieces.js';

/**
 * Each die's way from the left edge, off the far wall, to its place: [share of the time, x, y, scale], in em.
 * A larger scale is higher above the cloth.
 */
const PATHS = [
  [
    [0, -3.4, 0.9, 1.5],
    [0.22, -0.6, 0.3, 0.95],
    [0.34, 1, -0.1, 1.2],
    [0.48, 2.7, -0.35, 0.95],
    [0.64, 1.2, -0.25, 1.12],
    [0.8, 0.3, 0.04, 1],
  ],
  [
    [0, -4.8, 1.4, 1.6],
    [0.24, -1.6, 0.8, 0.95],
    [0.38, 0.2, 0.6, 1.25],
    [0.52, 1.7, 0.5, 0.95],
    [0.68, 0.8, 0.15, 1.1],
    [0.84, 0.15, 0.05, 1],
  ],
];
const SPINS = [
  'rotateX(720deg) rotateY(-630deg) rotateZ(-200deg)',
  'rotateX(-540deg) rotateY(-810deg) rotateZ(260deg)',
];

/** The six faces of a die, in the order of `show.css`: the upper one, then opposite pairs. @param {number} top */
function facesOf(top) {
  const sides = [1, 2, 3].filter((face) => face !== top && face !== 7 - top);
  return [top, ...sides].flatMap((face) => [face, 7 - face]);
}

export class Cubes {
  #cubes = PATHS.map(() => h('div', { class: 'cube' }));
  #carriers = this.#cubes.map((cube) => h('div', { class: 'carrier' }, h('div', { class: 'tilt' }, cube)));
  element = h('div', { id: 'tv-dice', 'aria-hidden': 'true' }, ...this.#carriers);

  /** Lays the dice down. @param {readonly number[] | null} dice @param {boolean} [isShaking] */
  rest(dice, isShaking = false) {
    mark(this.element, { 'data-faces': dice?.join(' '), 'data-shaking': isShaking });
    this.#cubes.forEach((cube, index) => {
      const top = dice?.[index];
      redraw(cube, top ?? 0, () => facesOf(top ?? 1).map((face) => h('div', {}, top !== undefined && die(face))));
    });
  }

  /** @param {readonly number[]} dice @param {number} duration */
  throw(dice, duration) {
    this.rest(dice);
    if (duration <= 0) return;
    PATHS.forEach((path, index) => {
      const steps = path.map(([offset, x, y, scale]) => ({
        offset,
        transform: `translate(${x}em, ${y}em) scale(${scale})`,
      }));
      this.#carriers[index]?.animate([...steps, { transform: 'translate(0, 0) scale(1)' }], { duration });
      this.#cubes[index]?.animate(
        { transform: [SPINS[index] ?? '', 'rotateX(0) rotateY(0) rotateZ(0)'] },
        { duration, easing: 'cubic-bezier(0.3, 0.4, 0.7, 1)' },
      );
    });
  }
}
