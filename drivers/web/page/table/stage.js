// @ts-check
/**
 * The words and figures beside the dice: the call, the result, the recent rolls and the timer.
 *
 * @module
 */

import { nameOf, numberOf } from '../felt/bets.js';
import { chips, say, signed } from '../text/format.js';
import { words } from '../text/table.js';
import { byId, h, mark, redraw, tell } from '../ui/dom.js';

/** @typedef {import('./game.js').Game} Game */
/** @typedef {import('../../types.js').Roll} Roll */
/** @typedef {import('../../types.js').RollResult} RollResult */

const { stage } = words;
const RECENT_ROLLS = 6;
/** The number of players whose results a spectator reads beside the dice. */
const MAX_WINNERS = 3;
/** More decided bets than this do not fit beside the dice. The felt shows them all. */
const MAX_LISTED = 3;

/** The stickman's call, short enough for a phone. @param {Pick<RollResult, 'dice' | 'call'>} roll */
function callOf({ dice: [a, b], call }) {
  const n = a + b;
  const Total = words.totals[n] ?? '';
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
  const all = (scene?.players ?? []).map(({ key, name }) => ({ name, net: results[key]?.net ?? 0 })).filter(({ net }) => net);
  const winners = all.filter(({ net }) => net > 0);
  return (winners.length ? winners : all).sort((a, b) => Math.abs(b.net) - Math.abs(a.net)).slice(0, MAX_WINNERS);
}

/** The announcement of a roll for screen readers. @param {RollResult} roll @param {number} balance */
export function spoken(roll, balance) {
  const [a, b] = roll.dice;
  const result = resultOf(roll);
  return say(stage.spoken, { dice: say(stage.dice, { a, b, total: a + b }), call: callOf(roll), result: result && `${result}.`, balance: chips(balance) });
}

/** @param {Game} game @param {import('./dice.js').Dice} dice @param {boolean} isTv */
export function showStage(game, dice, isTv) {
  const { seat, table, scene } = game;
  const point = seat?.point ? say(stage.point, { n: seat.point }) : stage.noPoint;
  const roll = scene?.roll?.round === dice.shown?.round ? scene?.roll : null;
  const total = dice.shown ? words.totals[dice.shown.dice[0] + dice.shown.dice[1]] : undefined;
  tell(byId('words'), roll ? callOf(roll.own) : (total ?? stage.welcome));
  mark(byId('words'), { 'data-call': roll?.own.call ?? null });

  const own = roll && !isTv ? resultOf(roll.own) : '';
  const winners = roll && (isTv || !seat?.seated) ? winnersOf(game, roll) : [];
  const standing = roll?.own.call === 'point_set' && seat?.point ? say(stage.needs, { n: seat.point }) : point;
  const line = own || winners.map(({ name, net }) => `${name} ${signed(net)}`).join(' · ') || (seat ? standing : '');
  const decided = own && roll ? roll.own.bets.filter(({ net }) => net) : [];
  const parts = decided.length > MAX_LISTED ? '' : decided.map(({ bet, net }) => `${nameOf(bet)} ${signed(net)}`).join(', ');
  redraw(byId('net'), [line, parts], () => [h('b', {}, line), parts && h('small', {}, ` ${parts}`)]);
  mark(byId('net'), { 'data-net': Math.sign(own ? (roll?.own.net ?? 0) : (winners[0]?.net ?? 0)) });

  const totals = (table?.history ?? []).slice(-RECENT_ROLLS).map(([a, b]) => a + b);
  redraw(byId('history'), [totals, point], () => [
    h('small', {}, say(stage.history, { point })), ...totals.map((n) => h('b', { class: n === 7 ? 'seven' : '' }, n)),
  ]);
  tell(byId('point'), seat ? point : '');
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
