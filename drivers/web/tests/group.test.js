// @ts-check
/** A group link in real pages and a real network. */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { launch } from './browser.js';
import { Network } from './network.js';
import { PHONE, WIDE, arrive, visit, wrong } from './people.js';

/** @type {import('playwright-core').Browser} */
let browser;
/** @type {Network} */
let network;

before(async () => {
  [browser, network] = await Promise.all([launch(), Network.start()]);
});
after(async () => {
  await browser?.close();
  await network?.close();
});

/** @param {import('playwright-core').Page} page @param {string} hasText */
const shows = (page, hasText) => page.locator('#group-state', { hasText }).waitFor();

test('one link admits a group once, within its places and with approval', async () => {
  const table = await network.openTable('group');
  const invite = async (/** @type {string[]} */ ...flags) => {
    const { ticket } = await network.command('invite', '--group', '--chips', '500', '--table', String(table), ...flags);
    return network.page(table).replace(/#.*/, `#${ticket}`);
  };
  const link = await invite('--players', '2');
  const [anna, bert] = await Promise.all([visit(browser, link, WIDE), visit(browser, link, PHONE)]);
  await bert.context().close();

  await anna.waitForURL(/#table=/);
  await anna.goto(link);
  await anna.locator('#toast', { hasText: 'Welcome back' }).waitFor();
  await anna.waitForURL(/#table=/);
  await anna.reload();
  await anna.locator('#purse', { hasText: /^500 chips/ }).waitFor();
  await anna.context().close();

  const carl = await arrive(browser, link, PHONE);
  await shows(carl, 'This game is full');

  assert.equal(await invite('--players', '2', '--approve', '--expires', '1h'), link);
  await carl.reload();
  await shows(carl, 'Waiting for the host');
  await carl.locator('#own-name').fill('Carl');
  await carl.keyboard.press('Enter');
  await carl.locator('#own-name').waitFor({ state: 'hidden' });
  await carl.reload();
  await shows(carl, 'Waiting for the host');
  await network.command('game', 'admit', 'Carl');
  await carl.locator('#purse', { hasText: /^500 chips/ }).waitFor();
  await carl.locator('#group').waitFor({ state: 'hidden' });
  await carl.context().close();

  await network.command('game', 'revoke');
  const dora = await arrive(browser, link, WIDE);
  await shows(dora, 'revoked');
  await dora.context().close();
  assert.deepEqual(wrong, []);
});
