// @ts-check
/**
 * Decides who can win a night or a season.
 *
 * @module
 */

import { hasPlace, scoreOf } from './tournament.js';

/**
 * Lists the players by place, without a host who has neither bought in nor bet.
 *
 * Only players who have bet get a `place`, and in a night with a goal only if they did so by the last counted roll. The
 * host's account, which holds the bank's chips, never does. The others come last. `rank` orders all rows by their net
 * result, for the CSV file. In a tournament, the score decides both.
 *
 * @param {import('../../types.js').GameView} view
 * @param {'tonight' | 'overall'} period
 * @param {import('./record.js').NightRecord | null} record
 * @param {string[]} [staking] Players with bets up, if the view lacks the stakes.
 */
export function ranking(view, period, record, staking = []) {
  const host = view.host.peer;
  const tonight = period === 'tonight' ? record : null;
  // The chain does not show that a player who broke even has bet.
  const bettors = [...(record?.bettors[period] ?? []), ...staking];
  const hasBet = (/** @type {import('../../api.js').RankView} */ row) =>
    row.net !== 0 || row.on_table > 0 || bettors.includes(row.player.peer);
  const tournament = tonight?.contest.tournament;
  const isScored = Boolean(tournament && Object.keys(tournament.scores).length);
  const rows = view[period].players
    .filter((row) => row.player.peer !== host || row.bought_in > 0 || hasBet(row))
    .map((row) => {
      const key = row.player.peer;
      const own = tournament && scoreOf(tournament, key);
      const hasPlayed = key !== host && (isScored ? Boolean(own) : hasBet(row));
      return {
        ...row,
        hasPlayed,
        score: own?.score ?? null,
        missed: own?.missed ?? null,
        /** The figure that decides the place. */
        result: own?.score ?? row.net,
        isLate: hasPlayed && !(own ? hasPlace(tournament, own) : (tonight?.isContender(key) ?? true)),
        received: tonight?.receivedBy(key) ?? 0,
        brought: tonight?.contest.brought[key] ?? 0,
      };
    })
    .sort((a, b) => Number(a.score === null) - Number(b.score === null) || (b.score ?? 0) - (a.score ?? 0));
  const placed = rows.filter(({ hasPlayed, isLate }) => hasPlayed && !isLate);
  return [...placed, ...rows.filter((row) => !placed.includes(row))].map((row) => {
    const among = (/** @type {typeof rows} */ all) =>
      all.findIndex(({ score, result }) => score === row.score && result === row.result) + 1;
    return { ...row, rank: among(rows), place: placed.includes(row) ? among(placed) : null };
  });
}
