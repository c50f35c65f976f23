// @ts-check
/** Six players at a real `bitcraps host`. `BITCRAPS_ROLLS` sets the number of rolls; `.ci/long night` plays 30. The tests run in order. */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { launch } from './browser.js';
import { Night, joinAs } from './network.js';
import { PATIENCE, arrive, atTable, go, hasChips, landed, place, press, wrong } from './people.js';
import { SIZES } from './screens.js';

/** @typedef {import('playwright-core').Page} Page */

const ROLLS = Number(process.env.BITCRAPS_ROLLS ?? 4);
const NAMES = ['Bert', 'Chloe', 'Dev', 'Eli', 'Farah', 'Maya'];
/** Longer than the interval at which the server pushes a header to an idle page. */
const IDLE_SECONDS = 10;
const MAX_IDLE_BYTES_PER_SECOND = 500;
/** An encrypted ping: frame type, nonce, flags, packet type and authentication tag. */
const PING_BYTES = 1 + 8 + 1 + 1 + 16;

/** @type {import('playwright-core').Browser} */
let browser;
/** @type {Night} */
let night;
/** @type {Page[]} */
let pages;
/** The page with animations, whose traffic is counted. @type {Page} */
let observed;
/** Its HTTP requests and sent frames other than pings, and the bytes that it has received. */
let traffic = { requests: 0, received: 0 };

before(async () => {
  [browser, night] = await Promise.all([launch(), Night.start([], { window_ms: 100 })]);
  pages = await Promise.all(NAMES.map(() => arrive(browser, 'about:blank', SIZES.small)));
  observed = /** @type {Page} */ (pages[0]);
  observed.on('request', () => (traffic.requests += 1));
  observed.on('websocket', (socket) => {
    socket.on('framesent', ({ payload }) => (traffic.requests += Number(payload.length !== PING_BYTES)));
    socket.on('framereceived', ({ payload }) => (traffic.received += payload.length));
  });
  // One at a time: loading six pages at once can exceed the timeout on a busy machine.
  for (const [index, page] of pages.entries()) {
    await joinAs(page, night.link, NAMES[index] ?? '');
    await atTable(page);
    await hasChips(page, 500);
    await press(page, '#skip');
  }
});
after(async () => {
  await browser?.close();
  await night?.close();
  assert.deepEqual(wrong, []);
});

/** Turns on a page's animations, and counts the tumbles of its dice. @param {Page} page */
async function countTumbles(page) {
  await page.emulateMedia({ reducedMotion: 'no-preference' });
  return page.evaluateHandle(() => {
    const tumbles = { count: 0 };
    const { animate } = Element.prototype;
    Element.prototype.animate = function (...rest) {
      if (this.matches('#dice > :first-child')) tumbles.count += 1;
      return animate.apply(this, rest);
    };
    return tumbles;
  });
}

test(`six pages play ${ROLLS} rolls, and each shows every roll`, async () => {
  await Promise.all(pages.map((page) => place(page, 'field')));
  const { seats } = await night.command('table', 'show', '1');
  const keys = await Promise.all(NAMES.map(async (name) => (await night.command('balance', name)).peer));
  assert.deepEqual(seats.map((/** @type {{player: string}} */ { player }) => player).sort(), keys.toSorted());
  const tumbles = await countTumbles(observed);

  /** The dice of each roll, as each page showed them. @type {number[][][]} */
  const shown = [];
  for (let round = 1; round <= ROLLS; round += 1) {
    const { shooter: key, point } = await night.command('table', 'show', '1');
    const shooter = /** @type {Page} */ (pages[keys.indexOf(key)]);
    // Everybody bets on every third roll, so nobody is marked away.
    if (round > 1) await Promise.all(pages.filter((_, index) => index % 3 === round % 3).map((page) => place(page, 'field')));
    if (!point) await place(shooter, 'pass');
    await go(shooter, 'roll');
    shown.push(await Promise.all(pages.map((page) => landed(page, round))));
    assert.equal(await tumbles.evaluate(({ count }) => count), round);
  }
  const { history } = await night.command('table', 'show', '1');
  assert.deepEqual(shown, history.map((/** @type {number[]} */ dice) => pages.map(() => dice)));
});

test('an idle page sends only pings, and receives little', async (context) => {
  assert.ok(traffic.requests > 0 && traffic.received > 0, 'the traffic is not counted');
  await Promise.all(pages.filter((page) => page !== observed).map((page) => page.context().close()));
  // The last roll's requests may come late on a busy machine, but a poll spoils every period.
  for (const end = Date.now() + PATIENCE; ;) {
    traffic = { requests: 0, received: 0 };
    await sleep(IDLE_SECONDS * 1000);
    const summary = `${traffic.requests} requests and ${traffic.received} bytes received in ${IDLE_SECONDS} s`;
    context.diagnostic(summary);
    if (!traffic.requests && traffic.received > 0 && traffic.received < MAX_IDLE_BYTES_PER_SECOND * IDLE_SECONDS) return;
    assert.ok(Date.now() < end, summary);
  }
});
