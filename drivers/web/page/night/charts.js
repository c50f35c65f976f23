// @ts-check
/**
 * The charts of a night as lists of shapes, which the screen draws as SVG and the saved picture on a canvas. Their
 * text is {@link TEXT} units high.
 *
 * @module
 */

import { chips, say } from '../text/format.js';
import { words } from '../text/closing.js';
import { colourOf } from '../ui/avatar.js';
import { short } from '../ui/pieces.js';

/** @typedef {import('./figures.js').Figures} Figures */
/**
 * `tone` is a class that sets `--colour`. A path without a `width` is filled. A text is centred on `y`.
 *
 * @typedef {{tone: string, path: string, width?: number, dash?: number[]}
 *   | {tone: string, text: string, x: number, y: number, align: 'start' | 'middle' | 'end'}} Shape
 */

export const TEXT = 10;
/** The height of a line's label. */
const LABEL = 12;
/** The most lines in a chart. */
export const MAX_LINES = 12;
/** The most characters of a name at the end of its line. */
const NAME_LENGTH = 9;
/** Lines differ in more than colour. */
const DASHES = [[], [5, 2.5], [1, 2.5], [7, 2.5, 1, 2.5]];

/** @param {number} x @param {number} y */
const point = (x, y) => `${x.toFixed(1)} ${y.toFixed(1)}`;

/** @param {string} name */
function shortened(name) {
  const characters = [...name];
  return characters.length > NAME_LENGTH
    ? `${characters
        .slice(0, NAME_LENGTH - 1)
        .join('')
        .trim()}…`
    : name;
}

/** An upper estimate, because the font is not known. @param {string} text */
const widthOf = (text) =>
  [...text].reduce(
    (sum, character) => sum + (/[mwMW…\u0530-\u{10ffff}]/u.test(character) ? 11 : /\p{Lu}/u.test(character) ? 7.5 : 6),
    0,
  );

/** Returns round values that span a range in a few steps. @param {number} low @param {number} high */
function ticksOf(low, high) {
  const least = Math.max(1, (high - low) / 7);
  const power = 10 ** Math.floor(Math.log10(least));
  const step = power * ([1, 2, 5].find((factor) => factor * power >= least) ?? 10);
  const [first, last] = [Math.floor(low / step), Math.ceil(high / step)];
  return Array.from({ length: Math.max(2, last - first + 1) }, (_, index) => (first + index) * step);
}

/** Moves ascending positions apart until they are a label's height from each other. @param {number[]} wanted @param {number} bottom */
function spread(wanted, bottom) {
  let edge = -Infinity;
  const lowered = wanted.map((y) => (edge = Math.max(y, edge + LABEL)));
  return lowered.map((y, index) => Math.min(y, bottom - (wanted.length - 1 - index) * LABEL));
}

/** The leaders, and the page's player in any case. @param {import('./summary.js').Row[]} rows */
export function charted(rows) {
  const own = rows.slice(MAX_LINES).filter(({ isYou }) => isYou);
  return [...rows.slice(0, MAX_LINES - own.length), ...own].sort((a, b) => b.net - a.net);
}

/**
 * Each player's net winnings over the night, with the name at the end of the line.
 *
 * @param {Figures} figures
 * @param {import('./summary.js').Row[]} rows Highest net winnings first.
 * @param {number} width
 * @param {number} height
 * @returns {Shape[]}
 */
export function seriesChart({ series, rolls }, rows, width, height) {
  const lines = rows.map((row) => ({ ...row, name: shortened(row.name), values: series.get(row.key) ?? [] }));
  const all = lines.flatMap(({ values }) => values);
  const ticks = ticksOf(
    all.reduce((a, b) => Math.min(a, b), 0),
    all.reduce((a, b) => Math.max(a, b), 0),
  );
  const [low = 0, high = 1] = [ticks[0], ticks.at(-1)];
  const tickText = (/** @type {number} */ tick) => `${tick > 0 ? '+' : tick < 0 ? '−' : ''}${short(Math.abs(tick))}`;
  const left = Math.max(...ticks.map((tick) => widthOf(tickText(tick)))) + 5;
  const right = width - Math.max(0, ...lines.map(({ name }) => widthOf(name))) - 14;
  const [top, bottom] = [LABEL / 2, height - 2 * TEXT];
  const x = (/** @type {number} */ index) => left + ((right - left) * index) / rolls;
  const y = (/** @type {number} */ net) => bottom - ((bottom - top) * (net - low)) / (high - low);
  const places = spread(
    lines.map(({ net }) => y(net)),
    height - LABEL / 2,
  );
  /** @type {Shape[][]} */
  const drawn = lines.map((line, index) => {
    const [tone, place = 0] = [colourOf(line), places[index]];
    const path = `M${line.values.map((net, at) => point(x(at), y(net))).join('L')}`;
    return [
      { tone, path, width: index === 0 || line.isYou ? 2.2 : 1.3, dash: DASHES[index % DASHES.length] },
      { tone, path: `M${point(right, y(line.net))}L${point(right + 10, place)}`, width: 0.7 },
      { tone, text: line.name, x: right + 13, y: place, align: 'start' },
    ];
  });
  return [
    ...ticks.flatMap(
      (tick) =>
        /** @type {Shape[]} */ ([
          { tone: tick === 0 ? 'tone-edge' : 'tone-line', path: `M${point(left, y(tick))}H${right}`, width: 0.7 },
          { tone: 'tone-quiet', text: tickText(tick), x: left - 4, y: y(tick), align: 'end' },
        ]),
    ),
    { tone: 'tone-quiet', text: words.series.start, x: left, y: height - 7, align: 'start' },
    { tone: 'tone-quiet', text: say(words.series.end, { n: chips(rolls) }), x: right, y: height - 7, align: 'end' },
    ...drawn.reverse().flat(),
  ];
}

/** A bar for each total, and a mark at its expected count. @param {Figures} figures @param {number} width @param {number} height @returns {Shape[]} */
export function diceChart({ dice }, width, height) {
  const [step, top, bottom] = [width / dice.length, 3 * TEXT, height - 1.5 * TEXT];
  const most = Math.max(...dice.flatMap(({ count, expected }) => [count, expected]));
  const y = (/** @type {number} */ count) => bottom - ((bottom - top) * count) / most;
  const key = width - widthOf(words.dice.expected) - 16;
  const barKey = key - widthOf(words.dice.rolled) - 18;
  return [
    { tone: 'tone-bar', path: `M${barKey} 2h8v8h-8z` },
    { tone: 'tone-quiet', text: words.dice.rolled, x: barKey + 12, y: 6, align: 'start' },
    { tone: 'tone-gold', path: `M${key} 6h11`, width: 1.8 },
    { tone: 'tone-quiet', text: words.dice.expected, x: key + 15, y: 6, align: 'start' },
    { tone: 'tone-edge', path: `M0 ${bottom}H${width}`, width: 0.7 },
    ...dice.flatMap(({ total, count, expected }, index) => {
      const middle = (index + 0.5) * step;
      return /** @type {Shape[]} */ ([
        { tone: 'tone-bar', path: `M${point(middle - 0.3 * step, bottom)}V${y(count)}h${0.6 * step}V${bottom}z` },
        { tone: 'tone-gold', path: `M${point(middle - 0.4 * step, y(expected))}h${0.8 * step}`, width: 1.8 },
        { tone: 'tone-quiet', text: String(count), x: middle, y: y(Math.max(count, expected)) - 7, align: 'middle' },
        { tone: 'tone-ink', text: String(total), x: middle, y: height - 6, align: 'middle' },
      ]);
    }),
  ];
}
