// @ts-check
/**
 * The night at the page's table: its proved standings, and the plan and scores in the host's signed record.
 *
 * @module
 */

import { progressOf } from './rules.js';

/** @typedef {import('./record.js').NightRecord} NightRecord */

/** A block that is this much later than the host's stop shows that play has gone on. */
const STOPPING_MS = 10_000;

/** Fires `change` when the record may have changed. */
export class NightState extends EventTarget {
  #game;
  /** @type {NightRecord | null} */
  #record = null;
  #firstRound = 1;

  /** @param {import('../table/game.js').Game} game */
  constructor(game) {
    super();
    this.#game = game;
    game.addEventListener('change', () => this.#review());
  }

  /** The record of the night at the page's table, if there is one. */
  get record() {
    return this.recordOf(this.#game.id);
  }

  /** The record of the night at a table, which may have closed. @param {number | null} table */
  recordOf(table) {
    return this.#record?.night.table === table ? this.#record : null;
  }

  /** The record of the latest night if it has closed, and the page is at no other table. */
  get closed() {
    return this.#game.id === null && !this.#record?.night.is_open ? this.#record : null;
  }

  /** The plan; `null` until it has arrived, and in a game that no program runs. */
  get terms() {
    const plan = (this.record ?? this.closed)?.view?.plan;
    // Release 0.8.0 stored only parts of one.
    return plan?.first_round ? plan : null;
  }

  /** The terms and scores, if the night is a tournament. */
  get tournament() {
    return this.record?.tournament ?? null;
  }

  /** The course of the tournament, once the page has verified its rolls. */
  get story() {
    return this.record?.story ?? null;
  }

  /** Whether the night is a tournament whose scores include the table's latest roll. */
  get isScored() {
    const { tournament } = this;
    if (!tournament) return false;
    if (!progressOf(tournament).left) return true;
    return (tournament.next_roll ?? Infinity) >= (this.#game.seat?.round ?? 0);
  }

  /** The tournament's players by place, with their names. */
  get ranked() {
    const { tournament } = this;
    return tournament ? progressOf(tournament).standings.map((row) => ({ ...row, ...this.personOf(row.key) })) : [];
  }

  /** @param {string} key */
  personOf(key) {
    return this.#game.node.company.person(key);
  }

  /** Whether another player has lost their connection to the host. @param {string} key */
  isOffline(key) {
    return key !== this.#game.node.key.peer && Boolean(this.terms?.offline.includes(key));
  }

  /** The first round of the night, as far as it is known. */
  get firstRound() {
    return Math.max(this.terms?.first_round ?? 1, this.record?.log.first ?? 1);
  }

  /** The number of rolls before the last hand, or `null` without a goal. */
  get rollsLeft() {
    const [goal, table] = [this.terms?.goal, this.#game.table];
    return goal && table ? Math.max(0, goal.last_round + 1 - table.round) : null;
  }

  /** The break or rest for which the table is paused. */
  get hold() {
    return (this.#game.seat?.hosting?.paused && this.terms?.hold) || null;
  }

  /** Whether the table is paused until the host starts the night. */
  get isInLobby() {
    return Boolean(this.#game.seat?.hosting?.paused && this.terms?.lobby && !this.hold);
  }

  /** Whether play has ceased because the host has stopped. With other validators, it may go on. */
  get isStopped() {
    const { node, scene } = this.#game;
    const stopped = this.record?.view?.plan.stopped_ms;
    if (!stopped || node.condition.time_ms >= stopped + STOPPING_MS) return false;
    return Boolean(!node.condition.online || scene?.stall);
  }

  /** Takes over the latest record, or notes that it has changed. A stored one may be of an earlier night. @param {NightRecord | null} record */
  follow(record) {
    this.#record = record;
    this.#review();
    this.dispatchEvent(new Event('change'));
  }

  /** Tells the host that the player wants another tournament. `terms.rematch` shows that it has arrived. */
  async askForRematch() {
    if (!this.#record) throw new Error('there is no night');
    await this.#game.node.askForRematch(this.#record.host);
  }

  #review() {
    const { terms, firstRound } = this;
    if (terms) this.#game.node.company.useColours(terms.colours);
    if (firstRound === this.#firstRound) return;
    this.#firstRound = firstRound;
    void this.#game.refresh();
  }
}
