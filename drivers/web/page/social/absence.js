// @ts-check
/**
 * The rolls that a player has missed, and their results from receipts. It draws nothing.
 *
 * @module
 */

import { listOf } from '../felt/bets.js';
import { chips, say } from '../text/format.js';
import { counted, words } from '../text/social.js';

/** @typedef {import('../../types.js').RollResult} RollResult */

/** The number of receipts that are fetched at once. Nodes limit them, because they are expensive. */
const BATCH = 24;

export class Absence {
  /** The results that were found, oldest first. @type {RollResult[]} */
  found = [];
  /** The number of rolls whose receipts the node no longer has. */
  gone = 0;
  #next;
  #game;

  /** @param {number} first @param {number} last @param {Pick<import('../table/game.js').Game, 'unplaced'>} game */
  constructor(first, last, game) {
    this.#game = game;
    this.first = first;
    this.last = last;
    this.#next = first;
  }

  /** The number of rolls that have not been fetched. */
  get waiting() {
    return this.last + 1 - this.#next;
  }

  /** The bets that the player made for these rolls, but that did not reach the table. */
  get unplaced() {
    return this.#game.unplaced.filter(({ round }) => round >= this.first && round <= this.last);
  }

  /** The rolls that decided or moved a bet of the player. */
  get own() {
    return this.found.filter(({ bets, moved }) => bets.length + moved.length > 0);
  }

  /**
   * Fetches the next results, oldest first: those decide the bets that the player left behind. It stops
   * at an error that may pass.
   *
   * @param {(round: number) => Promise<RollResult>} fetchResult
   */
  async load(fetchResult) {
    for (const end = this.#next + BATCH; this.waiting > 0 && this.#next < end; this.#next += 1) {
      try {
        this.found.push(await fetchResult(this.#next));
      } catch (error) {
        if (/** @type {{code?: string}} */ (error).code !== 'not_found') return;
        this.gone += 1;
      }
    }
  }

  /** A few sentences that claim nothing about rolls that were not found. */
  get summary() {
    const { missed } = words;
    const rolls = (/** @type {string} */ sentence, /** @type {number} */ count) =>
      count > 0 && say(sentence, { rolls: counted(count, 'roll') });
    const net = this.found.reduce((sum, roll) => sum + roll.net, 0);
    const even = this.found.some(({ bets }) => bets.length) ? missed.even : missed.none;
    return [
      rolls(missed.count, this.last + 1 - this.first),
      this.gone + this.waiting > 0 && rolls(missed.partly, this.found.length),
      this.found.length > 0 && say(net > 0 ? missed.won : net < 0 ? missed.lost : even, { n: chips(Math.abs(net)) }),
      this.unplaced.length > 0 && say(missed.unplaced, { bets: listOf(this.unplaced) }),
      rolls(missed.gone, this.gone),
      rolls(missed.waiting, this.waiting),
    ]
      .filter(Boolean)
      .join(' ');
  }
}
