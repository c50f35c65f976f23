// @ts-check
/**
 * Labels for the players that the page has seen. No two of them look the same.
 *
 * The page has no table of look-alike characters, so only a name in plain Latin letters can go without
 * digits of the key.
 *
 * @module
 */

import { say, text } from './text.js';

/** The time after which a name is fetched again. */
const LIFETIME_MS = 15_000;
/** The number of cached players. The one seen longest ago is evicted. */
const MAX_PLAYERS = 256;
const RESERVED = 'you me host house bank others owner dealer shooter nobody thehost thehouse thebank'.split(' ').map(skeleton);

/** @type {Map<string, {name: string, skeleton: string, fetchedAt: number}>} */
const players = new Map();
let isFetching = false;

/** Removes accents and folds width. @param {string} name */
function unaccented(name) {
  return name.normalize('NFKD').replace(/[\u0300-\u036f]/gu, '');
}

/** Reduces a Latin name to its look. @param {string} name */
function skeleton(name) {
  return unaccented(name).toLowerCase().replace(/[i1|]/g, 'l').replace(/0/g, 'o').replace(/m/g, 'rn').replace(/[^\p{L}\p{N}]/gu, '');
}

/** Stores a player's name without invisible characters. @param {string} key @param {string} chosen */
function remember(key, chosen) {
  const name = chosen.replace(/[\p{Default_Ignorable_Code_Point}\p{Cf}\p{Cc}]/gu, '').normalize('NFC')
    .replace(/[\s\u2800\ufffc\u{1d159}]+/gu, ' ').replace(/^[ \p{M}]+| $/gu, '').replace(/[#＃﹟♯⌗⋕⧣⩨]/gu, '#');
  players.set(key, { name, skeleton: skeleton(name), fetchedAt: performance.now() });
}

/** Returns `anna`, `anna#3fa9` if the name could be mistaken, or `player 3fa91c` if there is none. @param {string} key */
export function label(key) {
  const own = players.get(key);
  const others = [...players].filter(([other]) => other !== key);
  const digits = (/** @type {number} */ length) => {
    while (length < key.length && others.some(([other]) => other.startsWith(key.slice(0, length)))) length += 1;
    return key.slice(0, length);
  };
  if (!own?.name) return say(text.player, { id: digits(6) });
  const isOrdinary = /^[a-z][\w .'-]*$/i.test(unaccented(own.name)) && !RESERVED.includes(own.skeleton)
    && !/^(player|crapsl)/.test(own.skeleton) && !(/\d/.test(own.name) && /^[\da-flo]{6,}$/.test(own.skeleton));
  const isShared = others.some(([, other]) => other.skeleton === own.skeleton);
  return isOrdinary && !isShared ? own.name : `${own.name.replace(/[#:,()]/g, '_')}#${digits(4)}`;
}

/**
 * Notes that these players are shown, and fetches the names that are missing or stale, one at a time.
 *
 * @param {string[]} keys
 * @param {(key: string) => Promise<string>} fetchName
 * @returns {Promise<boolean>} Whether a name has changed.
 */
export async function learn(keys, fetchName) {
  for (const key of keys) {
    const known = players.get(key) ?? { name: '', skeleton: '', fetchedAt: -Infinity };
    players.delete(key);
    players.set(key, known);
  }
  for (const key of [...players.keys()].slice(0, -MAX_PLAYERS)) players.delete(key);
  if (isFetching) return false;
  isFetching = true;
  let hasChanged = false;
  for (const key of keys) {
    const known = players.get(key);
    if (!known || performance.now() - known.fetchedAt < LIFETIME_MS) continue;
    // After an error, the old name stays until the next attempt.
    remember(key, await fetchName(key).catch(() => known.name));
    hasChanged ||= players.get(key)?.name !== known.name;
  }
  isFetching = false;
  return hasChanged;
}
