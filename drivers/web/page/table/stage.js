// @ts-check
/**
 * The words and figures beside the dice: the call, the result, the recent rolls, the preview and the timer.
 *
 * @module
 */

import { nameOf, numberOf } from '../felt/bets.js';
import { termsForArrival } from '../night/terms.js';
import { chips, say, signed } from '../text/format.js';
import { words } from '../text/table.js';
import { byId, h, mark, redraw, tell } from '../ui/dom.js';
import { HandCounter } from './hand.js';
import { showPreview } from './preview.js';

/** @typedef {import('./game.js').Game} Game */
/** @typedef {import('../../types.js').Roll} Roll */
/** @typedef {import('../../types.js').RollResult} RollResult */

const { stage } = words;
/** Those that do not fit wrap out of sight. */
const RECENT_ROLLS = 10;
/** The number of players whose results a spectator reads beside the dice. */
const MAX_WINNERS = 3;
/** More decided bets than this do not fit beside the dice. The felt shows them all. */
const MAX_LISTED = 3;

/** A call with more letters shrinks to fit. */
const LONG_CALL = 12;

const hands = new HandCounter();

/** A roll's name, short enough for a phone. Without a `call`, it names only the dice. @param {{dice: readonly number[], call?: string, net?: number}} roll */
export function callOf({ dice: [a = 0, b = 0], call = '', net = 0 }) {
  const n = a + b;
  const Total = words.totals[n] ?? '';
  // It is no winner for a player who has lost on it.
  if (call === 'natural' && net < 0) return Total;
  const calls = /** @type {Record<string, string>} */ (words.calls);
  const way = [4, 6, 8, 10].includes(n) && calls[a === b ? 'hard' : 'easy'];
  return say(calls[call] ?? calls[n] ?? (way || Total), { n, Total, total: Total.toLowerCase() });
}

/** The player's result, or nothing if the roll did not touch their bets. @param {RollResult} roll */
function resultOf({ net, bets, moved }) {
  if (net) return say(net > 0 ? stage.won : stage.lost, { n: chips(Math.abs(net)) });
  if (bets.length) return stage.even;
  const travelled = moved.find(({ to }) => /^(dont_)?come:/.test(to));
  return travelled ? say(stage.moved, { n: numberOf(travelled.to) }) : '';
}

/** The largest results of a roll, winners first. @param {Game} game @param {Roll} roll */
function winnersOf({ scene }, { results }) {
  const all = (scene?.players ?? [])
    .map(({ key, name }) => ({ name, net: results[key]?.net ?? 0 }))
    .filter(({ net }) => net);
  const winners = all.filter(({ net }) => net > 0);
  return (winners.length ? winners : all).sort((a, b) => Math.abs(b.net) - Math.abs(a.net)).slice(0, MAX_WINNERS);
}

/** What a new point means for the player's line bet. @param {import('../../types.js').PlayerView} seat @param {boolean} isTv */
function needOf({ bets }, isTv) {
  const [isFor, isAgainst] = ['pass', 'dont_pass'].map((line) => !isTv && bets.some(({ bet }) => bet === line));
  return isFor === isAgainst ? stage.shooterNeeds : isFor ? stage.needs : stage.needsSeven;
}

/** The announcement of a roll for screen readers. @param {RollResult} roll @param {number | null} balance */
export function spoken(roll, balance) {
  const [a, b] = roll.dice;
  const result = resultOf(roll);
  return say(stage.spoken + (balance === null ? '' : stage.balance), {
    dice: say(stage.dice, { a, b, total: a + b }),
    call: callOf(roll),
    result: result && `${result}.`,
    balance: chips(balance ?? 0),
  });
}

/** @param {Game} game @param {import('./dice.js').Dice} dice @param {boolean} isTv */
export function showStage(game, dice, isTv) {
  const { seat, scene, night } = game;
  const point = seat?.point ? say(stage.point, { n: seat.point }) : stage.noPoint;
  const roll = scene?.roll?.round === dice.shown?.round ? scene?.roll : null;
  const name = night.isInLobby ? stage.lobby : dice.shown ? callOf(roll?.own ?? dice.shown) : stage.welcome;
  redraw(byId('words'), name, () => [h('span', { class: name.length > LONG_CALL && 'long' }, name)]);
  mark(byId('words'), { 'data-call': roll?.own.call ?? null });

  const own = roll && !isTv ? resultOf(roll.own) : '';
  const winners = roll && (isTv || !seat?.seated) ? winnersOf(game, roll) : [];
  const standing = roll?.own.call === 'point_set' && seat?.point ? say(needOf(seat, isTv), { n: seat.point }) : point;
  const line = night.isInLobby
    ? say(stage.night, { n: night.record?.night.night ?? 1 })
    : own || (seat ? standing : '');
  const decided = own && roll ? roll.own.bets.filter(({ net }) => net) : [];
  const parts =
    decided.length > MAX_LISTED ? '' : decided.map(({ bet, net }) => `${nameOf(bet)} ${signed(net)}`).join(', ');
  redraw(byId('net'), [line, parts, winners], () =>
    winners.length && !own
      ? winners.map(({ name, net }, index) =>
          h('b', { class: 'winner' }, index > 0 && ' · ', h('bdi', {}, name), ` ${signed(net)}`),
        )
      : [h('b', {}, line), parts && h('small', {}, ` ${parts}`)],
  );
  mark(byId('net'), { 'data-net': Math.sign(own ? (roll?.own.net ?? 0) : (winners[0]?.net ?? 0)) });

  showHistory(game, seat ? point : '');
  const hasPlayed = night.record?.view?.results.bettors.includes(seat?.player ?? '');
  showPreview(byId('preview'), scene, hasPlayed || night.tournament ? '' : termsForArrival(night.record?.view));
}

/** Shows the recent rolls, newest first, and the length of the hand. @param {Game} game @param {string} point */
function showHistory({ table, rules }, point) {
  const totals = (table?.history ?? [])
    .slice(-RECENT_ROLLS)
    .map(([a, b]) => a + b)
    .reverse();
  const hand = table && hands.count(table, rules);
  const run = !hand
    ? ''
    : hand.isExact
      ? say([stage.newHand, stage.firstRoll][hand.rolls] ?? stage.hand, { n: hand.rolls })
      : say(stage.hand, { n: `${hand.rolls}+` });
  redraw(byId('history'), [totals, run], () =>
    totals.length
      ? [
          h('span', {}, ...totals.map((n) => h('b', { class: n === 7 && 'seven' }, n))),
          h('small', {}, run || stage.history),
        ]
      : [],
  );
  tell(
    byId('point'),
    [point, run, totals.length && `${stage.history}: ${totals.join(', ')}`].filter(Boolean).join('. '),
  );
}

/** Counts down the betting window, and then the shooter's time. @param {Game} game */
export function showTimer(game) {
  const { window_ms: bettingMs = 0, shooter_ms: shooterMs = 0 } = game.rules;
  const isRunning = game.seat && !game.isRolling && !game.seat.hosting?.paused;
  const isBetting = game.betting.seconds > 0;
  const seconds = isRunning ? game.betting.seconds || game.house.seconds : 0;
  const time = seconds < 100 ? `${seconds}s` : `${Math.round(seconds / 60)}m`;
  const share = Math.min(1, (seconds * 1000) / ((isBetting ? bettingMs : shooterMs) || 1));
  tell(byId('seconds'), seconds ? time : '–');
  mark(byId('ring'), { 'stroke-dasharray': `${share.toFixed(2)} 1` });
  mark(byId('timer'), {
    'aria-label': seconds ? say(isBetting ? stage.betting : stage.house, { time }) : stage.noTimer,
    'data-phase': !seconds ? 'idle' : seconds <= 5 ? 'late' : isBetting ? 'betting' : 'shooter',
  });
}
