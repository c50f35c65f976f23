// @ts-check
/**
 * One player's journeys, for the browsers that Playwright cannot drive. `BITCRAPS_SHOTS` names a folder for screenshots.
 *
 * @module
 */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { PATIENCE } from './people.js';
import { fits as sandboxFits } from './sandbox.js';
import { measure } from './screens.js';

/**
 * A browser's tab.
 *
 * @typedef {object} Tab
 * @property {string} name The browser's name in the names of screenshots.
 * @property {(run: (...values: any[]) => unknown, ...values: unknown[]) => Promise<any>} evaluate
 * @property {(x: number, y: number) => Promise<unknown>} click Moves the mouse there first.
 * @property {(text: string) => Promise<unknown>} type
 * @property {() => Promise<unknown>} reload
 * @property {(path: string) => Promise<unknown>} screenshot
 */

/** The steps of a journey. @param {Tab} tab */
function stepsOf(tab) {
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
    const { x, y } = await until((selector) => {
      const { x = 0, y = 0, width = 0, height = 0 } = document.querySelector(selector)?.getBoundingClientRect() ?? {};
      const point = { x: Math.round(x + width / 2), y: Math.round(y + height / 2) };
      return document.elementFromPoint(point.x, point.y)?.closest(selector) && point;
    }, selector);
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
  const fits = async () => assert.deepEqual((await measure(/** @type {any} */ (tab))).faults, []);

  /** @param {string} name */
  async function save(name) {
    if (process.env.BITCRAPS_SHOTS) await tab.screenshot(join(process.env.BITCRAPS_SHOTS, `${tab.name}-${name}.png`));
  }

  return { shows, click, dice, fits, save };
}

/** Joins, bets, rolls, checks the proof and reloads. @param {Tab} tab It has opened the group link. @param {import('./network.js').Night} night */
export async function playAlone(tab, night) {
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

/** Joins the sandbox with one tap, bets, rolls and checks the proof. @param {Tab} tab It has opened `sandbox.html`, and is wide. */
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
