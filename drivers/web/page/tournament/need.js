// @ts-check
/**
 * The words for what a player needs from the last come-out. The rival's bets can still change, so advice states its
 * assumption.
 *
 * @module
 */

import { chips, say } from '../text/format.js';
import { words } from '../text/tournament.js';

const text = words.need;

/**
 * @param {NonNullable<ReturnType<typeof import('../night/rules.js').chaseOf>>} need
 * @param {string} name The rival's.
 * @returns {{fact: string, advice: string, bet?: number}} `bet` is the amount in the advice.
 */
export function needOf({ lead, to_overtake: toOvertake, chase: { type, bet } }, name) {
  const phrase = (/** @type {string} */ sentence, n = 0) => say(sentence, { name, n: chips(n) });
  const fact = lead > 0 ? phrase(text.ahead, lead) : phrase(lead ? text.behind : text.level, toOvertake);
  return { fact, advice: phrase(text[type], bet), bet };
}
