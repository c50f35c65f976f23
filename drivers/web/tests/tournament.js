// @ts-check
/**
 * What people do in a tournament, for tests with a real host.
 *
 * @module
 */

import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { joinAs } from './network.js';
import { PATIENCE, arrive, press } from './people.js';
import { SIZES } from './screens.js';

/** @typedef {import('playwright-core').Page} Page */

/** Joins, and waits for a seat in the lobby. @param {import('playwright-core').Browser} browser @param {string} link @param {string} name */
export async function enterLobby(browser, link, name) {
  const page = await arrive(browser, 'about:blank', SIZES.small);
  await joinAs(page, link, name);
  await page.locator('#go', { hasText: /You’re in|Everybody’s in/ }).waitFor();
  return page;
}

/** @param {Page} page @param {string} way */
export const stake = (page, way) => press(page, `#way-${way}[aria-disabled="false"]`);

/** Presses Ready and Roll, to save time, until a number of come-outs is decided. @param {Page[]} pages @param {number} played */
export async function playUntil(pages, played) {
  const hurry = (/** @type {number} */ played) => {
    if (document.querySelector(`#goal[data-played="${played}"], #closing`)) return null;
    const go = /** @type {HTMLElement} */ (document.getElementById('go'));
    if (go.textContent.includes('Automatic') && go.ariaDisabled === 'false') go.click();
    return document.getElementById('play')?.dataset.round;
  };
  for (let [seen, since] = ['', Date.now()]; ; await sleep(150)) {
    const rounds = await Promise.all(pages.map((page) => page.evaluate(hurry, played)));
    if (rounds.every((round) => round === null)) return;
    if (rounds.join() !== seen) [seen, since] = [rounds.join(), Date.now()];
    assert.ok(Date.now() - since < PATIENCE, `the table is stuck in round ${seen}`);
  }
}
