// @ts-check
/** What the page makes of a tournament's scores. Needs no browser. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NightRecord } from '../page/night/record.js';
import { summaryOf } from '../page/night/summary.js';
import * as rules from '../page/night/tournament.js';
import { needOf } from '../page/tournament/need.js';
import { tournament } from './scenes.js';

test('rounds and stakes follow the decided come-outs', () => {
  const { roundOf, comeOutOf, stakeOf, comeOutsLeft, isBetweenRounds } = rules;
  const rows = [0, 7, 8, 16, 23, 24].map((played) =>
    [roundOf, comeOutOf, stakeOf, comeOutsLeft, isBetweenRounds].map((read) => read(tournament(played))).join(' '),
  );
  assert.deepEqual(rows, [
    '1 1 10 24 false',
    '1 8 10 17 false',
    '2 1 25 16 true',
    '3 1 50 8 true',
    '3 8 50 1 false',
    '3 8 50 0 false',
  ]);
});

test('a latecomer starts no higher than last place, and a broke player can bet the stake', () => {
  assert.deepEqual(rules.scoreOrEntry(tournament(9, { aa: 600 }), 'bb', 6), { score: 370, missed: 130, skipped: 10 });
  const scored = tournament(9, { aa: 600, cc: -20 });
  assert.equal(rules.scoreOrEntry(scored, 'bb').score, -20);
  assert.deepEqual([rules.limitOf(scored, 'aa01'), rules.limitOf(scored, 'cc01')], [600, 25]);
});

test('a late or missing notice does not undo the scores, but a restore does', () => {
  const known = tournament(5, { aa: 510 }, 20);
  for (const news of [null, tournament(4, { aa: 500 }), tournament(5, { aa: 500 })])
    assert.equal(rules.newerOf(known, news), known);
  for (const news of [tournament(6, { aa: 500 }), tournament(5, { aa: 505 }, 21), tournament(2, { aa: 490 }, 7)])
    assert.equal(rules.newerOf(known, news), news);
  assert.equal(rules.newerOf(tournament(0, {}, 1), null), null);
});

test('the advice for the last come-out is exact at its boundaries', () => {
  const told = (/** @type {number} */ score) => Object.values(needOf(500, { name: 'Ben', score }, 50, 500)).join(' ');
  assert.deepEqual([399, 400, 500, 949, 1049, 1050].map(told), [
    'You stay ahead of Ben unless they gain 101 on you. If you both bet just the stake, no roll can change that.',
    'You stay ahead of Ben unless they gain 100 on you. The same bets as Ben keep that gap.',
    'You are level with Ben. Whoever wins more finishes ahead. If Ben wins just the stake, a win of 51 does it. 51',
    'To overtake Ben, you need to win 450 more than they do. If Ben wins just the stake, a win of 500 does it. 500',
    'To overtake Ben, you need to win 550 more than they do. If Ben loses the stake, a win of 500 on the other side does it. 500',
    'To overtake Ben, you need to win 551 more than they do. If Ben bets just the stake, no line bet of yours is enough.',
  ]);
});

test('a stored night is ranked by score, and one of 0.6.0 by net result', () => {
  const players = Object.entries({ aa01: 90, bb01: 40, cc01: -5, dd01: -9 }).map(([key, net]) => ({
    key,
    net,
    bought_in: 500,
  }));
  const results = { players, others_net: 0, bank_net: -116 };
  const night = { table: 1, is_open: false, night: 1, started_ms: 1, tonight: results, overall: results };
  let stored = JSON.stringify({
    version: 1,
    network: 'net',
    host: 'ff',
    night,
    members: [],
    contest: { contenders: null, received: {} },
  });
  const value = {
    getItem: () => stored,
    setItem: (/** @type {string} */ _, /** @type {string} */ text) => (stored = text),
  };
  Object.defineProperty(globalThis, 'localStorage', { value });
  const load = () => NightRecord.load('net') ?? assert.fail('the record does not open');
  const placesOf = (/** @type {{key: string, place: number | null}[]} */ rows) =>
    rows.map(({ key, place }) => `${key} ${place}`);
  const shown = () => placesOf(summaryOf(load(), { own: '', name: '', isLoading: false }).rows);
  assert.deepEqual(shown(), ['aa01 1', 'bb01 2', 'cc01 3', 'dd01 4']);

  const [record, final] = [load(), tournament(24, { cc: 491, dd: 491 })];
  final.scores.aa = { score: 495, missed: 95, skipped: 13 };
  final.scores.bb = { score: 300, missed: 240, skipped: 12 };
  const winners = [false, true].map((isFinal) => {
    record.updateContest({ tournament: { ...final, played: 15 }, isFinal });
    return summaryOf(record, { own: '', name: '', isLoading: false }).winners.length;
  });
  assert.deepEqual(winners, [0, 2]);
  record.updateContest({ tournament: final });
  record.store();
  assert.deepEqual(shown(), ['cc01 1', 'dd01 1', 'bb01 3', 'aa01 null']);
  assert.deepEqual(
    placesOf(
      rules.rankedOf(
        final,
        players.map(({ key }) => key),
      ),
    ),
    shown(),
  );
  assert.deepEqual([rules.leadersOf(final), rules.leadersOf(tournament(1, { aa: 510, bb: 510 }))], [['cc', 'dd'], []]);
});
