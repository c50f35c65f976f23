// @ts-check
/**
 * The README's game night: three phones, a TV that joins by the short code, and a stranger. It passes with any dice.
 * Rounds have one come-out, unless `BITCRAPS_COME_OUTS` gives another number.
 */

import assert from 'node:assert/strict';
import { mkdtemp, readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { launch } from './browser.js';
import { Night } from './network.js';
import { PHONE, arrive, press, wrong } from './people.js';
import { SIZES, shoot } from './screens.js';
import { enterLobby, playUntil, reloadClosing, stake } from './tournament.js';

const COME_OUTS = Number(process.env.BITCRAPS_COME_OUTS ?? 1);
const WAYS = { Henrietta: 'cautious', Ignatius: 'contrary', Josephine: 'bold' };
const CHAT = 'the door code is 4711';

/** Returns the options of the README's `host` command that `Night` does not pass anyway. */
async function readmeOptions() {
  const readme = await readFile(new URL('../../../README.md', import.meta.url), 'utf8');
  const [, options] = /^bitcraps host \w+ --buy-in 500 (.*--tournament=\d+.*)$/m.exec(readme) ?? [];
  assert.ok(options, 'the README has no such command');
  return options.replace(/--tournament=\d+/, `--tournament=${COME_OUTS}`).split(' ');
}

/**
 * Tries the game's address without its link or code. Returns all that the browser has been shown and sent.
 *
 * @param {import('playwright-core').Browser} browser
 * @param {Night} night
 */
async function visitAsStranger(browser, night) {
  const page = await arrive(browser, 'about:blank', PHONE);
  /** @type {string[]} */
  const seen = [];
  page.on('websocket', (socket) => socket.on('framereceived', ({ payload }) => seen.push(payload.toString('latin1'))));
  for (const fragment of ['', '#table=1&tv']) {
    await page.goto('about:blank');
    await page.goto(night.origin + fragment);
    await page.getByRole('heading', { name: 'This game is private' }).waitFor();
    assert.equal(await page.locator('#join-watch').count(), 0);
    seen.push(await page.content(), await page.evaluate(() => JSON.stringify(localStorage)));
    await shoot(page, fragment ? 'stranger-tv' : 'stranger');
  }
  // Any peer learns the host's key in the handshake.
  const { peer: host } = await night.command('status');
  /** @type {[string, object][]} */
  const requests = [
    ['keys', { type: 'find', name: 'henrietta' }],
    ['keys', { type: 'dice_wait' }],
    ['host/state', { after: null }],
    ['host/tools', { type: 'take_name' }],
  ];
  for (const [path, data] of requests) {
    const headers = { origin: new URL(night.origin).origin, authorization: `Bearer ${host}` };
    const response = await page.request.post(night.origin + path, { data, headers });
    assert.equal(response.status(), 401, JSON.stringify(data));
    seen.push(await response.text());
  }
  seen.push(await (await page.request.get(`${night.origin}network.json`)).text());
  await page.context().close();
  return seen.join('\n');
}

test('the README’s command gives three phones and a TV a fair tournament, and a stranger nothing', async (t) => {
  const night = new Night(await mkdtemp(join(tmpdir(), 'bitcraps-readme-')), await readmeOptions());
  t.after(() => night.close());
  await night.run();
  const browser = await launch();
  t.after(() => browser.close());

  const tv = await arrive(browser, night.origin, SIZES.laptop);
  await tv.locator('#join-code').fill(night.shortCode.code);
  await press(tv, '#join-code-go');
  await tv.locator('#entrance', { hasText: 'could use it to spend your chips' }).waitFor();
  await tv.getByRole('heading', { name: 'Kitchen' }).waitFor();
  await press(tv, '#join-tv');
  const players = [];
  for (const [name, way] of Object.entries(WAYS))
    players.push({ way, page: await enterLobby(browser, night.link, name) });
  await tv.locator('#rail', { hasText: 'Josephine' }).waitFor();
  const phones = players.map(({ page }) => page);

  night.type('start');
  for (let played = 1; played <= 3 * COME_OUTS; played += 1) {
    await Promise.all(players.map(({ page, way }) => stake(page, way)));
    await playUntil(phones, played);
    if (played > 1) continue;
    const { is_fair: isFair, scores } = (await night.command('game', 'show')).plan.tournament;
    assert.equal(isFair, true);
    await night.command('chat', '1', CHAT);
    const seen = await visitAsStranger(browser, night);
    const secrets = ['Kitchen', 'Anna', ...Object.keys(WAYS), ...Object.keys(scores), CHAT];
    assert.deepEqual(
      secrets.filter((secret) => seen.includes(secret)),
      [],
    );
  }

  const screens = [...phones, tv];
  for (const page of screens)
    await page.locator('#closing .score-check', { hasText: 'Final scores checked' }).waitFor();
  /** @type {{place: number, score: number, player: {peer: string}}[]} */
  const rows = (await night.command('standings')).tonight.players.filter((/** @type {any} */ { place }) => place);
  assert.deepEqual(
    rows.map(({ place }) => place),
    [1, 2, 3],
  );
  for (const { player, place, score } of rows) {
    const row = `#closing-standings [data-player="${player.peer}"][data-place="${place}"][data-score="${score}"]`;
    for (const page of screens) await page.locator(row).waitFor();
  }
  await shoot(tv, 'readme-closing');
  assert.deepEqual(await reloadClosing(tv), []);
  assert.deepEqual(wrong, []);
});
