// @ts-check
/** What a page still offers of a night that has ended, with a real host. The tests pass with any dice. */

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { promisify } from 'node:util';
import { launch } from './browser.js';
import { Night, PROGRAM } from './network.js';
import { PHONE, atTable, button, choose, closePages, go, place, press, roll, visit } from './people.js';
import { audit, shoot } from './screens.js';
import { enterLobby, playUntil, stake } from './tournament.js';

/** @typedef {import('playwright-core').Page} Page */

const COLUMNS = 'period,kind,place,player,key,brought,bought_in,chips,on_table,net,received,score,missed';

/** @type {import('playwright-core').Browser} */
let browser;
before(async () => void (browser = await launch()));
afterEach(() => closePages(browser));
after(() => browser?.close());

/** @param {Page} page @param {string} selector @param {string | RegExp} hasText */
const shows = (page, selector, hasText) => page.locator(selector, { hasText }).waitFor();

/** Taps a button, and returns the path of the file that it saves. @param {Page} page @param {string} selector */
async function saved(page, selector) {
  const [download] = await Promise.all([page.waitForEvent('download'), press(page, selector)]);
  return download.path();
}

/** The lines of a CSV file in which no cell has a comma. @param {string} text */
const linesOf = (text) => text.replaceAll('"', '').trim().split(/\r?\n/);

/** @param {Page} page @param {string} selector */
const savedCsv = async (page, selector) => linesOf(await readFile(await saved(page, selector), 'utf8'));

/** Reloads, and waits until the header's buttons work. @param {Page} page */
async function reload(page) {
  await page.reload();
  await page.locator('#play[data-round], #closing').first().waitFor({ state: 'attached' });
}

/** Closes the topmost sheets. @param {Page} page @param {string[]} ids */
async function close(page, ...ids) {
  for (const id of ids) await page.locator(`#${id} .sheet-close`).click();
}

/** The place, key and score of each row. @param {Page} page @param {string} parent */
const placesIn = (page, parent) =>
  page
    .locator(`${parent} tbody tr`)
    .evaluateAll((rows) => rows.map(({ dataset }) => [dataset.place, dataset.player, dataset.score].join()));

/** Checks that the open history lists a night's rolls, and proves the last. @param {Page} page @param {number} last */
async function checkHistory(page, last) {
  const rows = page.locator('#rolls-sheet li');
  await rows.nth(Math.min(last, 40) - 1).waitFor();
  assert.equal(await rows.first().getAttribute('data-round'), String(last));
  await button(page, `Proof of roll ${last}`).click();
  await shows(page, '#verdict', `Roll ${last} at Kitchen checks out`);
  assert.ok((await readFile(await saved(page, '#save-receipt'))).length > 0);
  await close(page, 'proof-sheet', 'rolls-sheet');
}

/** The number of rolls of the closing screen's night. @param {Page} page */
const rollsOf = async (page) =>
  Number(await page.locator('#closing[data-state="complete"]').getAttribute('data-rolls'));

/** Plays a tournament to its podium. @param {Page} host @param {Page} guest */
async function playTournament(host, guest) {
  await go(host, 'start');
  for (const played of [1, 2, 3]) {
    await Promise.all([stake(guest, 'cautious'), stake(host, 'contrary')]);
    await playUntil([guest, host], played);
  }
  for (const page of [host, guest]) await shows(page, '#closing .score-check', 'Final scores checked');
}

/** Opens a tournament's lobby, with Cleo on the host's link and Ben as a guest. @param {import('node:test').TestContext} t */
async function openLobby(t) {
  const night = await Night.start(['--tournament=1'], { window_ms: 600_000 });
  t.after(() => night.close());
  const ben = await enterLobby(browser, night.link, 'Ben');
  const cleo = await enterLobby(browser, night.hostLink, 'Cleo');
  await shows(ben, '#lobby-players', 'Cleo');
  return { night, ben, cleo };
}

test('the rolls, their proofs, the chat and payments by name outlast the table', async (t) => {
  const night = await Night.start([], { window_ms: 0 });
  t.after(() => night.close());
  const maya = await visit(browser, night.link, PHONE);
  await place(maya, 'pass');
  await roll(maya);
  // The sheet must not keep what it shows now.
  await choose(maya, 'Roll history');
  await shows(maya, '#rolls-sheet', 'over 1 roll on');
  await close(maya, 'rolls-sheet');
  await press(maya, '#chat');
  await maya.locator('#say').fill('Good luck');
  await maya.keyboard.press('Enter');
  await shows(maya, '.chat-lines', 'Good luck');
  await close(maya, 'chat-sheet');
  await place(maya, (await night.command('table', 'show', '1')).point ? 'field' : 'pass');
  await roll(maya);
  const ben = await visit(browser, night.link, PHONE, 'Ben');
  // The house plays out whatever is up.
  await night.command('table', 'close', '1');
  const last = await rollsOf(maya);

  for (const amount of ['7', '8']) {
    await choose(maya, 'Roll history');
    await shows(maya, '#rolls-sheet', `over ${last} rolls on`);
    await shoot(maya, 'after-rolls');
    await checkHistory(maya, last);
    await press(maya, '#verified');
    await shows(maya, '#verdict', `Roll ${last} at Kitchen checks out`);
    await close(maya, 'proof-sheet');

    await press(maya, '#chat');
    await shows(maya, '.chat-lines', 'Good luck');
    await shows(maya, '#chat-sheet', 'The table has closed');
    assert.equal(await maya.locator('#say').isVisible(), false);
    await close(maya, 'chat-sheet');

    await press(maya, '#menu');
    await button(maya, 'Roll history').waitFor();
    assert.equal(await button(maya, 'Teach me to play').count(), 0);
    await button(maya, 'Send or receive chips').click();
    await maya.locator('#field-to').fill('Ben');
    await maya.locator('#field-amount').fill(amount);
    await maya.keyboard.press('Enter');
    await shows(maya, '#pay-sheet', `Sent ${amount} chips to Ben.`);
    await reload(maya);
    await rollsOf(maya);
  }
  // This page has not seen the first roll.
  await rollsOf(ben);
  await choose(ben, 'Roll history');
  await checkHistory(ben, last);

  const places = await placesIn(maya, '#closing-standings');
  const csv = await savedCsv(maya, '#closing-csv');
  const figures = await maya.locator('#closing-standings tbody tr').evaluateAll((rows) =>
    rows.map((row) => {
      const { place = '', player, boughtIn, chips, net } = row.dataset;
      const name = row.querySelector('bdi')?.textContent.replace(' (you)', '');
      return `night 1,player,${place},${name},${player},0,${boughtIn},${chips},0,${net},0,,`;
    }),
  );
  assert.deepEqual(csv.slice(0, -1), [COLUMNS, ...figures]);
  assert.equal(figures.length, 2);

  await night.stop();
  await night.run(true);
  await atTable(maya);
  await reload(maya);
  await choose(maya, 'Results of night 1');
  assert.deepEqual(await placesIn(maya, '#previous-sheet'), places);
  assert.deepEqual(await savedCsv(maya, '#previous-csv'), csv);
  assert.equal(await maya.locator('#previous-proof').isVisible(), false);
  await shoot(maya, 'after-previous-night');
  await press(maya, '#previous-rolls');
  await checkHistory(maya, last);
  await close(maya, 'previous-sheet');
  await choose(maya, 'Teach me to play');
});

test('a tournament’s places, rolls and proof outlast a rematch, a reload and a restart', async (t) => {
  const { night, ben, cleo } = await openLobby(t);
  await playTournament(cleo, ben);
  const [last, places] = [await rollsOf(ben), await placesIn(ben, '#closing-standings')];
  const proof = await readFile(await saved(ben, '#closing-proof'));
  await shoot(ben, 'after-podium');
  await choose(ben, 'Roll history');
  await checkHistory(ben, last);

  const checkResults = async () => {
    await choose(ben, 'Results of night 1');
    assert.deepEqual(await placesIn(ben, '#previous-sheet'), places);
    assert.deepEqual(await readFile(await saved(ben, '#previous-proof[data-ready]')), proof);
    await shows(ben, '#previous-sheet .score-check', 'Final scores checked');
    await shoot(ben, 'after-previous-tournament');
    await audit(ben);
    await press(ben, '#previous-rolls');
    await checkHistory(ben, last);
    await close(ben, 'previous-sheet');
  };
  await press(cleo, '#closing-again');
  await ben.waitForURL(/table=2/);
  await checkResults();
  await reload(ben);
  await checkResults();

  // Nobody has played in the second night, so the third does not displace the first.
  await night.command('table', 'close', '2');
  await ben.locator('#closing[data-night="2"]').waitFor();
  await night.stop();
  await night.run(true);
  await ben.waitForURL(/table=3/);
  await checkResults();
  await reload(ben);
  await checkResults();
});

test('a page that was closed before the end gets the tournament’s places and proof', async (t) => {
  const { night, ben, cleo } = await openLobby(t);
  const dev = await enterLobby(browser, night.link, 'Dev');
  await go(cleo, 'start');
  await Promise.all([stake(ben, 'cautious'), stake(cleo, 'contrary'), stake(dev, 'cautious')]);
  await playUntil([ben, cleo, dev], 1);
  const address = dev.url();
  await dev.goto('about:blank');
  for (const played of [2, 3]) {
    await Promise.all([stake(ben, 'cautious'), stake(cleo, 'contrary')]);
    await playUntil([ben, cleo], played);
  }
  await shows(ben, '#closing .score-check', 'Final scores checked');
  const [last, places] = [await rollsOf(ben), await placesIn(ben, '#closing-standings')];
  await press(cleo, '#closing-again');
  await ben.waitForURL(/table=2/);

  await dev.goto(address);
  await shows(dev, '#closing[data-kind="missed"] .score-check', 'Final scores checked');
  await reload(dev);
  await choose(dev, 'Results of night 1');
  await saved(dev, '#previous-proof[data-ready]');
  assert.deepEqual(await placesIn(dev, '#previous-sheet'), places);
  await press(dev, '#previous-rolls');
  await dev.locator(`#rolls-sheet [data-round="${last}"]`).waitFor();
  await checkHistory(dev, last);
});

test('a request for a rematch is not confirmed while the host is down', async (t) => {
  const { night, ben, cleo } = await openLobby(t);
  await playTournament(cleo, ben);
  await ben.locator('#closing-rematch').waitFor();
  await night.stop();
  await press(ben, '#closing-rematch');
  await shows(ben, '#closing-rematch:not([aria-disabled])', 'not sent yet');
  await shoot(ben, 'after-unsent');

  // A restart after the close begins the next night.
  await night.run(true);
  await ben.waitForURL(/table=2/);
  await reload(ben);
  await choose(ben, 'Results of night 1');
  await saved(ben, '#previous-proof[data-ready]');
});

test('the page’s CSV file has the players’ rows of the terminal’s', async (t) => {
  const { night, ben, cleo } = await openLobby(t);
  await playTournament(cleo, ben);
  await press(cleo, '#closing-again');
  await ben.waitForURL(/table=2/);
  await shows(ben, '#lobby-throne', '1 win');
  // In a rematch, the players bring chips.
  await playTournament(cleo, ben);
  const words = ['--data-dir', join(night.folder, 'host'), 'standings', '--night', '2', '--csv'];
  const terminal = linesOf((await promisify(execFile)(PROGRAM, words)).stdout);
  const page = await savedCsv(ben, '#closing-csv');
  const players = (/** @type {string[]} */ lines) => lines.filter((line) => !/^night 2,(others|bank),/.test(line));
  assert.equal(page[0], COLUMNS);
  assert.deepEqual(players(page), players(terminal));
});
