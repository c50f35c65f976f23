// @ts-check
/** The explanations of bets, compared with the engine, and the length of a hand. Needs no browser. */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';

import { explain, winnings } from '../page/felt/explain.js';
import { HandCounter } from '../page/table/hand.js';
import { PROGRAM } from './network.js';
import { core } from './rules.js';
import { scene } from './scenes.js';

/** @typedef {{bet: string, unit: number}} Choice */

const FACES = [1, 2, 3, 4, 5, 6].flatMap((a) => [1, 2, 3, 4, 5, 6].filter((b) => a <= b).map((b) => [a, b]));

/** @param {import('../page/felt/bets.js').Rules} rules */
const gameOf = (rules) => ({ node: core, rules });

test('every bet of every table is explained, in a way of its own', () => {
  for (const phase of /** @type {const} */ (['comeout', 'point', 'crapless'])) {
    const { seat, table } = scene(phase);
    const offered = [
      ...seat.choices.map((/** @type {Choice} */ { bet }) => bet),
      ...seat.closed.flatMap((/** @type {any} */ { bets }) => bets),
    ];
    for (const bet of [...offered, 'come:4', 'dont_come:10']) {
      const { wins, loses, notes } = explain(gameOf(table.rules), bet, seat.point) ?? assert.fail(bet);
      assert.doesNotMatch([wins, loses, ...notes].join(' '), /undefined|NaN|Infinity| {2}/, bet);
      assert.notEqual(wins, loses, bet);
      const cases = winnings(gameOf(table.rules), bet, seat.point, 60);
      assert.ok(cases.length && cases.every(({ least, most }) => Number.isInteger(least) && least <= most), bet);
    }
  }
  const { rules } = scene('comeout').table;
  assert.deepEqual(explain(gameOf({ ...rules, bar: 'two' }), 'dont_pass', null), {
    wins: 'If the come-out roll is 3 or 12. Later, if a 7 is rolled before the point.',
    loses: 'If the come-out roll is 7 or 11. Later, if the point is rolled again before a 7.',
    notes: [
      'A 2 on the come-out roll returns your chips.',
      'The come-out is the roll while the puck is OFF. Any other total becomes the point.',
    ],
  });
  assert.equal(
    explain(gameOf({ ...rules, crapless: true }), 'come', 4)?.wins,
    'If the next roll is 7. Later, if its number is rolled again before a 7.',
  );
  assert.deepEqual(
    winnings(gameOf(rules), 'fire', null, 2).map(({ when, most }) => [when, most]),
    [
      ['4 points', 48],
      ['5 points', 498],
      ['6 points', 1998],
    ],
  );
});

test('explanations follow the house rules', () => {
  const { rules } = scene('comeout').table;
  const world = (/** @type {string} */ ratio) =>
    explain(gameOf({ ...rules, props: { ...rules.props, any_seven: ratio } }), 'world', null);
  assert.deepEqual(world('3:1')?.notes, ['A 7 returns part of your chips.']);
  assert.deepEqual(world('4:1')?.notes, ['A 7 returns your chips.']);
  assert.equal(world('5:1')?.wins, 'If the next roll is 2, 3, 11 or 12, or any 7.');
  assert.equal(
    explain(gameOf({ ...rules, field: { ...rules.field, five_for_nine: true } }), 'field', null)?.wins,
    'If the next roll is 2, 3, 4, 5, 10, 11 or 12.',
  );
  const replay = {
    ...rules.sides.replay,
    four_ten: { 3: '100:1' },
    five_nine: { 3: '50:1', 4: '70:1' },
    six_eight: { 4: '5:2' },
  };
  assert.deepEqual(
    winnings(gameOf({ ...rules, sides: { ...rules.sides, replay } }), 'replay', null, 2).map(({ when, most }) => [
      when,
      most,
    ]),
    [
      ['4 or 10, 3 times', 200],
      ['5 or 9, 3 times', 100],
      ['5 or 9, 4 times', 140],
      ['6 or 8, 4 times', 5],
    ],
  );
});

/**
 * Makes bets with a point of 9, and lets the engine settle one roll.
 *
 * @param {{vig: object}} rules @param {{bet: string, amount: number}[]} stakes @param {number[]} dice
 * @returns {[string, number][]} The bets that won, with their net wins.
 */
function play(rules, stakes, dice) {
  const bet = (/** @type {object} */ stake) => ({ op: 'bet', ...stake });
  const steps = [
    { do: [bet({ bet: 'pass', amount: 100 })], dice: [4, 5] },
    { do: stakes.map(bet), dice },
  ];
  const input = JSON.stringify({ rules: { vig: rules.vig, max_bets: 128 }, bankroll: 100_000, steps });
  const { settled } = JSON.parse(
    execFileSync(PROGRAM, ['hand', 'play', '-'], { input, encoding: 'utf8' }).trim().split('\n')[1] ?? '',
  );
  return stakes.flatMap(({ bet, amount }) =>
    settled
      .filter((/** @type {string[]} */ [name, result]) => name === bet && result === 'win')
      .map((/** @type {[string, string, number, string]} */ [, , credited, after]) => [
        bet,
        after === 'stays' ? credited : credited - amount,
      ]),
  );
}

test('the winning totals and amounts are those that the engine pays, under any commission', () => {
  const { seat, table } = scene('point');
  /** @type {Choice[]} */
  const choices = seat.choices.filter((/** @type {Choice} */ { bet }) => bet !== 'odds:come:10');
  const commissions = [{}, { when: 'upfront', rounding: 'nearest' }, { rounding: 'down', rate: '1:25', minimum: 2 }];
  for (const [index, vig] of commissions.entries()) {
    const rules = { ...table.rules, vig: { ...table.rules.vig, ...vig } };
    const tried = choices
      .filter(({ bet }) => !index || /^(buy|lay):/.test(bet))
      .map((choice) => ({ ...choice, amount: Math.ceil(53 / choice.unit) * choice.unit }));
    const stakes = tried.map(({ bet, amount }) => ({ bet, amount }));
    const paid = FACES.flatMap((dice) => play(rules, stakes, dice).map(([bet, net]) => ({ bet, net, dice })));
    for (const { bet, amount } of tried) {
      const wins = paid.filter((win) => win.bet === bet);
      const [nets, cases] = [wins.map(({ net }) => net), winnings(gameOf(rules), bet, 9, amount)];
      const shown = cases.flatMap(({ least, most }) => [least, most]);
      assert.deepEqual([bet, Math.min(...shown), Math.max(...shown)], [bet, Math.min(...nets), Math.max(...nets)]);

      const sentence = explain(gameOf(rules), bet, 9)?.wins.replace(/ before .*| Later.*/, '') ?? '';
      const named = /show/.test(sentence)
        ? [...sentence.matchAll(/(\d)(?:-| and )(\d)/g)].map(([, a, b]) => Number(a) + Number(b))
        : sentence.match(/\d+/g)?.map(Number);
      assert.deepEqual([bet, new Set(named)], [bet, new Set(wins.map(({ dice: [a = 0, b = 0] }) => a + b))]);
    }
  }
});

test('the length of a hand is exact or a lower bound, whenever a page arrives', () => {
  for (const crapless of [false, true]) {
    let seed = 1;
    const face = () => Math.floor((seed = (seed * 48_271) % 2_147_483_647) / 357_913_942) + 1;
    const present = new HandCounter();
    const table = {
      id: 1,
      round: 1,
      point: /** @type {number | null} */ (null),
      history: /** @type {[number, number][]} */ ([]),
    };
    let rolls = 0;
    let bounds = 0;
    while (table.round < 5000) {
      const dice = /** @type {[number, number]} */ ([face(), face()]);
      const total = dice[0] + dice[1];
      const isPoint = total !== 7 && (crapless || (total > 3 && total < 11));
      rolls = table.point && total === 7 ? 0 : rolls + 1;
      table.point = table.point ? ([7, table.point].includes(total) ? null : table.point) : isPoint ? total : null;
      Object.assign(table, { round: table.round + 1, history: [...table.history, dice].slice(-32) });

      assert.deepEqual(present.count(table, { crapless }), { point: table.point, rolls, isExact: true });
      const late = new HandCounter().count(table, { crapless }) ?? assert.fail('no count');
      assert.ok(late.isExact ? late.rolls === rolls : late.rolls <= rolls, JSON.stringify({ late, rolls, table }));
      bounds += Number(!late.isExact);
    }
    assert.ok(bounds > 0 && bounds < 500, `${bounds} lower bounds`);
  }
});
