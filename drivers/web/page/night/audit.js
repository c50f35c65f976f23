// @ts-check
/**
 * Has the page's node follow the host's signed records, and puts its reports into the nights' records. The node checks
 * a tournament's scores (`src/scores.rs`); this file fetches the rolls that it wants.
 *
 * @module
 */

import { sleep } from '../node/server.js';

/** @typedef {import('./record.js').NightRecord} NightRecord */

/** The delay before a roll is requested again. */
const RETRY_MS = 2000;
/** The number of rolls that are requested at once, so that a distant node's round trips do not limit the rate. */
const BATCH = 4;

export class Audit {
  #node;
  #changed;
  /** @type {NightRecord[]} */
  #records = [];
  /** The record whose rolls are not fetched. @type {NightRecord | null} */
  #idle = null;
  /** The records for which rolls are being fetched. @type {Set<NightRecord>} */
  #fetching = new Set();

  /** @param {import('../node/node.js').PageNode} node @param {(record: NightRecord) => void} changed */
  constructor(node, changed) {
    this.#node = node;
    this.#changed = changed;
    node.addEventListener('change', () => this.#read());
  }

  /**
   * Checks these nights from now on.
   *
   * @param {NightRecord[]} records The latest last.
   * @param {NightRecord | null} idle One of them that is not on screen. Its rolls would delay those of the table.
   */
  follow(records, idle) {
    [this.#records, this.#idle] = [records, idle];
    this.#read();
  }

  #read() {
    const node = this.#node;
    if (node.condition.halted) return;
    if (this.#records.length) node.checkNights(this.#records.map(({ host, night }) => ({ host, ...night })));
    for (const record of this.#records) {
      if (record.updateSigned(node.nightReport(record.night.started_ms))) this.#changed(record);
      if (record.wantedRoll && record !== this.#idle) void this.#fetch(record, record.wantedRoll);
    }
  }

  /** @param {NightRecord} record @param {number} round */
  async #fetch(record, round) {
    if (this.#fetching.has(record)) return;
    this.#fetching.add(record);
    const { table, started_ms: started } = record.night;
    // Until the page has caught up, the scores are the host's, whose rolls should exist.
    const missing = (record.tournament?.next_roll ?? 0) - round;
    const rounds = Array.from({ length: Math.min(BATCH, Math.max(1, missing)) }, (_, index) => round + index);
    // The node takes note of each receipt, or of its absence, and keeps those that it does not need yet.
    await Promise.allSettled(rounds.map((next) => this.#node.company.roll(table, next)));
    if (this.#node.nightReport(started)?.wanted_roll === round) await sleep(RETRY_MS);
    this.#fetching.delete(record);
    this.#read();
  }
}
