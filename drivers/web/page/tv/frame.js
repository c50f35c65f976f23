// @ts-check
/**
 * Collects what the stage shows between two throws. Scores, places, risks and events all come from the core.
 *
 * @module
 */

import { isBetweenRounds, positionOf, progressOf } from '../night/rules.js';
import { avatar } from '../ui/avatar.js';
import { crown } from '../ui/crown.js';

/** @typedef {{tournament: import('../../types.js').Tournament, story: import('../../types.js').Story | null}} Scores */
/** @typedef {ReturnType<typeof frameOf>} Frame */
/** @typedef {Frame['players'][number]} Player */

/** Returns the sum of some bets. @param {{amount: number}[]} bets */
export const sumOf = (bets) => bets.reduce((sum, { amount }) => sum + amount, 0);

/** A player's avatar, with a crown for a leader. @param {import('../ui/avatar.js').Person & {isLeader?: boolean}} player */
export function faceOf(player) {
  const face = avatar(player);
  if (player.isLeader) face.append(crown());
  return face;
}

/**
 * @param {import('../table/game.js').Game} game
 * @param {import('../../types.js').Scene} scene
 * @param {Scores} scores With no roll that the scene lacks.
 */
export function frameOf({ night, rules }, scene, { tournament, story: latest }) {
  const { point = null, round: next } = scene.seat;
  const progress = progressOf(tournament);
  const roll = scene.roll?.round === next - 1 ? scene.roll : null;
  // The history lacks a roll that has closed the table.
  const dice = roll?.dice ?? scene.table.history.at(-1) ?? null;
  const story = latest?.round === next - 1 ? latest : null;

  const entrants = progress.standings.map(({ key, place }) => ({ ...night.personOf(key), place }));
  const newcomers = scene.players
    .filter(({ key }) => key !== night.record?.host && !entrants.some((entrant) => entrant.key === key))
    .map(({ key }) => ({ ...night.personOf(key), place: null }));
  const isContested = entrants.some(({ place }) => place !== 1);
  const players = [...entrants, ...newcomers].map(({ key, name, colour, place }) => {
    const seated = scene.players.find((player) => player.key === key);
    const bets = seated?.bets ?? [];
    const position = positionOf(tournament, { key, point, onTable: sumOf(bets) });
    const change = story?.changes[key];
    return {
      key,
      name,
      colour,
      place,
      bets,
      score: position.score,
      risk: position.risk,
      /** The bets that the latest roll has decided. */
      decided: roll?.results[key]?.bets ?? [],
      /** The latest roll's effect on the score. Without a story, the chips stand in for it. */
      change: change ? change.bets - change.missed : latest ? 0 : (roll?.results[key]?.net ?? 0),
      isLeader: isContested && place === 1,
      isShooter: Boolean(seated?.shooter),
      isOffline: night.isOffline(key),
      isReading: Boolean(seated?.seated && position.is_new && !point && !bets.length),
    };
  });
  return {
    /** The table's round of the next roll. */
    next,
    dice,
    total: dice ? dice[0] + dice[1] : 0,
    /** `null` until the latest roll's receipt is verified. */
    call: roll?.own.call ?? null,
    events: story?.events ?? [],
    point,
    needs: scene.needs,
    hasDontPass: !rules.crapless,
    players,
    round: progress.round,
    rounds: tournament.stakes.length,
    stake: progress.stake,
    left: progress.left,
    isNewRound: isBetweenRounds(tournament, point),
    /** Whether the scores include the latest roll. */
    isScored: night.isScored && (tournament.next_roll === next || tournament === night.tournament),
  };
}
