// @ts-check
/**
 * The rows of a night's or a season's standings. The core chooses them, their order and their places.
 *
 * @module
 */

import { placesOf } from './rules.js';

/**
 * @param {import('../../types.js').GameView} game
 * @param {'tonight' | 'overall'} period
 * @param {import('./record.js').NightRecord | null} record
 * @param {string[]} [staking] Players with bets up, if `game` lacks the stakes.
 */
export function ranking(game, period, record, staking = []) {
  const { players } = game[period];
  const view = record?.view;
  const tonight = period === 'tonight' ? view : null;
  const results = tonight
    ? { ...tonight.results, tournament: tonight.plan.tournament }
    : { started_ms: 0, bettors: view?.season_bettors ?? [] };
  const placed = placesOf(
    game.host.peer,
    players.map(({ player: { peer }, bought_in: bought, net, on_table: stakes }) => [
      peer,
      bought,
      net,
      stakes > 0 || staking.includes(peer),
    ]),
    results,
  );
  return placed.map(({ roll_off: rollOff, is_late: isLate, is_banned: isBanned, bought_in: boughtIn, ...row }) => ({
    ...row,
    /** The figure that decides the place. */
    result: row.score ?? row.net,
    boughtIn,
    rollOff,
    isLate,
    isBanned,
    /** `NaN` if they are not known. */
    chips: players.find(({ player }) => player.peer === row.key)?.chips ?? NaN,
    brought: tonight?.plan.brought[row.key] ?? 0,
  }));
}

/**
 * The net winnings of the players without a row. The chain's own figure includes members whom the host has forgotten
 * since the close, and who keep theirs.
 *
 * @param {{net: number}[]} rows @param {number} bank The bank's net winnings.
 */
export const othersOf = (rows, bank) => rows.reduce((rest, { net }) => rest - net, 0 - bank);
