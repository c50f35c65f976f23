// @ts-check
/**
 * One tournament with a phone in each of Chromium, Firefox and WebKitGTK, and a TV, for `.ci/long`. Phones are closed and
 * frozen, the host restarts, and the result must survive `forget` and a rematch. It needs Linux and a display: `xvfb-run -a node --test tests/engines.js`.
 *
 * It plays the README's tournament, unless `BITCRAPS_COME_OUTS` sets another length of a round, from 2.
 * `BITCRAPS_SHOTS` names a folder for screenshots.
 *
 * Each absence has a come-out to itself, and no come-out is rolled before the test taps a stake, so any dice will do.
 */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtemp, readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { Night, PROGRAM, ask } from './network.js';
import { stepsOf, uncoveredCentre } from './one-player.js';
import { PATIENCE } from './people.js';
import { SIZES } from './screens.js';
import { BLANK, chromiumTab, firefoxTab, webkitTab } from './tabs.js';
import { visibleWords } from './tournament.js';

/** @typedef {import('./tabs.js').Tab} Tab */
/** @typedef {import('../types.js').TableView} Table */
/** @typedef {{how: 'closed' | 'frozen', hasDice: boolean, needsPoint?: boolean}} Absence */

const README = await readFile(new URL('../../../README.md', import.meta.url), 'utf8');
const COME_OUTS = Number(process.env.BITCRAPS_COME_OUTS ?? /--tournament=(\d+)/.exec(README)?.[1]);
const ROUNDS = 3;
const MAX_DELAY_MS = 15_000;
/** A stake stays up for its come-out, so the house throws for an absent shooter after twice the betting time. */
const SHOOTER_MS = 40_000;
const POLL_MS = 400;
/** The time for which a player waits for the effect of a tap. */
const TAP_INTERVAL_MS = 2000;
/** The time from the offer of Roll to the tap, where rolls are timed. */
const TAP_MS = 2000;
/** The most words that a newcomer may have to read in the lobby and before the first bet. */
const MAX_WORDS = 40;
const ROLL = '#go[data-action="roll"][aria-disabled="false"]';
/** By come-out. The first depends on the dice, because it leaves a bet behind that cannot come down. @type {Absence[]} */
const ABSENCES = [
  { how: 'frozen', hasDice: true, needsPoint: true },
  { how: 'closed', hasDice: true },
  { how: 'frozen', hasDice: false },
  { how: 'frozen', hasDice: true },
  { how: 'closed', hasDice: false },
];
/** The number of come-outs before the host's restart. */
const RESTART_AFTER = 3;
/** Firefox itself logs the connections that the test breaks. */
const LOST_LINK = /can’t establish a connection to the server at ws:|connection to ws:\S+ was interrupted/;

/** @type {Night} */
let night;
/** @type {Tab} */
let tv;
/** @type {Phone[]} */
const phones = [];
/** The durations of the undisturbed rolls that decided nothing. @type {number[]} */
const idleRollsMs = [];

/** A player who taps only their way to bet, and Roll. */
class Phone {
  key = '';
  taps = { stake: 0, roll: 0 };
  absences = 0;
  /** The stakes that were due while the phone was gone. */
  missed = 0;
  /** Whether the phone has been gone since its latest stake. */
  wasAbsent = false;
  #tappedAt = 0;
  /** @type {number[]} */
  #frozen = [];

  /** @param {string} name @param {'cautious' | 'bold' | 'contrary'} way @param {Tab} tab */
  constructor(name, way, tab) {
    this.name = name;
    this.way = way;
    this.tab = tab;
  }

  async join() {
    const { shows, click } = stepsOf(this.tab);
    await this.tab.open(night.link);
    await shows('#join-go', '^Join');
    await click('#join-name');
    await this.tab.type(this.name);
    await click('#join-go');
    const seat = `.tv-lobby .seat[title="${this.name}"]:not([data-state="arrived"])`;
    await stepsOf(tv).shows(seat);
    this.key = await tv.evaluate((seat) => document.querySelector(seat).dataset.player, seat);
  }

  /** Taps a button if the page offers it. @param {'stake' | 'roll'} button */
  async tap(button) {
    if (performance.now() < this.#tappedAt + TAP_INTERVAL_MS) return;
    // A low score and the last come-out can rule a way out.
    const stakes = [`#way-${this.way}`, '#ways button:not([hidden])'].map((way) => `${way}[aria-disabled="false"]`);
    let point = null;
    for (const selector of button === 'stake' ? stakes : [ROLL])
      point ??= await this.tab.evaluate(uncoveredCentre, selector);
    if (!point) return;
    await this.tab.click(point.x, point.y);
    this.taps[button] += 1;
    this.#tappedAt = performance.now();
  }

  /** Throws until the point is decided, each time two seconds after Roll is offered, and times the rolls in the page. */
  async shoot() {
    const { until } = stepsOf(this.tab);
    await this.tab.evaluate(recordRolls, ROLL);
    for (let round = 0; ;) {
      /** @type {{round: number, hasPoint: boolean, waitedMs: number}} */
      const offer = await until(nextOffer, round);
      if (!offer.hasPoint) break;
      await sleep(Math.max(0, TAP_MS - offer.waitedMs));
      const point = await this.tab.evaluate(uncoveredCentre, ROLL);
      // On a busy machine, the automatic roll may have been faster.
      if (point) await this.tab.click(point.x, point.y);
      this.taps.roll += Number(Boolean(point));
      round = offer.round;
    }
    /** @type {{shownAt: number, hasPoint: boolean}[]} */
    const rolls = await this.tab.evaluate(() => /** @type {any} */ (window).rolls);
    // The recording began after the first was shown.
    for (const [index, { shownAt, hasPoint }] of rolls.entries())
      if (index > 1 && hasPoint) idleRollsMs.push(shownAt - (rolls[index - 1]?.shownAt ?? NaN));
  }

  /** A frozen page gets no event, and its connection stays open. @param {Absence['how']} how */
  async leave(how) {
    this.absences += 1;
    this.wasAbsent = true;
    if (how === 'closed') return void (await this.tab.open(BLANK));
    this.#frozen = await this.tab.processes();
    for (const id of this.#frozen) signal(id, 'SIGSTOP');
  }

  thaw() {
    for (const id of this.#frozen.splice(0)) signal(id, 'SIGCONT');
  }

  /** @param {Table} table */
  hasStake({ bets }) {
    return bets.some(({ player, bet }) => player === this.key && /^(dont_)?pass$/.test(bet));
  }

  /** @param {Table} table */
  isSeated({ seats }) {
    return seats.some(({ player, leaving }) => player === this.key && !leaving);
  }
}

/** Notes when each roll's result is shown, and when Roll is offered after it. It runs in the page. @param {string} selector */
function recordRolls(selector) {
  const page = /** @type {any} */ (window);
  const play = /** @type {HTMLElement} */ (document.getElementById('play'));
  const note = () => {
    const round = Number(play.dataset.round ?? Infinity);
    const hasPoint = document.querySelector('#puck[data-on]') !== null && round !== Infinity;
    if (page.rolls.at(-1)?.round !== round) page.rolls.push({ round, hasPoint, shownAt: performance.now() });
    if (document.querySelector(selector)) page.rolls.at(-1).offeredAt ??= performance.now();
  };
  page.rolls = [];
  page.recorder?.disconnect();
  page.recorder = new MutationObserver(note);
  page.recorder.observe(play, { subtree: true, attributeFilter: ['data-round', 'data-action', 'aria-disabled'] });
  note();
}

/** Returns a later round in which Roll is offered, or the point is decided. It runs in the page. @param {number} after */
function nextOffer(after) {
  const { round, hasPoint, offeredAt } = /** @type {any} */ (window).rolls.at(-1);
  if (document.getElementById('closing')) return { hasPoint: false };
  const isNext = round > after && (offeredAt || !hasPoint);
  return isNext && { round: hasPoint ? round : 0, hasPoint, waitedMs: hasPoint ? performance.now() - offeredAt : 0 };
}

/** Browsers end their spare processes at any time. @param {number} id @param {NodeJS.Signals} name */
function signal(id, name) {
  try {
    process.kill(id, name);
  } catch (error) {
    if (/** @type {NodeJS.ErrnoException} */ (error).code !== 'ESRCH') throw error;
  }
}

/** Returns `null` once the table has closed. @returns {Promise<Table | null>} */
const readTable = () =>
  night
    .command('table', 'show', '1')
    .catch((error) => (/not_found/.test(error.message) ? null : Promise.reject(error)));

/**
 * Repeats a step with the current table until it returns `true`, or the table closes. Each roll restarts the timeout.
 *
 * @param {string} goal
 * @param {(table: Table) => boolean | Promise<boolean>} step
 */
async function until(goal, step) {
  for (let [round, end] = [0, 0]; ; await sleep(POLL_MS)) {
    const table = await readTable();
    if (!table || (await step(table))) return table;
    if (table.round !== round) [round, end] = [table.round, performance.now() + PATIENCE];
    assert.ok(performance.now() < end, `timeout for ${goal}: ${JSON.stringify({ ...table, rules: undefined })}`);
  }
}

/** Chooses the phone that will be absent, so that all have their turn. @param {Table} table @param {Absence} absence */
const absentee = ({ shooter }, { hasDice }) =>
  phones.filter(({ key }) => (key === shooter) === hasDice).sort((a, b) => a.absences - b.absences)[0];

/** Places the stakes, except that of a player who will leave without the dice. @param {Absence} [absence] */
async function placeStakes(absence) {
  const table = await until('the stakes', async (table) => {
    const spared = absence && !absence.hasDice && absentee(table, absence);
    const due = phones.filter((phone) => phone !== spared && !phone.hasStake(table));
    for (const phone of phones) {
      const isReady = table.seats.some(({ player, ready }) => player === phone.key && ready);
      if (phone.hasStake(table)) phone.wasAbsent = false;
      else assert.ok(!isReady || phone.wasAbsent, `${phone.name}’s page did not wait for the stake`);
    }
    await Promise.all(due.map((phone) => phone.tap('stake')));
    return !due.length;
  });
  assert.ok(table, 'the table has closed early');
  return table;
}

/** Taps Roll on the shooter's phone. @param {Table} table @param {Phone} [absent] */
const roll = ({ shooter }, absent) => phones.find((phone) => phone !== absent && phone.key === shooter)?.tap('roll');

/** Plays a come-out until its line bets are decided, and returns a report of the absence. @param {Absence} [absence] */
async function playComeOut(absence) {
  const staked = await placeStakes(absence);
  const isDecided = (/** @type {Table} */ { round, point }) => round > staked.round && !point;
  const isTimeToStop = (/** @type {Table} */ { point }) => Boolean(point || (absence && !absence.needsPoint));
  const table = await until('the rolls', async (table) => {
    if (isDecided(table) || isTimeToStop(table)) return true;
    await roll(table);
    return false;
  });
  if (!absence) {
    const shooter = phones.find(({ key }) => key === table?.shooter);
    if (table?.point && shooter) {
      await stepsOf(shooter.tab).until(
        (round) => Number(document.getElementById('play')?.dataset.round) >= round,
        table.round,
      );
      await shooter.shoot();
    }
    return '';
  }
  if (table && !isDecided(table)) return playWithout(table, absence, isDecided);
  assert.ok(absence.needsPoint, 'the dice were thrown before the phone had gone');
  return 'no absence during a point, because the come-out set none';
}

/**
 * The delay is all the time in which the absent player has the dice or is not ready, or nobody can roll. It includes
 * time that the others would have needed anyway.
 *
 * @param {Table} start @param {Absence} absence @param {(table: Table) => boolean} isDecided
 */
async function playWithout(start, absence, isDecided) {
  const phone = absentee(start, absence);
  assert.ok(phone);
  let [delayMs, polledAt, wasWaiting] = [0, performance.now(), true];
  await phone.leave(absence.how);
  const end = await until(`the rolls without ${phone.name}`, async (table) => {
    const { shooter, hosting } = table;
    if (wasWaiting) delayMs += performance.now() - polledAt;
    polledAt = performance.now();
    wasWaiting = Boolean(
      !shooter || shooter === phone.key || hosting?.paused || hosting?.waiting_for.includes(phone.key),
    );
    if (isDecided(table)) return !phone.isSeated(table);
    await roll(table, phone);
    return false;
  });
  assert.ok(end, 'the table has closed early');
  if (!phone.hasStake(start)) phone.missed += Math.max(...start.bets.map(({ amount }) => amount));
  const report =
    `${phone.tab.name} ${absence.how} ${absence.hasDice ? 'with' : 'without'} the dice${start.point ? ', point on' : ''}: ` +
    `delay ${(delayMs / 1000).toFixed(1)} s, rolls missed: ${end.round - start.round}`;
  assert.ok(delayMs <= MAX_DELAY_MS + (absence.hasDice && !start.point ? SHOOTER_MS : 0), report);
  await stepsOf(tv).shows(`#tv-scores [title="${phone.name}"][data-state="offline"]`);
  await stepsOf(tv).save(`absence-${start.round}`);
  if (absence.how === 'closed') await phone.tab.open(night.link);
  else phone.thaw();
  return report;
}

/** Waits, without a tap, until every phone has a seat and offers the stake. @param {number} played */
async function gather(played) {
  for (const tab of tabs()) await stepsOf(tab).shows(`#goal[data-played="${played}"]`);
  for (const { tab } of phones) await stepsOf(tab).until(uncoveredCentre, '#ways button:not([hidden])');
  await until('everybody’s seat', (table) => phones.every((phone) => phone.isSeated(table)));
  if (played === 0) return;
  // A page can score a roll before the host does.
  await until('the host’s scores', async () => (await night.command('game', 'show')).plan.tournament.played === played);
  /** @type {import('../types.js').GameView} */
  const { tonight } = await night.command('standings');
  for (const { tab, key } of phones) {
    const score = tonight.players.find(({ player }) => player.peer === key)?.score;
    await stepsOf(tab).shows('#purse b', `^${score?.toLocaleString('en').replace('-', '−')}$`);
  }
}

/** The words on each phone's screen. @returns {Promise<string[][]>} */
const readPhones = () => Promise.all(phones.map(({ tab }) => tab.evaluate(visibleWords)));

async function restartHost() {
  await night.stop('SIGKILL');
  for (const tab of tabs()) await stepsOf(tab).shows('#banner', '.');
  await night.run(true);
  for (const tab of tabs()) await stepsOf(tab).shows('#banner', '^$');
}

/** Returns the text of the closing screen's standings, without the notes below the names. It runs in the page. */
function readClosing() {
  const rows = document.querySelectorAll('#closing[data-kind="final"] #closing-standings tbody tr');
  const textOf = (/** @type {Element} */ cell) => cell.textContent.replace(/ \(you\)|[+,]/g, '').replace('−', '-');
  return [...rows].map((row) => [...row.querySelectorAll('td, bdi')].map(textOf).join(' ')).sort();
}

/** Compares every page with `bitcraps standings`, and returns the rows. */
async function checkClosing() {
  /** @type {import('../types.js').GameView} */
  const { tonight } = await night.command('standings');
  for (const { name, key, missed } of phones)
    assert.equal(tonight.players.find(({ player }) => player.peer === key)?.missed, missed, `${name}’s missed stakes`);
  const expected = tonight.players
    .filter(({ player }) => phones.some(({ key }) => key === player.peer))
    .map(({ place, player, score }) => [place ?? '–', player.called, score].join(' '))
    .sort();
  assert.equal(expected.length, phones.length);
  for (const tab of tabs()) {
    // Names and scores arrive one after the other.
    for (const end = Date.now() + PATIENCE; Date.now() < end; await sleep(POLL_MS))
      if (isDeepStrictEqual(await tab.evaluate(readClosing), expected)) break;
    assert.deepEqual({ [tab.name]: await tab.evaluate(readClosing) }, { [tab.name]: expected });
  }
  return expected;
}

/** Clicks a button, and returns the bytes of the file that it would save. It runs in the page. @param {string} id */
function savedBy(id) {
  return new Promise((resolve) => {
    const link = HTMLAnchorElement.prototype;
    const [click, createObjectURL] = [link.click, URL.createObjectURL];
    link.click = () => void (link.click = click);
    URL.createObjectURL = (blob) => {
      URL.createObjectURL = createObjectURL;
      void new Response(/** @type {Blob} */ (blob)).arrayBuffer().then((bytes) => resolve([...new Uint8Array(bytes)]));
      return 'about:blank';
    };
    document.getElementById(id)?.click();
  });
}

/** Returns the players' places, names and scores in a CSV file without commas in its cells. @param {string} text */
function rowsIn(text) {
  const lines = text.replaceAll('"', '').split(/\r?\n/);
  const players = lines.map((line) => line.split(',')).filter((cells) => cells[1] === 'player');
  return players.map((cells) => [cells[2] || '–', cells[3], cells[11]].join(' ')).sort();
}

/** Compares the terminal's CSV file, and each phone's CSV file and proof, with `rows`. @param {string[]} rows @param {string} screen */
async function checkFiles(rows, screen) {
  const words = ['--data-dir', join(night.folder, 'host'), 'standings', '--night', '1', '--csv'];
  assert.deepEqual(rowsIn(execFileSync(PROGRAM, words, { encoding: 'utf8' })), rows);
  for (const { tab } of phones) {
    await stepsOf(tab).shows(`#${screen}-proof`);
    assert.deepEqual(rowsIn(Buffer.from(await tab.evaluate(savedBy, `${screen}-csv`)).toString()), rows, tab.name);
    const file = join(night.folder, `${tab.name}.night`);
    await writeFile(file, Buffer.from(await tab.evaluate(savedBy, `${screen}-proof`)));
    const { places, unproved_labels: names } = (await ask(join(night.folder, 'elsewhere'), ['verify', file])).shows;
    const proved = places.map((/** @type {any} */ { place, key, score }) =>
      [place ?? '–', names[key], score].join(' '),
    );
    assert.deepEqual(proved.sort(), rows, tab.name);
  }
}

/** Opens the last night's results from the menu, if that is offered. It runs in the page. */
function openResults() {
  const entries = [...document.querySelectorAll('#menu-sheet[open] button')];
  const entry = entries.find((button) => button.textContent.includes('Results of night 1'));
  if (!document.querySelector('dialog[open]')) document.getElementById('menu')?.click();
  /** @type {HTMLElement | undefined} */ (entry)?.click();
  return document.querySelector('#previous-sheet[open]') !== null;
}

const tabs = () => [...phones.map(({ tab }) => tab), tv];

/** @param {string} name */
async function saveAll(name) {
  for (const tab of tabs()) await stepsOf(tab).save(name);
}

before(async () => {
  assert.ok(ROUNDS * COME_OUTS > ABSENCES.length, 'a round needs at least 2 come-outs');
  // `Night.start` would replace the table's timers.
  night = new Night(await mkdtemp(join(tmpdir(), 'bitcraps-engines-')), [`--tournament=${COME_OUTS}`]);
  await night.run();
  tv = { ...(await chromiumTab(SIZES.laptop)), name: 'tv' };
  phones.push(new Phone('Cleo', 'cautious', await chromiumTab(SIZES.small)));
  phones.push(
    new Phone('Finn', 'bold', await firefoxTab({ width: 412, height: 780 }, { 'ui.prefersReducedMotion': 1 })),
  );
  phones.push(new Phone('Wren', 'contrary', await webkitTab({ width: 390, height: 664 })));
});
after(async () => {
  for (const phone of phones) phone.thaw();
  await saveAll('end').catch(() => {});
  await Promise.allSettled(tabs().map((tab) => tab?.quit()));
  await night?.close();
});

test('three engines and a TV play a tournament through absences and a restart of the host', async (t) => {
  await tv.open(`${night.link}&tv`);
  for (const phone of phones) {
    await phone.join();
    assert.ok(await phone.tab.evaluate(() => innerWidth <= 412), `${phone.tab.name} is wider than a phone`);
  }
  for (const { tab } of phones) await stepsOf(tab).shows('#lobby-players li:nth-child(3)');
  await saveAll('lobby');
  const inLobby = await readPhones();
  await stepsOf(tv).shows('#tv-join:has(.qr) #tv-places', '^5 of 8 places left');
  night.type('start');
  await stepsOf(tv).shows('body:not(.tv-lobby)');

  await gather(0);
  for (const [index, words] of (await readPhones()).entries()) {
    const [name, earlier = []] = [phones[index]?.tab.name, inLobby[index]];
    t.diagnostic(`words before the first bet in ${name}: ${earlier.length} in the lobby, then ${words.length}`);
    assert.ok(earlier.length + words.length <= MAX_WORDS, [...earlier, ...words].join(' '));
  }

  for (let played = 0; played < ROUNDS * COME_OUTS; played += 1) {
    await gather(played);
    if (played === RESTART_AFTER) await restartHost().then(() => gather(played));
    if (played > 0 && played % COME_OUTS === 0) {
      await stepsOf(tv).shows(`#tv-show[data-round="${played / COME_OUTS + 1}"]`);
      await saveAll(`round-${played / COME_OUTS}`);
    }
    const report = await playComeOut(ABSENCES[played]);
    if (report) t.diagnostic(report);
  }

  await until('the close', () => false);
  const seconds = (idleRollsMs.reduce((sum, ms) => sum + ms, 0) / idleRollsMs.length / 1000).toFixed(2);
  t.diagnostic(
    idleRollsMs.length
      ? `a roll that decides nothing, with a tap after 2 s and reduced motion: ${seconds} s, the mean of ${idleRollsMs.length}`
      : 'the dice gave no undisturbed roll that decided nothing',
  );
  const rows = await checkClosing();
  t.diagnostic(`on all pages (place, name, score): ${rows.join('; ')}`);
  await stepsOf(tv).shows('#closing[data-rolls]');
  const rolls = await tv.evaluate(() => document.getElementById('closing')?.dataset.rolls);
  for (const { tab, way, taps } of phones)
    t.diagnostic(`taps of ${tab.name} (${way}) in ${rolls} rolls: ${taps.stake} for stakes, ${taps.roll} on Roll`);

  await checkFiles(rows, 'closing');
  await night.command('game', 'forget', rows[0]?.split(' ')[1] ?? '');
  assert.deepEqual(await checkClosing(), rows);
  await checkFiles(rows, 'closing');
  night.type('again');
  await stepsOf(tv).shows('body.tv-lobby');
  for (const { tab } of phones) await stepsOf(tab).until(openResults);
  await checkFiles(rows, 'previous');
  t.diagnostic('both CSV files and each engine’s proof agree, also after `forget` and a rematch');
  for (const tab of tabs()) {
    const errors = (await tab.errors()).filter((error) => !LOST_LINK.test(error));
    assert.deepEqual({ [tab.name]: errors }, { [tab.name]: [] });
  }
});
