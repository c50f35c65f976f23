// @ts-check
/**
 * Says in plain words when a bet wins and loses under a table's rules, and what a stake would win. All
 * ratios come from the engine: from the table's rules, or from its list of open bets.
 *
 * @module
 */

import { numberOf, numbersOf, pairOf, stemOf } from './bets.js';

/** @typedef {import('./bets.js').Rules} Rules */
/** @typedef {{wins: string, loses: string, notes: string[]}} Explanation */
/** @typedef {Record<string, string>} Ladder Ratios by the score from which they apply. */

const CRAPS = [2, 3, 12];
const HORN = [2, 3, 11, 12];
const LOW = [2, 3, 4, 5, 6];
const HIGH = [8, 9, 10, 11, 12];
const POINTS = [4, 5, 6, 8, 9, 10];
const BARRED = { two: 2, three: 3, twelve: 12, none: 0 };
const HARD_DOUBLES = '2-2, 3-3, 4-4 or 5-5';

/** The totals on which a one-roll bet wins, by its name or family. @type {Record<string, number[]>} */
const ONE_ROLL = {
  any7: [7],
  hop_sevens: [7],
  any_craps: CRAPS,
  three_way: CRAPS,
  two: [2],
  three: [3],
  yo: [11],
  boxcars: [12],
  hi_lo: [2, 12],
  c_and_e: HORN,
  horn: HORN,
  horn_high: HORN,
  world: HORN,
  under7: LOW,
  low: LOW,
  over7: HIGH,
  high: HIGH,
  'fielders:1': [2, 3, 4],
  'fielders:2': [4, 9, 10],
  'fielders:3': [10, 11, 12],
};

/** The totals that a side bet must collect before a 7. @type {Record<string, number[]>} */
const COLLECTED = { small: LOW, tall: HIGH, all: [...LOW, ...HIGH], flaming_four: HORN, sizzling_six: POINTS };

/** The key of a family in `works_on_come_out` and `stays_after_win`. @type {Record<string, string>} */
const SWITCHES = {
  place: 'place',
  place_to_lose: 'place',
  buy: 'buy',
  lay: 'lay',
  hard: 'hardways',
  big6: 'big',
  big8: 'big',
  yes: 'yes_no',
  no: 'yes_no',
  'odds:come': 'come_odds',
  'odds:dont_come': 'dont_come_odds',
  'odds:put': 'put_odds',
};

/** What a side bet with a pay table counts. @type {Record<string, string>} */
const SCORES = {
  fire: 'points',
  ride_the_line: 'wins',
  hot_shooter: 'rolls',
  hot_hand: 'totals',
  different_doubles: 'doubles',
  hot_roller: 'numbers',
};

/** @param {number[]} totals @param {string} [word] */
const list = (totals, word = 'or') => totals.join(', ').replace(/, (\d+)$/, ` ${word} $1`);

/** `a 6` or `an 8`. @param {number} total */
const a = (total) => `${total === 8 || total === 11 ? 'an' : 'a'} ${total}`;

/** @param {number} n */
const times = (n) => ['', 'once', 'twice'][n] ?? `${n} times`;

/** The terms of a ratio such as `7:6` or `7 to 6`. @param {string} ratio */
const termsOf = (ratio) => /** @type {[number, number]} */ (ratio.split(/:| to /).map(Number));

/** The lowest score that wins. @param {Ladder} ladder */
const lowest = (ladder) => Object.entries(ladder).find(([, ratio]) => termsOf(ratio)[0] > 0)?.[0] ?? '';

/** @param {string} wins @param {string} loses @param {(string | false | undefined)[]} notes @returns {Explanation} */
const explanation = (wins, loses, ...notes) => ({ wins, loses, notes: notes.flatMap((note) => note || []) });

/** Returns `null` for a bet that the page does not know. @param {string} bet @param {Rules} rules @param {number | null} point @returns {Explanation | null} */
export function explain(bet, rules, point) {
  return lineBet(bet, rules, point) ?? numberBet(bet, rules) ?? oneRollBet(bet, rules) ?? sideBet(bet, rules);
}

/** A bet that a number or a 7 decides. @param {number} n @param {boolean} isDont @param {(string | false | undefined)[]} notes */
function race(n, isDont, ...notes) {
  const [number, seven] = [`If ${a(n)} is rolled before a 7.`, `If a 7 is rolled before ${a(n)}.`];
  return isDont ? explanation(seven, number, ...notes) : explanation(number, seven, ...notes);
}

/** @param {string} bet @param {Rules} rules @param {number | null} point */
function lineBet(bet, { crapless, bar = 'twelve' }, point) {
  if (!/^((odds:)?(dont_)?pass|(dont_)?come)$/.test(bet)) return null;
  const [isDont, isCome] = [bet.includes('dont_'), bet.endsWith('come')];
  if (bet.startsWith('odds:')) {
    const note = `Odds are extra chips behind your ${isDont ? 'don’t pass' : 'pass line'} bet, once there is a point. The bank has no advantage on them.`;
    if (point) return race(point, isDont, note);
    const [made, sevenOut] = ['If the point is rolled again before a 7.', 'If a 7 is rolled before the point.'];
    return isDont ? explanation(sevenOut, made, note) : explanation(made, sevenOut, note);
  }
  if (point && !isCome) return race(point, isDont, `The point is ${point}. Other totals change nothing.`);
  const [first, target] = isCome ? ['the next roll', 'its number'] : ['the come-out roll', 'the point'];
  const [again, seven] = [`if ${target} is rolled again before a 7.`, `if a 7 is rolled before ${target}.`];
  const other = isCome
    ? 'Any other total becomes its number, and the chips move to that box.'
    : 'The come-out is the roll while the puck is OFF. Any other total becomes the point.';
  const natural = `If ${first} is ${crapless ? '7' : '7 or 11'}. Later, ${again}`;
  if (!isDont)
    return explanation(
      natural,
      crapless ? `Never on ${first}. Later, ${seven}` : `If ${first} is ${list(CRAPS)}. Later, ${seven}`,
      other,
    );
  const tie = BARRED[bar];
  return explanation(
    `If ${first} is ${list(CRAPS.filter((total) => total !== tie))}. Later, ${seven}`,
    natural,
    tie > 0 && `A ${tie} on ${first} returns your chips.`,
    other,
  );
}

/** @param {string} bet @param {Rules} rules */
function numberBet(bet, rules) {
  const family = stemOf(bet) || bet;
  const key = SWITCHES[family] ?? '';
  if (!key && !['come', 'dont_come', 'put'].includes(family)) return null;
  const n = Number(/\d+$/.exec(bet)?.[0]);
  const isOdds = family.startsWith('odds:');
  const notes = [
    isOdds &&
      `Odds are extra chips behind your ${family.slice('odds:'.length).replace('dont_', 'don’t ')} bet on ${n}. The bank has no advantage on them.`,
    rules.stays_after_win?.[key] && 'After a win, your bet stays up.',
    rules.works_on_come_out?.[key] === false &&
      `While the puck is OFF, ${isOdds ? `a 7 or ${a(n)} returns them` : 'it neither wins nor loses'}, unless you turn ${isOdds ? 'them' : 'it'} on.`,
    hasCommission(bet) &&
      `The winnings below are after the bank’s commission${rules.vig?.when === 'upfront' ? ', which you pay when you bet' : ''}.`,
  ];
  if (family !== 'hard') return race(n, /dont_come|^(place_to_lose|lay|no)$/.test(family), ...notes);
  return explanation(
    `If the dice show ${n / 2} and ${n / 2} before the bet loses.`,
    `On a 7, or on ${a(n)} that is not a double.`,
    ...notes,
  );
}

/** @param {string} bet @param {Rules} rules */
function oneRollBet(bet, { field, props }) {
  const family = stemOf(bet) || bet;
  const fieldTotals = [2, 3, 4, field?.five_for_nine ? 5 : 9, 10, 11, 12];
  const totals =
    bet === 'field' ? fieldTotals : family === 'next' ? [Number(numberOf(bet))] : (ONE_ROLL[bet] ?? ONE_ROLL[family]);
  const dice = {
    hop: numberOf(bet).replace('-', ' and '),
    buffalo: HARD_DOUBLES,
    buffalo_yo: `${HARD_DOUBLES}, or 5-6`,
  }[family];
  if (!totals && !dice) return null;
  const wins = totals ? `If the next roll is ${list(totals)}` : `If the next roll shows ${dice}`;
  if (bet !== 'world' && bet !== 'buffalo') {
    return explanation(
      `${wins}.`,
      'On any other roll.',
      family === 'horn_high' && `Two fifths of your chips are on ${numberOf(bet)}.`,
    );
  }
  // A fifth of these bets is on any seven, so 4 to 1 makes up for the other four fifths.
  const [over, under] = termsOf(props?.any_seven ?? '4:1');
  if (over > 4 * under) return explanation(`${wins}, or any 7.`, 'On any other roll.');
  return explanation(
    `${wins}.`,
    'On any other roll but a 7.',
    `A 7 returns ${over < 4 * under ? 'part of ' : ''}your chips.`,
  );
}

/** The pay table, ratio or other terms of a side bet. @param {string} bet @param {Rules} rules @returns {any} */
const sideTerms = (bet, { sides = {} }) =>
  stemOf(bet) === 'repeater' ? sides.repeater?.[pairOf(Number(numberOf(bet)))] : sides[bet.replace(':', '_')];

/** @param {string} bet @param {Rules} rules */
function sideBet(bet, rules) {
  const terms = sideTerms(bet, rules);
  if (!terms) return null;
  const fixed = 'This bet counts the rolls after you make it, and cannot come down after the first one.';
  const beforeSeven = (/** @type {string} */ what) =>
    explanation(`If ${what} before any 7.`, 'If a 7 comes first.', fixed);
  const inHand = (/** @type {string} */ what, /** @type {string} */ loses = 'If the hand ends sooner.') =>
    explanation(`If ${what} in this hand.`, loses, 'A hand ends when a 7 is rolled before the point.', fixed);
  const sequence = (/** @type {string} */ what) =>
    explanation(`If the come-out roll ${what}.`, 'As soon as a roll breaks that order.', fixed);
  const collected = COLLECTED[bet];
  if (collected) return beforeSeven(`${list(collected, 'and')} are all rolled`);
  if (bet.startsWith('repeater')) {
    const n = Number(numberOf(bet));
    return beforeSeven(
      `${stemOf(bet) === 'repeater' ? a(n) : `a ${list([[2, 12], [3, 11], HORN][n - 1] ?? [])}`} is rolled ${times(terms.times)}`,
    );
  }
  switch (bet) {
    case 'hot_hand':
      return beforeSeven(`at least ${lowest(terms)} different totals are rolled`);
    case 'different_doubles':
      return beforeSeven(`at least ${lowest(terms)} different doubles are rolled`);
    case 'hot_roller':
      return beforeSeven(
        `at least ${lowest(terms)} of the numbers ${list(POINTS, 'and')} are rolled in every way, such as 4 as 1-3 and as 2-2,`,
      );
    case 'twice_as_hard':
      return beforeSeven(
        terms.on === 'one_double'
          ? 'the same double is rolled twice'
          : terms.on === 'one_hardway'
            ? `the same one of ${HARD_DOUBLES} is rolled twice`
            : `two rolls show ${HARD_DOUBLES}`,
      );
    case 'fire':
      return inHand(`at least ${lowest(terms.pays)} different points are set and then rolled again`);
    case 'ride_the_line':
      return inHand(`the pass line wins at least ${times(Number(lowest(terms)))}`);
    case 'replay':
      return inHand(
        `the pass line wins on the same point at least ${times(Math.min(...POINTS.map((n) => Number(lowest(terms[pairOf(n)])) || Infinity)))}`,
      );
    case 'hot_shooter':
      return inHand(
        `there are at least ${lowest(terms)} rolls`,
        `If the hand has fewer than ${Object.keys(terms)[0]} rolls.`,
      );
    case 'muggsy':
      return sequence('is a 7, or if it sets a point and the next roll is a 7');
    case 'point_seven':
      return sequence('sets a point, and the next roll is a 7');
    case 'seven_point':
      return sequence('is a 7, and the next roll sets a point');
    case 'seven_point_seven':
      return sequence('is a 7, the next roll sets a point, and the third is a 7');
    default:
      return null;
  }
}

/** @param {string} bet */
const hasCommission = (bet) => /^(buy|lay):/.test(bet);

/**
 * The net win of a stake at a ratio, rounded as `Terms::paid` and `Vig::on` in the engine do.
 *
 * @param {string} bet @param {number} stake @param {string} ratio @param {Rules} rules
 */
function profit(bet, stake, ratio, { vig }) {
  const [over, under] = termsOf(ratio);
  const win = Number((BigInt(stake) * BigInt(over)) / BigInt(under));
  if (!vig || !hasCommission(bet)) return win;
  const [rate, per] = termsOf(vig.rate);
  const share = (bet.startsWith('buy:') ? stake : win) * rate;
  const bias = { up: per - 1, nearest: Math.floor(per / 2) }[vig.rounding] ?? 0;
  const commission = Math.max(Math.floor((share + bias) / per), vig.minimum);
  return win - (vig.when === 'upfront' ? commission : Math.min(commission, win));
}

/**
 * What a stake wins, case by case. `when` is empty if there is one case. `least` and `most` differ if the
 * win depends on the roll within a case. The list is empty while the payout is unknown.
 *
 * @param {string} bet
 * @param {number} stake
 * @param {Rules} rules
 * @param {(point?: number) => string} pays The engine's text, such as `3 to 1 or 27 to 4`, for the current or another point.
 * @returns {{when: string, stake: number, least: number, most: number}[]}
 */
export function winnings(bet, stake, rules, pays) {
  const row = (/** @type {string} */ when, /** @type {string[]} */ ratios, amount = stake) => {
    const wins = ratios.map((ratio) => profit(bet, amount, ratio, rules));
    return wins.length ? [{ when, stake: amount, least: Math.min(...wins), most: Math.max(...wins) }] : [];
  };
  const terms = sideTerms(bet, rules);
  const own = terms?.pays ?? terms;
  const rungs = (/** @type {Ladder} */ ladder, /** @type {(score: string) => string} */ when) =>
    Object.entries(ladder).flatMap(([score, ratio]) => row(when(score), [ratio]));
  const pairs = numbersOf(rules)
    .filter((n) => n < 7)
    .reverse();
  if (typeof own === 'string') return row('', [own]);
  if (own && bet in SCORES) return rungs(own, (score) => `${score} ${SCORES[bet]}`);
  if (own && bet === 'replay')
    return pairs.flatMap((n) => rungs(own[pairOf(n)], (score) => `${n} or ${14 - n}, ${times(Number(score))}`));
  if (own && bet === 'muggsy') return [...row('A 7 at once', [own.come_out]), ...row('A point, then a 7', [own.point])];
  if (bet === 'field' && rules.field)
    return [...row('On 2', [rules.field.two]), ...row('On 12', [rules.field.twelve]), ...row('On the others', ['1:1'])];
  if (/^odds:(dont_)?pass$/.test(bet) && !pays()) {
    return pairs.flatMap((n) =>
      row(`Point ${n} or ${14 - n}`, [pays(n)], Math.ceil(stake / termsOf(pays(n))[1]) * termsOf(pays(n))[1]),
    );
  }
  return row('', pays().match(/\d+ to \d+/g) ?? []);
}
