// @ts-check
/**
 * Replaces the page's node in tests of the screen. It answers from `window.answers` (see `scenes.js`),
 * and records the operations that the page sends. The rules of bets and nights are those of the real `node.wasm`.
 *
 * @module
 */

import { Core, Refused, load } from '../page/node/core.js';
import { Scenes } from '../page/node/scene.js';
import { signed } from './signed.js';

export { Refused };

export class PageNode extends EventTarget {
  /** @type {import('./scenes.js').Answers} */
  answers = /** @type {any} */ (window).answers;
  /** @type {object[]} */
  sent = [];
  /** The number of scenes that the page has read. */
  reads = 0;
  /** The reason for which operations are refused, if any. */
  refusal = '';
  /** @type {import('../types.js').Cause | null} */
  cause = null;
  /** Whether operations stay pending. */
  isSlow = false;
  /** @type {{from: string, at_ms: number, text: string}[]} */
  lines = [];
  /** @type {import('../types.js').Membership | null} */
  member = null;
  rematchRequests = 0;
  invitation = null;
  links = { unopenedMs: () => 0, sendHeartbeat() {} };
  company = new Scenes(/** @type {any} */ (this), async (request) => this.#answer(/** @type {any} */ (request)));

  #core;

  /** @param {Core} core */
  constructor(core) {
    super();
    this.#core = core;
  }

  static async open() {
    return Object.assign(window, { node: new PageNode(await Core.of(await load())) }).node;
  }

  /** @param {unknown} call */
  rule(call) {
    return this.#core.rule(call);
  }

  checkNights() {}

  /** @param {number} startedMs */
  nightReport(startedMs) {
    const { terms, report } = structuredClone(this.answers);
    if (terms?.started_ms === startedMs) return signed(terms, report);
    return terms?.previous?.started_ms === startedMs ? signed(terms.previous) : null;
  }

  /** @param {import('./scenes.js').Answers} answers */
  async set(answers) {
    this.answers = answers;
    this.dispatchEvent(new Event('change'));
    await this.company.refresh(Object.keys(answers.names));
  }

  /** @param {{ask: string, round: number}} request */
  #answer({ ask, round }) {
    const { night, rolls } = this.answers;
    if (ask === 'night') return structuredClone(night ?? null);
    if (ask === 'roll' && rolls?.[round]) return rolls[round];
    if (ask === 'scene' && night?.is_open === false) throw new Refused('not_found', 'the table has closed');
    if (ask === 'scene') return structuredClone(this.answers);
    if (ask === 'validators') return Object.keys(this.answers.names).slice(1, 3);
    if (ask === 'standings') return this.answers.game ?? null;
    throw new Refused('not_found', `the fixture has no ${ask}`);
  }

  get key() {
    const { address, peer } = this.answers.status;
    return { address, peer, isKept: true };
  }

  get condition() {
    return { online: true, halted: null, ...this.answers.status };
  }

  /** @param {number} id */
  scene(id) {
    this.reads += 1;
    return this.company.scene(id);
  }

  async odds() {
    return (await fetch('/tests/fixtures/odds.json')).json();
  }

  async account() {
    return { exists: true, balance: this.answers.seat.balance };
  }

  /** @param {{type: string}} operation */
  submit(operation) {
    this.sent.push(operation);
    const outcome = this.refusal
      ? Promise.reject(new Refused('refused', this.refusal, this.cause))
      : Promise.resolve({ state: 'final' });
    return { outcome: this.isSlow ? new Promise(() => {}) : outcome };
  }

  /** @param {string} key */
  async nameOf(key) {
    return this.answers.names[key] ?? '';
  }

  async membership() {
    return structuredClone(this.member);
  }

  async diceWait() {
    return null;
  }

  async askForRematch() {
    this.rematchRequests += 1;
  }

  chat() {
    return this.lines;
  }

  /** Adds a chat line. @param {number} table @param {string} text */
  async say(table, text, from = this.key.peer) {
    this.lines.push({ from, at_ms: Date.now() + this.lines.length, text });
    this.dispatchEvent(new CustomEvent('event', { detail: { type: 'said', table, from, text } }));
  }

  /** @param {{tool: string, peer: string}} call Only `address`, `qr` and `quote` are supported. */
  tool(call) {
    return ['qr', 'quote'].includes(call.tool) ? this.#core.tool(call) : `address of ${call.peer}`;
  }

  async isLinkOpen() {
    return true;
  }

  follow() {}
}
