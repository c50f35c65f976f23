// @ts-check
/**
 * The host's signed record of a night, as the page's node reports it, for tests without a host.
 *
 * @module
 */

/**
 * @param {any} terms The fields of the plan, of the results and of the view that differ from an ordinary night's.
 * @param {any} [report] The page's own check.
 * @returns {import('../types.js').NightReport}
 */
export function signed(terms, report = null) {
  const { started_ms: started = 0, bettors = [], closed = null, nets = {}, contenders = null, received = {} } = terms;
  const tournament = report?.tournament ?? terms.tournament ?? null;
  const plan = { first_round: 1, brought: {}, offline: [], colours: {}, wins: {}, holders: [], rematch: [], ...terms };
  return {
    view: {
      plan: { ...plan, tournament },
      results: { started_ms: started, bettors, closed, nets, contenders, received, tournament },
      bots: terms.bots ?? [],
      season_bettors: terms.season_bettors ?? [],
      lead_ms: 0,
    },
    report,
    wanted_roll: report?.wanted_roll ?? null,
  };
}
