// @ts-check
/** The TV's lobby and stakes, on the fixture node. `code.test.js` has the way there, and the invitation. */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { keyOf, after as afterRoll, scene } from './scenes.js';
import { SIZES, Screens, audit, drawn, measure, shoot, show } from './screens.js';

/** @typedef {import('playwright-core').Page} Page */

/** @type {Screens} */
let screens;
before(async () => (screens = await Screens.start()));
after(() => screens?.close());

const TV = { size: SIZES.laptop, hash: '&tv' };
const STARTED_MS = 1000;

/**
 * A night at which the first player sits, and the others have only joined.
 *
 * @param {string[]} names
 * @param {Parameters<typeof scene>[1]} [options]
 */
function night(names, options) {
  const answers = scene('comeout', { players: [{ name: names[0] ?? '' }], shooter: 0, round: 1, ...options });
  const keys = names.map((_, index) => keyOf(index && index + 1));
  const players = keys.map((peer) => ({ player: { peer }, bought_in: 500, net: 0, chips: 500, on_table: 0 }));
  const standings = { players, others_net: 0, bank_net: 0, bank_chips: 0 };
  const terms = { table: 1, night: 1, started_ms: STARTED_MS, host: { peer: keyOf(1) } };
  return {
    ...answers,
    names: Object.fromEntries(keys.map((key, index) => [key, names[index] ?? ''])),
    game: { ...terms, tonight: standings, overall: standings },
  };
}

/** @param {Page} page @param {boolean} isLobby */
const showsLobby = (page, isLobby) =>
  Promise.all([
    page.locator('#tv-welcome').waitFor({ state: isLobby ? 'visible' : 'hidden' }),
    page.locator('#felt').waitFor({ state: isLobby ? 'hidden' : 'visible' }),
  ]);

test('the TV is a lobby until the first roll of each night', () =>
  screens.open(night(['Maya', 'Bert']), TV, async (page) => {
    await showsLobby(page, true);
    await page.locator('#rail', { hasText: 'Bert' }).waitFor();
    assert.deepEqual(await page.locator('#rail .who').allTextContents(), ['MayaShooter', 'BertJust joined']);
    await audit(page);
    await show(page, night(['Maya', 'Bert'], { seat: { rolling: true } }));
    await showsLobby(page, false);

    // The host has started another night at the same table.
    const later = afterRoll(night(['Maya', 'Bert'], { round: 8 }), [3, 4], 'seven_out');
    await show(page, { ...later, game: { ...later.game, night: 2 } });
    await showsLobby(page, true);
    await page.getByText('Night 2.').waitFor();
    await show(page, { ...later, roll: { ...later.roll, time_ms: STARTED_MS + 1 } });
    await showsLobby(page, false);
  }));

test('a full lobby fits every TV, and shows people before bots', () => {
  const bots = Array.from({ length: 12 }, (_, index) => `bot-${index + 1}`);
  const people = ['Alexandra Wolfeschlegelstein', 'Bert', 'Chloe', 'Dev', 'Eli'];
  const shared = { table: 1, night: 1, started_ms: STARTED_MS };
  const results = { players: [], others_net: 0, bank_net: 0 };
  const answers = {
    ...night(['Maya', ...bots, ...people]),
    night: { ...shared, is_open: true, tonight: results, overall: results },
    terms: { ...shared, goal: { rolls: 120, last_round: 120 }, equal_chips: 1250 },
  };
  return screens.open(answers, TV, async (page) => {
    await page.locator('#tv-welcome', { hasText: '120 rolls' }).waitFor();
    await showsLobby(page, true);
    for (const size of [{ width: 960, height: 540 }, { width: 1920, height: 1080 }, SIZES.laptop]) {
      await page.setViewportSize(size);
      await page.locator('#others', { hasText: '+4' }).waitFor();
      await drawn(page);
      const fit = await page.evaluate(() =>
        [
          document.documentElement,
          .../** @type {any} */ (document.querySelectorAll('#rail, #tv-welcome, #tv-welcome h2, #waits')),
        ].map((box) => box.scrollHeight <= box.clientHeight + 1 && box.scrollWidth <= box.clientWidth + 1),
      );
      assert.deepEqual({ size, fit }, { size, fit: Array(5).fill(true) });
    }
    const initials = await page
      .locator('#rail .avatar')
      .evaluateAll((all) => all.map(({ dataset }) => dataset.initial));
    assert.equal(initials.join(' '), 'M 1 2 3 4 5 6 7 8 A B C D E');
    await shoot(page, 'lobby-full');

    await show(page, night(['Maya', ...bots, ...people], { seat: { rolling: true } }));
    await page.locator('#tv-standings', { hasText: 'and 10 more' }).waitFor();
    await shoot(page, 'standings-full');
    assert.ok(await page.locator('#tv-standings').evaluate((box) => box.scrollHeight <= box.clientHeight + 1));
  });
});

test('the TV marks the bets that are off, and a result covers no name', () => {
  /** @type {import('./scenes.js').Player[]} */
  const players = [
    { name: 'Maya', bets: { 'place:6': 12, 'come:8': 5, 'odds:come:8': 10, 'hard:8': 2, pass: 5 } },
    { name: 'bot-1', bets: { 'place:6': 6, 'place:9': 10, pass: 10 } },
    { name: 'bot-12', bets: { 'place:6': 18, dont_pass: 10, 'lay:4': 40 } },
  ];
  const nets = { Maya: { pass: -15 }, 'bot-1': { pass: 1250 } };
  const answers = afterRoll(scene('comeout', { players }), [3, 4], 'natural', nets);
  for (const up of answers.table.bets) up.working = up.amount === 18 || !/^(place|odds|hard|lay)/.test(up.bet);
  return screens.open(answers, TV, async (page) => {
    await page.locator('#tv-standings').waitFor();
    const tags = (/** @type {number} */ number) =>
      page.locator(`[data-number="${number}"] .tag`).evaluateAll((all) =>
        all.map((tag) =>
          [...tag.children]
            .map((part) => part.textContent)
            .concat(tag.dataset.off ?? [])
            .join(' '),
        ),
      );
    assert.deepEqual(await tags(6), ['M 12 OFF', '1 6 OFF', '12 18']);
    assert.deepEqual(await tags(8), ['M 5', 'M 10 OFF']);
    assert.deepEqual((await measure(page)).faults, ['no purse']);
    await shoot(page, 'tv-off');
  });
});
