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
/** The number of faces that a die shows before it settles. */
const TURNS = 5;

/** Fires `thrown` when the dice leave the hand and `landed` when they lie still. */
export class Dice extends EventTarget {
  /** The roll that lies on the table. @type {Throw | null} */
  shown = null;
  /** The tumbling roll and those that wait for it. @type {Throw[]} */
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
    if (this.#queue.push(roll) === 1) void this.#play();
  }

  async #play() {
    for (let roll = this.#queue[0]; roll; roll = this.#queue[0]) {
      this.dispatchEvent(new Event('thrown'));
      if (mayAnimate()) await this.#tumble(roll, this.#queue.length > 1 ? HURRIED_MS : TUMBLE_MS);
      this.rest(roll);
      this.#queue.shift();
      // A listener may not throw dice, or two loops would run.
      this.dispatchEvent(new Event('landed'));
    }
  }

  /** @param {Throw} roll @param {number} duration */
  async #tumble({ dice }, duration) {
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
    for (let turn = TURNS; turn >= 0; turn -= 1) {
      this.#faces(dice.map((face, index) => ((face - 1 + turn * (index ? 5 : 2)) % 6) + 1));
      // A hidden page's timers are slow, so it skips the rest.
      if (!document.hidden) await new Promise((resolve) => setTimeout(resolve, duration / (TURNS + 1)));
    }
  }

  /** @param {number[]} faces */
  #faces(faces) {
    this.#dice.forEach((element, index) => put(element, die(faces[index] ?? 1, 'red')));
  }
}
