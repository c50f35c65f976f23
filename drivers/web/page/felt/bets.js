// @ts-check
/**
 * The names of bets, and their places on the felt and under "More bets". The seat view says which of
 * them a table offers.
 *
 * @module
 */

import { chips, say, text } from '../text/format.js';

/** @typedef {import('../../types.js').Rules} Rules */
/** @typedef {{bet: string, amount: number}} Stake */

/**
 * Asks the core for the terms of a bet. The limits are left out, because JavaScript has rounded the largest.
 *
 * @param {import('../../types.js').Quoter} game @param {string} bet @param {number | null} [point]
 * @returns {import('../../types.js').Quote}
 */
export const quoteOf = ({ node, rules }, bet, point, stake = 0) =>
  node.tool({ tool: 'quote', rules: { ...rules, limits: undefined }, bet, point: point ?? 0, stake });

/** Compares names so that `place:10` comes after `place:9`. */
export const inOrder = new Intl.Collator('en', { numeric: true }).compare;

/** The last part of a bet's name: `6` of `place:6`. @param {string} bet */
export const numberOf = (bet) => bet.slice(bet.lastIndexOf(':') + 1);

/** The name without its last part. @param {string} bet */
export const stemOf = (bet) => bet.slice(0, Math.max(0, bet.lastIndexOf(':')));

/** A bet's name for people, such as `Place 6`. @param {string} bet */
export function nameOf(bet) {
  const single = text.bets[bet];
  if (single) return single;
  const family = text.families[stemOf(bet)];
  return family ? say(family, { n: numberOf(bet) }) : bet.replaceAll('_', ' ').replaceAll(':', ' ');
}

/** A list such as `5 on Field, 12 on Place 6`. @param {Stake[]} stakes */
export const listOf = (stakes) =>
  stakes.map(({ bet, amount }) => say(text.stake, { n: chips(amount), bet: nameOf(bet) })).join(', ');

/** @type {Record<string, [number, number]>} */
const DRAWN = { two: [1, 1], three: [1, 2], yo: [5, 6], boxcars: [6, 6] };

/** The dice that stand for a bet on the felt. @param {string} bet @returns {[number, number] | null} */
export function diceOf(bet) {
  const hop = /^hop:(\d)-(\d)$/.exec(bet);
  if (hop) return [Number(hop[1]), Number(hop[2])];
  const hard = /^hard:(\d+)$/.exec(bet);
  if (hard) return [Number(hard[1]) / 2, Number(hard[1]) / 2];
  return DRAWN[bet] ?? null;
}

export const HARDWAYS = ['hard:4', 'hard:10', 'hard:6', 'hard:8'];
export const PROPS = ['two', 'boxcars', 'three', 'yo', 'any7', 'any_craps', 'horn', 'c_and_e'];

/** The key of a number in the per-number rules. @param {number} number */
export const pairOf = (number) =>
  ['', 'six_eight', 'five_nine', 'four_ten', 'three_eleven', 'two_twelve'][Math.abs(number - 7)] ?? '';

/** The numbers that can be the point. @param {Rules} rules */
export const numbersOf = ({ crapless }) => (crapless ? [2, 3, 4, 5, 6, 8, 9, 10, 11, 12] : [4, 5, 6, 8, 9, 10]);

/** The boards under "More bets" and their groups, each with its bets or families. @type {Record<string, Record<string, string[]>>} */
export const BOARDS = {
  centre: { hard: HARDWAYS, props: PROPS },
  numbers: {
    buy: ['buy'],
    lay: ['lay'],
    place_to_lose: ['place_to_lose'],
    put: ['put'],
    yes: ['yes'],
    no: ['no'],
    big: ['big6', 'big8'],
    behind: ['odds:come', 'odds:dont_come', 'odds:put'],
  },
  roll: {
    hop: ['hop'],
    split: ['hop_sevens', 'horn_high', 'world', 'three_way', 'hi_lo', 'buffalo', 'buffalo_yo'],
    group: ['under7', 'over7', 'low', 'high', 'fielders'],
    next: ['next'],
  },
  hand: {
    seven: ['small', 'all', 'tall', 'hot_hand', 'flaming_four', 'sizzling_six'],
    repeater: ['repeater', 'repeater_plus'],
    shooter: ['fire', 'ride_the_line', 'replay', 'hot_shooter'],
    doubles: ['different_doubles', 'twice_as_hard', 'hot_roller'],
    order: ['muggsy', 'point_seven', 'seven_point', 'seven_point_seven'],
    other: [],
  },
};

/** The board and group of a bet, or `null` if it is only on the main felt. @param {string} bet @returns {[string, string] | null} */
export function placeOf(bet) {
  if (/^((odds:)?(dont_)?pass|field|(dont_)?come(:\d+)?|place:\d+)$/.test(bet)) return null;
  for (const [board, groups] of Object.entries(BOARDS)) {
    const group = Object.keys(groups).find((name) => groups[name]?.some((one) => one === bet || one === stemOf(bet)));
    if (group) return [board, group];
  }
  return ['hand', 'other'];
}
