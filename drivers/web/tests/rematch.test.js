// @ts-check
/** A tournament with a real host, from the join screen to the lobby of its rematch. It passes with any dice. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { launchWith } from './browser.js';
import { Night } from './network.js';
import { arrive, choose, go, press, wrong } from './people.js';
import { SIZES, audit, shoot } from './screens.js';
import { enterLobby, playUntil, stake } from './tournament.js';

test('a tournament ends with a podium, a guest asks for a rematch, and its lobby crowns the winner', async (t) => {
  // No timer of the table ends a wait before the test gives up.
  const [browser, night] = await launchWith(Night.start(['--tournament=1'], { window_ms: 600_000 }));
  t.after(() => browser.close().finally(() => night.close()));
  const ben = await enterLobby(browser, night.link, 'Ben');
  const cleo = await enterLobby(browser, night.hostLink, 'Cleo');
  const tv = await arrive(browser, `${night.link}&tv`, { width: 960, height: 540 });
  const pages = [ben, cleo, tv];
  await cleo.locator('#lobby-invitation .qr').waitFor();
  await ben.locator('#lobby-players', { hasText: 'Cleo' }).waitFor();
  assert.equal(await ben.locator('#night-lobby :is(.qr, .crown)').count(), 0);
  await Promise.all([shoot(ben, 'rematch-first-lobby'), shoot(cleo, 'rematch-host-lobby')]);
  await go(cleo, 'start');
  for (const played of [1, 2, 3]) {
    await Promise.all([stake(ben, 'cautious'), stake(cleo, 'contrary')]);
    await playUntil([ben, cleo], played);
  }

  for (const page of pages) await page.locator('#closing .score-check', { hasText: 'Final scores checked' }).waitFor();
  /** @type {{place: number, score: number, player: {peer: string, called: string}}[]} */
  const players = (await night.command('standings')).tonight.players.filter((/** @type {any} */ { place }) => place);
  assert.equal(players.length, 2);
  for (const { place, score, player } of players) {
    const figures = `[data-place="${place}"][data-score="${score}"][data-wins="${Number(place === 1)}"][data-award]`;
    for (const page of pages) {
      await page.locator(`#closing-standings [data-player="${player.peer}"]${figures}`).waitFor();
      await page.locator(`#closing-podium [data-place="${place}"]`, { hasText: player.called }).waitFor();
    }
    const sum = await (player.called === 'Ben' ? ben : cleo).locator('#closing-sum dd').allTextContents();
    const parts = sum.map((figure) => Number(figure.replace('−', '-').replace(/[=,]/g, '')));
    assert.deepEqual([parts.pop(), parts.reduce((a, b) => a + b)], [score, score]);
  }

  await press(ben, '#closing-rematch');
  for (const page of pages) await page.locator('#closing-wishes', { hasText: 'Ben wants a rematch' }).waitFor();
  await ben.reload();
  await ben.locator('#closing-rematch[data-asked]').waitFor();
  await Promise.all([shoot(ben, 'rematch-guest'), shoot(cleo, 'rematch-host'), shoot(tv, 'rematch-tv')]);
  await choose(cleo, 'Host tools');
  await cleo.locator('#host-wishes', { hasText: 'Ben wants a rematch' }).waitFor();
  await cleo.keyboard.press('Escape');
  await press(cleo, '#closing-again');
  for (const { player } of players.filter(({ place }) => place === 1))
    for (const page of [ben, cleo])
      await page.locator(`#lobby-throne [data-player="${player.peer}"]:has(.crown)`, { hasText: '1 win' }).waitFor();
  await Promise.all([shoot(ben, 'rematch-lobby'), shoot(cleo, 'rematch-lobby-host')]);
  await go(cleo, 'start');
  await stake(ben, 'cautious');
  assert.deepEqual(wrong, []);
});

test('the host’s page offers four come-outs a round, and a tournament’s join screen has no rules', async (t) => {
  const [browser, night] = await launchWith(Night.start(['--lobby']));
  t.after(() => browser.close().finally(() => night.close()));
  const length = async () => (await night.command('game', 'show')).plan.tournament.come_outs;
  const host = await enterLobby(browser, night.hostLink, 'Cleo');
  await press(host, '#lobby-tournament');
  await host.locator('#night-lobby[data-tournament]').waitFor();
  assert.equal(await length(), 4);
  await choose(host, 'Host tools');
  assert.equal(await host.locator('#tournament-length').inputValue(), '4');
  await host.locator('#tournament-length').selectOption('8');
  await host.locator('#host-tools .sheet-note', { hasText: 'Saved.' }).waitFor();
  assert.equal(await length(), 8);
  await audit(host);

  await night.command('name', 'Game host');
  const guest = await arrive(browser, night.link, SIZES.small);
  await guest.locator('.welcome-lead', { hasText: 'You’re invited to play' }).waitFor();
  await guest.locator('#join-rules').waitFor({ state: 'hidden' });
  await guest.locator('#join-go:enabled').waitFor();
  assert.doesNotMatch(await guest.locator('#entrance').innerText(), /Game host|stake/);
  await shoot(guest, 'tournament-join');
  assert.deepEqual(wrong, []);
});
