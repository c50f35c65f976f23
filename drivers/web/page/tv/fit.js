// @ts-check
/**
 * Shrinks a line of large text until it fits, because TVs have very different fonts.
 *
 * @module
 */

import { h, redraw } from '../ui/dom.js';
import { MAX_NAMED, whoOf } from './news.js';

/** Rounded widths must not cut off the last letter. */
const MARGIN = 0.97;

/**
 * Redraws an element that is on screen, and gives its `strong` line `--fit`, the factor for its font size.
 *
 * @param {Parameters<typeof redraw>} drawing
 */
export function redrawToFit(...drawing) {
  const [element] = drawing;
  const before = element.querySelector('strong');
  redraw(...drawing);
  const line = element.querySelector('strong');
  if (!line || line === before) return;
  // The styles cut off a name that is too long.
  const name = line.querySelector('bdi');
  const wanted = line.scrollWidth + (name ? name.scrollWidth - name.clientWidth : 0);
  if (wanted > line.clientWidth) line.style.setProperty('--fit', String((MARGIN * line.clientWidth) / wanted));
}

/** The `strong` element for some players: each name on its own line, or their number. @param {{name: string}[]} people */
export function nameLinesOf(people) {
  const names = people.length > MAX_NAMED ? [whoOf(people)] : people.map(({ name }) => name);
  return h('strong', {}, ...names.flatMap((name, index) => [index > 0 && ' ', h('bdi', {}, name)]));
}
