// @ts-check
/**
 * The example hand in the TV's lobby. All steps stay on screen, and `room.css` plays them in turn, so that nothing is
 * lost with reduced motion or a screen reader. Its dice are white, unlike those of a real roll.
 *
 * @module
 */

import { chips, say } from '../text/format.js';
import { words } from '../text/tv.js';
import { h } from '../ui/dom.js';
import { chip, pair } from '../ui/pieces.js';

const text = words.example;

/** @param {number} stake @param {boolean} isCrapless */
export function exampleHand(stake, isCrapless) {
  const pictures = [
    [h('span', { class: 'example-line' }, text.line, chip(stake))],
    [pair([4, 2])],
    [pair([5, 4])],
    [pair([3, 3]), chip(stake)],
  ];
  const steps = text.steps.map(([title, usual = '', crapless = usual], index) =>
    h(
      'li',
      {},
      h('b', {}, title),
      h('div', { 'aria-hidden': 'true' }, ...(pictures[index] ?? [])),
      h('p', {}, say(isCrapless ? crapless : usual, { n: chips(stake) })),
    ),
  );
  return [h('h3', {}, text.title), h('ol', {}, ...steps)];
}
