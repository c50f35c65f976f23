// @ts-check
/**
 * Offers a reload when the server has another version of the page. It asks only after a reconnect, because
 * an upgrade restarts the server.
 *
 * @module
 */

import { h } from './dom.js';
import { reloadWithKey } from './keys.js';
import { Sheet } from './sheet.js';
import { text } from './text.js';

/** Returns the page's ETag, which a node computes from all its files, or `null` if it is unknown. */
async function version() {
  const response = await fetch(new URL('.', import.meta.url), { method: 'HEAD', cache: 'no-store' }).catch(() => null);
  return response?.ok ? (response.headers.get('etag')?.replace(/^W\//, '') ?? null) : null;
}

const loaded = version();
/** @type {Sheet | undefined} */
let sheet;

/** @param {import('./node.js').PageNode} node */
export async function watchVersion(node) {
  let [known, wasOnline] = [await loaded, node.condition.online];
  node.addEventListener('change', async () => {
    const hasReconnected = node.condition.online && !wasOnline;
    wasOnline = node.condition.online;
    const served = hasReconnected ? await version() : null;
    const isNew = known && served && served !== known;
    known = served ?? known;
    if (!isNew) return;
    const reload = h('button', { type: 'button', class: 'primary', onclick: () => reloadWithKey(node) }, text.reload);
    (sheet ??= new Sheet('update', text.updateTitle)).open(h('p', {}, text.update), reload);
  });
}
