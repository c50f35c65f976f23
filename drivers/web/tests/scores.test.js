// @ts-check
/** What the page makes of a tournament's scores, with the rules in `node.wasm`. Needs no browser. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { NightRecord, newerOf } from '../page/night/record.js';
import * as rules from '../page/night/rules.js';
import { summaryOf } from '../page/night/summary.js';
import { describeAbsence } from '../page/tournament/missed.js';
import { needOf } from '../page/tournament/need.js';
import './rules.js';
import { tournament } from './scenes.js';

/** @typedef {import('../types.js').Report} Report */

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
  rows.map(({ key, place }) => `${key} ${place}`);

/** Stores a closed night as release 0.6.0 did. @param {Record<string, number>} nets */
function storeNight(nets) {
  const players = Object.entries(nets).map(([key, net]) => ({ key, net, bought_in: 500 }));
  const results = { players, others_net: 0, bank_net: -players.reduce((sum, { net }) => sum + net, 0) };
  const night = { table: 1, is_open: false, night: 1, started_ms: 1, tonight: results, overall: results };
  const contest = { contenders: null, received: {} };
  stored = JSON.stringify({ version: 1, network: 'net', host: 'ff', night, members: [], contest });
}

/** @param {import('../types.js').Tournament} tournament @param {Partial<Report>} [others] @returns {Report} */
const report = (tournament, others) => ({
  tournament,
  is_computed: true,
  summary: '',
  alarms: [],
  claims: [],
  wanted_roll: null,
  has_proof: true,
  ...others,
});

test('notices set the terms of the golden file', () => {
  const golden = JSON.parse(readFileSync(new URL('../../../protocol/src/night/notices.json', import.meta.url), 'utf8'));
  const termsOf = (/** @type {string} */ notice) => rules.readLine(notice, true).terms;
  for (const [notice, { goal = null, hold = null, rebuys }] of Object.entries(golden.plans))
    assert.deepEqual(termsOf(notice), { goal, hold, rebuys: rebuys ? { limit: rebuys.limit } : null }, notice);
  for (const [notice, terms] of Object.entries(golden.terms)) {
    assert.deepEqual(rules.readLine(notice, true), { is_signal: true, is_stop: false, terms }, notice);
    assert.deepEqual(rules.readLine(notice, false), { is_signal: false, is_stop: false, terms: null }, notice);
  }
  assert.deepEqual([golden.breaks_off, golden.breaks_on].map(termsOf), [{ breaks_off: true }, { breaks_off: false }]);
  assert.deepEqual(rules.readLine(golden.stopped, true), { is_signal: true, is_stop: true, terms: null });
  for (const notice of [...golden.not_plans, ...golden.not_terms]) assert.equal(termsOf(notice), null, notice);
  for (const request of [rules.BREAK, rules.BACK]) assert.ok(rules.readLine(request, false).is_signal, request);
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
  const scored = tournament(9, { aa: 600, cc: -20 });
  const start = (/** @type {boolean} */ isFair) =>
    rules.positionOf({ ...scored, is_fair: isFair }, { key: 'bb', point: 6 }).score;
  assert.deepEqual([false, true].map(start), [-20, 370]);
  const figures = ['aa01', 'cc01'].map((key) => {
    const { limit, room, due } = rules.positionOf(scored, { key, line: -5, onTable: 5 });
    return { limit, room, due };
  });
  assert.deepEqual(figures, [
    { limit: 600, room: 595, due: 20 },
    { limit: 25, room: 0, due: 20 },
  ]);
});

test('a late or missing notice does not undo the scores, but a restore does', () => {
  const known = tournament(5, { aa: 510 }, 20);
  for (const news of [null, tournament(4, { aa: 500 }), tournament(5, { aa: 500 })])
    assert.equal(newerOf(known, news), known);
  for (const news of [tournament(6, { aa: 500 }), tournament(5, { aa: 505 }, 21), tournament(2, { aa: 490 }, 7)])
    assert.equal(newerOf(known, news), news);
  assert.equal(newerOf(tournament(0, {}, 1), null), null);
});

test('the advice for the last come-out is exact at its boundaries', () => {
  const told = (/** @type {number} */ score) => {
    const need = rules.chaseOf(tournament(23, { aa: 500, bb: score }), { key: 'aa01' }, 1000, true);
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

test('a stored night is ranked by score, and one of 0.6.0 by net result', () => {
  storeNight({ aa01: 90, bb01: 40, cc01: -5, dd01: -9 });
  const shown = () => placesOf(summary(load()).rows);
  assert.deepEqual(shown(), ['aa01 1', 'bb01 2', 'cc01 3', 'dd01 4']);

  const [record, final] = [load(), tournament(24, { cc: 491, dd: 491 })];
  final.scores.aa = { score: 495, missed: 95, skipped: 13 };
  final.scores.bb = { score: 300, missed: 240, skipped: 12 };
  const winners = [false, true].map((isFinal) => {
    record.updateContest({ tournament: { ...final, played: 15 }, isFinal });
    return summary(record).winners.length;
  });
  assert.deepEqual(winners, [0, 2]);
  record.updateContest({ tournament: final });
  record.store();
  assert.deepEqual(shown(), ['cc01 1', 'dd01 1', 'bb01 3', 'aa01 null']);
  assert.equal(summary(load()).check?.state, 'unchecked');
});

test('the page’s own scores decide, with a ban, a roll-off and a player whom the standings lack', () => {
  const [anna = '', ben = '', cleo = ''] = ['a', 'b', 'c'].map((digit) => digit.repeat(64));
  storeNight({ [anna]: 400, [ben]: 50 });
  const record = load();
  record.updateContest({ tournament: tournament(24, { [anna]: 900 }, 80), isFinal: true });
  const own = { ...tournament(24, { [anna]: 900, [ben]: 550, [cleo]: 550 }, 80), is_fair: true, banned: [anna] };
  record.updateReport(report(own, { claims: [`${anna} is banned.`] }));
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
  storeNight({ aa01: 10 });
  const before = load();
  before.updateReport(report(tournament(2, { aa01: 510 }, 5)));
  before.store();
  const shownAfter = (/** @type {Report | null} */ news) => {
    const record = load();
    record.updateReport(news);
    return [record.tournament?.scores.aa01?.score, summary(record).check?.state, summary(record).hasProof];
  };
  const signed = (/** @type {number} */ nextRoll) =>
    report(tournament(2, { aa01: 900 }, nextRoll), { is_computed: false, has_proof: false });
  assert.deepEqual([null, signed(5), signed(6), report(tournament(3, { aa01: 520 }, 6))].map(shownAfter), [
    [510, 'checked', false],
    [510, 'checked', false],
    [900, 'unchecked', false],
    [520, 'checked', true],
  ]);
});

test('terms that JavaScript cannot hold do not hide an alarm', () => {
  storeNight({ aa01: 10 });
  const record = load();
  record.updateReport(report(tournament(2, { aa01: 510 }, 5)));
  record.updateReport(report({ ...tournament(2, {}, 5), chips: 2 ** 64 }, { alarms: ['The terms differ.'] }));
  assert.deepEqual([summary(record).rows[0]?.score, summary(record).check?.alarms], [510, ['The terms differ.']]);
});
