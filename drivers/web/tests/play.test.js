// @ts-check
/** Betting, rolls and the guide, on the fixture node. */

import assert from 'node:assert/strict';
import { after as afterAll, before, test } from 'node:test';
import { button, choose, tap } from './people.js';
import { FRIENDS, after, scene } from './scenes.js';
import { SIZES, Screens, audit, centre, drawn, measure, sent, shoot, show, touch } from './screens.js';

/** @typedef {import('playwright-core').Page} Page */

/** @type {Screens} */
let screens;
before(async () => {
  screens = await Screens.start();
});
afterAll(() => screens?.close());

/** @param {string} bet */
const spot = (bet) => `#felt [data-bet="${bet}"]`;

/** @param {Page} page @param {object} changes */
const setNode = (page, changes) =>
  page.evaluate((changes) => void Object.assign(/** @type {any} */ (window).node, changes), changes);

/** Records every message, because they disappear after a moment. @param {Page} page @returns {Promise<() => Promise<string | undefined>>} Returns the latest. */
async function messages(page) {
  const all = await page.evaluateHandle(() => {
    /** @type {string[]} */
    const all = [];
    const toast = /** @type {Element} */ (document.getElementById('toast'));
    new MutationObserver(() => toast.textContent && all.push(toast.textContent)).observe(toast, { childList: true });
    return all;
  });
  return () => all.evaluate((all) => all.at(-1));
}

test('one tap sits down once and places the selected chip in whole units', () =>
  screens.open(scene('point', { isWatching: true }), { size: SIZES.small }, async (page) => {
    await page.evaluate(() =>
      ['field', 'come'].forEach((bet) =>
        /** @type {HTMLElement} */ (document.querySelector(`[data-bet="${bet}"]`)).click(),
      ),
    );
    await drawn(page);
    assert.deepEqual(await sent(page), ['sit', 'bet field 5', 'bet come 5']);

    await show(page, scene('point'));
    await setNode(page, { isSlow: true });
    await touch(page, '#tray [value="25"]');
    for (const bet of ['place:8', 'odds:come:10', 'odds:pass', 'odds:pass', 'odds:pass']) await touch(page, spot(bet));
    // The saved answers allow 30 more in pass odds, and 5 more in come odds.
    assert.deepEqual(await sent(page), ['bet place:8 30', 'bet odds:come:10 5', 'bet odds:pass 26', 'bet odds:pass 4']);
    assert.equal(await page.locator(`${spot('place:8')} .stake.sent`).textContent(), '42');
  }));

test('Undo, Press, Take down, Across and Repeat send the right amounts', () =>
  screens.open(scene('point'), { size: SIZES.sideways }, async (page) => {
    const does = async (/** @type {string[]} */ steps, /** @type {string[]} */ operations) => {
      for (const step of steps) await touch(page, step);
      assert.deepEqual(await sent(page), operations);
    };
    await does(['#undo', '#repeat', '#press'], []);
    await does(
      [spot('place:6'), '#press', '#undo', '#undo', '#undo'],
      ['bet place:6 6', 'bet place:6 12', 'take_down place:6', 'take_down place:6 6'],
    );
    await does(['#down', spot('odds:come:10'), spot('field')], ['take_down odds:come:10', 'bet field 5']);
    await does(['#down', spot('pass')], []);
    await does(
      ['#down', '#go'],
      ['odds:pass', 'odds:come:10', 'field', 'place:6', 'place:8', 'hard:8'].map((bet) => `take_down ${bet}`),
    );
    await does(
      ['#more', '#tab-numbers', '#across', '#board [data-bet="lay:8"]', '#more'],
      ['bet place:4 5', 'bet place:5 5', 'bet place:10 5', 'bet lay:8 6'],
    );
    await show(
      page,
      after(scene('comeout', { round: 8 }), [3, 4], 'seven_out', {
        Maya: { pass: -10, 'odds:pass': -20, 'place:6': -12 },
      }),
    );
    await does(['#undo', '#repeat'], ['bet pass 10', 'bet place:6 12']);
    await show(page, scene('comeout', { round: 8, shooter: 0 }));
    await touch(page, '#menu');
    await tap(page.getByRole('button', { name: 'Pass the dice on' }));
    await page.waitForFunction(() => /** @type {any} */ (window).node.sent.length);
    await does([], ['pass_dice']);
  }));

test('Undo reverses "All off" and take-downs, a bet before its odds, and names a bet that is closed', () =>
  screens.open(scene('point'), { size: SIZES.phone }, async (page) => {
    const latest = await messages(page);
    const undoes = async (/** @type {string[]} */ steps) => {
      for (const step of steps) await touch(page, step);
      await sent(page);
      await touch(page, '#undo');
      return sent(page);
    };
    await touch(page, spot('field'));
    assert.deepEqual(
      await undoes(['#off']),
      ['place:6', 'place:8', 'odds:come:10', 'hard:8'].map((bet) => `set_working ${bet} true`),
    );
    assert.deepEqual(await undoes(['#down', '#go']), [
      'bet field 5',
      'bet place:6 12',
      'bet place:8 12',
      'bet hard:8 1',
      'bet odds:pass 20',
      'bet odds:come:10 10',
    ]);
    await show(page, scene('point', { players: [{ name: 'Maya', bets: { dont_pass: 15 } }, ...FRIENDS.slice(1)] }));
    assert.deepEqual(await undoes(['#down', spot('dont_pass')]), []);
    assert.equal(await latest(), 'Could not be bet again: 15 on Don’t pass.');
    assert.deepEqual(await undoes([]), ['take_down field']);
  }));

test('an exact amount is bet as it is previewed', () =>
  screens.open(scene('point'), { size: SIZES.laptop }, async (page) => {
    await page.locator(spot('place:6')).click({ button: 'right' });
    await page.locator('#details input').fill('10');
    await page.locator('#details', { hasText: '12 chips win14' }).waitFor();
    await button(page, 'Bet 12').click();
    assert.deepEqual(await sent(page), ['bet place:6 12']);
  }));

test('a rise of the balance is announced, unless the table explains it', () =>
  screens.open(scene('point'), { size: SIZES.small }, async (page) => {
    const latest = await messages(page);
    await page.locator('#menu-badge').waitFor({ state: 'attached' });
    await show(page, scene('point', { seat: { balance: 596 } }));
    assert.equal(await latest(), 'You received 50 chips.');
    await show(page, scene('point', { seat: { balance: 601, on_table: 70 } }));
    await show(page, scene('point', { round: 8, seat: { balance: 615, on_table: 70 } }));
    assert.equal(await latest(), 'You received 50 chips.');
  }));

test('a tool is shown only while it applies, or has the focus', () =>
  screens.open(scene('comeout'), { size: SIZES.small }, async (page) => {
    const shown = () =>
      page.locator(':is(#top, #dock) button:visible').evaluateAll((all) => all.map(({ id }) => id).join(' '));
    const header = 'menu verified standings chat';
    assert.equal(await shown(), `${header} more go`);
    await show(page, scene('point'));
    await touch(page, spot('field'));
    assert.equal(await shown(), `${header} undo more press down off go`);
    await page.locator('#undo').press('Enter');
    await page.locator('#undo[aria-disabled="true"]:focus').waitFor();
    await page.keyboard.press('Tab');
    await page.locator('#more:focus').waitFor();
    await show(page, scene('point', { seat: { rolling: true } }));
    assert.equal(await shown(), `${header} more press down off go`);
  }));

test('refusals are plain sentences, and appear only after a try', () =>
  screens.open(scene('point'), { size: SIZES.phone }, async (page) => {
    const latest = await messages(page);
    assert.equal(await page.locator('#toast').textContent(), '');
    await touch(page, spot('pass'));
    assert.deepEqual(
      [await latest(), await sent(page)],
      ['That bet opens again after a 9 or a 7. Try Come instead.', []],
    );
    await setNode(page, { refusal: 'any wording', cause: { code: 'wrong_round', value: '14' } });
    await touch(page, spot('come'));
    assert.deepEqual(
      [await latest(), await page.locator(`${spot('come')} .stake`).count()],
      ['Too late for that roll. Not placed: 5 on Come.', 0],
    );
    await setNode(page, { refusal: 'any wording', cause: { code: 'no_account' } });
    await show(page, scene('point', { isWatching: true }));
    await touch(page, '#go');
    assert.equal(await latest(), 'You have no chips yet. Ask the host for an invitation.');
  }));

test('a bet is explained on request, and its sheet shows its own errors', () =>
  screens.open(scene('point'), { size: SIZES.phone }, async (page) => {
    await touch(page, '#explain');
    await touch(page, spot('place:8'));
    await page
      .locator('#details', {
        hasText:
          /WinsIf an 8 is rolled before a 7.*6 chips win7Pays7 to 6House edge1.515 %.*Your bet12Also on itBert 6/,
      })
      .waitFor();
    await tap(page.getByRole('button', { name: 'Turn off' }));
    await setNode(page, { refusal: 'the stake must be a multiple of 6, so that it can be paid exactly' });
    await page.locator('#details input').fill('7');
    await page.keyboard.press('Enter');
    const error = page.locator('#details [role="alert"]', { hasText: 'The stake must be a multiple of 6' });
    assert.ok(
      await error.evaluate((line) => {
        const { x, y, width, height } = line.getBoundingClientRect();
        return document.elementFromPoint(x + width / 2, y + height / 2) === line;
      }),
    );
    assert.deepEqual(await sent(page), ['set_working place:8 false', 'bet place:8 12']);
    await audit(page);
    await page.keyboard.press('Escape');

    const [x, y] = await centre(page, spot('field'));
    const session = await page.context().newCDPSession(page);
    const timestamp = Date.now() / 1000;
    await session.send('Input.dispatchTouchEvent', {
      type: 'touchStart',
      touchPoints: [{ x, y }],
      timestamp: timestamp - 1,
    });
    await session.send('Input.dispatchTouchEvent', { type: 'touchEnd', touchPoints: [], timestamp });
    await page.locator('#details[open]', { hasText: 'Even; 2 and 12 pay extra' }).waitFor();
    assert.deepEqual(await sent(page), []);
  }));

test('keys act on the focused spot wherever the mouse rests, and a press survives a redraw', () =>
  screens.open(scene('point'), { size: SIZES.laptop }, async (page) => {
    await page.mouse.move(...(await centre(page, spot('place:9'))), { steps: 10 });
    for (let presses = 0; presses < 30 && !(await page.locator('.spot:focus').count()); presses += 1)
      await page.keyboard.press('Tab');
    for (const key of ['ArrowUp', 'ArrowUp', 'Delete', 'ArrowUp']) await page.keyboard.press(key);
    for (let repeats = 0; repeats < 3; repeats += 1) await page.keyboard.down('Enter');
    await page.keyboard.up('Enter');
    for (const key of ['Tab', 'ArrowRight', 'Shift+Tab', 'Space', 'i']) await page.keyboard.press(key);
    await page.locator('#details[open] h2', { hasText: 'Come' }).waitFor();
    await page.keyboard.press('Escape');
    assert.deepEqual(await sent(page), ['take_down field', 'bet come 5', 'bet come 25']);

    await page.mouse.move(...(await centre(page, spot('field'))), { steps: 10 });
    await page.mouse.down();
    await show(page, scene('point', { players: FRIENDS.map(({ name }) => ({ name, bets: { field: 7 } })) }));
    await page.mouse.up();
    await page.mouse.click(...(await centre(page, spot('place:6'))), { button: 'right' });
    await page.locator('#details[open] h2', { hasText: 'Place 6' }).waitFor();
    assert.deepEqual(await sent(page), ['bet field 25']);
  }));

/** Records animations, landed dice, sounds and vibrations in `window.seen`. @param {Page} page */
const spy = (page) =>
  page.addInitScript(() => {
    const seen = { tumbles: 0, flights: 0, sounds: 0, buzzes: 0, landed: /** @type {(string | null)[]} */ ([]) };
    Object.assign(window, { seen });
    const { animate, setAttribute } = Element.prototype;
    Element.prototype.animate = function (...rest) {
      if (this.matches('#dice > :first-child')) seen.tumbles += 1;
      if (this.matches('.flight')) seen.flights += 1;
      return animate.apply(this, rest);
    };
    Element.prototype.setAttribute = function (name, value) {
      if (this.id === 'dice' && name === 'data-round') seen.landed.push(value);
      setAttribute.call(this, name, value);
    };
    // A machine without a sound card may never start the context.
    Object.defineProperty(BaseAudioContext.prototype, 'state', { value: 'running' });
    AudioScheduledSourceNode.prototype.stop = () => void (seen.sounds += 1);
    navigator.vibrate = () => Boolean((seen.buzzes += 1));
  });

/** @param {Page} page */
const seen = (page) => page.evaluate(() => /** @type {any} */ (window).seen);

const threeRollsLater = () =>
  after(scene('point', { round: 10 }), [4, 4], 'point_stays', { Maya: { 'place:8': 14 }, Bert: { 'place:8': 7 } });

test('every roll tumbles, however quickly they come, and then the chips move', () =>
  screens.open(scene('point'), { size: SIZES.small, motion: true, prepare: spy }, async (page) => {
    await touch(page, '#tray [value="5"]');
    await show(page, threeRollsLater());
    await page.locator('#dice[data-round="9"][aria-label="Dice: 4 and 4, 8"]').waitFor();
    const { tumbles, flights, landed, sounds, buzzes } = await seen(page);
    assert.deepEqual(
      { tumbles, flights, landed, buzzes },
      { tumbles: 3, flights: 2, landed: ['6', '7', '8', '9'], buzzes: 4 },
    );
    assert.ok(sounds > 0);
    assert.equal(
      await page.locator('#call').textContent(),
      'Dice: 4 and 4, 8. Hard eight. You won 14. Your balance is 546.',
    );
  }));

test('taps while the dice tumble send nothing for the next roll', () =>
  screens.open(scene('point'), { size: SIZES.small, motion: true }, async (page) => {
    await page.evaluate(
      (answers) =>
        new Promise((resolve) => {
          const tapAll = () =>
            ['#felt [data-bet="field"]', '#press', '#go'].forEach((part) =>
              /** @type {HTMLElement} */ (document.querySelector(part)).click(),
            );
          new MutationObserver((_, observer) => {
            observer.disconnect();
            resolve(tapAll());
          }).observe(/** @type {Element} */ (document.getElementById('play')), { attributeFilter: ['data-tumbling'] });
          void (/** @type {any} */ (window).node.set(answers));
        }),
      threeRollsLater(),
    );
    await page.locator('#dice[data-round="9"]').waitFor();
    assert.deepEqual(await sent(page), []);
    await touch(page, spot('field'));
    assert.deepEqual(await sent(page), ['bet field 5']);
  }));

test('a double tap takes a bet down without placing another', () =>
  screens.open(scene('point'), { size: SIZES.small }, async (page) => {
    await touch(page, '#down');
    await page.locator(spot('field')).evaluate((/** @type {HTMLElement} */ field) => {
      // No time passes between the taps, however slow the machine is.
      const now = performance.now();
      performance.now = () => now;
      field.click();
      field.click();
    });
    await drawn(page);
    assert.deepEqual(await sent(page), ['take_down field']);
  }));

test('reduced motion shows the result without animation, and mute outlasts a reload', () =>
  screens.open(scene('point'), { size: SIZES.small, prepare: spy }, async (page) => {
    await choose(page, 'Turn sound off');
    await page.reload();
    await page.locator('#play[data-round]').waitFor();
    await touch(page, '#menu');
    await button(page, 'Turn sound on').waitFor();
    await page.keyboard.press('Escape');
    await touch(page, spot('field'));
    await show(page, threeRollsLater());
    assert.deepEqual(await seen(page), { tumbles: 0, flights: 0, sounds: 0, buzzes: 0, landed: ['6', '7', '8', '9'] });
    assert.deepEqual(
      await page.evaluate(() => [document.getElementById('words')?.textContent, document.getAnimations().length]),
      ['Hard eight', 0],
    );
  }));

test('the guide follows a first hand, and can be skipped and restarted', () => {
  const at = (
    /** @type {'comeout' | 'point'} */ phase,
    /** @type {number} */ round,
    /** @type {Record<string, number>} */ bets = {},
  ) => scene(phase, { players: [{ name: 'Maya', bets }], shooter: 0, round });
  return screens.open(at('point', 7), { size: SIZES.small, isNew: true }, async (page) => {
    const step = () =>
      page.evaluate(() => {
        const line = /** @type {Element} */ (document.getElementById('guide'));
        return [
          line.scrollHeight > line.clientHeight ? 'clipped' : line.textContent,
          document.querySelector('[data-hinted]')?.getAttribute('data-bet') ?? '',
        ];
      });
    const first = ['New to craps? Tap the pass line to bet with the shooter.', 'pass'];
    /** @type {[import('./scenes.js').Answers, ...string[]][]} */
    const hand = [
      [at('point', 7), 'The pass line is closed for now. Tap Come, which works the same way.', 'come'],
      [at('point', 7, { come: 5 }), 'On Come, 7 or 11 wins and 2, 3 or 12 loses. Other numbers move the bet.', ''],
      [at('point', 7, { 'come:4': 5 }), 'Your come bet wins if another 4 comes before a 7.', ''],
      [
        after(at('point', 7), [2, 2], 'point_stays', { Maya: { 'come:4': 5 } }),
        'Your come bet won, so tap Come to go again.',
        'come',
      ],
      [after(at('comeout', 8), [3, 4], 'seven_out'), ...first],
      [at('comeout', 8, { pass: 5 }), 'Press Roll: a 7 or 11 wins at once, and a 2, 3 or 12 loses.', ''],
      [
        after(at('comeout', 9), [5, 6], 'natural', { Maya: { pass: 5 } }),
        'That 11 won at once, so tap the pass line to go again.',
        'pass',
      ],
      [
        after(at('comeout', 10), [1, 2], 'craps', { Maya: { pass: -5 } }),
        'A 3 on the first roll loses, so tap the pass line to try again.',
        'pass',
      ],
      [
        after(at('point', 11, { pass: 5 }), [4, 5], 'point_set'),
        'The point is 9: you win if another 9 comes before a 7, so press Roll.',
        '',
      ],
      [
        after(at('point', 12, { pass: 5 }), [4, 4], 'point_stays'),
        'Only 9 or 7 decides your bet, and you can add pass odds, which have no house edge.',
        'odds:pass',
      ],
      [
        after(at('comeout', 13), [3, 6], 'point_made', { Maya: { pass: 5 } }),
        'The 9 came before a 7, so you won your first hand of craps!',
        '',
      ],
    ];
    for (const [answers, ...expected] of hand) {
      await show(page, answers);
      assert.deepEqual(await step(), expected);
    }
    await touch(page, spot('pass'));
    assert.deepEqual(await step(), ['', '']);

    await touch(page, '#menu');
    await tap(page.getByRole('button', { name: 'Teach me to play' }));
    await drawn(page);
    assert.deepEqual(await step(), first);
    await touch(page, '#skip');
    await page.reload();
    await page.locator('#play[data-round]').waitFor();
    assert.deepEqual(await step(), ['', '']);
  });
});

test('the guide ends for a player of other bets, and a don’t player is told what wins', () => {
  const at = (/** @type {number} */ round, /** @type {Record<string, number>} */ bets) =>
    scene('point', { players: [{ name: 'Maya', bets }], shooter: 0, round });
  const pointSet = (/** @type {Record<string, number>} */ bets) => after(at(7, bets), [4, 5], 'point_set');
  return screens.open(pointSet({ dont_pass: 5 }), { size: SIZES.small, isNew: true }, async (page) => {
    const says = () => page.locator('#net, #guide').allTextContents();
    assert.deepEqual(await says(), [
      '7 before 9 wins',
      'You bet against the dice: once your bet has a point, a 7 wins it.',
    ]);
    await show(page, pointSet({ pass: 5 }));
    assert.equal((await says())[0], '9 before a 7 wins');
    await show(page, pointSet({ dont_pass: 5, pass: 5 }));
    assert.equal((await says())[0], 'Shooter needs 9');
    await show(page, at(7, { dont_pass: 5 }));
    await show(page, at(8, { dont_pass: 5 }));
    assert.equal((await says())[1], '');

    await show(page, at(8, {}));
    await touch(page, '#menu');
    await tap(page.getByRole('button', { name: 'Teach me to play' }));
    const isGuiding = [];
    for (const round of [8, 10, 11]) {
      await show(page, at(round, { 'place:6': 6 }));
      isGuiding.push(await page.locator('#skip').isVisible());
    }
    assert.deepEqual(isGuiding, [true, true, false]);
  });
});

test('a shooter without chips is offered a re-buy, and not a bet', () => {
  const closed = (/** @type {number} */ need, /** @type {number} */ balance) => {
    const why = `this needs ${need} chips, but the account has ${balance}`;
    const cause = { code: 'insufficient_funds', value: String(need) };
    const seat = { balance, choices: [], closed: [{ why, cause, bets: ['come'] }] };
    return scene('point', {
      shooter: 0,
      players: [{ name: 'Maya' }, { name: 'Anna', bets: { pass: 5 } }],
      seat: { ...seat, cannot_roll: null, cannot_roll_cause: null },
    });
  };
  return screens.open(closed(1, 0), { size: SIZES.small, isNew: true }, async (page) => {
    await page.evaluate("node.member = { host: '', buy_in: 500, bought: 500, wants_rebuy: false }");
    const refusal = () =>
      page.locator(spot('come')).evaluate((/** @type {HTMLElement} */ come) => {
        come.click();
        return document.getElementById('toast')?.textContent;
      });
    for (const [answers, expected] of /** @type {const} */ ([
      [closed(5, 3), 'Come takes at least 5 chips, and you have 3.'],
      [closed(1, 0), 'You have no chips left to bet.'],
    ])) {
      await show(page, answers);
      await page.locator('#rebuy-offer').waitFor();
      assert.deepEqual([await page.locator('#guide').textContent(), await refusal()], ['', expected]);
    }
    assert.deepEqual((await measure(page)).faults, []);
    await audit(page);
    await shoot(page, 'broke-shooter');
    await touch(page, '#rebuy-offer');
    assert.equal((await sent(page))[0], 'request_rebuy');
  });
});
