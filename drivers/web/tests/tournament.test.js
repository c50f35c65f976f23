// @ts-check
/** Tournaments with a real host. They pass with any dice. */

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { after, afterEach, before, test } from 'node:test';
import { launch } from './browser.js';
import { Night } from './network.js';
import { PATIENCE, button, choose, closePages, go, press } from './people.js';
import { SIZES, audit, shoot } from './screens.js';
import { enterLobby, hasChecked, playUntil, reloadClosing, stake } from './tournament.js';

/** @typedef {import('playwright-core').Page} Page */

/** @type {import('playwright-core').Browser} */
let browser;
before(async () => void (browser = await launch()));
afterEach(() => closePages(browser));
after(() => browser?.close());

/** @param {string} link @param {string} name */
const enter = (link, name) => enterLobby(browser, link, name);

/** Returns the verified rolls that a page has stored. @param {Page} page */
const storedRolls = (page) => page.evaluate(() => localStorage.getItem('bitcraps.rolls') ?? '');

test('a tournament goes on without a closed and a frozen phone, which return without a step', async (t) => {
  // No timer of the table ends a wait before the test gives up.
  const night = await Night.start(['--tournament=1'], { window_ms: 600_000 });
  t.after(() => night.close());
  const closed = await enter(night.link, 'Maya');
  const [ben, cleo] = [await enter(night.link, 'Ben'), await enter(night.hostLink, 'Cleo')];
  await cleo.locator('#lobby-invitation:has(.qr)', { hasText: night.shortCode.code }).waitFor();
  await shoot(cleo, 'tournament-lobby-host');
  await shoot(ben, 'tournament-lobby');
  await go(cleo, 'start');

  await closed.locator('#play[data-turn] #ways').waitFor();
  const freezer = await ben.context().newCDPSession(ben);
  await freezer.send('Debugger.enable');
  await stake(cleo, 'bold');
  await Promise.all([closed.close(), freezer.send('Debugger.pause')]);
  // Two of three are offline, so the table rests: before the first roll if the host notices both at once, or after it.
  const resume = async () => {
    await cleo.locator('#waits', { hasText: 'Over half of the players are offline.' }).waitFor();
    await cleo.locator('.seat[data-state="offline"]', { hasText: 'Ben' }).waitFor({ state: 'attached' });
    await shoot(cleo, 'tournament-offline');
    await night.command('game', 'resume');
  };
  await Promise.all([resume(), playUntil([cleo], 1)]);

  await freezer.send('Debugger.disable');
  const maya = await closed.context().newPage();
  maya.setDefaultTimeout(PATIENCE);
  await maya.goto(night.link);
  // His seat was freed before the first roll, so his first bet enters him.
  await ben.locator('#news', { hasText: 'You start with 490, because you missed the first stakes.' }).waitFor();
  const ways = { cautious: maya, contrary: ben, bold: cleo };
  const pages = Object.values(ways);
  const earlier = { rolls: '', count: 0 };
  for (const played of [2, 3]) {
    for (const page of pages) await page.locator(played === 3 ? '#stake-need' : '#stake-card').waitFor();
    await hasChecked(ben);
    earlier.rolls = await storedRolls(ben);
    earlier.count = Number(await ben.locator('#play').getAttribute('data-round')) - 1;
    await shoot(ben, `tournament-round-${played}`);
    await Promise.all(Object.entries(ways).map(([way, page]) => stake(page, way)));
    await playUntil(pages, played);
  }

  await cleo.locator('#closing[data-kind="final"]').waitFor();
  const refetched = await reloadClosing(ben, earlier.rolls);
  const length = Number(await ben.locator('#closing').getAttribute('data-rolls'));
  const rounds = Array.from({ length }, (_, index) => index + 1);
  assert.deepEqual(refetched, rounds.slice(earlier.count));
  /** @type {{place: number, score: number, missed: number, player: {peer: string, called: string}}[]} */
  const players = (await night.command('standings')).tonight.players.filter((/** @type {any} */ { place }) => place);
  assert.deepEqual(Object.fromEntries(players.map((row) => [row.player.called, row.missed])), {
    Maya: 10,
    Ben: 10,
    Cleo: 0,
  });
  // The damaged rolls can still be decoded, but give a player's first bets to another key.
  const key = players[0]?.player.peer ?? '';
  assert.deepEqual(await reloadClosing(maya, (await storedRolls(maya)).replace(key, '0'.repeat(key.length))), rounds);
  const [download] = await Promise.all([cleo.waitForEvent('download'), press(cleo, '#closing-csv')]);
  const csv = (await readFile(await download.path(), 'utf8')).replaceAll('"', '');
  for (const { player, place, score, missed } of players) {
    const row = `#closing-standings [data-player="${player.peer}"][data-place="${place}"][data-score="${score}"]`;
    for (const page of pages) await page.locator(row).waitFor();
    assert.match(csv, new RegExp(`,player,${place},${player.called},${player.peer},.*,0,${score},${missed}\\s`));
  }
  for (const page of pages) await page.locator('#closing .score-check', { hasText: 'Final scores checked' }).waitFor();
  // The seats were freed without a bet, so the receipts prove everything.
  assert.equal(await ben.locator('.score-alarm, #closing-claims').count(), 0);
  const [proof] = await Promise.all([ben.waitForEvent('download'), press(ben, '#closing-proof')]);
  assert.equal(proof.suggestedFilename(), 'Kitchen-night-1.night');
  assert.equal((await readFile(await proof.path(), 'latin1')).slice(0, 17), 'bitcraps night 2\n');
  await shoot(ben, 'tournament-closing');
});

test('the host’s page offers a tournament, and says when the link is full', async (t) => {
  const night = await Night.start(['--lobby', '--players', '2']);
  t.after(() => night.close());
  const host = await enter(night.hostLink, 'Cleo');
  await host.locator('#lobby-link', { hasText: '1 of 2 places left' }).waitFor();
  await audit(host);
  for (const viewport of [SIZES.laptop, SIZES.sideways, SIZES.small]) {
    await host.setViewportSize(viewport);
    await shoot(host, 'host-lobby');
  }
  const [guest] = await Promise.all([
    enter(night.link, 'Ben'),
    host.locator('#toast', { hasText: 'All places are taken.' }).waitFor(),
  ]);
  await press(host, '#lobby-tournament');
  await press(guest, '#night-lobby[data-tournament] #lobby-rules');
  await guest.locator('#primer-sheet', { hasText: 'A roll-off breaks a tie.' }).waitFor();
  await guest.keyboard.press('Escape');
  await choose(host, 'Host tools');
  await button(host, 'Make it an ordinary night').click();
  await guest.locator('#lobby-terms', { hasText: 'Win the most chips' }).waitFor();
});
