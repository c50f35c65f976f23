// @ts-check
/**
 * Makes a double tap count once, everywhere on the page: on one button, and on whatever the first tap
 * has brought under the finger, such as a spot below a sheet that closes.
 *
 * @module
 */

/** The longest interval within a double tap. */
export const DOUBLE_TAP_MS = 350;
/** On a spot, slower taps are counted one by one. */
const STACKING_MS = 250;
/** The largest distance within a double tap. */
export const DOUBLE_TAP_PX = 24;
/** The time for which a {@link Guard} stays on. */
const GUARD_MS = 500;

/**
 * Drops each click that repeats the previous one, and the repeats of a held Enter key.
 *
 * Players stack chips by tapping a spot quickly, so speed alone does not identify a mistake there. The
 * count does: two quick taps bet one chip, and a third shows that all of them were meant.
 */
export function ignoreDoubleTaps() {
  /** The previous click, and the number of quick taps on its spot. @type {{event: MouseEvent, target: Element, count: number} | null} */
  let last = null;
  let isMouse = false;
  const capture = { capture: true };
  addEventListener('pointerdown', (event) => (isMouse = event.pointerType === 'mouse'), capture);
  addEventListener(
    'input',
    ({ target }) => target instanceof Element && !target.matches('[type="radio"], [type="checkbox"]') && (last = null),
    capture,
  );
  addEventListener(
    'keydown',
    (event) => {
      if (event.key !== 'Enter' && event.key !== ' ') last = null;
      else if (event.repeat && event.key === 'Enter' && !(event.target instanceof HTMLTextAreaElement))
        event.preventDefault();
    },
    capture,
  );
  addEventListener(
    'click',
    (event) => {
      if (!event.isTrusted || !(event.target instanceof Element)) return;
      // A label forwards its click to its control.
      if (last?.target instanceof HTMLLabelElement && last.target.control === event.target) return;
      const target = event.target.closest('button, label') ?? event.target;
      const before = last && repeats(event, last.event, isMouse) ? last : null;
      last = { event, target, count: 1 };
      if (!before) return;
      if (target === before.target && before.count > 0 && target.matches('.spot, .arm')) {
        if (!event.detail || event.timeStamp - before.event.timeStamp > STACKING_MS) return;
        last.count = before.count + 1;
        if (last.count === 3) /** @type {HTMLElement} */ (target).click();
        if (last.count > 2) return;
      } else last.count = 0;
      event.preventDefault();
      event.stopImmediatePropagation();
    },
    capture,
  );
}

/** A click from the keyboard has no `detail`, and the system counts those of a mouse. @param {MouseEvent} event @param {MouseEvent} previous @param {boolean} isMouse */
function repeats(event, previous, isMouse) {
  const isSoon = event.timeStamp - previous.timeStamp < DOUBLE_TAP_MS;
  if (!event.detail) return isSoon && !previous.detail;
  if (isMouse) return event.detail > 1;
  return isSoon && Math.hypot(event.clientX - previous.clientX, event.clientY - previous.clientY) < DOUBLE_TAP_PX;
}

/** Disables a button for a moment after it has appeared or changed its meaning. */
export class Guard {
  isOn = false;
  #timer = 0;
  #changed;

  /** @param {(isOn: boolean) => void} changed */
  constructor(changed) {
    this.#changed = changed;
  }

  /** Starts the moment, or starts it again. */
  start() {
    clearTimeout(this.#timer);
    this.#timer = window.setTimeout(() => this.stop(), GUARD_MS);
    this.#changed((this.isOn = true));
  }

  stop() {
    clearTimeout(this.#timer);
    this.#changed((this.isOn = false));
  }
}
