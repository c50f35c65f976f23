// @ts-check
/**
 * The open tables, one page at a time. A page is fetched when it is shown and on request, never by a timer.
 *
 * @module
 */

import { chips, say } from '../text/format.js';
import { counted, trouble, words } from '../text/social.js';
import { h, put } from '../ui/dom.js';
import { Sheet } from '../ui/sheet.js';

/** @typedef {import('../table/game.js').Game} Game */
/** @typedef {import('../../types.js').TablePage} TablePage */
/** @typedef {Pick<import('../node/scene.js').Scenes, 'tables'>} Source */

const text = words.lobby;
/** The number of ranges of 16 ids that one page searches while it finds only closed tables. */
const RANGES_PER_PAGE = 4;
/** The same when searching for the only open table. */
const RANGES_FOR_ONLY = 32;

/** Fetches a page, skipping a bounded number of ranges without an open table. @param {Source} source @param {number | null} before */
export async function findTables(source, before) {
  let page = await source.tables(before);
  const ranges = page.open === 1 ? RANGES_FOR_ONLY : RANGES_PER_PAGE;
  for (let range = 1; range < ranges && !page.tables.length && page.next !== null; range += 1)
    page = await source.tables(page.next);
  return page;
}

export class Lobby {
  #game;
  #sheet = new Sheet('lobby-sheet', text.title);
  /** The `before` of each page up to the one that is shown. @type {(number | null)[]} */
  #path = [null];
  /** @type {number | null} */
  #next = null;
  #loads = 0;
  #hasFailed = false;
  #count = h('p', { class: 'quiet', role: 'status' });
  #list = h('ul', { id: 'tables', class: 'stack' });
  #newer = h(
    'button',
    {
      id: 'tables-newer',
      type: 'button',
      onclick: () => this.#path.length > 1 && void this.#load(this.#path.slice(0, -1)),
    },
    text.newer,
  );
  #older = h(
    'button',
    {
      id: 'tables-older',
      type: 'button',
      onclick: () => this.#next !== null && void this.#load([...this.#path, this.#next]),
    },
    text.older,
  );
  #number = h('input', { id: 'table-number', type: 'number', min: 1, max: 2 ** 32 - 1, required: true });
  #form = h(
    'form',
    { class: 'field', hidden: true, onsubmit: (/** @type {Event} */ event) => void this.#goToNumber(event) },
    h('label', { for: this.#number.id }, text.number),
    h('div', { class: 'row' }, this.#number, h('button', {}, text.go)),
  );

  /** @param {Game} game */
  constructor(game) {
    this.#game = game;
    const refresh = h(
      'button',
      { id: 'tables-refresh', type: 'button', onclick: () => void this.#load(this.#path) },
      text.refresh,
    );
    put(this.#sheet.body, this.#count, this.#list, this.#form);
    put(this.#sheet.footer, h('div', { class: 'row spread' }, this.#newer, refresh, this.#older));
    this.#newer.hidden = this.#older.hidden = true;
    game.node.addEventListener('event', (event) => {
      const isBack = /** @type {CustomEvent} */ (event).detail.type === 'finalized';
      if (isBack && this.#hasFailed && this.#sheet.isOpen) void this.#load(this.#path);
    });
  }

  /** Shows the newest tables. */
  open() {
    if (this.#sheet.isOpen) return;
    put(this.#count, words.loading);
    put(this.#list);
    this.#sheet.open();
    void this.#load([null]);
  }

  /** @param {(number | null)[]} path */
  async #load(path) {
    const number = ++this.#loads;
    this.#hasFailed = false;
    const page = await findTables(this.#game.node.company, path.at(-1) ?? null).catch(
      (/** @type {Error} */ error) => error,
    );
    if (number !== this.#loads) return;
    if (page instanceof Error) {
      this.#hasFailed = true;
      this.#sheet.error(trouble(page));
      return;
    }
    [this.#path, this.#next] = [path, page.next];
    this.#draw(page);
  }

  /** @param {TablePage} page */
  #draw({ tables, open, next }) {
    this.#sheet.error('');
    const empty = !open ? text.none : next === null ? text.noMore : text.noneHere;
    put(this.#count, tables.length ? say(text.open, { tables: counted(open, 'table') }) : empty);
    put(this.#list, ...tables.map((table) => this.#row(table)));
    this.#form.hidden = this.#newer.hidden = this.#older.hidden = this.#path.length === 1 && next === null;
    this.#newer.setAttribute('aria-disabled', String(this.#path.length === 1));
    this.#older.setAttribute('aria-disabled', String(next === null));
    this.#sheet.body.scrollTop = 0;
  }

  /** @param {import('../../types.js').TableSummary} table */
  #row(table) {
    const facts = [
      table.seats ? counted(table.seats, 'player') : text.nobody,
      table.point ? say(text.point, { n: table.point }) : text.comeOut,
      say(text.bank, { n: chips(table.bank) }),
      table.paused && text.paused,
      table.last_hand && text.lastHand,
      table.closing && text.closing,
    ];
    return h(
      'li',
      {},
      h(
        'button',
        {
          id: `table-${table.id}`,
          type: 'button',
          'aria-current': table.id === this.#game.id && 'true',
          onclick: () => this.#go(table.id),
        },
        h('bdi', {}, table.name),
        h('span', { class: 'quiet' }, `#${table.id}`),
        h('small', { class: 'quiet' }, facts.filter(Boolean).join(' · ')),
      ),
    );
  }

  /** @param {Event} event */
  async #goToNumber(event) {
    event.preventDefault();
    const id = this.#number.valueAsNumber;
    try {
      await this.#game.node.table(id);
      this.#go(id);
    } catch (error) {
      const isClosed = /** @type {{code?: string}} */ (error).code === 'not_found';
      this.#sheet.error(isClosed ? say(text.unknown, { n: id }) : trouble(error));
    }
  }

  /** @param {number} id */
  #go(id) {
    // Other parts of the address, such as the TV view or an invitation, stay.
    const others = location.hash
      .slice(1)
      .split('&')
      .filter((part) => part && !/^table(s$|=)/.test(part));
    history.replaceState(null, '', `#${[...others, `table=${id}`].join('&')}`);
    void this.#game.visit(id);
    this.#sheet.close();
  }
}
