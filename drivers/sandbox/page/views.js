// @ts-check
/**
 * The table of views: one row per view, one column per validator, and the newest at the bottom. It is not updated
 * while the visitor has scrolled up.
 *
 * @module
 */

import { say } from '../text/format.js';
import { h, mark, put } from '../ui/dom.js';
import { pair } from '../ui/pieces.js';
import { statementOf } from './conviction.js';
import { VALIDATORS } from './network.js';
import { describeFailure } from './summary.js';
import { words } from './text.js';

/** @typedef {import('./network.js').View} View */

const text = words.views;
/** The distance from the bottom, in pixels, within which the list follows new views. */
const FOLLOW_PX = 4;

export class Views {
  #network;
  /** The rows, and the view that each shows. @type {Map<string, {row: HTMLElement, view: View}>} */
  #rows = new Map();
  #body = h('tbody');
  #latest = h(
    'button',
    { id: 'views-latest', type: 'button', hidden: true, onclick: () => this.follow() },
    text.latest,
  );
  /** Its direction is reversed, so it stays at the bottom without a script, and `scrollTop` counts from there. */
  #scroller = h(
    'div',
    { id: 'views', tabindex: 0, role: 'region', 'aria-label': text.label },
    h(
      'table',
      {},
      h(
        'thead',
        {},
        h(
          'tr',
          {},
          h('th', { scope: 'col' }, text.view),
          ...VALIDATORS.map((index) =>
            h('th', { scope: 'col' }, h('span', { class: 'heard' }, words.validator), ` ${index + 1}`),
          ),
          h('th', { scope: 'col' }, text.outcome),
        ),
      ),
      this.#body,
    ),
  );
  element = h('div', { class: 'views' }, this.#scroller, this.#latest);

  /** @param {import('./network.js').Network} network */
  constructor(network) {
    this.#network = network;
    this.#scroller.addEventListener('scroll', () => {
      mark(this.#latest, { hidden: this.#scroller.scrollTop > -FOLLOW_PX });
      this.draw();
    });
  }

  /** Returns to the newest view. */
  follow() {
    if (document.activeElement === this.#latest) this.#scroller.focus();
    this.#scroller.scrollTop = 0;
    this.#latest.hidden = true;
    this.draw();
  }

  /** Redraws the rows that have changed. */
  draw() {
    if (!this.#latest.hidden) return;
    const { views } = this.#network;
    for (const [key, { row }] of this.#rows) if (!views.has(key) && this.#rows.delete(key)) row.remove();
    for (const [key, view] of views) {
      const shown = this.#rows.get(key);
      if (shown?.view === view) continue;
      const row = shown?.row ?? this.#body.appendChild(h('tr'));
      this.#rows.set(key, { row, view });
      mark(row, { 'data-outcome': view.outcome, 'data-equivocation': view.equivocator !== null });
      put(row, h('th', { scope: 'row' }, view.view), ...VALIDATORS.map((index) => cell(view, index)), outcome(view));
    }
  }
}

/** @param {View} view @param {number} index */
function cell({ leader, votes, equivocator }, index) {
  const own = votes
    .filter(({ validator }) => validator === index)
    .sort((a, b) => Number(a.is_copy) - Number(b.is_copy));
  const marks = own.map((vote) => {
    const { kind, is_copy: isCopy, is_cut_off: isUnheard } = vote;
    const label = [isCopy && words.legend.copy[0], isUnheard && words.legend.unheard[0], ...statementOf(vote)]
      .filter(Boolean)
      .join(', ');
    return h('i', {
      class: `vote ${isUnheard ? 'unheard' : kind}`,
      'data-copy': isCopy,
      role: 'img',
      'aria-label': label,
      title: label,
    });
  });
  return h(
    'td',
    { 'data-leader': index === leader, 'data-equivocator': index === equivocator },
    index === leader && h('span', { class: 'heard' }, words.legend.leader[0]),
    ...marks,
  );
}

/** @param {View} view */
function outcome(view) {
  const { outcome, height, transactions, dice, equivocator, failure } = view;
  const result = say(text.outcomes[outcome], { n: height ?? 0 });
  if (equivocator !== null && !dice)
    return h('td', { title: result }, say(text.equivocation, { who: equivocator + 1 }));
  if (outcome === 'nullified' && failure)
    return h('td', { title: describeFailure(view) }, text.failures[failure.reason] ?? result);
  const detail = dice
    ? h('span', { role: 'img', 'aria-label': say(text.dice, { a: dice[0], b: dice[1] }) }, pair(dice, 'red'))
    : Boolean(transactions) && h('small', {}, say(text.transactions, { n: transactions ?? 0 }));
  return h('td', {}, result, detail);
}

/** The meaning of the table's symbols, folded away. */
export const legend = () =>
  h(
    'details',
    { id: 'legend' },
    h('summary', {}, text.legend),
    h(
      'dl',
      { class: 'legend' },
      ...Object.entries(words.legend).map(([kind, [term, meaning]]) =>
        h('div', {}, h('dt', {}, h('i', { class: `vote ${kind}` }), term), h('dd', {}, meaning)),
      ),
    ),
  );
