// @ts-check
/**
 * Fetches the page's files, and finds out whether a node serves them. A gateway or a static host has only the page's files.
 *
 * @module
 */

import { isSandbox } from './routes.js';

/** @typedef {{network: string, name: string, work_bits: number, local_name?: string}} Network A private network's node sends an empty `name`. `local_name` is the node's mDNS name. */

/** The directory of `index.html`. */
export const ROOT = new URL('../', import.meta.url);

/** The time without a byte after which a request is given up. */
const STALL_MS = 6000;
/** The delay before each attempt at a download. */
const ATTEMPTS_MS = [0, 300, 1000];

/** A file could not be fetched. */
export class DownloadError extends Error {}

/** Fetches a file. It retries after a stall or an error of the network or the server, and then rejects. @param {URL} url */
export async function download(url) {
  for (const delay of ATTEMPTS_MS) {
    if (delay) await new Promise((resolve) => setTimeout(resolve, delay));
    const file = await fetchOnce(url).catch(() => null);
    if (file && file.status < 500) return file;
  }
  throw new DownloadError(`${url.pathname} did not load`);
}

/** @param {URL} url */
async function fetchOnce(url) {
  const controller = new AbortController();
  const watch = () => setTimeout(() => controller.abort(), STALL_MS);
  let timer = watch();
  try {
    const { status, body } = await fetch(url, { signal: controller.signal });
    const reader = body?.getReader();
    const chunks = [];
    for (let chunk; (chunk = (await reader?.read())?.value); chunks.push(chunk)) {
      clearTimeout(timer);
      timer = watch();
    }
    clearTimeout(timer);
    return { status, bytes: await new Blob(chunks).arrayBuffer() };
  } finally {
    clearTimeout(timer);
  }
}

function head() {
  // Safari has `AbortSignal.timeout` only from version 16.
  const controller = new AbortController();
  const timer = setTimeout(() => controller.abort(), STALL_MS);
  return fetch(ROOT, { method: 'HEAD', cache: 'no-store', signal: controller.signal })
    .catch(() => null)
    .finally(() => clearTimeout(timer));
}

/** Whether the page's server may be up. A proxy reports that it is down with a status of 500 or more. */
export const isServerUp = async () => ((await head())?.status ?? 500) < 500;

/** Returns the page's ETag, which nodes and gateways compute from all its files. It is empty if there is none, and `null` without a response. */
export async function servedVersion() {
  const response = await head();
  return response?.ok ? (response.headers.get('etag')?.replace(/^W\//, '') ?? '') : null;
}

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
  if (isSandbox()) return null;
  const { bytes } = await download(new URL('network.json', here));
  // Some static hosts respond to every path with the page itself.
  return parseNetwork(new TextDecoder().decode(bytes));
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
