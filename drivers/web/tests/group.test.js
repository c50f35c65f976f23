// @ts-check
/** The join screen and the host's tools, on a real `bitcraps host`. */

import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { launchWith } from './browser.js';
import { Night, joinAs } from './network.js';
import { PHONE, WIDE, arrive, atTable, button, choose, closePages, go, hasChips, isUp, tap } from './people.js';
import { audit } from './screens.js';

/** @typedef {import('playwright-core').Page} Page */

/** @type {import('playwright-core').Browser} */
let browser;
/** @type {Night} */
let night;

before(async () => {
  [browser, night] = await launchWith(Night.start());
});
afterEach(() => closePages(browser));
after(async () => {
  await browser?.close();
  await night?.close();
});

/** @param {Page} page @param {string} hasText */
const shows = (page, hasText) => page.locator('#join-state', { hasText }).waitFor();

/** Opens a link in a browser that first runs `script`. @param {string} link @param {string} script */
async function arriveWith(link, script) {
  const page = await arrive(browser, 'about:blank', PHONE);
  await page.addInitScript(script);
  await page.goto(link);
  return page;
}

/** Types a name and asks to join. @param {Page} page @param {string} name */
async function knock(page, name) {
  await page.locator('#join-name').fill(name);
  await button(page, 'Ask to join').click();
  await shows(page, 'Waiting for the host');
}

/** Renews the link with a short lifetime. The chain rejects one that ends before its block. @returns {Promise<unknown>} */
const expireLink = (seconds = 1) =>
  night
    .command('invite', '--group', '--expires', `${seconds}s`)
    .catch((error) => (seconds < 32 ? expireLink(2 * seconds) : Promise.reject(error)));

/** Posts to one of the server's routes from a page. @param {Page} page @param {string} path @param {object} body @param {string} secret */
const status = (page, path, body, secret) =>
  page.evaluate(
    async ({ path, body, secret }) => {
      const headers = { 'content-type': 'application/json', authorization: `Bearer ${secret}` };
      return (await fetch(path, { method: 'POST', headers, body: JSON.stringify(body) })).status;
    },
    { path, body, secret },
  );

test('a name and three taps lead to a first bet, and a returning player is not asked again', async () => {
  const page = await arriveWith(night.link, 'navigator.storage.persist = async () => (window.persisted = true)');
  await button(page, 'Join with 500 chips').waitFor();
  const screen = await page.locator('#entrance').innerText();
  for (const words of [
    'Anna invited you',
    'Kitchen',
    'Craps',
    'play money',
    'can know them in advance',
    'keeps a spare key in case you lose yours, and could use it',
  ])
    assert.ok(screen.includes(words), screen);
  await audit(page);
  await tap(page.locator('#join-go'));
  await page.locator('#join-error', { hasText: 'Type a name' }).waitFor();

  await tap(page.locator('#join-name'));
  await page.keyboard.type('Maya <b>');
  await tap(page.locator('#join-go'));
  await hasChips(page, 500);
  await page.locator('#rail [data-state="arrived"]', { hasText: 'You' }).waitFor();
  await tap(page.locator('#felt [data-bet="field"]'));
  await isUp(page, 'field', 5);
  assert.equal(await page.evaluate('window.persisted'), true);
  assert.equal(new URL(page.url()).hash, '#table=1');

  const friend = await arrive(browser, night.link, WIDE);
  await friend.locator('.welcome-players li', { hasText: 'Maya <b>' }).waitFor();
  await button(friend, 'How to play').click();
  await friend.locator('#rules-sheet .sheet-close').click();
  await friend.locator('#join-name').fill('anna');
  await friend.locator('#join-hint', { hasText: 'in use' }).waitFor();
  await friend.context().close();

  await page.goto(night.link);
  await page.waitForURL(/#table=1$/);
  await hasChips(page, 495);
  await choose(page, 'Invite');
  assert.equal(await page.locator('#invite-link').inputValue(), night.link);
  await page.keyboard.press('Escape');
  await choose(page, 'Leave the table');
  await hasChips(page, 500);
});

test('only a tap claims a voucher, and a second one in the same tab adds its chips', async () => {
  const link = await night.voucher();
  const scanner = await arrive(browser, link, WIDE);
  await button(scanner, 'Join with 500 chips').waitFor();

  const page = await arrive(browser, link, PHONE);
  await joinAs(page, link, 'Vera');
  await hasChips(page, 500);
  await scanner.reload();
  await shows(scanner, 'already used');

  await page.goto(await night.voucher());
  await tap(button(page, 'Take 500 chips'));
  await hasChips(page, 1000);
});

test('a rewritten link works, and the page offers a newer version after a reconnect', async () => {
  const link = `${(await night.voucher()).replace('#', '%23')}.?utm_source=mail`;
  const page = await arrive(browser, night.origin, PHONE);
  /** @type {import('playwright-core').WebSocketRoute | undefined} */
  let socket;
  await page.routeWebSocket('**/link', (route) => void (socket = route).connectToServer());
  let etag = '"old"';
  await page.route(night.origin, (route) =>
    route.request().method() === 'HEAD' ? route.fulfill({ headers: { etag } }) : route.continue(),
  );
  await page.goto(link);
  await joinAs(page, page.url(), 'Remy');
  await hasChips(page, 500);
  etag = '"new"';
  await socket?.close();
  await page.locator('#update[open]').waitFor();
});

test('a browser that blocks WebAssembly says so', async () => {
  const blocked = 'WebAssembly.compile = () => Promise.reject(new WebAssembly.CompileError("refused"))';
  await shows(await arriveWith(night.link, blocked), 'or blocks it');
});

test('a browser without storage is warned first, and keeps its chips through a second link', async () => {
  const blocked =
    'Object.defineProperty(window, "localStorage", { get() { throw new DOMException("denied", "SecurityError"); } })';
  const link = await night.voucher();
  const page = await arriveWith(link, blocked);
  await page.locator('#join-unkept', { hasText: 'cannot save your key' }).waitFor();
  await joinAs(page, link, 'Priya');
  await hasChips(page, 500);
  await page.goto(await night.voucher(100));
  await tap(button(page, 'Play as Priya with 500 chips'));
  await tap(button(page, 'Take 100 chips'));
  await hasChips(page, 600);
});

test('a browser without WebAssembly and a damaged link are told what to do', async () => {
  await shows(await arriveWith(night.link, 'delete globalThis.WebAssembly'), 'Lockdown Mode');
  const page = await arrive(browser, night.link.slice(0, -9), PHONE);
  await shows(page, 'the whole link');
  await audit(page);
});

test('the host admits, declines, pays, mutes, removes, pauses and controls the link, and no guest can', async () => {
  await night.command('invite', '--group', '--players', '2', '--approve');
  const host = await arrive(browser, night.hostLink, WIDE);
  await host.locator('#join-name').fill('Hosty');
  await button(host, 'Join with 500 chips').click();
  await hasChips(host, 500);
  assert.equal(new URL(host.url()).hash, '#table=1');
  await host.reload();

  const carl = await arrive(browser, night.link, PHONE);
  await knock(carl, 'Carl');
  await host.locator('#menu-badge', { hasText: '1' }).waitFor();
  await choose(host, 'Host tools (1 waiting)');
  await audit(host);
  await button(host, 'Decline: Carl').click();
  await shows(carl, 'didn’t let you in');
  await carl.reload();
  await button(carl, 'I’ve played here before').waitFor();
  await button(carl, 'Ask to join').click();
  await shows(carl, 'Waiting for the host');
  await carl.reload();
  await shows(carl, 'Waiting for the host');
  await button(host, 'Let in: Carl').click();
  await hasChips(carl, 500);

  await choose(carl, 'Ask for a re-buy');
  await button(host, 'Decline: Carl').click();
  await carl.locator('#menu').click();
  await button(carl, 'Invite').waitFor();
  assert.equal(await carl.getByRole('button', { name: /Host tools/ }).count(), 0);
  await carl.keyboard.press('Escape');
  await button(host, 'Decline: Carl').waitFor({ state: 'detached' });
  await carl.reload();
  await hasChips(carl, 500);
  await choose(carl, 'Ask for a re-buy');
  await button(host, 'Give 500: Carl').click();
  await hasChips(carl, 1000);

  const secret = night.hostLink.replace(/.*=/, '');
  const { peer } = await night.command('balance', 'Carl');
  assert.equal(await status(carl, '/host/tools', { type: 'pause' }, night.link.replace(/.*#/, '')), 401);
  assert.equal(await status(carl, '/host/state', {}, ''), 401);
  assert.equal(await status(host, '/host/tools', { type: 'transfer', to: peer, amount: 1 }, secret), 400);
  assert.equal(await status(host, '/host/tools', { type: 'rebuy', player: peer }, secret), 409);

  /** Uses a tool, waits for the button that follows it, and returns the game. @param {string} name @param {string} next @param {number} [taps] */
  const use = async (name, next, taps = 1) => {
    for (let tap = 0; tap < taps; tap += 1) await button(host, name).click();
    await button(host, next).waitFor();
    return night.command('game', 'show');
  };
  const carlOnly = [{ peer, called: 'Carl' }];
  assert.deepEqual((await use('Mute: Carl', 'Unmute: Carl')).muted, carlOnly);
  assert.deepEqual((await use('Unmute: Carl', 'Mute: Carl')).muted, []);
  assert.deepEqual((await use('Remove: Carl', 'Let back in: Carl', 2)).removed, carlOnly);
  assert.deepEqual((await use('Let back in: Carl', 'Remove: Carl')).removed, []);
  assert.deepEqual(await host.getByRole('button', { name: /: Hosty$/ }).allTextContents(), ['Add 500']);
  for (let tap = 0; tap < 2; tap += 1) await button(host, 'Add 500: Carl').click();
  await hasChips(carl, 1500);

  await go(carl, 'sit');
  await carl.locator('.seat[data-state="shooter"]').waitFor();
  await night.command('sit', '1');
  for (let tap = 0; tap < 2; tap += 1) await button(host, 'Pass the dice on: Carl').click();
  await host.getByText('The dice have passed on.').waitFor();
  assert.deepEqual((await night.command('game', 'show')).removed, []);
  await go(carl, 'sit');
  await carl.locator('.seat[data-state="betting"]', { hasText: 'You' }).waitFor();
  await night.command('stand', '1');
  assert.equal((await use('Pause', 'Resume')).paused, true);
  assert.equal((await use('Resume', 'Pause')).paused, false);

  const dora = carl;
  await dora.evaluate(() => localStorage.clear());
  await dora.goto(night.link);
  await shows(dora, 'This game is full');
  await button(host, 'Renew').click();
  await host.locator('#link-terms', { hasText: '2 of 2 places' }).waitFor();
  await button(dora, 'Try again').click();
  await button(dora, 'Ask to join').waitFor();
  for (let tap = 0; tap < 2; tap += 1) await button(host, 'Revoke').click();
  await host.locator('#link-terms', { hasText: 'No link' }).waitFor();
  await dora.reload();
  await shows(dora, 'revoked');
  await button(host, 'New link').click();
  const link = night.here(await host.locator('#group-link').inputValue());
  await dora.reload();
  await shows(dora, 'out of date');
  await expireLink();
  await host.locator('#link-terms', { hasText: 'expired' }).waitFor();
  await dora.goto(link);
  await shows(dora, 'expired');
  await button(dora, 'Watch the table').click();
  await atTable(dora);

  for (let tap = 0; tap < 2; tap += 1) await button(host, 'Last hand').click();
  await host.locator('#host-tools', { hasText: 'The table is closing or closed' }).waitFor();
  await night.command('game', 'host-link', '--new');
  await host.locator('#host-tools').waitFor({ state: 'hidden' });
  assert.equal(await status(host, '/host/state', {}, secret), 401);
});
