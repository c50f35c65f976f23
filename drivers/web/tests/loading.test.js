// @ts-check
/** The page on a weak network and in awkward browsers: files that fail or stall, blocked WebSockets, and storage that may not last. */

import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { launchWith } from './browser.js';
import { Night, joinAs } from './network.js';
import { atTable, arrive, button, choose, closePages, hasChips, place, tap } from './people.js';
import { scene } from './scenes.js';
import { SIZES, audit } from './screens.js';
import { serve } from './serve.js';
import { firstFiles, pageFiles } from './source.js';

/** @typedef {import('playwright-core').Page} Page */

/** @type {import('playwright-core').Browser} */
let browser;
/** @type {Awaited<ReturnType<typeof serve>>} */
let fixtures;
/** @type {Promise<Night> | undefined} */
let hosting;

/** A private game whose host keeps no spare keys. */
const host = () =>
  (hosting ??= Night.start().then(async (night) => {
    await night.command('game', 'key-copies', 'off');
    return night;
  }));

before(async () => {
  [browser, fixtures] = await launchWith(serve());
});
afterEach(() => closePages(browser));
after(async () => {
  await browser?.close();
  fixtures?.close();
  await (await hosting)?.close();
});

/** Returns a phone that has not loaded anything yet. It has the fixture node's answers. */
async function phone() {
  const page = await arrive(browser, 'about:blank', SIZES.small);
  await page.addInitScript((answers) => Object.assign(window, { answers }), scene('point'));
  return page;
}

/** @param {Page} page */
const openFixture = (page) => page.goto(`${fixtures.origin}/page/#table=1`, { waitUntil: 'commit' });

/**
 * Spoils the next requests for a file, until `left` is 0.
 *
 * @param {Page} page
 * @param {string} name
 * @param {'fail' | 'stall'} how
 * @param {number} left
 */
async function spoil(page, name, how, left) {
  const fault = { left };
  await page.route(
    (url) => url.pathname.endsWith(`/${name}`),
    (route) => {
      if (fault.left === 0) return route.fallback();
      fault.left -= 1;
      return how === 'fail' ? route.abort('connectionreset') : undefined;
    },
  );
  return fault;
}

/** Waits for the table, with all its styles. @param {Page} page */
async function isComplete(page) {
  await atTable(page);
  await page.waitForFunction(() => {
    try {
      return [...document.querySelectorAll('link')].every(
        ({ rel, sheet }) => rel !== 'stylesheet' || sheet?.cssRules.length,
      );
    } catch {
      // The rules of a style that has failed cannot be read.
      return false;
    }
  });
  await page.locator('#loading').waitFor({ state: 'hidden' });
}

/** @param {Page} page @param {string} name */
async function save(page, name) {
  if (process.env.BITCRAPS_SHOTS) await page.screenshot({ path: `${process.env.BITCRAPS_SHOTS}/loading-${name}.png` });
}

test('the first bet needs no other file, and a player without a spare key is offered the return link', async () => {
  const [night, page, first] = await Promise.all([host(), phone(), firstFiles()]);
  /** @type {(() => void)[]} */
  const held = [];
  const isLater = (/** @type {URL} */ { pathname }) =>
    /\.(js|css|svg|txt|mp4|webm)$/.test(pathname) && !first.has(pathname.slice(1));
  await page.route(isLater, (route) => void held.push(() => void route.continue().catch(() => {})));
  await joinAs(page, night.link, 'Maya');
  await place(page, 'pass');
  assert.ok(held.length > 0);

  for (const release of held) release();
  await page.unroute(isLater);
  await button(page, 'Back up').waitFor();
  await save(page, 'offer');
  await tap(button(page, 'Back up'));
  const link = await page.locator('#return-link').inputValue();
  await audit(page);
  await save(page, 'return-link');
  await button(await arrive(browser, link, SIZES.small), 'Play as Maya with 495 chips').waitFor();
});

for (const [name, how] of /** @type {const} */ ([
  ['boot.js', 'stall'],
  ['main.js', 'fail'],
  ['table/dice.js', 'stall'],
  ['ui/base.css', 'fail'],
  ['felt/felt.css', 'stall'],
])) {
  test(`the page recovers by itself when one request for ${name} ${how}s`, async () => {
    const page = await phone();
    const fault = await spoil(page, name, how, 1);
    await openFixture(page);
    await isComplete(page);
    assert.deepEqual([fault.left, new URL(page.url()).hash], [0, '#table=1']);
  });
}

for (const name of ['table/dice.js', 'ui/base.css']) {
  test(`the page stops retrying ${name}, and offers to try again`, async () => {
    const page = await phone();
    const fault = await spoil(page, name, 'fail', 100);
    await openFixture(page);
    await button(page, 'Try again').waitFor();
    await save(page, name.replace(/.*\./, ''));
    assert.ok(fault.left >= 96, `${100 - fault.left} requests`);
    fault.left = 0;
    await tap(button(page, 'Try again'));
    await isComplete(page);
  });
}

test('an old browser is told so, and may try anyway', async () => {
  const [night, page] = await Promise.all([host(), phone()]);
  await page.addInitScript(() => void (CSS.supports = (/** @type {string} */ feature) => !feature.includes(':has')));
  await page.goto(night.link);
  await page.locator('#join-go:enabled').waitFor({ state: 'attached' });
  await page.getByRole('heading', { name: 'This browser is too old' }).waitFor();
  await save(page, 'too-old');
  await page.keyboard.press('Enter');
  await button(page, 'Join with 500 chips').waitFor();
  await page.reload();
  await button(page, 'Join with 500 chips').waitFor();
});

test('a later part is retried, and a tap before it has loaded counts', async () => {
  const page = await phone();
  const faults = [await spoil(page, 'social/chat.js', 'fail', 1), await spoil(page, 'social/proof.js', 'stall', 1)];
  await openFixture(page);
  await page.locator('#bar', { hasText: 'Loading' }).waitFor();
  await tap(page.locator('#chat'));
  await page.locator('#chat-sheet[open]').waitFor();
  assert.deepEqual([faults, await page.locator('#bar').count()], [[{ left: 0 }, { left: 0 }], 0]);
});

test('a later part whose import fails offers a reload, but not without a server', async () => {
  const page = await phone();
  const fault = await spoil(page, 'social/book.js', 'fail', 100);
  await openFixture(page);
  await button(page, 'Try again').waitFor();
  await save(page, 'part');
  await audit(page);
  await page.context().setOffline(true);
  await tap(button(page, 'Try again'));
  await page.locator('#bar', { hasText: 'No answer' }).waitFor();
  await page.context().setOffline(false);
  fault.left = 0;
  await Promise.all([page.waitForEvent('load'), tap(button(page, 'Try again'))]);
  await choose(page, 'Roll history');
});

test('all modules load in the background', async () => {
  const page = await phone();
  await openFixture(page);
  const modules = [...(await pageFiles()).keys()].filter((name) => name.endsWith('.js'));
  await page.waitForFunction(
    (modules) => modules.every((name) => performance.getEntriesByName(new URL(name, location.href).href).length),
    modules,
    { polling: 200 },
  );
});

test('the module and the network’s details are retried, and the typed name stays', async () => {
  const [night, page] = await Promise.all([host(), phone()]);
  const [details, module] = [
    await spoil(page, 'network.json', 'stall', 1),
    await spoil(page, 'node.wasm', 'fail', 100),
  ];
  await page.goto(night.link);
  await page.locator('#join-name').fill('Ben');
  await page.locator('#join-error', { hasText: 'didn’t load' }).waitFor();
  await save(page, 'module');
  module.left = 1;
  await tap(button(page, 'Try again'));
  await button(page, 'Join with 500 chips').waitFor();
  assert.deepEqual([details.left, module.left, await page.locator('#join-name').inputValue()], [0, 0, 'Ben']);
});

/** Lets only the first WebSockets of each document open. The others stay pending. @param {Page} page @param {number} limit */
const limitSockets = (page, limit) =>
  page.addInitScript((limit) => {
    window.WebSocket = new Proxy(WebSocket, {
      construct: (Real, [url, protocols]) => (limit-- > 0 ? new Real(url, protocols) : { close() {} }),
    });
  }, limit);

test('a browser that opens only its first WebSocket joins', async () => {
  const [night, page] = await Promise.all([host(), phone()]);
  await limitSockets(page, 1);
  await page.goto(night.link);
  await page.locator('#join-name').fill('Cleo');
  await tap(button(page, 'Join with 500 chips'));
  await hasChips(page, 500);
  await place(page, 'pass');
  await page.locator('.seat', { hasText: /Cleo|You/ }).waitFor();
});

test('a page that has been online does not reload when its WebSockets fail', async () => {
  const [night, page] = await Promise.all([host(), phone()]);
  /** @type {import('playwright-core').WebSocketRoute[]} */
  const sockets = [];
  let isBlocked = false;
  await page.routeWebSocket(
    '**/link',
    (socket) => void (isBlocked ? socket.close() : sockets.push(socket, socket.connectToServer())),
  );
  await page.goto(night.link);
  await page.locator('#join-name').fill('Dana');
  await tap(button(page, 'Join with 500 chips'));
  await hasChips(page, 500);
  const loadedAt = await page.evaluate(() => performance.timeOrigin);
  isBlocked = true;
  await Promise.all(sockets.map((socket) => socket.close()));
  await page.locator('#bar', { hasText: 'Try another browser' }).waitFor();
  assert.equal(await page.evaluate(() => performance.timeOrigin), loadedAt);
});

test('a browser that opens no WebSocket is told so', async () => {
  const [night, page] = await Promise.all([host(), phone()]);
  await limitSockets(page, 0);
  await page.goto(night.link);
  await page.locator('#bar', { hasText: 'Try another browser' }).waitFor();
  await save(page, 'no-socket');
});

test('an app’s built-in browser gets advice before it gets a key', async () => {
  const [night, page] = await Promise.all([host(), phone()]);
  await page.addInitScript(() =>
    Object.defineProperty(navigator, 'userAgent', {
      value: 'Mozilla/5.0 (Linux; Android 14; wv) Chrome/140.0 Mobile Safari/537.36',
    }),
  );
  await page.goto(night.link);
  assert.equal(await page.locator('#browser-link').inputValue(), night.link);
  assert.equal(await page.evaluate(() => localStorage.length), 0);
  await audit(page);
  await save(page, 'embedded');
  await tap(button(page, 'Continue here'));
  await button(page, 'Join with 500 chips').waitFor();
});

test('reloads without a private network’s key do not connect again, but a link with it does', async () => {
  const [night, page] = await Promise.all([host(), phone()]);
  await page.goto(`${night.origin}#table=1`);
  await page.getByText('This game is private').waitFor();
  let sockets = 0;
  page.on('websocket', () => (sockets += 1));
  for (let reloads = 0; reloads < 4; reloads += 1) {
    await page.reload();
    await page.getByText('This game is private').waitFor();
  }
  assert.equal(sockets, 0);
  await page.goto(night.link);
  await button(page, 'Join with 500 chips').waitFor();
});
