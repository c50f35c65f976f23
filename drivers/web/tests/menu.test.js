// @ts-check
/** What the menu offers, in a real network: the key's way to other devices, tables of one's own, invitations. */

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { launchWith } from './browser.js';
import { Night, ask, joinAs, node, start } from './network.js';
import { PHONE, WIDE, arrive, atTable, choose, hasChips, place, wrong } from './people.js';
import { audit } from './screens.js';

/** @typedef {import('playwright-core').Page} Page */

/** @type {import('playwright-core').Browser} */
let browser;
/** @type {Night} */
let night;

before(async () => {
  [browser, night] = await launchWith(Night.start(['--public']));
});
after(async () => {
  await browser?.close();
  await night?.close();
});

/** The 24 words as the page shows them. @param {Page} page */
async function wordsOf(page) {
  await choose(page, 'Key and recovery');
  await page.getByText('Your 24 words', { exact: true }).click();
  await page.locator('.phrase').waitFor();
  const words = await page.locator('.phrase li').allTextContents();
  assert.equal(words.length, 24);
  return words.join(' ');
}

/** Plays on with the key from these words. @param {Page} page @param {string} words */
async function restore(page, words) {
  await hasChips(page, 0);
  await choose(page, 'I’ve played here before');
  await page.getByText('Use a return link or 24 words').click();
  await page.locator('#field-secret').fill(words);
  await page.getByRole('button', { name: 'Use this key' }).click();
}

test('a key moves to another browser, to an installed node, and back', async () => {
  const [link, table] = [await night.voucher(), `${night.origin}#table=1`];
  const old = await arrive(browser, link, WIDE);
  await joinAs(old, link, 'Mover');
  const words = await wordsOf(old);
  const [download] = await Promise.all([
    old.waitForEvent('download'),
    old.getByRole('button', { name: 'Save as a file' }).click(),
  ]);
  assert.equal(await readFile(await download.path(), 'utf8'), `${words}\n`);
  await old.context().close();

  const other = await arrive(browser, table, PHONE);
  await restore(other, words.split(' ').slice(1).join(' '));
  await other.locator('#recovery [role="alert"]', { hasText: '23 of 24 words' }).waitFor();
  // As people copy them from paper.
  await other.locator('#field-secret').fill(
    words
      .split(' ')
      .map((word, index) => `${index + 1}. ${word.toUpperCase()}`)
      .join('\n'),
  );
  await other.getByRole('button', { name: 'Use this key' }).click();
  await hasChips(other, 500);
  await place(other, 'pass');
  await other.context().close();

  // As the page says how: import the key, and join with the link.
  const folder = join(night.folder, 'installed');
  await ask(folder, ['key', 'import'], words);
  const installed = await start(
    node(folder, 'join', link, '--light', '--listen', '127.0.0.1:0', '--lan', 'off'),
    'chips',
  );
  assert.equal((await ask(folder, ['balance'])).balance, 495);
  await ask(folder, ['down', '1', 'pass']);
  assert.equal((await ask(folder, ['balance'])).balance, 500);
  await installed.stop();
  const exported = (await ask(folder, ['key', 'export'])).phrase;
  assert.equal(exported, words);

  const back = await arrive(browser, table, WIDE);
  await restore(back, exported);
  await back.locator('#purse', { hasText: '500 chips' }).waitFor();
  await back.context().close();
  assert.deepEqual(wrong, []);
});

test('a player corrects their name, opens a table with limits, invites, pays, funds, draws and closes', async () => {
  const link = await night.voucher();
  const host = await arrive(browser, link, WIDE);
  await joinAs(host, link, 'Dne');
  await atTable(host);
  await host.locator('#menu').click();
  await audit(host);
  await host.locator('#menu-more').click();
  await host.getByRole('button', { name: 'Your name' }).click();
  await host.locator('#field-own-name').fill('Den');
  await host.keyboard.press('Enter');
  await host.locator('#menu-page').waitFor({ state: 'hidden' });
  assert.equal((await night.command('balance', 'Den')).balance, 500);

  await choose(host, 'Your tables');
  await host.getByText('You have no table open.').waitFor();
  for (const [id, value] of Object.entries({ name: 'den <1>', bank: '300', minimum: '2', maximum: '20', time: '1' })) {
    await host.locator(`#field-${id}`).fill(value);
  }
  await host.getByRole('button', { name: 'Open it' }).click();
  await host.locator('#where', { hasText: 'den <1>' }).waitFor();
  await host.locator('#purse', { hasText: '200 chips' }).waitFor();
  const { min, max } = (await night.command('table', 'show', '2')).rules.limits.field;
  assert.deepEqual([min, max], [2, 20]);

  await choose(host, 'Invite');
  const invitation = await host.locator('#invite-link').inputValue();
  await host.keyboard.press('Escape');
  const guest = await arrive(browser, invitation, PHONE);
  await guest.locator('#where', { hasText: 'den <1>' }).waitFor();
  await choose(guest, 'Send or receive chips');
  const address = await guest.locator('#own-address').inputValue();
  await guest.keyboard.press('Escape');
  await choose(host, 'Send or receive chips');
  await host.locator('#field-to').fill(address);
  await host.locator('#field-amount').fill('4000');
  await host.getByRole('button', { name: 'Send', exact: true }).click();
  await host.locator('#pay-sheet [role="alert"]:not(:empty)').waitFor();
  await host.locator('#field-amount').fill('40');
  await host.getByRole('button', { name: 'Send', exact: true }).click();
  await guest.locator('#purse', { hasText: '40 chips' }).waitFor();
  await host.keyboard.press('Escape');
  await choose(guest, 'Send or receive chips');
  await guest.locator('#field-to').fill('den');
  await guest.locator('#field-amount').fill('15');
  await guest.keyboard.press('Enter');
  await host.locator('#purse', { hasText: '175 chips' }).waitFor();
  await guest.context().close();

  await choose(host, 'Your tables');
  const own = host.locator('.owned');
  await own.locator('input').fill('60');
  await own.getByRole('button', { name: 'Add' }).click();
  await own.getByText('den <1> · bank 360').waitFor();
  await own.locator('input').fill('10');
  await own.getByRole('button', { name: 'Draw' }).click();
  await own.getByText('den <1> · bank 350').waitFor();
  await own.getByRole('button', { name: 'Close the table' }).click();
  await host.getByText('You have no table open.').waitFor();
  await host.locator('#purse', { hasText: '475 chips' }).waitFor();
  await host.context().close();
  assert.deepEqual(wrong, []);
});
