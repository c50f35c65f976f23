// @ts-check
/**
 * Decides what the table is waiting for, as one sentence and as the state of the main button. A tournament's
 * players have theirs from `tournament/turn.js`.
 *
 * @module
 */

import { hostLink } from '../host/host-link.js';
import { holdStatusOf } from '../night/hold.js';
import { positionOf, progressOf } from '../night/rules.js';
import { lobbyStatusOf } from '../night/start.js';
import { chips, listNames, say } from '../text/format.js';
import { words as nightWords } from '../text/night.js';
import { words } from '../text/table.js';
import { words as tournamentWords } from '../text/tournament.js';
import { entryOf, lineOf } from '../tournament/entry.js';
import { lacksLineBet } from './autopilot.js';
import { plain } from './game.js';
import { cannotBet } from './wagers.js';

/** @typedef {import('./game.js').Game} Game */
/** @typedef {import('../../types.js').Scene} Scene */
/** @typedef {import('./autopilot.js').Autopilot} Autopilot */

/**
 * @typedef {object} Status
 * @property {string} sentence
 * @property {keyof typeof words.go} button
 * @property {Record<string, string | number>} [values] For the button's note.
 * @property {boolean} [isUrgent] Whether the sentence takes precedence over the guide.
 * @property {boolean} [offersRebuy] Whether a re-buy is offered beside the sentence, because the main button is in use.
 */

const { status } = words;

/** Lists players, first those who are offline. @param {Game} game @param {{key: string, name: string}[]} people */
export function namesOf({ night }, people) {
  const offline = people.filter(({ key }) => night.isOffline(key));
  const marked = offline.map(({ name }) => ({ name: say(status.isOffline, { name }) }));
  return listNames([...marked, ...people.filter((person) => !offline.includes(person))], 'conjunction', 3);
}

/** The other players whom the shooter must wait for. @param {Game} game @param {Scene} scene */
export const lateOf = (game, { players }) =>
  game.betting.seconds ? players.filter(({ awaited, isYou }) => awaited && !isYou) : [];

/** Says whom the table waits for, apart from the page's player. @param {Game} game @param {Scene} scene */
function waitingOf(game, scene) {
  const [{ players }, late] = [scene, lateOf(game, scene)];
  const people = late.length ? late : players.filter(({ shooter, isYou }) => shooter && !isYou);
  return {
    sentence: people.length
      ? say(late.length ? status.waitingFor : status.shooter, { who: namesOf(game, people) })
      : '',
    isUrgent: people.some(({ key }) => game.night.isOffline(key)),
  };
}

/** A problem with the connection or the network, or an empty string. @param {Game} game */
export function warningOf(game) {
  if (game.node.condition.deceived) return status.deceived;
  if (game.isOffline) return status.offline;
  if (game.scene?.stuck && !game.scene.stall) return status.stuck;
  return game.scene?.stall?.text ?? game.diceWait.sentence;
}

/**
 * @param {Game} game
 * @param {import('../menu/rebuy.js').Rebuy} rebuy
 * @param {Autopilot} autopilot
 * @returns {Status}
 */
export function statusOf(game, rebuy, autopilot) {
  const { scene } = game;
  if (game.id === null) return { sentence: status.noTable, button: 'noTable', isUrgent: true };
  if (!scene)
    return { sentence: game.isOffline ? status.slow : status.connecting, button: 'connecting', isUrgent: true };
  const exception = exceptionOf(game, scene, rebuy);
  const turn = { ...turnOf(game, scene, autopilot), offersRebuy: cannotBet(game) && rebuy.isOffered };
  const closing = scene.seat.hosting?.closing && { ...turn, sentence: status.closing, isUrgent: true };
  const usual = exception ? { ...exception, isUrgent: true } : closing || turn;
  return scene.seat.hosting?.last_hand
    ? { ...usual, sentence: `${status.lastHand} ${usual.sentence}`, isUrgent: true }
    : usual;
}

/** The sentence for a shared screen, which has no "you". @param {Game} game */
export function publicStatusOf(game) {
  const { scene } = game;
  if (!scene) return status.connecting;
  const { hosting } = scene.seat;
  const shooter = scene.players.find((player) => player.shooter);
  const late = game.betting.seconds ? scene.players.filter(({ awaited }) => awaited) : [];
  const { tournament, isScored } = game.night;
  if (tournament && !progressOf(tournament).left) return tournamentWords.status.over;
  if (hosting?.closing) return status.closing;
  if (game.night.isInLobby) return nightWords.lobby.waiting;
  if (hosting?.paused) return holdStatusOf(game, true)?.sentence ?? status.paused;
  if (game.isRolling) return status.rolling;
  if (!shooter) return words.tv.noShooter;
  if (tournament && isScored) {
    const owing = scene.players
      .filter((player) => player.awaited || player.shooter)
      .filter(({ key, bets }) => positionOf(tournament, { key, point: scene.seat.point, line: lineOf(bets) }).due);
    const values = { n: chips(progressOf(tournament).stake), who: namesOf(game, owing) };
    if (owing.length) return say(tournamentWords.status.stakes, values);
  }
  const sentence = late.length
    ? say(status.waitingFor, { who: namesOf(game, late) })
    : say(scene.table.bets.length ? status.shooter : status.firstBet, { who: namesOf(game, [shooter]) });
  return hosting?.last_hand ? `${status.lastHand} ${sentence}` : sentence;
}

/** The states in which the player cannot simply play. @param {Game} game @param {Scene} scene @param {import('../menu/rebuy.js').Rebuy} rebuy @returns {Status | null} */
export function exceptionOf(game, { seat }, rebuy) {
  const { hosting } = seat;
  // The banner says that the page is reconnecting.
  if (game.isOffline) return { sentence: game.node.condition.deceived ? status.unverified : '', button: 'offline' };
  if (game.isRemoved) return { sentence: status.removed, button: 'removed' };
  if (hosting?.closing && !seat.seated) return { sentence: status.closing, button: 'closing' };
  if (hosting?.paused)
    return lobbyStatusOf(game) ?? holdStatusOf(game) ?? { sentence: status.paused, button: 'paused' };
  // With a point on, a shooter needs no chips to roll for the others.
  const isNeeded = game.isShooter && !seat.away && !seat.cannot_roll && game.others.length > 0;
  if (game.isBroke && !seat.on_table && !isNeeded && !entryOf(game)) {
    if (hostLink.state && !rebuy.isPossible && !seat.seated) return { sentence: status.hosting, button: 'hosting' };
    if (rebuy.isPending) return { sentence: status.rebuyPending, button: 'rebuyPending' };
    if (rebuy.refusal) return { sentence: rebuy.refusal, button: 'watching' };
    if (rebuy.isOffered) return { sentence: status.broke, button: 'rebuy' };
    if (!seat.seated) return { sentence: status.noChips, button: 'watching' };
  }
  return seat.away ? { sentence: status.away, button: 'back' } : null;
}

/** @param {Game} game @param {Scene} scene @param {Autopilot} autopilot @returns {Status} */
function turnOf(game, scene, { isStaying, seconds }) {
  const { seat, table, players } = scene;
  if (game.isRolling) return { sentence: status.rolling, button: 'rolling' };
  const shooter = players.find((player) => player.shooter);
  if (!seat.seated) return { sentence: shooter ? status.sit : status.noShooter, button: 'sit' };
  const late = lateOf(game, scene);
  if (shooter?.isYou) {
    const [who, values] = [namesOf(game, late), { n: late.length }];
    if (game.doing.has('roll')) {
      if (game.diceWait.sentence) return { sentence: status.diceWait, button: 'diceWait', isUrgent: true };
      return late.length
        ? { sentence: say(status.rollWaits, { who }), button: 'rollSent', values, isUrgent: true }
        : { sentence: status.rolling, button: 'rolling' };
    }
    if (lacksLineBet(game)) {
      const alone = seat.on_table ? status.cannotShootAlone : status.cannotShoot;
      return {
        sentence: game.others.length ? status.cannotShoot : alone,
        button: game.others.length ? 'pass' : 'needsLine',
        isUrgent: true,
      };
    }
    if (seat.cannot_roll)
      return {
        sentence: seat.point || seat.bets.length ? plain(seat.cannot_roll, seat.cannot_roll_cause) : status.youBet,
        button: seat.point ? 'needsBet' : 'needsLine',
      };
    return late.length
      ? { sentence: say(status.youRollSoon, { who }), button: 'rollEarly', values }
      : { sentence: status.youRoll, button: 'roll' };
  }
  const values = { who: shooter ? namesOf(game, [shooter]) : words.rail.nobody };
  if (game.doing.has('ready') || players.some(({ isYou, ready }) => isYou && ready)) {
    return {
      ...waitingOf(game, scene),
      button: isStaying ? 'staying' : 'isReady',
    };
  }
  if (isStaying)
    return {
      sentence: say(status.staying, values),
      button: seconds ? 'stayingSoon' : 'staying',
      values: { n: seconds },
    };
  // Under rules 1 and 2, only players with a bet are waited for.
  const button = seat.hosting || seat.on_table ? 'ready' : 'readyFirst';
  return { sentence: say(table.bets.length ? status.yourMove : status.firstBet, values), button, values };
}
