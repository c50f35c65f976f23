// @ts-check
/**
 * Touch, mouse and keyboard input on a group of spots. A group is one tab stop, and arrow keys move
 * within it by position, so they follow whichever layout the screen has.
 *
 * @module
 */

import { spotAt } from './spot.js';

/** @typedef {(spot: import('./spot.js').Spot) => void} Action */

/** A longer touch asks for an explanation. */
const HOLD_MS = 550;
/** @type {Record<string, [number, number]>} */
const ARROWS = { ArrowLeft: [-1, 0], ArrowRight: [1, 0], ArrowUp: [0, -1], ArrowDown: [0, 1] };

/** @param {HTMLElement} group */
const visibleSpots = (group) =>
  [.../** @type {NodeListOf<HTMLElement>} */ (group.querySelectorAll('.spot:not([inert])'))].filter(
    (spot) => spot.offsetParent,
  );

/** Gives a group a tab stop if it has none, or if a new layout has hidden it. @param {HTMLElement} group */
export function keepTabStop(group) {
  const stop = /** @type {HTMLElement | null} */ (group.querySelector('.spot[tabindex="0"]'));
  if (!stop || stop.inert || (stop.closest('#centre') && !stop.offsetParent))
    moveTabStop(group, group.querySelector('.spot'));
}

/** @param {HTMLElement} group @param {Element | null} spot */
function moveTabStop(group, spot) {
  group.querySelector('.spot[tabindex="0"]')?.setAttribute('tabindex', '-1');
  spot?.setAttribute('tabindex', '0');
}

/** @param {HTMLElement} group @param {{tap: Action, explain: Action, down: Action}} actions */
export function listen(group, { tap, explain, down }) {
  const run = (/** @type {Event} */ event, /** @type {Action} */ action) => {
    const spot = spotAt(event.target);
    if (!spot) return;
    event.preventDefault();
    action(spot);
  };
  group.addEventListener('click', (event) => run(event, tap));
  // iOS has no `contextmenu` event, so a long touch is measured here.
  let touchedAt = Infinity;
  group.addEventListener('touchstart', (event) => (touchedAt = event.timeStamp), { passive: true });
  group.addEventListener(
    'touchend',
    (event) => event.cancelable && event.timeStamp - touchedAt > HOLD_MS && run(event, explain),
  );
  group.addEventListener('pointercancel', () => (touchedAt = Infinity));
  group.addEventListener('contextmenu', (event) => run(event, explain));
  group.addEventListener('focusin', (event) => {
    const spot = spotAt(event.target);
    if (spot) moveTabStop(group, spot.element);
  });
  group.addEventListener('keydown', (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const arrow = ARROWS[event.key];
    if (arrow) run(event, ({ element }) => neighbour(group, element, arrow)?.focus());
    else if (event.repeat && event.key === 'Enter') event.preventDefault();
    else if (event.repeat) return;
    else if (['Delete', 'Backspace'].includes(event.key)) run(event, down);
    else if (['i', 'I', '?'].includes(event.key)) run(event, explain);
  });
}

/** The nearest spot in a direction, preferring those in line. @param {HTMLElement} group @param {HTMLElement} from @param {[number, number]} direction */
function neighbour(group, from, [dx, dy]) {
  const a = from.getBoundingClientRect();
  const scored = visibleSpots(group).map((spot) => {
    const b = spot.getBoundingClientRect();
    const gap = dx ? (dx > 0 ? b.left - a.right : a.left - b.right) : dy > 0 ? b.top - a.bottom : a.top - b.bottom;
    const overlap = dx
      ? Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top)
      : Math.min(a.right, b.right) - Math.max(a.left, b.left);
    const offset = Math.abs(dx ? b.top + b.bottom - a.top - a.bottom : b.left + b.right - a.left - a.right);
    // Neighbours share their border, so they overlap by a few pixels.
    return { spot, score: gap < -4 ? Infinity : gap + (overlap > 4 ? 0 : 10_000 - overlap) + offset / 100 };
  });
  return scored.filter(({ score }) => score < Infinity).sort((x, y) => x.score - y.score)[0]?.spot;
}
