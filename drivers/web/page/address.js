// @ts-check
/**
 * The page's address and the browser's storage. The secrets of a host link and of a return link leave the
 * address bar as soon as this module has loaded.
 *
 * @module
 */

const SECRETS = /^(host|key)=/i;

/** Parses the fragment of a link. QR codes may have it in upper case. @param {string} link */
export function parseLink(link) {
  const parts = link.trim().replace(/^[^#]*#/, '').split(/[#&]/);
  const value = (/** @type {string} */ name) => parts.map((part) => part.toLowerCase()).find((part) => part.startsWith(`${name}=`))?.slice(name.length + 1) ?? null;
  return {
    ticket: parts.find((part) => /ticket\d/i.test(part)) ?? null,
    table: Number(value('table')) || null,
    /** The secret of a host link. */
    host: value('host'),
    /** The key in a return link. */
    seed: value('key'),
  };
}

/** Removes parts of the fragment, and optionally names a table in it. @param {RegExp} pattern @param {number | null} [table] */
export function tidyAddress(pattern, table = null) {
  const parts = location.hash.slice(1).split('&').filter((part) => part && !pattern.test(part) && !(table && /^table=/i.test(part)));
  if (table) parts.unshift(`table=${table}`);
  history.replaceState(null, '', location.pathname + location.search + (parts.length ? `#${parts.join('&')}` : ''));
}

/** Wraps a storage that may be blocked or full. `null` removes a value. @param {() => Storage} storage */
const guarded = (storage) => ({
  /** @param {string} name */
  get(name) {
    try {
      return storage().getItem(`bitcraps.${name}`);
    } catch {
      return null;
    }
  },
  /** @param {string} name @param {string | null} value @returns {boolean} Whether it was stored. */
  set(name, value) {
    try {
      if (value === null) storage().removeItem(`bitcraps.${name}`);
      else storage().setItem(`bitcraps.${name}`, value);
      return true;
    } catch {
      return false;
    }
  },
});

/** Values that last between visits. */
export const lasting = guarded(() => localStorage);
/** Values of this tab only. */
export const ofTab = guarded(() => sessionStorage);

/** The page's URL without a fragment. */
export const pageUrl = () => new URL(location.pathname, location.href).href;

/** Whether other devices cannot open a link. @param {string} link */
export const isLoopback = (link) => /^(localhost$|127\.|\[::1\])/.test(new URL(link).hostname);

/** The link with which the page was opened. */
export const arrival = parseLink(location.hash);

if (arrival.host) ofTab.set('host', arrival.host);
if (arrival.host !== null || arrival.seed !== null) tidyAddress(SECRETS);
