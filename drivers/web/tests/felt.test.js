// @ts-check
/** What the page draws of a real node's answers, in several phases of a game. */

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { after, before, test } from 'node:test';
import { launch } from './browser.js';
import { serve } from './serve.js';

/** @typedef {import('playwright-core').Page} Page */

const STATES = ['comeout', 'point', 'rolling', 'won', 'sevenout', 'crapless'];
const BOARDS = ['table', 'numbers', 'roll', 'hand'];
const WIDE = { width: 1280, height: 800 };
const PHONE = { width: 390, height: 844 };
const AXE = createRequire(import.meta.url).resolve('axe-core/axe.min.js');

/** @type {import('playwright-core').Browser} */
let browser;
/** @type {{origin: string, close: () => void}} */
let server;

before(async () => {
  [browser, server] = await Promise.all([launch(), serve()]);
});
after(async () => {
  await browser.close();
  server.close();
});

/** @param {string} state */
const answers = async (state) =>
  JSON.parse(await readFile(new URL(`fixtures/${state}.json`, import.meta.url), 'utf8'));

/**
 * Opens the page with saved answers, and fails if it reports an error.
 *
 * @param {string} state
 * @param {{viewport: {width: number, height: number}, colorScheme?: 'dark' | 'light', text?: number,
 *   changes?: object, table?: boolean}} how `changes` to the answers; `table` is whether one is shown.
 * @param {(page: Page) => Promise<void>} check
 */
async function open(state, { text = 1, changes = {}, table = true, ...how }, check) {
  const context = await browser.newContext({ ...how, reducedMotion: 'reduce', hasTouch: how.viewport.width < 500, bypassCSP: false });
  const page = await context.newPage();
  /** @type {string[]} */
  const wrong = [];
  page.on('pageerror', (error) => wrong.push(error.message));
  page.on('console', (message) => message.type() === 'error' && wrong.push(message.text()));
  if (text !== 1) {
    const session = await context.newCDPSession(page);
    await session.send('Page.setFontSizes', { fontSizes: { standard: 16 * text, fixed: 13 * text } });
  }
  page.setDefaultTimeout(20_000);
  const query = new URLSearchParams({ fixture: state, with: JSON.stringify(changes) });
  await page.goto(`${server.origin}/?${query}${table ? '#table=1' : ''}`);
  if (table) await page.locator('#felt .place').first().waitFor({ state: 'attached' });
  await check(page);
  assert.deepEqual(wrong, []);
  await context.close();
}

/** The bets of a table, by whether they are open. @param {any} seat */
function bets(seat) {
  const open = seat.choices.map((/** @type {any} */ choice) => choice.bet);
  const closed = seat.closed.flatMap((/** @type {any} */ group) => group.bets);
  return { open, closed, all: new Set([...open, ...closed, ...seat.bets.map((/** @type {any} */ up) => up.bet)]) };
}

/** The places to which arrow keys lead from the first one. @param {Page} page */
const reached = (page) =>
  page.evaluate(() => {
    const focused = () => document.activeElement?.getAttribute('data-bet') ?? '';
    const at = (/** @type {string} */ bet) => /** @type {SVGElement} */ (document.querySelector(`[data-bet="${bet}"]`));
    /** @type {SVGElement} */ (document.querySelector('#felt [tabindex="0"]')).focus();
    const seen = new Set([focused()]);
    for (const bet of seen) {
      for (const key of ['ArrowLeft', 'ArrowRight', 'ArrowUp', 'ArrowDown']) {
        at(bet).focus();
        at(bet).dispatchEvent(new KeyboardEvent('keydown', { key, bubbles: true }));
        seen.add(focused());
      }
    }
    return [...seen];
  });

/** The places that a finger or a mouse finds under their writing. @param {Page} page */
const touched = (page) =>
  page.evaluate(() =>
    [...document.querySelectorAll('#felt [data-bet]')]
      .filter((place) => {
        const writing = place.querySelector('text, .die');
        writing?.scrollIntoView({ block: 'center' });
        const box = writing?.getBoundingClientRect();
        if (!box) return false;
        const hit = document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2);
        return hit?.closest('[data-bet]') === place;
      })
      .map((place) => place.getAttribute('data-bet')));

for (const viewport of [WIDE, PHONE]) {
  for (const state of ['comeout', 'point', 'crapless']) {
    test(`every bet is in reach: ${state}, ${viewport.width} wide`, async () => {
      const { seat } = await answers(state);
      await open(state, { viewport }, async (page) => {
        const [byKey, byHand] = [new Set(), new Set()];
        for (const board of BOARDS) {
          await page.locator(`#tab-${board}`).click();
          await page.locator(`#tab-${board}[aria-selected="true"]`).waitFor();
          await page.evaluate(() => new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve))));
          const drawn = await page.locator('#felt [data-bet]').evaluateAll((all) => all.map((place) => place.getAttribute('data-bet')));
          const keys = await reached(page);
          assert.deepEqual(drawn.filter((bet) => !keys.includes(bet ?? '')), [], `no arrow key leads there on ${board}`);
          for (const bet of keys) byKey.add(bet);
          for (const bet of await touched(page)) byHand.add(bet);
        }
        assert.deepEqual([...byKey].sort(), [...bets(seat).all].sort());
        assert.deepEqual([...byHand].sort(), [...bets(seat).all].sort());
      });
    });
  }
}

test('a place says what it pays and its edge before the bet, and Enter makes it', async () => {
  await open('point', { viewport: WIDE }, async (page) => {
    await page.locator('[data-bet="place:8"]').focus();
    await page.getByText(/pays 7 to 6 · house edge 1.515 %/i).waitFor();
    await page.keyboard.press('Enter');
    await page.keyboard.press('ArrowUp');
    await page.keyboard.press('Enter');
    const sent = await page.evaluate(() => /** @type {any} */ (window).node.sent);
    const { table, round } = (await answers('point')).seat;
    assert.deepEqual(sent, [
      { type: 'bet', table, round, bet: 'place:8', amount: 6 },
      { type: 'bet', table, round, bet: 'lay:8', amount: 6 },
    ]);
  });
});

test('a bet is made although the place changes while the button is down', async () => {
  await open('comeout', { viewport: WIDE }, async (page) => {
    const outline = await page.locator('[data-bet="field"] .outline').elementHandle();
    await page.mouse.move(...(await centre(page, '[data-bet="field"] text')));
    await page.mouse.down();
    await page.evaluate(() => {
      const { node } = /** @type {any} */ (window);
      node.answers.seat.bets = [{ bet: 'field', amount: 7, working: true }];
      node.dispatchEvent(new Event('change'));
    });
    await page.locator('[data-bet="field"][aria-label*="7 up"]').waitFor();
    await page.mouse.up();
    assert.deepEqual((await page.evaluate(() => /** @type {any} */ (window).node.sent)).map((/** @type {any} */ sent) => sent.bet), ['field']);
    // Other browsers lose the click with the element on which it began.
    assert.equal(await outline?.evaluate((element) => element.isConnected), true);
  });
});

/** The bets that the page has sent. @param {Page} page @returns {Promise<string[]>} */
const sentBets = (page) =>
  page.evaluate(() => /** @type {any} */ (window).node.sent.map((/** @type {any} */ sent) => `${sent.type} ${sent.bet}`));

/**
 * Scrolls an element into view and returns its centre. It is found and measured in one step, because the
 * page replaces the labels on the felt whenever their data arrives.
 *
 * @param {Page} page
 * @param {string} selector
 */
async function centre(page, selector) {
  const found = await page.waitForFunction((selector) => {
    const element = document.querySelector(selector);
    element?.scrollIntoView({ block: 'nearest' });
    const box = element?.getBoundingClientRect();
    return box?.width && [box.x + box.width / 2, box.y + box.height / 2];
  }, selector);
  return /** @type {[number, number]} */ (await found.jsonValue());
}

/** Moves the mouse to an element in a straight line. @param {Page} page @param {string} selector */
async function glide(page, selector) {
  await page.mouse.move(...(await centre(page, selector)), { steps: 25 });
}

test('the selection survives the mouse crossing and resting on other places', async () => {
  await open('point', { viewport: WIDE }, async (page) => {
    await page.locator('[data-bet="place:8"]').click();
    await glide(page, '[data-bet="field"] text');
    await page.locator('#bet-name', { hasText: 'Field' }).waitFor();
    await page.keyboard.press('Enter');
    await glide(page, '#bet');
    await page.locator('#bet').click();
    assert.deepEqual(await sentBets(page), Array(3).fill('bet place:8'));
    await page.locator('#bet-name', { hasText: 'Place 8' }).waitFor();
  });
});

test('a right click makes a selection without betting', async () => {
  await open('point', { viewport: WIDE }, async (page) => {
    await page.locator('[data-bet="place:6"]').click({ button: 'right' });
    await glide(page, '#down');
    await page.locator('#down').click();
    assert.deepEqual(await sentBets(page), ['take_down place:6']);
  });
});

test('the selection survives tabbing through another board, and a held key bets once', async () => {
  await open('point', { viewport: WIDE }, async (page) => {
    await page.locator('[data-bet="place:8"]').focus();
    for (let repeat = 0; repeat < 3; repeat++) await page.keyboard.down('Enter');
    await page.keyboard.up('Enter');
    await page.locator('#tab-roll').click();
    await page.locator('[data-bet="place:8"]').waitFor({ state: 'detached' });
    for (let step = 0; step < 20 && !(await page.locator('#bet:focus').count()); step++) await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    assert.deepEqual(await sentBets(page), Array(2).fill('bet place:8'));
  });
});

test('the first tap only makes a selection, even under a resting mouse', async () => {
  await open('comeout', { viewport: PHONE }, async (page) => {
    const label = '[data-bet="dont_pass"] text';
    await page.mouse.move(...(await centre(page, label)));
    await page.locator('#bet-name', { hasText: /Don.t pass/i }).waitFor();
    await page.touchscreen.tap(...(await centre(page, label)));
    await page.locator('.chosen[data-bet="dont_pass"]').waitFor();
    assert.deepEqual(await sentBets(page), []);
  });
});

test('a closed place says why, and sends nothing', async () => {
  const { seat } = await answers('point');
  const [{ why }] = seat.closed.filter((/** @type {any} */ group) => group.bets.includes('pass'));
  await open('point', { viewport: WIDE }, async (page) => {
    await page.locator('[data-bet="pass"]').focus();
    await page.locator('#bet-help', { hasText: why.slice(1) }).waitFor();
    await page.keyboard.press('Enter');
    assert.deepEqual(await page.evaluate(() => /** @type {any} */ (window).node.sent), []);
    assert.match((await page.locator('#toast').textContent()) ?? '', /Pass line/);
  });
});

test('a finger looks at a place first, and bets the second time', async () => {
  await open('comeout', { viewport: PHONE }, async (page) => {
    const field = page.locator('[data-bet="dont_pass"] text').first();
    await field.tap();
    await page.locator('#bet-name', { hasText: 'Don’t pass' }).waitFor();
    assert.deepEqual(await page.evaluate(() => /** @type {any} */ (window).node.sent), []);
    await field.tap();
    const [sent] = await page.evaluate(() => /** @type {any} */ (window).node.sent);
    assert.equal(sent.bet, 'dont_pass');
  });
});

/** What axe finds wrong on the whole page. @param {Page} page */
async function audit(page) {
  const found = await page.evaluate(async () => {
    const { violations } = await /** @type {any} */ (window).axe.run(document, { runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa', 'best-practice'] });
    return violations.map((/** @type {any} */ one) => `${one.id}: ${one.nodes.slice(0, 3).map((/** @type {any} */ node) => node.html.slice(0, 120)).join(' | ')}`);
  });
  assert.deepEqual(found, []);
  // A label would name the first of them.
  const ids = await page.locator('[id]').evaluateAll((all) => all.map((element) => element.id));
  assert.deepEqual(ids.filter((id, index) => ids.indexOf(id) !== index), []);
}

for (const state of STATES) {
  test(`no barriers: ${state}`, async () => {
    const colorScheme = STATES.indexOf(state) % 2 ? 'dark' : 'light';
    await open(state, { viewport: STATES.indexOf(state) % 3 ? WIDE : PHONE, colorScheme }, async (page) => {
      // The policy forbids scripts from elsewhere, but not those of the test.
      await page.evaluate(await readFile(AXE, 'utf8'));
      await audit(page);
      if (state !== 'point') return;
      for (const tab of ['talk', 'people', 'proof']) {
        await page.locator(`#tab-${tab}`).click();
        if (tab === 'proof') await page.getByRole('button', { name: 'Check the last roll' }).click();
        await audit(page);
      }
      for (const entry of ['Invite', 'Chips', 'Your key', 'Your tables', 'About']) {
        await page.locator('#menu').click();
        await page.getByRole('button', { name: entry, exact: true }).click();
        await audit(page);
        await page.keyboard.press('Escape');
      }
    });
  });
}

test('nothing scrolls sideways on a phone, also with text at 200 %', async () => {
  for (const text of [1, 2]) {
    await open('point', { viewport: PHONE, text }, async (page) => {
      for (const board of BOARDS) {
        await page.locator(`#tab-${board}`).click();
        const width = await page.evaluate(() => document.documentElement.scrollWidth);
        assert.equal(width, PHONE.width, `${board} at ${text * 100} %`);
      }
      await page.locator('#menu').click();
      await page.getByRole('button', { name: 'Your tables' }).click();
      const [inner, outer] = await page.locator('#dialog').evaluate((dialog) => [dialog.scrollWidth, dialog.clientWidth]);
      assert.equal(inner, outer);
    });
  }
});

/** States in which a player needs to hear what to do. @type {[string, object, boolean, string, string][]} */
const LOST = [
  ['no connection', { status: { online: false } }, true, '#banner', 'No connection. Trying again; your bets stand as they are.'],
  ['stopped', { status: { halted: 'another tab plays' } }, false, '#start', 'another tab plays'],
  ['refused', { refused: { code: 'bad_request', message: 'this ticket is cut off' } }, false, '#start', 'this ticket is cut off'],
  ['no tables', { tables: [] }, false, '#lobby', 'No table is open. Open one'],
  ['no chips', { seat: { balance: 0, on_table: 0, seated: false, bets: [] } }, true, '#waits', 'You have no chips. Show a friend your address'],
  ['an empty table', { seat: { shooter: null, seated: false, bets: [] }, table: { seats: [], bets: [], shooter: null } }, true, '#waits', 'Who sits down gets them'],
  ['a slow validator', { status: { waiting_for: 'waiting for validator 1' } }, true, '#network', 'Waiting for validator 1'],
];

for (const [name, changes, table, where, says] of LOST) {
  test(`it says what to do: ${name}`, async () => {
    await open('sevenout', { viewport: PHONE, changes, table }, async (page) => {
      await page.locator(where, { hasText: says }).waitFor();
      if (where === '#start') await page.getByRole('button', { name: 'Reload' }).waitFor();
      await page.evaluate(await readFile(AXE, 'utf8'));
      await audit(page);
    });
  });
}
