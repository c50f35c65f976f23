// @ts-check
/** A host without a seat, and what guests are told while the host pauses, removes, pays or is down. The host is real. */

import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { launch } from './browser.js';
import { Night, joinAs } from './network.js';
import {
  PHONE,
  arrive,
  atTable,
  button,
  choose,
  closePages,
  go,
  hasChips,
  isUp,
  place,
  press,
  tap,
  visit,
} from './people.js';
import { SIZES, audit, shoot } from './screens.js';
import { playUntil, stake } from './tournament.js';

/** @typedef {import('playwright-core').Page} Page */

/** @type {import('playwright-core').Browser} */
let browser;
before(async () => void (browser = await launch()));
afterEach(() => closePages(browser));
after(() => browser?.close());

/** No timer of its table ends a wait before the test gives up. @param {import('node:test').TestContext} t @param {string[]} flags */
async function host(t, ...flags) {
  const night = await Night.start(flags, { window_ms: 600_000 });
  t.after(() => night.close());
  return night;
}

/** @param {Page} page @param {string} selector @param {string | RegExp} hasText */
const says = (page, selector, hasText) => page.locator(selector, { hasText }).waitFor();

/** Opens the host link, and takes no chips. @param {Night} night */
async function onlyHost(night) {
  const page = await arrive(browser, night.hostLink, SIZES.small);
  await button(page, 'Host without playing').waitFor();
  await shoot(page, 'hosting-join');
  await tap(button(page, 'Host without playing'));
  return page;
}

test('a host without a seat admits, starts, sees the podium and starts the rematch, and is never entered', async (t) => {
  const night = await host(t, '--tournament=1');
  await night.command('invite', '--group', '--approve');
  const anna = await onlyHost(night);
  await go(anna, 'start');
  await says(anna, '#empty-lobby[open]', 'Nobody is in the lobby');
  await shoot(anna, 'hosting-empty');
  await audit(anna);
  await tap(button(anna, 'Keep waiting'));
  await choose(anna, 'Host tools');
  await tap(anna.locator('#host-tools').getByRole('button', { name: 'Everybody’s in' }));
  await tap(button(anna, 'Keep waiting'));
  assert.equal((await night.command('table', 'show', '1')).hosting.paused, true);

  const ben = await arrive(browser, night.link, SIZES.small);
  const joining = joinAs(ben, night.link, 'Ben');
  await says(anna, '#menu-badge', '1');
  await choose(anna, 'Host tools (1 waiting)');
  await tap(button(anna, 'Let in: Ben'));
  await joining;
  await anna.reload();
  await says(anna, '#lobby-players', 'Ben');
  await says(ben, '#go', 'You’re in');
  await go(anna, 'start');
  await says(anna, '#waits', 'You’re hosting.');
  await shoot(anna, 'hosting-table');
  await press(anna, '#go[data-action="tools"][aria-disabled="false"]');
  await says(anna, '#host-tools[open]', 'Pause');
  await anna.keyboard.press('Escape');
  for (const played of [1, 2, 3]) {
    await stake(ben, 'cautious');
    await playUntil([ben], played);
  }

  await says(anna, '#closing-podium', 'Ben');
  await anna.context().close();
  const again = await onlyHost(night);
  await says(again, '#closing-podium', 'Ben');
  await shoot(again, 'hosting-podium');
  assert.equal(await again.locator('#closing-standings tbody [data-player]').count(), 1);
  await tap(button(again, 'Start the rematch'));
  await says(ben, '#go', 'You’re in');
  await says(again, '#night-lobby h3', 'Who’s here: 1');
  await go(again, 'start');
  await stake(ben, 'cautious');
  const { players } = (await night.command('standings')).overall;
  assert.deepEqual(
    players.filter((/** @type {any} */ row) => row.bought_in).map((/** @type {any} */ row) => row.player.called),
    ['Ben'],
  );
});

test('an empty lobby starts once the host has confirmed it', async (t) => {
  const anna = await onlyHost(await host(t, '--lobby'));
  await go(anna, 'start');
  await tap(button(anna, 'Start anyway'));
  await says(anna, '#waits', 'You’re hosting.');
});

test('Undo puts back a bet that was taken down, turns bets on again, and only then takes bets down', async (t) => {
  const night = await host(t);
  const page = await visit(browser, night.link, PHONE);
  const table = async () =>
    (await night.command('table', 'show', '1')).bets
      .map((/** @type {any} */ { bet, working }) => `${bet} ${working}`)
      .sort();
  const undo = async (/** @type {string} */ move, /** @type {string} */ result) => {
    await tap(button(page, `Undo: ${move}`));
    await says(page, '#toast', result);
  };
  await place(page, 'pass');
  await place(page, 'field');
  await place(page, 'place:6', 6);
  await press(page, '#off');
  await says(page, '#toast', '6 chips are on');
  await page.locator('#felt [data-bet="place:6"]').press('Delete');
  await hasChips(page, 490);
  await undo('taking down 6 on Place 6', 'You put back 6 on Place 6.');
  assert.deepEqual(await table(), ['field true', 'pass true', 'place:6 true']);
  await undo('All on', '6 chips are off');
  assert.deepEqual(await table(), ['field true', 'pass true', 'place:6 false']);
  await undo('6 on Place 6', 'You took back 6 on Place 6.');
  await isUp(page, 'field', 5);
  assert.deepEqual(await table(), ['field true', 'pass true']);
});

test('a payment is announced, and one without a connection is refused and never made', async (t) => {
  const night = await host(t);
  const anna = await visit(browser, night.hostLink, PHONE, 'Anna');
  const ben = await visit(browser, night.link, PHONE, 'Ben');
  const send = async (/** @type {number} */ amount) => {
    await tap(ben.locator('.payees button'));
    await ben.locator('#field-amount').fill(String(amount));
    await tap(button(ben, 'Send'));
  };
  await says(ben, '#rail', 'Anna');
  await choose(ben, 'Send or receive chips');
  await ben.locator('.payees').waitFor();
  assert.deepEqual(await ben.locator('.payees bdi').allTextContents(), ['Anna']);
  await Promise.all([send(20), says(anna, '#toast', 'You received 20 chips.')]);
  await says(ben, '#pay-sheet', 'Sent 20 chips to Anna.');

  await night.stop('SIGKILL');
  await says(ben, '#banner', 'Reconnecting');
  await send(100);
  await says(ben, '#pay-sheet [role="alert"]', 'Not sent: there is no connection.');
  await ben.keyboard.press('Escape');
  await choose(ben, 'Your name');
  await says(ben, '#toast', 'No answer. Check your Wi-Fi and the host’s computer.');
  await night.run(true);
  await ben.locator('#banner:empty').waitFor({ state: 'attached' });
  // The player's operations run in order, so the payment would have come first.
  await place(ben, 'pass');
  await hasChips(ben, 475);
});

test('a removed guest is told so, and a link for watching has no places', async (t) => {
  const night = await host(t, '--public');
  const ben = await visit(browser, night.link, PHONE, 'Ben');
  await night.command('game', 'remove', 'Ben');
  await says(ben, '#go', 'The host removed you');
  await press(ben, '#chat');
  await says(ben, '#chat-sheet', 'The host has removed you');
  await ben.keyboard.press('Escape');
  await press(ben, '#menu');
  await button(ben, 'Invite').waitFor();
  assert.equal(await button(ben, 'Ask for a re-buy').count(), 0);

  // Like a return link, this voucher's link does not tell the page the group link.
  const cleo = await visit(browser, await night.voucher(), PHONE, 'Cleo');
  await place(cleo, 'pass');
  await choose(cleo, 'Invite');
  await says(cleo, '#menu-page[open]', 'lets a friend watch');
  assert.doesNotMatch(await cleo.locator('#menu-page').innerText(), /places/);
});

test('a phone that returns to a tournament never shows the ordinary table, even if the host does not say its terms', async (t) => {
  const night = await host(t, '--tournament=1');
  const ben = await arrive(browser, night.link, SIZES.small);
  await joinAs(ben, night.link, 'Ben');
  await says(ben, '#go', 'You’re in');
  night.type('start');
  await ben.locator('#ways').waitFor();

  await ben.addInitScript(() => {
    const watch = () => {
      if (document.querySelector('body:not(.entrant) #play[data-round]')) Object.assign(window, { wasOrdinary: true });
    };
    new MutationObserver(watch).observe(document, { subtree: true, attributes: true });
  });
  // The stored night is read only once the table has had its chance to appear.
  await ben.route('**/night/nights.js', async (route) => {
    await ben.waitForFunction(() => document.getElementById('verified')?.hidden === false);
    await ben.evaluate(async () => {
      for (let frame = 0; frame < 10; frame += 1) await new Promise(requestAnimationFrame);
    });
    await route.continue();
  });
  await ben.reload();
  await atTable(ben);
  await ben.locator('#controller').waitFor();
  assert.equal(await ben.evaluate(() => 'wasOrdinary' in window), false);
});
