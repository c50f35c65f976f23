// Plays a game night with six pages, and saves screenshots of it: `node screenshots.js [DIRECTORY]`.
// It finds `bitcraps` and the page as the tests do.

import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { launch } from './tests/browser.js';
import { Night, joinAs } from './tests/network.js';
import { PATIENCE, arrive, atTable, go, isUp, press, sees, wrong } from './tests/people.js';
import { SIZES } from './tests/screens.js';

/** @typedef {import('playwright-core').Page} Page */

const folder = process.argv[2] ?? 'screenshots';
const MAX_ROLLS = 60;

/** Each player's screen, and the bets that they make whenever those are open. */
const PLAYERS = [
  { name: 'Bert', size: SIZES.small, bets: ['pass', 'place:8'] },
  { name: 'Chloe', size: SIZES.sideways, bets: ['pass', 'come', 'place:6'] },
  { name: 'Dev', size: SIZES.small, bets: ['dont_pass', 'odds:dont_pass'] },
  { name: 'Eli', size: SIZES.small, bets: ['field', 'place:4', 'place:9'] },
  { name: 'Farah', size: SIZES.desktop, bets: ['pass', 'odds:pass', 'field', 'place:5', 'place:6', 'place:8', 'hard:8'] },
  { name: 'Maya', size: SIZES.phone, bets: ['pass', 'odds:pass', 'come', 'field', 'place:6', 'place:8', 'place:9'] },
];

/** @param {Page} page @param {string} name */
async function save(page, name) {
  await page.locator('#toast:empty').waitFor({ state: 'attached' });
  await page.screenshot({ path: join(folder, `${name}.png`), timeout: PATIENCE });
  console.log(join(folder, `${name}.png`));
}

/** Makes those of the bets that are open and not up yet. @param {Page} page @param {string[]} bets */
async function bet(page, bets) {
  for (const bet of bets) {
    const spot = `#felt [data-bet="${bet}"]`;
    if (!(await page.locator(`${spot}:not([data-closed], [data-up])`).count())) continue;
    await press(page, spot);
    await isUp(page, bet, Number(await page.locator(`${spot} .own .chip-text`).first().textContent()));
  }
}

await mkdir(folder, { recursive: true });
const [browser, night] = await Promise.all([launch(), Night.start([], { window_ms: 90_000 })]);
try {
  /** @type {Page[]} */
  const pages = [];
  for (const { name, size, bets } of PLAYERS) {
    const page = await arrive(browser, night.link, size);
    if (name === 'Maya') {
      await page.locator('#entrance', { hasText: 'Farah' }).waitFor();
      await page.locator('#join-name').fill(name);
      await save(page, 'joining');
    }
    await joinAs(page, night.link, name);
    await atTable(page);
    if (name === 'Maya') await save(page, 'guide');
    await bet(page, bets);
    await press(page, '#skip');
    pages.push(page);
  }
  const [small, sideways, , , desktop, phone] = pages;
  if (!small || !sideways || !desktop || !phone) throw new Error('a player is missing');
  const tv = await arrive(browser, `${night.link}&tv`, { width: 1920, height: 1080 });
  await atTable(tv);
  await press(small, '#chat');
  await small.locator('#say').fill('Come on, dice!');
  await small.keyboard.press('Enter');
  await small.locator('#chat-sheet li').waitFor();
  await small.keyboard.press('Escape');

  const missing = new Set(['betting', 'win', 'seven-out']);
  const saveAll = async (/** @type {string} */ name) => {
    if (!missing.delete(name)) return;
    for (const [size, page] of Object.entries({ phone, small, sideways, desktop, tv })) await save(page, `${name}-${size}`);
  };
  for (let rolls = 0; missing.size && rolls < MAX_ROLLS; rolls += 1) {
    const round = Number(await phone.locator('#play').getAttribute('data-round'));
    const hasPoint = (await phone.locator('#puck[data-on]').count()) > 0;
    await Promise.all(pages.map((page, index) => bet(page, PLAYERS[index]?.bets ?? [])));
    const shoots = await Promise.all(pages.map((page) => page.locator('#go', { hasText: 'Roll' }).count()));
    const shooter = pages[shoots.indexOf(1)] ?? phone;
    const others = pages.filter((page) => page !== shooter);
    await Promise.all(others.slice(0, 3).map((page) => go(page, 'ready')));
    if (hasPoint) await saveAll('betting');
    await Promise.all(others.slice(3).map((page) => go(page, 'ready')));
    if (!hasPoint) await bet(shooter, ['pass']);
    await go(shooter, 'roll');
    await Promise.all([...pages, tv].map(async (page) => {
      await sees(page, round);
      await page.locator(`#play[data-round="${round + 1}"] #words[data-call]`).waitFor();
    }));
    if (await phone.locator('#words[data-call="seven_out"]').count()) await saveAll('seven-out');
    else if (hasPoint && (await phone.locator('#net[data-net="1"]').count())) await saveAll('win');
  }

  await press(phone, '#menu');
  await phone.getByRole('button', { name: 'Standings', exact: true }).tap();
  await press(desktop, '#standings');
  for (const [size, page] of Object.entries({ phone, desktop })) {
    await page.locator('#standings-sheet', { hasText: 'Chloe' }).waitFor();
    await save(page, `standings-${size}`);
  }
  if (missing.size || wrong.length) throw new Error([...missing, ...wrong].join('; '));
} finally {
  await browser.close();
  await night.close();
}
