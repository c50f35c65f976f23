// @ts-check
/**
 * Reads a tournament's terms and scores. The host's program computes them (`api/src/night/tournament.rs`), except
 * for the score with which a latecomer would enter.
 *
 * @module
 */

/** @typedef {import('../../types.js').Tournament} Tournament */
/** @typedef {import('../../types.js').Score} Score */

export const ROUNDS = 3;

/** The number of come-outs that are not decided, including the current one. @param {Tournament} tournament */
export const comeOutsLeft = ({ come_outs: each, played }) => Math.max(0, ROUNDS * each - played);

/** The current round, from 1. @param {Tournament} tournament */
export const roundOf = ({ come_outs: each, played }) => Math.min(Math.floor(played / each) + 1, ROUNDS);

/** The number of the current come-out in its round, from 1. @param {Tournament} tournament */
export const comeOutOf = ({ come_outs: each, played }) => (Math.min(played, ROUNDS * each - 1) % each) + 1;

/** @param {Tournament} tournament */
export const stakeOf = (tournament) => tournament.stakes[roundOf(tournament) - 1] ?? 0;

/** Whether a round has ended, and the next has had no roll. @param {Tournament} tournament @param {number | null} [point] */
export const isBetweenRounds = (tournament, point) =>
  !point && roundOf(tournament) > 1 && comeOutOf(tournament) === 1 && comeOutsLeft(tournament) > 0;

/** A player's result, once they have entered. @param {Tournament} tournament @param {string} key */
export const scoreOf = ({ scores }, key) =>
  Object.entries(scores).find(([prefix]) => key.startsWith(prefix))?.[1] ?? null;

/**
 * A player's result, or else the one with which they would enter.
 *
 * @param {Tournament} tournament
 * @param {string} key
 * @param {number | null} [point] With a point on, the current come-out is missed too.
 * @returns {Score}
 */
export function scoreOrEntry(tournament, key, point) {
  const { chips, stakes, come_outs: each, played, scores } = tournament;
  const skipped = played + (point ? 1 : 0);
  const missed = stakes.reduce(
    (sum, stake, index) => sum + stake * Math.max(0, Math.min(skipped - index * each, each)),
    0,
  );
  const score = Math.min(chips - missed, ...Object.values(scores).map((other) => other.score));
  return scoreOf(tournament, key) ?? { score, missed, skipped };
}

/** The chips that a player can have on the table with winnings that count in full. @param {Tournament} tournament @param {string} key @param {number | null} [point] */
export const limitOf = (tournament, key, point) =>
  Math.max(scoreOrEntry(tournament, key, point).score, stakeOf(tournament));

/** Whether a player has played enough for a place. @param {Tournament} tournament @param {Score} score */
export const hasPlace = ({ come_outs: each }, { skipped }) => skipped <= (ROUNDS * each) / 2;

/**
 * Lists the players who have entered, by place. Ties share a place, and players without one come last.
 *
 * @param {Tournament} tournament
 * @param {string[]} [keys] The full keys, because a notice has only their first digits.
 * @returns {(Score & {key: string, place: number | null})[]}
 */
export function rankedOf(tournament, keys = []) {
  const rows = Object.entries(tournament.scores)
    .map(([prefix, score]) => ({ ...score, key: keys.find((key) => key.startsWith(prefix)) ?? prefix }))
    .sort((a, b) => b.score - a.score);
  const placed = rows.filter((row) => hasPlace(tournament, row));
  return [
    ...placed.map((row) => ({ ...row, place: placed.findIndex(({ score }) => score === row.score) + 1 })),
    ...rows.filter((row) => !placed.includes(row)).map((row) => ({ ...row, place: null })),
  ];
}

/** The keys of the players in first place; none while several are all level. @param {Tournament} tournament @param {string[]} [keys] */
export function leadersOf(tournament, keys) {
  const placed = rankedOf(tournament, keys).filter(({ place }) => place);
  const leaders = placed.filter(({ place }) => place === 1).map(({ key }) => key);
  return leaders.length > 1 && leaders.length === placed.length ? [] : leaders;
}

/**
 * Chooses between two reports of one night. A notice can be seconds older than a response of the host's node, and
 * another node may have lost the notices. The host's node is always right, even if a restore has undone rolls.
 *
 * @param {Tournament | null} known
 * @param {Tournament | null} news
 */
export function newerOf(known, news) {
  if (news?.next_roll || !known || !Object.keys(known.scores).length) return news;
  if (!news || news.played < known.played) return known;
  return news.played === known.played && known.next_roll ? known : news;
}
