// @ts-check
/**
 * The rows of a night's or a season's standings, with the places that the core gives them.
 *
 * @module
 */

import { placesOf } from './rules.js';

/** @typedef {import('../../api.js').RankView} RankView */

/** The length of a whole key. A notice has only the first digits. */
const KEY_DIGITS = 64;

/**
 * Lists the players by place, without a host who has neither bought in nor bet. Those without a `place` come last.
 *
 * @param {import('../../types.js').GameView} view
 * @param {'tonight' | 'overall'} period
 * @param {import('./record.js').NightRecord | null} record
 * @param {string[]} [staking] Players with bets up, if the view lacks the stakes.
 */
export function ranking(view, period, record, staking = []) {
  const host = view.host.peer;
  const tonight = period === 'tonight' ? record : null;
  const tournament = tonight?.tournament ?? null;
  // The chain does not show that a player who broke even has bet.
  const bettors = [...(record?.bettors[period] ?? []), ...staking];
  const hasBet = (/** @type {RankView} */ row) =>
    row.net !== 0 || row.on_table > 0 || bettors.includes(row.player.peer);
  const listed = view[period].players.filter((row) => row.player.peer !== host || row.bought_in > 0 || hasBet(row));
  // The host can drop a member from the chain's standings, which must not take away a score.
  const unlisted = Object.keys(tournament?.scores ?? {}).filter(
    (key) => key.length === KEY_DIGITS && !listed.some(({ player }) => player.peer === key),
  );
  const rows = [...listed, ...unlisted.map(emptyRow)];
  const contestants = rows.map((row) => {
    const key = row.player.peer;
    return { key, net: row.net, hasBet: hasBet(row), isBank: key === host };
  });
  return placesOf(contestants, tournament, tonight?.contest.contenders ?? null).map((placed) => {
    const row = /** @type {RankView} */ (rows[placed.index]);
    const { place, score, missed } = placed;
    return {
      ...row,
      place,
      score,
      missed,
      /** The figure that decides the place. */
      result: score ?? row.net,
      rollOff: placed.roll_off,
      isLate: placed.is_late,
      isBanned: placed.is_banned,
      received: tonight?.receivedBy(row.player.peer) ?? 0,
      brought: tonight?.contest.brought[row.player.peer] ?? 0,
    };
  });
}

/** @param {string} peer */
const emptyRow = (peer) =>
  /** @type {RankView} */ ({ player: { peer }, bought_in: 0, net: 0, on_table: 0, chips: NaN });
