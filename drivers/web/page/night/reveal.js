// @ts-check
/**
 * Reveals a podium from its lowest step to its highest. It only sets `data-reveal` on an element, to the place that is
 * revealed next and then to 0, so the content can be redrawn meanwhile. Screen readers have the whole result at once.
 *
 * @module
 */

/** The suspense before each place, from the first. */
const DELAYS_MS = [2200, 1500, 1200];

export class Reveal {
  #element;
  #onReveal;
  /** The places that are still hidden, highest first. @type {number[]} */
  #hidden = [];
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /** @param {HTMLElement} element @param {(place: number) => void} onReveal */
  constructor(element, onReveal) {
    this.#element = element;
    this.#onReveal = onReveal;
    for (const name of ['click', 'keydown']) element.addEventListener(name, () => this.finish());
  }

  /** @param {number[]} places Highest first. */
  start(places) {
    this.#hidden = matchMedia('(prefers-reduced-motion: reduce)').matches ? [] : [...places];
    this.#schedule();
  }

  /** Shows everything at once. */
  finish() {
    this.start([]);
  }

  #schedule() {
    const next = this.#hidden.pop() ?? 0;
    this.#element.dataset.reveal = String(next);
    clearTimeout(this.#timer);
    if (!next) return;
    this.#timer = setTimeout(
      () => {
        this.#schedule();
        this.#onReveal(next);
      },
      DELAYS_MS[next - 1],
    );
  }
}
