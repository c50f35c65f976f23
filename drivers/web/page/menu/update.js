// @ts-check
/**
 * Offers a reload when the server has another version of the page. It asks after a reconnect, because an
 * upgrade restarts a node. It also asks periodically: the page may stay online through other nodes meanwhile,
 * and a static host has no link at all.
 *
 * @module
 */

import { reloadWithKey } from '../join/keys.js';
import { servedVersion } from '../node/origin.js';
import { text } from '../text/format.js';
import { h } from '../ui/dom.js';
import { loadedVersion } from '../ui/later.js';
import { Sheet } from '../ui/sheet.js';

const CHECK_INTERVAL_MS = 10 * 60 * 1000;

/** @type {Sheet | undefined} */
let sheet;

/** @param {import('../node/node.js').PageNode} node */
export async function watchVersion(node) {
  let [known, wasOnline] = [await loadedVersion, node.condition.online];
  const check = async () => {
    const served = await servedVersion();
    const isNew = known && served && served !== known;
    known = served || known;
    if (!isNew) return;
    const reload = h('button', { type: 'button', class: 'primary', onclick: () => reloadWithKey(node) }, text.reload);
    (sheet ??= new Sheet('update', text.updateTitle)).open(h('p', {}, text.update), reload);
  };
  node.addEventListener('change', () => {
    if (node.condition.online && !wasOnline) void check();
    wasOnline = node.condition.online;
  });
  // The player may have stayed on the join screen for long.
  void check();
  setInterval(() => document.hidden || void check(), CHECK_INTERVAL_MS);
}
