// @ts-check
/**
 * A night's terms in words, for every screen at which a player arrives.
 *
 * @module
 */

import { chips, say } from '../text/format.js';
import { words } from '../text/night.js';

const text = words.terms;

/** Returns the three sentences of `Tournament::rules`. @param {import('../../types.js').Tournament} tournament */
export function tournamentRules({ chips: n, stakes, is_fair: isFair }) {
  const rules = isFair ? [...text.tournament.slice(0, -1), text.fair] : text.tournament;
  return rules.map((rule) => say(rule, { n: chips(n), stakes: stakes.map(chips).join(text.then) }));
}

/** Returns a short sentence for each term; none while they are unknown. @param {import('../../types.js').NightPlan | null} terms */
export function describeTerms(terms) {
  if (!terms) return [];
  if (terms.tournament) return tournamentRules(terms.tournament);
  const { goal, rebuys, equal_chips: level } = terms;
  return [
    goal ? say(goal.rolls === 1 ? text.oneRoll : text.goal, { n: chips(goal.rolls) }) : text.noGoal,
    rebuys ? say(text.fewRebuys[rebuys.limit] ?? text.rebuys, { n: rebuys.limit }) : text.noLimit,
    ...(level ? [say(text.equal, { n: chips(level) })] : []),
  ];
}

/** Returns one line for somebody who has not bet tonight; an empty one if the host has set no terms. @param {import('../../types.js').NightView | null} [view] */
export function termsForArrival(view) {
  if (view?.results.contenders) return text.late;
  const plan = view?.plan;
  return plan?.tournament || plan?.goal || plan?.rebuys || plan?.equal_chips ? describeTerms(plan).join(' ') : '';
}
