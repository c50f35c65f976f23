// @ts-check
/**
 * Requests to the JSON routes of the node that serves the page. Unlike the answers of the page's own
 * node, their responses are not proved.
 *
 * @module
 */

import { joinText } from '../text/join.js';
import { Refused } from './core.js';
import { ROOT, findServer } from './origin.js';

/** Longer than the server's long poll. */
const TIMEOUT_MS = 40_000;
const RETRY_MS = 300;

/** @param {number} ms */
export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** Whether `error` is a refusal with one of these codes. @param {unknown} error @param {string[]} codes */
export const hasCode = (error, ...codes) => error instanceof Refused && codes.includes(error.code);

/** Returns the cause of a refusal, if it has one. @param {unknown} error */
export const causeOf = (error) => (error instanceof Refused ? error.cause : null);

/**
 * Rejects with the API's code, with `unreachable`, or with `unsupported` if the server lacks the route or is not a node.
 *
 * @param {string} path
 * @param {object} body
 * @param {string} [secret] The secret of a host link, or a private network's access token.
 * @returns {Promise<any>}
 */
export async function post(path, body, secret) {
  // A gateway or a static host must not be sent a host link's secret.
  const server = await findServer(ROOT).catch(() => Promise.reject(new Refused('unreachable', joinText.unreachable)));
  if (!server) throw new Refused('unsupported', joinText.standalone);
  const headers = { 'content-type': 'application/json', ...(secret && { authorization: `Bearer ${secret}` }) };
  // Under the page's own referrer policy, browsers may send `Origin: null`, which the server refuses.
  const request = fetch(new URL(path, ROOT), {
    method: 'POST',
    headers,
    body: JSON.stringify(body),
    referrerPolicy: 'same-origin',
    signal: AbortSignal.timeout?.(TIMEOUT_MS),
  });
  const response = await request.catch(() => null);
  if (response && [404, 405].includes(response.status) && response.headers.get('content-type') !== 'application/json') {
    throw new Refused('unsupported', joinText.unsupported);
  }
  const answer = await response?.json().catch(() => undefined);
  if (!response || answer === undefined) throw new Refused('unreachable', joinText.unreachable);
  if (!response.ok) throw new Refused(answer.error?.code, answer.error?.message, answer.error?.cause);
  return answer;
}

/**
 * Repeats a request while its error is temporary.
 *
 * @template T
 * @param {() => Promise<T>} request
 * @param {number} [retries]
 * @returns {Promise<T>}
 */
export async function retry(request, retries = Infinity) {
  for (let attempt = 0; ; attempt += 1) {
    try {
      return await request();
    } catch (error) {
      if (attempt >= retries || !hasCode(error, 'busy', 'unreachable')) throw error;
    }
    await sleep(RETRY_MS);
  }
}
