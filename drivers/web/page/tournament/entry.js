// @ts-check
/**
 * The player's part in a tournament: the score, the stake that is due, and the words for them.
 *
 * @module
 */

import { chaseOf, positionOf, progressOf } from '../night/rules.js';
import { chips, say } from '../text/format.js';
import { words } from '../text/tournament.js';
import { needOf } from './need.js';

/** @typedef {import('../table/game.js').Game} Game */
/** @typedef {NonNullable<ReturnType<typeof entryOf>>} Entry */

const { status } = words;

/** The chips on Pass, less those on Don't pass. @param {import('../felt/bets.js').Stake[]} bets */
export const lineOf = (bets) =>
  bets.reduce((sum, { bet, amount }) => sum + (bet === 'pass' ? amount : bet === 'dont_pass' ? -amount : 0), 0);

/** Returns `null` in an ordinary night, and for anybody who is not a member. @param {Game} game */
export function entryOf({ night: { record, tournament, isScored }, seat, isGuest }) {
  if (!record || !tournament || !seat || seat.player === record.host) return null;
  const own = positionOf(tournament, seatOf(seat));
  const isMember = !isGuest && record.night.overall.players.some(({ key }) => key === seat.player);
  if (!isMember && !own.has_entered) return null;
  const { round, stake, left } = progressOf(tournament);
  return {
    ...own,
    tournament,
    round,
    stake,
    left,
    /** The part of the stake that is missing. It is 0 while the scores, and so the stake, may be stale. */
    due: isScored ? own.due : 0,
  };
}

/** @param {import('../../types.js').PlayerView} seat */
const seatOf = ({ player, point, bets, on_table: onTable }) => ({ key: player, point, line: lineOf(bets), onTable });

/** What the player needs, if this is the last come-out and they have a rival. @param {Game} game @param {Entry} entry */
export function lastNeedOf({ night, seat, rules }, { tournament }) {
  if (!seat) return null;
  const allowed = Math.min(seat.balance, seat.choices.find(({ bet }) => bet === 'pass')?.maximum ?? 0);
  const need = chaseOf(tournament, seatOf(seat), allowed, !rules.crapless);
  return need && needOf(need, night.personOf(need.rival).name);
}

/** The line under the dice. @param {Game} game @param {Entry} entry @param {string} waiting Whom the table waits for. */
export function adviceOf(game, entry, waiting) {
  const { point = null, bets = [], balance = 0, on_table: onTable = 0 } = game.seat ?? {};
  const { due, stake, score, left } = entry;
  const values = { n: chips(due), balance: chips(balance), point: point ?? '' };
  if (!point && !game.night.isScored) return status.scoring;
  if (due && bets.some(({ bet }) => bet === 'pass' || bet === 'dont_pass')) return say(status.short, values);
  if (due > balance) return say(onTable ? status.tiedUp : score <= stake ? status.awaitsChips : status.tooFew, values);
  if (due) return say(score < stake ? status.broke : status.due, values);
  const line = lineOf(bets) || entry.freed_line;
  if (!point) return lastNeedOf(game, entry)?.fact ?? `${line > 0 ? status.pass : status.dont} ${waiting}`;
  const hope = line > 0 ? status.passPoint : line < 0 ? status.dontPoint : left > 1 ? status.next : '';
  return `${say(hope, values)} ${line === lineOf(bets) ? waiting : status.stillCounts}`.trim();
}
