// @ts-check
/**
 * Shows the progress of the network's start, and then hands this document over to the ordinary page.
 *
 * @module
 */

import { arrival } from '../join/address.js';
import { Welcome } from '../join/welcome.js';
import { load } from '../node/core.js';
import { localRoutes } from '../node/routes.js';
import { words } from './text.js';

/**
 * @param {import('./network.js').Network} network
 * @param {object} options
 * @param {(game: import('../table/game.js').Game) => Promise<void>} options.attach Runs before the page uses its game.
 * @param {HTMLElement[]} [options.notes] For the screen that shows the progress.
 * @param {boolean} [options.isTv]
 */
export function handOver(network, { attach, notes = [], isTv = false }) {
  const screen = new Welcome();
  const stop = (/** @type {unknown} */ error) => network.fail({ kind: 'download', detail: String(error) });
  let isLoading = false;

  function follow() {
    screen.show({ button: words.progress[network.status?.phase ?? 'loading'], notes });
    if (network.status && !isLoading) void loadPage();
    isLoading = network.status !== null;
    if (network.ticket) open(network.ticket);
  }

  /** The page shows the table without a tap. @param {string} ticket */
  function open(ticket) {
    network.removeEventListener('change', follow);
    // The page shows a screen of its own while it connects, except on a TV.
    const observer = new MutationObserver(() => document.querySelectorAll('#entrance').length > 1 && close());
    const close = () => {
      observer.disconnect();
      screen.close();
    };
    observer.observe(document.body, { childList: true });
    Object.assign(arrival, { ticket, table: network.night?.table ?? null });
    history.replaceState(null, '', `#${ticket}${isTv ? '&tv' : ''}`);
    addEventListener('game', (event) => {
      close();
      attach(/** @type {CustomEvent} */ (event).detail).catch(stop);
    });
    import('../main.js').catch(stop);
  }

  localRoutes.push(...network.routes);
  network.addEventListener('change', follow);
  follow();
}

/** Loads the page's largest parts while the key is generated. The page reports its own failures. */
const loadPage = () =>
  Promise.allSettled([
    load(),
    import('../table/screen.js'),
    import('../night/nights.js'),
    import('../tournament/controller.js'),
    import('../menu/menu.js'),
    import('../social/standings.js'),
    import('../table/tv.js'),
  ]);
