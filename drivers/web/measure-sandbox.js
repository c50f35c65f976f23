// @ts-check
/**
 * Measures the sandbox in Chromium on Linux: `node measure-sandbox.js [ROLLS [TOURNAMENTS]]`. It times whole tournaments,
 * and then prints a table for that many rolls at the open table, with the panel open.
 *
 * DevTools cannot throttle a worker. So the slow run stops the page's whole process for three quarters of every 20 ms,
 * which slows down the page and the validators alike.
 *
 * @module
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, readdir } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { launch, renderersOf } from './tests/browser.js';
import { PATIENCE, WIDE, arrive } from './tests/people.js';
import { Site, enter, isOffered, play, playTournament, screenOf, showsRoll } from './tests/sandbox.js';

/** @typedef {import('playwright-core').Page} Page */

const ROLLS = Number(process.argv[2] ?? 20);
const TOURNAMENTS = Number(process.argv[3] ?? 5);
/** The podium, once it has revealed the first place. */
const WINNER = '#closing[data-reveal="0"] #closing-podium [data-place="1"]';
/** A program of its own, whose timing does not depend on this one's event loop. */
const THROTTLE = `
  const send = (signal) => process.argv.slice(1).forEach((id) => { try { process.kill(Number(id), signal); } catch {} });
  const sleep = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
  process.stdin.resume().on('end', () => process.exit());
  (function cycle() { send('SIGSTOP'); sleep(15); send('SIGCONT'); sleep(5); setImmediate(cycle); })();`;

/** @param {number[]} times In milliseconds. */
function spread(times) {
  const sorted = times.toSorted((a, b) => a - b).map((time) => (time / 1000).toFixed(2));
  return `${sorted[sorted.length >> 1]} s, at most ${sorted.at(-1)} s`;
}

/** The CPU time of the threads with this name, in milliseconds. @param {number[]} ids Processes. @param {RegExp} name */
async function cpuTime(ids, name) {
  let total = 0;
  for (const id of ids) {
    for (const thread of await readdir(`/proc/${id}/task`).catch(() => [])) {
      const read = (/** @type {string} */ file) =>
        readFile(`/proc/${id}/task/${thread}/${file}`, 'utf8').catch(() => '');
      // User and system time, in ticks of 10 ms.
      const [user = 0, system = 0] = (await read('stat')).replace(/.*\) /, '').split(' ').slice(11).map(Number);
      if (name.test(await read('comm'))) total += (user + system) * 10;
    }
  }
  return total;
}

/** Times each bet from its click until it is final, and each own roll until its verified result is shown. @param {Page} page */
const watch = (page) =>
  page.evaluateHandle(() => {
    const times = { bets: /** @type {number[]} */ ([]), rolls: /** @type {number[]} */ ([]) };
    const time = (/** @type {number[]} */ list, /** @type {number} */ since, /** @type {string} */ selector) => {
      if (document.querySelector(selector)) list.push(performance.now() - since);
      else requestAnimationFrame(() => time(list, since, selector));
    };
    addEventListener(
      'click',
      ({ target, timeStamp }) => {
        const { bet, action } = /** @type {HTMLElement} */ (target).closest('button')?.dataset ?? {};
        const round = Number(document.getElementById('play')?.dataset.round);
        if (bet) time(times.bets, timeStamp, `#felt [data-bet="${bet}"][data-up]:not([data-sent])`);
        if (action === 'roll')
          time(times.rolls, timeStamp, `#play[data-round="${round + 1}"] #dice[data-round="${round}"]`);
      },
      true,
    );
    return times;
  });

/** Times a fixed computation, which shows how well the throttling works. It runs in the worker. */
function calibrate() {
  const began = performance.now();
  let value = 1;
  for (let count = 0; count < 2e8; count += 1) value = (Math.imul(value, 1664525) + 1) | 0;
  return { ms: performance.now() - began, value };
}

/** @param {Site} site @param {boolean} isThrottled */
async function measure(site, isThrottled) {
  const browser = await launch();
  /** @type {import('node:child_process').ChildProcess | false} */
  let throttle = false;
  try {
    // The sandbox keeps the process of a file from its origin.
    const page = await arrive(browser, `${site.root}icon.svg`, WIDE);
    const ids = await renderersOf(browser);
    throttle = isThrottled && spawn(process.execPath, ['-e', THROTTLE, ...ids.map(String)]);
    const opened = performance.now();
    await page.goto(site.tableLink);
    await isOffered(page);
    const startMs = performance.now() - opened;
    await enter(page);
    const times = await watch(page);
    const sample = async () => ({
      at: performance.now(),
      height: await page
        .locator('#views [data-outcome="final"] > :last-child')
        .last()
        .evaluate((it) => Number(it.firstChild?.textContent?.replace(/\D/g, ''))),
      worker: await cpuTime(ids, /^DedicatedWorker/),
      all: await cpuTime(ids, /./),
    });
    const first = await sample();
    for (let count = 0; count < ROLLS; count += 1) await play(page);
    const last = await sample();
    if (last.worker === first.worker) throw new Error('the sandbox ran in another process; try again');
    const [blocks, { bets, rolls }] = [last.height - first.height, await times.jsonValue()];
    return {
      'a fixed computation in the worker': `${(await page.workers()[0]?.evaluate(calibrate))?.ms.toFixed(0)} ms`,
      'from the link to the table': `${(startMs / 1000).toFixed(1)} s`,
      "the worker's CPU time per block": `${((last.worker - first.worker) / blocks).toFixed(0)} ms (${blocks} blocks)`,
      "the tab's share of a core": `${((100 * (last.all - first.all)) / (last.at - first.at)).toFixed(0)}%`,
      'from a click to a final bet': `${spread(bets)} (${bets.length} bets)`,
      'from Roll to the verified result': `${spread(rolls)} (${rolls.length} rolls)`,
    };
  } finally {
    if (throttle) await Promise.all([once(throttle, 'exit'), throttle.stdin?.end()]);
    await browser.close();
  }
}

/** Runs the sandbox's command, and plays a tournament with prompt taps. The browser is already open. */
async function timeTournament() {
  const browser = await launch();
  const page = await browser.newPage({ viewport: WIDE });
  page.setDefaultTimeout(PATIENCE);
  const began = performance.now();
  const server = spawn('python3', [fileURLToPath(new URL('../sandbox/site', import.meta.url)), '--port', '0']);
  try {
    const [output] = await once(server.stdout, 'data');
    await page.goto(/http:\S+/.exec(String(output))?.[0] ?? '');
    const phone = await screenOf(page, 'phone');
    const timed = (/** @type {Promise<unknown>} */ step) => step.then(() => performance.now() - began);
    let rolls = 0;
    const [firstRoll] = await Promise.all([
      timed(showsRoll(phone, 1)),
      playTournament(phone, (round) => (rolls = round)),
    ]);
    const tv = await screenOf(page, 'tv');
    return { firstRoll, winner: await timed(tv.locator(WINNER).waitFor()), rolls };
  } finally {
    server.kill();
    await browser.close();
  }
}

const runs = [];
for (let count = 0; count < TOURNAMENTS; count += 1) runs.push(await timeTournament());
console.log(`From the command to a verified roll: ${spread(runs.map(({ firstRoll }) => firstRoll))}`);
console.log(`From the command to the winner: ${spread(runs.map(({ winner }) => winner))}`);
console.log(`Rolls in each tournament: ${runs.map(({ rolls }) => rolls).join(', ')}\n`);
if (!ROLLS) process.exit();

const site = await Site.start();
try {
  const [fast, slow] = [await measure(site, false), Object.values(await measure(site, true))];
  console.log('| | full speed | throttled four times |\n|---|---|---|');
  Object.entries(fast).forEach(([name, value], index) => console.log(`| ${name} | ${value} | ${slow[index]} |`));
} finally {
  await site.close();
}
