// @ts-check
/**
 * The player's part in a tournament: the score, and the stake that is due.
 *
 * @module
 */

import { positionOf, progressOf } from '../night/rules.js';

/** @typedef {import('../table/game.js').Game} Game */
/** @typedef {NonNullable<ReturnType<typeof entryOf>>} Entry */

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

/** The player's seat as the rules take it. @param {import('../../types.js').PlayerView} seat */
export const seatOf = ({ player, point, bets, on_table: onTable }) => ({
  key: player,
  point,
  line: lineOf(bets),
  onTable,
});
