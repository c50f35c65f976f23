// @ts-check
/**
 * The parts of the closing screen after a tournament: the podium, the player's own result, and everybody's score and
 * award.
 *
 * @module
 */

import { words } from '../text/closing.js';
import { chips, signed } from '../text/format.js';
import { words as nightWords } from '../text/night.js';
import { h, mark, redraw } from '../ui/dom.js';
import { loadStyles } from '../ui/later.js';
import { emblemOf } from './awards.js';
import { drawStep, stepsOf } from './podium.js';
import { Reveal } from './reveal.js';
import { MAX_SCORES, checked, scoresOf } from './tables.js';

/** @typedef {import('./summary.js').Summary} Summary */

const CONFETTI = 24;
/** A TV has room for the facts of this many awards. */
const MAX_FACTS = 6;
/** A longer headline gets a smaller font. */
const LONG_TITLE = 32;

export class Finale {
  #screen;
  #reveal;
  /** The start of the night whose podium has been shown. */
  #revealed = 0;
  #headline = h('div', { id: 'closing-headline' });
  #podium = h('ol', { id: 'closing-podium', 'aria-label': words.podium.label });
  stage = h(
    'div',
    { id: 'closing-stage' },
    h(
      'div',
      { class: 'confetti', 'aria-hidden': 'true' },
      ...Array.from({ length: CONFETTI }, (_, index) => h('i', { class: `colour-${(index * 5) % 12}` })),
    ),
    h(
      'div',
      { id: 'closing-suspense', 'aria-hidden': 'true' },
      ...words.podium.suspense.map((line, index) => h('p', { 'data-place': index + 1 }, line)),
    ),
    this.#headline,
    this.#podium,
  );
  own = h('div', { id: 'closing-own' });
  results = h('div', { id: 'closing-standings', class: 'standings' });

  /** @param {HTMLElement} screen @param {(place: number) => void} onReveal */
  constructor(screen, onReveal) {
    this.#screen = screen;
    this.#reveal = new Reveal(screen, onReveal);
    loadStyles(new URL('finale.css', import.meta.url));
  }

  /** @param {Summary} summary */
  show(summary) {
    const { subject, title, detail, rows, winners, check, startedMs } = summary;
    const steps = winners.length ? stepsOf(rows) : [];
    const own = steps.length ? rows.find(({ isYou, score }) => isYou && score !== null) : undefined;
    redraw(this.#headline, [subject, title, detail], () => [
      h('p', { class: 'quiet' }, subject),
      h('h2', { id: 'closing-title', class: title.length > LONG_TITLE && 'long', tabindex: -1 }, title),
      detail && h('p', { id: 'closing-detail' }, detail),
    ]);
    redraw(this.#podium, steps, () => steps.map(drawStep));
    redraw(this.own, own ?? null, () => (own ? ownResultOf(own) : []));
    redraw(this.results, [rows, check, steps.length], () => checked(summary, scoresOf(summary)));
    this.results.style.setProperty('--players', String(Math.min(rows.length, MAX_SCORES + 1)));
    mark(this.results, { 'data-crowded': rows.length > MAX_FACTS });
    mark(this.stage, { 'data-empty': !steps.length });
    if (!steps.length) this.#revealed = 0;
    // An alarm must not wait for a show.
    if (!steps.length || check?.alarms.length) return this.#reveal.finish();
    if (this.#revealed === startedMs) return;
    this.#revealed = startedMs;
    this.#reveal.start(steps.map(({ place }) => place));
  }

  hide() {
    this.#reveal.finish();
    delete this.#screen.dataset.reveal;
  }
}

/** The player's award, and the sum that gives their score. @param {import('./summary.js').Row} row */
function ownResultOf({ award, totals, score, place }) {
  const { own } = words;
  /** @type {[keyof typeof own.sum, string][]} */
  const figures = totals
    ? [
        ['start', chips(totals.start)],
        ['won', signed(totals.won)],
        ['lost', signed(-totals.lost)],
        ['missed', signed(-totals.missed)],
      ]
    : [];
  const shown = figures.filter(([name]) => name !== 'missed' || totals?.missed);
  return [
    h(
      'div',
      { class: 'award' },
      award && emblemOf(award),
      award && h('p', {}, h('b', {}, award.title), h('span', {}, award.fact)),
      h('p', { class: 'own-place' }, h('span', {}, own.you), ' ', h('b', {}, place ? ordinal(place) : own.noPlace)),
    ),
    totals &&
      h(
        'dl',
        { id: 'closing-sum' },
        ...[...shown, /** @type {const} */ (['score', `= ${chips(score ?? 0)}`])].map(([name, figure]) =>
          h('div', { class: name }, h('dt', {}, own.sum[name]), h('dd', {}, figure)),
        ),
      ),
  ];
}

/** @param {number} place */
const ordinal = (place) =>
  `${place}${nightWords.goal.ordinals[new Intl.PluralRules('en', { type: 'ordinal' }).select(place)] ?? 'th'}`;
