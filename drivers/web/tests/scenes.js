// @ts-check
/**
 * States of a table for the fixture node. The rules and the open bets are saved answers of a real node;
 * the players, their bets and the rolls are made up here.
 *
 * @module
 */

import { readFileSync } from 'node:fs';

/** @typedef {{status: any, seat: any, table: any, roll: any, preview?: number[], needs?: any, contracts: string[], callable: string[], awaited: string[], names: Record<string, string>, game?: any, night?: any, terms?: any, report?: any, rolls?: Record<number, any>}} Answers */
/** @typedef {{name: string, bets?: Record<string, number>, ready?: boolean}} Player */
/** @typedef {Record<string, Record<string, number>>} Nets The net result of each decided bet, by player name. */

/** @param {string} name */
const saved = (name) => JSON.parse(readFileSync(new URL(`fixtures/${name}.json`, import.meta.url), 'utf8'));

/** The key of the player in a seat. Seat 0 is the page's. @param {number} index */
export const keyOf = (index) => (index + 16).toString(16).repeat(32);

/** @type {Player[]} */
export const FRIENDS = [
  {
    name: 'Maya',
    bets: {
      pass: 10,
      'odds:pass': 20,
      field: 5,
      'place:6': 12,
      'place:8': 12,
      'come:10': 5,
      'odds:come:10': 10,
      'hard:8': 1,
    },
  },
  { name: 'Anna', ready: true, bets: { pass: 25, 'odds:pass': 50, 'place:6': 30, 'place:5': 25, 'come:4': 10 } },
  { name: 'Bert', bets: { pass: 10, 'place:8': 6, 'hard:6': 2 } },
  { name: 'Chloe', ready: true, bets: { pass: 5, come: 5, 'place:6': 6 } },
  { name: 'Dev', bets: { dont_pass: 15, 'odds:dont_pass': 30, 'dont_come:5': 10 } },
  { name: 'Eli', ready: true, bets: { pass: 5, field: 10, 'place:4': 10 } },
];

const EVERYWHERE = [
  'pass',
  'dont_pass',
  'odds:pass',
  'odds:dont_pass',
  'come',
  'dont_come',
  'field',
  'place:6',
  'buy:6',
  'come:8',
  'odds:come:8',
  'dont_come:8',
  'odds:dont_come:8',
  'come:4',
  'place:5',
  'any_craps',
  'hard:4',
];

/** Sixteen players with long names, all on the same spots. @type {Player[]} */
const CROWD = Array.from({ length: 16 }, (_, index) => ({
  name: `${String.fromCharCode(65 + index)}lexandra Wolfeschlegelstein`,
  ready: index % 2 === 0,
  bets: Object.fromEntries(EVERYWHERE.map((bet) => [bet, 1250])),
}));

/** A made-up preview, in which a hard 8 differs from the other ways. @param {number} scale */
function previewOf(scale) {
  const byTotal = [0, 0, 10, 5, 5, -5, 9, -70, 8, 45, 30, 5, 15];
  return Array.from(
    { length: 36 },
    (_, index) => scale * (index === 21 ? 18 : (byTotal[Math.floor(index / 6) + (index % 6) + 2] ?? 0)),
  );
}

/**
 * @param {'comeout' | 'point' | 'crapless'} phase The saved point is 9.
 * @param {{players?: Player[], shooter?: number, round?: number, seat?: object, hosting?: object, status?: object, isWatching?: boolean}} [options]
 * @returns {Answers}
 */
export function scene(
  phase,
  {
    players,
    shooter = 2,
    round = 7,
    seat: changes = {},
    hosting = {},
    status: condition = {},
    isWatching = false,
  } = {},
) {
  const { status, seat, table } = saved(phase);
  const all = players ?? (phase === 'point' ? FRIENDS : FRIENDS.map(({ name }) => ({ name })));
  const seated = all
    .map((player, index) => ({ ready: false, bets: {}, ...player, key: keyOf(index) }))
    .slice(isWatching ? 1 : 0);
  const bets = seated.flatMap(({ key, bets }) =>
    Object.entries(bets).map(([bet, amount]) => ({ player: key, bet, amount, working: true })),
  );
  const own = bets.filter(({ player }) => player === keyOf(0));
  const ownBets = (/** @type {RegExp} */ names) => own.map(({ bet }) => bet).filter((bet) => names.test(bet));
  const shared = {
    name: 'Kitchen',
    round,
    rolling: false,
    shooter: seated.length ? keyOf(shooter) : null,
    hosting: {
      away: [],
      closing: false,
      drawable: 0,
      last_hand: false,
      muted: [],
      paused: false,
      removed: [],
      waiting_for: [],
      ...hosting,
    },
  };
  return {
    status: { ...status, peer: keyOf(0), ...condition },
    names: Object.fromEntries(all.map(({ name }, index) => [keyOf(index), name])),
    awaited: seated.filter(({ key, ready }) => !ready && key !== keyOf(shooter)).map(({ key }) => key),
    roll: null,
    contracts: ownBets(phase === 'point' ? /^(pass$|come:)/ : /^come:/),
    callable: ownBets(/^(place|buy|lay|hard|odds:(dont_)?come):/),
    preview: own.length ? previewOf(Math.ceil((own[0]?.amount ?? 0) / 10)) : [],
    table: {
      ...table,
      ...shared,
      id: 1,
      owner: keyOf(1),
      bets,
      rules: { ...table.rules, window_ms: 90_000 },
      window_ends_ms: round,
      deadline_ms: round,
      seats: seated.map(({ key, ready }) => ({ player: key, ready, leaving: false })),
      history: [
        [3, 4],
        [5, 4],
        [2, 2],
        [6, 4],
        [3, 2],
        [1, 2],
      ].slice(0, round - 1),
    },
    seat: {
      ...seat,
      ...shared,
      table: 1,
      player: keyOf(0),
      seated: !isWatching && seated.length > 0,
      away: false,
      balance: 546,
      last_roll: null,
      bets: own.map(({ bet, amount, working }) => ({ bet, amount, working })),
      on_table: own.reduce((sum, { amount }) => sum + amount, 0),
      cannot_roll: shooter === 0 && own.length ? null : 'the shooter needs a line bet on the come-out',
      cannot_roll_cause: shooter === 0 && own.length ? null : { code: 'shooter_needs_line_bet' },
      betting_left_ms: bets.length ? 80_000 : null,
      house_throws_in_ms: bets.length ? 140_000 : null,
      ...changes,
    },
  };
}

/** Makes a roll the latest of a scene. @param {Answers} answers @param {[number, number]} dice @param {string} call @param {Nets} [nets] @returns {Answers} */
export function after(answers, dice, call, nets = {}) {
  const { seat, table, names } = answers;
  const round = seat.round - 1;
  const results = Object.fromEntries(
    Object.entries(names)
      .filter(([, name]) => nets[name])
      .map(([key, name]) => {
        const bets = Object.entries(nets[name] ?? {}).map(([bet, net]) => ({
          bet,
          net,
          stake: net > 0 ? 5 : -net,
          result: net > 0 ? 'win' : 'lose',
          credited: Math.max(0, net),
          stays: net > 0 && bet.startsWith('place'),
        }));
        return [key, { bets, moved: [], net: bets.reduce((sum, { net }) => sum + net, 0) }];
      }),
  );
  const own = { round, dice, call, words: call, point: seat.point, bets: [], moved: [], net: 0, ...results[keyOf(0)] };
  return {
    ...answers,
    seat: { ...seat, last_roll: own },
    table: { ...table, history: [...table.history.slice(0, -1), dice] },
    roll: { round, dice, time_ms: 0, shooter: seat.shooter, own, results },
  };
}

export const STARTED_MS = 1000;

/** Adds an open night to a scene. @param {Answers} answers @param {object} terms @param {Record<string, number>} nets @returns {Answers} */
export function withNight(answers, terms, nets) {
  const players = Object.entries(nets).map(([key, net]) => ({ key, net, bought_in: 1000 }));
  const results = { players, others_net: 0, bank_net: 0 - players.reduce((sum, { net }) => sum + net, 0) };
  const shared = { table: 1, night: 1, started_ms: STARTED_MS };
  return {
    ...answers,
    night: { ...shared, is_open: true, link_expires_ms: 0, tonight: results, overall: results },
    terms: { ...shared, ...terms },
  };
}

/**
 * The usual tournament, in which nobody has missed a stake.
 *
 * @param {number} played @param {Record<string, number>} [scores] @param {number | null} [nextRoll]
 * @returns {import('../types.js').Tournament}
 */
export const tournament = (played, scores = {}, nextRoll = null) => ({
  chips: 500,
  stakes: [10, 25, 50],
  come_outs: 8,
  played,
  next_roll: nextRoll,
  scores: Object.fromEntries(Object.entries(scores).map(([key, score]) => [key, { score, missed: 0, skipped: 0 }])),
});

/** One of each state that the screen must hold without moving. @type {Record<string, () => Answers>} */
export const STATES = {
  comeout: () => scene('comeout', { shooter: 0, round: 1 }),
  won: () =>
    after(scene('point'), [4, 4], 'point_stays', {
      Maya: { 'place:8': 14, 'hard:8': 9, field: -5 },
      Bert: { 'place:8': 7 },
      Eli: { field: -10 },
    }),
  sevenout: () =>
    after(scene('comeout', { round: 8 }), [3, 4], 'seven_out', {
      Maya: { pass: -10, 'odds:pass': -20, 'place:6': -12 },
      Anna: { pass: -25 },
      Dev: { dont_pass: 15 },
    }),
  crowded: () =>
    after(
      scene('point', { players: CROWD, shooter: 12, round: 9, seat: { balance: 1_234_567 } }),
      [5, 5],
      'point_stays',
      { [CROWD[0]?.name ?? '']: { field: 125_000 } },
    ),
  made: () => after(scene('comeout', { round: 9 }), [6, 6], 'point_made', { Maya: { pass: 1250 } }),
  ten: () => {
    const answers = after(scene('point', { round: 9, seat: { point: 10 } }), [6, 4], 'point_set');
    return { ...answers, table: { ...answers.table, point: 10 } };
  },
  rolling: () => scene('point', { round: 9, seat: { rolling: true } }),
  paused: () => scene('point', { round: 9, hosting: { paused: true, last_hand: true } }),
  away: () => scene('point', { round: 9, seat: { away: true }, hosting: { away: [keyOf(0), keyOf(4)] } }),
  watching: () => scene('point', { round: 9, isWatching: true, seat: { balance: 0 } }),
  empty: () => scene('comeout', { round: 9, players: [] }),
};
