// @ts-check
/**
 * One player's journey in Firefox, for `.ci/long`. `BITCRAPS_SHOTS` names a folder for screenshots. It uses
 * Puppeteer, because Playwright needs WebDriver BiDi commands that Firefox ESR lacks.
 */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { launch } from 'puppeteer-core';
import { find } from './browser.js';
import { Night } from './network.js';
import { PATIENCE } from './people.js';
import { SIZES, measure } from './screens.js';

/** Turns off Firefox's own network traffic. The tests connect only to IP addresses, so DNS is off too. */
const FIREFOX_PREFERENCES = {
  'network.dns.disabled': true,
  'network.trr.mode': 5,
  'network.proxy.type': 0,
  'network.captive-portal-service.enabled': false,
  'network.connectivity-service.enabled': false,
  'app.update.auto': false,
  'app.normandy.enabled': false,
  'browser.region.update.enabled': false,
  'datareporting.policy.dataSubmissionEnabled': false,
  'dom.push.connection.enabled': false,
  'extensions.systemAddon.update.enabled': false,
  'toolkit.telemetry.enabled': false,
};

/** @type {import('puppeteer-core').Browser} */
let browser;
/** @type {import('puppeteer-core').Page} */
let page;
/** @type {Night} */
let night;

before(async () => {
  night = await Night.start();
  const executablePath = find('firefox-esr', 'firefox');
  browser = await launch({ browser: 'firefox', executablePath, extraPrefsFirefox: FIREFOX_PREFERENCES, defaultViewport: SIZES.laptop, timeout: PATIENCE });
  page = await browser.newPage();
  page.setDefaultTimeout(PATIENCE);
});
after(async () => {
  await browser?.close();
  await night?.close();
});

/** Waits for an element whose text matches. @param {string} selector @param {string} [pattern] */
const shows = (selector, pattern = '') =>
  page.waitForFunction((selector, pattern) => {
    const element = document.querySelector(selector);
    return element && new RegExp(pattern).test(element.textContent ?? '');
  }, { polling: 100 }, selector, pattern);

/** Waits until an element is uncovered, moves the mouse there, and clicks. @param {string} selector */
async function click(selector) {
  const centre = await page.waitForFunction((selector) => {
    const { x = 0, y = 0, width = 0, height = 0 } = document.querySelector(selector)?.getBoundingClientRect() ?? {};
    const point = { x: Math.round(x + width / 2), y: Math.round(y + height / 2) };
    return document.elementFromPoint(point.x, point.y)?.closest(selector) && point;
  }, { polling: 100 }, selector);
  const { x, y } = /** @type {{x: number, y: number}} */ (await centre.jsonValue());
  await page.mouse.move(x, y, { steps: 4 });
  await page.mouse.click(x, y);
}

/** Waits for the first roll, and returns the pips on each die. */
async function dice() {
  await shows('#play[data-round="2"] #dice[data-round="1"]');
  return page.$$eval('#dice .die', (all) => all.map((die) => die.querySelectorAll('circle').length));
}

/** Fails if the table scrolls or its parts overlap. `measure` needs only `evaluate`, which both libraries have. */
const fits = async () => assert.deepEqual((await measure(/** @type {any} */ (page))).faults, []);

/** @param {string} name */
async function save(name) {
  if (process.env.BITCRAPS_SHOTS) await page.screenshot({ path: join(process.env.BITCRAPS_SHOTS, `firefox-${name}.png`) });
}

test('a player joins, bets, rolls, checks the proof and reloads in Firefox', async () => {
  /** @type {string[]} */
  const errors = [];
  page.on('pageerror', (error) => errors.push(String(error)));
  page.on('console', (message) => message.type() === 'error' && errors.push(message.text()));

  await page.goto(night.link);
  await shows('#join-go', 'Join with 500 chips');
  await click('#join-name');
  await page.keyboard.type('Maya');
  await save('joining');
  await click('#join-go');
  await shows('#purse', '^500 chips');

  for (const bet of ['pass', 'field']) {
    await click(`#felt [data-bet="${bet}"]`);
    await shows(`#felt [data-bet="${bet}"][data-up="5"]:not([data-sent])`);
  }
  await shows('#go[data-action="roll"][aria-disabled="false"]');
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

  await page.reload();
  await shows('#purse', `^${balance} chips`);
  assert.deepEqual(await dice(), faces);
  await fits();
  assert.deepEqual(errors, []);
});
