// @ts-check
/**
 * The player's part in a tournament: the score, the stake that is due, and the words for them.
 *
 * @module
 */

import { comeOutsLeft, hasPlace, limitOf, scoreOf, scoreOrEntry, stakeOf } from '../night/tournament.js';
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
  const { player, point } = seat;
  const isMember = !isGuest && record.night.overall.players.some(({ key }) => key === player);
  if (!isMember && !scoreOf(tournament, player)) return null;
  const [own, stake, left] = [scoreOrEntry(tournament, player, point), stakeOf(tournament), comeOutsLeft(tournament)];
  return {
    ...own,
    tournament,
    stake,
    left,
    limit: limitOf(tournament, player, point),
    hasPlace: hasPlace(tournament, own),
    /** The part of the stake that is missing. It is 0 while the scores, and so the stake, may be stale. */
    due: isScored && left && !point ? Math.max(0, stake - Math.abs(lineOf(seat.bets))) : 0,
  };
}

/** What the player needs, if this is the last come-out and they have a rival. @param {Game} game @param {Entry} entry */
export function lastNeedOf({ night, seat, rules }, entry) {
  const rival = entry.left === 1 && entry.hasPlace && night.ranked.find(({ place, isYou }) => place && !isYou);
  if (!rival || !seat) return null;
  const allowed = seat.choices.find(({ bet }) => bet === 'pass')?.maximum ?? 0;
  return needOf(
    entry.score,
    rival,
    entry.stake,
    Math.min(entry.limit - seat.on_table, seat.balance, allowed),
    rules.crapless,
  );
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
  const freed = entry.tournament.freed?.find((it) => it.player === game.seat?.player && !it.is_over);
  const line = lineOf(bets) || (freed?.line ?? 0);
  if (!point) return lastNeedOf(game, entry)?.fact ?? `${line > 0 ? status.pass : status.dont} ${waiting}`;
  const hope = line > 0 ? status.passPoint : line < 0 ? status.dontPoint : left > 1 ? status.next : '';
  return `${say(hope, values)} ${line === lineOf(bets) ? waiting : status.stillCounts}`.trim();
}
