// @ts-check
/** The pace of play: nobody waits in vain, no tap acts by accident, and the screen stays on. */

import assert from 'node:assert/strict';
import { after as afterAll, before, test } from 'node:test';
import { words } from '../page/text/table.js';
import { Night } from './network.js';
import { PHONE, closePages, go, hasChips, isUp, place, press, roll, visit } from './people.js';
import { after, keyOf, scene } from './scenes.js';
import { SIZES, Screens, audit, centre, drawn, measure, sent, show, touch } from './screens.js';

/** @typedef {import('playwright-core').Page} Page */
/** @typedef {import('./scenes.js').Answers} Answers */

/** @type {Screens} */
let screens;
before(async () => {
  screens = await Screens.start();
});
afterAll(() => screens?.close());

const size = SIZES.small;
/** @param {string} bet */
const spot = (bet) => `#felt [data-bet="${bet}"]`;
/** @param {Page} page @param {object} changes */
const setNode = (page, changes) =>
  page.evaluate((changes) => void Object.assign(/** @type {any} */ (window).node, changes), changes);
/** @param {Page} page */
const mainButton = (page) => page.locator('#go > *').allTextContents();

/**
 * Runs a check on a page whose clock moves only in `pass`, which can first give the node new answers.
 * `pass` returns the operations that were sent.
 *
 * @param {Answers} answers
 * @param {(page: Page, pass: (ms: number, answers?: Answers) => Promise<string[]>) => Promise<void>} check
 */
const withClock = (answers, check) =>
  screens.open(answers, { size, prepare: (page) => page.clock.install() }, async (page) => {
    // The parts that load after the table must see the first scene too.
    await page.locator('#missed-sheet').waitFor({ state: 'attached' });
    await page.clock.pauseAt(await page.evaluate(() => Date.now() + 60_000));
    await check(page, async (ms, answers) => {
      if (answers) await page.evaluate((answers) => /** @type {any} */ (window).node.set(answers), answers);
      // The first part draws the page.
      await page.clock.runFor(50);
      await page.clock.fastForward(ms);
      await page.clock.runFor(50);
      return sent(page);
    });
  });

/** Taps one place several times. The events carry their own times, so a slow machine does not stretch the gaps. @param {Page} page @param {string} selector @param {number} count @param {number} [gapMs] */
async function taps(page, selector, count, gapMs = 150) {
  const [x, y] = await centre(page, selector);
  const session = await page.context().newCDPSession(page);
  // A key ends any earlier series of taps.
  await page.keyboard.press('Shift');
  const start = Date.now() - count * gapMs;
  for (let index = 0; index < count; index += 1) {
    const timestamp = (start + index * gapMs) / 1000;
    await session.send('Input.dispatchTouchEvent', { type: 'touchStart', touchPoints: [{ x, y }], timestamp });
    await session.send('Input.dispatchTouchEvent', { type: 'touchEnd', touchPoints: [], timestamp: timestamp + 0.03 });
    await drawn(page);
  }
  await page.keyboard.press('Shift');
  return sent(page);
}

test('a shooter who cannot afford a line bet passes the dice, but never in a loop', () =>
  withClock(scene('comeout', { shooter: 0 }), async (page, pass) => {
    const broke = (/** @type {Parameters<typeof scene>[1]} */ options = {}) =>
      scene('comeout', { shooter: 0, seat: { balance: 0 }, ...options });
    assert.deepEqual(await pass(20_000), []);
    assert.deepEqual(await pass(20_000, broke({ players: [{ name: 'Maya' }] })), []);
    assert.deepEqual(await pass(20_000, broke({ hosting: { away: [1, 2, 3, 4, 5].map(keyOf) } })), []);
    assert.deepEqual(await pass(20_000, broke({ hosting: { paused: true } })), []);
    assert.deepEqual(await pass(2000, broke()), ['pass_dice']);
    assert.deepEqual(await pass(2000, broke({ shooter: 1 })), ['ready']);
    // Everybody else is broke too, and the dice come back.
    assert.deepEqual(await pass(20_000, broke()), []);
    assert.deepEqual(await mainButton(page), ['Pass the dice', 'No chips for a line bet']);
    assert.deepEqual(await pass(2000, broke({ players: [{ name: 'Maya' }, { name: 'Anna', bets: { pass: 5 } }] })), [
      'pass_dice',
    ]);

    await setNode(page, { member: { host: keyOf(1), buy_in: 500, bought: 500, wants_rebuy: false } });
    const canRoll = { balance: 0, cannot_roll: null, cannot_roll_cause: null };
    assert.deepEqual(
      await pass(
        20_000,
        scene('point', { shooter: 0, players: [{ name: 'Maya' }, { name: 'Anna', bets: { pass: 5 } }], seat: canRoll }),
      ),
      [],
    );
    assert.equal(await page.locator('#go').getAttribute('data-action'), 'roll');
  }));

test('a re-buy brings back a player who is away', () =>
  withClock(scene('comeout'), async (page, pass) => {
    const away = scene('comeout', { seat: { balance: 0, away: true }, hosting: { away: [keyOf(0)] } });
    const member = { host: keyOf(1), buy_in: 500, bought: 500, wants_rebuy: false };
    await setNode(page, { member });
    assert.deepEqual(await pass(20_000, away), []);
    await page.locator('#go[data-action="rebuy"]').click();
    assert.deepEqual(await pass(0), ['request_rebuy', 'sit']);
    await setNode(page, { member: { ...member, wants_rebuy: true } });
    assert.deepEqual(await pass(0, away), []);
    await setNode(page, { member: { ...member, bought: 1000 } });
    assert.deepEqual(await pass(0, away), ['sit']);
  }));

test('a player who stays ready gets time to bet, can stop, and does not stay for ever', () =>
  withClock(scene('point'), async (page, pass) => {
    const at = (/** @type {number} */ round, ready = false) =>
      scene('point', {
        round,
        players: [{ name: 'Maya', ready, bets: { pass: 5 } }, { name: 'Anna' }, { name: 'Bert' }],
      });
    const stay = async (/** @type {number} */ round) => {
      await pass(1000, at(round, true));
      assert.deepEqual(await mainButton(page), ['You’re ready', 'Tap to stay ready']);
      await page.locator('#go').click();
    };
    await stay(7);
    assert.deepEqual(await pass(3000, at(8)), []);
    assert.deepEqual(await mainButton(page), ['Staying ready', '2s to bet · tap to stop']);
    await page.locator(spot('field')).click();
    assert.deepEqual([await pass(4000), await pass(1000), await pass(20_000)], [['bet field 5'], ['ready'], []]);

    await pass(1000, at(9));
    await page.locator('#go').click();
    assert.deepEqual([await pass(20_000), await mainButton(page)], [[], ['Ready', 'Bert has the dice']]);

    await stay(9);
    assert.deepEqual(
      [await pass(20_000, scene('point', { round: 10, seat: { away: true } })), await pass(20_000, at(11))],
      [[], []],
    );

    await stay(11);
    await pass(31 * 60_000);
    assert.deepEqual(await pass(6000, at(12)), ['stand']);
  }));

test('the main button ignores taps and keys for a moment after its meaning changes', () =>
  withClock(scene('point', { shooter: 0 }), async (page, pass) => {
    const click = () => page.locator('#go').evaluate((/** @type {HTMLElement} */ button) => button.click());
    await page.locator('#down').click();
    await pass(0);
    await click();
    assert.equal((await pass(0)).length, 6);
    assert.deepEqual(
      [await page.locator('#go').getAttribute('data-action'), await page.locator('#go').getAttribute('aria-disabled')],
      ['roll', 'true'],
    );
    for (let count = 0; count < 4; count += 1) {
      await click();
      assert.deepEqual(await pass(200), []);
    }
    await pass(500);
    await page.locator('#go').focus();
    await page.keyboard.down('Enter');
    assert.deepEqual(await pass(1000), ['roll']);
    await pass(0, scene('point', { shooter: 0, round: 8 }));
    await click();
    await pass(1000);
    await page.keyboard.down('Enter');
    assert.deepEqual(await pass(1000), []);
  }));

test('a double tap acts once, and a series of taps on a spot stacks chips', () =>
  screens.open(scene('point'), { size }, async (page) => {
    assert.deepEqual(await taps(page, spot('field'), 2), ['bet field 5']);
    assert.deepEqual(await taps(page, spot('field'), 2, 300), Array(2).fill('bet field 5'));
    assert.deepEqual(await taps(page, spot('field'), 4), Array(4).fill('bet field 5'));
    assert.deepEqual(await taps(page, '#press', 4), ['bet field 5']);
    assert.deepEqual(await taps(page, '#undo', 2), ['take_down field']);
    await page.locator('#press').dblclick();
    assert.deepEqual(await sent(page), ['bet field 5']);
    await page.locator('#more').click();
    await page.locator('#tab-numbers').click();
    assert.deepEqual(await taps(page, '#across', 2), ['bet place:4 5', 'bet place:5 5', 'bet place:10 5']);
    await page.locator('#more').click();

    // The first tap closes a sheet, which uncovers the spot.
    await page.locator(spot('field')).click({ button: 'right' });
    await page.locator('#details[open]').waitFor();
    await page
      .locator('#details')
      .evaluate((sheet) =>
        sheet.addEventListener('click', () => /** @type {HTMLDialogElement} */ (sheet).close(), { once: true }),
      );
    assert.deepEqual(await taps(page, spot('place:6'), 3), []);
    assert.equal(await page.locator('#details[open]').count(), 0);

    await setNode(page, { isSlow: true });
    await page.locator(spot('field')).click({ button: 'right' });
    for (const name of ['Bet', 'Bet', 'Take down', 'Take down'])
      await page.locator('#details').getByRole('button', { name, exact: true }).click();
    assert.deepEqual(await sent(page), ['bet field 5', 'take_down field']);
  }));

test('chips above the balance are disabled, and every way of going all in asks first', () =>
  screens.open(scene('point'), { size }, async (page) => {
    const tray = () =>
      page.locator('#tray input').evaluateAll((/** @type {HTMLInputElement[]} */ inputs) =>
        inputs
          .filter(({ disabled }) => !disabled)
          .map(({ value, checked }) => (checked ? `(${value})` : value))
          .join(' '),
      );
    const withBalance = (/** @type {number} */ balance) => show(page, scene('point', { seat: { balance } }));
    const asks = async (/** @type {string} */ selector, /** @type {string} */ answer) => {
      await page.locator(selector).click();
      await page.locator('#all-in[open]').waitFor();
      assert.deepEqual(await sent(page), []);
      if (answer) await page.locator(`#all-in-${answer}`).click();
    };
    await touch(page, '#tray [value="500"]');
    await withBalance(20);
    assert.equal(await tray(), '1 (5)');
    await withBalance(0);
    assert.equal(await tray(), '');
    await withBalance(500);
    assert.equal(await tray(), '1 (5) 25 100 500');

    await withBalance(5);
    await asks(spot('field'), 'yes');
    assert.deepEqual(await sent(page), ['bet field 5']);
    await asks('#press', 'no');
    await asks(spot('odds:come:10'), 'no');
    await page.locator('#more').click();
    await page.locator('#tab-numbers').click();
    await asks('#across', '');
    assert.equal(await page.locator('#all-in .sheet-body').textContent(), 'That is all your chips: 5 on Place 4.');
    await audit(page);
    await show(
      page,
      after(scene('comeout', { round: 8, seat: { balance: 10 } }), [3, 4], 'seven_out', { Maya: { pass: -10 } }),
    );
    assert.equal(await page.locator('#all-in[open]').count(), 0);
    await asks('#repeat', 'no');
    assert.deepEqual(await sent(page), []);
  }));

test('one tap turns all switchable bets off, and one turns them on', () =>
  screens.open(scene('point'), { size }, async (page) => {
    const calls = (/** @type {boolean} */ on) =>
      ['place:6', 'place:8', 'odds:come:10', 'hard:8'].map((bet) => `set_working ${bet} ${on}`);
    await page.getByRole('button', { name: 'All off' }).click();
    assert.deepEqual(await sent(page), calls(false));
    const answers = scene('point');
    for (const up of answers.seat.bets) up.working = !/place|hard|odds:come/.test(up.bet);
    await show(page, answers);
    await page.getByRole('button', { name: 'All on' }).click();
    assert.deepEqual(await sent(page), calls(true));
  }));

test('a late Ready is dropped silently, and the summary of an absence names a late bet', () =>
  withClock(scene('point'), async (page, pass) => {
    await setNode(page, { refusal: 'any wording', cause: { code: 'wrong_round', value: '8' } });
    await page.locator('#go').click();
    assert.deepEqual([await pass(0), await page.locator('#toast').textContent()], [['ready'], '']);

    await pass(0, scene('point', { status: { online: false } }));
    await page.locator(spot('come')).click();
    await pass(0, scene('point', { round: 10 }));
    await page.clock.resume();
    await page.locator('#missed', { hasText: 'Not placed, so you kept the chips: 5 on Come.' }).waitFor();
  }));

test('the shooter’s turn shows without sound or animation', () =>
  screens.open(scene('point'), { size }, async (page) => {
    const look = () =>
      page
        .locator('#wood, #cloth, #notice')
        .evaluateAll((parts) =>
          parts.map((part) => getComputedStyle(part)).map((style) => style.boxShadow + style.backgroundColor),
        );
    const waiting = await look();
    await show(page, scene('point', { shooter: 0 }));
    assert.deepEqual(
      (await look()).filter((style) => waiting.includes(style)),
      [],
    );
    assert.deepEqual((await measure(page)).faults, []);
    await audit(page);
  }));

test('every text of the main button fits the smallest phone', () =>
  screens.open(scene('point'), { size }, async (page) => {
    const clipped = await page.locator('#go').evaluate(
      (button, states) =>
        states.flatMap((texts) =>
          texts.filter((text, index) => {
            const line = /** @type {Element} */ (button.children[index]);
            line.textContent = text.replace('{who}', 'Maya').replace('{n}', '100');
            return line.scrollWidth > line.clientWidth;
          }),
        ),
      // A tournament's controller has a wider button, and `ways.test.js` checks it.
      Object.entries(words.go).flatMap(([state, texts]) =>
        /^(hasDice|yourDice|waitingFor)$/.test(state) ? [] : [texts],
      ),
    );
    assert.deepEqual(clipped, []);
  }));

test('the screen stays on while seated and in the TV view', async () => {
  const watching = scene('point', { isWatching: true });
  /** @param {Page} page @param {() => boolean} isAwake */
  const check = async (page, isAwake) => {
    const isAsleep = `!(${isAwake})()`;
    await page.waitForFunction(isAwake);
    await show(page, watching);
    assert.ok(await page.evaluate(isAsleep));
    await page.evaluate(() => void (location.hash += '&tv'));
    await page.waitForFunction(isAwake);
  };
  const countLocks = (/** @type {Page} */ page) =>
    page.addInitScript(() => {
      const page = /** @type {any} */ (Object.assign(window, { locks: 0 }));
      navigator.wakeLock.request = async () => {
        page.locks += 1;
        return /** @type {any} */ (Object.assign(new EventTarget(), { release: () => (page.locks -= 1) }));
      };
    });
  await screens.open(scene('point'), { size, prepare: countLocks }, (page) =>
    check(page, () => /** @type {any} */ (window).locks === 1),
  );

  const withoutLock = (/** @type {Page} */ page) =>
    page.addInitScript(() => Reflect.deleteProperty(Navigator.prototype, 'wakeLock'));
  await screens.open(scene('point'), { size, prepare: withoutLock }, (page) =>
    check(page, () =>
      [...document.querySelectorAll('video')].some(
        (video) => !video.paused && video.muted && video.videoWidth > 0 && video.checkVisibility(),
      ),
    ),
  );

  const likeSafari = async (/** @type {Page} */ page) => {
    await withoutLock(page);
    await page.addInitScript(() => Object.defineProperty(navigator, 'audioSession', { value: { type: 'auto' } }));
  };
  await screens.open(scene('point'), { size, prepare: likeSafari }, async (page) => {
    await page.locator('video').waitFor({ state: 'attached' });
    await touch(page, spot('field'));
    assert.deepEqual(
      await page
        .locator('video')
        .evaluate((/** @type {any} */ { paused, muted, srcObject }) => [
          paused,
          muted,
          srcObject.getAudioTracks().length,
          /** @type {any} */ (navigator).audioSession.type,
        ]),
      [false, false, 1, 'ambient'],
    );
  });
});

test('with real nodes, a broke shooter holds nobody up', async (t) => {
  // Only Ready can end this betting window within the test.
  const night = await Night.start([], { window_ms: 600_000 });
  t.after(() => night.close());
  const maya = await visit(screens.browser, night.link, PHONE, 'Maya');
  const bert = await visit(screens.browser, night.link, PHONE, 'Bert');
  await go(maya, 'sit');
  await maya.locator('#play[data-turn]').waitFor();
  await place(bert, 'pass');
  await press(maya, '#tray [value="500"]');
  await press(maya, spot('field'));
  await press(maya, '#all-in-yes');
  await isUp(maya, 'field', 500);
  await hasChips(maya, 0);
  assert.equal(await roll(bert), 1);
  assert.deepEqual((await night.command('table', 'show', '1')).hosting.away, []);
  await closePages(screens.browser);
});
