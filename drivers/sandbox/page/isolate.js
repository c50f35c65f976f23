// @ts-check
/**
 * Keeps the sandbox away from real games at the same origin, and gives the page the sandbox's time. It must be imported
 * first: the page's modules read the storage and the address as they load.
 *
 * @module
 */

import { temporaryStore } from '../node/profile.js';
import { clock } from './clock.js';

/** The fragments that the page itself navigates to. */
const OWN_FRAGMENT = /^#table=\d+(&game=\w+)?$/;

// The session storage may hold the secret of a host link.
for (const name of ['localStorage', 'sessionStorage'])
  Object.defineProperty(globalThis, name, { value: temporaryStore() });

// On real time, the page's node would take paused validators for dead ones, and its countdowns would run on.
performance.now = () => clock.now();
Date.now = () => clock.date();

// A fragment is left over from an earlier network, or belongs to a real game.
history.replaceState(null, '', location.pathname + location.search);
addEventListener('hashchange', (event) => {
  if (OWN_FRAGMENT.test(location.hash)) return;
  event.stopImmediatePropagation();
  history.replaceState(null, '', event.oldURL);
});
