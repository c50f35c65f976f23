// @ts-check
/**
 * Serves the sandbox as a static host does, and plays in it.
 *
 * @module
 */

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { PATIENCE, arrive, hasChips, press, singleTap } from './people.js';
import { centre, drawn, measure } from './screens.js';
import { TYPES } from './serve.js';

/** @typedef {import('playwright-core').Page} Page */

const BASE = '/games/craps/';

/** The output of `drivers/sandbox/site`, on a plain file server under a sub-path. */
export class Site {
  /** The requests so far: a file's name, or the whole path if it is outside the site. @type {string[]} */
  requests = [];
  /** Files that are served differently; `null` is missing. @type {Map<string, Uint8Array | null>} */
  replaced = new Map();
  root = '';
  #server = createServer(async (request, response) => {
    const { pathname } = new URL(request.url ?? '/', this.root);
    const isInside = pathname.startsWith(BASE);
    const name = isInside ? pathname.slice(BASE.length) || 'index.html' : pathname;
    this.requests.push(name);
    const body = this.replaced.has(name)
      ? this.replaced.get(name)
      : isInside && (await this.read(name).catch(() => null));
    if (!body) return void response.writeHead(404).end();
    response
      .writeHead(200, { 'content-type': TYPES[extname(name)] ?? 'text/plain', 'cache-control': 'max-age=600' })
      .end(body);
  });

  /** @param {string} folder */
  constructor(folder) {
    this.folder = folder;
  }

  static async start() {
    const site = new Site(await mkdtemp(join(tmpdir(), 'bitcraps-site-')));
    await promisify(execFile)('python3', [fileURLToPath(new URL('../../sandbox/site', import.meta.url)), site.folder]);
    await new Promise((resolve) => site.#server.listen(0, '127.0.0.1', () => resolve(null)));
    site.root = `http://127.0.0.1:${/** @type {import('node:net').AddressInfo} */ (site.#server.address()).port}${BASE}`;
    return site;
  }

  get link() {
    return `${this.root}sandbox.html`;
  }

  /** @param {string} name */
  read(name) {
    return readFile(join(this.folder, name));
  }

  /** Opens the sandbox in a new profile, and joins. @param {import('playwright-core').Browser} browser @param {{width: number, height: number}} viewport */
  async visit(browser, viewport) {
    return enter(await arrive(browser, this.link, viewport));
  }

  async close() {
    this.#server.close();
    this.#server.closeAllConnections();
    await rm(this.folder, { recursive: true, force: true });
  }
}

/** Waits until the table offers the chips. @param {Page} page */
export const isOffered = (page) => page.locator('#join-go', { hasText: 'Join with 1,000 chips' }).waitFor();

/** Takes the chips and a seat with one tap. @param {Page} page */
export async function enter(page) {
  await isOffered(page);
  await press(page, '#join-go');
  await page.locator('#watching').waitFor({ state: 'detached' });
  await hasChips(page, 1000);
  return page;
}

/**
 * Returns what to press for the next roll, or `true` once a roll has decided a bet on the field. It runs in the page.
 *
 * @param {{round: number}} goal The round for which that bet was placed. This function notes it.
 */
function nextStep(goal) {
  const has = (/** @type {string} */ selector) => document.querySelector(selector) !== null;
  const round = Number(document.getElementById('play')?.dataset.round);
  if (has('[data-tumbling], #play[data-rolling], #felt [data-sent], #verified:is([hidden], [data-bad])')) return false;
  if (round > goal.round) return Number(document.getElementById('dice')?.dataset.round) >= goal.round;
  if (!has('.puck[data-on], [data-bet="pass"][data-up]')) return '#felt [data-bet="pass"]';
  if (!has('[data-bet="field"][data-up]')) return '#felt [data-bet="field"]';
  goal.round = round;
  return (
    has('#go:is([data-action="roll"], [data-action="ready"], [data-action="back"])[aria-disabled="false"]') && '#go'
  );
}

/**
 * Bets on the field, which any dice decide, and plays until the page has verified that roll. It copes with any shooter,
 * and with the table's timers.
 *
 * @param {Page} page
 */
export async function play(page) {
  const hasTouch = await page.evaluate(() => navigator.maxTouchPoints > 0);
  const goal = await page.evaluateHandle(() => ({ round: Infinity }));
  for (const end = Date.now() + 2 * PATIENCE; Date.now() < end; await drawn(page)) {
    const step = await (await page.waitForFunction(nextStep, goal)).jsonValue();
    if (typeof step !== 'string') return;
    // A locator would wait in vain if a timer disabled the button now.
    const point = await centre(page, step);
    await (hasTouch ? singleTap(page, point, () => page.touchscreen.tap(...point)) : page.mouse.click(...point));
  }
  assert.fail(`no roll has settled: ${await page.locator('#notice').textContent()}`);
}

/**
 * Fails if the page scrolls, the strip overlaps anything, or a button or bet is small or off the screen. What lies on
 * the felt depends on the dice and the bots, and is left to `felt.test.js`.
 *
 * @param {Page} page
 */
export async function fits(page) {
  assert.ok(await page.evaluate(() => document.getElementById('strip')?.checkVisibility()));
  const { faults } = await measure(page);
  assert.deepEqual(
    faults.filter((fault) => /strip|scrolls|off screen| is [\d.]+x/.test(fault)),
    [],
  );
}
