// @ts-check
/**
 * The rolls of one night at one table, reduced to what the closing screen needs. It draws nothing.
 *
 * @module
 */

/** @typedef {import('../../types.js').Roll} Roll */
/**
 * @typedef {object} Entry
 * @property {number} round
 * @property {number} total The sum of the dice.
 * @property {boolean} isSevenOut
 * @property {string | null} shooter `null` for the house.
 * @property {[string, number][]} nets The result of each player who won or lost.
 */

/** Later rolls are not recorded, and the log is then incomplete. */
const MAX_ROLLS = 4096;

export class RollLog {
  /** @type {Map<number, Entry>} */
  #entries = new Map();
  /** The earliest round that may be of this night. A table can serve several nights. */
  #first = 1;
  #startedMs;

  /** @param {number} startedMs The block time at which the night started. */
  constructor(startedMs) {
    this.#startedMs = startedMs;
  }

  /** Reads the output of `toJSON`. Throws if it is damaged. @param {number} startedMs @param {any} stored */
  static parse(startedMs, { first, keys, rolls }) {
    const log = new RollLog(startedMs);
    if (![first, ...rolls.flat()].every(Number.isInteger)) throw new TypeError('the stored rolls are damaged');
    log.#first = first;
    for (const [round, total, sevenOut, shooter, ...pairs] of rolls) {
      const nets = pairs.flatMap((/** @type {number} */ key, /** @type {number} */ at) =>
        at % 2 ? [] : [[keys[key], pairs[at + 1]]],
      );
      log.#entries.set(round, { round, total, isSevenOut: sevenOut === 1, shooter: keys[shooter] ?? null, nets });
    }
    return log;
  }

  /** Each roll is a list of numbers, in which a player is an index into `keys`. */
  toJSON() {
    /** @type {string[]} */
    const keys = [];
    const indexOf = (/** @type {string} */ key) => (keys.includes(key) ? keys.indexOf(key) : keys.push(key) - 1);
    const rolls = this.entries.map(({ round, total, isSevenOut, shooter, nets }) => [
      round,
      total,
      Number(isSevenOut),
      shooter ? indexOf(shooter) : -1,
      ...nets.flatMap(([key, net]) => [indexOf(key), net]),
    ]);
    return { first: this.#first, keys, rolls };
  }

  /** Oldest first. */
  get entries() {
    return [...this.#entries.values()].sort((a, b) => a.round - b.round);
  }

  /** The earliest round that may be of this night. */
  get first() {
    return this.#first;
  }

  get size() {
    return this.#entries.size;
  }

  /** The number of rounds from the night's earliest possible one to the newest that is known. */
  get span() {
    return this.last + 1 - this.#first;
  }

  /** The latest round that is known; below `first` if there is none. */
  get last() {
    return Math.max(this.#first - 1, ...this.#entries.keys());
  }

  /** Records a roll of the table. Returns whether it was news. @param {Roll} roll */
  add({ round, dice, time_ms: time, shooter, own, results }) {
    if (this.#knows(round) || this.size >= MAX_ROLLS) return false;
    if (time < this.#startedMs) {
      this.#first = round + 1;
      return true;
    }
    const nets = Object.entries(results)
      .filter(([, { net }]) => net !== 0)
      .map(([key, { net }]) => /** @type {[string, number]} */ ([key, net]));
    this.#entries.set(round, { round, total: dice[0] + dice[1], isSevenOut: own.call === 'seven_out', shooter, nets });
    return true;
  }

  /** @param {number} round */
  #knows(round) {
    return round < this.#first || this.#entries.has(round);
  }

  /**
   * Fetches the missing rolls, newest first, until one is no longer available.
   *
   * @param {(round: number) => Promise<Roll | null>} fetchRoll Resolves with `null` if there is no such receipt.
   * @param {boolean} hasClosed Whether to search for the last round, which a closed table no longer states.
   */
  async fill(fetchRoll, hasClosed) {
    const exists = async (/** @type {number} */ round) => {
      if (this.#knows(round)) return true;
      const roll = await fetchRoll(round);
      return roll !== null && (this.add(roll) || this.#knows(round));
    };
    if (hasClosed) await this.#findLast(exists);
    let round = this.last;
    while (round >= this.#first && (await exists(round))) round -= 1;
  }

  /** @param {(round: number) => Promise<boolean>} exists */
  async #findLast(exists) {
    // Nodes evict the oldest receipts, so the first may be gone.
    for (let round = 1; this.last === 0 && round <= MAX_ROLLS; round *= 2) await exists(round);
    const start = this.last;
    if (start === 0) return;
    // The first steps are single, because the last receipts were pushed and need no connection.
    let [found, absent] = [start, Infinity];
    while (absent - found > 1) {
      const round = found + Math.max(1, Math.floor((absent === Infinity ? found - start : absent - found) / 2));
      if (await exists(round)) found = round;
      else absent = round;
    }
  }

  /**
   * Whether no round is missing, and the rolls add up to the standings.
   *
   * @param {import('../../types.js').NightResults} standings
   */
  explains({ players, others_net: others, bank_net: bank }) {
    /** @type {Map<string, number>} */
    const sums = new Map();
    for (const [key, net] of this.entries.flatMap(({ nets }) => nets)) sums.set(key, (sums.get(key) ?? 0) + net);
    const total = [...sums.values()].reduce((sum, net) => sum + net, 0);
    // A member whom the host forgot, and who came back, has some results under "others".
    const isEachEqual = others !== 0 || players.every(({ key, net }) => (sums.get(key) ?? 0) === net);
    return this.size === this.span && total + bank === 0 && isEachEqual;
  }
}
