// @ts-check
/**
 * What a player needs from the last come-out, in words. The rival's bets can still change, so advice states its
 * assumption.
 *
 * @module
 */

import { chaseOf } from '../night/rules.js';
import { words } from '../text/controller.js';
import { chips, say } from '../text/format.js';
import { lineOf, seatOf } from './entry.js';

const text = words.need;

/**
 * Returns `null` unless this is the last come-out and the player has a rival. `barred` is the side on which `bet` cannot
 * be enough, because the rival is on it: 1 for Pass, −1 for Don't pass, or 0.
 *
 * @param {import('../table/game.js').Game} game
 * @param {import('./entry.js').Entry} entry
 */
export function lastNeedOf({ night, scene, rules }, { tournament }) {
  if (!scene) return null;
  const { seat, players } = scene;
  const allowed = Math.min(seat.balance, seat.choices.find(({ bet }) => bet === 'pass')?.maximum ?? 0);
  const need = chaseOf(tournament, seatOf(seat), allowed, !rules.crapless);
  if (!need) return null;
  const rival = night.personOf(need.rival);
  const theirs = lineOf(players.find(({ key }) => key === rival.key)?.bets ?? []);
  return { ...needOf(need, rival.name), barred: need.chase.type === 'oppose' ? Math.sign(theirs) : 0 };
}

/**
 * @param {NonNullable<ReturnType<typeof chaseOf>>} need
 * @param {string} name The rival's.
 * @returns {{fact: string, advice: string, bet?: number}} `bet` is the amount in the advice.
 */
export function needOf({ lead, chase: { type, bet } }, name) {
  const phrase = (/** @type {string} */ sentence, n = 0) => say(sentence, { name, n: chips(n) });
  const fact = phrase(lead > 0 ? text.ahead : lead ? text.behind : text.level, Math.abs(lead));
  return { fact, advice: phrase(text[type], bet), bet };
}
