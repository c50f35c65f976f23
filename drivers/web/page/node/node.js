// @ts-check
/**
 * The page's own node: its key, the chain's headers, proofs, signed bets and receipts. Everything in
 * it is checked by the core, compiled to WebAssembly; this file moves bytes between that, its
 * links and the store. The types of its answers are in `types.js`.
 *
 * @module
 */

import { sentence } from '../text/format.js';
import { joinText } from '../text/join.js';
import { Core, Refused, encode, load, random, unhex } from './core.js';
import { Links } from './links.js';
import { ROOT, findServer, isServerUp } from './origin.js';
import { OF_NETWORK, Profile } from './profile.js';
import { connectByRelay } from './relay.js';
import { Routes } from './routes.js';
import { Scenes } from './scene.js';
import { post } from './server.js';

export { Refused };

/** The time after which the player is told that an outcome is not known yet. */
const DELAY_MS = 8000;
/** The cause with which the node gives up on an operation that may be final. */
const OPEN_CAUSE = 'nonce_used';

/** @typedef {import('../../types.js').Condition} Condition */
/** @typedef {import('../../types.js').Invitation} Invitation */
/** @typedef {import('../../types.js').Key} Key */
/** @typedef {import('../../types.js').OddsView} OddsView */
/** @typedef {import('../../types.js').Operation} Operation */
/** @typedef {import('../../types.js').Played} Played */
/** @typedef {import('../../types.js').PlayerView} PlayerView */
/** @typedef {import('../../types.js').TableSummary} TableSummary */
/** @typedef {import('../../types.js').TableView} TableView */
/** @typedef {import('../../types.js').Verdict} Verdict */

/** @typedef {import('./profile.js').Store} Store */

/** How many claimed tickets are remembered. */
const CLAIMS = 32;
/** The requests that wait for a transaction. */
const SUBMITTING = ['submit', 'claim'];
/** @type {(EventTarget & {type?: string}) | undefined} */
const connection = /** @type {any} */ (globalThis.navigator)?.connection;

/**
 * The node of this page.
 *
 * Its events:
 * * `change`: `condition`, the followed table, a balance or the chat may differ from before. Read them
 *   again.
 * * `event`: a `CustomEvent` whose `detail` is an event as in `GET /v1/events`, such as
 *   `{type: 'settled', table, round, dice}`, `{type: 'said', table, from, at_ms, text}`,
 *   `{type: 'finalized', height, …}` or `{type: 'halted', reason}`.
 *
 * All promises reject with {@link Refused}.
 */
export class PageNode extends EventTarget {
  /** @type {Profile} */ #profile;
  /** @type {Routes} */ #routes;
  /** @type {Links} */ #links;
  /** @type {WebAssembly.Module} */ #module;
  /** @type {Core} */ #core;
  /** @type {{ticket?: string, server: import('./origin.js').Network}} What every start of the core is given. */ #setup;
  /** Whether this visit has created the key. */
  hasNewKey = false;
  /** @type {string | null} */ #halted = null;
  /** @type {number | null} */ #followed = null;
  /** @type {Invitation | null} */ #invitation = null;
  /** @type {string | null} The key of the ticket's chips. */ #voucher = null;
  /** @type {string | null} The network's keys, until a response shows that they work. */ #newKeys = null;
  /** @type {string | null} Kept here too, because the store may be full. */ #genesis = null;
  /** The nights that the core follows, as JSON. */
  #nights = '';
  #hasResponse = false;
  #medium = connection?.type;

  /** @type {ReturnType<typeof setTimeout> | undefined} */ #timer;

  #requests = 0;
  /** `since` is `Infinity` unless the request submits a transaction. @type {Map<number, {resolve: (answer: any) => void, reject: (why: Refused) => void, since: number}>} */
  #waiting = new Map();
  /** Until something happens again. @type {Condition | null} */ #condition = null;
  /** @type {BroadcastChannel | null} */ #tabs = null;
  /** @type {import('./key-session.js').KeySession | null} */ #hostSession = null;

  /**
   * Use {@link PageNode.open}.
   *
   * @param {{profile: Profile, routes: Routes, module: WebAssembly.Module, core: Core,
   *   setup: {ticket?: string, server: import('./origin.js').Network}}} parts
   */
  constructor({ profile, routes, module, core, setup }) {
    super();
    this.#profile = profile;
    this.#routes = routes;
    this.#module = module;
    this.#core = core;
    this.#setup = setup;
    this.#links = new Links(routes, {
      opened: (link, route, mtu) => this.#run('open_link', [link, mtu], encode(route)),
      received: (link, frame) => this.#happened(2, link, frame),
      closed: (link) => this.#happened(1, link),
      peerAt: (link) => this.#core.call('peer', [link]),
      prove: (seed, challenge) => this.tool({ tool: 'relay_proof', seed, challenge }),
      blockTime: () => this.condition.time_ms,
      pendingSince: () => Math.min(...[...this.#waiting.values()].map(({ since }) => since)),
      // A response disproves the claim, which the core never withdraws in a public network.
      lacksKey: () => this.condition.lacks_network_key && !this.#hasResponse,
      probeServer: isServerUp,
    });
  }

  /**
   * Makes or finds the page's key, and links to the network's nodes. Resolves when `condition` can be
   * read; the node may still be offline then, and goes on trying. Rejects with the code `no_game` if it
   * does not know a network, and with `no_route` if it knows no way to any node.
   *
   * @param {object} [options]
   * @param {string | null} [options.ticket] A ticket as people paste it, also a whole link. Without
   *   one, the page joins the network of its server, or else one that it has joined before.
   * @param {string | null} [options.network] The id of that earlier network; the latest if missing.
   * @param {string} [options.origin] Where the WebSocket is, such as `ws://192.0.2.1:7713`; where the
   *   page is if missing.
   * @param {Store} [options.store] Where the key is kept; `localStorage` if missing.
   * @param {import('./profile.js').TabStore} [options.tab] Where the verified rolls are kept if `store` is temporary.
   * @param {boolean} [options.isExclusive] Whether other tabs may have the same key, so that only the
   *   newest plays.
   * @returns {Promise<PageNode>}
   */
  static async open({ ticket = null, network = null, origin, store, tab, isExclusive = true } = {}) {
    const here = origin ? new URL(`${origin.replace(/^ws/, 'http')}/`) : ROOT;
    const profile = new Profile(store, tab);
    const [module, served] = await Promise.all([
      load(),
      findServer(here).catch((error) => profile.server() ?? Promise.reject(error)),
    ]);
    const core = await Core.of(module);
    const named = ticket ? core.tool({ tool: 'routes', text: ticket }) : null;
    const found = served ?? named?.server ?? profile.earlier(network);
    if (!found) throw new Refused('no_game', joinText.join.noGame);
    // Only a private network's tickets have its name.
    const sources = [found, named?.server, profile.earlier(found.network)];
    const name = sources.find((source) => source?.network === found.network && source.name)?.name ?? '';
    const server = { ...found, name };
    profile.select(server.network, Boolean(served));
    const routes = new Routes(profile, served ? here : null);
    // The core refuses a ticket for another network than the server's.
    if (named?.server.network === server.network) routes.addTicket(named);
    if (routes.isEmpty) throw new Refused('no_route', joinText.join.noRoute);
    const known = !served && profile.read('genesis') ? profile.earlier(server.network) : null;
    const node = new PageNode({
      profile,
      routes,
      module,
      core,
      setup: { ticket: ticket || undefined, server: known?.network === server.network ? known : server },
    });
    node.hasNewKey = profile.read('key') === null;
    node.#start();
    if (isExclusive) node.#watchTabs();
    globalThis.addEventListener?.('online', node.#moved);
    connection?.addEventListener('change', node.#moved);
    globalThis.document?.addEventListener('visibilitychange', node.#hurry);
    return node;
  }

  /** Starts the core with what the store has. @param {string} [seed] */
  #start(seed = this.#profile.read('key') ?? random()) {
    const [profile, { server }] = [this.#profile, this.#setup];
    const setup = /** @type {Record<string, unknown>} */ ({ ...this.#setup, seed, entropy: random(), endpoint: '' });
    profile.write('key', seed);
    const proof = profile.read('proof');
    if (proof !== null) setup.proof = Number(proof);
    setup.kept_for = server.network;
    for (const name of OF_NETWORK) setup[name] = profile.read(name) ?? undefined;
    this.#core.call('start', [performance.now()], encode(JSON.stringify(setup)));
    this.#core.run('restore_nights', [], encode(`${profile.read('records') ?? ''} ${profile.rolls}`));
    this.#nights = '';
    profile.write('server', JSON.stringify(server));
    if (setup.genesis) profile.markLatest();
    this.#readInvitation();
    this.#happened(5, Date.now());
    if (this.#followed !== null) this.follow(this.#followed);
  }

  /** The prefix, after `bitcraps.`, of the names under which this network's values are stored. */
  get scope() {
    return this.#profile.scope;
  }

  /** Whether no node serves the page, which a gateway or a static host then does. */
  get isStandalone() {
    return !this.#routes.server;
  }

  /** The network's genesis file; empty until it has arrived. */
  get genesis() {
    return unhex(this.#genesis ?? this.#profile.read('genesis') ?? '');
  }

  /** The connections to nodes. */
  get links() {
    return this.#links;
  }

  /** Whether every gateway has denied access, and there is no other way to a node. */
  get isRefused() {
    return this.#links.areRefused;
  }

  /** Whether the page is waiting for room at a full gateway. */
  get isGatewayFull() {
    return this.#links.areFull;
  }

  /** Returns a way to connect to each page endpoint at which a node may be. @param {string} peer @returns {import('./key-session.js').Dial[]} */
  endpointsOf(peer) {
    const prove = (/** @type {string} */ seed, /** @type {string} */ challenge) =>
      this.tool({ tool: 'relay_proof', seed, challenge });
    return this.#routes
      .endpointsOf(peer)
      .map(
        (route) => (listener) =>
          connectByRelay(
            { url: route.url, door: route.door ?? '', token: this.#routes.tokenFor(route) },
            prove,
            listener,
          ),
      );
  }

  /** The page's key. @returns {Key} */
  get key() {
    const { address, peer } = this.#core.call('condition');
    return {
      address,
      peer,
      isKept: this.#profile.isKept,
      words: () => this.#core.call('words'),
      restore: async (words) => {
        const seed = this.seedOf(words);
        const core = await Core.of(this.#module);
        this.#end('the page plays with another key now');
        this.#profile.remove('proof');
        this.#profile.remove('claims');
        this.#profile.write('key', seed);
        this.#core = core;
        this.#start(seed);
        this.dispatchEvent(new Event('change'));
      },
    };
  }

  /** @returns {Condition} */
  get condition() {
    const condition = (this.#condition ??= this.#core.call('condition'));
    return this.#halted ? { ...condition, online: false, halted: this.#halted } : condition;
  }

  /** The ticket of this visit; `null` without one. @returns {Invitation | null} */
  get invitation() {
    return this.#invitation;
  }

  /**
   * The table that the page shows. Its nodes push its changes, and those of its game and of the
   * player's account; `change` and `event` report them. `null` for none.
   *
   * @param {number | null} id
   */
  follow(id) {
    this.#followed = id;
    if (this.#halted) return;
    this.#core.run('follow', [performance.now(), id ?? 0]);
    this.#turn();
  }

  /** All open tables. @returns {Promise<TableSummary[]>} */
  async tables() {
    return this.#ask({ ask: 'tables' });
  }

  #scenes = new Scenes(this, async (request) => this.#ask(request));

  /** Everything on the table screen. @param {number} id */
  scene(id) {
    return this.#scenes.scene(id);
  }

  /** Names, past rolls, standings and the lobby. */
  get company() {
    return this.#scenes;
  }

  /** @param {number} id @returns {Promise<TableView>} */
  async table(id) {
    return this.#ask({ ask: 'table', id });
  }

  /** @param {number} id @returns {Promise<PlayerView>} */
  async seat(id) {
    return this.#ask({ ask: 'seat', id });
  }

  /**
   * The odds of one bet, or of every bet that the table takes, which takes a phone several seconds.
   *
   * @param {number} id
   * @param {string} [bet] As `choices` and `closed` name it.
   * @returns {Promise<OddsView[]>} Empty if the table does not take the bet.
   */
  async odds(id, bet) {
    return this.#ask({ ask: 'odds', id, bet });
  }

  /**
   * An account by its address or key: `GET /v1/accounts/{id}`.
   *
   * @param {string} id
   * @returns {Promise<{peer: string, exists: boolean, balance: number, nonce: number}>}
   */
  async account(id) {
    return this.#ask({ ask: 'account', id });
  }

  /**
   * The name that an account has chosen, or an empty string. Names are not unique.
   *
   * @param {string} id An address or a key.
   * @returns {Promise<string>}
   */
  async nameOf(id) {
    return this.#ask({ ask: 'name', id });
  }

  /**
   * Signs an operation and sends it. Throws {@link Refused} at once if it makes no sense, and rejects
   * if it is refused. The outcome of a roll comes when its bets are paid. What was on its way and can
   * no longer become final resolves, with its `reason`.
   *
   * @param {Operation} operation
   * @returns {{id: string, outcome: Promise<Played>}} `id` names it on this page; the outcome has the
   *   id of the transaction.
   */
  submit(operation) {
    const outcome = this.#ask({ ask: 'submit', operation });
    return { id: String(this.#requests), outcome };
  }

  /**
   * The receipt of a settled roll, checked here.
   *
   * @param {number} table
   * @param {number} round
   * @returns {Promise<{verdict: Verdict, dice: [number, number], bytes: Uint8Array, file: string}>}
   *   `bytes` to save under the name `file`.
   */
  async receipt(table, round) {
    const { verdict, receipt } = await this.#ask({ ask: 'receipt', table, round });
    const file = `table-${table}-roll-${round}.receipt`;
    return { verdict, dice: verdict.shows?.dice, bytes: unhex(receipt), file };
  }

  /**
   * Checks a receipt's file, in either form, by this network's genesis.
   *
   * @param {Uint8Array} bytes
   * @returns {Verdict}
   */
  check(bytes) {
    return this.#core.call('check', [], bytes);
  }

  /**
   * The latest lines at a table, oldest first: those that came while this page was open.
   *
   * @param {number} id
   * @returns {{from: string, at_ms: number, text: string}[]}
   */
  chat(id) {
    return this.#core.call('lines', [id]);
  }

  /** Says one line at a table where the page's player has a seat. @param {number} id @param {string} text */
  async say(id, text) {
    await this.#ask({ ask: 'say', table: id, text });
  }

  /** Asks a host for another tournament, in a direct message. @param {string} host */
  async askForRematch(host) {
    await this.#ask({ ask: 'rematch', host });
  }

  /** Claims the ticket's chips or place, or returns the state of that claim. @returns {Promise<import('../../types.js').Claim>} */
  async claim() {
    const claim = await this.#ask({ ask: 'claim' });
    if (claim.state === 'received')
      this.#profile.write('claims', JSON.stringify([...this.#claims(), [this.#voucher, claim.amount]].slice(-CLAIMS)));
    return claim.state === 'taken_before' ? this.#taken() : claim;
  }

  /** Reads what the ticket offers, without claiming it. @returns {Promise<import('../../types.js').Offer>} */
  async offer() {
    const { group, table = null, chips } = this.#invitation ?? {};
    if (group) return this.#ask({ ask: 'offer' });
    const account = this.#voucher ? await this.account(this.#voucher) : null;
    /** @type {import('../../types.js').Claim | null} */
    const claim = !account ? { state: 'none' } : account.exists && account.balance === 0 ? this.#taken() : null;
    return { host: null, table, chips: chips ?? 0, needs_approval: false, claim };
  }

  /** Whether a group link still admits new players. @param {string} ticket @returns {Promise<boolean>} */
  async isLinkOpen(ticket) {
    return this.#ask({ ask: 'is_link_open', ticket });
  }

  /** Whether only the holders of a ticket can follow the network. */
  get isPrivate() {
    return this.#ticket({}) !== null;
  }

  /** Returns a ticket without chips if the network is private. @returns {string | null} */
  privateTicket() {
    return this.isPrivate ? this.accessTicket() : null;
  }

  /**
   * Returns a ticket without chips, with the network's key and gateways, or `null` if it has neither.
   *
   * @returns {string | null}
   */
  accessTicket() {
    return this.#ticket(this.#routes.forTicket());
  }

  /** The token that shows a private network's node that the page has its key. @returns {string | undefined} */
  get accessToken() {
    return this.tool({ tool: 'access_token', keys: this.#keys }) ?? undefined;
  }

  /** A private network's stored keys, in hexadecimal. */
  get #keys() {
    return this.#newKeys ?? this.#profile.read('keys') ?? '';
  }

  /** @param {object} routes */
  #ticket(routes) {
    return this.tool({
      tool: 'ticket',
      server: this.#setup.server,
      keys: this.#keys,
      ...routes,
    });
  }

  /** Decodes a recovery phrase. @param {string} words @returns {string} */
  seedOf(words) {
    return this.#core.call('seed', [], encode(words));
  }

  /** Calls one of the stateless functions in `src/tool.rs`. @param {{tool: string} & Record<string, unknown>} call */
  tool(call) {
    return this.#core.tool(call);
  }

  /** Applies one of the rules in `src/rules.rs`. @param {unknown} call */
  rule(call) {
    return this.#core.rule(call);
  }

  /** Chooses the nights whose signed records are followed. @param {({host: string} & import('../../types.js').Night)[]} nights The latest last. */
  checkNights(nights) {
    const list = JSON.stringify(nights.map((night) => [night.host, night.started_ms, night.table, night.is_open]));
    if (list !== this.#nights) this.#run('check_nights', [], encode((this.#nights = list)));
  }

  /** The plan and scores of the night with this start; `null` without its record. @param {number} startedMs @returns {import('../../types.js').NightReport | null} */
  nightReport(startedMs) {
    return this.#halted ? null : this.#core.call('night_report', [startedMs]);
  }

  /** The file that proves that night's result. It is empty while the node fetches receipts for it. @param {number} startedMs @param {{key: string, name: string}[]} players */
  nightProof(startedMs, players) {
    if (this.#halted) return new Uint8Array();
    this.#core.run('night_proof', [startedMs], encode(players.map(({ key, name }) => `${key} ${name}`).join('\n')));
    const bytes = this.#core.output();
    this.#turn();
    return bytes;
  }

  /** @param {number} id A table. @returns {Promise<import('../../types.js').Membership | null>} */
  async membership(id) {
    return this.#ask({ ask: 'membership', id });
  }

  /**
   * Asks the page's server what the dice are waiting for. At a gateway or static host, it asks the host's node. The
   * answer has no proof.
   *
   * @param {string} host
   * @returns {Promise<import('../../api.js').DiceWaitView | null>}
   */
  diceWait(host) {
    const request = { type: 'dice_wait' };
    return this.isStandalone ? this.askHost(host, request) : post('keys', request, this.accessToken);
  }

  /** Sends a request to the host's node, from a gateway or static host. @param {string} host @param {object} request */
  async askHost(host, request) {
    // The loader needs a document, which the rest of this module does not.
    const { later } = await import('../ui/later.js');
    const { KeySession } = await later(() => import('./key-session.js'));
    if (this.#hostSession?.host !== host)
      this.#hostSession = new KeySession(this.condition.network, host, () => this.endpointsOf(host));
    return this.#hostSession.request(request);
  }

  /** Ends the links and all waiting. */
  close() {
    this.#halt('the page was closed');
  }

  /** @param {{ask: string} & Record<string, unknown>} request @returns {Promise<any>} */
  #ask(request) {
    if (this.#halted) throw new Refused('halted', this.#halted);
    const number = ++this.#requests;
    const since = SUBMITTING.includes(request.ask) ? performance.now() : Infinity;
    const asked = new Promise((resolve, reject) => this.#waiting.set(number, { resolve, reject, since }));
    try {
      const input = encode(JSON.stringify(request));
      this.#core.call('ask', [performance.now(), number], input);
    } catch (error) {
      this.#waiting.delete(number);
      throw error;
    }
    this.#turn();
    return asked;
  }

  #readInvitation() {
    const invitation = this.#core.call('invitation');
    if (!invitation) return;
    const { voucher, ...rest } = invitation;
    /** @type {Promise<import('../../types.js').Claim> | undefined} */
    let claim;
    this.#voucher = voucher;
    this.#invitation = Object.defineProperty(rest, 'claim', { get: () => (claim ??= this.claim()) });
  }

  /** The vouchers that this browser has claimed, with their chips. @returns {[string, number][]} */
  #claims() {
    return JSON.parse(this.#profile.read('claims') ?? '[]');
  }

  /** The state of a ticket whose chips are gone. @returns {import('../../types.js').Claim} */
  #taken() {
    const before = this.#claims().find(([voucher]) => voucher === this.#voucher);
    return before ? { state: 'received_before', amount: before[1] } : { state: 'taken_before' };
  }

  /** Two tabs with one key would push each other out: the newest stays. */
  #watchTabs() {
    if (!this.#profile.isKept || !globalThis.BroadcastChannel) return;
    this.#tabs = new BroadcastChannel(`bitcraps${this.scope}`);
    this.#tabs.postMessage('open');
    this.#tabs.onmessage = () => {
      this.#halt('the table was opened in another tab; load this page again to play here');
    };
  }

  /** @param {number} what @param {number} number @param {Uint8Array} [frame] */
  #happened(what, number, frame) {
    this.#run('handle', [what, number], frame);
  }

  /** Passes an event to the core. @param {string} name @param {number[]} numbers @param {Uint8Array} [input] */
  #run(name, numbers, input) {
    if (this.#halted) return;
    this.#core.run(name, [performance.now(), ...numbers], input);
    this.#turn();
  }

  /** Does what the core wants done, and comes back when it says. */
  #turn() {
    /** @type {Event[]} */
    const events = [];
    this.#condition = null;
    try {
      for (let kind = this.#core.run('poll'); kind !== 0; kind = this.#core.run('poll')) {
        if (kind === 3) {
          this.#hear(this.#core.json(), events);
          continue;
        }
        const [link, bytes] = [this.#core.run('output_link'), this.#core.output()];
        if (kind === 2) this.#links.close(link);
        else if (this.#links.send(link, bytes)) this.#core.run('handle', [performance.now(), 3, link]);
      }
      this.#links.want(this.#core.run('wants_link') !== 0);
      clearTimeout(this.#timer);
      const wait = this.#core.run('deadline') - performance.now();
      if (wait < 2 ** 31) this.#timer = setTimeout(() => this.#happened(4, 0), Math.max(0, wait));
    } catch (error) {
      this.#halt(`this is a bug in the page: ${error}`);
    }
    for (const event of events) this.dispatchEvent(event);
  }

  /** @param {any} message @param {Event[]} events */
  #hear(message, events) {
    if ('question' in message) {
      const waiting = this.#waiting.get(message.question);
      this.#waiting.delete(message.question);
      const { failure } = message;
      if (failure) waiting?.reject(new Refused(failure.code, failure.message, failure.cause, failure.effect));
      else waiting?.resolve(message.answer);
      this.#hasResponse ||= !failure;
    } else if ('event' in message) {
      events.push(new CustomEvent('event', { detail: message.event }));
    } else if ('keep' in message) {
      this.#keep(message.keep, message.value);
    } else {
      events.push(new Event('change'));
    }
    if (!this.#hasResponse || !this.#newKeys) return;
    this.#profile.write('keys', this.#newKeys);
    this.#newKeys = null;
  }

  /** @param {string} name @param {any} value */
  #keep(name, value) {
    if (name === 'directory') {
      this.#routes.addDirectory(value);
      return this.#links.review();
    }
    if (name === 'keys') this.#newKeys = value;
    else if (name === 'rolls') this.#profile.rolls = value;
    else this.#profile.write(name, String(value));
    if (name !== 'genesis') return;
    this.#genesis = value;
    this.#profile.markLatest();
    // The core starts over with new links, which need no retry delay.
    this.#links.want(false);
  }

  /** Links from the device's former address would only fall silent. @param {Event} event */
  #moved = ({ type }) => {
    if (type === 'change' && connection?.type === this.#medium) return;
    this.#medium = connection?.type;
    this.#links.renew();
    this.#hurry();
  };

  /** Connects at once, because the device is back. */
  #hurry = () => {
    this.#links.hurry();
    this.#happened(5, Date.now());
  };

  /** Ends the links and all waiting. @param {string} why */
  #end(why) {
    this.#links.want(false);
    clearTimeout(this.#timer);
    const waiting = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const { reject } of waiting) reject(new Refused('halted', why));
  }

  /** @param {string} why */
  #halt(why) {
    if (this.#halted) return;
    this.#halted = why;
    this.#end(why);
    this.#tabs?.close();
    globalThis.removeEventListener?.('online', this.#moved);
    connection?.removeEventListener('change', this.#moved);
    globalThis.document?.removeEventListener('visibilitychange', this.#hurry);
    this.dispatchEvent(new CustomEvent('event', { detail: { type: 'halted', reason: why } }));
    this.dispatchEvent(new Event('change'));
  }
}

/** Throws without a connection. A node that has halted gives its own reason. @param {PageNode} node */
export function requireOnline({ condition }) {
  if (!condition.online && !condition.halted) throw new Refused('unreachable', joinText.notSent);
}

/**
 * Submits an operation, and rejects unless it becomes final. The code `unknown` means that it may have.
 *
 * @param {PageNode} node
 * @param {import('../../types.js').Operation} operation
 * @param {(message: string) => void} [onDelay] Shows that the outcome is not known yet.
 */
export async function execute(node, operation, onDelay) {
  // A roll's operation expires with it, and a bet may need a seat first. Any other would run whenever the host is back.
  if (!('round' in operation) && operation.type !== 'sit') requireOnline(node);
  const { outcome } = node.submit(operation);
  const timer = onDelay && node.condition.online ? setTimeout(onDelay, DELAY_MS, joinText.notKnownYet) : undefined;
  try {
    const played = await outcome;
    if (played.state === 'failed') throw new Refused('failed', played.reason ?? '', played.cause, played.effect);
    return played;
  } catch (error) {
    if (!(error instanceof Refused) || error.effect !== 'unknown' || error.code === 'halted') throw error;
    const isOpen = error.cause?.code === OPEN_CAUSE;
    throw new Refused('unknown', isOpen ? joinText.notKnown : `${sentence(error)} ${joinText.notConfirmed}`);
  } finally {
    clearTimeout(timer);
  }
}
