// @ts-check
/**
 * Converts a night that a release up to 0.8.0 has stored in the browser.
 *
 * @module
 */

import { describeAward } from './rules.js';

/** The lists of a plan of which nothing was stored. */
const PLAN = { offline: [], colours: {}, wins: {}, holders: [], rematch: [] };

/** Returns a stored night in version 2, if it is of version 1. It throws if that is damaged. @param {any} stored */
export function upgrade(stored) {
  if (stored.version !== 1) return stored;
  const { night, bettors = {}, contest = {}, stoppedAt, leadMs = 0, isSeen = !night.is_open } = stored;
  /** @type {{key: string, bought_in: number}[]} */
  const rows = [...night.tonight.players, ...night.overall.players];
  // Chat notices named players by the first digits of their keys.
  const keysOf = (/** @type {string} */ digits) =>
    digits.length === 64 ? [digits] : rows.flatMap(({ key }) => (key.startsWith(digits) ? key : [])).slice(0, 1);
  const byKey = (values = {}) =>
    Object.fromEntries(Object.entries(values).flatMap(([digits, value]) => keysOf(digits).map((key) => [key, value])));
  const tournament = stored.report?.tournament ?? contest.tournament;
  const view = {
    plan: {
      ...PLAN,
      brought: byKey(contest.brought),
      tournament: tournament ? { ...tournament, scores: byKey(tournament.scores) } : null,
      stopped_ms: stoppedAt ? stoppedAt + leadMs : null,
    },
    results: {
      started_ms: night.started_ms,
      bettors: bettors.tonight ?? [],
      closed: contest.isFinal ? Object.fromEntries(rows.reverse().map((row) => [row.key, row.bought_in])) : null,
      contenders: contest.contenders?.flatMap(keysOf) ?? null,
      received: byKey(contest.received),
    },
    bots: [],
    season_bettors: bettors.overall ?? [],
    lead_ms: leadMs,
  };
  const report = stored.report && { ...stored.report, awards: (stored.report.awards ?? []).flatMap(awardsOf) };
  return { ...stored, version: 2, view, report, isSeen };
}

/** A damaged award must not cost the night. @param {object} award */
function awardsOf(award) {
  try {
    return [describeAward(award)];
  } catch {
    return [];
  }
}
