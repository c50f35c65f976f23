// @ts-check
/** Waits and times on real nodes: a new network with a silent validator, and a game whose time is ahead. */

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { launch } from './browser.js';
import { Night, ask, freePort, node, start } from './network.js';
import { PHONE, atTable, closePages, go, place, roll, sees, visit } from './people.js';
import { shoot } from './screens.js';

const DAY_MS = 86_400_000;

/** @type {import('playwright-core').Browser} */
let browser;
before(async () => void (browser = await launch()));
afterEach(() => closePages(browser));
after(() => browser?.close());

/** Starts three of a new network's four validators, and returns a link with chips and a data directory. @param {import('node:test').TestContext} t */
async function withSilentValidator(t) {
  const folder = await mkdtemp(join(tmpdir(), 'bitcraps-wait-'));
  const first = join(folder, '0');
  const homes = [first, ...['1', '2', '3'].map((name) => join(folder, name))];
  const cards = await Promise.all(homes.map((home) => ask(home, ['key', 'card'])));
  await ask(first, ['network', 'new', ...cards.flatMap(({ card }) => ['--validator', card])]);
  const [listen, web] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  /** @type {import('./network.js').Running[]} */
  const nodes = [];
  t.after(async () => {
    await Promise.all(nodes.map((running) => running.stop()));
    await rm(folder, { recursive: true, force: true });
  });
  const joining = ['--listen', '127.0.0.1:0', '--genesis', join(first, 'genesis'), '--peers', listen];
  for (const home of homes.slice(0, 3)) {
    const flags = home === first ? ['--listen', listen, '--web', web] : joining;
    nodes.push(await start(node(home, 'node', '--lan', 'off', ...flags), 'ready'));
  }
  await ask(first, ['table', 'open', 'Kitchen', '20000']);
  const { ticket } = await ask(first, ['invite', '--chips', '500', '--table', '1']);
  return { link: `http://${web}/#${ticket}`, home: first };
}

test('the page and the terminal count down the wait for a silent validator, and the roll follows', async (t) => {
  const { link, home } = await withSilentValidator(t);
  const page = await visit(browser, link, PHONE);
  const banner = page.locator('#banner[data-countdown]', { hasText: /wait for a check by .+’s computer/ });
  const seconds = async () => Number((await banner.getAttribute('data-countdown'))?.match(/\d+/));
  const first = await seconds();
  assert.ok(first > 0 && first <= 60, `${first} s`);
  await place(page, 'pass');
  await go(page, 'roll');
  await page.locator('#go', { hasText: 'waiting for the dice' }).waitFor();
  while ((await seconds()) >= first) await page.waitForTimeout(200);
  await shoot(page, 'dice-wait');

  const tmux = (/** @type {string[]} */ ...words) => spawnSync('tmux', ['-S', join(home, 'tmux'), ...words]);
  if (tmux('new', '-d', '-x', '80', '-y', '24', ...node(home, 'play', '1')).error) {
    t.diagnostic('LEFT OUT: the terminal table, which needs tmux');
  } else {
    try {
      // This fails when the page's countdown ends.
      while (!/check by .+ At most \d+ s more/.test(String(tmux('capture-pane', '-p').stdout))) await seconds();
    } finally {
      tmux('kill-server');
    }
  }

  // A proxy in front of the node may not pass the request on.
  let requests = 0;
  await page.route('**/keys', (route) => {
    if (route.request().postDataJSON().type !== 'dice_wait') return route.continue();
    requests += 1;
    return route.fulfill({ status: 404, body: 'not found' });
  });
  await page.locator('#banner:not([data-countdown])', { hasText: 'The roll is late.' }).waitFor();
  await shoot(page, 'dice-late');
  await sees(page, 1);
  await page.locator('#banner').waitFor({ state: 'hidden' });
  assert.equal(requests, 1);
});

test('a page that block time is ahead of follows the plan, and dates rolls by its clock', async (t) => {
  const night = await Night.start();
  t.after(() => night.close());
  const page = await visit(browser, night.link, PHONE);
  await page.addInitScript((lead) => {
    const now = Date.now;
    Date.now = () => now() - lead;
  }, 30 * DAY_MS);
  await page.reload();
  await atTable(page);
  await place(page, 'pass');
  await night.command('game', 'goal', '50');
  await page.locator('#goal', { hasText: '50 rolls left' }).waitFor();
  await roll(page);
  const stored = await page.waitForFunction(() => Object.entries(localStorage).find(([key]) => key.includes('rolls.')));
  const [{ at }] = JSON.parse((await stored.jsonValue())?.[1] ?? '');
  assert.equal(Math.round((Date.now() - at) / DAY_MS), 30);
});
