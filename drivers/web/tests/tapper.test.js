// @ts-check
/** A random tapper at a real `bitcraps host` with a bot. `BITCRAPS_SEED` and `BITCRAPS_ACTIONS` choose the run; `.ci/long tapper` makes 2,000 actions. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { nameOf } from '../page/felt/bets.js';
import { launch } from './browser.js';
import { Night, joinAs } from './network.js';
import { PATIENCE, arrive, atTable, hasChips, wrong } from './people.js';
import { SIZES } from './screens.js';
import { Tapper } from './tapper.js';

/** @typedef {import('playwright-core').Page} Page */

const SEED = process.env.BITCRAPS_SEED ?? '1';
const ACTIONS = Number(process.env.BITCRAPS_ACTIONS ?? 100);
/** The actions between two returns to the table, and between two comparisons with the chain. */
const [WAY_BACK_ACTIONS, COMPARISON_ACTIONS] = [25, 100];
/** A run goes on for up to this many actions while something has not happened yet, which depends on the dice. */
const EXTRA_ACTIONS = 500;
const POLL_MS = 300;
/** What the browser itself logs about a lost connection. */
const NETWORK_ERROR = /^(Failed to load resource|WebSocket )/;

/** The player's chips and bets according to the host's node, and the stakes that these spots should have. @param {Night} night @param {string} key @param {string[]} spots */
async function onChain(night, key, spots) {
  const [{ balance }, table] = await Promise.all([night.command('balance', key), night.command('table', 'show', '1')]);
  const bets = /** @type {import('../types.js').TableView} */ (table).bets.filter(({ player }) => player === key);
  return {
    balance,
    inPlay: bets.reduce((sum, { amount }) => sum + amount, 0),
    felt: Object.fromEntries(spots.map((spot) => [spot, bets.find(({ bet }) => bet === spot)?.amount ?? 0])),
    sending: 0,
    listed: bets.map(({ bet, amount, working }) => `${nameOf(bet)}${working ? '' : ' (off)'} ${amount}`).sort(),
  };
}

/** The same according to the header, the felt and the player's own sheet. @param {Page} page */
const onPage = (page) =>
  page.evaluate(() => {
    const number = (/** @type {Element | null} */ element) => Number(element?.textContent.replace(/\D/g, ''));
    const all = (/** @type {string} */ selector) => [...document.querySelectorAll(selector)];
    return {
      balance: number(document.querySelector('#purse b')),
      inPlay: number(document.querySelector('#purse small')),
      felt: Object.fromEntries(
        all('#felt .spot').map((spot) => [spot.getAttribute('data-bet'), Number(spot.getAttribute('data-up'))]),
      ),
      sending: all('#felt [data-sent]').length,
      listed: all('#player-sheet[open] dt')
        .map((name) => `${name.textContent} ${number(name.nextElementSibling)}`)
        .sort(),
    };
  });

/** Pauses the table, and waits until the page agrees with the chain. @param {Night} night @param {Tapper} tapper @param {Page} page @param {string} key */
async function compare(night, tapper, page, key) {
  await night.command('game', 'pause');
  for (const end = Date.now() + PATIENCE; ; await sleep(POLL_MS)) {
    await tapper.goBack();
    await tapper.tap(`#rail [data-player="${key}"] button`);
    await sleep(POLL_MS);
    const shown = await onPage(page);
    const actual = await onChain(night, key, Object.keys(shown.felt));
    if (!isDeepStrictEqual(shown, actual) && Date.now() < end) continue;
    assert.deepEqual(shown, actual);
    await tapper.goBack();
    await night.command('game', 'resume');
    return actual;
  }
}

test(`${ACTIONS} random actions with seed ${SEED} cause no error and no dead end, and the page agrees with the chain`, async (t) => {
  const browser = await launch();
  t.after(() => browser.close());
  const night = await Night.start(['--bots', '1'], { window_ms: 3000, shooter_ms: 3000 });
  t.after(() => night.close());
  const page = await arrive(browser, 'about:blank', SIZES.small);
  page.on(
    'console',
    (message) => message.type() === 'error' && !NETWORK_ERROR.test(message.text()) && wrong.push(message.text()),
  );
  const tapper = await Tapper.attach(page, SEED);
  await joinAs(page, night.link, 'Maya');
  await atTable(page);
  await hasChips(page, 500);
  const { peer: key } = await night.command('balance', 'Maya');
  const round = async () => (await night.command('table', 'show', '1')).round;
  const firstRound = await round();

  const seen = { rolls: 0, comparisons: 0, comparedBets: 0 };
  const totals = () => ({ ...tapper.counts, sheets: tapper.sheets.size, ...seen });
  const missing = () =>
    Object.entries(totals())
      .filter(([, count]) => !count)
      .map(([name]) => name);
  try {
    while (tapper.counts.actions < ACTIONS + (missing().length ? EXTRA_ACTIONS : 0)) {
      for (let count = 1; count <= COMPARISON_ACTIONS; count += 1) {
        await tapper.act();
        if (count % WAY_BACK_ACTIONS === 0) await tapper.goBack();
        assert.deepEqual(wrong, []);
      }
      const { balance, listed } = await compare(night, tapper, page, key);
      seen.rolls = (await round()) - firstRound;
      seen.comparisons += 1;
      seen.comparedBets += listed.length;
      if (balance < 100) await night.command('game', 'rebuy', key);
    }
    assert.deepEqual(wrong, []);
    assert.deepEqual(missing(), [], 'the run has not tested everything');
  } catch (error) {
    t.diagnostic(`BITCRAPS_SEED=${SEED} BITCRAPS_ACTIONS=${ACTIONS} node --test tests/tapper.test.js`);
    for (const line of tapper.log.slice(-40)) t.diagnostic(line.slice(0, 200));
    t.diagnostic(
      `${page.url().slice(0, 60)} shows: ${await page
        .locator('body')
        .innerText()
        .then((text) => text.replace(/\s+/g, ' '), String)}`,
    );
    throw error;
  } finally {
    t.diagnostic(
      Object.entries(totals())
        .map(([name, count]) => `${name} ${count}`)
        .join(', '),
    );
    t.diagnostic(`sheets: ${[...tapper.sheets].sort().join(' ')}`);
  }
});
