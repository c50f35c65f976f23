// @ts-check
/** The table screen's layout and accessibility, on the fixture node. */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { LONG_STALL_MS } from '../page/node/stall.js';
import { words } from '../page/text/table.js';
import { tap } from './people.js';
import { FRIENDS, STATES, after as afterRoll, scene } from './scenes.js';
import { SIZES, Screens, audit, drawn, measure, sent, show, touch } from './screens.js';

/** @typedef {import('playwright-core').Page} Page */

/** @type {Screens} */
let screens;
before(async () => {
  screens = await Screens.start();
});
after(() => screens?.close());

/** @param {string} name */
const state = (name) => (STATES[name] ?? assert.fail(name))();

/** A crapless table with chips on its extra numbers, of which one is the point. */
const crapless = () =>
  scene('crapless', {
    round: 9,
    seat: { point: 11 },
    players: FRIENDS.map(({ name }) => ({ name, bets: { pass: 5, 'place:2': 4, 'place:11': 4, 'come:3': 5 } })),
  });

for (const [name, size] of Object.entries(SIZES)) {
  test(`every state fits one screen, and nothing moves: ${name}`, () =>
    screens.open(state('comeout'), { size, isNew: true }, async (page) => {
      const { places } = await measure(page);
      const holds = async (/** @type {string} */ when) =>
        assert.deepEqual({ when, ...(await measure(page)) }, { when, faults: [], places });
      await holds('with the guide');
      await audit(page);
      await touch(page, '#skip');
      for (const name of Object.keys(STATES)) {
        await show(page, state(name));
        await holds(name);
        if (name === 'crowded') await audit(page);
      }
      await show(page, scene('point', { round: 9 }));
      await touch(page, '[data-bet="field"]');
      await holds('after a bet');
      await touch(page, '[data-bet="pass"]');
      await holds('after a refusal');
      await touch(page, '#down');
      await holds('while taking down');
      await touch(page, '#down');
      await touch(page, '#go');
      assert.deepEqual(await sent(page), ['bet field 5', 'ready']);

      await touch(page, '#more');
      assert.deepEqual((await measure(page)).faults, []);
      await touch(page, '#more');
      await show(page, crapless());
      assert.deepEqual((await measure(page)).faults, []);
    }));
}

test('the table fits the browser windows of small laptops and tablets', () =>
  screens.open(scene('point'), { size: SIZES.laptop }, async (page) => {
    for (const size of [
      { width: 1024, height: 730 },
      { width: 1280, height: 600 },
      { width: 1366, height: 650 },
      { width: 1366, height: 705 },
    ]) {
      await page.setViewportSize(size);
      await drawn(page);
      assert.deepEqual({ size, faults: (await measure(page)).faults }, { size, faults: [] });
    }
  }));

/** The spots of a group that arrow keys reach from its tab stop, and those that a finger finds. @param {Page} page @param {string} group */
const reach = (page, group) =>
  page.evaluate((group) => {
    const first = document.querySelector(`${group} .spot[tabindex="0"]`);
    const byKey = new Set(first ? [/** @type {HTMLElement} */ (first)] : []);
    for (const spot of byKey) {
      for (const key of ['ArrowLeft', 'ArrowRight', 'ArrowUp', 'ArrowDown']) {
        spot.focus();
        spot.dispatchEvent(new KeyboardEvent('keydown', { key, bubbles: true }));
        byKey.add(/** @type {HTMLElement} */ (document.activeElement));
      }
    }
    const byHand = [...document.querySelectorAll(`${group} .spot`)].filter((spot) => {
      spot.scrollIntoView({ block: 'nearest' });
      const { x, y, width, height } = spot.getBoundingClientRect();
      return (
        width >= 43.9 &&
        height >= 43.9 &&
        document.elementFromPoint(x + width / 2, y + height / 2)?.closest('.spot') === spot
      );
    });
    return [[...byKey], byHand].map((spots) => spots.map((spot) => spot.getAttribute('data-bet')));
  }, group);

for (const [phase, size] of /** @type {const} */ ([
  ['point', 'small'],
  ['crapless', 'small'],
  ['point', 'laptop'],
])) {
  test(`keys and fingers reach every bet: ${phase}, ${size}`, () => {
    const answers = scene(phase);
    return screens.open(answers, { size: SIZES[size] }, async (page) => {
      const found = [await reach(page, '#felt')];
      await touch(page, '#more');
      for (const board of ['centre', 'numbers', 'roll', 'hand']) {
        await touch(page, `#tab-${board}`);
        found.push(await reach(page, '#board'));
      }
      if (phase === 'point') await audit(page);
      const { choices, closed } = answers.seat;
      const offered = [
        ...choices.map((/** @type {any} */ choice) => choice.bet),
        ...closed.flatMap((/** @type {any} */ group) => group.bets),
      ].sort();
      for (const way of [0, 1])
        assert.deepEqual([...new Set(found.flatMap((ways) => ways[way] ?? []))].sort(), offered);
    });
  });
}

test('text at 200 % doubles in size, and nothing scrolls sideways', async () => {
  for (const size of [SIZES.phone, SIZES.laptop]) {
    await screens.open(state('won'), { size, text: 2 }, async (page) => {
      const fits = async () =>
        assert.deepEqual(
          (await measure(page)).faults.filter((fault) => !/off screen|scrolls/.test(fault)),
          [],
        );
      assert.ok(await page.locator('#waits').evaluate((line) => parseFloat(getComputedStyle(line).fontSize) >= 24));
      for (const step of ['[data-bet="place:8"]', '#more', '#tab-numbers', '#tab-hand']) {
        await page.locator(step).click();
        await drawn(page);
        await fits();
        assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), size.width, step);
      }
      assert.deepEqual(await sent(page), ['bet place:8 6']);
    });
  }
});

test('the amount on a chip that is off can be read', () => {
  const answers = scene('comeout', { players: [{ name: 'Maya', bets: { 'place:6': 12 } }], shooter: 0 });
  answers.seat.bets[0].working = false;
  return screens.open(answers, { size: SIZES.desktop }, async (page) => {
    const spot = page.locator('[data-bet="place:6"]');
    const look = await spot.evaluate((spot) => {
      const [text, face] = ['.chip-text', '.chip-face'].map(
        (part) => /** @type {Element} */ (spot.querySelector(part)),
      );
      if (!text || !face) return null;
      const { fill, stroke } = getComputedStyle(text);
      const isClear =
        (spot.querySelector('.off-tag')?.getBoundingClientRect().bottom ?? Infinity) <=
        text.getBoundingClientRect().top + 2;
      return { amount: text.textContent, fill, stroke, face: getComputedStyle(face).fill, isClear };
    });
    assert.deepEqual(look, {
      amount: '12',
      fill: 'rgb(17, 17, 17)',
      stroke: 'none',
      face: 'rgb(252, 247, 232)',
      isClear: true,
    });
    await page.getByRole('button', { name: 'Place 6, pays 7 to 6, 12 up, off', exact: true }).waitFor();
  });
});

test('the rail shows who shoots, who is ready and who won, and the felt shows their chips', () =>
  screens.open(state('won'), { size: SIZES.small }, async (page) => {
    const rail = () =>
      page
        .locator('#rail li')
        .evaluateAll((seats) =>
          seats.map((seat) =>
            [...seat.querySelectorAll('bdi, small, .gain, #others')].map((part) => part.textContent).join(' '),
          ),
        );
    assert.deepEqual(await rail(), [
      'You Betting… +18',
      'Anna Ready',
      'Bert Shooter +7',
      'Chloe Ready',
      'Dev Betting…',
      'Eli Ready −10',
    ]);
    assert.deepEqual(await page.locator('[data-bet="pass"] .marker').allTextContents(), ['A', 'B', 'C', 'E']);
    assert.deepEqual(await page.locator('[data-number="10"] .shelf .stake').allTextContents(), ['5come', '10odds']);
    const lit = await page
      .locator('[data-result]')
      .evaluateAll((spots) =>
        spots.map((spot) => `${spot.getAttribute('data-bet')} ${spot.getAttribute('data-result')}`),
      );
    assert.deepEqual(lit, ['field lost', 'place:8 won', 'hard:8 won']);

    await show(page, state('crowded'));
    const crowd = await rail();
    assert.deepEqual(
      [crowd[0], crowd.at(-2), crowd.at(-1)],
      ['You Ready +125k', 'Mlexandra Wolfeschlegelstein Shooter', '+11'],
    );
    assert.deepEqual(await page.locator('[data-bet="pass"] .marker').allTextContents(), ['B', 'C', 'D', '+12']);

    // A digit on a chip would read as its value.
    await show(
      page,
      scene('point', { players: ['Maya', 'Anna', 'bot-1', '2pac'].map((name) => ({ name, bets: { pass: 5 } })) }),
    );
    await page.locator('[data-bet="pass"] .marker.bot').waitFor();
    assert.deepEqual(await page.locator('[data-bet="pass"] .marker').allTextContents(), ['A', '', '']);
  }));

test('the table shows what each total would win, the recent rolls, and one name for a roll', () =>
  screens.open(state('won'), { size: SIZES.small }, async (page) => {
    const cells = () =>
      page
        .locator('#preview li')
        .evaluateAll((cells) =>
          cells.map((cell) => [...cell.querySelectorAll('small, b')].map((part) => part.textContent).join(' ')),
        );
    assert.deepEqual(await cells(), [
      '2 +10',
      '3 +5',
      '4 +5',
      '5 −5',
      '6 +9',
      '7 −70',
      '8 +18 +8',
      '9 +45',
      '10 +30',
      '11 +5',
      '12 +15',
    ]);
    assert.deepEqual((await page.locator('#preview .heard').allTextContents()).slice(5, 7), [
      '7 loses 70',
      '8 wins 8 as 2 and 6, wins 8 as 3 and 5, wins 18 as 4 and 4',
    ]);
    assert.equal(
      await page.locator('#point').textContent(),
      'The point is 9. Hand: 6 rolls. Last rolls: 8, 5, 10, 4, 9, 7',
    );
    await touch(page, '#history');
    assert.deepEqual(
      [await page.locator('.roll-list div > b').first().textContent(), await page.locator('#words').textContent()],
      ['Hard eight', 'Hard eight'],
    );

    await show(page, afterRoll(scene('comeout', { round: 8 }), [3, 4], 'seven_out'));
    assert.equal(await page.locator('#preview').textContent(), 'Place a bet to see what each roll wins or loses.');
    await show(page, { ...scene('point', { round: 9 }), preview: undefined });
    assert.equal(await page.locator('#preview').textContent(), '');
  }));

test('a newcomer can have a bet and the game explained while the guide runs', () =>
  screens.open(state('comeout'), { size: SIZES.small, isNew: true }, async (page) => {
    const clipped = await page.locator('#guide').evaluate(
      (line, sentences) =>
        sentences.filter((sentence) => {
          line.textContent = sentence.replace('{button}', 'Ready').replace(/\{\w+\}/g, '10');
          return line.scrollHeight > line.clientHeight + 2;
        }),
      Object.values(words.guide),
    );
    assert.deepEqual(clipped, []);
    await touch(page, '#explain');
    await touch(page, '[data-bet="odds:pass"]');
    await page
      .locator('#details', {
        hasText: /Point 6 or 8: 5 chips win6Point 5 or 9: 6 chips win9Point 4 or 10: 5 chips win10/,
      })
      .waitFor();
    await tap(page.getByRole('button', { name: 'How to play' }));
    await page.locator('#rules-sheet[open]', { hasText: 'play money' }).waitFor();
    await audit(page);
    assert.deepEqual(await sent(page), []);
  }));

test('each state says what happens next', () =>
  screens.open(state('comeout'), { size: SIZES.phone }, async (page) => {
    const says = () =>
      page.evaluate(() =>
        ['#waits', '#go b', '#go'].map((part, index) => {
          const element = document.querySelector(part);
          return index < 2 ? element?.textContent : element?.getAttribute('data-action');
        }),
      );
    const ready = scene('point', {
      players: [
        { name: 'Maya', ready: true, bets: { pass: 5 } },
        { name: 'Anna' },
        { name: 'Bert' },
        { name: 'Chloe' },
      ],
    });
    /** @type {[import('./scenes.js').Answers, ...(string | null)[]][]} */
    const cases = [
      [state('comeout'), 'You have the dice. Bet on the pass line or don’t pass to begin.', 'Roll', null],
      [scene('point', { shooter: 0 }), 'You have the dice. Still betting: Bert and Dev.', 'Roll', 'roll'],
      [ready, 'Waiting for Anna and Chloe.', 'You’re ready', 'stay'],
      [state('rolling'), 'The dice are rolling.', 'Rolling…', null],
      [state('paused'), 'Last hand! The game is paused. Your bets stay up.', 'Paused', null],
      [state('away'), 'You’re away, so nobody waits for you. Bet or press “I’m back”.', 'I’m back', 'back'],
      [
        state('watching'),
        'You’re watching. To play, ask the host for an invitation or a friend for chips.',
        'Watching',
        null,
      ],
      [state('empty'), 'Tap a bet to play. First to sit shoots.', 'Sit down', 'sit'],
    ];
    for (const [answers, ...expected] of cases) {
      // The betting window of these scenes must outlast any test run.
      await show(page, {
        ...answers,
        table: { ...answers.table, window_ends_ms: 0 },
        seat: { ...answers.seat, betting_left_ms: answers.seat.betting_left_ms && 3_600_000 },
      });
      assert.deepEqual(await says(), expected);
    }

    const { places } = await measure(page);
    await show(page, scene('point', { round: 9, status: { online: false } }));
    await page.locator('#banner', { hasText: 'Reconnecting… Your bets stay up.' }).waitFor();
    assert.deepEqual(await measure(page), { faults: [], places });
    await show(page, scene('point', { round: 9, status: { halted: 'another tab plays' } }));
    await page.locator('#halted', { hasText: 'Another tab plays' }).getByRole('button', { name: 'Reload' }).waitFor();
    await audit(page);
  }));

test('a stalled network is named, and waiting reads nothing', () =>
  screens.open(
    scene('point', { status: { quorum: 2, peers: [{ peer: '11'.repeat(32) }] } }),
    { size: SIZES.small, prepare: (page) => page.clock.install() },
    async (page) => {
      const reads = () => page.evaluate(() => /** @type {any} */ (window).node.reads);
      await page.clock.pauseAt(await page.evaluate(() => Date.now() + 3_600_000));
      await page.evaluate(() => {
        const { node } = /** @type {any} */ (window);
        node.answers.status.height += 1;
        node.dispatchEvent(new Event('change'));
      });
      await page.clock.runFor(100);
      const before = await reads();
      await page.clock.runFor(5000);
      assert.equal(await reads(), before);
      await page.clock.fastForward(60_000);
      await page.clock.resume();
      await page.locator('#banner', { hasText: /Waiting for Bert/ }).waitFor();
      assert.equal(await page.locator('#banner').textContent(), "Waiting for Bert's computer…");
      await page.clock.fastForward(LONG_STALL_MS);
      await page.locator('#banner', { hasText: 'gone for good' }).waitFor();
      assert.equal(await page.locator('#banner').textContent(), `Waiting for Bert's computer… ${words.stall.ifLost}`);
      assert.deepEqual((await measure(page)).faults, []);
    },
  ));

test('the TV view shows everybody by name, fits the screen, and has no controls', () =>
  // A spectator without chips has no open bets.
  screens.open(
    { ...state('won'), seat: { ...state('won').seat, choices: [] } },
    { size: SIZES.laptop },
    async (page) => {
      await touch(page, '#menu');
      await page.locator('#menu-more').click();
      await page.getByRole('button', { name: 'TV view' }).click();
      await page.locator('#net', { hasText: 'Maya +18 · Bert +7' }).waitFor();
      assert.equal(await page.locator('#rail bdi').first().textContent(), 'Maya');
      const payouts = await page
        .locator(':is([data-bet="place:9"], [data-bet="hard:8"], [data-bet="yo"]) .print > small')
        .allTextContents();
      assert.deepEqual(payouts, ['7 to 5', '9 to 1', '15 to 1']);
      const tags = (/** @type {string} */ spot) => page.locator(`${spot} .tag`).allTextContents();
      assert.deepEqual(await Promise.all(['[data-bet="pass"]', '[data-number="10"]', '[data-number="5"]'].map(tags)), [
        ['M10', 'A25', 'B10', 'C5', 'E5'],
        ['M15'],
        ['A25', 'D10don’t'],
      ]);
      assert.equal(await page.locator('#history:visible').textContent(), '8510497Hand: 6 rolls');
      for (const answers of [state('won'), state('crowded'), state('made'), crapless()]) {
        await show(page, answers);
        for (const size of [{ width: 1920, height: 1080 }, SIZES.laptop]) {
          await page.setViewportSize(size);
          await drawn(page);
          assert.deepEqual((await measure(page)).faults, ['no purse']);
        }
      }
      await audit(page);
      await touch(page, '[data-bet="field"]');
      assert.deepEqual([await sent(page), await page.locator('#go').isVisible()], [[], false]);
      await touch(page, '#leave-tv');
      await page.locator('#go').waitFor();
    },
  ));
