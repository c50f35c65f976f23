// @ts-check
/**
 * Labels for the players that the page has seen. No two labels look the same.
 *
 * Unicode's table of look-alike characters is too large for the page, so only a name in one of a few
 * alphabets can go without digits of the key.
 *
 * @module
 */

/** The number of names that are requested at once; below the node's limit on pending requests. */
const BATCH = 8;
/** The number of cached players. The one seen longest ago is evicted. */
const MAX_PLAYERS = 256;
/** Latin, Cyrillic, Greek, Hebrew, Arabic and Hangul, without accents. */
const ONE_ALPHABET =
  /^([a-z][\w .'-]*|[а-яіє][а-яіє .-]*|[α-ω][α-ω .-]*|[א-ת][א-ת .-]*|[\u0621-\u063a\u0641-\u064a ]+|[가-힣 ]+)$/i;
/** Their letters that look alike, each group after the one that stands for it. */
const LOOK_ALIKES =
  'aАаΑα bВЬьΒБ cСс eЕеΕ hНΗ lІіΙιוןا kКкΚκ mМΜ nΝηПпΠπ oОоΟοΘθσςסهة pРрΡρ rгГΓ tТтΤτ uυ vνט wШш xХхΧχ yУуΥγ zΖ лΛ фΦφ єε يىث سش'.split(
    ' ',
  );
const RESERVED = 'you me host house bank others owner dealer shooter nobody thehost thehouse thebank'
  .split(' ')
  .map(skeleton);

/** `look` is empty unless the name is in one alphabet. `fetched` orders the responses, and is 0 before the first. @type {Map<string, {name: string, skeleton: string, look: string, fetched: number}>} */
const players = new Map();
/** @type {Map<string, Promise<boolean>>} */
const pending = new Map();
let responses = 0;
let host = '';

/** Names the account of the game's host, which keeps a label such as `Host anna` beside a look-alike. @param {string} key */
export function setHost(key) {
  host = key;
}

/** Removes accents and folds width. @param {string} name */
function unaccented(name) {
  return name.normalize('NFKD').replace(/[\u0300-\u036f]/gu, '');
}

/** Reduces a Latin name to its look. @param {string} name */
function skeleton(name) {
  return unaccented(name)
    .toLowerCase()
    .replace(/[i1|]/g, 'l')
    .replace(/0/g, 'o')
    .replace(/m/g, 'rn')
    .replace(/[^\p{L}\p{N}]/gu, '');
}

/** Returns a name without invisible characters. Unicode tables would make `node.wasm` too large. @param {string} chosen */
export function visible(chosen) {
  return chosen
    .replace(/[\p{Default_Ignorable_Code_Point}\p{Cf}\p{Cc}\p{Surrogate}]/gu, '')
    .normalize('NFC')
    .replace(/[\s\u2800\ufffc\u{1d159}]+/gu, ' ')
    .replace(/^[ \p{M}]+| $/gu, '');
}

/** Stores a player's name. @param {string} key @param {string} chosen */
function remember(key, chosen) {
  const name = visible(chosen).replace(/[#＃﹟♯⌗⋕⧣⩨]/gu, '#');
  const plain = unaccented(name).normalize('NFC');
  const letters = [...plain].map((letter) => LOOK_ALIKES.find((group) => group.includes(letter))?.[0] ?? letter);
  const look = ONE_ALPHABET.test(plain) ? skeleton(letters.join('')) : '';
  players.set(key, { name, skeleton: skeleton(name), look, fetched: ++responses });
}

/** Returns `anna`, `anna#3fa9` if the name could be mistaken, or `player 3fa91c` if there is none. @param {string} key */
export function label(key) {
  const own = players.get(key);
  const others = [...players].filter(([other]) => other !== key);
  const digits = (/** @type {number} */ length) => {
    while (length < key.length && others.some(([other]) => other.startsWith(key.slice(0, length)))) length += 1;
    return key.slice(0, length);
  };
  if (!own?.name) return `player ${digits(6)}`;
  const isOrdinary =
    own.look &&
    !RESERVED.includes(own.look) &&
    !/^(player|crapsl)/.test(own.look) &&
    !(/\d/.test(own.name) && /^[\da-flo]{6,}$/.test(own.skeleton));
  const isShared = others.some(([, other]) => other.skeleton === own.skeleton || other.look === own.look);
  return isOrdinary && (!isShared || isBank(key)) ? own.name : `${own.name.replace(/[#:,()]/g, '_')}#${digits(4)}`;
}

/** Whether this is the host's account under a title, which it has while no person plays with it. @param {string} key */
export const isBank = (key) => key === host && /^(Game host$|Host )/.test(players.get(key)?.name ?? '');

/** Whether the player is known to have a visible name. @param {string} key */
export const isNamed = (key) => Boolean(players.get(key)?.name);

/** The other players whose names look like this one's. @param {string} key */
const namesakesOf = (key) =>
  [...players]
    .filter(([other, { skeleton: look }]) => other !== key && isNamed(other) && look === players.get(key)?.skeleton)
    .map(([other]) => other);

/** Whether another player's name looks like this one's. @param {string} key */
export const hasNamesake = (key) => isNamed(key) && namesakesOf(key).length > 0;

/**
 * Finds the player whom a typed name or label means. `key` is `null` unless there is no doubt, and `similar` then has
 * the players with a name like it.
 *
 * @param {string} typed
 * @param {string[]} keys The players to choose from, whose names are cached.
 */
export function lookUp(typed, keys) {
  const fold = (/** @type {string} */ name) => unaccented(visible(name)).toLowerCase();
  const nameOf = (/** @type {string} */ key) => players.get(key)?.name ?? '';
  // Only a key's digits follow the `#` of a label, so a label cannot be taken as a name.
  const labelled = keys.filter((key) => label(key) !== nameOf(key) && fold(label(key)) === fold(typed));
  const similar = labelled.length
    ? labelled
    : keys.filter((key) => isNamed(key) && skeleton(nameOf(key)) === skeleton(visible(typed)));
  const [first = ''] = similar;
  const isMeant = labelled.length > 0 || (fold(nameOf(first)) === fold(typed) && !/#|^player /.test(fold(typed)));
  return { key: similar.length === 1 && isMeant ? first : null, similar };
}

/** Returns the `count` players whose names were fetched longest ago. @param {string[]} keys @param {number} count */
export function stalest(keys, count) {
  const fetched = (/** @type {string} */ key) => players.get(key)?.fetched ?? 0;
  return [...keys].sort((a, b) => fetched(a) - fetched(b)).slice(0, count);
}

/**
 * Notes that these players are shown, and fetches the names that are not cached.
 *
 * @param {string[]} keys
 * @param {(key: string) => Promise<string>} fetchName
 * @returns {Promise<boolean>} Whether a name has changed.
 */
export function learn(keys, fetchName) {
  for (const key of keys) {
    const known = players.get(key) ?? { name: '', skeleton: '', look: '', fetched: 0 };
    players.delete(key);
    players.set(key, known);
  }
  for (const key of [...players.keys()].slice(0, -MAX_PLAYERS)) players.delete(key);
  return relearn(
    keys.filter((key) => players.get(key)?.fetched === 0),
    fetchName,
  );
}

/**
 * Fetches names, even if they are cached. After an error, the old name stays.
 *
 * @param {string[]} keys
 * @param {(key: string) => Promise<string>} fetchName
 * @returns {Promise<boolean>} Whether a name has changed.
 */
export async function relearn(keys, fetchName) {
  const fetchOne = async (/** @type {string} */ key) => {
    const [chosen, before] = [await fetchName(key), players.get(key)?.name ?? ''];
    remember(key, chosen);
    if (players.get(key)?.name === before) return false;
    // The name may have been handed over, as the bank's account does when the host joins on a page.
    const [holder, ...others] = isNamed(key) ? namesakesOf(key) : [];
    if (holder && !others.length)
      await fetchName(holder).then(
        (name) => remember(holder, name),
        () => {},
      );
    return true;
  };
  const request = (/** @type {string} */ key) => {
    const response =
      pending.get(key) ??
      fetchOne(key)
        .catch(() => false)
        .finally(() => pending.delete(key));
    pending.set(key, response);
    return response;
  };
  let hasChanged = false;
  for (let first = 0; first < keys.length; first += BATCH) {
    const changes = await Promise.all(keys.slice(first, first + BATCH).map(request));
    hasChanged ||= changes.includes(true);
  }
  return hasChanged;
}
