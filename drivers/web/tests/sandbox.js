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
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { gzipSync } from 'node:zlib';
import { PATIENCE, arrive, hasChips, press, singleTap } from './people.js';
import { centre, drawn, measure } from './screens.js';
import { TYPES } from './serve.js';
import { sizeRatio } from './source.js';

/** @typedef {import('playwright-core').Page} Page */
/** @typedef {import('playwright-core').Frame} Frame */

const BASE = '/games/craps/';
/** The limit on the compressed files that the first bet needs. */
export const FIRST_BET_BYTES = 2_000_000;
/** The button that bets a tournament's stake on Pass. */
export const WAY = '#way-cautious[aria-disabled="false"]';

/** The output of `drivers/sandbox/site`, on a plain file server under a sub-path. */
export class Site {
  /** The requests so far: a file's name, or the whole path if it is outside the site. @type {string[]} */
  requests = [];
  /** Files that are served differently; `null` is missing. @type {Map<string, Uint8Array | null>} */
  replaced = new Map();
  /** Further headers of every file. @type {Record<string, string>} */
  headers = {};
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
      .writeHead(200, {
        'content-type': TYPES[extname(name)] ?? 'text/plain',
        'cache-control': 'max-age=600',
        ...this.headers,
      })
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

  /** The tournament. */
  get link() {
    return `${this.root}sandbox.html`;
  }

  get tableLink() {
    return `${this.link}?table`;
  }

  /** @param {string} name */
  read(name) {
    return readFile(join(this.folder, name));
  }

  /** Opens the open table in a new profile, and joins. @param {import('playwright-core').Browser} browser @param {{width: number, height: number}} viewport */
  async visit(browser, viewport) {
    return enter(await arrive(browser, this.tableLink, viewport));
  }

  async close() {
    this.#server.close();
    this.#server.closeAllConnections();
    await rm(this.folder, { recursive: true, force: true });
  }
}

/** Returns the compressed size of the files that were requested. @param {Site} site */
export async function weigh(site) {
  const names = [...new Set(site.requests)];
  const ratios = new Map([
    ['node.wasm', await sizeRatio(new URL('../built/inputs.txt', import.meta.url))],
    ['sandbox/sandbox.wasm', await sizeRatio(new URL('../../sandbox/built/inputs.txt', import.meta.url))],
  ]);
  const sizeOf = async (/** @type {string} */ name) =>
    gzipSync(await site.read(name), { level: 9 }).length / (ratios.get(name) ?? 1);
  const total = Math.round((await Promise.all(names.map(sizeOf))).reduce((sum, size) => sum + size));
  assert.ok(names.includes('sandbox/sandbox.wasm') && names.includes('node.wasm'), names.join());
  return total;
}

/** Returns one of the tournament's screens. @param {Page} page @param {'phone' | 'tv'} name */
export async function screenOf(page, name) {
  const element = await page.waitForSelector(`#room-${name} iframe`, { state: 'attached' });
  return (await element.contentFrame()) ?? assert.fail(`the ${name} has no page`);
}

/** Waits until a screen shows the result of a roll or of a later one, or the podium. @param {Frame} screen @param {number} round */
export const showsRoll = (screen, round) =>
  screen.waitForFunction(
    (round) => Number(document.getElementById('dice')?.dataset.round) >= round || document.body.matches('.closing'),
    round,
  );

/** Presses the phone's main button if there is one, and returns the latest roll, or `null` at the podium. It runs in the page. @param {string} way */
function pressMain(way) {
  if (document.body.matches('.closing')) return null;
  const buttons = document.querySelectorAll(
    `${way}, :is(#chase-cautious, #chase-contrary, #go[data-action="roll"])[aria-disabled="false"]`,
  );
  /** @type {HTMLElement | undefined} */ ([...buttons].find((button) => button.checkVisibility()))?.click();
  return Number(document.getElementById('dice')?.dataset.round ?? 0);
}

/** Bets and throws promptly, until the podium. @param {Frame} phone @param {(round: number) => unknown} [onRoll] */
export async function playTournament(phone, onRoll) {
  await phone.locator(WAY).waitFor();
  for (let [seen, since] = [0, Date.now()]; ; await sleep(250)) {
    const round = await phone.evaluate(pressMain, WAY);
    if (round === null) return;
    if (round !== seen) {
      [seen, since] = [round, Date.now()];
      await onRoll?.(round);
    }
    assert.ok(Date.now() - since < PATIENCE, `the table is stuck after roll ${seen}`);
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
