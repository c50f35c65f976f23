// @ts-check
/**
 * The race in the header: the rolls that are left or a tournament's round, and the player's place and gap to the leader.
 * Spectators see who leads.
 *
 * @module
 */

import { isSandbox } from '../node/routes.js';
import { chips, say, signed } from '../text/format.js';
import { words } from '../text/night.js';
import { words as tournamentWords } from '../text/tournament.js';
import { byId, h, mark, redraw } from '../ui/dom.js';
import { ranking } from './ranking.js';
import { progressOf } from './rules.js';

/** @typedef {import('../table/game.js').Game} Game */

const text = words.goal;
/** With this many rolls left, the countdown stands out. */
const FINAL_ROLLS = 5;

const ordinals = new Intl.PluralRules('en', { type: 'ordinal' });
const element = h('p', { id: 'goal', role: 'status' });

/** @param {Game} game @param {boolean} isTv */
export function showGoal(game, isTv) {
  const { rollsLeft: left, tournament } = game.night;
  const race = raceOf(game, isTv);
  // The sandbox's header belongs to the validators.
  const isShown =
    !game.night.isInLobby &&
    (tournament || left !== null || (race.own?.place && race.placed.length > 1 && !isSandbox()));
  document.body.classList.toggle('has-goal', Boolean(isShown));
  if (!isShown) return element.remove();
  if (!element.isConnected) byId('verified').after(element);
  const line = describe(race);
  const leader = () =>
    h('span', { id: 'leader' }, ...line.map((part, index) => part && h(index === 1 ? 'bdi' : 'span', {}, part)));
  mark(element, { 'data-round': tournament && progressOf(tournament).round, 'data-played': tournament?.played });
  if (tournament) {
    const [progress, score] = [titleOf(tournament, isTv), race.own?.score ?? null];
    mark(element, { 'data-left': null, 'data-final': progressOf(tournament).left === 1 });
    return redraw(element, [progress, line, score], () => [
      h('strong', {}, h('em', {}, progress)),
      ' ',
      leader(),
      score !== null && h('span', { class: 'heard' }, say(tournamentWords.header.spoken, { n: chips(score) })),
    ]);
  }
  // The host can call the last hand early. The goal calls it before the last counted roll.
  const isLastHand = left === 0 || (left !== 1 && Boolean(game.seat?.hosting?.last_hand));
  const title = isLastHand ? text.lastHand : game.table?.name;
  mark(element, { 'data-left': left, 'data-final': isLastHand || (left ?? Infinity) <= FINAL_ROLLS });
  redraw(element, [left, title, line], () => [
    isLastHand || left === null
      ? h('strong', { class: !isLastHand && 'table-name', 'aria-hidden': !isLastHand && 'true' }, h('em', {}, title))
      : h('strong', {}, h('b', {}, chips(left)), text.left[Number(left > 1)]),
    ' ',
    leader(),
  ]);
}

/** @param {import('../../types.js').Tournament} tournament @param {boolean} isTv */
function titleOf(tournament, isTv) {
  const { over, last, lastOnTv, round, onTv } = tournamentWords.header;
  const progress = progressOf(tournament);
  return say([over, isTv ? lastOnTv : last][progress.left] ?? (isTv ? onTv : round), {
    round: progress.round,
    n: progress.come_out,
    each: tournament.come_outs,
    stake: chips(progress.stake),
  });
}

/** The state of the contest. Nobody has a place while all are level at zero. @param {Game} game @param {boolean} isTv */
function raceOf({ night: { record }, table, node }, isTv) {
  const staking = table?.bets.map(({ player }) => player);
  const all = record ? ranking(record.standings, 'tonight', record, staking) : [];
  const rows = (
    all.some(({ place, net, missed }) => place && (net || missed)) ? all : all.filter(({ isLate }) => isLate)
  ).map((row) => ({
    ...row,
    ...node.company.person(row.key),
  }));
  const placed = rows.filter(({ place }) => place !== null);
  return { placed, own: rows.find(({ isYou }) => isYou && !isTv) };
}

/** Returns the text before a name, the name, and the text after it. @param {ReturnType<typeof raceOf>} race */
function describe({ placed, own }) {
  const [first, second] = placed;
  if (own?.isLate) return [own.score === null ? text.late : text.noPlace];
  if (!first) return [text.level];
  const leaders = placed.filter(({ place }) => place === 1).length;
  if (own?.place && own.place > 1) {
    const place = `${own.place}${text.ordinals[ordinals.select(own.place)] ?? 'th'}`;
    const behind = say(text.behind, { place, n: chips(first.result - own.result) });
    return leaders > 1 ? [behind] : [`${behind} `, first.name];
  }
  if (leaders > 1) return [say(own?.place ? text.youTie : text.tie, { n: leaders })];
  const n = second
    ? chips(first.result - second.result)
    : first.score === null
      ? signed(first.net)
      : chips(first.score);
  if (own?.place) return [say(second ? text.ahead : text.youAlone, { n })];
  return ['', first.name, say(second ? text.leads : text.alone, { n })];
}
