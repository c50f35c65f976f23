// @ts-check
/**
 * The browser's storage, which may be blocked or full. Every name gets the prefix `bitcraps.`.
 *
 * @module
 */

/** The prefix of the current network's names; see `profile.js`. */
let scope = '';

/** @param {string} prefix */
export function setScope(prefix) {
  scope = prefix;
}

/** Wraps a storage that may be blocked or full. `null` removes a value. @param {() => Storage} storage @param {() => string} [prefix] */
const guarded = (storage, prefix = () => '') => ({
  /** @param {string} name */
  get(name) {
    try {
      return storage().getItem(`bitcraps.${prefix()}${name}`);
    } catch {
      return null;
    }
  },
  /** Lists the names that have a value. */
  names() {
    const start = `bitcraps.${prefix()}`;
    try {
      return Object.keys(storage())
        .filter((name) => name.startsWith(start))
        .map((name) => name.slice(start.length));
    } catch {
      return [];
    }
  },
  /** @param {string} name @param {string | null} value @returns {boolean} Whether it was stored. */
  set(name, value) {
    try {
      if (value === null) storage().removeItem(`bitcraps.${prefix()}${name}`);
      else storage().setItem(`bitcraps.${prefix()}${name}`, value);
      return true;
    } catch {
      return false;
    }
  },
});

/** Values that last between visits. */
export const lasting = guarded(() => localStorage);
/** Lasting values that are stored beside the current network's key. */
export const ofGame = guarded(
  () => localStorage,
  () => scope,
);
/** Values of this tab only. */
export const ofTab = guarded(() => sessionStorage);

/** Returns a stored list; an empty one if it is missing or damaged. @param {string} name @returns {any[]} */
export function loadList(name) {
  try {
    const list = JSON.parse(lasting.get(name) ?? '[]');
    return Array.isArray(list) ? list.filter((item) => item && typeof item === 'object') : [];
  } catch {
    return [];
  }
}

/** @param {string} name @param {object[]} list */
export const storeList = (name, list) => lasting.set(name, JSON.stringify(list));
