// @ts-check
/**
 * Words the stage's announcements. Each function is pure, and `announcer.js` decides when its result is shown.
 *
 * @module
 */

import { nameOf } from '../felt/bets.js';
import { chips, listNames, say, signed, text as common } from '../text/format.js';
import { words as tableWords } from '../text/table.js';
import { words } from '../text/tv.js';
import { sumOf } from './frame.js';

/** @typedef {import('./frame.js').Frame} Frame */
/** @typedef {import('./frame.js').Player} Player */

/**
 * @typedef {object} News
 * @property {string} id An announcement is made once, even if its figures change.
 * @property {string} kind Selects the look and the sound.
 * @property {string} title `{who}` stands for the names of `people`.
 * @property {string} detail
 * @property {Player[]} people
 * @property {boolean} [isCall] Whether it only calls the roll.
 */

const text = words.news;
/** More players than this are only counted. */
export const MAX_NAMED = 2;
/** The number of results that fit under a title. */
const MAX_RESULTS = 3;
/** A longer name is shortened in a list. */
const MAX_LETTERS = 10;
/** The look of a call. @type {Record<string, string>} */
const CALL_KINDS = { natural: 'pass', point_made: 'pass', craps: 'dont', seven_out: 'dont', point_set: 'point' };

/** The names of some players, or their number. @param {{name: string}[]} people */
export function whoOf(people) {
  if (people.length > MAX_NAMED) return say(words.highlights.several, { n: people.length });
  return listNames(people.length > 1 ? people.map((person) => ({ name: shortName(person) })) : people);
}

/** @param {{name: string}} person */
function shortName({ name }) {
  const letters = [...name];
  // The marks keep a right-to-left name from reordering its neighbours.
  return `\u2068${
    letters.length > MAX_LETTERS
      ? `${letters
          .slice(0, MAX_LETTERS - 1)
          .join('')
          .trim()}…`
      : name
  }\u2069`;
}

/** The largest changes of the scores, winners first. @param {Player[]} players */
function resultsOf(players) {
  const changed = players.filter(({ change }) => change).sort((a, b) => Math.abs(b.change) - Math.abs(a.change));
  const listed = changed.slice(0, MAX_RESULTS).sort((a, b) => b.change - a.change);
  const parts = listed.map((player) => `${shortName(player)} ${signed(player.change)}`);
  return [...parts, ...(changed.length > listed.length ? ['…'] : [])].join('  ·  ');
}

/** @param {Frame} frame */
const raceOf = ({ point, needs }) =>
  point && needs ? say(text.race, { pass: needs.pass.join(), dont: needs.dont_pass.join() }) : '';

/** The latest roll, or the invitation to the first. @param {Frame} frame @returns {News} */
export function callOf(frame) {
  const { next, dice, call, total, players, stake } = frame;
  if (!dice) {
    const detail = say(text.firstStake, { n: chips(stake) });
    return { id: 'first', kind: 'round', title: text.first, detail, people: [] };
  }
  return {
    id: `${next} ${call}`,
    kind: CALL_KINDS[call ?? ''] ?? 'plain',
    title: say(text.calls[call ?? ''] ?? '{Total}', { Total: tableWords.totals[total] ?? '', n: total }),
    detail: resultsOf(players) || raceOf(frame),
    people: [],
    isCall: true,
  };
}

/** The throw that follows a frame. @param {Frame} frame @returns {News} */
export function throwOf(frame) {
  const people = frame.players.filter(({ isShooter }) => isShooter);
  const title = people.length ? text.throws : text.rolling;
  return { id: `${frame.next} throw`, kind: 'plain', title, detail: raceOf(frame), people, isCall: true };
}

/** The latest roll's events, in the core's order. Those of one type share an announcement. @param {Frame} frame @returns {News[]} */
export function eventsOf({ next, events, players, left }) {
  /** @type {Map<'bust' | 'lead' | 'big_win' | 'big_loss' | 'missed', {keys: string[], amounts: number[]}>} */
  const groups = new Map();
  for (const event of events) {
    // `milestoneOf` has these, also for a TV that has not seen the roll.
    if (event.type === 'round' || event.type === 'last_come_out') continue;
    // The podium announces the winner.
    if (event.type === 'lead' && !left) continue;
    const group = groups.get(event.type) ?? { keys: [], amounts: [] };
    group.keys.push(...('keys' in event ? event.keys : [event.key]));
    if ('amount' in event) group.amounts.push(Math.abs(event.amount));
    groups.set(event.type, group);
  }
  return [...groups].flatMap(([kind, { keys, amounts }]) => {
    const people = players.filter(({ key }) => keys.includes(key));
    const [first, second] = people;
    if (!first) return [];
    const n = chips(amounts[0] ?? 0);
    const details = {
      bust: second ? text.bustsDetail : say(text.bustDetail, { n: chips(-first.change) }),
      lead: say(text.score, { n: chips(first.score) }),
      big_win: second ? resultsOf(people) : text.outcome.big_win,
      big_loss: second ? resultsOf(people) : text.outcome.big_loss,
      missed: new Set(amounts).size > 1 ? resultsOf(people) : say(text.missedDetail, { n }),
    };
    const title = say(text[kind][second ? 1 : 0] ?? '', { n });
    return { id: `${next} ${kind}`, kind, title, detail: details[kind], people };
  });
}

/** A player's chips on the table, if the core finds them remarkable. @param {Frame} frame @param {Player} player @returns {News | null} */
export function betOf({ next }, player) {
  const { key, risk, bets } = player;
  if (risk !== 'big' && risk !== 'all_in') return null;
  const [largest = '', ...others] = [...bets]
    .sort((a, b) => b.amount - a.amount)
    .map(({ bet, amount }) => say(common.stake, { n: chips(amount), bet: nameOf(bet) }));
  const list = others.length > 1 ? say(text.moreBets, { bet: largest }) : [largest, ...others].join(', ');
  return {
    id: `${next} ${key} ${risk}`,
    kind: 'bet',
    title: say(text.bet[risk], { n: chips(sumOf(bets)) }),
    detail: say(text.betDetail[risk], { bets: list }),
    people: [player],
  };
}

/** The end, the last come-out or a new round, until its first roll. @param {Frame} frame @returns {News | null} */
export function milestoneOf({ isScored, left, point, isNewRound, round, rounds, stake }) {
  if (!isScored) return null;
  if (!left) return { id: 'over', kind: 'over', title: text.over, detail: text.overDetail, people: [] };
  if (left === 1 && !point) return { id: 'last', kind: 'last', title: text.last, detail: text.lastDetail, people: [] };
  if (!isNewRound) return null;
  const [title, detail] = [say(text.round, { round, rounds }), say(text.stake, { n: chips(stake) })];
  return { id: `round ${round}`, kind: 'round', title, detail, people: [] };
}

/** @param {string} reason @returns {News} */
export const pauseOf = (reason) => ({ id: 'pause', kind: 'plain', title: text.paused, detail: reason, people: [] });
