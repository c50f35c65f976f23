// @ts-check
/**
 * The sheet with the previous night's result, its rolls and its files, once the page has gone on to another night.
 *
 * @module
 */

import { words } from '../text/closing.js';
import { say } from '../text/format.js';
import { h, mark, put, redraw } from '../ui/dom.js';
import { Sheet } from '../ui/sheet.js';
import { saveCsv, saveProof } from './files.js';
import { checked, scoresOf, standingsOf } from './tables.js';

/** @typedef {import('./summary.js').Summary} Summary */

export class PreviousSheet extends Sheet {
  #node;
  /** @type {Summary | null} */
  #summary = null;
  #result = h('div', { class: 'standings stack' });
  #proof = h('button', { id: 'previous-proof', type: 'button', onclick: () => this.#saveProof() }, words.check.save);

  /** @param {import('../node/node.js').PageNode} node @param {() => void} openRolls */
  constructor(node, openRolls) {
    super('previous-sheet', '');
    this.#node = node;
    put(this.body, this.#result);
    put(
      this.footer,
      h(
        'div',
        { id: 'previous-actions' },
        h('button', { id: 'previous-rolls', type: 'button', onclick: openRolls }, words.previous.rolls),
        h(
          'button',
          { id: 'previous-csv', type: 'button', onclick: () => this.#summary && saveCsv(this.#summary) },
          words.saveCsv,
        ),
        this.#proof,
      ),
    );
  }

  /** @param {Summary} summary */
  show(summary) {
    const { night, name, subject, title, detail, rows, others, bank, check, isScored, hasProof, isSigned } = summary;
    this.#summary = summary;
    this.title = say(words.previous.title, { n: night });
    redraw(this.#result, [name, subject, title, detail, rows, others, bank, check], () => [
      h(
        'div',
        {},
        h('p', { class: 'quiet' }, h('bdi', {}, name), ` · ${subject}`),
        h('h3', {}, title),
        detail && h('p', {}, detail),
      ),
      ...checked(summary, isScored ? scoresOf(summary) : standingsOf(summary)),
    ]);
    // Missed rolls are fetched while the sheet is open.
    mark(this.#proof, { hidden: !isSigned, 'data-ready': hasProof });
  }

  #saveProof() {
    if (this.#summary) void saveProof(this.#summary, this.#node, (message) => this.note(message));
  }
}
