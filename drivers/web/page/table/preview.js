// @ts-check
/**
 * The strip above the felt: what each total would win or lose for the player's bets. The engine computes
 * the amounts. If the ways to roll a total differ, its cell has the best result above the worst.
 *
 * @module
 */

import { chips, say } from '../text/format.js';
import { words } from '../text/table.js';
import { h, redraw } from '../ui/dom.js';
import { short } from '../ui/pieces.js';

const { preview: text } = words;
const TOTALS = [2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12];

/** @param {HTMLElement} element @param {import('../../types.js').Scene | null} scene @param {string} terms Shown while there is no bet. */
export function showPreview(element, scene, terms) {
  const nets = scene?.preview;
  redraw(element, [nets, terms], () => {
    if (!nets) return [];
    return [
      nets.length
        ? h('ol', { 'aria-label': text.label }, ...TOTALS.map((total) => cell(total, nets)))
        : h('p', {}, terms || text.none),
    ];
  });
}

/** @param {number} total @param {number[]} nets */
function cell(total, nets) {
  const ways = [1, 2, 3, 4, 5, 6]
    .map((a) => ({ a, b: total - a }))
    .filter(({ a, b }) => a <= b && b <= 6)
    .map(({ a, b }) => ({ a, b, net: nets[(a - 1) * 6 + b - 1] ?? 0 }));
  const [best, worst] = [Math.max(...ways.map(({ net }) => net)), Math.min(...ways.map(({ net }) => net))];
  const results =
    best === worst
      ? resultOf(best)
      : ways.map(({ a, b, net }) => say(text.way, { result: resultOf(net), a, b })).join(', ');
  const sentence = `${total} ${results}`;
  return h(
    'li',
    { title: sentence, 'data-net': worst >= 0 ? Math.sign(best) : best <= 0 ? -1 : 0 },
    h('span', { class: 'heard' }, sentence),
    h('small', { 'aria-hidden': 'true' }, total),
    ...[...new Set([best, worst])].map((net) => {
      const amount = amountOf(net, best !== worst);
      return h('b', { 'aria-hidden': 'true', 'data-net': Math.sign(net), 'data-length': amount.length }, amount);
    }),
  );
}

/** @param {number} net */
const resultOf = (net) => say(net > 0 ? text.wins : net < 0 ? text.loses : text.even, { n: chips(Math.abs(net)) });

/** @param {number} net @param {boolean} isOneOfTwo */
const amountOf = (net, isOneOfTwo) => (net ? `${net > 0 ? '+' : '−'}${short(Math.abs(net))}` : isOneOfTwo ? '0' : '·');
