// @ts-check
/** Joining a real `bitcraps host` with its short code. */

import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { launch } from './browser.js';
import { Night, joinAs } from './network.js';
import { PHONE, WIDE, arrive, atTable, choose, closePages, hasChips, place, press } from './people.js';
import { SIZES, audit, shoot } from './screens.js';

/** @typedef {import('playwright-core').Page} Page */

/** @type {import('playwright-core').Browser} */
let browser;
/** @type {Night[]} */
const nights = [];

before(async () => {
  browser = await launch();
});
afterEach(() => closePages(browser));
after(async () => {
  await browser?.close();
  for (const night of nights) await night.close();
});

/** @param {string[]} flags */
async function host(flags) {
  const night = await Night.start(flags);
  nights.push(night);
  return night;
}

/** @param {Page} page @param {string} code */
async function enterCode(page, code) {
  await page.locator('#join-code').fill(code);
  await press(page, '#join-code-go');
}

/** @param {Page} page @param {string} hasText */
const refuses = (page, hasText) => page.locator('#join-error', { hasText }).waitFor();

test('a guest types the code of a private game, bets, and returns without it', async () => {
  const night = await host([]);
  const { code } = night.shortCode;
  const page = await arrive(browser, 'about:blank', PHONE);
  let sockets = 0;
  page.on('websocket', () => (sockets += 1));
  await page.goto(night.origin);
  await enterCode(page, 'AAAA-AAAA');
  await refuses(page, 'This code is wrong');
  assert.equal(sockets, 0, 'the node bans a page that connects without the network key');
  await enterCode(page, ` ${code.toLowerCase().replace('-', ' ')} `);
  await page.locator('#join-go:enabled').waitFor();
  await joinAs(page, page.url(), 'Maya');
  await hasChips(page, 500);
  await place(page, 'pass');

  await page.goto(night.origin);
  await hasChips(page, 495);
  await choose(page, 'Invite');
  await page.locator('.short-code', { hasText: code }).waitFor();
});

test('a remote control turns the join screen into the lobby, which survives a reload', async () => {
  const night = await host(['--bots', '6']);
  const { address, code } = night.shortCode;
  const tv = await arrive(browser, night.origin, SIZES.laptop);
  await tv.locator('#join-code').fill(code);
  await tv.keyboard.press('ArrowDown');
  await tv.keyboard.press('Enter');
  await tv.locator('#join-tv').waitFor();
  const visited = [];
  for (const key of ['ArrowDown', 'ArrowUp', 'ArrowUp', 'ArrowUp', 'ArrowDown', 'ArrowRight', 'ArrowDown']) {
    await tv.keyboard.press(key);
    visited.push(await tv.evaluate(() => document.activeElement?.id.replace('join-', '')));
  }
  assert.deepEqual(visited, ['tv', 'return', 'go', 'name', 'go', 'return', 'tv']);
  await audit(tv);
  await shoot(tv, 'join');
  await tv.keyboard.press('Enter');
  const invitation = tv.locator('.tv-lobby #tv-join:has(.qr)', { hasText: `Or open ${address} and type ${code}` });
  await invitation.waitFor();

  await joinAs(await arrive(browser, night.link, PHONE), night.link, 'Maya');
  await tv.locator('#rail', { hasText: 'Maya' }).filter({ hasText: 'bot-6' }).waitFor();
  const colours = () => tv.locator('#rail .avatar').evaluateAll((all) => all.map(({ className }) => className).sort());
  const before = await colours();
  await tv.reload();
  await invitation.waitFor();
  await tv.locator('#rail', { hasText: 'Maya' }).waitFor();
  assert.deepEqual(await colours(), before);
  await audit(tv);
  await shoot(tv, 'lobby');

  const late = await arrive(browser, night.link, SIZES.small);
  await late.locator('#join-go:enabled').waitFor();
  assert.equal(await late.locator('.welcome-players bdi').first().textContent(), 'Maya');
  assert.equal(await late.locator('#join-tv').isVisible(), false);
  await shoot(late, 'join');
});

test('short links open the join screen and the TV view, until the link is replaced', async () => {
  const night = await host(['--public']);
  const { code, qr_link: scanned } = night.shortCode;
  const page = await arrive(browser, scanned.toUpperCase(), PHONE);
  await page.locator('#join-go:enabled').waitFor();
  assert.equal(new URL(page.url()).hash, new URL(night.link).hash);
  await joinAs(page, page.url(), 'Ben');
  await hasChips(page, 500);

  const other = await arrive(browser, `${night.origin}#code=${code}&tv`, WIDE);
  await other.locator('#tv-join .short-code', { hasText: code }).waitFor();

  await night.command('invite', '--group', '--new-link');
  // This browser has been in the network, but has no account.
  await other.goto('about:blank');
  await other.goto(`${night.origin}#code=${code}`);
  await refuses(other, 'out of date');
  await audit(other);
  await press(other, '#join-watch');
  await atTable(other);
  // A member needs no valid code.
  await page.goto(scanned);
  await hasChips(page, 500);
});
