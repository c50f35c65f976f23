// @ts-check
/**
 * The sandbox's open table for a visitor who places no bet. `BITCRAPS_SHOTS` names a folder for screenshots.
 */

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFile, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { launch, renderersOf } from './browser.js';
import { PROGRAM } from './network.js';
import { WIDE, arrive, atTable, closePages, press, sees } from './people.js';
import { Site, fits, isOffered, play } from './sandbox.js';
import { SIZES, audit, shoot } from './screens.js';

/** @typedef {import('playwright-core').Page} Page */

/** Longer than the interval between two rolls. */
const STILL_MS = 4000;

/** @type {import('playwright-core').Browser} */
let browser;
/** @type {Site} */
let site;

before(async () => {
  site = await Site.start();
  browser = await launch();
});
afterEach(() => closePages(browser));
after(async () => {
  await browser?.close();
  await site?.close();
});

/** @param {Page} page @param {string} selector @param {string | RegExp} hasText */
const shows = (page, selector, hasText) => page.locator(selector, { hasText }).waitFor();
/** @param {Page} page @param {string} label */
const step = (page, label) => press(page, `#tour button:text-is("${label}")`);
/** The round of the next roll. @param {Page} page */
const roundOf = async (page) => Number(await page.locator('#play').getAttribute('data-round'));

/** Whether each part that only a player needs is visible. @param {Page} page */
const playerParts = (page) =>
  Promise.all(['#purse', '#timer', '#preview', '#go'].map((id) => page.locator(id).isVisible()));

/** The time for which the page and its worker have waited for a CPU, in milliseconds. Only Linux reports it. */
async function starvedMs() {
  let total = 0;
  for (const id of await renderersOf(browser))
    for (const thread of await readdir(`/proc/${id}/task`).catch(() => [])) {
      const read = (/** @type {string} */ file) =>
        readFile(`/proc/${id}/task/${thread}/${file}`, 'utf8').catch(() => '');
      if (Number(thread) === id || (await read('comm')).startsWith('DedicatedWorker'))
        total += Number((await read('schedstat')).split(' ')[1] ?? 0) / 1e6;
    }
  return Math.round(total);
}

/**
 * Asserts that the table shows the next roll in time. Waiting for a busy machine's CPU does not count.
 *
 * @param {Page} page
 * @param {number} limitMs
 * @param {string} [button] A button to click first.
 * @returns {Promise<string>} The measured time.
 */
async function rollsWithin(page, limitMs, button) {
  const before = await starvedMs();
  const elapsed = await page.evaluate(async (button) => {
    const roundOf = (/** @type {string} */ id) => Number(document.getElementById(id)?.dataset.round ?? 0);
    const round = roundOf('play');
    const since = performance.now();
    if (button) /** @type {HTMLElement} */ (document.querySelector(button)).click();
    while (roundOf('dice') < round && performance.now() < since + 60_000)
      await new Promise((resolve) => setTimeout(resolve, 20));
    return Math.round(performance.now() - since);
  }, button);
  const starved = Math.max(0, (await starvedMs()) - before);
  const report = `${elapsed} ms, with ${starved} ms of waiting for a CPU`;
  assert.ok(elapsed < 60_000 && elapsed - starved <= limitMs, report);
  return report;
}

test('untouched, the dice roll; they survive one crash, stop with two, and resume after a restart', async (t) => {
  const page = await arrive(browser, site.tableLink, WIDE);
  await atTable(page);
  t.diagnostic(`first roll: ${await rollsWithin(page, 10_000)}`);
  await shows(page, '#verified', 'Verified');
  await shows(page, '#shares', /Made from the shares/);
  assert.deepEqual(await playerParts(page), [false, false, false, false]);
  await shoot(page, 'show-start');

  await step(page, 'Crash one');
  await shows(page, '#diagnosis', /reports: view \d+ .* because the leader/);
  await sees(page, (await roundOf(page)) + 1);
  await shows(page, '#shares', /^no share[\da-f]{24}Roll \d+Made from the shares of 2, 3,? and 4/);
  await shoot(page, 'show-one-down');

  await step(page, 'Crash two');
  await shows(page, '#diagnosis', 'hears nothing from 1 and 2');
  const round = await roundOf(page);
  await sleep(STILL_MS);
  assert.equal(await roundOf(page), round);
  assert.doesNotMatch(await page.locator('#waits').innerText(), /playing/);
  await shoot(page, 'show-two-down');

  t.diagnostic(`after the restart: ${await rollsWithin(page, 3000, '#tour [data-taken]')}`);
  await step(page, 'Cheat');
  await shows(page, '#conviction', 'Validator 4 signed both');
  await shoot(page, 'show-caught');
});

test('the fourth step verifies a roll even during a pause, and numbers the validators as the panel does', async () => {
  const page = await arrive(browser, site.tableLink, SIZES.small);
  await isOffered(page);
  await press(page, '#break-it');
  await step(page, 'Crash one');
  await sees(page, (await roundOf(page)) + 1);
  await press(page, '#speed-paused');
  await step(page, 'Verify roll');
  await shows(page, '#verdict', 'checks out');
  const lines = await page.locator('#proof-sheet .steps small').allTextContents();
  const lists = lines.flatMap((line) => /validators \((.+)\)|from validators (.+)/.exec(line)?.slice(1).join('') ?? []);
  assert.deepEqual(
    lists.map((list) => list.match(/\d/g)?.sort().join()),
    ['2,3,4', '2,3,4'],
  );
});

test('a phone keeps a cheat’s two votes in view, stops time, and saves a receipt that verifies', async () => {
  const page = await arrive(browser, site.tableLink, SIZES.small);
  await isOffered(page);
  await sees(page, 1);
  await fits(page);
  await shoot(page, 'show-start');
  await press(page, '#break-it');
  await shoot(page, 'show-panel');
  await step(page, 'Crash two');
  await shows(page, '#diagnosis', 'hears nothing');
  await shoot(page, 'show-two-down');
  await step(page, 'Cheat');
  await shows(page, '#diagnosis', 'next change of validators, which removes it');
  await sees(page, await roundOf(page));
  const [first, second] = await page.locator('#conviction mark').allTextContents();
  assert.ok(first && second && first !== second);
  assert.ok(await page.locator('#conviction').evaluate((it) => it.getBoundingClientRect().bottom <= innerHeight));

  await press(page, '#speed-paused');
  await shoot(page, 'show-caught');
  await audit(page, '#panel-sheet');
  const views = await page.locator('#views').textContent();
  await sleep(STILL_MS);
  assert.equal(await page.locator('#views').textContent(), views);
  await press(page, '#speed-slow');
  await shows(page, '#shares', /Next rollShares sent/);
  await shoot(page, 'show-slow');

  // Closing the panel ends a pause.
  await press(page, '#speed-paused');
  await press(page, '#panel-sheet .sheet-close');
  await sees(page, await roundOf(page));
  await press(page, '#verified');
  for (const button of ['#save-receipt', '#save-genesis']) {
    const [download] = await Promise.all([page.waitForEvent('download'), press(page, button)]);
    await download.saveAs(join(site.folder, download.suggestedFilename()));
  }
  const command = page.locator('#verify-command');
  await command.scrollIntoViewIfNeeded();
  await shoot(page, 'show-receipt');
  const [, ...args] = (await command.innerText()).split(' ');
  const { status, stderr } = spawnSync(PROGRAM, args, { cwd: site.folder, env: { HOME: site.folder } });
  assert.equal(status, 0, String(stderr));
});

test('the table does not wait for a seated visitor who crashes a validator, and they can bet again', async () => {
  const page = await site.visit(browser, WIDE);
  await page.locator('#play[data-turn]').waitFor();
  assert.deepEqual(await playerParts(page), [true, true, true, true]);
  await step(page, 'Crash one');
  // The house would throw only after a minute.
  await sees(page, (await roundOf(page)) + 1);
  await play(page);
});

test('the ways on from the sandbox host a tournament, and link to files of the site', async () => {
  const page = await arrive(browser, site.tableLink, WIDE);
  await isOffered(page);
  await press(page, '#further');
  await shows(page, '#further-sheet code', 'bitcraps host friday --buy-in 500 --tournament');
  const links = await page.locator('#further-sheet a').evaluateAll((all) => all.map((a) => a.getAttribute('href')));
  const statuses = links.map(async (link) => (await fetch(new URL(link ?? '', site.tableLink))).status);
  assert.deepEqual(await Promise.all(statuses), [200, 200, 200]);
});
