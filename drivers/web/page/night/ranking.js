// @ts-check
/**
 * Decides who can win a night or a season.
 *
 * @module
 */

/**
 * Lists the players by place, without a host who has neither bought in nor bet.
 *
 * Only players who have bet get a `place`, and in a night with a goal only if they did so by the last counted roll. The
 * host's account, which holds the bank's chips, never does. The others come last. `rank` orders all rows by their net
 * result, for the CSV file.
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
  const rows = view[period].players.filter((row) => row.player.peer !== host || row.bought_in > 0 || hasBet(row));
  const playing = rows.filter((row) => row.player.peer !== host && hasBet(row));
  const placed = playing.filter((row) => tonight?.isContender(row.player.peer) ?? true);
  return [...placed, ...rows.filter((row) => !placed.includes(row))].map((row) => {
    const among = (/** @type {typeof rows} */ all) => all.findIndex(({ net }) => net === row.net) + 1;
    return {
      ...row,
      rank: among(rows),
      place: placed.includes(row) ? among(placed) : null,
      isLate: playing.includes(row) && !placed.includes(row),
      received: tonight?.receivedBy(row.player.peer) ?? 0,
    };
  });
}
