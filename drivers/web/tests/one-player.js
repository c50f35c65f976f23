// @ts-check
/**
 * One player's journeys, for the browsers that Playwright cannot drive. `BITCRAPS_SHOTS` names a folder for screenshots.
 *
 * @module
 */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Night } from './network.js';
import { PATIENCE } from './people.js';
import { Site, fits as sandboxFits } from './sandbox.js';
import { SIZES, measure } from './screens.js';

/** @typedef {Omit<import('./tabs.js').Tab, 'open' | 'errors' | 'processes' | 'quit'>} Tab The part that a journey uses. */

/** Declares the tests of a browser. @param {string} browser @param {(size: import('./tabs.js').Size) => Promise<import('./tabs.js').Tab>} start */
export function testJourneys(browser, start) {
  /** @type {import('./tabs.js').Tab} */
  let tab;
  /** @type {Night} */
  let night;
  before(async () => {
    night = await Night.start();
    tab = await start(SIZES.laptop);
  });
  after(async () => {
    await tab?.quit();
    await night?.close();
  });
  const hasNoErrors = async () => assert.deepEqual(await tab.errors(), []);

  test(`a player joins, bets, rolls, checks the proof and reloads in ${browser}`, async () => {
    await tab.open(night.link);
    await playAlone(tab, night).finally(hasNoErrors);
  });

  test(`a visitor plays in the sandbox in ${browser}`, async (t) => {
    const site = await Site.start();
    t.after(() => site.close());
    await tab.open(site.tableLink);
    await playSandbox(tab).finally(hasNoErrors);
  });
}

/** Returns the centre of an element, unless it is missing or covered. It runs in the page. @param {string} selector */
export function uncoveredCentre(selector) {
  const { x = 0, y = 0, width = 0, height = 0 } = document.querySelector(selector)?.getBoundingClientRect() ?? {};
  const point = { x: Math.round(x + width / 2), y: Math.round(y + height / 2) };
  return document.elementFromPoint(point.x, point.y)?.closest(selector) && point;
}

/** The steps of a journey. @param {Tab} tab */
export function stepsOf(tab) {
  /** Polls a function in the page until it returns something. @type {Tab['evaluate']} */
  async function until(run, ...values) {
    for (const end = Date.now() + PATIENCE; Date.now() < end; await sleep(100)) {
      const result = await tab.evaluate(run, ...values);
      if (result) return result;
    }
    return assert.fail(
      `timeout for ${values.join(' ')}; the page says: ${await tab.evaluate(() => document.body.innerText.replace(/\s+/g, ' '))}`,
    );
  }

  /** Waits for an element whose text matches. @param {string} selector @param {string} [pattern] */
  const shows = (selector, pattern = '') =>
    until(
      (selector, pattern) => {
        const element = document.querySelector(selector);
        return element !== null && new RegExp(pattern).test(element.textContent ?? '');
      },
      selector,
      pattern,
    );

  /** Waits until an element is uncovered, and clicks it. @param {string} selector */
  async function click(selector) {
    const { x, y } = await until(uncoveredCentre, selector);
    await tab.click(x, y);
  }

  /** Waits for a roll, and returns the pips on each die. @returns {Promise<number[]>} */
  async function dice(round = 1) {
    await shows(`#play[data-round="${round + 1}"] #dice[data-round="${round}"]`);
    return tab.evaluate(() =>
      [...document.querySelectorAll('#dice .die')].map((die) => die.querySelectorAll('circle').length),
    );
  }

  /** Fails if the table scrolls or its parts overlap. `measure` needs only `evaluate`. */
  async function fits() {
    // The puck crosses borders while it slides to the point.
    await until(() => !document.getElementById('puck')?.getAnimations().length);
    assert.deepEqual((await measure(/** @type {any} */ (tab))).faults, []);
  }

  /** @param {string} name */
  async function save(name) {
    if (process.env.BITCRAPS_SHOTS) await tab.screenshot(join(process.env.BITCRAPS_SHOTS, `${tab.name}-${name}.png`));
  }

  return { until, shows, click, dice, fits, save };
}

/** Joins, bets, rolls, checks the proof and reloads. @param {Tab} tab It has opened the group link. @param {Night} night */
async function playAlone(tab, night) {
  const { shows, click, dice, fits, save } = stepsOf(tab);
  await shows('#join-go', 'Join with 500 chips');
  await click('#join-name');
  await tab.type('Maya');
  await save('joining');
  await click('#join-go');
  await shows('#purse', '^500 chips');

  for (const bet of ['pass', 'field']) {
    await click(`#felt [data-bet="${bet}"]`);
    await shows(`#felt [data-bet="${bet}"][data-up="5"]:not([data-sent])`);
  }
  await shows('#go[data-action="roll"][aria-disabled="false"]');
  await save('bets');
  await fits();
  await click('#go');
  const faces = await dice();
  assert.deepEqual([faces], (await night.command('table', 'show', '1')).history);
  // Every roll decides the field bet.
  await shows('#net', '^You .*Field [+−]');
  const { balance } = await night.command('balance', 'Maya');
  await shows('#purse', `^${balance} chips`);
  await save('result');

  await click('#verified');
  await shows('#verdict', `Roll 1 at Kitchen checks out: ${faces.join('\\sand\\s')}`);
  await save('proof');

  await tab.reload();
  await shows('#purse', `^${balance} chips`);
  assert.deepEqual(await dice(), faces);
  await fits();
}

/** Joins the sandbox with one tap, bets, rolls and checks the proof. @param {Tab} tab It has opened the open table, and is wide. */
export async function playSandbox(tab) {
  const { shows, click, dice, save } = stepsOf(tab);
  await shows('#join-go', 'Join with 1,000 chips');
  await click('#join-go');
  await shows('#purse', '^1,000 chips');
  // The bots hand over the dice, possibly in the middle of a hand.
  await shows('#play[data-turn]:not(:has(#watching, [data-tumbling]))');
  const round = Number(await tab.evaluate(() => document.getElementById('play')?.dataset.round));
  const hasPoint = await tab.evaluate(() => document.querySelector('.puck[data-on]') !== null);
  for (const bet of [hasPoint ? 'come' : 'pass', 'field']) {
    await click(`#felt [data-bet="${bet}"]`);
    await shows(`#felt [data-bet="${bet}"][data-up="5"]:not([data-sent])`);
  }
  await click('#go[data-action="roll"][aria-disabled="false"]');
  const [a, b] = await dice(round);
  await shows('#net', '^You .*Field [+−]');
  await shows(`#views [data-outcome="final"] [aria-label="Dice: ${a} and ${b}"]`);
  await shows('#verified', 'Verified');
  await save('sandbox');
  await sandboxFits(/** @type {any} */ (tab));
  await click('#verified');
  await shows('#verdict', `Roll ${round} at .* checks out: ${a}\\sand\\s${b}`);
  await shows('#trust', 'All four validators run in this tab');
}
