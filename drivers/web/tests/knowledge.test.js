// @ts-check
/** The page's logic for names, missed and stored rolls, the lobby and stalls. Needs no browser. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as settle } from 'node:timers/promises';

import { Audit } from '../page/night/audit.js';
import { Profile, temporaryStore } from '../page/node/profile.js';
import { Absence } from '../page/social/absence.js';
import { Book } from '../page/social/book.js';
import { findTables } from '../page/social/lobby.js';
import { whoCouldKnow } from '../page/social/proof.js';
import { Scenes } from '../page/node/scene.js';
import { LONG_STALL_MS, STALL_MS, StallDetector, stallOf } from '../page/node/stall.js';

const people = ['anna', 'bert', 'chloe', 'dev'].map((name, colour) => ({
  key: String(colour).padEnd(64, 'a'),
  name,
  colour,
  isYou: false,
}));
const keys = people.map(({ key }) => key);

/** A roll that decides a field bet, unless `net` is 0. @param {number} round @param {number} net @returns {any} */
const result = (round, net) => ({
  round,
  net,
  dice: [1, 2],
  words: 'Three',
  moved: [],
  bets: net ? [{ bet: 'field', result: net > 0 ? 'win' : 'lose', net }] : [],
});

test('names cost nothing while nothing changes, and a changed name shows up after a few rolls', async () => {
  const names = new Map(people.map(({ key, name }) => [key, name === 'dev' ? '' : name]));
  let requests = 0;
  const nameOf = (/** @type {string} */ key) => Promise.resolve(names.get(key)).finally(() => (requests += 1));
  const node = Object.assign(new EventTarget(), { nameOf, condition: { online: false, height: 1 } });
  const table = { id: 1, round: 1, bank: 0, owner: keys[0], seats: keys.map((player) => ({ player })), bets: [] };
  const scenes = new Scenes(/** @type {any} */ (node), () =>
    Promise.resolve({ seat: { player: keys[0] }, table: { ...table }, awaited: [] }),
  );
  const shown = async () => {
    await scenes.scene(1);
    await settle();
    return (await scenes.scene(1)).players.map(({ name }) => name);
  };
  assert.deepEqual(await shown(), ['anna', 'bert', 'chloe', 'player 3aaaaa']);
  await shown();
  assert.equal(requests, 4);

  names.set(keys[3] ?? '', 'dev').set(keys[2] ?? '', 'Zoë');
  table.bank += 1;
  assert.deepEqual([await shown(), requests], [['anna', 'bert', 'chloe', 'dev'], 5]);
  table.round += 1;
  await shown();
  table.round += 1;
  assert.deepEqual([await shown(), requests], [['anna', 'bert', 'Zoë', 'dev'], 9]);
});

test('requests for one roll share their turn, and a burst stays below a link’s budget', async (t) => {
  t.mock.method(performance, 'now', () => 1000);
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const asked = new Set();
  const scenes = new Scenes(/** @type {any} */ (new EventTarget()), async ({ round }) => asked.add(round));
  for (let round = 1; round <= 100; round += 1) for (const table of [1, 1]) void scenes.roll(table, round);
  await settle();
  assert.equal(asked.size, 40);
  t.mock.timers.tick(9000);
  await settle();
  assert.equal(asked.size, 80);
});

test('the check requests several rolls at once, but none after those that the host has signed', () => {
  const requested = (/** @type {number} */ wantedRoll, /** @type {number} */ next) => {
    /** @type {number[]} */
    const rounds = [];
    const roll = (/** @type {number} */ _, /** @type {number} */ round) => new Promise(() => rounds.push(round));
    /** @type {any} */
    const node = Object.assign(new EventTarget(), {
      condition: {},
      company: { roll },
      checkNights() {},
      nightReport() {},
    });
    /** @type {any} */
    const record = { night: {}, wantedRoll, tournament: { next_roll: next }, updateSigned: () => false };
    new Audit(node, () => {}).follow([record], null);
    return rounds;
  };
  assert.deepEqual([requested(3, 90), requested(3, 5), requested(3, 3)], [[3, 4, 5, 6], [3, 4], [3]]);
});

test('verified rolls last for their network only, and a spectator’s stay in its tab with their headers', () => {
  /** @param {string} network @param {ConstructorParameters<typeof Profile>} stores */
  const open = (network, ...stores) => {
    const profile = new Profile(...stores);
    profile.select(network, true);
    return profile;
  };
  const store = temporaryStore();
  open('a', store).rolls = '01';
  assert.deepEqual([open('a', store).rolls, open('b', store).rolls], ['01', '']);

  const tab = /** @type {any} */ (new Map());
  const spectator = open('a', temporaryStore(), tab);
  spectator.rolls = '02';
  for (const name of ['trail', 'key']) spectator.write(name, '03');
  const reloaded = open('a', temporaryStore(), tab);
  assert.deepEqual([reloaded.rolls, reloaded.read('trail'), reloaded.read('key')], ['02', '03', null]);
  assert.equal(open('b', temporaryStore(), tab).rolls, '');
});

test('an absence says which results are gone and which are not loaded yet', async () => {
  const absence = new Absence(1, 30, { unplaced: [] });
  let failsAt = 28;
  const fetchResult = (/** @type {number} */ round) => {
    const code = round <= 2 ? 'not_found' : round === failsAt ? 'busy' : '';
    return code
      ? Promise.reject(Object.assign(new Error(code), { code }))
      : Promise.resolve(result(round, round === 3 ? 10 : round === 29 ? -25 : 0));
  };
  const gone = 'The results of 2 rolls are no longer available. Your balance includes them.';
  await absence.load(fetchResult);
  assert.equal(
    absence.summary,
    `You missed 30 rolls. In the 22 rolls found: You won 10. ${gone} Not loaded yet: 6 rolls.`,
  );
  await absence.load(fetchResult);
  assert.equal(absence.waiting, 3);
  failsAt = 0;
  await absence.load(fetchResult);
  assert.equal(absence.summary, `You missed 30 rolls. In the 28 rolls found: You lost 15. ${gone}`);
  assert.deepEqual(
    absence.own.map(({ round }) => round),
    [3, 29],
  );
});

test('the CSV file is UTF-8 for spreadsheets, and names stay text', () => {
  const book = new Book('network', 'player');
  book.add({ table: 2, name: ' =1+"1"', at: 1000, balance: null, roll: result(1, -5) });
  book.add({ table: 1, name: 'Küche', at: 0, balance: 505, roll: result(1, 5) });
  assert.deepEqual(book.csv().split('\r\n'), [
    '\ufeff"time","table","name","roll","die 1","die 2","call","net","balance","bets"',
    '"1970-01-01T00:00:00.000Z","1","Küche","1","1","2","Three","5","505","Field: won 5"',
    '"1970-01-01T00:00:01.000Z","2","\' =1+""1""","1","1","2","Three","-5","","Field: lost 5"',
    '',
  ]);
});

test('the lobby searches a bounded number of closed tables', async () => {
  for (const [open, ranges] of /** @type {const} */ ([
    [2, 4],
    [1, 32],
  ])) {
    const tables = (/** @type {number | null} */ before = null) =>
      Promise.resolve({ tables: [], open, next: (before ?? 10_000) - 16 });
    assert.equal((await findTables({ tables }, null)).next, 10_000 - 16 * ranges);
  }
});

test('only a connected page without new blocks reports a stall', (context) => {
  context.mock.timers.enable({ apis: ['setTimeout'] });
  const node = Object.assign(new EventTarget(), { condition: { online: true, height: 1 } });
  const detector = new StallDetector(node, () => {});
  const after = (/** @type {boolean} */ online, /** @type {number} */ height, /** @type {number} */ ms) => {
    node.condition = { online, height };
    node.dispatchEvent(new Event('change'));
    context.mock.timers.tick(ms);
    return detector.isStalled;
  };
  assert.deepEqual(
    [
      after(true, 1, STALL_MS - 1),
      after(true, 2, STALL_MS - 1),
      after(true, 2, 1),
      after(true, 3, 0),
      after(false, 3, 2 * STALL_MS),
      after(true, 3, 1),
    ],
    [false, false, true, false, false, false],
  );
  const isLongAfter = (/** @type {number} */ height, /** @type {number} */ ms) =>
    after(true, height, ms) && detector.isLong;
  assert.deepEqual(
    [
      isLongAfter(4, STALL_MS),
      isLongAfter(4, LONG_STALL_MS - STALL_MS - 1),
      isLongAfter(4, 1),
      isLongAfter(5, STALL_MS),
    ],
    [false, false, true, false],
  );
  assert.equal(
    stallOf(people.slice(0, 1), [], 1, true).text,
    "Waiting for anna's computer… If they are gone for good, the host can move everyone’s chips to a new game.",
  );
});

test('a stall names the validators that may be missing', () => {
  const said = (/** @type {number} */ count, /** @type {number} */ quorum) =>
    stallOf(people.slice(0, count), keys.slice(0, 1), quorum).text;
  assert.deepEqual(
    [said(1, 1), said(2, 2), said(3, 3), said(4, 3), said(0, 1)],
    [
      "Waiting for anna's computer…",
      "Waiting for bert's computer…",
      "Waiting for bert or chloe's computer…",
      'Waiting for at least 2 of bert, chloe and dev to reconnect…',
      'Waiting for the computers that run the game…',
    ],
  );
});

test('the proof says who could know the dice', () => {
  assert.deepEqual(
    [
      whoCouldKnow(people.slice(0, 1), 1, false),
      whoCouldKnow(people.slice(0, 2), 2, false),
      whoCouldKnow(people, 3, false),
      whoCouldKnow(people, 1, true),
    ],
    [
      "anna's computer rolls the dice alone, so it could know them in advance.",
      'Nobody could know the dice in advance, unless anna and bert work together.',
      'Nobody could know the dice in advance, unless 3 of anna, bert, chloe and dev work together.',
      'Whoever set up this game made the key for the dice, and could know them in advance.',
    ],
  );
});
