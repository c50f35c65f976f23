// @ts-check
/**
 * The stored key and state of the page's node.
 *
 * A gateway or a static host serves many networks from one origin. Each then has its own key and state, under
 * names that start with its id. A node serves one network at a time, and its page uses the bare names: the key
 * stays when the node moves on to another network.
 *
 * @module
 */

import { parseNetwork } from './origin.js';

/**
 * Keeps texts under names. `localStorage` is one.
 *
 * @typedef {Pick<Storage, 'getItem' | 'setItem' | 'removeItem'>} Store
 */
/** @typedef {Pick<typeof import('../ui/stored.js').ofTab, 'get' | 'set'>} TabStore */

/** Before every name in the store. */
const PREFIX = 'bitcraps.';
/** The core's values that are only good for one network. */
export const OF_NETWORK = ['genesis', 'trail', 'keys'];
/** The verified rolls, and the headers that show whether a restore has undone them. */
export const OF_BRANCH = ['rolls', 'trail'];
/** What a spectator's node keeps. The core drops rolls that come with the record of an earlier stage. */
const OF_TAB = [...OF_BRANCH, 'records'];

/** A store that keeps its changes in memory. @param {(name: string) => string | null} [initial] @returns {Store} */
export function temporaryStore(initial = () => null) {
  /** @type {Map<string, string | null>} */
  const items = new Map();
  return {
    getItem: (name) => (items.has(name) ? (items.get(name) ?? null) : initial(name)),
    setItem: (name, text) => void items.set(name, text),
    removeItem: (name) => void items.set(name, null),
  };
}

/** The browser's store, if it has one. @returns {Store | null} */
function browserStore() {
  try {
    const name = `${PREFIX}test`;
    localStorage.setItem(name, '');
    localStorage.removeItem(name);
    return localStorage;
  } catch {
    return null;
  }
}

/** Returns a text's 32-bit FNV-1a hash, which reveals accidental damage. @param {string} text */
function checksumOf(text) {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at += 1) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return String(hash >>> 0);
}

export class Profile {
  #store;
  #tab;
  #network = '';
  /** The prefix of this network's names, after `bitcraps.`. */
  scope = '';

  /** @param {Store | null} [store] @param {TabStore} [tab] Keeps {@link OF_TAB} for a temporary store. */
  constructor(store = browserStore(), tab) {
    this.#tab = tab;
    this.#store = store ?? temporaryStore();
    /** Whether the key outlasts the page. */
    this.isKept = store !== null;
  }

  /** The network of the node that served the page before, for when it does not respond. */
  server() {
    return parseNetwork(this.#get('server'));
  }

  /** Returns a network that this browser has joined. @param {string | null} id The latest if `null`. */
  earlier(id) {
    const wanted = id ?? this.#get('latest');
    return parseNetwork(this.#get(`${wanted}.server`)) ?? (wanted === this.#get('network') ? this.server() : null);
  }

  /** Chooses the network whose values are read and written. @param {string} id @param {boolean} isServed Whether its node serves the page. */
  select(id, isServed) {
    // An address can change from a node to a gateway, or back. A network then stays where its key is.
    const isBare = this.#get(`${id}.network`) === null && (isServed || this.#get('network') === id);
    [this.#network, this.scope] = [id, isBare ? '' : `${id}.`];
    if (this.read('network') === id) return;
    for (const name of [...OF_NETWORK, ...OF_BRANCH, 'routes']) this.remove(name);
    this.write('network', id);
  }

  /** Makes this network the one to return to without a ticket. */
  markLatest() {
    this.#set('latest', this.#network);
  }

  /** @param {string} name */
  read(name) {
    return this.#tab?.get(`${this.#network}.${name}`) ?? this.#get(this.scope + name);
  }

  /** @param {string} name @param {string} text */
  write(name, text) {
    if (OF_TAB.includes(name)) this.#tab?.set(`${this.#network}.${name}`, text);
    // Everything but the key is found again.
    if (!this.#set(this.scope + name, text) && name === 'key') this.isKept = false;
  }

  /** The core's verified rolls, which it takes on trust. Empty if they are missing or damaged. */
  get rolls() {
    const [checksum, text = ''] = this.read('rolls')?.split(' ') ?? [];
    return checksum === checksumOf(text) ? text : '';
  }

  set rolls(text) {
    this.write('rolls', `${checksumOf(text)} ${text}`);
  }

  /** @param {string} name */
  remove(name) {
    this.#store.removeItem(PREFIX + this.scope + name);
  }

  /** @param {string} name */
  #get(name) {
    return this.#store.getItem(PREFIX + name);
  }

  /** @param {string} name @param {string} text */
  #set(name, text) {
    try {
      this.#store.setItem(PREFIX + name, text);
      return true;
    } catch (error) {
      console.warn(`cannot store ${name}`, error);
      return false;
    }
  }
}
