// @ts-check
/**
 * The sandbox's time, which the visitor can slow down or stop. The page and the worker each have one of these clocks.
 *
 * @module
 */

/** The speeds, as multiples of real time. At the slow one, a message between validators takes about 0.4 s. */
export const SPEEDS = { normal: 1, slow: 0.1, paused: 0 };

const realNow = performance.now.bind(performance);
const realDate = Date.now;

class Clock {
  #speed = SPEEDS.normal;
  /** The real time and this clock's at the last change of speed. */
  #changed = { real: 0, own: 0 };

  get speed() {
    return this.#speed;
  }

  set speed(speed) {
    const real = realNow();
    this.#changed = { real, own: this.now(real) };
    this.#speed = speed;
  }

  /** The counterpart of `performance.now`. */
  now(real = realNow()) {
    return this.#changed.own + (real - this.#changed.real) * this.#speed;
  }

  /** The counterpart of `Date.now`. */
  date() {
    const real = realNow();
    return Math.round(realDate() - real + this.now(real));
  }
}

export const clock = new Clock();
