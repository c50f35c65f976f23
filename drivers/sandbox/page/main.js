// @ts-check
/**
 * The entry script of `sandbox.html`. It starts four validators in a worker, and then the ordinary page with their
 * ticket. Imports are relative to the assembled site, in which this directory is `sandbox/` inside the page.
 *
 * @module
 */

import './isolate.js';
import { Welcome } from '../join/welcome.js';
import { ROOT, download } from '../node/origin.js';
import { localRoutes } from '../node/routes.js';
import { joinText } from '../text/join.js';
import { byId, h } from '../ui/dom.js';
import { Sheet } from '../ui/sheet.js';
import { Network } from './network.js';
import { Panel } from './panel.js';
import { rewordPage, words } from './text.js';
import { Visitor } from './visitor.js';

// `boot.js` reloads the page until this point is reached.
byId('loading').dataset.started = '';
byId('loading').hidden = true;
rewordPage();

const network = new Network();
const screen = new Welcome();
const failure = new Sheet('sandbox-failure', words.failure.title);
failure.addEventListener('close', () => location.reload());

localRoutes.push(...network.routes);
const panel = new Panel(network);
const visitor = new Visitor(network, () => panel.open());
network.addEventListener('change', showProgress);
network.addEventListener('ticket', (event) => openTable(/** @type {CustomEvent<string>} */ (event).detail));
network.addEventListener('failed', (event) => fail(/** @type {CustomEvent} */ (event).detail));
// The page's own node then comes from the cache, and loads while the key is generated.
network.addEventListener('change', () => download(new URL('node.wasm', ROOT)).catch(() => {}), { once: true });
showProgress();
network.start();

function showProgress() {
  screen.show({
    button: words.progress[network.status?.phase ?? 'loading'],
    notes: [h('p', {}, joinText.join.oneTab)],
  });
}

/** Hands over to the ordinary page, which shows the table without a tap. @param {string} ticket */
function openTable(ticket) {
  network.removeEventListener('change', showProgress);
  const own = byId('entrance');
  const observer = new MutationObserver(() => {
    if (byId('entrance') === own) return;
    observer.disconnect();
    screen.close();
  });
  observer.observe(document.body, { childList: true });
  history.replaceState(null, '', `#${ticket}`);
  const stop = (/** @type {unknown} */ error) => fail({ kind: 'download', detail: String(error) });
  addEventListener('game', (event) => visitor.attach(/** @type {CustomEvent} */ (event).detail).catch(stop));
  import('../main.js').catch(stop);
}

/** @param {import('./network.js').Failure} why */
function fail({ kind, detail }) {
  failure.open(
    h('p', {}, words.failure[kind]),
    h('p', { class: 'quiet' }, detail),
    h('button', { type: 'button', class: 'primary', onclick: () => failure.close() }, words.startOver),
  );
}
