// @ts-check
/** People at a table: real pages, each a node of its own, in a real network. */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { launchWith } from './browser.js';
import { Network, Night } from './network.js';
import { PHONE, WIDE, go, hasChips, isUp, place, press, roll, sees, visit, wrong } from './people.js';

/** @type {import('playwright-core').Browser} */
let browser;
/** @type {Network} */
let network;

before(async () => {
  [browser, network] = await launchWith(Network.start());
});
after(async () => {
  await browser?.close();
  await network?.close();
});

test('two friends open links, bet, roll, and get paid', async () => {
  const table = await network.openTable('friends');
  const [anna, bert] = await Promise.all([
    network.link(table).then((link) => visit(browser, link, WIDE, 'Anna')),
    network.link(table).then((link) => visit(browser, link, PHONE, 'Bert')),
  ]);
  // The first tap takes a seat.
  await place(anna, 'pass');
  await bert.locator('[data-bet="pass"] .marker', { hasText: 'A' }).waitFor();

  // One of these three wins, whatever the dice show.
  await press(bert, '#more');
  await press(bert, '#board [data-bet="any7"]');
  await hasChips(bert, 495);
  await press(bert, '#tab-roll');
  for (const bet of ['over7', 'under7']) await press(bert, `#board [data-bet="${bet}"]`);
  await hasChips(bert, 485);
  await press(bert, '#undo');
  await hasChips(bert, 490);
  await press(bert, '#board [data-bet="under7"]');
  await hasChips(bert, 485);
  await go(bert, 'ready');
  await anna.locator('.seat[data-state="ready"]', { hasText: 'Bert' }).waitFor();

  const round = await roll(anna);
  await sees(bert, round);
  const result = await bert.locator('#net', { hasText: /^You (won 10|lost 5)/ }).textContent();
  const balance = result?.includes('won') ? 510 : 495;
  await hasChips(bert, balance);
  await anna.locator('.seat', { hasText: balance > 500 ? /Bert.*\+10/ : /Bert.*−5/ }).waitFor();
  assert.match((await bert.locator('#call').textContent()) ?? '', /Your balance is/);
  await press(bert, '#repeat');
  await hasChips(bert, balance - 15);

  // Closing the page loses nothing.
  await bert.reload();
  await hasChips(bert, balance - 15);
  await sees(bert, round);
  await bert.context().close();

  // Nor does a restart of the node that serves it: bets stand, and the game goes on.
  await network.stop();
  await anna.locator('#banner', { hasText: 'Reconnecting' }).waitFor();
  await network.run();
  await anna.locator('#banner').waitFor({ state: 'hidden' });
  await place(anna, 'field');
  await anna.context().close();
  assert.deepEqual(wrong, []);
});

test('the table is drawn before the WebAssembly arrives, and a round is played by keyboard alone', async () => {
  const table = await network.openTable('keys');
  const page = await visit(browser, await network.link(table), WIDE);
  /** @type {(route: import('playwright-core').Route) => void} */
  let hold = () => {};
  const wasm = new Promise((resolve) => (hold = resolve));
  await page.route('**/node.wasm', hold, { times: 1 });
  await page.reload({ waitUntil: 'commit' });
  const held = /** @type {import('playwright-core').Route} */ (await wasm);
  await page.locator('#cloth').waitFor();
  // The bets stay hidden until the page knows whether the night is a tournament.
  const parts = ['[data-bet="pass"]', '[data-bet="place:6"]', '#dice svg', '#tray .chip'];
  for (const part of parts) {
    await page.locator(part).first().waitFor({ state: 'attached' });
    assert.ok(await page.locator(part).first().isHidden(), part);
  }
  assert.deepEqual(
    [await page.locator('#go b').textContent(), await page.locator('#purse').textContent()],
    ['Connecting…', ''],
  );
  await held.continue();
  await hasChips(page, 500);
  for (const part of parts) await page.locator(part).first().waitFor();

  /** Presses Tab until an element has the focus. @param {string} selector */
  const tabTo = async (selector) => {
    for (let presses = 0; presses < 60; presses += 1) {
      if (await page.evaluate((wanted) => document.activeElement?.matches(wanted), selector)) return;
      await page.keyboard.press('Tab');
    }
    assert.fail(`Tab never reaches ${selector}`);
  };
  await tabTo('[data-bet="pass"]');
  await page.keyboard.press('Enter');
  await isUp(page, 'pass', 5);
  await page.keyboard.press('Delete');
  await hasChips(page, 500);
  await page.keyboard.press('Enter');
  await isUp(page, 'pass', 5);
  await tabTo('#go');
  await page.locator('#go[data-action="roll"][aria-disabled="false"]').waitFor();
  await page.keyboard.press('Enter');
  await page.locator('#call', { hasText: /Dice: .*Your balance is/ }).waitFor({ state: 'attached' });
  await page.context().close();
  assert.deepEqual(wrong, []);
});

/** The point at a night's table, if there is one. @param {Night} night @returns {Promise<number | null>} */
const pointOf = async (night) => (await night.command('table', 'show', '1')).point;

/** Bets the pass line on a come-out, rolls, and returns the roll's number. @param {Night} night @param {import('playwright-core').Page} page */
async function rollOnce(night, page) {
  if (!(await pointOf(night))) await place(page, 'pass');
  await page.locator('#go[data-action="roll"][aria-disabled="false"]').waitFor();
  const round = await page.locator('#play').getAttribute('data-round');
  await go(page, 'roll');
  await page.waitForFunction((round) => document.getElementById('play')?.dataset.round !== round, round);
  return round;
}

/** Rolls until the page has shown a seven-out, and returns that roll's number. @param {Night} night @param {import('playwright-core').Page} page */
async function playLastHand(night, page) {
  // The last roll is shown for a few seconds only, so the page records it.
  await page.evaluate(() =>
    new MutationObserver(() => {
      const [round, call] = [
        document.getElementById('dice')?.dataset.round,
        document.getElementById('stage')?.textContent,
      ];
      if (round && call?.includes('Seven out')) document.body.dataset.sevenOut = round;
    }).observe(document.body, { subtree: true, childList: true }),
  );
  let round = await rollOnce(night, page);
  while ((await page.locator('body').getAttribute('data-seven-out')) !== round) round = await rollOnce(night, page);
  return round;
}

test('the roll that ends the last hand is shown before the table closes', async (t) => {
  const night = await Night.start([], { window_ms: 0 });
  t.after(() => night.close());
  const page = await visit(browser, night.link, PHONE);
  t.after(() => page.context().close());
  while (!(await pointOf(night))) await rollOnce(night, page);
  await night.command('game', 'last-hand');
  await playLastHand(night, page);
  await page.locator('#closing[data-state="complete"]').waitFor();
});

test('the host gets the dice in a practice game without a tap', async (t) => {
  const night = await Night.start(['--bots', '2']);
  t.after(() => night.close());
  const page = await visit(browser, night.hostLink, PHONE);
  t.after(() => page.context().close());
  await page.locator('#play[data-round="1"] .seat[data-state="shooter"]', { hasText: 'You' }).waitFor();
});

test('a night counts down to its goal, and closes', async (t) => {
  const night = await Night.start(['--rolls', '2'], { window_ms: 0 });
  t.after(() => night.close());
  const page = await visit(browser, night.link, PHONE);
  t.after(() => page.context().close());
  await page.locator('#goal strong', { hasText: '2 rolls left' }).waitFor();
  await rollOnce(night, page);
  await page.locator('#goal strong', { hasText: '1 roll left' }).waitFor();

  const rolls = await playLastHand(night, page);
  await page.locator(`#closing[data-kind="final"][data-state="complete"][data-rolls="${rolls}"]`).waitFor();
  const { balance } = await night.command('balance', 'Maya');
  const row = page.locator('#closing-standings tbody tr', { hasText: 'Maya' });
  await row.locator('> :nth-child(4)', { hasText: new RegExp(`^${balance}$`) }).waitFor();
  assert.deepEqual(wrong, []);
});
