// @ts-check
/**
 * What people do in a tournament, for tests with a real host.
 *
 * @module
 */

import assert from 'node:assert/strict';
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
  const hurry = (/** @type {{played: number, seen: unknown}} */ { played, seen }) => {
    if (document.querySelector(`#goal[data-played="${played}"], #closing`)) return true;
    const go = /** @type {HTMLElement} */ (document.getElementById('go'));
    if (go.dataset.action === 'roll' && go.ariaDisabled === 'false') go.click();
    const round = document.getElementById('play')?.dataset.round;
    return round !== seen && round;
  };
  // The page does the polling, which is cheaper than a command each time. Each roll has its own timeout.
  const play = async (/** @type {Page} */ page) => {
    for (let /** @type {unknown} */ seen = ''; seen !== true;) {
      const next = await page.waitForFunction(hurry, { played, seen }, { polling: 150, timeout: PATIENCE });
      seen = await next.jsonValue();
    }
  };
  await Promise.all(pages.map(play));
}

/** Waits until a page has checked all the rolls that it shows, without an alarm. @param {Page} page */
export const hasChecked = (page) =>
  page.waitForFunction(() => {
    const rolls = Number(document.getElementById('play')?.dataset.round) - 1;
    return rolls > 0 && document.querySelector(`#standings[data-check="checked"][title*="from ${rolls} roll"]`);
  });

/**
 * Reloads a closing screen. Returns the rounds that the page requests until it has verified all rolls.
 *
 * @param {Page} page
 * @param {string} [rolls] Replaces the verified rolls that a player's page has stored.
 */
export async function reloadClosing(page, rolls) {
  // A stored verdict does not offer the proof.
  const isVerified = () =>
    page.locator('#closing[data-state="complete"] #closing-proof:not([hidden])').waitFor({ state: 'attached' });
  await isVerified();
  await page.addInitScript((rolls) => {
    if (rolls) localStorage.setItem('bitcraps.rolls', rolls);
    // Frames are encrypted, so the requests are read on their way into the module.
    const [{ encode }, rounds] = [TextEncoder.prototype, new Set()];
    Object.assign(window, { rounds });
    TextEncoder.prototype.encode = function (text) {
      if (text?.startsWith('{"ask":"roll"')) rounds.add(JSON.parse(text).round);
      return encode.call(this, text);
    };
  }, rolls);
  await page.reload();
  await isVerified();
  const last = Number(await page.locator('#closing').getAttribute('data-rolls'));
  /** @type {number[]} */
  const rounds = await page.evaluate('[...rounds]');
  // Only a failed request shows that a closed table has no later roll.
  return rounds.filter((round) => round <= last).sort((a, b) => a - b);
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
