// @ts-check
/**
 * Handles a browser that loads the page's files but opens no WebSocket to their server. Some versions of Safari open
 * none to an IP address, or with iCloud Private Relay only the first.
 *
 * @module
 */

import { ROOT, findServer, servedVersion } from '../node/origin.js';
import { sleep } from '../node/server.js';
import { text } from '../text/format.js';
import { joinText } from '../text/join.js';
import { hideBar, showBar } from '../ui/bar.js';
import { ofGame } from '../ui/stored.js';

/** The time without a WebSocket after which the server is probed, and between the probes. */
const PROBE_MS = 2500;
/** The numbers of successful probes in a row before a reload, and before advice. A server that has just restarted gets one. */
const [RELOAD_PROBES, ADVICE_PROBES] = [2, 4];

let probes = 0;

/** Whether the server responds to everything but WebSockets. */
export const areSocketsBlocked = () => probes > 0;

/** Runs until the node halts. @param {import('../node/node.js').PageNode} node @param {() => void} reload */
export async function watchSockets(node, reload) {
  const genesis = ofGame.get('genesis');
  let wasOnline = node.condition.online;
  node.addEventListener('change', () => (wasOnline ||= node.condition.online));
  while (!node.condition.halted) {
    await sleep(PROBE_MS);
    const isUnopened = () => node.links.unopenedMs(ROOT.href) >= PROBE_MS;
    probes = isUnopened() && (await servedVersion()) !== null && isUnopened() ? probes + 1 : 0;
    if (probes === 0) hideBar(node);
    // The page stays at its address, and so with its key. Only the WebSocket uses the name.
    const name = probes === 1 && (await findServer(ROOT).catch(() => null))?.local_name;
    if (name) node.links.suggest(`${name}:${ROOT.port || 80}`);
    // A first visit takes one WebSocket for the genesis and one to play. Once that is stored, a reload needs only one.
    // A page that has been online had both, and would only lose its pending bets.
    if (probes === RELOAD_PROBES && !wasOnline && ofGame.get('genesis') !== genesis) return reload();
    if (probes === ADVICE_PROBES) showBar(node, joinText.join.noSocket, [text.again, reload]);
  }
  hideBar(node);
}
