// @ts-check
/**
 * Chooses what the controller says: the result or the bet that has just happened, one piece of news, and the numbers
 * that the player needs. It draws nothing.
 *
 * @module
 */

import { positionOf } from '../night/rules.js';
import { callOf } from '../table/stage.js';
import { totalOf } from '../table/wagers.js';
import { words } from '../text/controller.js';
import { chips, listNames, say } from '../text/format.js';
import { lineOf } from './entry.js';

/** @typedef {import('../table/game.js').Game} Game */
/** @typedef {import('./entry.js').Entry} Entry */
/** @typedef {import('../../types.js').Person} Person */
/** @typedef {import('../../types.js').Roll} Roll */

/**
 * @typedef {object} Moment
 * @property {'none' | 'roll' | 'won' | 'lost' | 'bust' | 'bet' | 'big'} kind
 * @property {string} [above]
 * @property {string} [headline]
 * @property {string} [below]
 * @property {{person: Person, amount: number}} [bet] It takes the place of the dice.
 */
/** @typedef {{kind: string, sentence: string, person?: Person}} News */

const text = words.result;

/**
 * @param {Game} game
 * @param {Entry} entry
 * @param {import('../table/game.js').Throw | null} dice The dice on screen.
 * @param {Roll | null} roll Their verified results, if those have arrived.
 * @returns {Moment}
 */
export function momentOf(game, entry, dice, roll) {
  const { scene, night } = game;
  if (!scene) return { kind: 'none' };
  if (game.isRolling) return { kind: 'roll', headline: text.rolling };
  const { seat } = scene;
  // A line bet that was pushed is not a new one.
  const isPushed = roll?.own.bets.some(({ bet, stays }) => stays && /^(dont_)?pass$/.test(bet));
  if (!seat.point && lineOf(seat.bets) && !isPushed) return betOf(game, entry);
  if (!dice) return { kind: 'none' };
  const total = dice.dice[0] + dice.dice[1];
  const rolled = say(text.rolled, { n: total });
  if (!roll) return { kind: 'roll', headline: rolled };
  const story = night.story?.round === roll.round ? night.story : null;
  // The score counts a returned stake, and not the winnings above the limit.
  const net = story ? (story.changes[seat.player]?.bets ?? 0) : roll.own.net;
  const [call, n] = [callOf({ ...roll.own, net }), chips(Math.abs(net))];
  if (story?.events.some((event) => event.type === 'bust' && event.key === seat.player))
    return { kind: 'bust', headline: text.bust, below: net < 0 ? say(text.bustCause, { call, n }) : call };
  if (net) return { kind: net > 0 ? 'won' : 'lost', headline: say(net > 0 ? text.won : text.lost, { n }), below: call };
  if (roll.own.call === 'point_set') return { kind: 'roll', headline: say(text.point, { n: total }), below: rolled };
  if (roll.own.bets.length) return { kind: 'roll', headline: text.even, below: call };
  return { kind: 'roll', headline: rolled, below: roll.own.call === 'point_stays' ? text.undecided : call };
}

/** The largest unusual bet of a come-out, or else the player's own. @param {Game} game @param {Entry} entry @returns {Moment} */
function betOf(game, entry) {
  const risk = largestRiskOf(game, entry);
  const person = risk?.player ?? game.scene?.players.find(({ isYou }) => isYou);
  if (!person) return { kind: 'none' };
  const [amount, line] = [totalOf(person.bets), lineOf(person.bets)];
  return {
    kind: risk ? 'big' : 'bet',
    above: risk && text[risk.type],
    headline: say(person.isYou ? text.youBet : text.bets, { name: person.name, n: chips(amount) }),
    below: Math.abs(line) === amount ? say(text.on, { side: words.sides[Number(line > 0)] ?? '' }) : '',
    bet: { person, amount },
  };
}

/** @param {Game} game @param {Entry} entry */
function largestRiskOf({ scene, night }, { tournament }) {
  if (!scene || !night.isScored) return undefined;
  return scene.players
    .flatMap((player) => {
      const [line, onTable] = [lineOf(player.bets), totalOf(player.bets)];
      const { risk: type } = positionOf(tournament, { key: player.key, point: scene.seat.point, line, onTable });
      return type === 'big' || type === 'all_in' ? [{ player, type, amount: onTable }] : [];
    })
    .sort((a, b) => b.amount - a.amount)[0];
}

/** The most important thing that the moment leaves out. @param {Game} game @param {Entry} entry @param {Roll | null} roll @param {Moment} moment @returns {News | null} */
export function newsOf(game, entry, roll, moment) {
  const { night } = game;
  if (moment.bet) return null;
  /** @param {keyof typeof words.news} kind @param {Person} person @param {number} [amount] */
  const about = (kind, person, amount = 0) => {
    const sentence = say(words.news[kind][Number(person.isYou)] ?? '', { name: person.name, n: chips(amount) });
    return sentence ? [{ kind, sentence, person }] : [];
  };
  const events = roll && night.story?.round === roll.round ? night.story.events : [];
  const told = events.flatMap((event) => {
    if ('key' in event) return about(event.type, night.personOf(event.key), 'amount' in event ? event.amount : 0);
    const [key, ...others] = event.type === 'lead' ? event.keys : [];
    return key && !others.length ? about('lead', night.personOf(key)) : [];
  });
  const risk = largestRiskOf(game, entry);
  const staked = risk ? about(risk.type, risk.player, risk.amount) : [];
  // On a come-out, a bet is newer than the roll.
  return (game.seat?.point ? [...told, ...staked] : [...staked, ...told])[0] ?? null;
}

/** The totals that win the player's line bet, or when the next stake is due. @param {Game} game @param {Entry} entry */
export function hopeOf({ scene }, { left }) {
  if (!scene || !left) return '';
  const { seat, needs } = scene;
  const line = lineOf(seat.bets);
  if (!line) return seat.point && left > 1 ? say(words.hope.next, { point: seat.point }) : '';
  const [own, other] = line > 0 ? [needs.pass, needs.dont_pass] : [needs.dont_pass, needs.pass];
  const list = (/** @type {number[]} */ totals) =>
    listNames(
      totals.map((total) => ({ name: String(total) })),
      'disjunction',
    );
  // A crapless table has no Don't pass, but a 7 still ends the point.
  if (seat.point) return say(words.hope.point, { wins: list(own), loses: list(other) || 7 });
  return say(words.hope.comeOut, { totals: list(own) });
}
