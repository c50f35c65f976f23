// @ts-check
/**
 * Decides what the table is waiting for, as one sentence and as the state of the main button.
 *
 * @module
 */

import { holdStatusOf } from '../night/hold.js';
import { positionOf, progressOf } from '../night/rules.js';
import { lobbyStatusOf } from '../night/start.js';
import { chips, listNames, say } from '../text/format.js';
import { words as nightWords } from '../text/night.js';
import { words } from '../text/table.js';
import { words as tournamentWords } from '../text/tournament.js';
import { adviceOf, entryOf, lineOf } from '../tournament/entry.js';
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
function names({ night }, people) {
  const offline = people.filter(({ key }) => night.isOffline(key));
  const marked = offline.map(({ name }) => ({ name: say(status.isOffline, { name }) }));
  return listNames([...marked, ...people.filter((person) => !offline.includes(person))], 'conjunction', 3);
}

/** Says whom the table waits for, apart from the page's player. @param {Game} game @param {Scene} scene */
function waitingOf(game, { players }) {
  const late = game.betting.seconds ? players.filter(({ awaited, isYou }) => awaited && !isYou) : [];
  const people = late.length ? late : players.filter(({ shooter, isYou }) => shooter && !isYou);
  return {
    sentence: people.length ? say(late.length ? status.waitingFor : status.shooter, { who: names(game, people) }) : '',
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
  const entry = entryOf(game);
  if (entry && !exception) return tournamentTurnOf(game, scene, entry, autopilot);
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
    const values = { n: chips(progressOf(tournament).stake), who: names(game, owing) };
    if (owing.length) return say(tournamentWords.status.stakes, values);
  }
  const sentence = late.length
    ? say(status.waitingFor, { who: names(game, late) })
    : say(scene.table.bets.length ? status.shooter : status.firstBet, { who: names(game, [shooter]) });
  return hosting?.last_hand ? `${status.lastHand} ${sentence}` : sentence;
}

/** The states in which the player cannot simply play. @param {Game} game @param {Scene} scene @param {import('../menu/rebuy.js').Rebuy} rebuy @returns {Status | null} */
function exceptionOf(game, { seat }, rebuy) {
  const { hosting } = seat;
  if (game.isOffline)
    return { sentence: game.node.condition.deceived ? status.unverified : status.offline, button: 'offline' };
  if (game.isRemoved) return { sentence: status.removed, button: 'removed' };
  if (hosting?.closing && !seat.seated) return { sentence: status.closing, button: 'closing' };
  if (hosting?.paused)
    return lobbyStatusOf(game) ?? holdStatusOf(game) ?? { sentence: status.paused, button: 'paused' };
  // With a point on, a shooter needs no chips to roll for the others.
  const isNeeded = game.isShooter && !seat.away && !seat.cannot_roll && game.others.length > 0;
  if (game.isBroke && !seat.on_table && !isNeeded && !entryOf(game)) {
    if (rebuy.isPending) return { sentence: status.rebuyPending, button: 'rebuyPending' };
    if (rebuy.refusal) return { sentence: rebuy.refusal, button: 'watching' };
    if (rebuy.isOffered) return { sentence: status.broke, button: 'rebuy' };
    if (!seat.seated) return { sentence: status.noChips, button: 'watching' };
  }
  return seat.away ? { sentence: status.away, button: 'back' } : null;
}

/** @param {Game} game @param {Scene} scene @param {import('../tournament/entry.js').Entry} entry @param {Autopilot} autopilot @returns {Status} */
function tournamentTurnOf(game, scene, entry, { seconds }) {
  const turn = turnOf(game, scene, { isStaying: false, seconds });
  const { seat } = scene;
  if (!entry.left) return { sentence: tournamentWords.status.over, button: 'over' };
  if (!seat.seated && (game.doing.has('sit') || seat.hosting?.removed.includes(seat.player)))
    return { sentence: tournamentWords.status.seating, button: 'connecting' };
  if (!seat.seated || game.isRolling || game.doing.has('roll')) return turn;
  const advice = adviceOf(game, entry, game.isShooter ? status.yourDice : waitingOf(game, scene).sentence);
  const sentence = seat.hosting?.closing
    ? status.closing
    : seat.hosting?.last_hand
      ? `${status.lastHand} ${advice}`
      : advice;
  // Ready cannot be undone, and would give up a stake that is not offered yet.
  const isEarly = !seat.point && (!game.night.isScored || (entry.due > seat.balance && !seat.on_table));
  if (isEarly && turn.button === 'ready') return { sentence, button: 'stakeFirst' };
  if (seconds) return { sentence, button: game.isShooter ? 'rollSoon' : 'readySoon', values: { n: seconds } };
  return { ...turn, sentence, button: turn.button === 'isReady' ? 'waiting' : turn.button };
}

/** @param {Game} game @param {Scene} scene @param {Pick<Autopilot, 'isStaying' | 'seconds'>} autopilot @returns {Status} */
function turnOf(game, scene, { isStaying, seconds }) {
  const { seat, table, players } = scene;
  if (game.isRolling) return { sentence: status.rolling, button: 'rolling' };
  const shooter = players.find((player) => player.shooter);
  if (!seat.seated) return { sentence: shooter ? status.sit : status.noShooter, button: 'sit' };
  const late = game.betting.seconds ? players.filter(({ awaited, isYou }) => awaited && !isYou) : [];
  if (shooter?.isYou) {
    const [who, values] = [names(game, late), { n: late.length }];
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
  const values = { who: shooter ? names(game, [shooter]) : words.rail.nobody };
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
