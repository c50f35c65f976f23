// @ts-check
/**
 * The page's side of the worker: routes to the four validators, their controls, and their latest reports.
 *
 * @module
 */

import { clock } from './clock.js';

/** @typedef {'crash' | 'restart' | 'cut_off' | 'reconnect' | 'wipe' | 'vote_twice'} Control */
/** @typedef {'voting' | 'crashed' | 'cut_off' | 'catching_up' | 'abstaining' | 'duplicated'} State */
/** @typedef {{state: State, height: number, is_marked: boolean, controls: Control[]}} Validator */
/**
 * @typedef {{phase: 'key_generation' | 'opening' | 'playing', height: number, has_quorum: boolean, validators: Validator[],
 *   stalls: {reporter: number, absent: number[]}[]}} Status
 */
/**
 * @typedef {{validator: number, view: number, kind: 'notarize' | 'finalize' | 'nullify', block: string | null,
 *   time_ms: number | null, highest: number | null, signature: string, is_copy: boolean, is_cut_off: boolean}} Vote
 */
/**
 * @typedef {{epoch: number, view: number, leader: number, votes: Vote[], outcome: 'open' | 'notarized' | 'nullified' | 'final',
 *   height: number | null, transactions: number | null, has_roll: boolean, round: number | null,
 *   dice: [number, number] | null, shares: {validator: number, digits: string}[], equivocator: number | null,
 *   failure: {reporter: number, reason: string, description: string, waited_ms: number} | null}} View
 */
/** @typedef {{height: number, votes: [Vote, Vote]}} Conviction */
/** @typedef {{validator: number, from: number | null, height: number}} Fetched */
/** @typedef {{reporter: number, validator: number, what: string}} Evidence */
/** @typedef {{table: number, closed: object | null}} Night `closed` is set once the table has closed. */
/** @typedef {{kind: 'download' | 'browser' | 'trap', detail: string}} Failure */
/**
 * @typedef {{link: number, dial: number} | {link: number, frame: Uint8Array} | {link: number} |
 *   {validator: number, control: Control} | {speed: number} | {pause: number, rests: boolean} |
 *   {isTournament: boolean} | {rematch: true}} Request A bare link closes it.
 */
/**
 * @typedef {{link: number, frame: Uint8Array} | {link: number, isOpen: boolean} | {ticket: string} | {network: Status} |
 *   {view: View} | {evidence: Evidence} | {conviction: Conviction} | {fetched: Fetched} | {failure: Failure} |
 *   {night: Night}} Report
 */

export const VALIDATORS = [0, 1, 2, 3];
const MTU = 65_535;
/** The module changes no older view. */
const MAX_VIEWS = 200;

/** Fires `change`, `view` and `control`, and once `failed`, which has a `detail`. */
export class Network extends EventTarget {
  /** `null` until the module runs. @type {Status | null} */
  status = null;
  /** The visitor's invitation, once the table is open. @type {string | null} */
  ticket = null;
  /** The latest tournament. @type {Night | null} */
  night = null;
  /** Whether the visitor has used any control. */
  wasControlled = false;
  /** The latest views, by epoch and number. A view that changes is a new object. @type {Map<string, View>} */
  views = new Map();
  /** The first evidence of equivocation. @type {Evidence | null} */
  evidence = null;
  /** The chain's proof of it. @type {Conviction | null} */
  conviction = null;
  /** Each validator's latest catch-up since the visitor last controlled it. @type {Map<number, Fetched>} */
  fetched = new Map();
  /** The newest view at the visitor's latest control. */
  controlledView = 0;
  /** The latest validator to vote again after an outage, or `null` if one was told to cheat since. @type {number | null} */
  recovered = null;
  /** @type {import('../node/routes.js').Route[]} */
  routes = VALIDATORS.map((validator) => ({
    url: `tab:${validator}`,
    isProved: true,
    dial: (listener) => this.#dial(validator, listener),
  }));
  /** @type {Worker | undefined} */
  #worker;
  /** @type {Map<number, import('../node/relay.js').Listener>} */
  #links = new Map();
  #number = 0;
  /** The validators that the visitor has taken down, until they vote again. @type {Set<number>} */
  #disturbed = new Set();
  /** The pace that the worker has. */
  #pace = '';
  #hasFailed = false;

  /** The validators that wait for the visitor to restart or reconnect them. */
  get down() {
    return VALIDATORS.filter((index) => ['crashed', 'cut_off'].includes(this.status?.validators[index]?.state ?? ''));
  }

  /** The speed of the page's and the validators' time. */
  get speed() {
    return clock.speed;
  }

  set speed(speed) {
    if (speed === clock.speed) return;
    clock.speed = speed;
    this.#post({ speed });
    this.dispatchEvent(new Event('change'));
  }

  /** @param {boolean} isTournament */
  start(isTournament) {
    let hasModules = false;
    try {
      // Only a browser with module workers reads this option.
      const worker = new Worker(new URL('worker.js', import.meta.url), {
        get type() {
          hasModules = true;
          return /** @type {const} */ ('module');
        },
      });
      this.#worker = worker;
      worker.onmessage = (/** @type {MessageEvent<Report[]>} */ { data }) => data.forEach((one) => this.#hear(one));
      // A script that did not load has no message.
      worker.onerror = ({ message }) => this.fail({ kind: message ? 'browser' : 'download', detail: message ?? '' });
      if (!hasModules) throw new Error('no module workers');
      this.#post({ isTournament });
    } catch (error) {
      this.fail({ kind: 'browser', detail: String(error) });
    }
  }

  /** @param {number} validator @param {Control} control */
  control(validator, control) {
    if (control === 'vote_twice') {
      this.recovered = null;
      this.#disturbed.clear();
    } else this.#disturbed.add(validator);
    this.wasControlled = true;
    this.fetched.delete(validator);
    this.controlledView = [...this.views.values()].at(-1)?.view ?? 0;
    this.#post({ validator, control });
    this.dispatchEvent(new Event('control'));
  }

  askForRematch() {
    this.#post({ rematch: true });
  }

  /** Stops the validators. @param {Failure} detail */
  fail(detail) {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.#worker?.terminate();
    this.dispatchEvent(new CustomEvent('failed', { detail }));
  }

  /** Paces the bots, once the module runs. @param {number} pause Before a throw, in milliseconds. @param {boolean} rests Whether they need the visitor to play. */
  pace(pause, rests) {
    if (!this.status || this.#pace === `${pause} ${rests}`) return;
    this.#pace = `${pause} ${rests}`;
    this.#post({ pause, rests });
  }

  /** @param {number} validator @param {import('../node/relay.js').Listener} listener @returns {import('../node/relay.js').Connection} */
  #dial(validator, listener) {
    const link = ++this.#number;
    this.#links.set(link, listener);
    this.#post({ link, dial: validator });
    return {
      send: (frame) => this.#post({ link, frame }),
      close: () => this.#links.delete(link) && this.#post({ link }),
    };
  }

  /** @param {Request} request */
  #post(request) {
    this.#worker?.postMessage(request);
  }

  /** @param {Report} report */
  #hear(report) {
    if ('frame' in report) this.#links.get(report.link)?.received(report.frame);
    else if ('isOpen' in report) {
      const listener = this.#links.get(report.link);
      if (report.isOpen) listener?.opened(MTU);
      else if (this.#links.delete(report.link)) listener?.closed();
    } else if ('view' in report) {
      this.views.set(`${report.view.epoch}.${report.view.view}`, report.view);
      if (this.views.size > MAX_VIEWS) this.views.delete(this.views.keys().next().value ?? '');
      this.dispatchEvent(new Event('view'));
    } else if ('night' in report) {
      this.night = report.night;
    } else if ('failure' in report) this.fail(report.failure);
    else {
      if ('network' in report) this.#follow(report.network);
      else if ('ticket' in report) this.ticket = report.ticket;
      else if ('conviction' in report) this.conviction = report.conviction;
      else if ('fetched' in report) this.fetched.set(report.fetched.validator, report.fetched);
      else this.evidence ??= report.evidence;
      this.dispatchEvent(new Event('change'));
    }
  }

  /** @param {Status} status */
  #follow(status) {
    for (const index of this.#disturbed) {
      const [was, is] = [this.status, status].map((it) => it?.validators[index]?.state === 'voting');
      if (is && !was && this.#disturbed.delete(index)) this.recovered = index;
    }
    this.status = status;
  }
}
