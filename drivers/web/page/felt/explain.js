// @ts-check
/**
 * Says in plain words when a bet wins and loses under a table's rules, and what a stake would win. All
 * totals and amounts come from the core's quotes, and the scores of pay tables from the table's rules.
 *
 * @module
 */

import { numberOf, numbersOf, pairOf, quoteOf, stemOf } from './bets.js';

/** @typedef {import('./bets.js').Rules} Rules */
/** @typedef {import('../../types.js').Quote} Quote */
/** @typedef {import('../../types.js').Quoter} Quoter */
/** @typedef {{wins: string, loses: string, notes: string[]}} Explanation */
/** @typedef {Record<string, string>} Ladder Ratios by the score from which they apply. */

/** The stake that is quoted for an explanation. It splits into the shares of any bet, and no win is rounded to 0. */
const STAKE = 60_000;
const TOTALS = [2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12];
/** The points of a standard table, which are those that side bets count. */
const POINTS = numbersOf({});

/** What a side bet with a pay table counts. @type {Record<string, string>} */
const SCORES = {
  fire: 'points',
  ride_the_line: 'wins',
  hot_shooter: 'rolls',
  hot_hand: 'totals',
  different_doubles: 'doubles',
  hot_roller: 'numbers',
};

/** @param {(number | string)[]} items @param {string} [word] */
const list = (items, word = 'or') => items.join(', ').replace(/, ([\d-]+)$/, ` ${word} $1`);

/** `a 6` or `an 8`. @param {number} total */
const a = (total) => `${total === 8 || total === 11 ? 'an' : 'a'} ${total}`;

/** @param {number} n */
const times = (n) => ['', 'once', 'twice'][n] ?? `${n} times`;

/** The lowest score that wins. @param {Ladder} ladder */
const lowest = (ladder) => Object.entries(ladder).find(([, ratio]) => Number.parseInt(ratio) > 0)?.[0] ?? '';

/** The net result of a total, for a bet that treats all its ways alike. `NaN` if it stays undecided. @param {Quote} quote @param {number} total */
const netOn = ({ nets }, total) => nets[(Math.floor(total / 2) - 1) * 6 + Math.ceil(total / 2) - 1] ?? NaN;

/** The pairs of faces that win, other than a 7, such as `2-2`. @param {Quote} quote */
const winningFaces = ({ nets }) =>
  nets.flatMap((net, index) => {
    const [low, high] = [Math.floor(index / 6) + 1, (index % 6) + 1];
    return low <= high && low + high !== 7 && (net ?? 0) > 0 ? [`${low}-${high}`] : [];
  });

/** @param {string} wins @param {string} loses @param {(string | false | undefined)[]} notes @returns {Explanation} */
const explanation = (wins, loses, ...notes) => ({ wins, loses, notes: notes.flatMap((note) => note || []) });

/** Returns `null` for a side bet that the page has no words for. @param {Quoter} game @param {string} bet @param {number | null} point @returns {Explanation | null} */
export function explain(game, bet, point) {
  const quote = quoteOf(game, bet, null, STAKE);
  if (/^((odds:)?(dont_)?pass|(dont_)?come)$/.test(bet)) return lineBet(bet, quote, point);
  if (quote.prizes.length) return sideBet(bet, quote, game.rules);
  return quote.nets.includes(null) ? numberBet(bet, quote, game.rules) : oneRollBet(bet, quote);
}

/** A bet that a number or a 7 decides. @param {number} n @param {boolean} isDont @param {(string | false | undefined)[]} notes */
function race(n, isDont, ...notes) {
  const [number, seven] = [`If ${a(n)} is rolled before a 7.`, `If a 7 is rolled before ${a(n)}.`];
  return isDont ? explanation(seven, number, ...notes) : explanation(number, seven, ...notes);
}

/** @param {string} bet @param {Quote} quote With the puck off. @param {number | null} point */
function lineBet(bet, quote, point) {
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
  const losing = TOTALS.filter((total) => netOn(quote, total) < 0);
  const tie = TOTALS.find((total) => netOn(quote, total) === 0);
  return explanation(
    `If ${first} is ${list(quote.totals)}. Later, ${isDont ? seven : again}`,
    `${losing.length ? `If ${first} is ${list(losing)}` : `Never on ${first}`}. Later, ${isDont ? again : seven}`,
    tie !== undefined && `A ${tie} on ${first} returns your chips.`,
    other,
  );
}

/** @param {string} bet @param {Quote} quote With the puck off. @param {Rules} rules */
function numberBet(bet, quote, rules) {
  const family = stemOf(bet) || bet;
  const n = Number(/\d+$/.exec(bet)?.[0]);
  const isOdds = family.startsWith('odds:');
  const notes = [
    isOdds &&
      `Odds are extra chips behind your ${family.slice('odds:'.length).replace('dont_', 'don’t ')} bet on ${n}. The bank has no advantage on them.`,
    quote.stays && 'After a win, your bet stays up.',
    !quote.works &&
      `While the puck is OFF, ${isOdds ? `a 7 or ${a(n)} returns them` : 'it neither wins nor loses'}, unless you turn ${isOdds ? 'them' : 'it'} on.`,
    quote.has_vig &&
      `The winnings below are after the bank’s commission${rules.vig?.when === 'upfront' ? ', which you pay when you bet' : ''}.`,
  ];
  if (family !== 'hard') return race(n, quote.totals.includes(7), ...notes);
  return explanation(
    `If the dice show ${n / 2} and ${n / 2} before the bet loses.`,
    `On a 7, or on ${a(n)} that is not a double.`,
    ...notes,
  );
}

/** @param {string} bet @param {Quote} quote */
function oneRollBet(bet, quote) {
  const family = stemOf(bet) || bet;
  // A share on 7, among other totals, may win no more than the other shares lose.
  const hasSevenShare = quote.totals.length > 1 && quote.totals.includes(7);
  const wins =
    family === 'hop'
      ? `If the next roll shows ${numberOf(bet).replace('-', ' and ')}`
      : bet.startsWith('buffalo')
        ? `If the next roll shows ${list(winningFaces(quote))}`
        : `If the next roll is ${list(quote.totals.filter((total) => !hasSevenShare || total !== 7))}`;
  if (!hasSevenShare) {
    return explanation(
      `${wins}.`,
      'On any other roll.',
      family === 'horn_high' && `Two fifths of your chips are on ${numberOf(bet)}.`,
    );
  }
  const onSeven = netOn(quote, 7);
  if (onSeven > 0) return explanation(`${wins}, or any 7.`, 'On any other roll.');
  return explanation(
    `${wins}.`,
    'On any other roll but a 7.',
    `A 7 returns ${onSeven < 0 ? 'part of ' : ''}your chips.`,
  );
}

/** The pay table, ratio or other terms of a side bet. @param {string} bet @param {Rules} rules @returns {any} */
const sideTerms = (bet, { sides = {} }) =>
  stemOf(bet) === 'repeater' ? sides.repeater?.[pairOf(Number(numberOf(bet)))] : sides[bet.replace(':', '_')];

/** @param {string} bet @param {Quote} quote @param {Rules} rules */
function sideBet(bet, { totals }, rules) {
  const terms = sideTerms(bet, rules);
  if (!terms) return null;
  const fixed = 'This bet counts the rolls after you make it, and cannot come down after the first one.';
  const beforeSeven = (/** @type {string} */ what) =>
    explanation(`If ${what} before any 7.`, 'If a 7 comes first.', fixed);
  const inHand = (/** @type {string} */ what, /** @type {string} */ loses = 'If the hand ends sooner.') =>
    explanation(`If ${what} in this hand.`, loses, 'A hand ends when a 7 is rolled before the point.', fixed);
  const sequence = (/** @type {string} */ what) =>
    explanation(`If the come-out roll ${what}.`, 'As soon as a roll breaks that order.', fixed);
  if (bet.startsWith('repeater')) {
    const counted = stemOf(bet) === 'repeater' ? a(Number(numberOf(bet))) : `a ${list(totals)}`;
    return beforeSeven(`${counted} is rolled ${times(terms.times)}`);
  }
  const doubles = list(totals.map((total) => `${total / 2}-${total / 2}`));
  switch (bet) {
    case 'small':
    case 'tall':
    case 'all':
    case 'flaming_four':
    case 'sizzling_six':
      return beforeSeven(`${list(totals, 'and')} are all rolled`);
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
            ? `the same one of ${doubles} is rolled twice`
            : `two rolls show ${doubles}`,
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

/**
 * What a stake wins, case by case. `when` is empty if there is one case. `least` and `most` differ if the
 * win depends on the roll within a case.
 *
 * @param {Quoter} game @param {string} bet @param {number | null} point @param {number} stake
 * @returns {{when: string, stake: number, least: number, most: number}[]}
 */
export function winnings(game, bet, point, stake) {
  const row = (/** @type {string} */ when, /** @type {number[]} */ wins, amount = stake) => ({
    when,
    stake: amount,
    least: Math.min(...wins),
    most: Math.max(...wins),
  });
  if (!point && /^odds:(dont_)?pass$/.test(bet)) {
    const pairs = numbersOf(game.rules).filter((n) => n < 7);
    return pairs.reverse().map((n) => {
      const { unit } = quoteOf(game, bet, n);
      const amount = Math.ceil(stake / unit) * unit;
      return row(`Point ${n} or ${14 - n}`, winsOf(quoteOf(game, bet, n, amount)), amount);
    });
  }
  const quote = quoteOf(game, bet, point, stake);
  if (bet === 'field')
    return [row('On 2', [netOn(quote, 2)]), row('On 12', [netOn(quote, 12)]), row('On the others', [netOn(quote, 3)])];
  if (!quote.prizes.length) return [row('', winsOf(quote))];
  const cases = prizeCases(bet, game.rules);
  return cases ? cases.map((when, index) => row(when, quote.prizes.slice(index, index + 1))) : [row('', quote.prizes)];
}

/** The profits of a bet that one roll decides, or its best result if a commission takes the whole win. @param {Quote} quote */
function winsOf({ nets }) {
  const decided = nets.filter((net) => net !== null);
  const wins = decided.filter((net) => net > 0);
  return wins.length ? wins : [Math.max(...decided)];
}

/** Names the prizes of a side bet that has several, in the order of its quote. @param {string} bet @param {Rules} rules */
function prizeCases(bet, rules) {
  const terms = sideTerms(bet, rules);
  if (bet in SCORES) return Object.keys(terms.pays ?? terms).map((score) => `${score} ${SCORES[bet]}`);
  if (bet === 'muggsy') return ['A 7 at once', 'A point, then a 7'];
  if (bet !== 'replay') return null;
  // The points above 7 pay like those below.
  return POINTS.filter((n) => n < 7).flatMap((n) =>
    Object.keys(terms[pairOf(n)]).map((score) => `${n} or ${14 - n}, ${times(Number(score))}`),
  );
}
