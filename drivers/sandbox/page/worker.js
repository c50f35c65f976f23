// @ts-check
/**
 * Runs `sandbox.wasm`: passes it the page's messages and the time, and posts its outputs. `src/abi.rs` defines the calls.
 *
 * @module
 */

import { Core } from '../node/core.js';
import { DownloadError, download } from '../node/origin.js';
import { clock } from './clock.js';

/** @typedef {import('./network.js').Report} Report */

/** The events of `handle`, and the outputs of `poll`. */
const [CLOSED, RECEIVED, TICK, WALL_CLOCK] = [1, 2, 4, 5];
const [SEND, CLOSE, JSON_OUTPUT] = [1, 2, 3];
/** In the order of their numbers. */
const CONTROLS = ['crash', 'restart', 'cut_off', 'reconnect', 'wipe', 'vote_twice'];
/** The interval at which the module gets the wall clock. */
const CLOCK_MS = 2000;
/** The longest interval between ticks. Neither the bots' pause nor a stall has a deadline. */
const TICK_MS = 250;
/** The module rounds its deadline up by a microsecond. An event that is due must not wait for a paused clock. */
const ROUNDING_MS = 0.0015;

const now = () => Math.floor(clock.now());

/** `null` before the start and after a trap. @type {Core | null} */
let core = null;
let clockSentAt = clock.date();
/** @type {ReturnType<typeof setTimeout> | undefined} */
let timer;
/** Lets the page's messages in between the ticks of a backlog. A timer would add 4 ms each time. */
const backlog = new MessageChannel();
let isTickQueued = false;

backlog.port1.onmessage = () => {
  isTickQueued = false;
  call('handle', [TICK, 0]);
};
onmessage = (/** @type {MessageEvent<import('./network.js').Request>} */ { data }) => {
  if ('isTournament' in data)
    start(data.isTournament).catch((error) => fail(error instanceof DownloadError ? 'download' : 'browser', error));
  else if ('rematch' in data) call('rematch', []);
  else if ('dial' in data) call('connect', [data.link, data.dial]);
  else if ('frame' in data) call('handle', [RECEIVED, data.link], data.frame);
  else if ('control' in data) call('control', [data.validator, CONTROLS.indexOf(data.control)]);
  else if ('pause' in data) call('pace', [data.pause, Number(data.rests)]);
  else if ('speed' in data) {
    clock.speed = data.speed;
    call('handle', [TICK, 0]);
  } else call('handle', [CLOSED, data.link]);
};

/** @param {boolean} isTournament */
async function start(isTournament) {
  const url = new URL('sandbox.wasm', import.meta.url);
  const { status, bytes } = await download(url);
  // Some static hosts respond to every path with a page.
  if (status !== 200 || !new TextDecoder().decode(bytes.slice(0, 4)).startsWith('\0asm'))
    throw new DownloadError(`${url.pathname} is missing`);
  core = await Core.of(await WebAssembly.compile(bytes));
  clockSentAt = clock.date();
  call('start', [clockSentAt, Number(isTournament)], crypto.getRandomValues(new Uint8Array(32)));
}

/** Calls the module, posts its outputs and schedules the next tick. @param {string} name @param {number[]} numbers @param {Uint8Array} [input] */
function call(name, numbers, input) {
  if (!core) return;
  try {
    if (Math.abs(clock.date() - clockSentAt) >= CLOCK_MS) {
      clockSentAt = clock.date();
      core.run('handle', [now(), WALL_CLOCK, clockSentAt]);
    }
    core.run(name, [now(), ...numbers], input);
    const reports = drain(core);
    if (reports.length) postMessage(reports);
    schedule(core.run('deadline') - now());
  } catch (error) {
    fail('trap', error);
  }
}

/** @param {Core} core */
function drain(core) {
  /** @type {Report[]} */
  const reports = core.run('night') ? [{ night: core.json() }] : [];
  for (let kind = core.run('poll'); kind !== 0; kind = core.run('poll')) {
    if (kind === JSON_OUTPUT) reports.push(core.json());
    else if (kind === SEND) reports.push({ link: core.run('output_link'), frame: core.output() });
    else reports.push({ link: core.run('output_link'), isOpen: kind !== CLOSE });
  }
  return reports;
}

/** @param {number} delay */
function schedule(delay) {
  clearTimeout(timer);
  if (delay > ROUNDING_MS) {
    if (clock.speed)
      timer = setTimeout(() => call('handle', [TICK, 0]), Math.min(Math.ceil(delay) / clock.speed, TICK_MS));
  } else if (!isTickQueued) {
    isTickQueued = true;
    backlog.port2.postMessage(null);
  }
}

/** @param {import('./network.js').Failure['kind']} kind @param {unknown} error */
function fail(kind, error) {
  core = null;
  postMessage([{ failure: { kind, detail: String(error) } }]);
}
