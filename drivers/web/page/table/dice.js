// @ts-check
/**
 * The dice. Every roll tumbles, in order; rolls that queue up tumble faster, so the page never falls far
 * behind the table.
 *
 * @module
 */

import { say } from '../text/format.js';
import { words } from '../text/table.js';
import { h, mark, put } from '../ui/dom.js';
import { die } from '../ui/pieces.js';
import { mayAnimate } from '../ui/preferences.js';

/** @typedef {import('./game.js').Throw} Throw */

const TUMBLE_MS = 600;
const HURRIED_MS = 250;
/** Every roll has landed this long after it came, however many wait and however late the timers are. */
const MAX_DELAY_MS = 1500;
/** The number of faces that a die shows before it settles. */
const TURNS = 5;

/** Fires `thrown`, with `{dice, duration}`, when the dice leave the hand, and `landed` when they lie still. */
export class Dice extends EventTarget {
  /** The roll that lies on the table. @type {Throw | null} */
  shown = null;
  /** The duration of a throw, if it is not the usual one. @type {number | null} */
  tumbleMs = null;
  /** The tumbling roll and those that wait for it. @type {(Throw & {landsBy: number})[]} */
  #queue = [];
  #dice = [h('span'), h('span')];

  /** @param {HTMLElement} element */
  constructor(element) {
    super();
    this.element = element;
    put(element, ...this.#dice);
    this.rest(null);
  }

  get isTumbling() {
    return this.#queue.length > 0;
  }

  /** Shows a roll without throwing it. @param {Throw | null} roll */
  rest(roll) {
    this.shown = roll;
    const [a, b] = roll?.dice ?? [5, 2];
    this.#faces([a, b]);
    mark(this.element, {
      'data-round': roll?.round ?? null,
      'aria-label': roll ? say(words.stage.dice, { a, b, total: a + b }) : words.stage.noDice,
    });
  }

  /** @param {Throw} roll */
  throw(roll) {
    if (this.#queue.push({ ...roll, landsBy: performance.now() + MAX_DELAY_MS }) === 1) void this.#play();
  }

  async #play() {
    for (let roll = this.#queue[0]; roll; roll = this.#queue[0]) {
      const wanted = this.#queue.length > 1 ? HURRIED_MS : (this.tumbleMs ?? TUMBLE_MS);
      const duration = mayAnimate() ? Math.min(wanted, roll.landsBy - performance.now()) : 0;
      this.dispatchEvent(new CustomEvent('thrown', { detail: { dice: roll.dice, duration } }));
      if (duration > 0) await this.#tumble(roll, duration);
      this.rest(roll);
      this.#queue.shift();
      // A listener may not throw dice, or two loops would run.
      this.dispatchEvent(new Event('landed'));
    }
  }

  /** @param {Throw} roll @param {number} duration */
  async #tumble({ dice }, duration) {
    const [end, step] = [performance.now() + duration, duration / (TURNS + 1)];
    this.#dice.forEach((element, index) => {
      const spin = index ? 620 : 800;
      element.animate(
        [
          { transform: `translate(${5 - index}em, ${index ? 1.6 : 0.7}em) rotate(${spin}deg) scale(1.5)`, opacity: 0 },
          { opacity: 1, offset: 0.08 },
          { transform: `translate(${index ? 1.2 : 1.6}em, .15em) rotate(${spin * 0.45}deg) scale(1)`, offset: 0.35 },
          {
            transform: `translate(${index ? 0.3 : -0.2}em, -.18em) rotate(${spin * 0.15}deg) scale(1.15)`,
            offset: 0.6,
          },
          { transform: 'translate(.08em, .04em) rotate(-14deg) scale(1)', offset: 0.85 },
          { transform: 'none' },
        ],
        { duration, easing: 'ease-out' },
      );
    });
    // A hidden page's timers are slow, so it skips the rest.
    for (let left = duration; left > 0 && !document.hidden; left = end - performance.now()) {
      const turn = Math.min(TURNS, Math.floor(left / step));
      this.#faces(dice.map((face, index) => ((face - 1 + turn * (index ? 5 : 2)) % 6) + 1));
      await new Promise((resolve) => setTimeout(resolve, Math.min(step, left)));
    }
  }

  /** @param {number[]} faces */
  #faces(faces) {
    this.#dice.forEach((element, index) => put(element, die(faces[index] ?? 1, 'red')));
  }
}
