// @ts-check
/**
 * What a player needs from the last come-out. The rival's bets can still change, so advice states its assumption.
 *
 * @module
 */

import { chips, say } from '../text/format.js';
import { words } from '../text/tournament.js';

const text = words.need;

/**
 * @param {number} score
 * @param {{name: string, score: number}} rival The best other player with a place.
 * @param {number} stake
 * @param {number} maximum The largest line bet that the player can make, and that counts in full.
 * @param {boolean} [isCrapless] Such a table has no other side.
 * @returns {{fact: string, advice: string, bet?: number}} `bet` is the amount in the advice.
 */
export function needOf(score, rival, stake, maximum, isCrapless = false) {
  const gap = rival.score - score;
  const phrase = (/** @type {string} */ sentence, n = 0) => say(sentence, { name: rival.name, n: chips(n) });
  if (gap < 0) return { fact: phrase(text.ahead, -gap), advice: phrase(-gap > 2 * stake ? text.safe : text.cover) };
  const fact = phrase(gap ? text.behind : text.level, gap + 1);
  const [bet, opposite] = [gap + stake + 1, Math.max(gap - stake + 1, stake)];
  if (bet <= maximum) return { fact, advice: phrase(text.outbid, bet), bet };
  if (opposite <= maximum && !isCrapless) return { fact, advice: phrase(text.oppose, opposite), bet: opposite };
  return { fact, advice: phrase(text.longShot) };
}
