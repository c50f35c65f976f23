// @ts-check
/**
 * The page's own node: its key, the chain's headers, proofs, signed bets and receipts. Everything in
 * it is checked by the core, compiled to WebAssembly; this file moves bytes between that, one
 * WebSocket and the store. The types of its answers are in `types.js`.
 *
 * @module
 */

import { Scenes } from './scene.js';

/** @typedef {import('../types.js').Condition} Condition */
/** @typedef {import('../types.js').Invitation} Invitation */
/** @typedef {import('../types.js').Key} Key */
/** @typedef {import('../types.js').OddsView} OddsView */
/** @typedef {import('../types.js').Operation} Operation */
/** @typedef {import('../types.js').Played} Played */
/** @typedef {import('../types.js').PlayerView} PlayerView */
/** @typedef {import('../types.js').TableSummary} TableSummary */
/** @typedef {import('../types.js').TableView} TableView */
/** @typedef {import('../types.js').Verdict} Verdict */

/**
 * Keeps texts under names. `localStorage` is one.
 *
 * @typedef {Pick<Storage, 'getItem' | 'setItem' | 'removeItem'>} Store
 */

/** Why something was refused: `code` as in the local API, and a message for people. */
export class Refused extends Error {
  /** @param {string} code @param {string} message */
  constructor(code, message) {
    super(message);
    this.name = 'Refused';
    this.code = code;
  }
}

/** The node's exports; `src/abi.rs` says what each does. @typedef {Record<string, any>} Exports */

/** One instance of the core. Bytes go in and come out; JSON is text in them. */
class Core {
  #exports;

  /** @param {WebAssembly.Instance} instance */
  constructor(instance) {
    this.#exports = /** @type {Exports} */ (instance.exports);
  }

  /** @param {WebAssembly.Module} module */
  static async of(module) {
    return new Core(await WebAssembly.instantiate(module, {}));
  }

  /**
   * Calls a function whose answer is not in the output.
   *
   * @param {string} name
   * @param {number[]} numbers
   * @param {Uint8Array} [input]
   * @returns {number}
   */
  run(name, numbers = [], input = new Uint8Array()) {
    const at = this.#exports.input(input.length);
    new Uint8Array(this.#exports.memory.buffer, at, input.length).set(input);
    return this.#exports[name](...numbers);
  }

  /** The last call's bytes. */
  output() {
    const { memory, output, output_length } = this.#exports;
    return new Uint8Array(memory.buffer, output(), output_length()).slice();
  }

  /** The last call's bytes, which are JSON. */
  json() {
    return JSON.parse(decoder.decode(this.output()));
  }

  /**
   * Calls a function that answers in JSON, or refuses.
   *
   * @param {string} name
   * @param {number[]} [numbers]
   * @param {Uint8Array} [input]
   */
  call(name, numbers, input) {
    const refuses = this.run(name, numbers, input) !== 0;
    const answer = this.json();
    if (refuses) throw new Refused(answer.code, answer.message);
    return answer;
  }
}

const decoder = new TextDecoder();
const encoder = new TextEncoder();

/** Before every name in the store. */
const PREFIX = 'bitcraps.';
/** What is only good for one network. */
const OF_NETWORK = ['genesis', 'trail', 'keys'];
/** The pause before a broken connection is made again, doubled up to the longest. */
const FIRST_PAUSE_MS = 250;
const LONGEST_PAUSE_MS = 15_000;
/** How many claimed tickets are remembered. */
const CLAIMS = 32;

/** @param {Uint8Array} bytes */
const hex = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
/** @param {string} digits */
const unhex = (digits) =>
  Uint8Array.from(digits.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
/** Works on pages without HTTPS, too. */
const random = () => hex(crypto.getRandomValues(new Uint8Array(32)));

/** A store for browsers that keep nothing, as in some private windows. @returns {Store} */
function forgetful() {
  /** @type {Map<string, string>} */
  const items = new Map();
  return {
    getItem: (name) => items.get(name) ?? null,
    setItem: (name, text) => void items.set(name, text),
    removeItem: (name) => void items.delete(name),
  };
}

/** The browser's store, if it has one. @returns {Store | null} */
function kept() {
  try {
    const name = `${PREFIX}test`;
    localStorage.setItem(name, '');
    localStorage.removeItem(name);
    return localStorage;
  } catch {
    return null;
  }
}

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
  /** @type {Store} */ #store;
  /** @type {string} The WebSocket's address. */ #link;
  /** @type {WebAssembly.Module} */ #module;
  /** @type {Core} */ #core;
  /** @type {object} What every start of the core is given. */ #setup;
  /** @type {boolean} */ #isKept;
  /** @type {string | null} */ #halted = null;
  /** @type {number | null} */ #followed = null;
  /** @type {Invitation | null} */ #invitation = null;
  /** @type {string | null} The key of the ticket's chips. */ #voucher = null;

  /** @type {WebSocket | null} */ #socket = null;
  #number = 0;
  #pause = FIRST_PAUSE_MS;
  /** @type {ReturnType<typeof setTimeout> | undefined} */ #timer;
  /** @type {ReturnType<typeof setTimeout> | undefined} */ #retry;

  #questions = 0;
  /** @type {Map<number, {resolve: (answer: any) => void, reject: (why: Refused) => void}>} */
  #waiting = new Map();
  /** Until something happens again. @type {Condition | null} */ #condition = null;
  /** @type {BroadcastChannel | null} */ #tabs = null;

  /**
   * Use {@link PageNode.open}.
   *
   * @param {{store: Store, isKept: boolean, link: string, module: WebAssembly.Module, core: Core,
   *   setup: object}} parts
   */
  constructor({ store, isKept, link, module, core, setup }) {
    super();
    this.#store = store;
    this.#isKept = isKept;
    this.#link = link;
    this.#module = module;
    this.#core = core;
    this.#setup = setup;
  }

  /**
   * Makes or finds the page's key, and links to the node that serves the page. Resolves when
   * `condition` can be read; the node may still be offline then, and goes on trying.
   *
   * @param {object} [options]
   * @param {string | null} [options.ticket] A ticket as people paste it, also a whole link. Without
   *   one, the page joins the network of its server.
   * @param {string} [options.origin] Where the WebSocket is, such as `ws://192.0.2.1:7713`; where the
   *   page is if missing.
   * @param {Store} [options.store] Where the key is kept; `localStorage` if missing.
   * @param {boolean} [options.isExclusive] Whether other tabs may have the same key, so that only the
   *   newest plays.
   * @returns {Promise<PageNode>}
   */
  static async open({ ticket = null, origin, store, isExclusive = true } = {}) {
    const keeps = store ?? kept();
    const items = keeps ?? forgetful();
    const base = new URL(origin ? `${origin}/` : './', origin ?? import.meta.url);
    const here = new URL(base.href.replace(/^ws/, 'http'));
    const [module, server] = await Promise.all([load(), network(here, items)]);
    const link = new URL('link', base.href.replace(/^http/, 'ws')).href;
    const setup = { ticket: ticket || undefined, server, endpoint: endpoint(here) };
    const core = await Core.of(module);
    const node = new PageNode({ store: items, isKept: keeps !== null, link, module, core, setup });
    node.#start();
    if (isExclusive) node.#watchTabs();
    globalThis.addEventListener?.('online', node.#hurry);
    globalThis.document?.addEventListener('visibilitychange', node.#hurry);
    return node;
  }

  /** Starts the core with what the store has. @param {string} [seed] */
  #start(seed = this.#read('key') ?? random()) {
    const setup = /** @type {Record<string, unknown>} */ ({ ...this.#setup, entropy: random() });
    setup.seed = seed;
    this.#write('key', seed);
    const proof = this.#read('proof');
    if (proof !== null) setup.proof = Number(proof);
    const of = this.#read('network');
    if (of !== null) setup.kept_for = of;
    for (const name of OF_NETWORK) setup[name] = this.#read(name) ?? undefined;
    this.#core.call('start', [performance.now()], encoder.encode(JSON.stringify(setup)));
    const { network } = this.#core.call('condition');
    if (network !== of) {
      for (const name of OF_NETWORK) this.#remove(name);
      this.#write('network', network);
    }
    this.#readInvitation();
    this.#happened(5, Date.now());
    if (this.#followed !== null) this.follow(this.#followed);
  }

  /** @param {string} name */
  #read(name) {
    return this.#store.getItem(PREFIX + name);
  }

  /** @param {string} name @param {string} text */
  #write(name, text) {
    try {
      this.#store.setItem(PREFIX + name, text);
    } catch (error) {
      // Everything but the key is found again.
      if (name === 'key') this.#isKept = false;
      console.warn(`cannot store ${name}`, error);
    }
  }

  /** @param {string} name */
  #remove(name) {
    this.#store.removeItem(PREFIX + name);
  }

  /** The page's key. @returns {Key} */
  get key() {
    const { address, peer } = this.#core.call('condition');
    return {
      address,
      peer,
      isKept: this.#isKept,
      words: () => this.#core.call('words'),
      restore: async (words) => {
        const seed = this.seedOf(words);
        const core = await Core.of(this.#module);
        this.#end('the page plays with another key now');
        this.#remove('proof');
        this.#remove('claims');
        this.#write('key', seed);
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
   * The table that the page shows. The server pushes its changes, and those of its game and of the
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

  #scenes = new Scenes(this, async (question) => this.#ask(question));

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
    return { id: String(this.#questions), outcome };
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

  /** Claims the ticket's chips or place, or returns the state of that claim. @returns {Promise<import('../types.js').Claim>} */
  async claim() {
    const claim = await this.#ask({ ask: 'claim' });
    if (claim.state === 'received') this.#write('claims', JSON.stringify([...this.#claims(), [this.#voucher, claim.amount]].slice(-CLAIMS)));
    return claim.state === 'taken_before' ? this.#taken() : claim;
  }

  /** Reads what the ticket offers, without claiming it. @returns {Promise<import('../types.js').Offer>} */
  async offer() {
    const { group, table = null, chips } = this.#invitation ?? {};
    if (group) return this.#ask({ ask: 'offer' });
    const account = this.#voucher ? await this.account(this.#voucher) : null;
    /** @type {import('../types.js').Claim | null} */
    const claim = !account ? { state: 'none' } : account.exists && account.balance === 0 ? this.#taken() : null;
    return { host: null, table, chips: chips ?? 0, needs_approval: false, claim };
  }

  /** Whether a group link still admits new players. @param {string} ticket @returns {Promise<boolean>} */
  async isLinkOpen(ticket) {
    return this.#ask({ ask: 'is_link_open', ticket });
  }

  /** Returns a ticket without chips if the network is private. @returns {string | null} */
  privateTicket() {
    const [keys, server] = [this.#read('keys'), JSON.parse(this.#read('server') ?? 'null')];
    return keys && server ? this.tool({ tool: 'ticket', server, keys }) : null;
  }

  /** Decodes a recovery phrase. @param {string} words @returns {string} */
  seedOf(words) {
    return this.#core.call('seed', [], encoder.encode(words));
  }

  /** Calls one of the stateless functions in `src/tool.rs`. @param {{tool: string} & Record<string, unknown>} call */
  tool(call) {
    return this.#core.call('tool', [], encoder.encode(JSON.stringify(call)));
  }

  /** @param {number} id A table. @returns {Promise<import('../types.js').Membership | null>} */
  async membership(id) {
    return this.#ask({ ask: 'membership', id });
  }

  /** Ends the link and all waiting. */
  close() {
    this.#halt('the page was closed');
  }

  /** @param {object} question @returns {Promise<any>} */
  #ask(question) {
    if (this.#halted) throw new Refused('halted', this.#halted);
    const number = ++this.#questions;
    const asked = new Promise((resolve, reject) => this.#waiting.set(number, { resolve, reject }));
    try {
      const input = encoder.encode(JSON.stringify(question));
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
    /** @type {Promise<import('../types.js').Claim> | undefined} */
    let claim;
    this.#voucher = voucher;
    this.#invitation = Object.defineProperty(rest, 'claim', { get: () => (claim ??= this.claim()) });
  }

  /** The vouchers that this browser has claimed, with their chips. @returns {[string, number][]} */
  #claims() {
    return JSON.parse(this.#read('claims') ?? '[]');
  }

  /** The state of a ticket whose chips are gone. @returns {import('../types.js').Claim} */
  #taken() {
    const before = this.#claims().find(([voucher]) => voucher === this.#voucher);
    return before ? { state: 'received_before', amount: before[1] } : { state: 'taken_before' };
  }

  /** Two tabs with one key would push each other out: the newest stays. */
  #watchTabs() {
    if (!this.#isKept || !globalThis.BroadcastChannel) return;
    this.#tabs = new BroadcastChannel('bitcraps');
    this.#tabs.postMessage('open');
    this.#tabs.onmessage = () => {
      this.#halt('the table was opened in another tab; load this page again to play here');
    };
  }

  /** @param {number} what @param {number} number @param {Uint8Array} [frame] */
  #happened(what, number, frame) {
    if (this.#halted) return;
    this.#core.run('handle', [performance.now(), what, number], frame);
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
        if (link !== this.#number || !this.#socket) continue;
        if (kind === 1) {
          if (this.#socket.readyState === WebSocket.OPEN) this.#socket.send(bytes);
          this.#core.run('handle', [performance.now(), 3, link]);
        } else {
          this.#disconnect();
        }
      }
      if (!this.#socket && !this.#retry && this.#core.run('wants_link')) this.#connect();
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
      if (failure) waiting?.reject(new Refused(failure.code, failure.message));
      else waiting?.resolve(message.answer);
    } else if ('event' in message) {
      events.push(new CustomEvent('event', { detail: message.event }));
    } else if ('keep' in message) {
      this.#write(message.keep, String(message.value));
    } else {
      events.push(new Event('change'));
    }
  }

  #connect() {
    const [socket, link] = [new WebSocket(this.#link), ++this.#number];
    socket.binaryType = 'arraybuffer';
    this.#socket = socket;
    const isCurrent = () => this.#socket === socket;
    socket.onopen = () => isCurrent() && this.#happened(0, link);
    socket.onmessage = ({ data }) => {
      if (!isCurrent()) return;
      this.#pause = FIRST_PAUSE_MS;
      this.#happened(2, link, new Uint8Array(data));
    };
    socket.onclose = () => {
      if (!isCurrent()) return;
      this.#disconnect();
      this.#happened(1, link);
    };
  }

  /** Gives the connection up. The next one is made after a pause. */
  #disconnect() {
    this.#socket?.close();
    this.#socket = null;
    this.#retry = setTimeout(this.#hurry, this.#pause);
    this.#pause = Math.min(2 * this.#pause, LONGEST_PAUSE_MS);
  }

  /** Connects at once: the pause is over, or the device is back. */
  #hurry = () => {
    clearTimeout(this.#retry);
    this.#retry = undefined;
    this.#happened(5, Date.now());
  };

  /** Ends the connection and all waiting. @param {string} why */
  #end(why) {
    const socket = this.#socket;
    this.#socket = null;
    socket?.close();
    clearTimeout(this.#timer);
    clearTimeout(this.#retry);
    this.#retry = undefined;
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
    globalThis.removeEventListener?.('online', this.#hurry);
    globalThis.document?.removeEventListener('visibilitychange', this.#hurry);
    this.dispatchEvent(new CustomEvent('event', { detail: { type: 'halted', reason: why } }));
    this.dispatchEvent(new Event('change'));
  }
}

/** The core's program. */
async function load() {
  const answer = await fetch(new URL('node.wasm', import.meta.url));
  if (!answer.ok) throw new Refused('unreachable', 'the server does not have the page\'s program');
  return WebAssembly.compile(await answer.arrayBuffer());
}

/**
 * The network of the server, or the one that it had when the page was last loaded.
 *
 * @param {URL} here
 * @param {Store} store
 */
async function network(here, store) {
  const name = `${PREFIX}server`;
  try {
    const answer = await fetch(new URL('network.json', here));
    const text = await answer.text();
    const network = JSON.parse(text);
    store.setItem(name, text);
    return network;
  } catch {
    return JSON.parse(store.getItem(name) ?? 'null') ?? undefined;
  }
}

/** The server as `HOST:PORT`. @param {URL} here */
function endpoint({ hostname, port, protocol }) {
  return `${hostname}:${port || (protocol === 'https:' ? 443 : 80)}`;
}
