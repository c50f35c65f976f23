// @ts-check
/**
 * The advice to leave an app's built-in browser, which has storage of its own and often no way back to a page.
 *
 * @module
 */

import { copyable } from '../ui/device.js';
import { h } from '../ui/dom.js';

const words = {
  why: 'This app’s built-in browser may forget your chips. Choose “Open in browser” in its menu, or copy the link.',
  link: 'Link',
  stay: 'Continue here',
};

/** Resolves if the player wants to stay. @param {import('./welcome.js').Welcome} screen */
export function suggestBrowser(screen) {
  return new Promise((resolve) => {
    const stay = h('button', { id: 'join-here', type: 'button', class: 'bare', onclick: resolve }, words.stay);
    screen.show({ status: words.why, others: [copyable('browser-link', words.link, location.href), stay] });
  });
}
