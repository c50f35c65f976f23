// @ts-check
/**
 * The safekeeping of the player's key: its copy on the serving node, the return link, and the keys that
 * this browser used before. It draws nothing.
 *
 * A key is uploaded only after the player was told: by joining with a key that this page has created, or
 * from the menu. Any other key may be the identity of an installed node.
 *
 * @module
 */

import { Refused } from '../node/node.js';
import { hasCode, post, retry, sleep } from '../node/server.js';
import { doorText } from '../text/join.js';
import { lasting, ofGame } from '../ui/stored.js';
import { pageUrl } from './address.js';

/** @typedef {import('../node/node.js').PageNode} PageNode */
/** @typedef {{peer: string, called: string}} Holder A player whose key the server has. */
/** @typedef {'new' | 'wanted' | 'unwanted'} Consent `new` means that the page has created the key and not asked yet. */

const RETRIES = 20;
const POLL_MS = 700;
/** The number of stored copies that the browser remembers. */
const MAX_SEEN = 32;

/** The consent to a copy, for browsers without storage. @type {string | null} */
let consent = null;

const random = () => Array.from(crypto.getRandomValues(new Uint8Array(32)), (byte) => byte.toString(16).padStart(2, '0')).join('');

/** @param {PageNode} node @param {Consent} value */
export function setConsent(node, value) {
  consent = `${node.key.peer} ${value}`;
  ofGame.set('copy', consent);
}

/** Returns `null` for a key of unknown origin. @param {PageNode} node */
export function consentOf(node) {
  const [peer, value] = (consent ?? ofGame.get('copy') ?? '').split(' ');
  return peer === node.key.peer ? /** @type {Consent} */ (value) : null;
}

/** The copies that this browser has seen stored, each as the player's key and the server's. */
const seenCopies = () => ofGame.get('copies-seen')?.split(' ') ?? [];

/** @param {string} peer @param {string} to The server's key for deposits. */
function rememberCopy(peer, to) {
  ofGame.set('copies-seen', [...new Set([...seenCopies(), `${peer}@${to}`])].slice(-MAX_SEEN).join(' '));
}

/**
 * Whether this server had a copy that is gone. The player may have removed it on another device, so only
 * the player may store it again.
 *
 * @param {PageNode} node
 * @param {{is_stored: boolean, to: string}} state
 */
export const wasCopyRemoved = (node, state) => !state.is_stored && seenCopies().includes(`${node.key.peer}@${state.to}`);

/** @param {string} player */
async function fetchTerms(player) {
  const state = await post('keys', { type: 'terms', player });
  if (state.is_stored) rememberCopy(player, state.to);
  return state;
}

/**
 * Returns the state of the key's copy, or `null` if the server keeps none at all.
 *
 * @param {PageNode} node
 * @returns {Promise<{enabled: boolean, is_stored: boolean, to: string, challenge: string} | null>}
 */
export function copyState(node) {
  const request = retry(() => fetchTerms(node.key.peer), RETRIES);
  return request.catch((error) => (hasCode(error, 'unsupported', 'refused') ? null : Promise.reject(error)));
}

/** Stores or removes the copy, and remembers that choice. @param {PageNode} node @param {boolean} isWanted */
export async function setCopy(node, isWanted) {
  setConsent(node, isWanted ? 'wanted' : 'unwanted');
  await retry(async () => {
    const state = await fetchTerms(node.key.peer);
    if (state.is_stored === isWanted) return;
    const { to, challenge } = state;
    const message = node.tool({ tool: 'deposit', seed: seedOf(node), is_wanted: isWanted, to, challenge, entropy: random() });
    await post('keys', { type: 'deposit', message });
    if (isWanted) rememberCopy(node.key.peer, to);
  }, RETRIES);
}

/** Lists the players with this name or key who have a copy. @param {string} name @returns {Promise<Holder[]>} */
export const findHolders = (name) => retry(() => post('keys', { type: 'find', name }), RETRIES);

/**
 * Asks for a player's key until the host approves.
 *
 * @param {PageNode} node
 * @param {string} player
 * @param {(code: string) => void} show Gets the code for the host. It changes every few minutes.
 * @param {() => boolean} isWanted
 * @returns {Promise<string | null>} The seed, or `null` if it is no longer wanted.
 */
export async function requestKey(node, player, show, isWanted) {
  const secret = random();
  const to = node.tool({ tool: 'recipient', secret });
  for (let since = null; isWanted(); await sleep(POLL_MS)) {
    /** @type {any} */
    const answer = await post('keys', { type: 'return', player, to, since }).catch((error) => (hasCode(error, 'busy', 'unreachable') ? null : Promise.reject(error)));
    if (!answer || !isWanted()) continue;
    if (answer.state === 'approved') {
      const seed = node.tool({ tool: 'open', secret, message: answer.message });
      if (peerOf(node, seed) !== player) throw new Refused('failed', doorText.recovery.wrongKey);
      return seed;
    }
    since = answer.since;
    show(answer.code);
  }
  return null;
}

/** @param {PageNode} node @returns {string} */
export const seedOf = (node) => node.seedOf(node.key.words());

/** Throws if the seed is damaged. @param {PageNode} node @param {string} seed @returns {string} */
export const peerOf = (node, seed) => node.tool({ tool: 'key', seed }).peer;

/** The ticket without which a link to this page does not lead into the network, if any. @param {PageNode} node */
export const ticketFor = (node) => (node.isStandalone ? node.accessTicket() : node.privateTicket());

/** Returns a link that contains the player's key and any ticket that it needs to reach the network. @param {PageNode} node @param {number | null} table */
export function returnLink(node, table) {
  return `${pageUrl()}#${[`key=${seedOf(node)}`, table && `table=${table}`, ticketFor(node)].filter(Boolean).join('&')}`;
}

/** @param {string} text */
const isSeed = (text) => /^[\da-f]{64}$/.test(text);

/** The seeds of the keys that this browser used before. @returns {string[]} */
const formerKeys = () => (ofGame.get('former') ?? '').split(' ').filter(isSeed);

/**
 * The former keys and, where networks have keys of their own, the one from when a node served this address.
 *
 * @param {PageNode} node
 */
export function otherKeys(node) {
  const shared = node.scope ? [lasting.get('key'), lasting.get('former')].join(' ').split(' ').filter(isSeed) : [];
  return [...new Set([...formerKeys(), ...shared])].filter((seed) => seed !== seedOf(node));
}

/**
 * Plays on with another key. The current one is listed in {@link formerKeys}, even if it has no account
 * here: it may have chips in another network. So is the stored key, which another tab may have replaced.
 *
 * @param {PageNode} node
 * @param {string} seed
 */
export async function switchKey(node, seed) {
  if (node.condition.halted) throw new Refused('halted', doorText.recovery.halted);
  const [current, { words }] = [seedOf(node), node.tool({ tool: 'key', seed })];
  if (seed === current) return;
  const former = [...new Set([...formerKeys(), current, ofGame.get('key') ?? current])];
  if (!ofGame.set('former', former.join(' ')) && node.key.isKept) throw new Refused('failed', doorText.recovery.storageFull);
  await node.key.restore(words);
  if (node.key.isKept) ofGame.set('former', former.filter((other) => other !== seed).join(' '));
  askToPersist();
}

/** Asks the browser not to evict the page's storage. */
export function askToPersist() {
  navigator.storage?.persist?.().catch(() => {});
}

/** Reloads the page with the current key and the parts of `fragment`. @param {PageNode} node @param {string} [fragment] */
export function reloadWithKey(node, fragment = location.hash.slice(1)) {
  // Without storage, only the address survives a reload.
  if (!node.key.isKept && !/(^|&)key=/i.test(fragment)) {
    const parts = [fragment, `key=${seedOf(node)}`, !/ticket\d/i.test(fragment) && ticketFor(node)];
    history.replaceState(null, '', `#${parts.filter(Boolean).join('&')}`);
  }
  location.reload();
}
