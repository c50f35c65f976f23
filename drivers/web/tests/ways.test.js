// @ts-check
/** A tournament's bets and automatic steps, on saved responses. `tournament.test.js` plays one with a real host. */

import assert from 'node:assert/strict';
import { after as afterAll, before, test } from 'node:test';
import { words } from '../page/text/table.js';
import { choose, press } from './people.js';
import { after, scene, withNight } from './scenes.js';
import { SIZES, Screens, centre, drawn, sent, shoot, show, touch } from './screens.js';
import { BERT, MAYA, at, reach } from './tournament-scenes.js';

/** @typedef {import('playwright-core').Page} Page */

const size = SIZES.small;
const prepare = (/** @type {Page} */ page) => page.clock.install();

/** @type {Screens} */
let screens;
before(async () => void (screens = await Screens.start()));
afterAll(() => screens?.close());

/** The operations that the page sends by itself within some seconds. @param {Page} page @param {number} seconds */
async function sentWithin(page, seconds) {
  await page.clock.fastForward(seconds * 1000);
  await drawn(page);
  return sent(page);
}

/** @param {Page} page */
const controlsOf = (page) => page.locator(':is(#top, #play) :is(button, input):not([inert], .seat *):visible').count();

test('one key bets the stake, the bold odds go before Ready, and bets stay within the score', () =>
  screens.open(at(9), { size }, async (page) => {
    await page.locator('#way-bold[aria-disabled="false"]').waitFor();
    await page.evaluate('node.isSlow = true');
    await page.locator('#way-bold').press('Enter');
    await page.locator('#go:focus').waitFor();
    assert.deepEqual(await sent(page), ['bet pass 25']);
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
    assert.deepEqual(await sent(page), ['bet odds:pass 50']);
    await page.locator('#open-felt').press('Enter');
    await page.locator('#felt :focus').waitFor();
    await touch(page, '[data-bet="place:6"]');
    assert.deepEqual(await sent(page), []);
    await page.keyboard.press('Escape');
    await page.locator('#controller #go:focus').waitFor();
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
    const says = (/** @type {string} */ hasText) => page.locator('#scene', { hasText }).waitFor();
    await says('Your next stake follows a 9 or a 7');
    await show(page, { ...at(8), terms: at(7, { isPoint: true }).terms });
    await says('Counting the scores');
    assert.equal(await page.locator('#ways').isVisible(), false);
    await reach(page, at(8));
    await page.locator('#stake-title', { hasText: 'Round 2: the stake is 25' }).waitFor();
    await reach(page, at(9, { bets: { pass: 25, dont_pass: 5 } }));
    await says('Your stake is 5 short.');
    await reach(page, at(9, { bets: { pass: 5 } }));
    await press(page, '#open-felt');
    await page.locator('#felt').waitFor();
    await touch(page, '[data-bet="pass"]');
    assert.ok((await sent(page)).includes('bet pass 20'));
    await reach(page, at(10, { score: -25, seat: { balance: 0 } }));
    await says('the host is giving you the stake');
    await reach(page, at(10, { score: -25, seat: { balance: 25 } }));
    await press(page, '#way-contrary[aria-disabled="false"]');
    assert.ok((await sent(page)).includes('bet dont_pass 25'));
  }));

test('Ready and Roll are automatic, but wait for the stake of a player who is there', () =>
  screens.open(at(1), { size, prepare }, async (page) => {
    /** @type {[Parameters<typeof at>, number, string[]][]} */
    const steps = [
      [[1], 19, []],
      [[2], 4, ['ready']],
      [[3, { isPoint: true, bets: { pass: 10 } }], 0.01, ['ready']],
      [[4], 19, []],
      [[4, { bets: { pass: 10 } }], 0.01, ['ready']],
      [[5, { shooter: 0, bets: { pass: 10 } }], 8, ['roll']],
      [[6, { shooter: 0 }], 12, ['pass_dice']],
    ];
    for (const [state, seconds, expected] of steps) {
      await reach(page, at(...state));
      assert.deepEqual([state, await sentWithin(page, seconds)], [state, expected]);
    }
  }));

test('a player at the felt gets time, and an unused felt closes', () => {
  const point = (/** @type {number} */ rolls) => at(3, { isPoint: true, rolls, bets: { pass: 10 } });
  return screens.open(point(0), { size, prepare }, async (page) => {
    assert.deepEqual(await sentWithin(page, 0.01), ['ready']);
    await press(page, '#open-felt');
    await page.locator('#felt').waitFor();
    // The page's clock stands still, so a slow machine cannot use up the time.
    await page.clock.pauseAt(await page.evaluate(() => Date.now() + 30_000));
    const roll = async (/** @type {number} */ rolls) => {
      await page.evaluate((answers) => /** @type {any} */ (window).node.set(answers), point(rolls));
      await page.clock.runFor(100);
    };
    await roll(1);
    await page.clock.runFor(7000);
    assert.deepEqual([await sent(page), await page.locator('#felt').isVisible()], [[], true]);
    await page.clock.runFor(1000);
    assert.deepEqual(await sent(page), ['ready']);
    await roll(2);
    assert.deepEqual([await sent(page), await page.locator('#felt').isVisible()], [['ready'], false]);
  });
});

test('the shooter throws with a tap or a swipe', () => {
  const point = (/** @type {number} */ rolls) => at(3, { isPoint: true, rolls, bets: { pass: 10 }, shooter: 0 });
  return screens.open(point(0), { size, prepare }, async (page) => {
    await page.locator('#controller #go[data-action="roll"]').waitFor();
    // Neither the automatic roll nor the end of a guard can then play a part.
    await page.clock.pauseAt(await page.evaluate(() => Date.now() + 30_000));
    const [x, y] = await centre(page, '#go');
    const swipe = async () => {
      await page.mouse.move(x, y);
      await page.mouse.down();
      await page.mouse.move(x, y - 200, { steps: 4 });
      await page.mouse.up();
    };
    for (const [index, gesture] of [() => page.touchscreen.tap(x, y), swipe].entries()) {
      await page.evaluate((answers) => /** @type {any} */ (window).node.set(answers), point(index + 1));
      await page.clock.runFor(100);
      await sent(page);
      await gesture();
      assert.deepEqual(await sent(page), ['roll']);
    }
  });
});

test('a short pause is not shown, and does not cost a bet', () =>
  screens.open(at(0), { size, prepare }, async (page) => {
    await page.locator('#way-cautious[aria-disabled="false"]').waitFor();
    await page.clock.pauseAt(await page.evaluate(() => Date.now() + 30_000));
    /** @param {boolean} paused @param {number} ms */
    const pause = async (paused, ms) => {
      const change = { answers: at(0, { hosting: { paused } }), refusal: paused ? 'paused' : '' };
      await page.evaluate(({ answers, refusal }) => {
        const { node } = /** @type {any} */ (window);
        return Object.assign(node, { refusal, cause: { code: refusal } }).set(answers);
      }, change);
      await page.clock.runFor(ms);
    };
    await pause(true, 900);
    await page.touchscreen.tap(...(await centre(page, '#way-cautious')));
    await pause(false, 2000);
    assert.deepEqual(await sent(page), ['bet pass 10', 'bet pass 10']);
    assert.equal(await page.locator('#toast[data-bad]').count(), 0);
    await pause(true, 2000);
    assert.match(await page.locator('#go').innerText(), /Paused/);
  }));

test('only a visible page takes its seat again, and not after the player has left', () =>
  screens.open(at(1), { size, prepare }, async (page) => {
    const hide = (/** @type {boolean} */ value) =>
      page.evaluate((value) => void Object.defineProperty(document, 'hidden', { value, configurable: true }), value);
    await page.locator('#ways').waitFor();
    await reach(page, at(1, { isWatching: true, hosting: { removed: [MAYA] } }));
    assert.deepEqual(await page.locator('#waits, #toast').allTextContents(), ['Taking your seat…', '']);
    await hide(true);
    await reach(page, at(1, { isWatching: true }));
    assert.deepEqual(await sentWithin(page, 10), []);
    await hide(false);
    assert.equal((await sentWithin(page, 2))[0], 'sit');
    await reach(page, at(1));
    await sent(page);
    await choose(page, 'Leave the table');
    await reach(page, at(1, { isWatching: true }));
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
    await page.setViewportSize(SIZES.phone);
    await show(
      page,
      after(scene('comeout', { round: 3, players }), [5, 6], 'natural', {
        Maya: { dont_pass: -25 },
        Anna: { field: 5 },
      }),
    );
    await page.locator('#words', { hasText: /^Eleven$/ }).waitFor();
    assert.ok(await page.locator('#net small').evaluate((part) => part.scrollWidth <= part.clientWidth));
    assert.equal(await page.locator('[data-bet="field"][data-result]').count(), 0);
    await show(page, withNight(scene('point', { round: 4, players }), { offline: [BERT] }, { [MAYA]: -5 }));
    await page.locator('#waits', { hasText: 'Waiting for Bert (offline) to roll.' }).waitFor();
    await page.locator('.seat[data-state="offline"]', { hasText: 'Bert' }).waitFor();
  });
});

test('no player can end a tournament’s rest', () => {
  const resting = at(1, { hosting: { paused: true } });
  const terms = { ...resting.terms, hold: { kind: 'rest' } };
  return screens.open({ ...resting, terms }, { size }, async (page) => {
    await page.locator('#waits', { hasText: 'Over half of the players are offline.' }).waitFor();
    await page.locator('#go[aria-disabled="true"]', { hasText: 'Paused' }).waitFor();
    assert.equal(await page.locator('#ways:visible, #open-felt:visible').count(), 0);
  });
});

test('every text of the controller’s main button fits the smallest phone', () =>
  screens.open(at(1, { bets: { pass: 10 } }), { size, prepare }, async (page) => {
    const button = page.locator('#controller #go');
    await button.waitFor();
    const labels = Object.values(words.go).map(([label = '']) => label.replace('{who}', 'Maya'));
    const isClipped = (/** @type {Element} */ button, /** @type {string[]} */ labels) =>
      labels.filter((label) => {
        const line = Object.assign(/** @type {Element} */ (button.children[0]), { textContent: label });
        return line.scrollWidth > line.clientWidth;
      });
    assert.deepEqual(await button.evaluate(isClipped, labels), []);
  }));

test('a refused Ready is sent again', () =>
  screens.open(at(1), { size, prepare }, async (page) => {
    await page.locator('#way-bold[aria-disabled="false"]').waitFor();
    await page.clock.pauseAt(await page.evaluate(() => Date.now() + 30_000));
    /** @param {ReturnType<typeof at>} answers @param {string} refusal */
    const set = (answers, refusal) =>
      page.evaluate(
        ({ answers, refusal }) => Object.assign(/** @type {any} */ (window).node, { refusal }).set(answers),
        {
          answers,
          refusal,
        },
      );
    const sentAfter = (/** @type {number} */ ms) => page.clock.runFor(ms).then(() => sent(page));
    await set(at(1, { bets: { pass: 10 } }), 'busy');
    assert.deepEqual(await sentAfter(1000), ['ready']);
    await set(at(1, { bets: { pass: 10 } }), '');
    assert.deepEqual([await sentAfter(2000), await sentAfter(5000)], [['ready'], []]);
  }));

test('Ready waits while the odds of the bold way cannot be bet yet', () =>
  screens.open(at(1), { size, prepare }, async (page) => {
    await page.locator('#way-bold[aria-disabled="false"]').waitFor();
    await page.clock.pauseAt(await page.evaluate(() => Date.now() + 30_000));
    const point = at(1, { isPoint: true, bets: { pass: 10 } });
    point.seat.choices = point.seat.choices.filter((/** @type {{bet: string}} */ { bet }) => bet !== 'odds:pass');
    // The point is on as soon as the bet is final.
    await page.evaluate((answers) => {
      document.getElementById('way-bold')?.click();
      return /** @type {any} */ (window).node.set(answers);
    }, point);
    const sentAfter = (/** @type {number} */ ms) => page.clock.runFor(ms).then(() => sent(page));
    assert.deepEqual([await sentAfter(2000), await sentAfter(3000)], [['bet pass 10'], ['ready']]);
  }));
