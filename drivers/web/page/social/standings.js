// @ts-check
/**
 * The standings of a hosted game, as a sheet and as an element for a shared screen. They are fetched
 * only while one of the two is in use.
 *
 * @module
 */

import { othersOf, ranking } from '../night/ranking.js';
import { describeTerms } from '../night/terms.js';
import { checkOf, verdictOf } from '../night/verdict.js';
import { chips, say, signed } from '../text/format.js';
import { counted, noteOf, trouble, words } from '../text/social.js';
import { avatar } from '../ui/avatar.js';
import { h, put, redraw, tell } from '../ui/dom.js';
import { Sheet } from '../ui/sheet.js';

/** @typedef {import('../table/game.js').Game} Game */
/** @typedef {import('../../types.js').GameView} GameView */
/** @typedef {'tonight' | 'overall'} Period */

const text = words.standings;
/** The number of players on a shared screen. A tournament's rows have only one line. */
const [BOARD_ROWS, SCORE_ROWS] = [8, 12];
/** An amount that would crowd out the names. */
const LONG = 1_000_000;
/** The delay after a failed or miscounted fetch, which other players' bets can cause in every block. */
const RETRY_MS = 1000;
const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumFractionDigits: 1 });

/** The figures that change a player's total chips; placing a bet does not. @param {GameView | null} view */
const resultsOf = (view) =>
  JSON.stringify(view, (name, value) => (name === 'chips' || name === 'on_table' ? undefined : value));

/** @param {GameView | null} view */
const stakesOf = (view) => String(view?.overall.players.map((row) => row.on_table));

/** @param {number} net */
const netCell = (net) => h('td', { class: net > 0 ? 'net good' : net < 0 ? 'net bad' : 'net' }, signed(net));

export class Standings {
  #game;
  #sheet = new Sheet('standings-sheet', text.title);
  #content = h('div', { class: 'standings' });
  #terms = h('p', { class: 'quiet' });
  /** @type {HTMLElement | null} */
  #board = null;
  /** @type {Period} */
  #period = 'tonight';
  #periods = /** @type {Period[]} */ (['tonight', 'overall']).map((period) =>
    h(
      'button',
      { id: `standings-${period}`, type: 'button', value: period, onclick: () => this.#choose(period) },
      text[period],
    ),
  );
  #switch = h('div', { class: 'switch', role: 'group', 'aria-label': text.period }, ...this.#periods);
  /** `view` is `null` if the table has no game. @type {{id: number, view: GameView | null} | null} */
  #known = null;
  /** The results for which the accounts were fetched. */
  #results = '';
  /** The scene for which the game was fetched. @type {object | null} */
  #scene = null;
  /** The round and the known transfers at the latest fetch. */
  #transfers = '';
  #isFetching = false;

  /** @param {Game} game */
  constructor(game) {
    this.#game = game;
    put(this.#sheet.body, this.#switch, this.#content, this.#terms);
    game.addEventListener('change', () => void this.#update());
  }

  /** Tonight's leaders, without a heading. It keeps itself current, and its size follows the font size. */
  get element() {
    if (!this.#board) {
      this.#board = h('div', { class: 'standings board' });
      void this.#update();
    }
    return this.#board;
  }

  open() {
    this.#sheet.open();
    // Chips may have been sent between accounts.
    [this.#scene, this.#results] = [null, ''];
    void this.#update();
  }

  /** @param {Period} period */
  #choose(period) {
    this.#period = period;
    this.#draw();
  }

  async #update() {
    if (!this.#sheet.isOpen && !this.#board) return;
    this.#draw();
    const scene = this.#game.node.company.latest(this.#game.id);
    if (!scene || this.#isFetching) return;
    // A transfer changes no result. One that the host does not announce shows after the next roll.
    const transfers = JSON.stringify([scene.table.round, this.#game.night.record?.view?.results.received]);
    if (transfers !== this.#transfers) [this.#transfers, this.#results] = [transfers, ''];
    else if (scene === this.#scene) return;
    [this.#scene, this.#isFetching] = [scene, true];
    try {
      await this.#fetch(scene.table.id);
      this.#sheet.error('');
    } catch (error) {
      this.#sheet.error(trouble(error));
    }
    this.#draw();
    if (!this.#results) await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    this.#isFetching = false;
    await this.#update();
  }

  /** @param {number} id */
  async #fetch(id) {
    const { company } = this.#game.node;
    if (this.#known?.id === id && resultsOf(await company.standings(id, false)) === this.#results) return;
    const view = await company.standings(id, true);
    await company.people(view?.overall.players.map(({ player }) => player.peer) ?? []);
    this.#known = { id, view };
    // A bet between the proofs of the table and of an account miscounts its chips, until the next change.
    this.#results = stakesOf(await company.standings(id, false)) === stakesOf(view) ? resultsOf(view) : '';
  }

  #draw() {
    const { id, node, night } = this.#game;
    // Without a connection, the stored standings are the latest.
    const stored = node.condition.online ? undefined : night.record?.standings;
    const view = id === null ? node.company.ended : (stored ?? (this.#known?.id === id ? this.#known.view : undefined));
    const missing = () => [h('p', { class: 'quiet' }, view === null ? text.noGame : words.loading)];
    this.#switch.hidden = !view;
    for (const button of this.#periods) button.setAttribute('aria-pressed', String(button.value === this.#period));
    tell(this.#terms, this.#period === 'tonight' ? describeTerms(night.terms).join(' ') : '');
    this.#terms.hidden = !this.#terms.textContent;
    const record = view && night.recordOf(view.table);
    const keys = [...(view?.overall.players.map(({ player }) => player.peer) ?? []), ...(record?.players ?? [])];
    const people = keys.map((key) => node.company.person(key));
    const shown = [view === null, view, people, record?.view, record?.report];
    redraw(this.#content, [shown, this.#period], () => (view ? this.#table(view, this.#period, false) : missing()));
    if (this.#board) redraw(this.#board, shown, () => (view ? this.#table(view, 'tonight', true) : missing()));
  }

  /** @param {GameView} view @param {Period} period @param {boolean} isBoard */
  #table(view, period, isBoard) {
    const { night } = this.#game;
    const record = night.recordOf(view.table);
    const players = ranking(view, period, record);
    const tournament = period === 'tonight' ? record?.tournament : null;
    const check = tournament && checkOf(record, (key) => this.#game.node.company.person(key).name);
    const { bank_net: bank, bank_chips: bankChips } = view[period];
    const others = othersOf(players, bank);
    if (!players.length) return [h('p', { class: 'quiet' }, text.nobody)];
    const hasScores = players.some(({ score }) => score !== null);
    const listed = isBoard ? players.slice(0, tournament ? SCORE_ROWS : BOARD_ROWS) : players;
    const rows = listed.map((row) => {
      const person = this.#game.node.company.person(row.key);
      const isOwn = person.isYou && !isBoard;
      // The host's account holds the network's supply, which is not for a shared screen.
      const isPrivate = isBoard && row.key === view.host.peer;
      const held = isBoard && row.chips >= LONG ? compact.format(row.chips) : chips(row.chips);
      const putIn = isBoard || tournament ? 0 : row.boughtIn + row.brought;
      const wins = period === 'overall' ? night.terms?.wins?.[person.key] : 0;
      const notes = [
        wins && say(text.won, { tournaments: counted(wins, 'tournament') }),
        putIn && say(row.brought ? text.putIn : text.boughtIn, { n: chips(putIn) }),
        !isBoard && night.isOffline(person.key) && text.offline,
      ];
      const note = noteOf(row, notes.filter(Boolean).join(', '));
      const figures = tournament
        ? [
            h('td', { class: 'held' }, row.missed && !isBoard ? chips(row.missed) : ''),
            h('td', { class: 'net' }, row.score === null && hasScores ? '–' : chips(row.score ?? tournament.chips)),
          ]
        : [
            h(
              'td',
              { class: row.chips >= LONG ? 'held long' : 'held' },
              isPrivate || Number.isNaN(row.chips) ? '' : held,
            ),
            netCell(row.net),
          ];
      return h(
        'tr',
        { class: isOwn && 'own' },
        h('td', { class: 'rank quiet' }, row.place ?? '–'),
        h(
          'th',
          { scope: 'row' },
          h(
            'div',
            { class: 'who' },
            avatar(person),
            h(
              'span',
              {},
              h('bdi', {}, isOwn ? say(text.you, { name: person.name }) : person.name),
              note && h('small', { class: 'quiet' }, note),
            ),
          ),
        ),
        ...figures,
      );
    });
    const rest = (/** @type {string} */ name, /** @type {string} */ held, /** @type {number} */ net) =>
      h('tr', {}, h('td'), h('th', { scope: 'row' }, name), h('td', {}, held), netCell(net));
    const heads = [
      h('span', { class: 'heard' }, text.rank),
      text.player,
      ...(tournament ? [text.missed, text.score] : [text.chips, text.net]),
    ];
    return [
      // The shared screen has its alarm over the table.
      check?.state === 'alarm' && !isBoard && verdictOf(check),
      h(
        'table',
        {},
        h('caption', { class: 'heard' }, period === 'tonight' ? say(text.night, { n: view.night }) : text.overall),
        h(
          'thead',
          {},
          h(
            'tr',
            {},
            ...heads.map((head) => h('th', { scope: 'col' }, isBoard ? h('span', { class: 'heard' }, head) : head)),
          ),
        ),
        h('tbody', {}, ...rows),
        !isBoard &&
          !tournament &&
          h(
            'tfoot',
            {},
            others !== 0 && rest(text.others, '', others),
            rest(text.bank, Number.isNaN(bankChips) ? '' : chips(bankChips), bank),
          ),
      ),
      listed.length < players.length &&
        h('p', { class: 'quiet' }, say(text.more, { n: players.length - listed.length })),
      check && check.state !== 'alarm' && verdictOf(check),
    ];
  }
}
