// @ts-check
/** A tournament's one result, on every screen and in every file, with a real host. The tests pass with any dice. */

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { promisify } from 'node:util';
import { launch } from './browser.js';
import { Night, PROGRAM, ask } from './network.js';
import { arrive, button, choose, closePages, go, press, wrong } from './people.js';
import { shoot } from './screens.js';
import { enterLobby, playUntil, stake } from './tournament.js';

/** @typedef {import('playwright-core').Page} Page */
/** @typedef {{key: string, name: string, place: string, score: string}} Row */

const TV = { width: 960, height: 540 };

/** @type {import('playwright-core').Browser} */
let browser;
before(async () => void (browser = await launch()));
afterEach(() => closePages(browser));
after(() => browser?.close());

/** Opens a tournament's lobby. @param {import('node:test').TestContext} t @param {number} comeOuts */
async function host(t, comeOuts) {
  // No timer of the table ends a wait before the test gives up.
  const night = await Night.start([`--tournament=${comeOuts}`], { window_ms: 600_000 });
  t.after(() => night.close());
  return night;
}

/** Plays these come-outs. The first page bets against the others. @param {Page[]} pages @param {number[]} comeOuts */
async function play(pages, comeOuts) {
  for (const played of comeOuts) {
    await Promise.all(pages.map((page, index) => stake(page, index ? 'cautious' : 'contrary')));
    await playUntil(pages, played);
  }
}

/** Taps a button, and returns the path of the file that it saves. @param {Page} page @param {string} selector */
async function saved(page, selector) {
  const [download] = await Promise.all([page.waitForEvent('download'), press(page, selector)]);
  return download.path();
}

/** Waits for a page's checked and named rows, and returns them. @param {Page} page @param {string} parent */
async function rowsOn(page, parent) {
  await page.locator(`${parent} .score-check`, { hasText: 'Final scores checked' }).waitFor();
  await page.locator(`${parent} tbody`, { hasNotText: 'player ' }).waitFor();
  return page.locator(`${parent} tbody tr`).evaluateAll((rows) =>
    rows.map((row) => ({
      key: row.dataset.player ?? '',
      name: row.querySelector('bdi')?.textContent.replace(' (you)', '') ?? '',
      place: row.dataset.place ?? '',
      score: row.dataset.score ?? '',
      award: row.querySelector('.honour')?.textContent ?? '',
      colour: /colour-\d+/.exec(row.querySelector('.avatar')?.className ?? '')?.[0],
    })),
  );
}

/** The rows of a CSV file in which no cell has a comma, without the balances, which go on changing. @param {string} text */
function rowsIn(text) {
  const [head = [], ...lines] = text
    .replaceAll('"', '')
    .trim()
    .split(/\r?\n/)
    .map((line) => line.split(','));
  return lines
    .map((cells) => Object.fromEntries(cells.map((cell, index) => [head[index], cell])))
    .map((row) => ({ ...row, chips: '' }))
    .filter((/** @type {any} */ { kind, net }) => kind !== 'others' || net !== '0');
}

/** @param {any} row */
const placeOf = ({ key, place, score }) => `${key} ${place ?? ''} ${score}`;

/** Checks a page's two files, and the terminal's, against a screen. @param {Night} night @param {Page} page @param {string} prefix @param {Row[]} rows */
async function checkFiles(night, page, prefix, rows) {
  const csv = rowsIn(await readFile(await saved(page, `#${prefix}-csv`), 'utf8'));
  const words = ['--data-dir', join(night.folder, 'host'), 'standings', '--night', '1', '--csv'];
  assert.deepEqual(rowsIn((await promisify(execFile)(PROGRAM, words)).stdout), csv);
  assert.deepEqual(csv.slice(0, -1).map(placeOf), rows.map(placeOf));

  // This computer knows no game, and has no other file.
  const { holds, shows } = await ask(join(night.folder, 'elsewhere'), [
    'verify',
    await saved(page, `#${prefix}-proof`),
  ]);
  assert.deepEqual([holds, shows.score_check.is_final, shows.network.is_known], [true, true, false]);
  assert.deepEqual(shows.places.map(placeOf), rows.map(placeOf));
  assert.deepEqual(shows.unproved_labels, Object.fromEntries(rows.map(({ key, name }) => [key, name])));
}

test('phones, TV, CSV files and proof agree, also after the winner is forgotten and after a rematch', async (t) => {
  const night = await host(t, 1);
  const ben = await enterLobby(browser, night.link, 'Ben');
  const maya = await enterLobby(browser, night.link, 'Maya');
  const tv = await arrive(browser, `${night.link}&tv`, TV);
  night.type('start');
  await play([ben, maya], [1, 2, 3]);

  const rows = await rowsOn(ben, '#closing');
  assert.deepEqual(rows.map(({ colour }) => colour).sort(), ['colour-0', 'colour-1']);
  assert.ok(rows.every(({ award }) => award));
  for (const page of [maya, tv]) assert.deepEqual(await rowsOn(page, '#closing'), rows);
  await checkFiles(night, ben, 'closing', rows);

  const [winner, other] = rows[0]?.name === 'Ben' ? [ben, maya] : [maya, ben];
  await night.command('game', 'forget', rows[0]?.key ?? '');
  await other.reload();
  // This page has never seen the winner in the chain's standings.
  const lateTv = await arrive(browser, `${night.link}&tv`, TV);
  for (const page of [winner, other, tv, lateTv]) assert.deepEqual(await rowsOn(page, '#closing'), rows);
  await shoot(lateTv, 'results-forgotten');
  await Promise.all([winner, tv, lateTv].map((page) => page.close()));
  // After a reload, the proof's receipts are fetched first.
  await checkFiles(night, other, 'closing', rows);

  night.type('again');
  await other.locator('#night-lobby').waitFor();
  await other.reload();
  await other.locator(`#lobby-players .avatar.${rows[1]?.colour}`).waitFor();
  await choose(other, 'Results of night 1');
  assert.deepEqual(await rowsOn(other, '#previous-sheet'), rows);
  await checkFiles(night, other, 'previous', rows);
  assert.deepEqual(wrong, []);
});

test('a page that returns late in a tournament fetches only the rolls that it has missed', async (t) => {
  const night = await host(t, 2);
  const ben = await enterLobby(browser, night.link, 'Ben');
  const maya = await enterLobby(browser, night.link, 'Maya');
  night.type('start');
  await maya.addInitScript(() => {
    /** @type {number[]} */
    const fetched = [];
    Object.assign(window, { fetched });
    addEventListener('game', (event) => {
      const { company } = /** @type {CustomEvent} */ (event).detail.node;
      const roll = company.roll.bind(company);
      company.roll = (/** @type {number} */ table, /** @type {number} */ round) => {
        fetched.push(round);
        return roll(table, round);
      };
    });
  });
  /** Waits until Maya has checked all rolls. Returns their number, and the rounds that she has fetched. */
  const checked = async () => {
    const rolls = (await night.command('table', 'show', '1')).round - 1;
    await maya.locator(`#standings[data-check="checked"][title*="from ${rolls} roll"]`).waitFor();
    return { rolls, fetched: /** @type {number[]} */ (await maya.evaluate('window.fetched')) };
  };
  await play([ben, maya], [1, 2, 3]);
  const { rolls: seen } = await checked();
  await maya.reload();
  assert.deepEqual((await checked()).fetched, []);

  const address = maya.url();
  await maya.goto('about:blank');
  await play([ben], [4, 5]);
  await maya.goto(address);
  const { rolls, fetched } = await checked();
  // The latest roll comes with the table. The report on her absence reads the same rolls as the check.
  const missed = Array.from({ length: rolls - seen - 1 }, (_, index) => seen + 1 + index);
  assert.deepEqual(new Set(fetched.filter((round) => round !== rolls)), new Set(missed));
});

test('the host’s page says that a player with a stake up is removed only after the roll', async (t) => {
  const night = await host(t, 1);
  const cleo = await enterLobby(browser, night.hostLink, 'Cleo');
  const ben = await enterLobby(browser, night.link, 'Ben');
  await go(cleo, 'start');
  await stake(ben, 'cautious');
  await cleo.locator('.seat[data-state="ready"]', { hasText: 'Ben' }).waitFor({ state: 'attached' });
  await choose(cleo, 'Host tools');
  await button(cleo, 'Remove: Ben').click();
  await cleo.locator('#host-tools .danger').press('Enter');
  await cleo.locator('#host-tools .sheet-note', { hasText: 'Ben has the stake up' }).waitFor();
});
