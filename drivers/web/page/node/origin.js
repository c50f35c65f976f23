// @ts-check
/**
 * Finds out whether a node serves the page. A gateway or a static host has only the page's files.
 *
 * @module
 */

/** @typedef {{network: string, name: string, work_bits: number}} Network */

/** The directory of `index.html`. */
export const ROOT = new URL('../', import.meta.url);

/** @type {Map<string, Promise<Network | null>>} */
const known = new Map();

/**
 * Returns the network of the node at `here`, or `null` if no node is there. Rejects if the server does not say.
 *
 * @param {URL} here The page's directory.
 * @returns {Promise<Network | null>}
 */
export function findServer(here) {
  const answer = known.get(here.href) ?? fetchNetwork(here);
  known.set(here.href, answer);
  answer.catch(() => known.delete(here.href));
  return answer;
}

/** @param {URL} here */
async function fetchNetwork(here) {
  const response = await fetch(new URL('network.json', here));
  if (response.status >= 500) throw new Error(response.statusText);
  // Some static hosts respond to every path with the page itself.
  return parseNetwork(await response.text());
}

/** @param {string | null} text @returns {Network | null} */
export function parseNetwork(text) {
  try {
    const parsed = JSON.parse(text ?? '');
    return typeof parsed.network === 'string' ? parsed : null;
  } catch {
    return null;
  }
}
