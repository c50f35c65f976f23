// @ts-check
/** A tournament's lobby and ending, on saved responses. `rematch.test.js` plays one with a real host. */

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { press } from './people.js';
import { keyOf, scene, tournament, withNight } from './scenes.js';
import { SIZES, Screens, audit, drawn, show } from './screens.js';
import { visibleWords } from './tournament.js';

/** @typedef {import('playwright-core').Page} Page */

const SHOTS = process.env.BITCRAPS_SHOTS;
const size = SIZES.small;
const TV = { width: 1920, height: 1080 };
/** The page's player is the first. The second is the bank's account. */
const NAMES = ['Ben', 'Anna', 'Nora', 'Cleo', 'Dev', 'Wilhelmina Wolfeschlegelstein', ...'EFGHIJKLMOPQR'];
const KEYS = NAMES.map((_, index) => keyOf(index)).filter((key) => key !== keyOf(1));
const [BEN = '', NORA = '', CLEO = '', DEV = ''] = KEYS;
const AWARDS = Object.entries({
  comeback: ['Comeback', 'climbed 185 from a low'],
  big_win: ['Big win', '230 on one roll'],
  hot_shooter: ['Hot shooter', 'won 4 come-outs for Pass'],
  contrarian: ['Contrarian', "9 come-outs on Don't pass"],
  front_runner: ['Front-runner', 'led after 7 come-outs'],
  streak: ['Streak', 'won 3 come-outs in a row'],
  high_roller: ['High roller', '150 at stake on one roll'],
  hard_luck: ['Hard luck', 'lost 80 on one roll'],
  reliable: ['Reliable', 'bet 1 stake'],
  spectator: ['Spectator', 'watched the dice'],
});

/** @type {Screens} */
let screens;
before(async () => void (screens = await Screens.start()));
after(() => screens?.close());

/** @param {number} count @param {Parameters<typeof scene>[1]} [options] */
function tableOf(count, options) {
  const table = scene('comeout', {
    players: NAMES.slice(0, count + 1).map((name) => ({ name })),
    shooter: 0,
    ...options,
  });
  table.table.seats.splice(1, 1);
  table.status.name = table.table.name;
  return table;
}

/** A tournament before and after its end. @param {number[]} figures The scores, in the order of `KEYS`. @param {{terms?: object, report?: object, isFair?: boolean}} [options] */
function played(figures, { terms = {}, report = {}, isFair = false } = {}) {
  const scores = Object.fromEntries(figures.map((score, index) => [KEYS[index], score]));
  const nets = Object.fromEntries(Object.entries(scores).map(([key, score]) => [key, score - 500]));
  const final = { ...tournament(24, scores, 80), is_fair: isFair, has_ended: true };
  const totalsOf = (/** @type {number} */ score) => ({ start: 500, won: score - 120, lost: 355, missed: 25 });
  const story = {
    round: 79,
    changes: {},
    events: [],
    totals: Object.fromEntries(Object.entries(scores).map(([key, score]) => [key, totalsOf(score)])),
  };
  const open = withNight(tableOf(figures.length, { round: 79 }), { tournament: tournament(23, scores, 79) }, nets);
  const closed = {
    ...open,
    night: { ...open.night, is_open: false },
    terms: { ...open.terms, tournament: final, closed: Object.fromEntries(KEYS.map((key) => [key, 1000])), ...terms },
    report: {
      tournament: final,
      is_computed: true,
      summary: 'Final scores checked on this device, from 79 rolls.',
      alarms: [],
      claims: [],
      missing_receipts: 0,
      story,
      awards: Object.keys(scores).map((key, index) => {
        const [type, [title, fact] = []] = AWARDS[index % AWARDS.length] ?? [];
        return { key, type, title, fact };
      }),
      ...report,
    },
  };
  for (const part of [open.night, open.terms, closed.night, closed.terms])
    Object.assign(part, { night: 3, started_ms: Date.UTC(2027, 0, 8, 19) });
  return { open, closed };
}

/** Shows the end of a night. @param {Record<'open' | 'closed', import('./scenes.js').Answers>} night @param {Partial<Parameters<Screens['open']>[1]>} options @param {(page: Page) => Promise<void>} check */
const atEnd = ({ open, closed }, options, check) =>
  screens.open(open, { size, ...options }, async (page) => {
    await page.locator('#goal[data-played="23"]').waitFor({ state: 'attached' });
    await show(page, closed);
    await page.locator('#closing[data-finale] #closing-standings', { hasText: 'Ben' }).waitFor();
    await check(page);
  });

/** @param {Page} page */
async function turnIntoTv(page) {
  await page.evaluate(() => {
    const { answers } = /** @type {any} */ (window).node;
    // A TV has a key of its own.
    answers.status.peer = 'f'.repeat(64);
    location.hash += '&tv';
  });
  await page.setViewportSize(TV);
  await page.evaluate(() => document.dispatchEvent(new Event('visibilitychange')));
  await page.locator('.tv #closing-standings', { hasNotText: '(you)' }).waitFor();
}

/** The visible text of each element, on one line. @param {Page} page @param {string} selector */
const read = async (page, selector) =>
  (await page.locator(selector).allInnerTexts()).map((text) => text.replace(/\s+/g, ' ').trim());

/** Saves a picture, and fails on text that is cut off or too small. @param {Page} page @param {string} name */
async function inspect(page, name) {
  await drawn(page);
  if (SHOTS) await page.screenshot({ path: join(SHOTS, `${name}.png`) });
  const faults = await page.evaluate(() => {
    const { scrollWidth, scrollHeight } = document.documentElement;
    const isTv = document.body.matches('.tv');
    const faults = scrollWidth > innerWidth || (isTv && scrollHeight > innerHeight) ? ['the page scrolls'] : [];
    for (const part of document.querySelectorAll('#closing-stage, #closing-standings, #closing-own, .step, .honour'))
      if (part.scrollHeight > part.clientHeight + 2 || part.scrollWidth > part.clientWidth + 1)
        faults.push(`${part.id || part.className} is cut off`);
    for (const part of document.querySelectorAll(':is(#top, #closing, #play) *')) {
      const hasText = [...part.childNodes].some((node) => node instanceof Text && node.data.trim());
      const isSeen = hasText && part.checkVisibility({ visibilityProperty: true }) && !part.closest('.heard');
      if (isSeen && parseFloat(getComputedStyle(part).fontSize) < (isTv ? 22 : 12))
        faults.push(`"${part.textContent}" is small`);
    }
    return faults;
  });
  assert.deepEqual(faults, [], name);
}

test('the ending has a podium, awards, wins, a sum and who wants a rematch', () => {
  const terms = { wins: { [NORA]: 2, [DEV]: 1 }, holders: [NORA], rematch: [CLEO, DEV] };
  return atEnd(played([545, 730, 410, 275], { terms }), {}, async (page) => {
    await page.locator('#closing-wishes', { hasText: 'Cleo and Dev want a rematch' }).waitFor();
    assert.deepEqual(await read(page, '#closing-title, #closing-podium li, #closing-own'), [
      'Nora wins the tournament',
      'Nora 1st 730 2 wins',
      'Ben 2nd 545',
      'Cleo 3rd 410',
      'Comeback climbed 185 from a low You 2nd Start 500 Won +425 Lost −355 Missed −25 Score = 545',
    ]);
    assert.deepEqual(await read(page, '#closing-standings tbody tr, #closing .score-check'), [
      '1 Nora 2 wins Big win 230 on one roll 730',
      '2 Ben (you) Comeback climbed 185 from a low 545',
      '3 Cleo Hot shooter won 4 come-outs for Pass 410',
      "4 Dev 1 win Contrarian 9 come-outs on Don't pass 275",
      'Final scores checked on this device, from 79 rolls.',
    ]);
    assert.doesNotMatch(await page.locator('body').innerText(), /chips|Net|Sevens|The dice/);
    await inspect(page, 'phone-podium');
    const { y = Infinity, height = 0 } = (await page.locator('#closing-next').boundingBox()) ?? {};
    assert.ok(y + height <= size.height, 'the rematch needs no scrolling');
    await audit(page);

    const [download] = await Promise.all([page.waitForEvent('download'), press(page, '#closing-picture')]);
    assert.equal((await readFile(await download.path())).toString('latin1', 1, 4), 'PNG');
    if (SHOTS) await download.saveAs(join(SHOTS, 'podium-saved.png'));
    for (const name of /** @type {const} */ (['sideways', 'laptop'])) {
      await page.setViewportSize(SIZES[name]);
      await page.evaluate(() => scrollTo(0, 0));
      await inspect(page, `podium-${name}`);
    }
    await turnIntoTv(page);
    await page.locator('#closing-next', { hasText: 'Ask on your phone' }).waitFor();
    assert.equal(await page.locator('#closing button:visible').count(), 0);
    await inspect(page, 'tv-podium');
    await audit(page);
  });
});

test('a request for a rematch is repeated, and confirmed only once the host lists it', () => {
  const night = played([545, 730]);
  return atEnd(night, {}, async (page) => {
    await press(page, '#closing-rematch');
    await page.waitForFunction(() => /** @type {any} */ (window).node.rematchRequests === 2);
    assert.deepEqual(await read(page, '#closing-rematch'), ['Rematch: not sent yet']);
    await show(page, played([545, 730], { terms: { rematch: [BEN] } }).closed);
    await page.locator('#closing-rematch[data-asked]', { hasText: 'You asked for a rematch' }).waitFor();
  });
});

for (const [name, figures, steps] of /** @type {[string, number[], string[]][]} */ ([
  ['one player', [480], ['Ben 1st 480']],
  ['six players', [6, 5, 4, 3, 2, 1], ['Ben 1st 6', 'Nora 2nd 5', 'Cleo 3rd 4']],
  ['two players', [480, 1520], ['Nora 1st 1,520', 'Ben 2nd 480']],
  ['a shared first place', [600, 600, 300], ['Ben and Nora 1st 600', 'Cleo 3rd 300']],
  [
    'a crowd',
    KEYS.map((_, index) => (index === 4 ? 900 : index > 9 ? 600 : 300 + index)),
    ['Wilhelmina Wolfeschlegelstein 1st 900', 'J, K and 6 others 2nd 600'],
  ],
])) {
  test(`the podium of ${name} fits a phone and a TV`, () =>
    atEnd(played(figures), {}, async (page) => {
      await page.locator('#closing-podium', { hasText: steps[0]?.split(' 1st')[0] }).waitFor();
      assert.deepEqual(await read(page, '#closing-podium li'), steps);
      assert.equal(await page.locator('#closing-standings [data-award] .honour').count(), figures.length);
      await inspect(page, `podium-${figures.length}-phone`);
      await turnIntoTv(page);
      await inspect(page, `podium-${figures.length}-tv`);
    }));
}

test('a roll-off gives everybody a step of their own', () =>
  atEnd(played([680, 680, 680, 680, 680, 680, 680, 680], { isFair: true }), {}, async (page) => {
    await page.locator('#closing-detail', { hasText: 'A roll-off broke the tie.' }).waitFor();
    const steps = await read(page, '#closing-podium .step');
    assert.deepEqual(
      steps.map((step) => step.replace(/: [\d, ]+$/, '')),
      ['1st 680 Roll-off', '2nd 680 Roll-off', '3rd 680 Roll-off'],
    );
    await inspect(page, 'podium-roll-off-phone');
    await turnIntoTv(page);
    await inspect(page, 'podium-roll-off-tv');
  }));

test('a podium that this device has not checked says so, and has no awards', () => {
  const { open, closed } = played([545, 730]);
  return atEnd({ open, closed: { ...closed, report: null } }, {}, async (page) => {
    await page.locator('#closing-title', { hasText: 'Nora wins' }).waitFor();
    assert.deepEqual(await read(page, '#closing-own, #closing-next, #closing-standings tbody tr, .score-check'), [
      'You 2nd',
      'Ask for a rematch',
      '1 Nora 730',
      '2 Ben (you) 545',
      'The scores are the host’s word: they are not checked on this device yet.',
    ]);
  });
});

test('the podium is revealed from third to first, and nothing gives the winner away', () => {
  /** Notes what can be seen whenever the reveal moves on. @param {Page} page */
  const prepare = (page) =>
    page.addInitScript(() => {
      /** @type {string[]} */
      const seen = [];
      const note = () => {
        const parts = document.querySelectorAll(
          '#closing .standing, #closing-headline, #closing-own, #closing-standings',
        );
        const shown = [...parts].filter(
          (part) => part.getAnimations().length || getComputedStyle(part).opacity !== '0',
        );
        const names = shown.map((part) => part.id.replace('closing-', '') || part.parentElement?.dataset.place).join();
        if (parts.length && names !== seen.at(-1)) seen.push(names);
      };
      new MutationObserver(note).observe(document, {
        subtree: true,
        childList: true,
        attributeFilter: ['data-reveal'],
      });
      Object.assign(window, { seen });
    });
  return atEnd(played([545, 730, 410]), { motion: true, prepare }, async (page) => {
    await page.locator('#closing[data-reveal="0"] #closing-podium li').first().waitFor();
    const seen = /** @type {string[]} */ (await page.evaluate('seen'));
    assert.deepEqual(seen.slice(Math.max(0, seen.indexOf(''))), ['', '3', '2,3', 'headline,1,2,3,own,standings']);
  });
});

test('there is no podium until the check has ended, and an alarm is on the first screen', () => {
  const night = played([545, 730, 410], { report: { is_computed: false, wanted_roll: 3, story: null } });
  return atEnd(night, { motion: true }, async (page) => {
    assert.deepEqual(await read(page, '#closing-title, #closing-detail, #closing-podium li, [data-winner]'), [
      'The tournament is over',
      'Checking the scores…',
    ]);
    await show(page, { ...night.closed, status: { ...night.closed.status, online: false } });
    await page.locator('#closing-detail', { hasText: 'once it has reconnected' }).waitFor();
    assert.deepEqual(await read(page, '#closing-podium li, [data-winner]'), []);
    const alarms = [`The host gives ${BEN} a score of 900, but the rolls give a score of 545.`];
    await show(page, played([545, 730, 410], { report: { alarms } }).closed);
    const alarm = page.locator('#closing .score-alarm', { hasText: 'gives Ben a score of 900' });
    await alarm.waitFor();
    assert.equal(await page.locator('#closing').getAttribute('data-reveal'), '0');
    const { y = Infinity, height = 0 } = (await alarm.boundingBox()) ?? {};
    assert.ok(y + height <= size.height, 'the alarm needs no scrolling');
    await page.emulateMedia({ reducedMotion: 'reduce' });
    await inspect(page, 'podium-alarm-phone');
    await turnIntoTv(page);
    await inspect(page, 'podium-alarm-tv');
  });
});

test('a guest’s lobby crowns the holder in a few words, and its help teaches the tournament', () => {
  const lobby = (/** @type {object} */ terms) =>
    withNight(
      tableOf(4, { round: 1, hosting: { paused: true } }),
      { lobby: true, tournament: { ...tournament(0, {}, 1), come_outs: 4 }, ...terms },
      Object.fromEntries(KEYS.slice(0, 4).map((key) => [key, 0])),
    );
  return screens.open(lobby({ wins: { [NORA]: 2 }, holders: [NORA] }), { size, isNew: true }, async (page) => {
    await page.locator('#lobby-throne:has(.crown)', { hasText: 'Nora' }).waitFor();
    assert.deepEqual(await read(page, '#lobby-throne, #lobby-players'), [
      'Nora 2 wins Reigning champion',
      'Ben Cleo Dev',
    ]);
    await inspect(page, 'phone-lobby');
    const words = (await page.evaluate(visibleWords)).filter((word) => ![...NAMES, 'Kitchen'].includes(word));
    assert.ok(words.length <= 15, words.join(' '));
    assert.equal(await page.locator('#lobby-invitation').count(), 0);
    await audit(page);
    for (const viewport of [SIZES.sideways, SIZES.laptop, size]) {
      await page.setViewportSize(viewport);
      await inspect(page, `lobby-${viewport.width}`);
    }
    await press(page, '#lobby-rules');
    await page.locator('#primer-sheet[open]').waitFor();
    const [help = ''] = await read(page, '#primer-sheet');
    assert.match(help, /10, then 25, then 50\. A round has 4 come-outs\..*Don’t pass.*Cautious.*Bold.*Contrary/);
    assert.doesNotMatch(help, /Ready|chip/);
    await inspect(page, 'lobby-help');
  });
});
