// @ts-check
/**
 * The page's address. The secrets of a host link and of a return link leave the address bar as soon as this
 * module has loaded.
 *
 * @module
 */

import { ofTab } from '../ui/stored.js';

const SECRETS = /^(host|key)=/i;

/** Undoes the percent-encoding that browsers, messengers and mail filters add, even repeatedly. @param {string} link */
function unescaped(link) {
  return link.replace(/%(25)+(?=[0-9a-f]{2})/gi, '%').replace(/(%[0-9a-f]{2})+/gi, (run) => {
    try {
      return decodeURIComponent(run);
    } catch {
      return run;
    }
  });
}

/** Splits a link's fragment, and drops the punctuation of the sentence around it. @param {string} link */
function partsOf(link) {
  const parts = unescaped(link)
    .replace(/^[^#]*#/, '')
    .split(/[#&?]/);
  return parts.map((part) => part.trim().replace(/[^\w=]+$/, '')).filter(Boolean);
}

/** Parses the fragment of a link. QR codes may have it in upper case. @param {string} link */
export function parseLink(link) {
  const parts = partsOf(link);
  const joined = parts.map((part) => part.toLowerCase().replace(/[\s>\u00ad\u200b]/g, ''));
  const value = (/** @type {string} */ name) =>
    joined.find((part) => part.startsWith(`${name}=`))?.slice(name.length + 1) ?? null;
  return {
    ticket: parts.find((part) => /ticket\d/i.test(part)) ?? null,
    /** The code of a short link. */
    code: value('code'),
    table: Number(value('table')) || null,
    /** The id of a network that this browser has joined, where one address serves many. */
    game: value('game'),
    /** The secret of a host link. */
    host: value('host'),
    /** The key in a return link. */
    seed: value('key'),
  };
}

const ownParts = () => partsOf(location.hash);

/** Whether the address asks for the TV view. */
export const wantsTv = () => ownParts().includes('tv');

/** Whether the address asks for the list of tables. */
export const wantsLobby = () => ownParts().includes('tables');

/** Adds `tv` to the address or removes it. @param {boolean} isOn */
export function askForTv(isOn) {
  location.hash = [...ownParts().filter((part) => part !== 'tv'), ...(isOn ? ['tv'] : [])].join('&');
}

/** Removes parts of the fragment, and optionally names a table and a network in it. @param {RegExp} pattern @param {number | null} [table] @param {string | null} [game] */
export function tidyAddress(pattern, table = null, game = null) {
  const parts = ownParts().filter(
    (part) => !pattern.test(part) && !(table && /^table=/i.test(part)) && !(game && /^game=/i.test(part)),
  );
  if (game) parts.unshift(`game=${game}`);
  if (table) parts.unshift(`table=${table}`);
  history.replaceState(null, '', location.pathname + location.search + (parts.length ? `#${parts.join('&')}` : ''));
}

/** The page's URL without a fragment. */
export const pageUrl = () => new URL(location.pathname, location.href).href;

/** Whether other devices cannot open a link. @param {string} link */
export const isLoopback = (link) => /^(localhost$|127\.|\[::1\])/.test(new URL(link).hostname);

/** The link with which the page was opened. */
export const arrival = parseLink(location.hash);

if (arrival.host) ofTab.set('host', arrival.host);
if (arrival.host !== null || arrival.seed !== null) tidyAddress(SECRETS);
