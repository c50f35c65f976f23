// @ts-check
/**
 * The top of the table: puck, dice, the last call, and what everybody waits for.
 *
 * @module
 */

import { nameOf } from './bets.js';
import { label } from './names.js';
import { h, put, s, tell } from './dom.js';
import { die } from './pieces.js';
import { chips, duration, say, text } from './text.js';

/** @typedef {import('./game.js').Game} Game */
/** @typedef {import('../types.js').RollResult} RollResult */

/** After what time without a block the network's own waiting matters to players. */
const STUCK_MS = 5000;

/** A player as others see them. @param {string | null} key @param {string} own */
export function who(key, own) {
  if (key === own) return text.you;
  return label(key ?? '');
}

/** The seconds of a time span that began when the seat was read. @param {Game} game @param {number | null} ms */
const left = (game, ms) =>
  ms === null ? 0 : Math.max(0, Math.ceil((ms - (performance.now() - game.readAt)) / 1000));

/** What everybody waits for, in one sentence. @param {Game} game */
export function waitsFor(game) {
  const sentence = nextStep(game);
  return game.seat?.hosting?.last_hand ? `${text.waits.lastHand} ${sentence}` : sentence;
}

/** The players who must be ready before the shooter can roll early. @param {Game} game */
function awaited({ seat, table }) {
  if (seat?.hosting) return seat.hosting.waiting_for;
  const bettors = new Set(table?.bets.map((bet) => bet.player));
  const late = table?.seats.filter(({ player, ready }) => !ready && player !== seat?.shooter && bettors.has(player));
  return (late ?? []).map(({ player }) => player);
}

/** @param {Game} game */
function nextStep(game) {
  const { seat, table } = game;
  const { waits } = text;
  if (game.isOffline) return game.node.condition.deceived ? waits.honest : waits.offline;
  if (!seat || !table) return text.start.opening;
  if (seat.hosting?.closing) return waits.closing;
  if (seat.hosting?.removed.includes(seat.player)) return waits.removed;
  if (seat.rolling || game.thrown) return waits.rolling;
  if (seat.hosting?.paused) return waits.paused;
  if (seat.away) return waits.away;
  const betting = left(game, seat.betting_left_ms);
  const late = awaited(game);
  const [first] = late;
  if (game.doing.has('roll')) {
    if (!betting || !first) return waits.sent;
    const others = late.length === 1 ? who(first, seat.player) : say(waits.others, { n: late.length });
    return say(waits.sentEarly, { who: others, time: duration(betting) });
  }
  const isShooter = seat.shooter === seat.player;
  if (!seat.seated && !seat.balance && !seat.on_table) return waits.noChips;
  if (!seat.shooter) return waits.noShooter;
  if (!table.bets.length) return isShooter ? waits.youBet : seat.seated ? waits.firstBet : waits.sit;
  const house = duration(left(game, seat.house_throws_in_ms));
  if (isShooter && seat.cannot_roll) return capital(seat.cannot_roll);
  if (betting > 0) {
    const time = duration(betting);
    if (isShooter && !late.length) return waits.youRollNow;
    if (isShooter) return say(waits.bettingYouRoll, { time });
    if (late.length === 1 && first) return say(waits.bettingReadyOne, { time, who: who(first, seat.player) }).replace('you is', 'you are');
    if (late.length) return say(waits.bettingReady, { time, who: say(waits.others, { n: late.length }) });
    return say(waits.betting, { time });
  }
  if (seat.house_throws_in_ms === null) return isShooter ? waits.youRollNow : say(waits.shooterNow, { who: who(seat.shooter, seat.player) });
  if (!left(game, seat.house_throws_in_ms)) return waits.house;
  return isShooter ? say(waits.youRoll, { time: house }) : say(waits.shooter, { time: house, who: who(seat.shooter, seat.player) });
}

/** @param {string} sentence */
export const capital = (sentence) => sentence.charAt(0).toUpperCase() + sentence.slice(1);

/** What a roll did to the player, in words. @param {RollResult} roll */
export function netOf(roll) {
  if (!roll.bets.length) return text.result.none;
  if (!roll.net) return text.result.even;
  return say(roll.net > 0 ? text.result.won : text.result.lost, { n: chips(Math.abs(roll.net)) });
}

/** What a screen reader says after a roll. @param {RollResult} roll @param {number} balance */
export function spokenRoll(roll, balance) {
  const [a, b] = roll.dice;
  const dice = say(text.dice.show, { a, b, total: a + b });
  return say(text.result.spoken, { dice, words: roll.words, net: netOf(roll), balance: chips(balance) });
}

/** Each bet that a roll decided or moved, in words. @param {RollResult} roll */
export function details(roll) {
  const decided = roll.bets.map((bet) =>
    say(text.result.bet, { bet: nameOf(bet.bet), result: text.result[bet.result], net: bet.net ? chips(Math.abs(bet.net)) : '' }).trim(),
  );
  const moved = roll.moved.map(({ from, to }) => say(text.result.moved, { from: nameOf(from), to: nameOf(to) }));
  return [...decided, ...moved];
}

export class Status {
  #puck = h('p', { id: 'puck' });
  #dice = s('svg', { id: 'dice', viewBox: '-3 -3 112 56', role: 'img' });
  #words = h('p', { id: 'words' });
  #net = h('p', { id: 'net' });
  #waits = h('p', { id: 'waits' });
  #network = h('p', { id: 'network' });
  #time = h('progress', { id: 'time', max: 1, 'aria-hidden': 'true' });
  #faces = '';

  /** @param {HTMLElement} element */
  constructor(element) {
    const call = h('div', { id: 'called' }, this.#words, this.#net);
    const wait = h('div', { id: 'waiting' }, this.#waits, this.#time, this.#network);
    put(element, this.#puck, this.#dice, call, wait);
  }

  /** @param {Game} game */
  show(game) {
    const { seat } = game;
    if (!seat) return;
    const isOn = seat.point !== null;
    this.#puck.dataset.on = String(isOn);
    const said = isOn ? say(text.puck.isOn, { n: seat.point ?? '' }) : text.puck.isOff;
    const face = h('span', { 'aria-hidden': 'true' }, isOn ? text.puck.on : text.puck.off, isOn && h('b', {}, seat.point));
    if (this.#puck.textContent !== face.textContent + said) put(this.#puck, face, h('span', { class: 'heard' }, said));
    const roll = seat.last_roll;
    this.#throw(game.thrown ?? roll?.dice ?? null, seat.rolling && !game.thrown);
    const isOver = !seat.rolling && !game.thrown;
    tell(this.#words, (isOver && roll?.words) || '');
    tell(this.#net, isOver && roll ? netOf(roll) : '');
    this.#net.dataset.net = String(Math.sign(roll?.net ?? 0));
    this.#net.title = roll ? details(roll).join('\n') : '';
    this.tick(game);
  }

  /** Counts down. @param {Game} game */
  tick(game) {
    const { seat, table, node } = game;
    tell(this.#waits, waitsFor(game));
    const { waiting_for: network } = node.condition;
    const isStuck = performance.now() - game.movedAt > STUCK_MS;
    tell(this.#network, isStuck && !game.isOffline ? capital(network) : '');
    const rules = /** @type {{window_ms?: number, shooter_ms?: number}} */ (table?.rules ?? {});
    const betting = left(game, seat?.betting_left_ms ?? null);
    const house = left(game, seat?.house_throws_in_ms ?? null);
    const [now, all] = betting ? [betting, rules.window_ms] : [house, (rules.shooter_ms ?? 0) - (rules.window_ms ?? 0)];
    this.#time.hidden = !now || !all;
    if (all) this.#time.value = Math.min(1, (now * 1000) / all);
  }

  /** @param {[number, number] | null} dice @param {boolean} isRolling */
  #throw(dice, isRolling) {
    const faces = isRolling ? 'rolling' : String(dice);
    if (faces === this.#faces) return;
    this.#faces = faces;
    this.#dice.classList.toggle('rolling', isRolling);
    const [a, b] = isRolling ? [5, 2] : (dice ?? [0, 0]);
    const label = isRolling ? text.dice.rolling : dice ? say(text.dice.show, { a, b, total: a + b }) : text.dice.none;
    this.#dice.setAttribute('aria-label', label);
    put(this.#dice, die(a, { size: 50 }), die(b, { x: 56, size: 50 }));
  }
}
