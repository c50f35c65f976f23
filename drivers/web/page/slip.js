// @ts-check
/**
 * The player's rail: the bet that they look at, their chips, and what they can do next.
 *
 * @module
 */

import { canBeCalled, nameOf } from './bets.js';
import { h, put, tell } from './dom.js';
import { CHIPS, chip } from './pieces.js';
import { s } from './dom.js';
import { capital } from './status.js';
import { chips, say, text } from './text.js';

/** @typedef {import('./game.js').Game} Game */
/** @typedef {import('../types.js').BetChoice} BetChoice */

/** A chip as an amount that the table takes. @param {number} value @param {BetChoice} choice */
export function fitting(value, { unit, minimum, maximum }) {
  const whole = Math.ceil(value / unit) * unit;
  return Math.min(Math.max(whole, minimum), maximum);
}

/** The edge in words. @param {string} percent */
function edgeOf(percent) {
  if (/^-?0(\.0*)?$/.test(percent)) return text.slip.noEdge;
  return percent.startsWith('-') ? say(text.slip.yourEdge, { edge: percent.slice(1) }) : say(text.slip.edge, { edge: percent });
}

/** The house edge of a bet at this table, as far as it is known. @param {Game} game @param {string} bet */
export function edge(game, bet) {
  const odds = game.odds.get(bet);
  return odds ? edgeOf(odds.per_bet_made.percent) : '';
}

export class Slip {
  /** The selected bet, on which the buttons act. */
  chosen = '';
  /** The bet under the mouse, which is described instead of the selected one. */
  previewed = '';
  /** The chip in the player's hand, or the amount that they typed. @type {number | string} */
  #hand = 5;
  #name = h('h2', { id: 'bet-name' });
  #hint = h('small', { id: 'bet-hint' });
  #facts = h('p', { id: 'bet-facts' });
  #help = h('p', { id: 'bet-help' });
  #amount = h('input', {
    id: 'amount', inputmode: 'numeric', autocomplete: 'off', maxlength: 20, 'aria-label': text.slip.amount,
    oninput: () => this.#type(),
    onkeydown: (/** @type {KeyboardEvent} */ event) => event.key === 'Enter' && !event.repeat && this.bet(),
  });
  #tray = h('div', { id: 'tray', role: 'radiogroup', 'aria-label': text.slip.tray });
  #bet = button('bet', () => this.bet(), 'strong');
  #down = button('down', () => void this.game.down(this.chosen));
  #call = button('on-off', () => void this.#switch());
  #undo = button('undo', () => void this.game.undo());
  #again = button('again', () => void this.game.repeat());
  #go = button('go', () => this.#next(), 'strong');

  /** @param {HTMLElement} element @param {Game} game */
  constructor(element, game) {
    this.game = game;
    for (const value of CHIPS.slice(0, 5)) this.#tray.append(this.#trayChip(value));
    put(
      element,
      h('div', { id: 'about-bet' }, this.#name, this.#hint, this.#facts, this.#help),
      h('div', { id: 'hand' }, this.#tray, this.#amount, this.#bet),
      h('div', { id: 'moves' }, this.#down, this.#call, this.#undo, this.#again, this.#go),
    );
    element.setAttribute('aria-label', text.slip.tray);
  }

  /** @param {number} value */
  #trayChip(value) {
    const input = h('input', {
      type: 'radio', name: 'chip', value, checked: value === this.#hand,
      'aria-label': say(text.chips, { n: value }),
      onchange: () => {
        this.#hand = value;
        this.show();
      },
    });
    const picture = s('svg', { viewBox: '-19 -19 38 40', 'aria-hidden': 'true' }, chip(value));
    return h('label', { class: 'tray-chip' }, input, picture);
  }

  get #choice() {
    return this.game.seat?.choices.find((choice) => choice.bet === this.chosen);
  }

  /** The amount that would be bet on a place; a typed one is left to the node to read. @param {BetChoice} choice */
  #amountOn(choice) {
    return typeof this.#hand === 'string' ? this.#hand : fitting(this.#hand, choice);
  }

  #type() {
    const typed = this.#amount.value.trim();
    this.#hand = /^[1-9]\d*$/.test(typed) ? typed : typed || 1;
    for (const input of this.#tray.querySelectorAll('input')) input.checked = false;
    this.#label();
  }

  /** Bets what is in the player's hand on the place that they look at. */
  bet() {
    const choice = this.#choice;
    if (choice) void this.game.bet(choice.bet, this.#amountOn(choice));
    else this.game.explain(this.chosen);
  }

  async #switch() {
    const { seat } = this.game;
    const up = seat?.bets.find(({ bet }) => bet === this.chosen);
    if (!seat || !up) return;
    const { table, round } = seat;
    const done = up.working ? text.did.off : text.did.on;
    await this.game.act({ type: 'set_working', table, round, bet: up.bet, on: !up.working }, say(done, { bet: nameOf(up.bet) }));
  }

  /** Sits down, throws the dice, or says that the player is ready: whatever comes next. */
  #next() {
    const { seat } = this.game;
    if (!seat) return;
    const { table, round } = seat;
    if (!seat.seated || seat.away) void this.game.sit();
    else if (seat.shooter === seat.player) void this.game.act({ type: 'roll', table, round });
    else void this.game.act({ type: 'ready', table, round }, text.did.ready);
  }

  #label() {
    const choice = this.#choice;
    const amount = choice && this.#amountOn(choice);
    const isNumber = typeof amount === 'number' || /^\d+$/.test(amount ?? '');
    tell(this.#bet, isNumber ? say(text.slip.bet, { n: chips(Number(amount)) }) : text.slip.betPlain);
  }

  /** Shows the bet that is chosen, and what can be done. */
  show() {
    const { game, chosen } = this;
    const { seat, table } = game;
    if (!seat || !table) return;
    const choice = this.#choice;
    const up = seat.bets.find(({ bet }) => bet === chosen);
    this.#describe(seat, this.previewed || chosen);
    if (typeof this.#hand === 'number') this.#amount.value = String(choice ? fitting(this.#hand, choice) : this.#hand);
    this.#label();
    off(this.#bet, !choice);
    this.#down.hidden = !up;
    tell(this.#down, text.slip.down);
    off(this.#down, seat.rolling);
    this.#call.hidden = !up || !canBeCalled(chosen);
    tell(this.#call, up?.working ? text.slip.callOff : text.slip.callOn);
    off(this.#call, seat.rolling);
    this.#showMoves(seat, table);
  }

  /** @param {import('../types.js').PlayerView} seat @param {import('../types.js').TableView} table */
  #showMoves(seat, table) {
    const { game } = this;
    const last = game.undoable;
    off(this.#undo, !last);
    tell(this.#undo, text.slip.undo);
    name(this.#undo, last && say(text.slip.undoWhat, { n: String(last.amount), bet: nameOf(last.bet) }));
    const again = game.again;
    off(this.#again, !again.length);
    tell(this.#again, text.slip.again);
    const bets = again.map(({ bet, amount }) => `${nameOf(bet)} ${chips(amount)}`).join(', ');
    name(this.#again, bets && say(text.slip.againWhat, { bets }));
    const isShooter = seat.shooter === seat.player;
    const isReady = table.seats.some(({ player, ready }) => ready && player === seat.player);
    const [label, canGo] = !seat.seated || seat.away
      ? [seat.away ? text.slip.back : text.slip.sit, !game.doing.has('sit')]
      : isShooter
        ? [text.slip.roll, !seat.cannot_roll && !seat.rolling && !game.doing.has('roll')]
        : [isReady ? text.slip.isReady : text.slip.ready, !isReady && !seat.rolling && (Boolean(seat.hosting) || seat.on_table > 0)];
    tell(this.#go, label);
    off(this.#go, !canGo);
  }

  /** @param {import('../types.js').PlayerView} seat @param {string} bet */
  #describe(seat, bet) {
    const closed = seat.closed.find(({ bets }) => bets.includes(bet));
    tell(this.#name, bet ? nameOf(bet) : text.slip.choose);
    tell(this.#hint, bet === this.chosen ? '' : ` ${text.slip.preview}`);
    tell(this.#facts, bet ? this.#factsOf(seat, bet) : text.slip.how);
    tell(this.#help, closed ? capital(closed.why) : this.game.odds.get(bet)?.help ?? '');
    this.#help.dataset.closed = String(Boolean(closed));
  }

  /** @param {import('../types.js').PlayerView} seat @param {string} chosen */
  #factsOf(seat, chosen) {
    const { game } = this;
    const choice = seat.choices.find(({ bet }) => bet === chosen);
    const up = seat.bets.find(({ bet }) => bet === chosen);
    const { slip } = text;
    const parts = [];
    if (up) parts.push(say(slip.up, { n: chips(up.amount) }) + (up.working ? '' : ` (${slip.off})`));
    if (game.sent(chosen)) parts.push(say(slip.sent, { n: chips(game.sent(chosen)) }));
    const pays = game.pays.get(chosen);
    if (pays) parts.push(say(slip.pays, { pays }));
    const share = edge(game, chosen);
    if (share) parts.push(share);
    if (choice) {
      const { unit, minimum, maximum, minimum_price: price } = choice;
      const limits = { unit, minimum: chips(minimum), maximum: chips(maximum) };
      parts.push(say(unit > 1 ? slip.steps : slip.limits, limits));
      if (price > minimum) parts.push(say(slip.price, { price: chips(price) }));
    }
    const others = (game.table?.bets ?? []).filter(({ bet, player }) => bet === chosen && player !== game.seat?.player);
    const sum = others.reduce((all, { amount }) => all + amount, 0);
    return capital(parts.join(' · ')) + (sum ? ` · ${say(slip.others, { n: chips(sum) })}` : '');
  }
}

/** @param {string} id @param {() => void} act @param {string} [kind] */
const button = (id, act, kind = '') =>
  h('button', {
    id, type: 'button', class: kind,
    onclick: (/** @type {Event} */ event) => {
      const isOff = /** @type {Element} */ (event.currentTarget).getAttribute('aria-disabled') === 'true';
      if (!isOff || id === 'bet') act();
    },
  });

/** Switches a button off without taking the keyboard from it. @param {HTMLElement} element @param {boolean} isOff */
function off(element, isOff) {
  element.setAttribute('aria-disabled', String(isOff));
}

/** @param {HTMLElement} element @param {string | undefined} title */
function name(element, title) {
  if (title) element.setAttribute('aria-label', title);
  else element.removeAttribute('aria-label');
  element.title = title ?? '';
}
