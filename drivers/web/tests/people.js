// @ts-check
/**
 * What people do at the page, for tests with real nodes.
 *
 * @module
 */

import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { DOUBLE_TAP_MS, DOUBLE_TAP_PX } from '../page/ui/taps.js';
import { joinAs } from './network.js';

/** @typedef {import('playwright-core').Page} Page */

/** How long a step may take on a busy machine; nothing waits without a reason. */
export const PATIENCE = 60_000;
export const WIDE = { width: 1280, height: 800 };
export const PHONE = { width: 390, height: 844 };

/** Errors on all pages. @type {string[]} */
export const wrong = [];

/**
 * Joins with a link as somebody who was never here, and waits for their 500 chips.
 *
 * @param {import('playwright-core').Browser} browser
 * @param {string} link
 * @param {{width: number, height: number}} viewport
 * @param {string} [name]
 */
export async function visit(browser, link, viewport, name = 'Maya') {
  const page = await arrive(browser, link, viewport);
  await joinAs(page, link, name);
  await atTable(page);
  await hasChips(page, 500);
  return page;
}

/** Opens a link as somebody who was never here. @param {import('playwright-core').Browser} browser @param {string} link @param {{width: number, height: number}} viewport */
export async function arrive(browser, link, viewport) {
  // Without a GPU, animations cost more than everything else. `play.test.js` covers them.
  const context = await browser.newContext({ viewport, hasTouch: viewport.width < 1000, reducedMotion: 'reduce' });
  const page = await context.newPage();
  page.setDefaultTimeout(PATIENCE);
  page.on('pageerror', (error) => wrong.push(error.message));
  page.on('console', (message) => {
    if (message.type() === 'error' && /Content.Security.Policy/i.test(message.text())) wrong.push(message.text());
  });
  await page.goto(link);
  return page;
}

/** Closes all pages, and fails if any has reported an error. @param {import('playwright-core').Browser} browser */
export async function closePages(browser) {
  await Promise.all(browser.contexts().map((context) => context.close()));
  assert.deepEqual(wrong.splice(0), []);
}

/** The button with exactly this name. @param {Page} page @param {string} name */
export const button = (page, name) => page.getByRole('button', { name, exact: true });

/** Waits until the table is drawn from the node's answers. @param {Page} page */
export const atTable = (page) => page.locator('#play[data-round]').waitFor();

/** The chips that are not on the table. @param {Page} page */
export const balance = async (page) =>
  Number((await page.locator('#purse', { hasText: /^[\d,]+ chips/ }).textContent())?.replace(/ chips.*|,/g, ''));

/** Waits for a balance. @param {Page} page @param {number} chips */
export const hasChips = (page, chips) =>
  page.locator('#purse', { hasText: new RegExp(`^${chips.toLocaleString('en')} chips`) }).waitFor();

/** The latest tap on each page. @type {WeakMap<Page, {x: number, y: number, at: number}>} */
const taps = new WeakMap();

/** Makes a tap that the page does not take for the second of a double tap. @param {Page} page @param {[number, number]} point @param {() => Promise<void>} touch */
export async function singleTap(page, [x, y], touch) {
  const last = taps.get(page);
  if (last && Math.hypot(x - last.x, y - last.y) <= DOUBLE_TAP_PX + 2)
    await sleep(Math.max(0, last.at + DOUBLE_TAP_MS + 20 - Date.now()));
  await touch();
  taps.set(page, { x, y, at: Date.now() });
}

/** Taps an element once. @param {import('playwright-core').Locator} target @param {{timeout?: number}} [options] */
export async function tap(target, options) {
  await target.waitFor(options);
  const { x = 0, y = 0, width = 0, height = 0 } = (await target.boundingBox()) ?? {};
  await singleTap(target.page(), [x + width / 2, y + height / 2], () => target.tap(options));
}

/** Taps on a touch screen, and clicks elsewhere. @param {Page} page @param {string} selector @param {{timeout?: number}} [options] */
export async function press(page, selector, options) {
  const isTouch = await page.evaluate(() => navigator.maxTouchPoints > 0);
  const target = page.locator(selector);
  await (isTouch ? tap(target, options) : target.click(options));
}

/** Waits until a bet is final: its chip is there and nothing of it is on its way. @param {Page} page @param {string} bet @param {number} amount */
export const isUp = (page, bet, amount) =>
  page.locator(`#felt [data-bet="${bet}"][data-up="${amount}"]:not([data-sent])`).waitFor({ state: 'attached' });

/** Places the selected chip on the main felt, and waits until it is final. @param {Page} page @param {string} bet @param {number} [total] The stake afterwards. */
export async function place(page, bet, total = 5) {
  await press(page, `#felt [data-bet="${bet}"]`);
  await isUp(page, bet, total);
}

/** Presses the main button as soon as it offers this action. @param {Page} page @param {'start' | 'sit' | 'back' | 'ready' | 'roll' | 'rebuy'} action */
export const go = (page, action) => press(page, `#go[data-action="${action}"][aria-disabled="false"]`);

/** Waits until a page shows the result of a roll, or of a later one. @param {Page} page @param {number} round */
export const sees = (page, round) =>
  page.waitForFunction((round) => Number(document.getElementById('dice')?.dataset.round) >= round, round);

/** Waits until a roll has landed and the next is open. @param {Page} page @param {number} round @returns {Promise<number[]>} The pips on each die. */
export async function landed(page, round) {
  const faces = await page.waitForFunction(
    (round) => {
      const dice = [...document.querySelectorAll(`#play[data-round="${round + 1}"] #dice[data-round="${round}"] .die`)];
      return dice.length > 0 && dice.map((die) => die.querySelectorAll('circle').length);
    },
    round,
    { polling: 100 },
  );
  return /** @type {number[]} */ (await faces.jsonValue());
}

/** Throws the dice, and waits for the result. @param {Page} page @returns {Promise<number>} The number of the roll. */
export async function roll(page) {
  await page.locator('#go[data-action="roll"][aria-disabled="false"]').waitFor();
  const round = Number(await page.locator('#play').getAttribute('data-round'));
  await go(page, 'roll');
  await sees(page, round);
  return round;
}

const UNDER_MORE = ['Your name', 'Key and recovery', 'TV view', 'All tables', 'Your tables', 'About'];

/** Opens a dialog of the menu. @param {Page} page @param {string} entry */
export async function choose(page, entry) {
  await page.locator('#menu').click();
  const menu = page.locator('#menu-sheet[open]');
  // A redraw between the press and the release loses the click.
  if (UNDER_MORE.includes(entry)) {
    do await menu.locator('#menu-more').click();
    while (await menu.getByRole('button', { name: 'More…' }).count());
  }
  do await menu.getByRole('button', { name: entry, exact: true }).click();
  while (await menu.count());
}
