// @ts-check
/**
 * Asks the core for a night's stakes, limits, scores and places (`src/rules.rs`). The page has no copy of these rules.
 *
 * @module
 */

/** @typedef {import('../../types.js').Tournament} Tournament */
/** @typedef {{key: string, point?: number | null, line?: number, onTable?: number}} Seat `line` is Pass less Don't pass. */

/** The chat lines with which players start and end a break. */
export const [BREAK, BACK] = ['/break', '/back'];

/** @type {(call: unknown) => any} */
let ask;
/** A screen asks the same many times per frame. Tournaments are never changed in place. @type {WeakMap<Tournament, Map<string, any>>} */
const answers = new WeakMap();

/** Must be called before anything else here. @param {{rule: (call: unknown) => any}} core */
export function useRulesOf(core) {
  ask = (call) => core.rule(call);
}

/** @param {string} name @param {Tournament} tournament @param {unknown[]} others */
function askAbout(name, tournament, ...others) {
  const [known, question] = [answers.get(tournament) ?? new Map(), JSON.stringify([name, others])];
  answers.set(tournament, known);
  if (!known.has(question)) known.set(question, ask({ [name]: others.length ? [tournament, ...others] : tournament }));
  return known.get(question);
}

/** @param {Seat} seat */
const listOf = ({ key, point, line = 0, onTable = 0 }) => [key, Boolean(point), line, onTable];

/** The usual number of come-outs in a tournament's round. @returns {number} */
export const usualComeOuts = () => ask('come_outs');

/** Whether a chat line is a request to the host's program. @param {string} text @returns {boolean} */
export const isRequest = (text) => ask({ is_request: text });

/**
 * Whether a player who has had `boughtIn` chips tonight may get `amount` more.
 *
 * @param {NonNullable<import('../../types.js').NightPlan['rebuys']>} limit @param {number} boughtIn @param {number} amount
 * @returns {boolean}
 */
export const allowsRebuy = (limit, boughtIn, amount) =>
  !Number.isSafeInteger(limit.max_bought_in) || ask({ allows_rebuy: [limit, boughtIn, amount] });

/**
 * The current round and come-out, both from 1, and the players who have entered, by place. `left` counts the come-outs
 * that are not decided.
 *
 * @param {Tournament} tournament
 * @returns {{round: number, come_out: number, left: number, stake: number,
 *   standings: {key: string, score: number, place: number | null}[]}}
 */
export const progressOf = (tournament) => askAbout('progress', tournament);

/** Whether a round has ended, and the next has had no roll. @param {Tournament} tournament @param {number | null} [point] */
export function isBetweenRounds(tournament, point) {
  const { round, come_out: comeOut, left } = progressOf(tournament);
  return !point && round > 1 && comeOut === 1 && left > 0;
}

/**
 * A player's figures or, before they have entered, those with which they would. `limit` is for all bets that count in
 * full, and `room` what is left for others than the stake.
 * `is_new` is whether they have yet to bet a stake, and `risk` classifies `onTable`.
 *
 * @param {Tournament} tournament
 * @param {Seat} seat
 * @returns {{score: number, skipped: number, limit: number, room: number, has_place: boolean, has_entered: boolean,
 *   due: number, is_new: boolean, risk: 'usual' | 'big' | 'all_in'}}
 */
export const positionOf = (tournament, seat) => askAbout('position', tournament, listOf(seat));

/**
 * What a player needs against the best rival; `null` before the last come-out.
 *
 * @param {Tournament} tournament
 * @param {Seat} seat
 * @param {number} allowed The largest line bet that the table and the balance allow.
 * @param {boolean} hasDontPass
 * @returns {{rival: string, lead: number, to_overtake: number,
 *   chase: {type: 'safe' | 'cover' | 'outbid' | 'oppose' | 'long_shot', bet?: number}} | null}
 */
export const chaseOf = (tournament, seat, allowed, hasDontPass) =>
  askAbout('chase', tournament, listOf(seat), allowed, hasDontPass);

/**
 * Returns the rows to show, by place. Those without a place come last.
 *
 * @param {string} host
 * @param {[key: string, boughtIn: number, net: number, hasStakes: boolean][]} rows The chain's.
 * @param {Partial<import('../../types.js').SignedResults>} results
 * @returns {{key: string, place: number | null, bought_in: number, net: number, received: number, score: number | null,
 *   missed: number | null, roll_off: number[], is_late: boolean, is_banned: boolean}[]}
 */
export const placesOf = (host, rows, results) => ask({ places: [host, rows, results] });

/** Adds the words to an award that release 0.8.0 has stored. @param {object} award @returns {import('../../types.js').Award} */
export const describeAward = (award) => ask({ award });
