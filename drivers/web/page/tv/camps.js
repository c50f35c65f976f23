// @ts-check
/**
 * The stage's two camps, which show who needs which number, and the side bets between them.
 *
 * @module
 */

import { nameOf } from '../felt/bets.js';
import { chips, say, signed } from '../text/format.js';
import { words } from '../text/tv.js';
import { h, mark, redraw } from '../ui/dom.js';
import { faceOf, sumOf } from './frame.js';

/** @typedef {import('./frame.js').Frame} Frame */
/** @typedef {import('./frame.js').Player} Player */
/** @typedef {'pass' | 'dont_pass'} Side */

const text = words.stage;
const [MAX_MEMBERS, MAX_SIDE_BETS] = [12, 3];
/** The side that a call favours. @type {Record<string, Side>} */
const WINNERS = { natural: 'pass', point_made: 'pass', craps: 'dont_pass', seven_out: 'dont_pass' };

/** @param {Side} side */
const isOn = (side) => (/** @type {{bet: string}} */ up) => up.bet === side || up.bet === `odds:${side}`;

/** @param {Player} player */
const lookOf = ({ name, colour, isLeader }) => ({ name, colour, isLeader });

/** The players on a side, with their stakes. @param {Frame} frame @param {Side} side */
function membersOf({ players }, side) {
  return players.flatMap((player) => {
    const amount = sumOf(player.bets.filter(isOn(side)));
    // The tag goes where most of the chips are.
    const risk = player.risk !== 'usual' && 2 * amount >= sumOf(player.bets) ? player.risk : null;
    return amount ? { ...lookOf(player), amount, risk } : [];
  });
}

/** The players whose bets on a side the latest roll has decided, with their results. @param {Frame} frame @param {Side} side */
function formerMembersOf({ players }, side) {
  return players.flatMap((player) => {
    const bets = player.decided.filter(isOn(side));
    return bets.length ? { ...lookOf(player), amount: bets.reduce((sum, { net }) => sum + net, 0), risk: null } : [];
  });
}

/**
 * @param {HTMLElement} element
 * @param {Frame} frame
 * @param {Side} side
 * @param {boolean} isLookingBack Whether to show the latest roll's result, if it has decided the line bets.
 */
export function showCamp(element, frame, side, isLookingBack) {
  const winner = isLookingBack ? WINNERS[frame.call ?? ''] : undefined;
  const members = winner ? formerMembersOf(frame, side) : membersOf(frame, side);
  // On the barred total, Don't pass neither wins nor loses.
  const isPush = winner === side && frame.call === 'craps' && !members.some(({ amount }) => amount > 0);
  const verdict = winner && (isPush ? 'push' : winner === side ? 'won' : 'lost');
  const needs = frame.left ? (frame.needs?.[side] ?? []) : [];
  const title = side === 'pass' || frame.hasDontPass ? text.sides[side] : text.house;
  const listed = members.length > MAX_MEMBERS ? members.slice(0, MAX_MEMBERS - 1) : members;
  mark(element, { 'data-verdict': verdict, 'aria-label': title });
  redraw(element, [title, verdict, needs, members], () => [
    h('h3', {}, title, !verdict && needs.length > 0 && h('span', {}, ` ${text.needs}`)),
    verdict
      ? h('p', { class: 'verdict' }, verdict === 'push' ? '–' : text.verdicts[verdict])
      : h('p', {}, ...needs.flatMap((n, index) => [index > 0 && h('span', {}, ` ${text.or} `), h('b', {}, n)])),
    h(
      'ul',
      {},
      ...listed.map((member) =>
        h(
          'li',
          { 'data-risk': member.risk },
          faceOf(member),
          h('bdi', {}, member.name),
          h('b', {}, ` ${verdict ? signed(member.amount) : chips(member.amount)}`),
          member.risk && h('em', {}, ` ${text.risks[member.risk]}`),
        ),
      ),
      listed !== members && h('li', { class: 'rest' }, say(text.more, { n: members.length - listed.length })),
      !members.length && h('li', { class: 'rest' }, text.nobody),
    ),
  ]);
}

/** Lists the largest holdings outside the camps. @param {HTMLElement} element @param {Frame} frame */
export function showSideBets(element, { players }) {
  const all = players
    .flatMap((player) => {
      const bets = player.bets.filter((up) => !isOn('pass')(up) && !isOn('dont_pass')(up));
      const [first, second] = bets;
      if (!first) return [];
      const amount = sumOf(bets);
      const risk = player.risk !== 'usual' && 2 * amount > sumOf(player.bets) ? player.risk : null;
      return {
        ...lookOf(player),
        amount,
        risk,
        on: second ? say(text.manyBets, { n: bets.length }) : nameOf(first.bet),
      };
    })
    .sort((a, b) => b.amount - a.amount);
  const listed = all.length > MAX_SIDE_BETS ? all.slice(0, MAX_SIDE_BETS - 1) : all;
  redraw(element, all, () => [
    ...listed.map((one) =>
      h(
        'li',
        { 'data-risk': one.risk },
        faceOf(one),
        h('bdi', {}, one.name),
        h('b', {}, ` ${chips(one.amount)} `),
        h('span', {}, one.on),
      ),
    ),
    listed !== all && h('li', { class: 'rest' }, say(words.scores.more, { n: all.length - listed.length })),
  ]);
}
