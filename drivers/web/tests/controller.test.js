// @ts-check
/** What a tournament's controller shows, on saved responses. `ways.test.js` has what it sends. */

import assert from 'node:assert/strict';
import { after as afterAll, before, test } from 'node:test';
import { press } from './people.js';
import { SIZES, Screens, audit, drawn, sent, shoot, show } from './screens.js';
import { BERT, CHLOE, MAYA, after, at, reach } from './tournament-scenes.js';
import { visibleWords } from './tournament.js';

/** @typedef {import('playwright-core').Page} Page */

const size = SIZES.small;

/** @type {Screens} */
let screens;
before(async () => void (screens = await Screens.start()));
afterAll(() => screens?.close());

/** @param {Page} page @param {string} selector */
const read = async (page, selector) =>
  (await page.locator(`:is(${selector}):visible`).allInnerTexts()).map((text) =>
    text.replace(/\s+/g, ' ').replace(' :', ':').trim(),
  );

/** @param {Page} page @param {string} selector @param {string | RegExp} hasText */
const says = (page, selector, hasText) => page.locator(selector, { hasText }).waitFor();

/** Finds scrolling, small targets, and text that is small, clipped or off screen. @param {Page} page */
const faultsOf = (page) =>
  page.evaluate(() => {
    const { scrollWidth, scrollHeight } = document.documentElement;
    const faults = scrollWidth > innerWidth || scrollHeight > innerHeight ? [`${scrollWidth}x${scrollHeight}`] : [];
    for (const element of document.querySelectorAll(':is(#top, #play) *')) {
      if (!element.checkVisibility({ visibilityProperty: true }) || element.closest('.heard')) continue;
      const { width, height, left, right } = element.getBoundingClientRect();
      const name = `${element.closest('[id]')?.id} "${element.textContent.slice(0, 30)}"`;
      if (element.matches('button') && Math.min(width, height) < 43.9) faults.push(`${name} is ${width}x${height}`);
      if (width <= 1 || ![...element.childNodes].some((node) => node instanceof Text && node.data.trim())) continue;
      const scale = element instanceof SVGGraphicsElement ? (element.getScreenCTM()?.a ?? 1) : 1;
      const pixels = parseFloat(getComputedStyle(element).fontSize) * scale;
      if (innerWidth < 1000 && pixels < 11.99) faults.push(`${name} has ${pixels.toFixed(1)} px`);
      if (left < 0 || right > innerWidth) faults.push(`${name} is off screen`);
      if (element instanceof HTMLElement && element.clientWidth && element.scrollWidth > element.clientWidth + 1)
        faults.push(`${name} is clipped`);
    }
    return faults;
  });

/** Checks every size, and saves the pictures. @param {Page} page @param {string} name */
async function fits(page, name) {
  await page.locator('#ways [aria-disabled="true"]:visible').first().waitFor({ state: 'detached' });
  const faults = [];
  for (const viewport of [SIZES.laptop, SIZES.sideways, SIZES.phone, SIZES.small]) {
    await page.setViewportSize(viewport);
    await drawn(page);
    await shoot(page, `phone-${name}`);
    faults.push(...(await faultsOf(page)).map((fault) => `${name} at ${viewport.width}: ${fault}`));
  }
  assert.deepEqual(faults, []);
  await audit(page);
}

test('a newcomer reads at most 25 words before the first bet, and sees no countdown', () =>
  screens.open(at(0), { size, isNew: true }, async (page) => {
    await page.locator('#stake-card').waitFor();
    await fits(page, 'first');
    const words = await page.evaluate(visibleWords);
    assert.ok(words.length >= 15 && words.length <= 25, words.join(' '));
    assert.deepEqual(await read(page, '#play button, #timer, #felt, #tray'), [
      '10 Cautious With the dice , 10 chips',
      '10 Bold Riskier , 10 chips',
      '10 Contrary Against the dice , 10 chips',
    ]);
  }));

test('the controller shows who leads, and what a roll or a bet has done', () => {
  const point = at(9, { isPoint: true, rolls: 1, bets: { pass: 25 }, shooter: 0 });
  return screens.open(after(point, [4, 1], 'point_stays'), { size }, async (page) => {
    const shown = () => read(page, '#race > *, #result, #news:not(:empty), #hope:not(:empty), #go b');
    await says(page, '#result', 'Nothing decided');
    assert.deepEqual(await shown(), [
      'You: 2nd 470 score',
      'Chloe leads 600',
      'Rolled 5 Nothing decided',
      'You need 9 before 7',
      'ROLL',
    ]);
    await fits(page, 'point');

    // The score counts less than the table has paid.
    const story = { changes: { [MAYA]: { bets: 140, missed: 0 } }, events: [{ type: 'lead', keys: [MAYA] }] };
    await reach(page, after(at(10, { score: 610, story }), [5, 4], 'point_made', { Maya: { pass: 150 } }));
    await page.locator('#way-bold[aria-disabled="false"]').waitFor();
    await fits(page, 'roll');
    assert.deepEqual(await read(page, '#race > *, #result'), [
      'You lead 610 score',
      'Chloe: 2nd 600',
      'You won 140 Nine! Point made',
    ]);
  });
});

test('a big bet takes the screen, and the felt opens on request', () =>
  screens.open(at(9, { bets: { pass: 25 } }), { size }, async (page) => {
    await says(page, '#result', 'You bet 25');
    assert.deepEqual(await read(page, '#hope, #go'), ['You need 7 or 11', 'Bert has the dice']);
    await fits(page, 'bet');
    await reach(page, at(9, { bets: { pass: 25 }, rivalBets: { dont_pass: 300 } }));
    assert.deepEqual(await read(page, '#result'), ['BIG BET Chloe bets 300 on Don’t pass']);
    await fits(page, 'big-bet');

    await press(page, '#open-felt');
    await page.locator('#felt').waitFor();
    await fits(page, 'felt');
    await press(page, '#go[data-action="done"][aria-disabled="false"]');
    await page.locator('#controller').waitFor();
  }));

test('a bust takes the screen, and leaves no room for odds', () => {
  const story = { changes: { [MAYA]: { bets: -180, missed: 0 } }, events: [{ type: 'bust', key: MAYA }] };
  const bust = after(at(10, { score: 0, story }), [3, 4], 'seven_out', { Maya: { pass: -180 } });
  return screens.open(bust, { size }, async (page) => {
    await says(page, '#result', 'bust');
    assert.deepEqual(await read(page, '#result, #ways button b'), [
      'You’re bust Seven out: you lost 180',
      'Cautious',
      'Contrary',
    ]);
    await fits(page, 'bust');
  });
});

test('a seven is no winner for a player who loses on it, and another player’s bust is news', () => {
  const story = { changes: { [MAYA]: { bets: -25, missed: 0 } }, events: [{ type: 'bust', key: BERT }] };
  return screens.open(
    after(at(9, { story }), [3, 4], 'natural', { Maya: { dont_pass: -25 } }),
    { size },
    async (page) => {
      await says(page, '#news', 'Bert is bust!');
      assert.deepEqual(await read(page, '#result'), ['You lost 25 Seven']);
      await fits(page, 'lost');
    },
  );
});

/** @param {Parameters<typeof at>[1]} options */
const last = (options) => after(at(23, options), [5, 4], 'point_made', { Maya: { pass: 50 } });

test('on the last come-out, the main buttons are those that can win', () => {
  return screens.open(last({}), { size }, async (page) => {
    const buttons = async () => [await read(page, '#ways .primary b'), await read(page, '#ways button:not(.primary)')];
    await says(page, '#stake-need', 'You are 130 behind Chloe. Win 181 to finish ahead, unless Chloe raises.');
    await fits(page, 'last');
    assert.deepEqual(await buttons(), [
      ['181 on Pass', '181 on Don’t pass'],
      ['50 on Pass', '50 on Don’t pass'],
    ]);
    await page.evaluate('node.isSlow = true');
    await press(page, '#chase-contrary');
    assert.ok((await sent(page)).includes('bet dont_pass 181'));
  });
});

test('the last come-out hides the bets that are impossible', async () => {
  /** @type {[Parameters<typeof at>[1], string, string[]][]} */
  const cases = [
    [{ score: 300, rivalBets: { pass: 50 } }, 'Win 251 while Chloe loses', ['251 on Don’t pass']],
    [{ score: 25 }, 'No line bet can close that gap.', ['Cautious', 'Contrary']],
    [{ score: 620 }, 'Bet as Chloe does to stay ahead.', ['Cautious', 'Bold', 'Contrary']],
  ];
  for (const [options, advice, main] of cases) {
    await screens.open(last(options), { size }, async (page) => {
      await says(page, '#stake-need', advice);
      assert.deepEqual([await read(page, '#ways .primary b'), await faultsOf(page)], [main, []]);
    });
  }
});

test('a missed stake is announced, and an absence adds up, also after a reload', () =>
  screens.open(at(9, { score: 550 }), { size }, async (page) => {
    await says(page, '#purse', '550');
    await reach(page, at(9, { isPoint: true, score: 525, absence: { missed: 25, skipped: 1 } }));
    await says(page, '#news', /^You missed 1 stake: −25\.$/);
    const back = at(14, { score: 450, absence: { missed: 125, skipped: 5 } });
    await page.addInitScript((answers) => Object.assign(window, { answers }), back);
    await page.reload();
    await says(page, '#news', 'You missed 5 stakes: −125. Your bets won 25. Your score went from 550 to 450.');
    await fits(page, 'return');
    await press(page, '#way-cautious[aria-disabled="false"]');
    await page.locator('#news:empty').waitFor({ state: 'attached' });
  }));

test('a latecomer sees no table until the tournament has loaded, and learns why the score is lower', () => {
  const late = at(3, { isPoint: true });
  delete late.terms.tournament.scores[MAYA];
  late.terms.tournament.is_fair = true;
  /** Holds the night's module back until the page has read the host's record itself. @param {Page} page */
  const prepare = async (page) => {
    await page.route('**/night/nights.js', async (route) => {
      await page.waitForFunction('window.node?.reads > 0');
      await drawn(page);
      await drawn(page);
      early.push(...(await read(page, '#felt, #purse, #tray, #guide:not(:empty)')), ...(await read(page, '#waits')));
      await route.continue();
    });
  };
  /** @type {string[]} */
  const early = [];
  return screens.open(late, { size, isNew: true, prepare }, async (page) => {
    await says(page, '#news', 'You start with 460, because you missed the first stakes.');
    assert.deepEqual(early, ['Connecting to the table…']);
  });
});

test('nobody is told to wait for a player who is waiting for them', () =>
  screens.open(at(9, { isPoint: true, bets: { pass: 25 } }), { size }, async (page) => {
    await says(page, '#go', /^Bert has the dice/);
    const staked = at(10, { bets: { pass: 25 } });
    await reach(page, staked);
    assert.deepEqual(await read(page, '#go'), ['Bert has the dice']);
    await show(page, { ...staked, awaited: [CHLOE] });
    await says(page, '#go', 'Waiting for Chloe');
  }));

test('each way has the colour of its camp', () =>
  screens.open(at(0), { size }, async (page) => {
    await page.locator('#way-bold[aria-disabled="false"]').waitFor();
    const colours = await page
      .locator('#ways button:visible')
      .evaluateAll((all) => all.map((button) => getComputedStyle(button).backgroundColor));
    const [pass, dont] = ['rgb(98, 208, 255)', 'rgb(255, 157, 107)'];
    assert.deepEqual(colours, [pass, pass, dont]);
  }));

test('the smallest phone says once that it is reconnecting, below the scores', () =>
  screens.open(at(1), { size: { width: 320, height: 568 } }, async (page) => {
    await reach(page, at(1));
    await show(page, at(1, { status: { online: false } }));
    await says(page, '#go', 'Offline');
    await shoot(page, 'phone-offline');
    const words = await page.evaluate(visibleWords);
    assert.equal(words.filter((word) => word.startsWith('Reconnecting')).length, 1);
    const [race, banner] = await Promise.all(['#race', '#banner'].map((id) => page.locator(id).boundingBox()));
    assert.ok(race && banner && race.y + race.height <= banner.y);
    assert.deepEqual(await faultsOf(page), []);
  }));
