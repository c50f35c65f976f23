// @ts-check
/** The page's own check of a tournament, against a real host that is honest, or whose file is edited. It passes with any dice. */

import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { launch } from './browser.js';
import { Night, joinAs } from './network.js';
import { PATIENCE, arrive, closePages, press } from './people.js';
import { SIZES, audit, shoot } from './screens.js';
import { enterLobby, hasChecked, playUntil, stake } from './tournament.js';

/** @typedef {import('playwright-core').Page} Page */

/** @type {import('playwright-core').Browser} */
let browser;
before(async () => void (browser = await launch()));
afterEach(() => closePages(browser));
after(() => browser?.close());

/** Starts a tournament. The first player has the dice. @param {import('node:test').TestContext} t @param {number} comeOuts @param {string[]} names */
async function begin(t, comeOuts, ...names) {
  // No timer of the table ends a wait before the test gives up.
  const night = await Night.start([`--tournament=${comeOuts}`], { window_ms: 600_000 });
  t.after(() => night.close());
  const pages = [];
  for (const name of names) pages.push(await enterLobby(browser, night.link, name));
  night.type('start');
  return { night, pages: /** @type {[Page, Page]} */ (pages) };
}

/** The number of come-outs that the host has scored. @param {Night} night @returns {Promise<number>} */
const playedAt = async (night) => (await night.command('game', 'show')).plan.tournament.played;

/** Stops the host after the first come-out, changes its file `nights`, and starts it again. @param {Night} night @param {RegExp} pattern @param {string} replacement */
async function edit(night, pattern, replacement) {
  // A page can score a roll before the host does.
  for (const until = Date.now() + PATIENCE; (await playedAt(night)) < 1; await sleep(100))
    assert.ok(Date.now() < until, 'the host has not scored the come-out');
  await night.stop();
  const file = join(night.folder, 'host', 'nights');
  const text = await readFile(file, 'utf8');
  assert.match(text, pattern);
  await writeFile(file, text.replace(pattern, replacement));
  await night.run(true);
}

/** Bets the stake, and throws the come-out. @param {Page} page The shooter's. */
async function comeOut(page) {
  await page.locator('#way-cautious[aria-disabled="false"]').waitFor();
  const round = await page.locator('#play').getAttribute('data-round');
  await stake(page, 'cautious');
  const hurry = (/** @type {string | null} */ round) => {
    if (document.getElementById('play')?.dataset.round !== round) return true;
    /** @type {HTMLElement | null} */ (
      document.querySelector('#go[data-action="roll"][aria-disabled="false"]')
    )?.click();
    return false;
  };
  await page.waitForFunction(hurry, round, { polling: 150 });
}

/** @param {Page} page @param {string} hasText */
const alarm = (page, hasText) => page.locator('#score-alarm', { hasText }).waitFor();

test('a page checks the scores, and catches a host that edits one', async (t) => {
  const { night, pages } = await begin(t, 8, 'Ben');
  const [ben] = pages;
  await stake(ben, 'cautious');
  await playUntil([ben], 1);
  await hasChecked(ben);
  const score = await ben.locator('#purse b').innerText();
  await edit(night, /"score":\d+/, '"score":900');
  await ben.reload();
  await alarm(ben, `The host gives Ben a score of 900, but the rolls give a score of ${score}.`);
  assert.equal(await ben.locator('#purse b').innerText(), score);
  await shoot(ben, 'alarm');
  await press(ben, '#score-alarm-hide');
  await ben.locator('#score-alarm').waitFor({ state: 'detached' });
  await press(ben, '#standings[data-check="alarm"]');
  await ben.locator('#standings-sheet .score-alarm', { hasText: 'a score of 900' }).waitFor();
  await shoot(ben, 'alarm-standings');
});

test('a page that was closed meanwhile catches a host that changes the stakes, and a TV learns of it', async (t) => {
  const { night, pages } = await begin(t, 8, 'Ben');
  const [ben] = pages;
  await stake(ben, 'cautious');
  await playUntil([ben], 1);
  await hasChecked(ben);
  const address = ben.url();
  await ben.goto('about:blank');
  await edit(night, /"stakes":\[10,25,50\]/g, '"stakes":[10,25,200]');
  await ben.goto(address);
  const sentence = 'The host has signed two records that differ in the terms.';
  await alarm(ben, sentence);
  await audit(ben);
  const tv = await arrive(browser, `${night.link}&tv`, { width: 1280, height: 720 });
  await alarm(tv, sentence);
  await shoot(tv, 'alarm');
});

test('an offline player’s stake has its roll, so nothing rests on the host’s word', async (t) => {
  const { night, pages } = await begin(t, 1, 'Ben', 'Maya');
  const [ben, maya] = pages;
  await stake(maya, 'cautious');
  // Her page sends Ready once it knows that the bet is final.
  await ben.locator('.seat[data-state="ready"]', { hasText: 'Maya' }).waitFor({ state: 'attached' });
  const address = maya.url();
  await maya.goto('about:blank');
  await ben.locator('.seat[data-state="offline"]', { hasText: 'Maya' }).waitFor({ state: 'attached' });
  await stake(ben, 'contrary');
  await playUntil([ben], 1);
  await maya.goto(address);
  for (const played of [2, 3]) {
    await Promise.all([stake(ben, 'contrary'), stake(maya, 'cautious')]);
    await playUntil(pages, played);
  }
  for (const page of pages) {
    await page.locator('#closing .score-check', { hasText: 'Final scores checked' }).waitFor();
    assert.equal(await page.locator('.score-alarm, #closing-claims').count(), 0);
  }
  const { players } = (await night.command('standings')).tonight;
  assert.deepEqual(
    players.filter((/** @type {any} */ { place }) => place).map((/** @type {any} */ { missed }) => missed),
    [0, 0],
  );
});

test('a page checks a night that has ended in its absence, after the next has begun', async (t) => {
  const { night, pages } = await begin(t, 1, 'Ben', 'Maya');
  const [ben, maya] = pages;
  await Promise.all([stake(ben, 'cautious'), stake(maya, 'contrary')]);
  await playUntil(pages, 1);
  await hasChecked(maya);
  const address = maya.url();
  await maya.goto('about:blank');
  for (const played of [2, 3]) {
    await stake(ben, 'cautious');
    await playUntil([ben], played);
  }
  const verdict = (/** @type {Page} */ page) => page.locator('#closing .score-check', { hasText: 'Final scores' });
  const expected = await verdict(ben).innerText();
  night.type('again');
  await ben.locator('#night-lobby').waitFor();
  await maya.goto(address);
  await maya.locator('#closing[data-kind="missed"]').waitFor();
  assert.equal(await verdict(maya).innerText(), expected);
  await maya.locator('#closing-proof').waitFor();
  await shoot(maya, 'checked-missed');
});

test('a latecomer who arrives during the fourth come-out’s point has a limit of 460', async (t) => {
  // Every third come-out sets no point, and then another night is needed.
  for (let attempt = 1; attempt <= 20; attempt += 1) {
    const { night, pages } = await begin(t, 8, 'Ben');
    const [ben] = pages;
    for (const played of [1, 2, 3]) {
      await stake(ben, 'cautious');
      await playUntil([ben], played);
    }
    await comeOut(ben);
    await night.command('game', 'pause');
    const { point } = await night.command('table', 'show', '1');
    if (point && (await playedAt(night)) === 3) {
      const maya = await arrive(browser, 'about:blank', SIZES.small);
      await night.command('invite', '--group', '--no-approve');
      await joinAs(maya, night.link, 'Maya');
      await maya.locator('#standings[data-check="checked"]').waitFor();
      return maya.locator('#purse[data-limit="460"]', { hasText: '460 score' }).waitFor();
    }
    await ben.context().close();
    await night.stop();
  }
  assert.fail('no night had that point');
});
