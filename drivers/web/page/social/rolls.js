// @ts-check
/**
 * Records the player's results, lists the latest rolls, and reports the rolls missed during an absence.
 *
 * @module
 */

import { callOf } from '../table/stage.js';
import { leadOf, say, signed } from '../text/format.js';
import { counted, words } from '../text/social.js';
import { save } from '../ui/device.js';
import { h, put, redraw, tell } from '../ui/dom.js';
import { pair } from '../ui/pieces.js';
import { Sheet } from '../ui/sheet.js';
import { Absence } from './absence.js';
import { Book, details } from './book.js';

/** @typedef {import('../table/game.js').Game} Game */
/** @typedef {import('../night/record.js').NightRecord} NightRecord */
/** @typedef {import('../../types.js').RollResult} RollResult */
/** @typedef {import('../../types.js').Scene} Scene */

const text = words.rolls;
/** The number of listed rolls. */
const LISTED = 40;

/** Its Proof buttons fire `prove` on the game, with the table and the round as `detail`. */
export class Rolls {
  #game;
  #sheet = new Sheet('rolls-sheet', text.title);
  #missedSheet = new Sheet('missed-sheet', words.missed.title);
  #summary = h('p', { id: 'missed', role: 'status' });
  /** The absence in that sheet. @type {Absence | null} */
  #reported = null;
  /** @type {Book | null} */
  #book = null;
  /** The latest roll that is recorded or being fetched. @type {{table: number, round: number} | null} */
  #seen = null;
  /** Whether the page was hidden or offline since that roll. */
  #wasAway = false;
  #isFetching = false;
  /** The night for which the sheet was opened, in place of the table. @type {NightRecord | null} */
  #chosen = null;
  /** The rolls of an ended night that were requested since the sheet opened, by table and round; `null` if that failed. @type {Map<string, RollResult | null>} */
  #requested = new Map();
  #isRequesting = false;

  /** @param {Game} game */
  constructor(game) {
    this.#game = game;
    const back = h(
      'button',
      { type: 'button', class: 'primary wide', onclick: () => this.#missedSheet.close() },
      words.missed.back,
    );
    put(this.#missedSheet.footer, back);
    game.addEventListener('change', () => this.#update());
    game.node.addEventListener('change', () => (this.#wasAway ||= !game.node.condition.online));
    document.addEventListener('visibilitychange', () => this.#update());
  }

  /** @param {NightRecord | null} record A night that has ended, in place of the page's table. */
  open(record = null) {
    this.#chosen = record;
    this.#requested.clear();
    this.#sheet.open();
    this.#update();
  }

  #update() {
    const { node, id, night } = this.#game;
    const scene = node.company.latest(id);
    this.#wasAway ||= document.hidden;
    // The refusal of a bet that was made offline can arrive after the receipts.
    if (this.#reported) tell(this.#summary, this.#reported.summary);
    const player = scene?.you.key ?? node.condition.peer;
    if (this.#book?.player !== player) [this.#book, this.#seen] = [new Book(node.condition.network, player), null];
    const book = this.#book;
    // Only the game's own scene has the roll that closed the table.
    for (const known of [scene, this.#game.scene]) if (known) this.#record(known, book);
    if (scene && !document.hidden && !this.#isFetching) void this.#catchUp(scene, book);
    if (!this.#sheet.isOpen) return;
    const ended = this.#chosen ?? night.closed;
    this.#sheet.title = this.#chosen ? say(text.ofNight, { n: this.#chosen.night.night }) : text.title;
    if (ended) this.#drawNight(ended, book);
    else if (scene) this.#drawTable(scene, book);
    else this.#draw(0, [], [], text.none, book);
  }

  /** @param {Scene} scene @param {Book} book */
  #record({ table, seat, roll }, book) {
    if (!roll) return;
    const at = roll.time_ms - leadOf(this.#game.node.condition);
    book.add({ table: table.id, name: table.name, at, balance: seat.balance, roll: roll.own });
  }

  /** Fetches and reports the rolls since the latest that the player saw. @param {Scene} scene @param {Book} book */
  async #catchUp({ table }, book) {
    const last = table.round - 1;
    const isArrival = this.#seen?.table !== table.id;
    const seen = isArrival ? (book.seen(table.id) ?? last) : (this.#seen?.round ?? last);
    if (!isArrival && last <= seen) return;
    const wasAway = isArrival || this.#wasAway;
    [this.#seen, this.#wasAway] = [{ table: table.id, round: last }, false];
    // The table itself shows a single new roll.
    if (last - seen > (isArrival ? 0 : 1)) {
      const absence = new Absence(seen + 1, last, this.#game);
      await this.#load(absence, table, book);
      if (wasAway && this.#game.id === table.id) this.#report(absence, table, book);
    }
    book.markSeen(table.id, last);
    this.#update();
  }

  /** @param {Absence} absence @param {Scene['table']} table @param {Book} book */
  async #load(absence, table, book) {
    this.#isFetching = true;
    await absence.load(async (round) => book.find(table.id, round)?.roll ?? this.#fetch(table, round, book));
    this.#isFetching = false;
  }

  /** Fetches and records a past roll. @param {{id: number, name: string}} table @param {number} round @param {Book} book */
  async #fetch({ id, name }, round, book) {
    const { node } = this.#game;
    const { own, time_ms: at } = await node.company.roll(id, round);
    book.add({ table: id, name, at: at - leadOf(node.condition), balance: null, roll: own });
    return own;
  }

  /** Opens a sheet if the player's chips were or may have been in play. @param {Absence} absence @param {Scene['table']} table @param {Book} book */
  #report(absence, table, book) {
    const isPlayer =
      Boolean(this.#game.node.company.latest(table.id)?.seat.seated) ||
      book.pages.some((page) => page.table === table.id && page.roll.bets.length > 0);
    const wasInPlay = absence.own.length || absence.unplaced.length || (isPlayer && absence.gone + absence.waiting > 0);
    // A tournament's controller reports the score instead.
    if (this.#game.night.tournament) return;
    if (!wasInPlay) {
      this.#game.tell(absence.summary);
      return;
    }
    const list = h('ol', { class: 'roll-list' });
    const more = h('button', { type: 'button' }, words.missed.more);
    const draw = () => {
      tell(this.#summary, absence.summary);
      put(list, ...absence.own.map((roll) => this.#row(table.id, roll.dice, roll.round, roll)));
      more.hidden = absence.waiting === 0;
    };
    more.addEventListener('click', () => !this.#isFetching && void this.#load(absence, table, book).then(draw));
    this.#reported = absence;
    draw();
    this.#missedSheet.open(this.#summary, list, more);
  }

  /** @param {Scene} scene @param {Book} book */
  #drawTable({ table }, book) {
    const own = book.pages.filter((page) => page.table === table.id);
    const dice = new Map(own.map(({ roll }) => [roll.round, roll.dice]));
    table.history.forEach((faces, index) => dice.set(table.round - table.history.length + index, faces));
    const listed = [...dice]
      .sort(([a], [b]) => b - a)
      .slice(0, LISTED)
      .map(([round, faces]) => ({ round, dice: faces, roll: book.find(table.id, round)?.roll }));
    this.#draw(table.id, listed, own, listed.length ? '' : text.none, book);
  }

  /** A closed table has no history, so this fetches the rolls that the book lacks. @param {NightRecord} record @param {Book} book */
  #drawNight({ night: { table }, name, log }, book) {
    const { first, last, span } = log;
    const own = book.pages.filter(
      (page) => page.table === table && page.roll.round >= first && page.roll.round <= last,
    );
    const rounds = Array.from({ length: Math.min(span, LISTED) }, (_, index) => last - index);
    const rolls = rounds.map((round) => book.find(table, round)?.roll ?? this.#requested.get(`${table} ${round}`));
    const listed = rolls.flatMap((roll) => (roll ? [{ round: roll.round, dice: roll.dice, roll }] : []));
    const wanted = this.#game.node.condition.online ? rounds[rolls.indexOf(undefined)] : undefined;
    if (wanted) void this.#request({ id: table, name }, wanted, book);
    const lack = listed.length < rounds.length ? text.incomplete : listed.length ? '' : text.notRolled;
    this.#draw(table, listed, own, wanted ? words.loading : lack, book);
  }

  /** @param {{id: number, name: string}} table @param {number} round @param {Book} book */
  async #request(table, round, book) {
    if (this.#isRequesting) return;
    this.#isRequesting = true;
    this.#requested.set(`${table.id} ${round}`, await this.#fetch(table, round, book).catch(() => null));
    this.#isRequesting = false;
    this.#update();
  }

  /**
   * @param {number} table
   * @param {{round: number, dice: readonly number[], roll?: RollResult}[]} listed Newest first.
   * @param {Book['pages']} own The rolls in the total.
   * @param {string} note
   * @param {Book} book
   */
  #draw(table, listed, own, note, book) {
    const shown = [table, listed.map(({ round, dice }) => [round, dice]), own.length, own.at(-1)?.at, note];
    redraw(this.#sheet.body, shown, () => [
      listed.length > 0 &&
        h('ol', { class: 'roll-list' }, ...listed.map(({ round, dice, roll }) => this.#row(table, dice, round, roll))),
      note !== '' && h('p', { class: 'quiet' }, note),
    ]);
    const net = own.reduce((sum, { roll }) => sum + roll.net, 0);
    redraw(this.#sheet.footer, shown, () => [
      own.length > 0 &&
        h(
          'div',
          { class: 'row spread' },
          h('p', { class: 'quiet' }, say(text.total, { net: signed(net), rolls: counted(own.length, 'roll') })),
          h(
            'button',
            {
              id: 'save-rolls',
              type: 'button',
              onclick: () => save('bitcraps-rolls.csv', book.csv(), 'text/csv;charset=utf-8'),
            },
            text.save,
          ),
        ),
    ]);
  }

  /** @param {number} table @param {readonly number[]} dice @param {number} round @param {RollResult} [roll] */
  #row(table, dice, round, roll) {
    const [a = 0, b = 0] = dice;
    const prove = () => this.#game.dispatchEvent(new CustomEvent('prove', { detail: { table, round } }));
    const net = roll?.bets.length ? roll.net : null;
    return h(
      'li',
      { 'data-round': round },
      pair(dice),
      h('span', { class: 'heard' }, say(text.dice, { a, b, total: a + b })),
      h(
        'div',
        {},
        h('b', {}, callOf(roll ?? { dice })),
        h('small', { class: 'quiet' }, [say(text.roll, { n: round }), ...(roll ? details(roll) : [])].join(' · ')),
      ),
      net !== null && h('b', { class: net > 0 ? 'net good' : net < 0 ? 'net bad' : 'net' }, signed(net)),
      h('button', { type: 'button', 'aria-label': say(text.proofOf, { n: round }), onclick: prove }, text.proof),
    );
  }
}
