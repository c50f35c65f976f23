// @ts-check
/** Names, chat, missed rolls, standings, the proof and the lobby, at one game night. The tests run in order. */

import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';

import { signed } from '../page/text/format.js';
import { launchWith } from './browser.js';
import { Night, ask, freePort, joinAs, node, start } from './network.js';
import { PATIENCE, arrive, atTable, balance, choose, place, wrong } from './people.js';
import { SIZES, audit } from './screens.js';
import { fromSource } from './source.js';

/** @typedef {import('playwright-core').Page} Page */

const { small: SMALL, laptop: LAPTOP } = SIZES;
const NAME = '<i>bert</i>';
const MARKUP = '<img src=x onerror=alert(1)> &amp; {n} \u202eevil';

/** @type {import('playwright-core').Browser} */
let browser;
/** @type {Night} */
let night;
/** A player. @type {Page} */
let bert;
/** A spectator without chips. @type {Page} */
let guest;

before(async () => {
  [browser, night] = await launchWith(Night.start(['--public']));
  await night.command('sit', '1');
  [bert, guest] = await Promise.all([arrive(browser, night.link, SMALL), arrive(browser, night.origin, LAPTOP)]);
  await joinAs(bert, night.link, NAME);
  await atTable(bert);
  await place(bert, 'field');
});
after(async () => {
  await browser?.close();
  await night?.close();
  assert.deepEqual(wrong, []);
});

/** Repeats a command while it is refused. @param {() => Promise<unknown>} command */
async function insist(command) {
  for (const end = Date.now() + PATIENCE; ; await sleep(250)) {
    try {
      return await command();
    } catch (error) {
      if (Date.now() > end) throw error;
    }
  }
}

/** Checks an open sheet at both sizes, and closes it. `BITCRAPS_SHOTS` names a folder for screenshots. @param {Page} page @param {string} id */
async function inspect(page, id) {
  const own = page.viewportSize() ?? SMALL;
  await page.locator(`#${id}[open]`).waitFor();
  for (const size of [SMALL, LAPTOP]) {
    await page.setViewportSize(size);
    const tooWide = await page.locator(`#${id}`).evaluate(async (sheet) => {
      await Promise.allSettled(sheet.getAnimations().map(({ finished }) => finished));
      return [...sheet.children].filter((part) => part.scrollWidth > part.clientWidth).map((part) => part.className);
    });
    if (process.env.BITCRAPS_SHOTS)
      await page.screenshot({ path: join(process.env.BITCRAPS_SHOTS, `${id}-${size.width}.png`) });
    assert.deepEqual(tooWide, [], `${id} at ${size.width}`);
    await audit(page);
  }
  await page.setViewportSize(own);
  await page.locator(`#${id} .sheet-close`).click();
}

/** Waits for the number on the chat button; 0 for none. @param {Page} page @param {number} count */
const hasUnread = (page, count) =>
  page.waitForFunction(
    (count) => Number(/\d+/.exec(document.getElementById('chat')?.ariaLabel ?? '')?.[0] ?? 0) === count,
    count,
  );

test('the bare address leads a spectator to the only table, where everybody has a name and one colour', async () => {
  await guest.locator('#join-watch').click();
  await atTable(guest);
  await guest.locator('#rail', { hasText: NAME }).filter({ hasText: 'Anna' }).waitFor();
  const coloursOn = (/** @type {Page} */ page) =>
    page.locator('#rail .avatar').evaluateAll((all) => all.map((one) => /colour-\d+/.exec(one.className)?.[0]).sort());
  assert.equal(new Set(await coloursOn(guest)).size, 2);
  assert.deepEqual(await coloursOn(bert), await coloursOn(guest));
  assert.equal(await guest.locator('#rail i').count(), 0);
});

test('chat reaches a spectator as text, and survives a reload with its unread mark', async () => {
  await bert.locator('#chat').click();
  const send = async (/** @type {string} */ text) => {
    await bert.locator('#say').fill(text);
    await bert.locator('#say').press('Enter');
  };
  await send('é'.repeat(300));
  await bert.locator('#chat-sheet [role=alert]', { hasText: 'too long' }).waitFor();
  const lines = [MARKUP, 'w'.repeat(120), 'Welcome, take a chair'];
  await send(MARKUP);
  await hasUnread(guest, 1);
  await send(lines[1] ?? '');
  await hasUnread(guest, 2);
  await night.command('chat', '1', lines[2] ?? '');
  await hasUnread(guest, 3);
  await bert.locator('.chat-bubble', { hasText: lines[2] }).waitFor();
  await inspect(bert, 'chat-sheet');
  await hasUnread(bert, 0);

  await guest.reload();
  await hasUnread(guest, 3);
  await guest.locator('#chat').click();
  await hasUnread(guest, 0);
  assert.deepEqual(await guest.locator('.chat-bubble p').allTextContents(), lines);
  assert.match((await guest.locator('.chat-bubble bdi').allTextContents()).join(), /^(<i>bert<\/i>#[\da-f]+,){2}Anna$/);
  assert.deepEqual(await guest.locator('.chat-bubble:has(.host-mark) p').allTextContents(), [lines[2]]);
  assert.equal(await guest.locator('#chat-sheet :is(img, i)').count(), 0);
  await guest.locator('#chat-sheet', { hasText: 'Take a seat' }).waitFor();
  await guest.keyboard.press('Escape');
});

test('a player who returns is told the results of the missed rolls', async () => {
  const address = bert.url();
  await bert.goto('about:blank');
  // The second roll is the first that can pass the dice on.
  for (let round = 1; round <= 2; round += 1) {
    const { bets } = await night.command('table', 'show', '1');
    if (!bets.some((/** @type {{bet: string}} */ { bet }) => bet === 'pass'))
      await night.command('bet', '1', 'pass', '5');
    await insist(() => night.command('roll', '1'));
  }
  await bert.goto(address);
  const summary = await bert.locator('#missed').textContent();
  const net = (await balance(bert)) - 500;
  const [result, amount] = [net > 0 ? 'won' : 'lost', Math.abs(net)];
  assert.equal(summary, `You missed 2 rolls. You ${result} ${amount}.`);
  assert.deepEqual(await bert.locator('#missed-sheet small').allTextContents(), [
    `Roll 1 · Field: ${result} ${amount}`,
  ]);
  await inspect(bert, 'missed-sheet');

  await choose(bert, 'Roll history');
  const [download] = await Promise.all([bert.waitForEvent('download'), bert.locator('#save-rolls').click()]);
  assert.match(
    await readFile(await download.path(), 'utf8'),
    new RegExp(`^\ufeff"time".*\r\n.*"Field: ${result} ${amount}"\r\n.*\r\n$`),
  );
  await inspect(bert, 'rolls-sheet');
});

test('the standings are those of the command', async () => {
  const standings = await night.command('standings');
  await choose(bert, 'Standings');
  for (const period of ['tonight', 'overall']) {
    await bert.locator(`#standings-${period}`).click();
    const shown = await bert
      .locator('#standings-sheet tbody tr')
      .evaluateAll((rows) => rows.map((row) => [...row.querySelectorAll('td')].map((cell) => cell.textContent)));
    const listed = standings[period].players.filter(
      (/** @type {any} */ row) => row.bought_in || row.on_table || row.has_bet,
    );
    const byPlace = (/** @type {any} */ a, /** @type {any} */ b) => Number(!a.place) - Number(!b.place);
    const expected = listed
      .sort(byPlace)
      .map((/** @type {any} */ row) => [String(row.place ?? '–'), row.chips.toLocaleString('en'), signed(row.net)]);
    assert.deepEqual([shown, standings[period].players.length], [expected, 2]);
    assert.equal(
      await bert.locator('#standings-sheet tfoot .net').last().textContent(),
      signed(standings[period].bank_net),
    );
  }
  await inspect(bert, 'standings-sheet');
});

test('the proof has names, admits that a lone host could know the dice, and checks files', async () => {
  await choose(bert, 'Roll history');
  await bert.getByRole('button', { name: 'Proof of roll 1' }).click();
  await bert.locator('#verdict', { hasText: 'Roll 1 at Kitchen checks out' }).waitFor();
  const said = await bert.locator('#proof-sheet').innerText();
  assert.match(
    said,
    /Thrown by Anna[^]*Signed by Anna \(1 of 1\)\.[^]*Anna's computer rolls the dice alone, so it could know them/,
  );
  assert.doesNotMatch(said, /nobody/i);
  const [download] = await Promise.all([bert.waitForEvent('download'), bert.locator('#save-receipt').click()]);
  for (const summary of await bert.locator('#proof-sheet summary').all()) await summary.click();
  assert.match(await bert.locator('.steps').innerText(), /signed by 1 of 1 validators \(Anna\)[^]*from validator Anna/);
  await bert.locator('#verdict').scrollIntoViewIfNeeded();
  await inspect(bert, 'proof-sheet');

  const buffer = await readFile(await download.path());
  const file = { name: 'receipt', mimeType: 'application/octet-stream', buffer };
  await guest.locator('#verified').click();
  await guest.locator('#verdict', { hasText: 'Roll 2 at Kitchen checks out' }).waitFor();
  await guest.locator('#receipt-file').setInputFiles(file);
  await guest.locator('#verdict', { hasText: 'Roll 1 at Kitchen checks out' }).waitFor();
  await guest.locator('#receipt-file').setInputFiles({ ...file, buffer: buffer.subarray(0, -1) });
  await guest.locator('#verdict', { hasText: 'not valid' }).waitFor();
  await guest.keyboard.press('Escape');
});

test("a muted player's messages disappear, and they cannot write", async () => {
  await bert.keyboard.press('Escape');
  const { seats, owner } = await night.command('table', 'show', '1');
  night.type(`mute ${seats.find((/** @type {{player: string}} */ { player }) => player !== owner).player}`);
  await bert.locator('#chat').click();
  await bert.locator('#chat-sheet', { hasText: 'The host has muted you' }).waitFor();
  assert.equal(await bert.locator('#say').isVisible(), false);
  assert.deepEqual(await bert.locator('.chat-bubble p').allTextContents(), ['Welcome, take a chair']);
  await bert.context().close();
});

// Opening tables is rate-limited, so paging is tested without a network.
test('the lobby leads to another table', async () => {
  await night.command('table', 'open', '<b>Porch</b>', '100');
  await choose(guest, 'All tables');
  // The page may still be a block behind the command.
  await insist(async () => {
    await guest.locator('#tables-refresh').click();
    assert.equal(await guest.locator('#table-2 bdi').textContent({ timeout: 1000 }), '<b>Porch</b>');
  });
  await inspect(guest, 'lobby-sheet');
  await choose(guest, 'All tables');
  await guest.locator('#table-2').click();
  await guest.locator('#where', { hasText: '<b>Porch</b>' }).waitFor();
  await guest.context().close();
  await night.stop();
});

test('a stalled network says whom it waits for', async (context) => {
  const folder = await mkdtemp(join(tmpdir(), 'bitcraps-stall-'));
  /** @type {(() => unknown)[]} */
  const cleanups = [() => rm(folder, { recursive: true, force: true })];
  context.after(async () => {
    for (const cleanup of cleanups.reverse()) await cleanup();
  });
  const [anna, chloe] = [join(folder, 'anna'), join(folder, 'chloe')];
  const cards = await Promise.all([anna, chloe].map((home) => ask(home, ['key', 'card'])));
  await ask(anna, ['network', 'new', ...cards.flatMap(({ card }) => ['--validator', card])]);
  const run = async (/** @type {string} */ home, /** @type {string[]} */ ...flags) => {
    const running = await start(node(home, 'node', '--lan', 'off', ...flags), 'ready');
    cleanups.push(() => running.stop());
    return running;
  };
  const [listen, web] = [`127.0.0.1:${await freePort()}`, await freePort()];
  await run(anna, '--listen', listen, '--web', `127.0.0.1:${web}`);
  const second = await run(chloe, '--listen', '127.0.0.1:0', '--genesis', join(anna, 'genesis'), '--peers', listen);
  await insist(() => ask(chloe, ['name', 'chloe']));
  await insist(() => ask(anna, ['table', 'open', 'Porch', '1000']));
  const front = process.env.BITCRAPS_PAGE === 'source' ? await fromSource(web) : null;
  cleanups.push(() => front?.close());
  const page = await arrive(browser, `http://127.0.0.1:${front?.port ?? web}/#table=1`, SMALL);
  cleanups.push(() => page.context().close());
  await atTable(page);
  await second.stop();
  await page
    .getByText("Waiting for chloe's computer…")
    .first()
    .waitFor({ timeout: 2 * PATIENCE });
});
