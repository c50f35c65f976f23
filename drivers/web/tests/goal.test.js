// @ts-check
/** A night's lobby, race, breaks, rests and limits on saved responses. `evening.test.js` plays them with a real host. */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after as afterAll, before, test } from 'node:test';
import { choose } from './people.js';
import { STARTED_MS, after, keyOf, scene, withNight } from './scenes.js';
import { SIZES, Screens, audit, drawn, measure, sent, shoot, show } from './screens.js';

/** @typedef {import('playwright-core').Page} Page */
/** @typedef {import('./scenes.js').Answers} Answers */

const [MAYA, HOST, BERT, CHLOE] = [keyOf(0), keyOf(1), keyOf(2), keyOf(3)];
const size = SIZES.small;
const STOPPED_MS = 5000;

/** @type {Screens} */
let screens;
before(async () => void (screens = await Screens.start()));
afterAll(() => screens?.close());

/** Adds a night with a goal to a scene. @param {Answers} answers @param {object} terms @param {Record<string, number>} [nets] @returns {Answers} */
function hosted(answers, terms, nets = { [HOST]: 900, [CHLOE]: 125, [MAYA]: -5 }) {
  return withNight(answers, { goal: { rolls: 120, last_round: 120 }, ...terms }, nets);
}

/** @param {Page} page @returns {Promise<string[]>} */
const said = (page) =>
  page.evaluate(() => /** @type {any} */ (window).node.lines.map((/** @type {any} */ { text }) => text));

/** Finds what covers the countdown or cuts it off. @param {Page} page */
const faultsOf = (page) =>
  page.evaluate(() => {
    const boxes = (/** @type {string} */ selector) =>
      [...document.querySelectorAll(selector)].map((element) => ({ element, box: element.getBoundingClientRect() }));
    const parts = boxes('#goal strong, #leader, #night-lobby');
    const others = boxes('#top button, #purse, .seat');
    return parts.flatMap(({ element, box }) => {
      const isCut = element.scrollWidth > element.clientWidth + 1 || box.right > innerWidth || box.bottom > innerHeight;
      const isCovered = others.some(
        ({ box: other }) =>
          Math.min(box.right, other.right) - Math.max(box.left, other.left) > 1 &&
          Math.min(box.bottom, other.bottom) - Math.max(box.top, other.top) > 1,
      );
      return isCut || isCovered ? [`"${element.textContent}" is ${isCut ? 'cut off' : 'covered'}`] : [];
    });
  });

test('the lobby seats a member once, fits every screen, and hands the focus to the table', () => {
  const terms = { lobby: true, rebuys: { limit: 2, max_bought_in: 2250 }, equal_chips: 1250 };
  const at = (/** @type {boolean} */ paused, isWatching = false) =>
    hosted(scene('comeout', { round: 1, isWatching, hosting: { paused } }), terms, { [MAYA]: 0 });
  return screens.open(at(true, true), { size }, async (page) => {
    await page.locator('#lobby-terms').waitFor();
    await show(page, at(true, true));
    assert.deepEqual(await sent(page), ['sit']);
    await show(page, at(true));
    assert.deepEqual(await page.locator('#lobby-terms li, #go b').allTextContents(), [
      'Win the most chips in 120 rolls, plus the shooter’s last turn.',
      'You can get more chips 2 times.',
      'All are topped up to 1,250 chips.',
      'You’re in',
    ]);
    for (const viewport of Object.values(SIZES).reverse()) {
      await page.setViewportSize(viewport);
      await drawn(page);
      await shoot(page, 'lobby');
      assert.deepEqual(
        [viewport, ...(await measure(page)).faults, ...(await faultsOf(page))],
        [viewport, 'no dice', 'no timer', 'no puck'],
      );
    }
    await audit(page);
    await page.locator('#night-lobby .bare').focus();
    await show(page, at(false));
    await page.locator('#go:focus').waitFor();
    await page.locator('#preview', { hasText: 'more chips 2 times.' }).waitFor();
    assert.deepEqual((await measure(page)).faults, []);
  });
});

test('the countdown and a break fit every screen', () => {
  const hold = { kind: 'break', by: BERT, until_ms: Date.now() };
  return screens.open(hosted(scene('point', { hosting: { paused: true } }), { hold }), { size }, async (page) => {
    await page.locator('#goal', { hasText: '114 rolls left 2nd, 130 behind Chloe' }).waitFor();
    for (const line of ['#waits', '#call'])
      await page.locator(line, { hasText: 'Bert asked for a break until' }).waitFor();
    await audit(page);
    for (const [name, viewport] of Object.entries({ ...SIZES, tv: { width: 960, height: 540 } })) {
      if (name === 'tv') await page.evaluate(() => (location.hash += '&tv'));
      if (name === 'tv') await page.locator('#waits', { hasText: 'on your phone' }).waitFor();
      await page.setViewportSize(viewport);
      await drawn(page);
      if (process.env.BITCRAPS_SHOTS)
        await page.screenshot({ path: join(process.env.BITCRAPS_SHOTS, `goal-${name}.png`) });
      const { faults } = name === 'tv' ? { faults: [] } : await measure(page);
      assert.deepEqual([name, ...faults, ...(await faultsOf(page))], [name]);
    }
    await audit(page);
  });
});

test('the header has the place and the gap among those who bet, and counts down to the last hand', () =>
  screens.open(hosted(scene('comeout'), {}), { size }, async (page) => {
    /** @type {[number, boolean, Record<string, number>, string][]} */
    const cases = [
      [7, false, { [MAYA]: 0, [BERT]: 0 }, '114 rolls left No leader yet'],
      [8, false, { [CHLOE]: 0, [MAYA]: -5, [BERT]: -9 }, '113 rolls left 1st, 4 ahead'],
      [8, false, { [CHLOE]: 62, [BERT]: 9, [MAYA]: -5 }, '113 rolls left 3rd, 67 behind Chloe'],
      [9, true, { [MAYA]: 5, [BERT]: 5 }, 'Last hand Tied for 1st'],
      [120, true, { [BERT]: 5, [CHLOE]: -2 }, '1 roll left Bert leads by 7'],
      [125, true, { [BERT]: 5 }, 'Last hand Bert is at +5'],
    ];
    for (const [round, isLast, nets, text] of cases) {
      await show(page, hosted(scene('comeout', { round, hosting: { last_hand: isLast } }), {}, nets));
      await page.locator('#goal', { hasText: text }).waitFor();
    }
    await show(page, hosted(scene('comeout', { round: 125 }), { goal: null }));
    await page.locator('#goal:not([data-left])', { hasText: 'Kitchen 2nd, 130 behind Chloe' }).waitFor();
    assert.equal(await page.locator('#chat').getAttribute('aria-label'), 'Chat');
  }));

test('a player ends a rest by keyboard, and learns why a break or a re-buy is refused', () => {
  const rest = { hold: { kind: 'rest' } };
  const paused = (/** @type {boolean} */ away) => scene('point', { seat: { away }, hosting: { paused: true } });
  return screens.open(hosted(paused(true), rest), { size }, async (page) => {
    const playOn = async () => {
      await page.locator('#go[data-action="resume"][aria-disabled="false"]', { hasText: 'Play on' }).press('Enter');
      await drawn(page);
      return [await sent(page), await said(page)];
    };
    assert.deepEqual(await playOn(), [['sit'], []]);
    await show(page, hosted(paused(false), rest));
    assert.deepEqual(await playOn(), [[], ['/back']]);

    /** @type {[object, string][]} */
    const refusals = [
      [{ round: 8, players: {} }, 'Ask again after the next roll'],
      [{ round: 1, players: { [MAYA]: 4e12 } }, 'You can ask for another break at'],
    ];
    for (const [next, text] of refusals) {
      await show(page, hosted(scene('point'), { next_break: next }));
      await choose(page, 'Ask for a break');
      await page.locator('#toast', { hasText: text }).waitFor();
    }
    assert.deepEqual(await said(page), ['/back']);

    const member = { host: HOST, buy_in: 500, bought: 3000, wants_rebuy: false };
    await page.evaluate((member) => void Object.assign(/** @type {any} */ (window).node, { member }), member);
    const broke = scene('comeout', { seat: { balance: 0 } });
    await show(page, hosted(broke, { rebuys: { limit: 2, max_bought_in: 1500 } }));
    await page.locator('#go[data-action="rebuy"]').waitFor();
    await show(page, hosted(broke, { rebuys: { limit: 1, max_bought_in: 1000 } }));
    await page.locator('#waits', { hasText: 'No re-buys left: tonight’s limit is 1.' }).waitFor();
    assert.deepEqual((await measure(page)).faults, []);
  });
});

test('the plan comes only from the host’s record, and no chat line changes it', () => {
  const at = (/** @type {object} */ terms) => hosted(scene('point', { hosting: { paused: true } }), terms);
  return screens.open({ ...at({}), terms: undefined }, { size }, async (page) => {
    await page.locator('#waits', { hasText: 'paused' }).waitFor();
    await page.evaluate(`node.say(1, '[night] 50 rolls, through roll 50', '${HOST}')`);
    await page.locator('#chat[aria-label*="1"]').waitFor();
    assert.equal(await page.locator('#goal[data-left]').count(), 0);
    await show(page, at({ goal: { rolls: 20, last_round: 20 }, hold: { kind: 'rest' } }));
    await page.locator('#goal', { hasText: '14 rolls left' }).waitFor();
    await page.locator('#go[data-action="resume"]', { hasText: 'Play on' }).waitFor();
    // The host ends a break for a lobby.
    await show(page, at({ hold: { kind: 'break' }, lobby: true }));
    await page.locator('#play[data-hold="break"]').waitFor();
    assert.equal(await page.locator('#night-lobby').isVisible(), false);
    await show(page, at({ lobby: true }));
    await page.locator('#night-lobby').waitFor();
  });
});

test('a page offers no break while breaks are off, and says why', () => {
  const at = (/** @type {boolean} */ isOff) => hosted(scene('point', { hosting: {} }), { breaks_off: isOff });
  return screens.open(at(true), { size }, async (page) => {
    const offers = async () => {
      await page.locator('#menu').click();
      await page.locator('#menu-sheet[open]').waitFor();
      const count = await page.getByRole('button', { name: 'Ask for a break' }).count();
      await page.keyboard.press('Escape');
      await page.locator('#menu-sheet[open]').waitFor({ state: 'detached' });
      return count;
    };
    await page.locator('#goal[data-left]').waitFor();
    assert.equal(await offers(), 0);
    await page.locator('#chat').click();
    await page.locator('#say').fill('/break');
    await page.keyboard.press('Enter');
    await page.locator('#chat-sheet', { hasText: 'The host has turned breaks off.' }).waitFor();
    await page.keyboard.press('Escape');
    await show(page, at(false));
    assert.equal(await offers(), 1);
    await choose(page, 'Ask for a break');
    await show(page, at(true));
    await page.locator('#toast', { hasText: 'The host has turned breaks off.' }).waitFor();
    assert.deepEqual(await said(page), ['/break']);
    await page.locator('#chat').click();
    assert.equal(await page.locator('.chat-lines li').count(), 0);
  });
});

test('a night at last week’s table starts without its dice, winnings and count', () => {
  const lastWeek = after(scene('comeout'), [6, 6], 'craps', { Maya: { field: 15 } });
  return screens.open(lastWeek, { size }, async (page) => {
    await page.locator('#net', { hasText: 'You won 15' }).waitFor();
    await show(page, hosted(lastWeek, {}));
    await page.locator('#words', { hasText: 'Place your bets' }).waitFor();
    assert.equal(await page.locator('#history b, .gain:not(:empty), #dice[data-round="6"]').count(), 0);
    const next = after(scene('comeout', { round: 8 }), [1, 1], 'craps');
    await show(page, hosted({ ...next, roll: { ...next.roll, time_ms: STARTED_MS + 1 } }, {}));
    await page.locator('#history', { hasText: /^2Hand: 1 roll$/ }).waitFor();
  });
});

test('the timer stops while the page is offline, and the host’s record tells of a stop', () =>
  screens.open(hosted(scene('point'), {}), { size }, async (page) => {
    const offline = hosted(scene('point', { status: { online: false } }), {});
    await page.locator('#goal[data-left]').waitFor();
    await page.locator('#timer[data-phase="betting"]').waitFor();
    await show(page, offline);
    await page.locator('#banner', { hasText: 'Reconnecting' }).waitFor();
    await page.locator('#timer[data-phase="idle"]').waitFor();
    await choose(page, 'Standings');
    await page.locator('#standings-sheet tbody', { hasText: 'Chloe' }).waitFor();
    await page.keyboard.press('Escape');

    // Other validators play on.
    const stopped = (/** @type {object} */ status) => hosted(scene('point', { status }), { stopped_ms: STOPPED_MS });
    for (const status of [{ time_ms: STOPPED_MS }, { time_ms: STOPPED_MS + 60_000, online: false }]) {
      await show(page, stopped(status));
      await drawn(page);
      assert.equal(await page.locator('#closing').count(), 0);
    }
    await show(page, stopped({ time_ms: STOPPED_MS, online: false }));
    await page.locator('#closing-winner', { hasText: 'The host has stoppedChloe leads with +125.' }).waitFor();
    await audit(page);
  }));

test('a stopped night names the season’s absent members, and counts brought chips as put in', () => {
  const at = (/** @type {boolean} */ online) => {
    const answers = hosted(
      scene('point', { status: { online, time_ms: STOPPED_MS } }),
      { equal_chips: 1200, brought: { [MAYA]: 200 }, stopped_ms: STOPPED_MS },
      { [MAYA]: -5 },
    );
    const { tonight } = answers.night;
    const overall = { ...tonight, players: [{ key: keyOf(9), net: 40, bought_in: 500 }, ...tonight.players] };
    return {
      ...answers,
      names: { ...answers.names, [keyOf(9)]: 'Dave' },
      night: { ...answers.night, night: 2, overall },
    };
  };
  return screens.open(at(true), { size }, async (page) => {
    await page.locator('#goal[data-left]').waitFor();
    await show(page, at(false));
    await page.locator('#closing-season', { hasText: 'Dave' }).waitFor();
    assert.deepEqual(await page.locator('#closing-standings :is(thead, tbody) tr > :nth-child(3)').allTextContents(), [
      'Put in',
      '1,200',
    ]);
  });
});
