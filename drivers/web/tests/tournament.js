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

/** How long a tap on an offer may take. It leaves time for another within the betting time. */
const OFFER_MS = 10_000;

/** Bets the stake. Where Bold is not offered, it takes the cautious way. @param {Page} page @param {string} way @returns {Promise<void>} */
export async function stake(page, way, attempts = 6) {
  const open = page.locator('#ways [aria-disabled="false"]:visible');
  await open.first().waitFor();
  const offers = [`#way-${way}`, way === 'contrary' ? '#chase-contrary' : '#way-cautious', '#chase-cautious'];
  for (const offer of offers) {
    if (!(await page.locator(offer).isVisible())) continue;
    // At the last come-out, a rival's bet can change the offers before the tap.
    return press(page, offer, { timeout: OFFER_MS }).catch(async (error) => {
      if (error.name !== 'TimeoutError' || attempts === 1) throw error;
      if (await open.count()) await stake(page, way, attempts - 1);
    });
  }
  // They can also change between two of those checks.
  assert.ok(attempts > 1, `the page does not offer the ${way} way`);
  return stake(page, way, attempts - 1);
}

/** Presses Roll until a number of come-outs is decided. @param {Page[]} pages @param {number} played */
export async function playUntil(pages, played) {
  const hurry = (/** @type {number} */ played) => {
    if (document.querySelector(`#goal[data-played="${played}"], #closing`)) return null;
    const go = /** @type {HTMLElement} */ (document.getElementById('go'));
    if (go.dataset.action === 'roll' && go.ariaDisabled === 'false') go.click();
    return document.getElementById('play')?.dataset.round;
  };
  for (let [seen, since] = ['', Date.now()]; ; await sleep(150)) {
    const rounds = await Promise.all(pages.map((page) => page.evaluate(hurry, played)));
    if (rounds.every((round) => round === null)) return;
    if (rounds.join() !== seen) [seen, since] = [rounds.join(), Date.now()];
    assert.ok(Date.now() - since < PATIENCE, `the table is stuck in round ${seen}`);
  }
}

/** Returns the words and figures that the screen shows. It runs in the page. */
export function visibleWords() {
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  /** @param {Element | null} element @returns {boolean} */
  const isClipped = (element) =>
    element !== null && (getComputedStyle(element).clipPath === 'inset(50%)' || isClipped(element.parentElement));
  const words = [];
  while (walker.nextNode()) {
    const { parentElement: parent, textContent: text } = walker.currentNode;
    const isShown = parent?.getClientRects().length && getComputedStyle(parent).visibility === 'visible';
    if (isShown && !isClipped(parent)) words.push(...(text?.match(/\S*[\p{L}\d]\S*/gu) ?? []));
  }
  return words;
}
