// @ts-check
/**
 * Keeps the page linked to two nodes, and to the one that serves it: chooses routes, dials, and retries. The core
 * runs the handshakes and notices links that have gone silent. Links that stay alive without delivering new blocks, or
 * without getting the page's transactions into one, are replaced here, one at a time.
 *
 * @module
 */

import { connectByRelay, connectDirectly } from './relay.js';
import { isSameNode } from './routes.js';
import { STALL_MS } from './stall.js';

/** @typedef {import('./routes.js').Route} Route */

/**
 * The core's side of the links, which have numbers.
 *
 * @typedef {object} Owner
 * @property {(link: number, route: string, mtu: number) => void} opened
 * @property {(link: number, frame: Uint8Array) => void} received
 * @property {(link: number) => void} closed
 * @property {(link: number) => string | null} peerAt The node at a link, once the handshake is done.
 * @property {(seed: string, challenge: string) => string} prove
 * @property {() => number} blockTime The time of the newest verified block, in milliseconds.
 * @property {() => number} pendingSince When the oldest transaction without an outcome was submitted, or `Infinity`.
 * @property {() => boolean} lacksKey Whether the page seems to lack a private network's key. Any node can claim that.
 * @property {() => Promise<boolean>} [probeServer] Whether the page's server responds to an HTTP request.
 */

/**
 * @typedef {object} Link
 * @property {Route} route
 * @property {import('./relay.js').Connection | null} connection
 * @property {number} since When it was dialled.
 * @property {boolean} isUp Whether the handshake is done.
 * @property {boolean} [hasHeartbeat]
 */

/** The host's driver takes this frame off the link, so the core knows nothing of it. */
const HEARTBEAT = Uint8Array.of(0);
const WANTED_LINKS = 2;
const MAX_LINKS = 3;
/** The limit on links and pending dials together. It is lower for hearsay, so that forged routes leave room. */
const [MAX_CONNECTIONS, MAX_FOR_HEARSAY] = [8, 6];
/** The time after which a pending dial no longer holds up the next. A gateway does not say that a node is absent. */
const HEAD_START_MS = 1000;
/** The timeout for connecting and the handshake. */
const DIAL_TIMEOUT_MS = 10_000;
/** The delay before a route is dialled again. It doubles up to a limit, which is lower while no link is up, unless access is denied. */
const [RETRY_MS, MAX_RETRY_OFFLINE_MS, MAX_RETRY_MS] = [250, 4000, 30_000];
/** The average interval between probes of a lost server, and how long they continue. */
const [PROBE_MS, PROBE_PERIOD_MS] = [1000, 900_000];
/** A link that lasts this long resets that delay. */
const STABLE_MS = 5000;
/** The delay after a node has disconnected a page without the network's key. Its penalty takes that long to decay. */
export const KEYLESS_RETRY_MS = 150_000;
/** The interval at which the links' progress is checked. */
const PROGRESS_CHECK_MS = 5000;
/** How much further the newest block may fall behind the clock. A node could deliver old blocks slowly. */
const MAX_EXTRA_LAG_MS = 60_000;
/** The time after which a pending transaction starts a search for another node. It doubles up to a limit, as the network may be at fault. */
const [PENDING_MS, MAX_PENDING_MS] = [5000, 60_000];

const isHearsay = (/** @type {Route} */ route) => !route.isProved && !route.link;

export class Links {
  #routes;
  #owner;
  /** @type {Map<number, Link>} */
  #links = new Map();
  /** The consecutive failures of each route, and the time of the last. @type {WeakMap<Route, {count: number, at: number}>} */
  #failures = new WeakMap();
  /** When the node last closed each route's link after the handshake. @type {WeakMap<Route, number>} */
  #disconnects = new WeakMap();
  /** The routes whose last dial was closed during the handshake. @type {WeakSet<Route>} */
  #interrupted = new WeakSet();
  /** When each URL was first dialled since a WebSocket to it last opened. @type {Map<string, number>} */
  #unopened = new Map();
  #number = 0;
  #isWanted = false;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  /** The latest refusal of each gateway that has not admitted the page since, by URL. @type {Map<string, import('./relay.js').Refusal>} */
  #refusals = new Map();
  /** The newest block's time, when that changed, and its lowest lag. @type {{time: number, at: number, lag: number} | null} */
  #progress = null;
  /** How often each route was in use without progress. @type {WeakMap<Route, number>} */
  #stalls = new WeakMap();
  /** Whether another link is wanted, to replace the oldest. */
  #isSearching = false;
  /** When the last search began. */
  #searchedAt = -Infinity;
  /** The probes of a lost server. `checkedAt` is the start of the newest with a result. @type {{until: number, dueAt: number, checkedAt: number, isDown: boolean} | null} */
  #outage = null;

  /** @param {import('./routes.js').Routes} routes @param {Owner} owner */
  constructor(routes, owner) {
    this.#routes = routes;
    this.#owner = owner;
  }

  /** Whether every route leads through a gateway that has denied access. */
  get areRefused() {
    return this.#routes.all.every(({ url }) => this.#refusals.get(url) === 'denied');
  }

  /** Whether every gateway refuses the page, but at least one only because it is full. */
  get areFull() {
    return !this.areRefused && this.#routes.all.every(({ url }) => this.#refusals.has(url));
  }

  /** Returns for how long no WebSocket to a URL has opened, or 0 while any link is up. @param {string} url */
  unopenedMs(url) {
    const now = performance.now();
    const isNeeded = this.#isWanted && !this.#refusals.has(url) && ![...this.#links.values()].some(({ isUp }) => isUp);
    return isNeeded ? now - (this.#unopened.get(url) ?? now) : 0;
  }

  /** Adds another address of the page's server, if a peer could name it too. @param {string} address */
  suggest(address) {
    if (this.#routes.server) this.#routes.addDirectory([{ peer: this.#routes.server.peer ?? '', address }]);
    this.review();
  }

  /** Starts dialling, or closes all links without reporting them. @param {boolean} isWanted */
  want(isWanted) {
    if (isWanted === this.#isWanted) return;
    this.#isWanted = isWanted;
    this.#progress = null;
    if (!isWanted) for (const number of this.#links.keys()) this.close(number);
    this.hurry();
  }

  /** Returns whether the link is open. @param {number} number @param {Uint8Array} frame */
  send(number, frame) {
    this.#links.get(number)?.connection?.send(frame);
    return this.#links.has(number);
  }

  /**
   * Sends a heartbeat to a tournament's host.
   *
   * @param {string} host
   * @param {boolean} isDue Otherwise, only a link that has had none gets it.
   */
  sendHeartbeat(host, isDue) {
    for (const link of this.#links.values()) {
      if (!link.isUp || link.route.peer !== host || (link.hasHeartbeat && !isDue)) continue;
      link.hasHeartbeat = true;
      link.connection?.send(HEARTBEAT);
    }
  }

  /** Closes a link without reporting it. @param {number} number */
  close(number) {
    const link = this.#links.get(number);
    if (!link) return;
    this.#links.delete(number);
    link.connection?.close();
    const at = performance.now();
    const earlier = link.isUp && at - link.since > STABLE_MS ? 0 : (this.#failures.get(link.route)?.count ?? 0);
    // A dial through a gateway waits for an absent node, so that time counts towards the delay.
    const hasWaited = !link.isUp && link.route.door && !isHearsay(link.route);
    this.#failures.set(link.route, { count: earlier + 1, at: hasWaited ? link.since : at });
    this.review();
  }

  /** Replaces all links. */
  renew() {
    for (const number of [...this.#links.keys()]) this.#drop(number);
    this.hurry();
  }

  /** Ends all retry delays, except those that prevent a ban. */
  hurry() {
    this.#failures = new WeakMap();
    this.#outage = null;
    this.review();
  }

  /** Schedules a check for dials that are due or have timed out. @param {number} [delay] */
  review(delay = 0) {
    clearTimeout(this.#timer);
    if (this.#isWanted && delay < Infinity) this.#timer = setTimeout(() => this.#check(), delay);
  }

  #check() {
    const now = performance.now();
    if (this.#hasStalled(now) || now >= this.#pendingDeadline()) this.#search(now);
    const links = [...this.#links.values()];
    const late = [...this.#links].find(([, { isUp, since }]) => !isUp && now >= since + DIAL_TIMEOUT_MS);
    if (late) return this.#drop(late[0]);

    const up = links.filter(({ isUp }) => isUp);
    const active = links.filter(({ isUp, since }) => isUp || now < since + HEAD_START_MS);
    const { server } = this.#routes;
    // The server first gets time to name its own page endpoint, which would only duplicate the link.
    const awaitsServer = links.some(
      ({ route, since }) => route === server && now < since + HEAD_START_MS && !this.#failures.has(route),
    );
    // The server may have moved, and a tournament's host counts only its own links as present.
    const isServer = (/** @type {Route} */ route) => server && isSameNode(route, server);
    const isWanted = (/** @type {Route} */ route) =>
      active.length < (isServer(route) || this.#isSearching ? MAX_LINKS : awaitsServer ? 0 : WANTED_LINKS);
    const isTaken = (/** @type {Route} */ route) =>
      links.some((link) => link.route === route) || active.some((link) => isSameNode(link.route, route));
    const fits = (/** @type {Route} */ route) =>
      links.length < (route !== server && isHearsay(route) ? MAX_FOR_HEARSAY : MAX_CONNECTIONS);
    const free = this.#routes.all.filter((route) => fits(route) && isWanted(route) && !isTaken(route));
    const lacksKey = this.#owner.lacksKey();
    const probeAt = this.#probeServer(now, up);
    const down = probeAt < Infinity && this.#outage?.isDown ? server : null;
    const dueAt = (/** @type {Route} */ route) => {
      const { count, at } = this.#failures.get(route) ?? { count: 0, at: -Infinity };
      const isDown = down && !route.door && isSameNode(route, down);
      const canWait = isDown || up.length > 0 || this.#refusals.get(route.url) === 'denied';
      const backoff = Math.min(RETRY_MS * 2 ** (count - 1), canWait ? MAX_RETRY_MS : MAX_RETRY_OFFLINE_MS);
      const usual = at + (isDown && route.url === down.url ? MAX_RETRY_MS : backoff);
      return lacksKey ? Math.max(usual, this.#disconnectedAt(route) + KEYLESS_RETRY_MS) : usual;
    };
    const [best] = free
      .filter((route) => dueAt(route) <= now)
      .map((route) => ({ route, cost: this.#cost(route, links) }))
      .sort((a, b) => a.cost - b.cost);
    if (best) return this.#dial(best.route, now);
    const times = [
      probeAt,
      this.#pendingDeadline(),
      ...free.map(dueAt),
      ...links.flatMap(({ isUp, since }) => [since + HEAD_START_MS, isUp ? Infinity : since + DIAL_TIMEOUT_MS]),
    ];
    this.review(Math.min(now + PROGRESS_CHECK_MS, ...times.filter((time) => time > now)) - now);
  }

  /**
   * Probes a lost server, and dials it as soon as it is back. Frequent dials would be slower, because browsers delay a
   * WebSocket by seconds after many have failed. Returns when the next probe is due.
   *
   * @param {number} now @param {Link[]} up
   */
  #probeServer(now, up) {
    const { server } = this.#routes;
    if (!server || !this.#failures.has(server) || up.some(({ route }) => isSameNode(route, server))) {
      this.#outage = null;
      return Infinity;
    }
    const outage = (this.#outage ??= { until: now + PROBE_PERIOD_MS, dueAt: now, checkedAt: now, isDown: false });
    if (now >= outage.until) return Infinity;
    if (now < outage.dueAt) return outage.dueAt;
    outage.dueAt = now + PROBE_MS * (0.75 + Math.random() / 2);
    void this.#owner.probeServer?.().then((responds) => {
      if (outage !== this.#outage || now < outage.checkedAt) return;
      outage.checkedAt = now;
      if (!responds) outage.isDown = true;
      if (!responds || !outage.isDown) return;
      // An earlier dial may be far into TCP's backoff.
      for (const [number, { route, isUp, since }] of this.#links) {
        if (route === server && !isUp && since < now) this.#drop(number);
      }
      this.#failures.delete(server);
      this.review();
    });
    return outage.dueAt;
  }

  /** Returns when a route's node last closed a link, on any of its routes. @param {Route} route */
  #disconnectedAt(route) {
    return Math.max(
      ...this.#routes.all
        .filter((other) => isSameNode(route, other))
        .map((other) => this.#disconnects.get(other) ?? -Infinity),
    );
  }

  /** Returns whether the links have delivered no new blocks for too long, and then restarts that timeout. @param {number} now */
  #hasStalled(now) {
    const time = this.#owner.blockTime();
    const current = { time, at: now, lag: now - time };
    const last = (this.#progress ??= current);
    if (time !== last.time) this.#progress = { ...current, lag: Math.min(last.lag, current.lag) };
    const isStalled = now >= this.#progress.at + STALL_MS || current.lag >= last.lag + MAX_EXTRA_LAG_MS;
    if (isStalled) this.#progress = current;
    return isStalled;
  }

  /** Returns when a pending transaction justifies the next search. */
  #pendingDeadline() {
    const since = this.#owner.pendingSince();
    const waited = Math.min(Math.max(this.#searchedAt - since, PENDING_MS), MAX_PENDING_MS);
    return Math.max(since, this.#searchedAt) + waited;
  }

  /** Starts a search for another node. The core sends it the pending transactions as they were signed, so each counts once. @param {number} now */
  #search(now) {
    const up = [...this.#links.values()].filter(({ isUp }) => isUp);
    if (!up.length) return;
    this.#searchedAt = now;
    this.#isSearching = true;
    for (const { route } of up) this.#stalls.set(route, (this.#stalls.get(route) ?? 0) + 1);
    this.#dropSurplus();
  }

  /** Closes the oldest link except the server's, if more than the wanted number are up. */
  #dropSurplus() {
    const up = [...this.#links].filter(([, { isUp }]) => isUp);
    const oldest = up.find(([, { route }]) => route !== this.#routes.server);
    if (oldest && up.length > WANTED_LINKS) this.#drop(oldest[0]);
  }

  /** Ranks a route: the server first, then those that fail or stall least, direct ones, and gateways that are not in use. @param {Route} route @param {Link[]} links */
  #cost(route, links) {
    if (route === this.#routes.server) return -1;
    const sharing = links.filter((link) => link.route.url === route.url).length;
    const failures = (this.#failures.get(route)?.count ?? 0) + (this.#stalls.get(route) ?? 0);
    return 4 * failures + 2 * sharing + Number(Boolean(route.door)) + Number(isHearsay(route)) + Math.random();
  }

  /** @param {Route} route @param {number} now */
  #dial(route, now) {
    const [number, { url, door }] = [++this.#number, route];
    /** @type {Link} */
    const link = { route, connection: null, since: now, isUp: false };
    this.#links.set(number, link);
    if (!this.#unopened.has(url)) this.#unopened.set(url, now);
    /** @type {import('./relay.js').Listener} */
    const listener = {
      opened: (mtu) => {
        this.#refusals.delete(url);
        this.#unopened.delete(url);
        this.#owner.opened(number, url + (door ?? ''), mtu);
      },
      received: (frame) => {
        this.#owner.received(number, frame);
        if (!link.isUp && this.#links.has(number)) this.#identify(number, link);
      },
      closed: (refusal) => {
        if (refusal) this.#refusals.set(url, refusal);
        if (link.isUp) this.#disconnects.set(route, performance.now());
        else this.#interrupted.add(route);
        this.#drop(number);
      },
    };
    const repeats = !this.#interrupted.delete(route) && this.#failures.has(route) && !isHearsay(route);
    try {
      link.connection = door
        ? connectByRelay({ url, door, token: this.#routes.tokenFor(route), repeats }, this.#owner.prove, listener)
        : (route.dial?.(listener) ?? connectDirectly(url, listener));
    } catch {
      // Browsers refuse some URLs outright, such as `ws:` on an HTTPS page.
      this.close(number);
    }
    this.review();
  }

  /** Notes the end of a link's handshake. @param {number} number @param {Link} link */
  #identify(number, link) {
    const peer = this.#owner.peerAt(number);
    if (!peer) return;
    const up = [...this.#links.values()].filter(({ isUp }) => isUp);
    this.#routes.prove(link.route, peer);
    link.isUp = true;
    if (up.length >= MAX_LINKS) this.#drop(number);
    else if (this.#isSearching) this.#dropSurplus();
    this.#isSearching = false;
    this.review();
  }

  /** Closes a link, and tells the core. @param {number} number */
  #drop(number) {
    this.close(number);
    this.#owner.closed(number);
  }
}
