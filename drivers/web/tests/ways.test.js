// @ts-check
/** A tournament's screens and automatic steps, on saved responses. `tournament.test.js` plays one with a real host. */

import assert from 'node:assert/strict';
import { after as afterAll, before, test } from 'node:test';
import { choose, press } from './people.js';
import { after, keyOf, scene, tournament, withNight } from './scenes.js';
import { SIZES, Screens, audit, drawn, measure, sent, shoot, show, touch } from './screens.js';

/** @typedef {import('playwright-core').Page} Page */

const [MAYA, BERT, CHLOE] = [keyOf(0), keyOf(2), keyOf(3)];
const size = SIZES.small;
const prepare = (/** @type {Page} */ page) => page.clock.install();

/** @type {Screens} */
let screens;
before(async () => void (screens = await Screens.start()));
afterAll(() => screens?.close());

/**
 * A tournament's table after some come-outs, each of two rolls.
 *
 * @param {number} played
 * @param {Parameters<typeof scene>[1] & {isPoint?: boolean, bets?: Record<string, number>, score?: number}} [options]
 */
function at(played, { isPoint = false, bets = {}, score = 470, ...options } = {}) {
  const round = 2 * played + (isPoint ? 2 : 1);
  const players = [{ name: 'Maya', bets }, { name: 'Anna' }, { name: 'Bert', bets: { pass: 10 } }, { name: 'Chloe' }];
  const scores = round > 1 ? { [CHLOE]: 600, [MAYA]: score, [BERT]: 440 } : {};
  const table = scene(isPoint ? 'point' : 'comeout', { round, players, ...options });
  return withNight(
    table,
    { tournament: tournament(played, scores, round) },
    { [CHLOE]: round > 1 ? 100 : 0, [MAYA]: 0, [BERT]: 0 },
  );
}

/** Shows a state, and waits for its scores. @param {Page} page @param {Parameters<typeof at>} state */
async function reach(page, ...state) {
  await show(page, at(...state));
  await page.locator(`#goal[data-played="${state[0]}"]`).waitFor();
}

/** The operations that the page sends by itself within some seconds. @param {Page} page @param {number} seconds */
async function sentWithin(page, seconds) {
  await page.clock.fastForward(seconds * 1000);
  await drawn(page);
  return sent(page);
}

/** @param {Page} page */
const controlsOf = (page) => page.locator(':is(#top, #play) :is(button, input):not([inert], .seat *):visible').count();

test('the stake and its cards fit every screen', () =>
  screens.open(at(0), { size, isNew: true }, async (page) => {
    await page.locator('#stake-card').waitFor();
    assert.equal(await controlsOf(page), 7);
    const titles = { 0: 'Pick a way to play', 3: '', 8: 'Round 2: the stake is now 25', 23: 'The last come-out' };
    for (const [played, title] of Object.entries(titles)) {
      await reach(page, Number(played));
      await page.locator('#way-bold[aria-disabled="false"]').waitFor();
      assert.equal((await page.locator('#stake-title:visible').allTextContents()).join(), title);
      for (const viewport of Object.values(SIZES).reverse()) {
        await page.setViewportSize(viewport);
        await drawn(page);
        await shoot(page, `stake-${played}`);
        const { faults } = await measure(page);
        assert.deepEqual({ played, viewport, faults }, { played, viewport, faults: title ? ['no puck'] : [] });
      }
      await audit(page);
    }
    assert.match((await page.locator('#stake-call').textContent()) ?? '', /Chloe, you need to win 131 more/);
    await press(page, '#chase-cautious');
    assert.ok((await sent(page)).includes('bet pass 181'));
  }));

test('one key bets the stake, the bold odds follow once, and bets stay within the score', () =>
  screens.open(at(9), { size }, async (page) => {
    const bets = async () => (await sent(page)).filter((operation) => operation.startsWith('bet'));
    await page.evaluate('node.isSlow = true');
    await page.locator('#way-bold[aria-disabled="false"]').press('Enter');
    await page.locator('#go:focus').waitFor();
    assert.deepEqual(await bets(), ['bet pass 25']);
    const point = at(9, { isPoint: true, bets: { pass: 25 }, score: 80 });
    point.seat.choices.unshift({
      bet: 'odds:pass',
      unit: 2,
      minimum: 2,
      minimum_price: 2,
      maximum: 100,
      pays: '3 to 2',
    });
    await show(page, point);
    await page.locator('#purse', { hasText: '80 score' }).waitFor();
    await show(page, point);
    assert.deepEqual(await bets(), ['bet odds:pass 50']);
    await touch(page, '[data-bet="place:6"]');
    assert.deepEqual(await bets(), []);
  }));

test('the bold odds stay within the table’s limit', () =>
  screens.open(at(9), { size }, async (page) => {
    await page.evaluate('node.isSlow = true');
    await press(page, '#way-bold[aria-disabled="false"]');
    const point = at(9, { isPoint: true, bets: { pass: 25 } });
    point.seat.choices.unshift({
      bet: 'odds:pass',
      unit: 2,
      minimum: 2,
      minimum_price: 2,
      maximum: 12,
      pays: '3 to 2',
    });
    await show(page, point);
    await page.locator('#toast', { hasText: 'Bold: 12 on Pass odds.' }).waitFor();
    assert.ok((await sent(page)).includes('bet odds:pass 12'));
  }));

test('no stale stake is offered, and a broke player bets it without a question', () =>
  screens.open(at(7, { isPoint: true }), { size }, async (page) => {
    const says = (/** @type {string} */ hasText) => page.locator('#waits', { hasText }).waitFor();
    await says('Your next stake is due after a 9 or a 7.');
    await show(page, { ...at(8), terms: at(7, { isPoint: true }).terms });
    await says('Counting the scores');
    assert.equal(await page.locator('#ways').isVisible(), false);
    await reach(page, 9, { bets: { pass: 25, dont_pass: 5 } });
    await says('Your stake is 5 short.');
    await reach(page, 9, { bets: { pass: 5 } });
    await touch(page, '[data-bet="pass"]');
    assert.ok((await sent(page)).includes('bet pass 20'));
    await reach(page, 10, { score: -25, seat: { balance: 0 } });
    await says('the host is giving you the stake');
    await reach(page, 10, { score: -25, seat: { balance: 25 } });
    await press(page, '#way-contrary[aria-disabled="false"]');
    assert.ok((await sent(page)).includes('bet dont_pass 25'));
  }));

test('Ready and Roll are automatic, but wait for the stake of a player who is there', () =>
  screens.open(at(1), { size, prepare }, async (page) => {
    /** @type {[Parameters<typeof at>, number, string[]][]} */
    const steps = [
      [[1], 19, []],
      [[2], 4, ['ready']],
      [[3, { isPoint: true, bets: { pass: 10 } }], 4, ['ready']],
      [[4], 19, []],
      [[5, { shooter: 0, bets: { pass: 10 } }], 12, ['roll']],
      [[6, { shooter: 0 }], 12, ['pass_dice']],
    ];
    for (const [state, seconds, expected] of steps) {
      await reach(page, ...state);
      assert.deepEqual([state, await sentWithin(page, seconds)], [state, expected]);
    }
  }));

test('only a visible page takes its seat again, and not after the player has left', () =>
  screens.open(at(1), { size, prepare }, async (page) => {
    const hide = (/** @type {boolean} */ value) =>
      page.evaluate((value) => void Object.defineProperty(document, 'hidden', { value, configurable: true }), value);
    await page.locator('#ways').waitFor();
    await reach(page, 1, { isWatching: true, hosting: { removed: [MAYA] } });
    assert.deepEqual(await page.locator('#waits, #toast').allTextContents(), ['Taking your seat…', '']);
    await hide(true);
    await reach(page, 1, { isWatching: true });
    assert.deepEqual(await sentWithin(page, 10), []);
    await hide(false);
    assert.equal((await sentWithin(page, 2))[0], 'sit');
    await reach(page, 1);
    await sent(page);
    await choose(page, 'Leave the table');
    await reach(page, 1, { isWatching: true });
    assert.deepEqual(await sentWithin(page, 10), ['stand']);
  }));

test('in an ordinary night, a newcomer sees no closed spots, who is offline, and which bet lost', () => {
  const players = [{ name: 'Maya', ready: true, bets: { pass: 5 } }, { name: 'Anna', ready: true }, { name: 'Bert' }];
  return screens.open(scene('comeout', { round: 1 }), { size, isNew: true }, async (page) => {
    await shoot(page, 'newcomer');
    assert.deepEqual([await controlsOf(page), await page.locator('.spot[inert]').count()], [22, 10]);
    await show(page, scene('comeout', { round: 1, players }));
    await page.locator('#guide', { hasText: 'Waiting for Bert to roll.' }).waitFor();
    await show(page, after(scene('point', { round: 2, players }), [4, 4], 'point_set', { Maya: { field: -5 } }));
    await page.locator('#guide', { hasText: 'stay ready' }).waitFor();
    assert.match(await page.locator('#net').innerText(), /You lost 5\s+Field −5/);
    await shoot(page, 'result');
    await show(
      page,
      withNight(scene('point', { round: 3, players }), { offline: [BERT.slice(0, 12)] }, { [MAYA]: -5 }),
    );
    await page.locator('#waits', { hasText: 'Waiting for Bert (offline) to roll.' }).waitFor();
    await page.locator('.seat[data-state="offline"]', { hasText: 'Bert' }).waitFor();
  });
});

test('no player can end a fair tournament’s rest', () => {
  const resting = at(1, { hosting: { paused: true } });
  const fair = { ...resting.terms.tournament, is_fair: true };
  const terms = { ...resting.terms, tournament: fair, hold: { kind: 'rest' } };
  return screens.open({ ...resting, terms }, { size }, async (page) => {
    await page.locator('#waits', { hasText: 'Over half of the players are offline.' }).waitFor();
    await page.locator('#go[aria-disabled="true"]', { hasText: 'Paused' }).waitFor();
    assert.deepEqual((await measure(page)).faults, []);
  });
});
