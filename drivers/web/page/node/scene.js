// @ts-check
/**
 * Adds names and colours to the node's proved data. Names are fetched when something has happened,
 * never by a timer.
 *
 * @module
 */

import { isNamed, label, learn, relearn, stalest } from '../social/names.js';
import { colourAmong } from '../ui/avatar.js';
import { sleep } from './server.js';
import { StallDetector, stallOf } from './stall.js';

/** @typedef {import('../../types.js').Person} Person */
/** @typedef {import('../../types.js').Roll} Roll */
/** @typedef {import('../../types.js').Scene} Scene */
/** @typedef {import('../../types.js').TableView} TableView */

/** The number of cached names that are fetched again after each roll, oldest first. */
const REFRESHED_PER_ROLL = 2;
/** The number of missing names that are fetched again after any other change of the table. */
const REFRESHED_PER_CHANGE = 2;
/** The number of changes per roll that do so. */
const REFRESHES_PER_ROUND = 4;
/** The rate limit for receipts: a burst, then one per interval. A link has 50 and 200 ms for all requests and pushes. */
const [RECEIPT_BURST, RECEIPT_MS] = [40, 225];
/** How long a receipt is taken to be in the module's cache, which has the latest 40. */
const CACHED_MS = 1000;
const RECORD_POLL_MS = 25;

/** The page's knowledge of people. The node fires `change` when a name arrives or the network stalls. */
export class Scenes {
  #node;
  #ask;
  #stall;
  /** The seated players of the latest scene. @type {string[]} */
  #seated = [];
  /** The members on the rail who have no seat. @type {string[]} */
  arrivals = [];
  /** The colours in the night's plan, by key. @type {Record<string, number>} */
  #colours = {};
  #seen = { round: '', table: '', refreshes: 0 };
  /** @type {string[] | null} */
  #validators = null;
  #own = '';
  /** @type {Scene | null} */
  #latest = null;
  /** The time at which a full burst of receipts is allowed again. */
  #refilledAt = 0;
  /** The requests for rolls that are pending or have just succeeded, by table and round. @type {Map<string, Promise<Roll>>} */
  #requested = new Map();
  /** The final standings, while the closing screen is shown. @type {import('../../types.js').GameView | null} */
  ended = null;

  /** @param {import('./node.js').PageNode} node @param {(request: {ask: string} & Record<string, unknown>) => Promise<any>} ask */
  constructor(node, ask) {
    this.#node = node;
    this.#ask = ask;
    this.#stall = new StallDetector(node, () => {
      this.#validators = null;
      this.#changed();
    });
    node.addEventListener('event', (event) => {
      // The player's own transaction may have set a name.
      const isDone = /** @type {CustomEvent} */ (event).detail.type === 'done';
      if (isDone && this.#own && !isNamed(this.#own)) void this.refresh([this.#own]);
    });
  }

  #fetchName = (/** @type {string} */ key) => this.#node.nameOf(key);

  #changed() {
    this.#node.dispatchEvent(new Event('change'));
  }

  /** @param {number} id @returns {Promise<Scene>} */
  async scene(id) {
    /** @type {Pick<Scene, 'seat' | 'table' | 'roll' | 'preview' | 'needs' | 'stuck' | 'contracts' | 'callable'> & {awaited: string[]}} */
    const { awaited, ...proved } = await this.#ask({ ask: 'scene', id });
    const { seat, table } = proved;
    const seated = table.seats.map(({ player }) => player);
    const keys = [...new Set([...seated, table.owner])];
    // A spectator usually has no name, and is left out so that it does not ask after every change.
    this.#refreshAfter(table, keys);
    await learn([...new Set([...keys, seat.player])], this.#fetchName);
    [this.#seated, this.#own] = [seated, seat.player];
    const players = table.seats.map(({ player, ready, leaving }) => ({
      ...this.person(player),
      seated: !leaving,
      away: table.hosting?.away.includes(player) ?? false,
      ready,
      shooter: table.shooter === player,
      awaited: awaited.includes(player),
      bets: table.bets
        .filter((up) => up.player === player)
        .map(({ bet, amount, working }) => ({ bet, amount, working })),
    }));
    const stall = this.#stall.isStalled ? await this.#describeStall() : null;
    this.#latest = { ...proved, players, you: this.person(seat.player), host: this.person(table.owner), stall };
    return this.#latest;
  }

  /** Returns the latest scene, if it is of this table. @param {number | null} id */
  latest(id) {
    return this.#latest?.table.id === id ? this.#latest : null;
  }

  /** Fetches a few names again in the background, if the table has changed. @param {TableView} table @param {string[]} keys */
  #refreshAfter(table, keys) {
    const [before, round, state] = [this.#seen, `${table.id} ${table.round}`, JSON.stringify(table)];
    const isRoll = round !== before.round;
    if (state === before.table) return;
    this.#seen = { round, table: state, refreshes: isRoll ? 0 : before.refreshes + 1 };
    if (!before.round || this.#seen.refreshes > REFRESHES_PER_ROUND) return;
    const unnamed = stalest(
      keys.filter((key) => !isNamed(key)),
      REFRESHED_PER_CHANGE,
    );
    void this.refresh(isRoll ? [...unnamed, ...stalest(keys.filter(isNamed), REFRESHED_PER_ROLL)] : unnamed);
  }

  async #describeStall() {
    const validators = (this.#validators ??= await this.validators().catch(() => null)) ?? [];
    const { peers = [], quorum } = this.#node.condition;
    return stallOf(
      await this.people(validators),
      peers.map(({ peer }) => peer),
      quorum,
      this.#stall.isLong,
    );
  }

  /** Returns a player with the cached name. @param {string} key @returns {Person} */
  person(key) {
    const colour = this.#colours[key] ?? colourAmong(key, [...this.#seated, ...this.arrivals], this.#colours);
    return { key, name: label(key), colour, isYou: key === (this.#own || this.#node.condition.peer) };
  }

  /** @param {Record<string, number>} colours Those in the night's plan. */
  useColours(colours) {
    if (JSON.stringify(colours) === JSON.stringify(this.#colours)) return;
    this.#colours = colours;
    this.#changed();
  }

  /** Returns players, once their names are known. @param {string[]} keys */
  async people(keys) {
    await learn([...new Set(keys)], this.#fetchName);
    return keys.map((key) => this.person(key));
  }

  /** Fetches names again, such as the player's own after choosing one. @param {string[]} keys */
  async refresh(keys) {
    if (await relearn(keys, this.#fetchName)) this.#changed();
  }

  /**
   * Fetches a settled roll, also of a closed table. The node fires `roll` with `{table, roll}`.
   *
   * @param {number} table
   * @param {number} round
   * @returns {Promise<Roll>}
   */
  async roll(table, round) {
    const key = `${table} ${round}`;
    const earlier = this.#requested.get(key);
    // The check, the history and the closing screen want the same rolls. Only the first request causes traffic.
    const request = (earlier ?? this.#throttle()).then(() => this.#ask({ ask: 'roll', table, round }));
    if (!earlier) {
      this.#requested.set(key, request);
      const forget = () => this.#requested.delete(key);
      request.then(() => setTimeout(forget, CACHED_MS), forget);
    }
    const roll = await request;
    this.#node.dispatchEvent(new CustomEvent('roll', { detail: { table, roll } }));
    return roll;
  }

  /** Waits until another receipt may be requested. A node drops requests that exceed the link's budget. */
  async #throttle() {
    const now = performance.now();
    this.#refilledAt = Math.max(this.#refilledAt, now) + RECEIPT_MS;
    const wait = this.#refilledAt - now - RECEIPT_BURST * RECEIPT_MS;
    if (wait > 0) await sleep(wait);
  }

  /** Fetches the latest night of a host's game, if there is one. @param {string} host @returns {Promise<import('../../types.js').Night | null>} */
  night(host) {
    return this.#ask({ ask: 'night', host });
  }

  /**
   * Waits for the signed record of the night at a table. A game that no program runs has none.
   *
   * @param {string} host @param {number} table @param {number} waitMs
   */
  async signedNight(host, table, waitMs) {
    const [node, night] = [this.#node, await this.night(host)];
    if (night?.table !== table) return null;
    const read = () => node.nightReport(night.started_ms)?.view;
    if (!read()) node.checkNights([{ host, ...night }]);
    for (let waited = 0; !read() && waited < waitMs; waited += RECORD_POLL_MS) await sleep(RECORD_POLL_MS);
    const view = read() ?? null;
    if (view) this.useColours(view.plan.colours);
    return view;
  }

  /**
   * Fetches the game at a table. Its players have no names: see {@link Scenes#people}.
   *
   * @param {number} id
   * @param {boolean} withAccounts Whether `chips` includes the accounts, which costs a request per member.
   * @returns {Promise<import('../../types.js').GameView | null>}
   */
  standings(id, withAccounts) {
    return this.#ask({ ask: 'standings', id, with_accounts: withAccounts });
  }

  /**
   * Fetches one page of the open tables, with at most 17 requests.
   *
   * @param {number | null} [before] The `next` of the previous page.
   * @returns {Promise<import('../../types.js').TablePage>}
   */
  tables(before = null) {
    return this.#ask({ ask: 'lobby', before });
  }

  /** Fetches the keys of the current validators. @returns {Promise<string[]>} */
  validators() {
    return this.#ask({ ask: 'validators' });
  }

  /**
   * Returns the validators of a verified receipt in index order, and whether a dealer made its dice key.
   *
   * @param {string} receipt In hex.
   * @returns {Promise<{validators: string[], is_dealt: boolean}>}
   */
  signers(receipt) {
    return this.#ask({ ask: 'signers', receipt });
  }
}
