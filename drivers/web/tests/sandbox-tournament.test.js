// @ts-check
/**
 * The sandbox's tournament, with the TV beside the phone. `BITCRAPS_SHOTS` names a folder for screenshots. The manual's
 * is one of `room-*-1280.png`, reduced with `pngquant 160`.
 */

import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { launch } from './browser.js';
import { WIDE, arrive, choose, closePages, press } from './people.js';
import { FIRST_BET_BYTES, Site, WAY, playTournament, screenOf, showsRoll, weigh } from './sandbox.js';
import { SIZES, audit, shoot } from './screens.js';

/** @typedef {import('playwright-core').Page} Page */
/** @typedef {import('playwright-core').Frame} Frame */

/** @type {import('playwright-core').Browser} */
let browser;
/** @type {Site} */
let site;

before(async () => {
  site = await Site.start();
  browser = await launch();
});
afterEach(async () => {
  await closePages(browser);
  site.headers = {};
});
after(async () => {
  await browser?.close();
  await site?.close();
});

/** @param {Page | Frame} page @param {string} selector @param {string | RegExp} hasText */
const shows = (page, selector, hasText) => page.locator(selector, { hasText }).waitFor();
/** The round of the next roll. @param {Frame} screen */
const roundOf = async (screen) => Number(await screen.locator('#play').getAttribute('data-round'));

/** The final standings, as place, name and score. @param {Frame} screen */
async function standingsOf(screen) {
  const rows = screen.locator('#closing[data-kind="final"] #closing-standings tbody tr');
  await rows.nth(3).waitFor({ state: 'attached' });
  return rows.evaluateAll((all) =>
    all.map((row) => [...row.querySelectorAll('td, bdi')].map((cell) => cell.textContent.replace(' (you)', '')).join()),
  );
}

test('the sandbox opens on the first stake, and one tap brings a roll that phone and TV have checked', async (t) => {
  site.requests.length = 0;
  // The address of an earlier visit.
  const page = await arrive(browser, `${site.link}#table=1&game=${'22'.repeat(32)}`, WIDE);
  const [phone, tv] = await Promise.all([screenOf(page, 'phone'), screenOf(page, 'tv')]);
  await phone.locator(WAY).waitFor();
  await tv.locator('#tv-show').waitFor();
  const bytes = await weigh(site);
  t.diagnostic(`${bytes} bytes`);

  const [set, hand] = await Promise.all(['#room-tv', '#room-phone'].map((id) => page.locator(id).boundingBox()));
  assert.ok(set && hand && set.x + set.width < hand.x && set.width > 2 * hand.width);
  assert.ok(hand.x + hand.width <= WIDE.width && hand.y + hand.height <= WIDE.height);
  for (const screen of [page, phone, tv]) {
    const words = await screen.evaluate(() => document.body.innerText);
    assert.doesNotMatch(words, /validator|quorum|\bviews?\b/i);
  }
  await shoot(page, 'room-first');
  await audit(page, '#room-top, #room-offer');

  // The phone has the keyboard.
  await page.keyboard.press('Enter');
  await Promise.all([showsRoll(phone, 1), showsRoll(tv, 1)]);
  await shows(tv, '#tv-check', /checked/i);
  assert.equal(await tv.locator('#tv-scores [data-score]').count(), 4);
  assert.deepEqual((await page.context().storageState()).origins, []);
  assert.ok(bytes <= FIRST_BET_BYTES, `${bytes} bytes`);
});

test('a tournament ends on the same podium on both screens, and the rematch starts another', async () => {
  const page = await arrive(browser, site.link, WIDE);
  const [phone, tv] = await Promise.all([screenOf(page, 'phone'), screenOf(page, 'tv')]);
  await playTournament(phone, (round) => shoot(page, `room-${round}`));
  const standings = await standingsOf(phone);
  assert.deepEqual(standings.map((row) => row.split(',')[0]).sort(), ['1', '2', '3', '4']);
  assert.deepEqual(await standingsOf(tv), standings);
  await shows(phone, '#closing', /scores checked/i);
  await phone.locator('#closing-rematch').waitFor();
  await shoot(page, 'room-podium');
  await press(page, '#strip');
  await press(page, '#tour button:text-is("Verify roll")');
  await shows(phone, '#verdict', 'checks out');
  await phone.locator('#proof-sheet .sheet-close').click();

  await phone.locator('#closing-rematch').click();
  await phone.locator(WAY).click();
  await tv.locator('#tv-scores [data-score]').nth(3).waitFor();
  await Promise.all([showsRoll(phone, 1), showsRoll(tv, 1)]);
});

test('a break pauses the sandbox’s table until the visitor ends it', async () => {
  const page = await arrive(browser, site.link, WIDE);
  const [phone, tv] = await Promise.all([screenOf(page, 'phone'), screenOf(page, 'tv')]);
  await phone.locator(WAY).waitFor();
  await choose(/** @type {any} */ (phone), 'Ask for a break');
  await shows(phone, '#waits', 'You asked for a break');
  await tv.locator('#play[data-hold="break"]').waitFor({ state: 'attached' });
  await phone.locator('#go[data-action="resume"]').click();
  await phone.locator(WAY).click();
  await showsRoll(phone, 1);
});

test('one click crashes a validator, and the tournament goes on without a touch; two stop it', async () => {
  const page = await arrive(browser, site.link, WIDE);
  const [phone, tv] = await Promise.all([screenOf(page, 'phone'), screenOf(page, 'tv')]);
  await phone.locator(WAY).waitFor();
  await press(page, '#room-crash');
  await shows(page, '#summary', /^Validator 1 has crashed/);
  await shows(page, '#room-note', 'Playing for you');
  await showsRoll(tv, 2);
  await shows(page, '#shares', /Made from the shares of 2, 3,? and 4/);
  await shoot(page, 'room-one-down');

  await press(page, '#tour button:text-is("Crash two")');
  await shows(page, '#diagnosis', 'hears nothing from 1 and 2');
  assert.ok(await page.locator('#no-quorum').isVisible());
  await shoot(page, 'room-two-down');
  const round = await roundOf(phone);
  await press(page, '#tour button:text-is("Cheat")');
  await shows(page, '#conviction', 'Validator 4 signed both');
  await showsRoll(tv, round);

  await press(page, '#tour button:text-is("Verify roll")');
  await shows(phone, '#verdict', 'checks out');
  await phone.locator('#proof-sheet .sheet-close').click();
  await page.locator('#room-note:empty').waitFor({ state: 'attached' });
});

test('a narrow window shows the phone, with the TV and the validators one tap away', async () => {
  const page = await arrive(browser, site.link, SIZES.small);
  const phone = await screenOf(page, 'phone');
  await phone.locator(WAY).waitFor();
  assert.equal(page.frames().length, 2);
  const { x = 0, y = 0, width = 0, height = 0 } = (await page.locator('#room-phone').boundingBox()) ?? {};
  assert.deepEqual([x, width, y + height], [0, SIZES.small.width, SIZES.small.height]);
  for (const screen of [page, phone])
    assert.ok(await screen.evaluate(() => document.documentElement.scrollHeight <= innerHeight));
  await shoot(page, 'room-first');
  await phone.locator(WAY).tap();
  await showsRoll(phone, 1);

  await press(page, '#room-switch');
  await (await screenOf(page, 'tv')).locator('#tv-scores [data-score]').nth(3).waitFor();
  assert.equal(await page.locator('#room-phone').isVisible(), false);
  await shoot(page, 'room-tv');
  await press(page, '#strip');
  await press(page, '#tour button:text-is("Verify roll")');
  await shows(phone, '#verdict', 'checks out');
  assert.ok(await page.locator('#room-phone').isVisible());
  assert.equal(await page.locator('#panel-sheet').isVisible(), false);
});

test('a double click that opens the panel does not reach the phone, and neither does a click on its note', async () => {
  const page = await arrive(browser, site.link, WIDE);
  const phone = await screenOf(page, 'phone');
  await phone.locator(WAY).waitFor();
  const presses = await phone.evaluateHandle(() => {
    const presses = { count: 0 };
    addEventListener('pointerdown', () => (presses.count += 1), true);
    return presses;
  });
  await page.locator('#room-cheat').dblclick();
  await shows(page, '#room-note', 'Playing for you');
  await shoot(page, 'room-note');
  const [note, header] = [await page.locator('#room-note').boundingBox(), await phone.locator('#top').boundingBox()];
  assert.ok(note && header && note.y >= header.y + header.height);
  await page.locator('#room-note button').click();
  await page.locator('#room-note:empty').waitFor({ state: 'attached' });
  assert.equal(await presses.evaluate(({ count }) => count), 0);
});

test('a phone on its side shows all three bets', async () => {
  const size = { width: 844, height: 340 };
  const page = await arrive(browser, site.link, size);
  const phone = await screenOf(page, 'phone');
  await phone.locator(WAY).waitFor();
  await shoot(page, 'room-sideways');
  const buttons = [
    ...(await phone.locator('#ways button:visible').all()),
    ...(await page.locator('#room-top button').all()),
  ];
  assert.equal(buttons.length, 5);
  for (const button of buttons) {
    const box = await button.boundingBox();
    assert.ok(
      box && box.x >= 0 && box.x + box.width <= size.width && box.y + box.height <= size.height,
      JSON.stringify(box),
    );
  }
});

test('the panel leads to the open table, and so does a server that forbids frames', async () => {
  const page = await arrive(browser, site.link, WIDE);
  await press(page, '#strip');
  assert.equal(await page.getByRole('link', { name: 'open table' }).evaluate((a) => String(a)), site.tableLink);

  site.headers = { 'x-frame-options': 'deny' };
  const other = await arrive(browser, site.link, WIDE);
  await other.waitForURL(/\?table/);
  assert.equal(await other.getByRole('link', { name: 'Play a tournament' }).evaluate((a) => String(a)), site.link);
});
