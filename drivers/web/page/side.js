// @ts-check
/**
 * Beside the felt: the last rolls, the talk, and who sits at the table.
 *
 * @module
 */

import { save } from './device.js';
import { h, put, redraw } from './dom.js';
import { reason } from './game.js';
import { diceIcon } from './pieces.js';
import { details, who } from './status.js';
import { chips, clock, say, signed, text } from './text.js';

/** @typedef {import('./game.js').Game} Game */
/** @typedef {import('./book.js').Book} Book */

/** How many rolls are listed. */
const LISTED = 40;

/** Every roll that the table or the book remembers, newest first. */
export class Rolls {
  element = h('div', { class: 'rolls' });

  /** @param {Game} game @param {Book} book @param {(round: number) => void} prove */
  constructor(game, book, prove) {
    this.game = game;
    this.book = book;
    this.prove = prove;
  }

  show() {
    const { table, seat } = this.game;
    if (!table || !seat) return;
    const mine = this.book.pages.filter((page) => page.table === table.id);
    // While the dice roll, the history ends with the roll before.
    const newest = table.round - 1;
    const rolls = table.history.map((dice, index) => ({ dice, round: newest - (table.history.length - 1 - index) }));
    const known = new Set(rolls.map(({ round }) => round));
    const earlier = mine.filter(({ roll }) => !known.has(roll.round)).map(({ roll }) => ({ dice: roll.dice, round: roll.round }));
    const all = [...earlier, ...rolls].reverse().slice(0, LISTED);
    redraw(this.element, [all, mine.length], () => {
      if (!all.length) return [h('p', {}, text.rolls.none)];
      const net = mine.reduce((sum, page) => sum + page.roll.net, 0);
      const values = { n: chips(mine.length), net: signed(net) };
      return [
        h('ol', {}, ...all.map(({ dice, round }) => this.#line(table.id, dice, round))),
        mine.length > 0 && h('p', { class: 'quiet' }, say(mine.length === 1 ? text.rolls.sessionOne : text.rolls.session, values)),
        mine.length > 0 && h('button', {
          id: 'save-rolls', type: 'button', onclick: () => save('bitcraps-rolls.csv', this.book.csv(), 'text/csv'),
        }, text.rolls.save),
      ];
    });
  }

  /** @param {number} table @param {[number, number]} dice @param {number} round */
  #line(table, dice, round) {
    const page = this.book.find(table, round);
    const [a, b] = dice;
    const spoken = say(text.dice.show, { a, b, total: a + b });
    const more = page ? details(page.roll).join(' · ') : '';
    return h('li', {},
      diceIcon(dice, 22), h('span', { class: 'heard' }, spoken), h('b', { 'aria-hidden': 'true' }, a + b),
      h('span', { class: page ? 'result' : 'result quiet' }, page?.roll.words ?? say(text.rolls.roll, { n: round })),
      page && page.roll.bets.length > 0 && h('span', { class: `net net${Math.sign(page.roll.net)}` }, signed(page.roll.net)),
      h('button', { id: `proof-${round}`, type: 'button', class: 'small', 'aria-label': say(text.rolls.proofOf, { n: round }), onclick: () => this.prove(round) }, text.rolls.proof),
      more && h('span', { class: 'details' }, more));
  }
}

/** What is said at the table. */
export class Talk {
  element = h('div', { class: 'talk' });
  #lines = h('ol');
  #log = h('div', { class: 'log', role: 'log', tabindex: 0, 'aria-label': text.tabs.talk }, this.#lines);
  #field = h('input', { id: 'say', maxlength: 512, autocomplete: 'off' });
  #wrong = h('p', { role: 'alert', class: 'warning' });

  /** @param {Game} game */
  constructor(game) {
    this.game = game;
    const form = h('form', { onsubmit: (/** @type {Event} */ event) => void this.#send(event) },
      h('label', { for: 'say' }, text.talk.label),
      h('div', { class: 'row' }, this.#field, h('button', {}, text.talk.send)));
    put(this.element, this.#log, this.#wrong, form, h('p', { class: 'quiet' }, text.talk.seat));
  }

  show() {
    const { id, seat, node } = this.game;
    if (id === null || !seat) return;
    const lines = node.chat(id);
    const isAtEnd = this.#log.scrollTop + this.#log.clientHeight >= this.#log.scrollHeight - 8;
    redraw(this.#lines, [lines, lines.map((line) => who(line.from, seat.player))], () =>
      lines.length
        ? lines.map((line) => h('li', {}, h('b', {}, who(line.from, seat.player)), ' ', h('time', {}, clock(line.at_ms)), h('span', {}, line.text)))
        : [h('li', { class: 'quiet' }, text.talk.none)]);
    // Who reads earlier lines is left in peace.
    if (isAtEnd) this.#log.scrollTop = this.#log.scrollHeight;
  }

  /** @param {Event} event */
  async #send(event) {
    event.preventDefault();
    const line = this.#field.value.trim();
    const { id, node } = this.game;
    if (!line || id === null) return;
    put(this.#wrong);
    try {
      await node.say(id, line);
      this.#field.value = '';
    } catch (error) {
      put(this.#wrong, reason(error));
    }
  }
}

/** Who sits at the table. */
export class People {
  element = h('div', { class: 'people' });

  /** @param {Game} game */
  constructor(game) {
    this.game = game;
  }

  show() {
    const { table, seat } = this.game;
    if (!table || !seat) return;
    const { people } = text;
    const on = (/** @type {string} */ player) =>
      table.bets.filter((bet) => bet.player === player).reduce((sum, { amount }) => sum + amount, 0);
    const players = table.seats.map(({ player, ready, leaving }) => {
      const notes = [
        player === table.shooter && people.dice, player === table.owner && people.owner,
        ready && people.ready, leaving && people.leaving,
        seat.hosting?.away.includes(player) && people.away, seat.hosting?.muted.includes(player) && people.muted,
        say(people.bets, { n: chips(on(player)) }),
      ];
      return { player, label: who(player, ''), notes: notes.filter(Boolean).join(' · ') };
    });
    const isShooter = seat.shooter === seat.player;
    const drawable = table.owner === seat.player && seat.hosting ? say(people.drawable, { n: chips(seat.hosting.drawable) }) : '';
    redraw(this.element, [players, drawable, seat.seated, isShooter, seat.round], () => [
      players.length === 0 && h('p', {}, people.none),
      h('ul', {}, ...players.map(({ player, label, notes }) =>
        h('li', { class: player === table.shooter ? 'shooter' : '' }, h('b', {}, player === seat.player ? text.You : label), h('span', { class: 'quiet' }, notes)))),
      drawable !== '' && h('p', { class: 'quiet' }, drawable),
      h('div', { class: 'row' },
        isShooter && h('button', { id: 'pass-dice', type: 'button', onclick: () => void this.game.act({ type: 'pass_dice', table: seat.table, round: seat.round }, text.did.passed) }, people.passDice),
        seat.seated && h('button', { id: 'stand', type: 'button', onclick: () => void this.game.act({ type: 'stand', table: seat.table }, text.did.stand) }, people.stand)),
    ]);
  }
}
