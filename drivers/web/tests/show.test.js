// @ts-check
/** A tournament on the TV, on the fixture node. With `BITCRAPS_SHOTS`, the first test saves five pictures of it. */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { after as afterRoll, keyOf, scene, tournament } from './scenes.js';
import { SIZES, Screens, audit, drawn, shoot, show } from './screens.js';

/** @typedef {import('playwright-core').Page} Page */
/** @typedef {{name: string, score: number, bets?: Record<string, number>}} Entrant */

/** @type {Screens} */
let screens;
before(async () => (screens = await Screens.start()));
after(() => screens?.close());

const TV = { size: { width: 960, height: 540 }, hash: '&tv' };
const FULL_HD = { width: 1920, height: 1080 };
const TV_SIZES = [{ width: 800, height: 450 }, SIZES.laptop, { width: 3840, height: 2160 }, SIZES.phone, FULL_HD];
const HOST = keyOf(99);
const NAMES = ['Maya', 'Ben', 'Cleo', 'Nora'];

/** The key of one of the four friends. The TV has the first seat's. @param {string} name */
const key = (name) => keyOf(NAMES.indexOf(name) + 1);

/** @param {number[]} scores @param {Record<string, number>[]} [bets] @returns {Entrant[]} */
const friends = (scores, bets = []) =>
  NAMES.map((name, at) => ({ name, score: scores[at] ?? 0, bets: bets[at] ?? {} }));

/**
 * A tournament of eight come-outs a round, as a TV sees it.
 *
 * @param {Entrant[]} entrants
 * @param {{round: number, played: number, point?: number, lobby?: boolean, terms?: object, events?: object[],
 *   roll?: [[number, number], string, import('./scenes.js').Nets?]}} state
 * @returns {import('./scenes.js').Answers}
 */
function stage(entrants, { round, played, point, lobby = false, terms, events = [], roll }) {
  const players = [{ name: 'TV' }, ...entrants];
  const seat = { point: point ?? null };
  const bare = scene(point ? 'point' : 'comeout', {
    players,
    round,
    seat,
    hosting: { paused: lobby },
    isWatching: true,
  });
  const answers = roll ? afterRoll(bare, ...roll) : bare;
  const rows = entrants
    .map(({ score }, at) => ({ key: keyOf(at + 1), chips: score, net: score - 500, bought_in: 500, on_table: 0 }))
    .map((row) => ({ ...row, player: { peer: row.key } }))
    .sort((a, b) => b.net - a.net);
  const results = { players: rows, others_net: 0, bank_net: 0, bank_chips: 0 };
  const shared = { table: 1, night: 1, started_ms: 0, tonight: results, overall: results };
  const scores = Object.fromEntries(round > 1 ? rows.map((row) => [row.key, row.chips]) : []);
  const contest = { ...tournament(played, scores, round), is_fair: true };
  const changes = Object.entries(answers.roll?.results ?? {}).map(([key, { net }]) => [key, { bets: net, missed: 0 }]);
  const story = { round: round - 1, changes: Object.fromEntries(changes), events, totals: {} };
  const summary = 'Scores checked on this device.';
  return {
    ...answers,
    needs: point ? { pass: [point], dont_pass: [7] } : { pass: [7, 11], dont_pass: [2, 3] },
    awaited: answers.awaited.filter(
      (key) => !point && !answers.table.bets.some((/** @type {any} */ up) => up.player === key),
    ),
    table: { ...answers.table, ...seat, owner: HOST },
    game: { ...shared, night: terms ? 4 : 1, host: { peer: HOST } },
    night: { ...shared, is_open: true },
    terms: { table: 1, started_ms: 0, lobby, tournament: contest, ...terms },
    report: { tournament: contest, story, summary, is_computed: true, alarms: [], claims: [] },
  };
}

/** The text of some elements, without layout and direction marks. @param {Page} page @param {string} selector */
const read = async (page, selector) =>
  (await page.locator(selector).allTextContents()).map((text) =>
    text
      .replace(/[\u2068\u2069]/g, '')
      .replace(/\s+/g, ' ')
      .trim(),
  );

/** Waits for a headline. @param {Page} page @param {string} title */
const announces = (page, title) => page.locator('#tv-news strong', { hasText: title }).waitFor();

/** Records each headline as it appears, and returns a function that waits for the next ones. @param {Page} page */
async function recordNews(page) {
  const seen = await page.locator('#tv-news').evaluateHandle((element) => {
    /** @type {string[]} */
    const seen = [];
    new MutationObserver((changes) => {
      for (const node of changes.flatMap(({ addedNodes }) => [...addedNodes])) {
        const title =
          node instanceof Element && node.querySelector('strong')?.textContent.replace(/[\u2068\u2069]/g, '');
        if (title && title !== seen.at(-1)) seen.push(title);
      }
    }).observe(element, { childList: true });
    return seen;
  });
  return async (/** @type {string[]} */ ...expected) => {
    await page.waitForFunction(({ seen, count }) => seen.length >= count, { seen, count: expected.length });
    assert.deepEqual(await seen.evaluate((seen) => seen.splice(0)), expected);
  };
}

/** Fails if anything overflows on some screen. @param {Page} page @param {string} selector */
async function fitsEveryTv(page, selector, sizes = TV_SIZES) {
  for (const size of sizes) {
    await page.setViewportSize(size);
    await drawn(page);
    const overflowing = await page
      .locator(`html, ${selector}`)
      .evaluateAll((all) =>
        all
          .filter((box) => box.scrollHeight > box.clientHeight + 2 || box.scrollWidth > box.clientWidth + 2)
          .map((box) => box.id || `${box.tagName} ${box.textContent.slice(0, 40)}`),
      );
    assert.deepEqual({ size, overflowing }, { size, overflowing: [] });
  }
}

/** Serves an invitation, which the fixture node lacks. @param {Page} page */
async function invite(page) {
  const short = {
    address: '192.168.1.20:7713',
    code: 'RE46-7PEW',
    qr_link: 'http://192.168.1.20:7713/#code=RE46-7PEW',
  };
  await page.route('**/code', (route) => route.fulfill({ json: short }));
  await page.route('**/network.json', (route) => route.fulfill({ json: { network: keyOf(0), name: 'Kitchen' } }));
  await page.addInitScript((link) => localStorage.setItem('bitcraps.link', link), short.qr_link);
}

/** @type {Record<string, number>[]} */
const LINE = [{ pass: 25 }, { pass: 25, 'odds:pass': 25 }, { dont_pass: 25 }, { pass: 25 }];

test('the TV says who leads and what has happened: in the lobby, at a roll, a big bet, a bust and the last come-out', () => {
  const terms = { holders: [key('Nora')], wins: { [key('Ben')]: 1, [key('Nora')]: 2 } };
  const lobby = stage(friends([500, 500, 500, 500]), { round: 1, played: 0, lobby: true, terms });
  return screens.open(lobby, { ...TV, size: FULL_HD, prepare: invite }, async (page) => {
    await page.locator('#rail [title="Nora"] .crown').waitFor();
    await page.locator('#tv-join .qr').waitFor();
    assert.deepEqual(await read(page, '#tv-champions :is(strong, li)'), ['Nora', 'Nora 2 wins', 'Ben 1 win']);
    assert.equal(await page.locator('#rail .crown').count(), 1);
    await shoot(page, 'tv-lobby');
    await audit(page);

    const scores = [545, 620, 455, 150];
    await show(page, stage(friends(scores, LINE), { round: 30, played: 10, point: 6, roll: [[4, 2], 'point_set'] }));
    await announces(page, 'The point is 6');
    assert.deepEqual(await read(page, '[data-side="pass"] :is(h3, p, li)'), [
      'Pass needs',
      '6',
      'Ben 50',
      'Maya 25',
      'Nora 25',
    ]);
    assert.deepEqual(await read(page, '[data-side="dont_pass"] :is(p, li)'), ['7', 'Cleo 25']);
    assert.deepEqual(await read(page, '#tv-leader > :not(.faces)'), ['In the lead', 'Ben', '620', '75 ahead']);
    assert.deepEqual(await read(page, '#tv-board li'), ['2 Maya 545', '3 Cleo 455', '4 Nora 150']);
    await shoot(page, 'tv-roll');
    await audit(page);

    const raised = LINE.with(0, { pass: 25, 'odds:pass': 125 });
    await show(
      page,
      stage(friends(scores, raised), { round: 31, played: 10, point: 6, roll: [[5, 4], 'point_stays'] }),
    );
    await announces(page, 'Maya bets 150!');
    assert.deepEqual(await read(page, '#tv-show [data-risk]'), ['Maya 150 Big bet']);
    assert.deepEqual(await read(page, '#tv-result'), ['Rolled 9 The point is still 6']);
    await shoot(page, 'tv-big-bet');
    await audit(page);

    const nets = {
      Maya: { pass: -25 },
      Ben: { pass: -25, 'odds:pass': -25 },
      Cleo: { dont_pass: 25 },
      Nora: { pass: -25, 'odds:pass': -125 },
    };
    const events = [{ type: 'bust', key: key('Nora') }];
    await show(
      page,
      stage(friends([420, 590, 480, 0]), { round: 40, played: 12, roll: [[4, 3], 'seven_out', nets], events }),
    );
    await announces(page, 'Nora is bust!');
    assert.deepEqual(await read(page, '#tv-news strong + span'), ['Lost 150, and has nothing left.']);
    assert.deepEqual(await read(page, '[data-verdict="won"] li'), ['Cleo +25']);
    assert.equal((await read(page, '#tv-board li')).at(-1), '4 Nora Bust −150 0');
    await shoot(page, 'tv-bust');
    await audit(page);

    const wins = { Maya: { pass: 50 }, Ben: { dont_pass: -50 }, Cleo: { pass: 50 }, Nora: { pass: 50 } };
    const last = friends([570, 540, 705, 125], [{ dont_pass: 50 }, {}, { pass: 50 }, { pass: 50 }]);
    await show(page, stage(last, { round: 75, played: 23, roll: [[5, 3], 'point_made', wins] }));
    await announces(page, 'The last come-out!');
    assert.deepEqual(await read(page, '.camp > p'), ['7 or 11', '2 or 3']);
    await shoot(page, 'tv-last');
    await audit(page);
  });
});

test('events are announced one at a time, the first stays, and a new roll drops the rest', () => {
  const before = stage(friends([545, 620, 455, 150], LINE), { round: 30, played: 10, point: 6 });
  const events = [
    { type: 'lead', keys: [key('Maya')] },
    { type: 'big_win', key: key('Maya'), amount: 175 },
    { type: 'missed', key: key('Cleo'), amount: 25 },
    { type: 'missed', key: key('Nora'), amount: 25 },
  ];
  /** @param {number} round @param {number} played @param {object[]} events */
  const won = (round, played, events) =>
    stage(friends([720, 645, 430, 125]), { round, played, roll: [[5, 6], 'natural', { Maya: { pass: 175 } }], events });
  return screens.open(before, TV, async (page) => {
    await page.locator('#tv-leader', { hasText: 'Ben' }).waitFor();
    const news = await recordNews(page);
    await show(page, won(31, 11, events));
    const lead = 'Maya takes the lead!';
    await news('Ben throws…', 'Eleven! Pass wins', lead, 'Maya wins 175!', 'Cleo and Nora missed the stake', lead);
    assert.deepEqual(await read(page, '#tv-result, #tv-leader p'), ['Rolled 11 Pass won', '720 +175']);

    await page.evaluate(
      async (rolls) => {
        const { node } = /** @type {any} */ (window);
        for (const answers of rolls) {
          await node.set(answers);
          while (document.getElementById('dice')?.dataset.round !== String(answers.roll.round)) await node.scene(1);
        }
      },
      [won(32, 12, events), won(33, 16, [])],
    );
    await news('Ben throws…', 'Eleven! Pass wins', 'Ben throws…', 'Eleven! Pass wins', 'Round 3 of 3');

    // What happened before the TV came is not news.
    await page.addInitScript((answers) => Object.assign(window, { answers }), won(34, 17, events));
    await page.reload();
    await page.locator('#tv-leader', { hasText: 'Maya' }).waitFor();
    await announces(page, 'Eleven! Pass wins');
  });
});

test('nothing is shown before the dice are verified and have landed', () => {
  const before = stage(friends([545, 620, 455, 150], LINE), { round: 30, played: 10, point: 6 });
  const nets = { Maya: { pass: 175 } };
  const later = stage(friends([720, 645, 430, 175]), { round: 31, played: 11, roll: [[4, 2], 'point_made', nets] });
  return screens.open(before, { ...TV, motion: true }, async (page) => {
    await page.locator('#tv-leader', { hasText: 'Ben' }).waitFor();
    // The scores overtake the dice.
    await show(page, { ...before, seat: { ...before.seat, rolling: true }, report: later.report });
    await announces(page, 'Ben throws…');
    assert.equal(await page.locator('#tv-dice circle').count(), 0);
    assert.deepEqual(await read(page, '#tv-result, #tv-leader strong'), ['', 'Ben']);

    const inFlight = await page.evaluateHandle(() => {
      const seen = new Set();
      new MutationObserver(() => {
        const [result, leader] = ['#tv-result', '#tv-leader strong'].map((part) => document.querySelector(part));
        const moving = document.getElementById('tv-dice')?.getAnimations({ subtree: true }).length;
        if (document.querySelector('[data-tumbling]'))
          seen.add([result?.textContent, leader?.textContent, moving].join());
      }).observe(document.body, { attributes: true, childList: true, subtree: true });
      return seen;
    });
    await show(page, later);
    await page.locator('#tv-leader', { hasText: 'Maya' }).waitFor();
    assert.deepEqual(await inFlight.evaluate((seen) => [...seen]), [',Ben,4']);
    const tops = await page
      .locator('.cube > :first-child')
      .evaluateAll((all) => all.map((top) => top.querySelectorAll('circle').length));
    assert.deepEqual(tops, [4, 2]);
  });
});

test('the stage shows the roll that closes the table, and hands over to the podium without a felt between them', () => {
  const before = stage(friends([545, 620, 455, 150], LINE), { round: 80, played: 23, point: 6 });
  const over = stage(friends([720, 645, 430, 175]), {
    round: 81,
    played: 24,
    roll: [[5, 1], 'point_made', { Maya: { pass: 175 } }],
    events: [{ type: 'lead', keys: [key('Maya')] }],
  });
  return screens.open(before, TV, async (page) => {
    await page.locator('#tv-leader', { hasText: 'Ben' }).waitFor();
    const seen = await page.evaluateHandle(() => {
      const seen = new Set();
      new MutationObserver(() => {
        const parts = ['#felt', '#closing', '#tv-result b'].map((selector) => document.querySelector(selector));
        for (const part of parts) if (part?.checkVisibility()) seen.add(part.id || part.textContent);
      }).observe(document.body, { attributes: true, childList: true, subtree: true });
      return seen;
    });
    await show(page, { ...over, night: { ...over.night, is_open: false }, rolls: { 80: over.roll } });
    await page.locator('#closing-podium').waitFor();
    const shown = await seen.evaluate((seen) => [...seen].filter((part) => part !== 'Rolled 3'));
    assert.deepEqual(shown, ['Rolled 6', 'closing']);
    assert.equal(await page.locator('#tv-scores:visible, .tv-show').count(), 0);
  });
});

test('the dice follow the clock, however late the timers are', () =>
  screens.open(stage(friends([500, 500, 500, 500]), { round: 9, played: 1 }), { ...TV, motion: true }, async (page) => {
    const timers = await page.evaluate(async () => {
      const { Dice } = await import(`${location.origin}/page/table/dice.js`);
      const [dice, clock, timer] = [new Dice(document.createElement('div')), performance.now, setTimeout];
      // Each timer is five seconds late.
      let count = 0;
      const start = performance.now();
      performance.now = () => start + count * 5000;
      Object.assign(window, {
        setTimeout: (/** @type {() => void} */ done) => queueMicrotask(() => (++count, done())),
      });
      const landed = new Promise((resolve) => dice.addEventListener('landed', () => dice.isTumbling || resolve(0)));
      for (const round of [1, 2, 3, 4]) dice.throw({ round, dice: [3, 4] });
      await landed;
      Object.assign(window, { setTimeout: timer });
      performance.now = clock;
      return [count, dice.shown.round];
    });
    assert.deepEqual(timers, [1, 4]);
  }));

test('twelve players with long names fit every TV', () => {
  const names = ['Alexandra Wolfeschlegelstein', 'WWWWWWWWWWWWWWWWWWWW', '<b>Hannelore</b>', 'Francesca'];
  /** @type {Entrant[]} */
  const crowd = [...names, ...Array.from({ length: 8 }, (_, index) => `bot-${index + 1}`)].map((name, index) => ({
    name,
    score: 1255 - 115 * index,
    bets: { pass: 50, 'odds:pass': index === 1 ? 1000 : 10, ...(index % 3 ? {} : { any_craps: 5 }) },
  }));
  const nets = Object.fromEntries(crowd.map(({ name }, index) => [name, { field: index % 2 ? 125 : -150 }]));
  const playing = { round: 60, played: 20, point: 10, terms: { offline: [keyOf(4)] } };
  const parts =
    '#tv-news, #tv-news p, .camp, .camp > :not(p), #tv, #tv-board, #tv-board > *, #tv-result, #tv-side-bets';
  return screens.open(
    stage(crowd, { ...playing, roll: [[4, 5], 'point_stays', nets] }),
    { ...TV, prepare: invite },
    async (page) => {
      await announces(page, 'bets 1,050!');
      await page.locator('#tv-join .qr').waitFor();
      await page.locator('#tv-scores [title="Francesca"][data-state="offline"]').waitFor();
      assert.equal(await page.locator('#tv-board [data-key], [data-side="pass"] li').count(), 24);
      assert.match(await page.locator('#tv-board bdi').nth(2).innerText(), /^<b>Hannelore<\/b>/);
      await fitsEveryTv(page, parts);
      await shoot(page, 'tv-twelve');

      const tied = crowd.map((one, index) => ({
        ...one,
        score: index < 2 ? 1255 : one.score,
        bets: { [index % 2 ? 'pass' : 'dont_pass']: 50 },
      }));
      const events = [{ type: 'lead', keys: [keyOf(1), keyOf(2)] }];
      await show(page, stage(tied, { ...playing, round: 61, roll: [[4, 5], 'point_stays', nets], events }));
      await announces(page, 'share the lead!');
      assert.deepEqual(await read(page, '#tv-leader h2'), ['Joint lead']);
      await fitsEveryTv(page, parts, [SIZES.laptop, FULL_HD]);
      await shoot(page, 'tv-tied');
    },
  );
});

test('the stage opens with the first stake, counts down for all but a newcomer, and explains a pause', () => {
  const two = friends([500, 500]).slice(0, 2);
  /** @param {import('./scenes.js').Answers} answers */
  const late = (answers) => ({ ...answers, seat: { ...answers.seat, betting_left_ms: 9000 } });
  /** The clock stands still, so that the countdown does not run out. @param {Page} page */
  const prepare = (page) => page.addInitScript(() => void (performance.now = () => 0));
  return screens.open(late(stage(two, { round: 1, played: 0 })), { ...TV, prepare }, async (page) => {
    await announces(page, 'Place your stakes!');
    assert.deepEqual(await read(page, '#tv-leader h2, #tv-countdown'), ['', 'No leader yet']);
    await fitsEveryTv(page, '#tv-news, #tv-news p, #tv', [FULL_HD]);
    await shoot(page, 'tv-two');
    const bubble = await page.evaluate(async (author) => {
      const { showBubble } = await import(`${location.origin}/page/social/bubbles.js`);
      showBubble(/** @type {any} */ (window).node.company.person(author), 'Come on, dice!');
      const [box, camp] = ['.speech', '.camp'].map((part) => document.querySelector(part)?.getBoundingClientRect());
      return box && camp && { isOnScreen: box.left > 0 && box.bottom < innerHeight, isBelow: box.top >= camp.bottom };
    }, key('Ben'));
    assert.deepEqual(bubble, { isOnScreen: true, isBelow: true });
    const playing = late(stage(two, { round: 2, played: 0, point: 6 }));
    await show(page, playing);
    await page.locator('#tv-countdown', { hasText: '9' }).waitFor();
    await show(page, { ...playing, seat: { ...playing.seat, hosting: { ...playing.seat.hosting, paused: true } } });
    // A pause is shown only once it has lasted.
    await page.evaluate('delete performance.now');
    await announces(page, 'Paused');
    assert.deepEqual(await read(page, '#tv-countdown'), ['']);
  });
});

test('the sound waits for a key, and a remote control turns it off', () => {
  /** Counts the notes, in a browser that allows no sound before a key. @param {Page} page */
  const prepare = (page) =>
    page.addInitScript(() => {
      let isAllowed = false;
      addEventListener('keydown', () => (isAllowed = true), { capture: true });
      const heard = Object.assign(window, { notes: 0 });
      heard.AudioContext = class extends AudioContext {
        /** @override */
        get state() {
          return isAllowed ? 'running' : 'suspended';
        }
        /** @override */
        async resume() {
          if (isAllowed) this.dispatchEvent(new Event('statechange'));
        }
      };
      OscillatorNode.prototype.start = () => void (heard.notes += 1);
      OscillatorNode.prototype.stop = () => {};
    });
  /** @param {Page} page @param {number} point */
  const notesOfRoll = async (page, point) => {
    const state = { round: 30 + point, played: 10, point };
    await show(page, stage(friends([545, 620, 455, 150]), { ...state, roll: [[point - 3, 3], 'point_set'] }));
    await announces(page, `The point is ${point}`);
    return page.evaluate(() => /** @type {any} */ (window).notes);
  };
  return screens.open(
    stage(friends([545, 620, 455, 150]), { round: 30, played: 10 }),
    { ...TV, prepare },
    async (page) => {
      await page.getByText('Press OK or click for sound').waitFor();
      assert.equal(await notesOfRoll(page, 4), 0);
      await page.keyboard.press('ArrowUp');
      await page.locator('#tv-sound:empty').waitFor({ state: 'attached' });
      assert.equal(await notesOfRoll(page, 5), 2);
      await page.keyboard.press('Enter');
      await page.getByText('Sound off').waitFor();
      assert.equal(await notesOfRoll(page, 6), 2);
    },
  );
});
