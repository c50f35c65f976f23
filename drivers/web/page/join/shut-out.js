// @ts-check
/**
 * Remembers that a private network has shut the page out. Each connection without its key is penalised, so a few
 * reloads would get the player banned.
 *
 * @module
 */

import { KEYLESS_RETRY_MS } from '../node/links.js';
import { lasting } from '../ui/stored.js';
import { arrival } from './address.js';

/** Identifies what the page connects with. Another link may have the key. */
const attempt = () => (arrival.ticket ?? arrival.game ?? '').slice(-16);

/** The time until the page may connect again. */
export function penaltyMs() {
  const [at, refused = ''] = lasting.get('shut-out')?.split(' ') ?? [];
  const left = Number(at) + KEYLESS_RETRY_MS - Date.now();
  return refused === attempt() && left > 0 && left <= KEYLESS_RETRY_MS ? left : 0;
}

/** @param {import('../node/node.js').PageNode} node */
export function watchShutOut(node) {
  const used = attempt();
  lasting.set('shut-out', null);
  addEventListener('pagehide', () => {
    const { lacks_network_key: lacksKey, online, halted } = node.condition;
    if (lacksKey && !online && !halted) lasting.set('shut-out', `${Date.now()} ${used}`);
  });
}
