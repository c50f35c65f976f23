// @ts-check
/**
 * The safekeeping of the player's key: its copy on the host's node, the return link, and the keys that
 * this browser used before. It draws nothing.
 *
 * A key is uploaded only after the player was told: by joining with a key that this page has created, or
 * from the menu. Any other key may be the identity of an installed node.
 *
 * A node that serves the page is trusted, as its code could take the key anyway. At a gateway or static host, any
 * player can be the host of a table, so consent is for one host: a keeper.
 *
 * @module
 */

import { Refused } from '../node/node.js';
import { isSandbox } from '../node/routes.js';
import { hasCode, post, retry, sleep } from '../node/server.js';
import { visible } from '../social/names.js';
import { chips, say } from '../text/format.js';
import { joinText } from '../text/join.js';
import { lasting, ofGame } from '../ui/stored.js';
import { pageUrl } from './address.js';

/** @typedef {import('../node/node.js').PageNode} PageNode */
/** @typedef {{peer: string, called: string}} Holder A player whose key the server has. */
/** @typedef {'new' | 'wanted' | 'unwanted'} Consent `new` means that the page has created the key and not asked yet. */

const RETRIES = 20;
const POLL_MS = 700;
/** The number of stored copies, and of keepers, that the browser remembers. */
const MAX_SEEN = 32;

/** The consent to a copy, for browsers without storage. @type {string | null} */
let consent = null;
/** The keeper, for browsers without storage. */
let keeper = '';
/** The session with the host, if no node serves the page. @type {{node: PageNode, host: string} | null} */
let session = null;

const random = () =>
  Array.from(crypto.getRandomValues(new Uint8Array(32)), (byte) => byte.toString(16).padStart(2, '0')).join('');

/**
 * Chooses the host that a page at a gateway or static host deals with.
 *
 * @param {PageNode} node
 * @param {string | null | undefined} host From a ticket or a proof. Without one, the choice stays.
 */
export function chooseHost(node, host) {
  if (node.isStandalone && host) session = { node, host };
}

/** @param {object} body @param {string} [token] */
const ask = (body, token) => (session ? session.node.askHost(session.host, body) : post('keys', body, token));

/** The keepers, each as the player's key and the host's. */
const keepers = () => [ofGame.get('keepers'), keeper].join(' ').split(' ').filter(Boolean);

/** Whether the player has trusted the host with the key. Any other must not even get a removal, which contains it. @param {PageNode} node */
export const isKeeper = (node) => !node.isStandalone || keepers().includes(`${node.key.peer}@${session?.host}`);

/** @param {PageNode} node @param {Consent} value */
export function setConsent(node, value) {
  consent = `${node.key.peer} ${value}`;
  ofGame.set('copy', consent);
  if (value !== 'wanted' || !session) return;
  keeper = `${node.key.peer}@${session.host}`;
  ofGame.set('keepers', [...new Set(keepers())].slice(-MAX_SEEN).join(' '));
}

/** Returns `null` for a key of unknown origin, or a host that the player has not agreed to. @param {PageNode} node */
export function consentOf(node) {
  const [peer, value] = (consent ?? ofGame.get('copy') ?? '').split(' ');
  return peer === node.key.peer && (value !== 'wanted' || isKeeper(node)) ? /** @type {Consent} */ (value) : null;
}

/** Takes over the player's choices about the current key from another network. @param {PageNode} node @param {string} scope */
export function inheritConsent(node, scope) {
  for (const name of ['keepers', 'copies-seen'])
    ofGame.set(name, [lasting.get(scope + name), ofGame.get(name)].join(' ').trim());
  // The key is not new here, so no host gets it by joining.
  const earlier = lasting.get(`${scope}copy`);
  consent = [`${node.key.peer} wanted`, `${node.key.peer} unwanted`].find((choice) => choice === earlier) ?? null;
  ofGame.set('copy', consent);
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
export const wasCopyRemoved = (node, state) =>
  !state.is_stored && seenCopies().includes(`${node.key.peer}@${state.to}`);

/** @param {string} player */
async function fetchTerms(player) {
  const state = await ask({ type: 'terms', player });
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
    // The host may have changed since the last attempt.
    if (!isKeeper(node)) throw new Refused('failed', joinText.key.otherHost);
    const state = await fetchTerms(node.key.peer);
    if (state.is_stored === isWanted) return;
    const { to, challenge } = state;
    const message = node.tool({
      tool: 'deposit',
      seed: seedOf(node),
      is_wanted: isWanted,
      to,
      challenge,
      entropy: random(),
    });
    await ask({ type: 'deposit', message });
    if (isWanted) rememberCopy(node.key.peer, to);
  }, RETRIES);
}

/** Lists the players with this name or key who have a copy. @param {PageNode} node @param {string} name @returns {Promise<Holder[]>} */
export const findHolders = (node, name) => retry(() => ask({ type: 'find', name }, node.accessToken), RETRIES);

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
  for (let since = null, token; isWanted(); await sleep(POLL_MS)) {
    /** @type {any} */
    const answer = await ask({ type: 'return', player, to, since, token }).catch((error) =>
      hasCode(error, 'busy', 'unreachable', 'timed_out') ? null : Promise.reject(error),
    );
    if (!answer || !isWanted()) continue;
    if (answer.state === 'approved') {
      const seed = node.tool({ tool: 'open', secret, message: answer.message });
      if (peerOf(node, seed) !== player) throw new Refused('failed', joinText.recovery.wrongKey);
      return seed;
    }
    ({ since, token } = answer);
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
export const isSeed = (text) => /^[\da-f]{64}$/.test(text);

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

/** Fetches an account's proved name and chips. @param {PageNode} node @param {string} peer */
export async function describe(node, peer) {
  const [{ exists, balance }, chosen] = await retry(() => Promise.all([node.account(peer), node.nameOf(peer)]));
  const name = visible(chosen);
  return {
    exists,
    balance,
    isNamed: Boolean(name),
    name: name || say(joinText.recovery.unnamed, { id: peer.slice(0, 6) }),
  };
}

/** Says what becomes of the current key if it is replaced by that of `peer`; empty if it has no account. @param {PageNode} node @param {string} peer */
export async function switchNotice(node, peer) {
  const own = await describe(node, node.key.peer);
  if (!own.exists || peer === node.key.peer) return '';
  return say(joinText.recovery[node.key.isKept ? 'setAside' : 'discarded'], { name: own.name, n: chips(own.balance) });
}

/**
 * Plays on with another key. The current one is listed in {@link formerKeys}, even if it has no account
 * here: it may have chips in another network. So is the stored key, which another tab may have replaced.
 *
 * @param {PageNode} node
 * @param {string} seed
 */
export async function switchKey(node, seed) {
  if (node.condition.halted) throw new Refused('halted', joinText.recovery.halted);
  const [current, { words }] = [seedOf(node), node.tool({ tool: 'key', seed })];
  if (seed === current) return;
  const former = [...new Set([...formerKeys(), current, ofGame.get('key') ?? current])];
  if (!ofGame.set('former', former.join(' ')) && node.key.isKept)
    throw new Refused('failed', joinText.recovery.storageFull);
  await node.key.restore(words);
  if (node.key.isKept) ofGame.set('former', former.filter((other) => other !== seed).join(' '));
  askToPersist();
}

/** Asks the browser not to evict the page's storage. It may refuse, and over plain HTTP there is no way to ask. */
export function askToPersist() {
  if (!isSandbox()) navigator.storage?.persist?.().catch(() => {});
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
