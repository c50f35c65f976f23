// @ts-check
/** What the page makes of a tournament's scores, with the rules in `node.wasm`. Needs no browser. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NightRecord } from '../page/night/record.js';
import * as rules from '../page/night/rules.js';
import { summaryOf } from '../page/night/summary.js';
import { describeAbsence } from '../page/tournament/missed.js';
import { needOf } from '../page/tournament/need.js';
import './rules.js';
import { tournament } from './scenes.js';
import { signed } from './signed.js';

/** @typedef {import('../types.js').Report} Report */

const [ANNA = '', BEN = '', CLEO = '', DEV = '', HOST = ''] = [...'abcdf'].map((digit) => digit.repeat(64));

let stored = '';
Object.defineProperty(globalThis, 'localStorage', {
  value: {
    getItem: () => stored,
    setItem: (/** @type {string} */ _, /** @type {string} */ text) => (stored = text),
  },
});
const load = () => NightRecord.load('net') ?? assert.fail('the record does not open');
const summary = (/** @type {NightRecord} */ record) => summaryOf(record, { own: '', name: '', isLoading: false });
const placesOf = (/** @type {{key: string, place: number | null}[]} */ rows) =>
  rows.map(({ key, place }) => `${key[0]} ${place}`);

/** Stores a closed night as release 0.6.0 did. @param {Record<string, number>} nets @param {object} [later] What later releases added. */
function storeNight(nets, later) {
  const players = Object.entries(nets).map(([key, net]) => ({ key, net, bought_in: 500 }));
  const results = { players, others_net: 0, bank_net: -players.reduce((sum, { net }) => sum + net, 0) };
  const night = { table: 1, is_open: false, night: 1, started_ms: 1, tonight: results, overall: results };
  const contest = { contenders: null, received: {} };
  stored = JSON.stringify({ version: 1, network: 'net', host: HOST, night, members: [], contest, ...later });
}

/** @param {import('../types.js').Tournament} tournament @param {Partial<Report>} [others] @returns {Report} */
const report = (tournament, others) => ({
  tournament,
  is_computed: true,
  summary: '',
  alarms: [],
  claims: [],
  missing_receipts: 0,
  ...others,
});

test('the page’s requests are those that the core hides from the chat', () => {
  assert.deepEqual([rules.BREAK, rules.BACK, '[night] no goal'].map(rules.isRequest), [true, true, false]);
});

test('rounds and stakes follow the decided come-outs', () => {
  const rows = [0, 7, 8, 16, 23, 24].map((played) => {
    const { round, come_out: comeOut, stake, left } = rules.progressOf(tournament(played));
    return [round, comeOut, stake, left, rules.isBetweenRounds(tournament(played))].join(' ');
  });
  assert.deepEqual(rows, [
    '1 1 10 24 false',
    '1 8 10 17 false',
    '2 1 25 16 true',
    '3 1 50 8 true',
    '3 8 50 1 false',
    '3 8 50 0 false',
  ]);
});

test('a latecomer inherits a bust only without the fair terms, and a broke player can bet just the stake', () => {
  const scored = tournament(9, { [ANNA]: 600, [CLEO]: -20 });
  const start = (/** @type {boolean} */ isFair) =>
    rules.positionOf({ ...scored, is_fair: isFair }, { key: BEN, point: 6 }).score;
  assert.deepEqual([false, true].map(start), [-20, 370]);
  const figures = [ANNA, CLEO].map((key) => {
    const { limit, room, due } = rules.positionOf(scored, { key, line: -5, onTable: 5 });
    return { limit, room, due };
  });
  assert.deepEqual(figures, [
    { limit: 600, room: 595, due: 20 },
    { limit: 25, room: 0, due: 20 },
  ]);
});

test('the advice for the last come-out is exact at its boundaries', () => {
  const told = (/** @type {number} */ score) => {
    const need = rules.chaseOf(tournament(23, { [ANNA]: 500, [BEN]: score }), { key: ANNA }, 1000, true);
    return Object.values(needOf(need ?? assert.fail('no advice'), 'Ben'))
      .join(' ')
      .trim();
  };
  assert.deepEqual([399, 400, 500, 949, 1049, 1050].map(told), [
    'You lead Ben by 101. Your stake is enough, unless Ben raises.',
    'You lead Ben by 100. Bet as Ben does to stay ahead.',
    'You are level with Ben. Win 51 to finish ahead, unless Ben raises. 51',
    'You are 449 behind Ben. Win 500 to finish ahead, unless Ben raises. 500',
    'You are 549 behind Ben. Win 500 while Ben loses to finish ahead. 500',
    'You are 550 behind Ben. No line bet can close that gap.',
  ]);
});

test('the parts of an absence add up to the change of the score', () => {
  const before = { round: 10, score: 550, missed: 10, skipped: 1 };
  /** @type {[number, number, number, number, string][]} */
  const cases = [
    [11, 575, 10, 1, ''],
    [14, 550, 10, 1, ''],
    [11, 525, 35, 2, 'You missed 1 stake: −25.'],
    [11, 545, 15, 1, 'You missed part of the stake: −5.'],
    [14, 525, 10, 1, 'You missed some rolls. Your bets lost 25. Your score went from 550 to 525.'],
    [32, 450, 135, 6, 'You missed 5 stakes: −125. Your bets won 25. Your score went from 550 to 450.'],
  ];
  for (const [round, score, missed, skipped, expected] of cases)
    assert.equal(describeAbsence(before, { round, score, missed, skipped }), expected);
});

test('a night that 0.6.0 has stored is ranked by net result, and one of 0.7.0 by score', () => {
  const nets = { [ANNA]: 90, [BEN]: 40, [CLEO]: -5, [DEV]: -9 };
  storeNight(nets);
  assert.deepEqual(placesOf(summary(load()).rows), ['a 1', 'b 2', 'c 3', 'd 4']);

  const final = tournament(24, { cc: 491, dd: 491 });
  final.scores.aa = { score: 495, missed: 95, skipped: 13 };
  final.scores.bb = { score: 300, missed: 240, skipped: 12 };
  const winners = [false, true].map((isFinal) => {
    storeNight(nets, { contest: { tournament: { ...final, played: 15 }, isFinal } });
    return summary(load()).winners.length;
  });
  assert.deepEqual(winners, [0, 2]);
  storeNight(nets, { contest: { tournament: final } });
  load().store();
  assert.deepEqual(placesOf(summary(load()).rows), ['c 1', 'd 1', 'b 3', 'a null']);
  assert.equal(summary(load()).check?.state, 'unchecked');
});

test('a night that 0.8.0 has stored keeps what its host’s record lacks', () => {
  const contest = { contenders: ['aa', 'bb'], received: { bb: 40 }, brought: { [ANNA]: 7 }, isFinal: true };
  storeNight({ [CLEO]: 9, [ANNA]: 5, [BEN]: 0 }, { contest, bettors: { tonight: [BEN], overall: [BEN] } });
  const record = load();
  record.updateSigned(signed({ first_round: null }));
  assert.deepEqual(
    summary(record).rows.map(({ key, place, received, brought, isLate }) => [key, place, received, brought, isLate]),
    [
      [ANNA, 1, 0, 7, false],
      [BEN, 2, 40, 0, false],
      [CLEO, null, 0, 0, true],
    ],
  );
});

test('a tournament that 0.8.0 has stored keeps its verdict and its awards', () => {
  const story = { round: 79, changes: {}, events: [], totals: {} };
  const checked = report({ ...tournament(24, { [ANNA]: 510 }, 80), has_ended: true }, { story });
  storeNight({ [ANNA]: 10 }, { report: { ...checked, awards: [{ key: ANNA, type: 'big_win', value: 150 }] } });
  const { rows, check } = summary(load());
  assert.deepEqual(
    [rows[0]?.score, rows[0]?.award, check?.state],
    [510, { key: ANNA, type: 'big_win', title: 'Big win', fact: '150 on one roll' }, 'checked'],
  );
});

test('the page’s own scores decide, with a ban, a roll-off and a player whom the standings lack', () => {
  storeNight({ [ANNA]: 400, [BEN]: 50 });
  const record = load();
  record.updateSigned(signed({ tournament: tournament(24, { [ANNA]: 900 }, 80) }));
  const own = { ...tournament(24, { [ANNA]: 900, [BEN]: 550, [CLEO]: 550 }, 80), is_fair: true, banned: [ANNA] };
  record.updateSigned(signed({}, report(own, { claims: [`${ANNA} is banned.`] })));
  const { rows, winners, detail, check } = summary(record);
  assert.deepEqual(
    rows.map(({ place, score, isBanned, rollOff }) => [place, score, isBanned, rollOff.length > 0]),
    [
      [1, 550, false, true],
      [2, 550, false, true],
      [null, 900, true, false],
    ],
  );
  assert.deepEqual([winners.length, detail], [1, 'Final score: 550. A roll-off broke the tie.']);
  assert.deepEqual(check?.claims, ['player aaaaaa is banned.']);
});

test('after a reload, the checked scores stay until the node knows more', () => {
  storeNight({ [ANNA]: 10 });
  const before = load();
  before.updateSigned(signed({}, report(tournament(2, { [ANNA]: 510 }, 5))));
  before.store();
  const hosts = (/** @type {number} */ nextRoll) => tournament(2, { [ANNA]: 900 }, nextRoll);
  const shownAfter = (/** @type {Report | null} */ news) => {
    const record = load();
    record.updateSigned(signed({ tournament: hosts(5) }, news));
    return [record.tournament?.scores[ANNA]?.score, summary(record).check?.state, summary(record).hasProof];
  };
  const unchecked = (/** @type {number} */ nextRoll) =>
    report(hosts(nextRoll), { is_computed: false, missing_receipts: null });
  assert.deepEqual([null, unchecked(5), unchecked(6), report(tournament(3, { [ANNA]: 520 }, 6))].map(shownAfter), [
    [510, 'checked', false],
    [510, 'checked', false],
    [900, 'unchecked', false],
    [520, 'checked', true],
  ]);
});

test('figures that JavaScript cannot hold do not hide an alarm', () => {
  const scored = tournament(2, { [ANNA]: 510 }, 5);
  for (const [terms, chips] of /** @type {const} */ ([
    [{}, 2 ** 64],
    [{ received: { [ANNA]: 2 ** 64 } }, 500],
  ])) {
    storeNight({ [ANNA]: 10 });
    const record = load();
    record.updateSigned(signed({}, report(scored)));
    record.updateSigned(signed(terms, report({ ...scored, chips }, { alarms: ['The terms differ.'] })));
    assert.deepEqual([summary(record).rows[0]?.score, summary(record).check?.alarms], [510, ['The terms differ.']]);
  }
});
