// @ts-check
/**
 * The entry script of `sandbox.html`, which has three uses: the room with the tournament, each of the two screens in
 * that room's frames, and with `?table` the open table. Imports are relative to the assembled site, in which this
 * directory is `sandbox/` inside the page.
 *
 * @module
 */

import './isolate.js';
import { byId, h } from '../ui/dom.js';
import { Sheet } from '../ui/sheet.js';
import { Network } from './network.js';
import { showOpenTable } from './open-table.js';
import { Room } from './room.js';
import { connectionOf, showScreen } from './screen.js';
import { rewordPage, words } from './text.js';

// `boot.js` reloads the page until this point is reached.
byId('loading').dataset.started = '';
byId('loading').hidden = true;
rewordPage();

const connection = connectionOf(window);
if (connection) showScreen(connection);
else start(!new URLSearchParams(location.search).has('table'));

/** Starts four validators in a worker. @param {boolean} isTournament */
function start(isTournament) {
  const network = new Network();
  network.addEventListener('failed', (event) => fail(/** @type {CustomEvent} */ (event).detail));
  network.start(isTournament);
  if (isTournament) new Room(network);
  else showOpenTable(network);
}

/** @param {import('./network.js').Failure} why */
function fail({ kind, detail }) {
  const sheet = new Sheet('sandbox-failure', words.failure.title);
  sheet.addEventListener('close', () => location.reload());
  sheet.open(
    h('p', {}, words.failure[kind]),
    h('p', { class: 'quiet' }, detail),
    h('button', { type: 'button', class: 'primary', onclick: () => sheet.close() }, words.startOver),
  );
}
