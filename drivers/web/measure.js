// @ts-check
/**
 * How fast the page is, and what it costs: `node measure.js [PAGES]`, 50 without a number. It measures
 * with a real network of four validators on this machine, and prints a table.
 *
 * 1. How long does it take from a link to the first bet? Each time a new browser profile opens a link,
 *    claims its chips and clicks on the pass line.
 * 2. What do many pages at one table cost? All of them are open and drawn. One after the other takes a
 *    seat and bets, while the others follow.
 *
 * @module
 */

import { readFile } from 'node:fs/promises';
import { launchWith } from './tests/browser.js';
import { Network } from './tests/network.js';
import { PHONE, isUp, visit } from './tests/people.js';

const PAGES = Number(process.argv[2] ?? 50);
const LINKS = 10;
/** The most seats of a table. The other pages watch. */
const SEATS = 32;

/** @param {number[]} times @param {number} part */
const quantile = (times, part) => times.toSorted((a, b) => a - b)[Math.ceil(times.length * part) - 1] ?? NaN;
/** @param {number[]} times In milliseconds. */
const spread = (times) =>
  `${(quantile(times, 0.5) / 1000).toFixed(2)} s, at most ${(Math.max(...times) / 1000).toFixed(2)} s`;

/** Puts a chip on the pass line, and waits until it is final. @param {import('playwright-core').Page} page */
async function bet(page) {
  const began = performance.now();
  await page.locator('[data-bet="pass"]').focus();
  await page.keyboard.press('Enter');
  await isUp(page, 'pass', 5);
  return performance.now() - began;
}

const [browser, network] = await launchWith(Network.start());
const system = await browser.newBrowserCDPSession();

/** The processor time of all pages in seconds, and their memory in bytes without what they share. */
async function cost() {
  const { processInfo } = await system.send('SystemInfo.getProcessInfo');
  const pages = processInfo.filter(({ type }) => type === 'renderer');
  const memory = await Promise.all(
    pages.map(async ({ id }) => {
      const [, kilobytes] = /^Pss:\s+(\d+) kB/m.exec(await readFile(`/proc/${id}/smaps_rollup`, 'utf8')) ?? [];
      return Number(kilobytes) * 1024;
    }),
  );
  const sum = (/** @type {number[]} */ values) => values.reduce((a, b) => a + b, 0);
  return { seconds: sum(pages.map(({ cpuTime }) => cpuTime)), bytes: sum(memory) };
}

try {
  const entrance = await network.openTable('door');
  /** @type {number[]} */
  const first = [];
  for (let count = 0; count < LINKS; count += 1) {
    const link = await network.link(entrance);
    const began = performance.now();
    const page = await visit(browser, link, PHONE, `Guest ${count}`);
    await bet(page);
    first.push(performance.now() - began);
    await page.context().close();
  }
  console.log(`| from a link to the first bet, final (${LINKS} links) | ${spread(first)} |`);

  const table = await network.openTable('full', { max_seats: SEATS });
  const pages = [];
  for (let count = 0; count < PAGES; count += 1)
    pages.push(await visit(browser, await network.link(table), PHONE, `Player ${count}`));
  const [before, began] = [await cost(), performance.now()];
  /** @type {number[]} */
  const latencies = [];
  for (const page of pages.slice(0, SEATS)) latencies.push(await bet(page));
  const [after, seconds] = [await cost(), (performance.now() - began) / 1000];
  const busy = ((after.seconds - before.seconds) / seconds / PAGES) * 1000;
  console.log(`| from a click to a final bet, ${PAGES} pages at one table | ${spread(latencies)} |`);
  console.log(
    `| processor time of a page, while another one bets ${(latencies.length / seconds).toFixed(1)} times a second | ${busy.toFixed(0)} ms a second |`,
  );
  console.log(`| memory of a page | ${(after.bytes / PAGES / 1e6).toFixed(0)} MB |`);
} finally {
  await browser.close();
  await network.close();
}
