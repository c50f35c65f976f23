// @ts-check
/**
 * What the controller's main button does, and what keeps a player from betting the stake. A tournament has no Ready.
 *
 * @module
 */

import { lateOf, namesOf } from '../table/status.js';
import { words } from '../text/controller.js';
import { chips, say } from '../text/format.js';
import { words as tableWords } from '../text/table.js';
import { words as tournamentWords } from '../text/tournament.js';
import { lineOf } from './entry.js';

/** @typedef {import('../table/game.js').Game} Game */
/** @typedef {import('../table/status.js').Status} Status */
/** @typedef {import('./entry.js').Entry} Entry */

const { status } = words;
/** The automatic roll is counted down only from here. */
const COUNTDOWN_SECONDS = 3;

/**
 * @param {Game} game
 * @param {import('../../types.js').Scene} scene
 * @param {Entry} entry
 * @param {{seconds: number, isFeltOpen: boolean}} autopilot
 * @returns {Status}
 */
export function turnOf(game, scene, entry, { seconds, isFeltOpen }) {
  const { seat, players } = scene;
  if (!entry.left) return { sentence: tournamentWords.status.over, button: 'over' };
  if (!seat.seated) {
    const isComing = game.doing.has('sit') || seat.hosting?.removed.includes(seat.player);
    return isComing ? { sentence: status.seating, button: 'connecting' } : { sentence: '', button: 'sitIn' };
  }
  const sentence = seat.hosting?.closing ? tableWords.status.closing : obstacleOf(game, seat, entry);
  if (isFeltOpen) {
    const hint = entry.due ? say(status.due, { n: chips(entry.due) }) : status.felt;
    return { sentence: sentence || hint, button: seconds ? 'doneSoon' : 'done', values: { n: seconds } };
  }
  if (game.isRolling) return { sentence, button: 'thrown' };
  const late = lateOf(game, scene);
  /** @param {{key: string, name: string}[]} people @returns {Status} */
  const waitingFor = (people) => ({ sentence, button: 'waitingFor', values: { who: namesOf(game, people) } });
  if (game.doing.has('roll')) {
    if (game.diceWait.sentence) return { sentence: tableWords.status.diceWait, button: 'diceWait' };
    return late.length ? waitingFor(late) : { sentence, button: 'thrown' };
  }
  if (game.isShooter && !seat.cannot_roll)
    return {
      sentence,
      button: seconds && seconds <= COUNTDOWN_SECONDS ? 'throwSoon' : 'throw',
      values: { n: seconds },
    };
  // The others get ready by themselves, so only a missing stake is worth a name.
  const owing = seat.point ? [] : late.filter(({ bets }) => !lineOf(bets));
  const isAwaited = players.some(({ isYou, awaited }) => isYou && awaited);
  if (owing.length && !isAwaited) return waitingFor(owing);
  const shooter = players.find((player) => player.shooter && !player.isYou);
  if (shooter) return { sentence, button: 'hasDice', values: { who: namesOf(game, [shooter]) } };
  return { sentence, button: game.isShooter ? 'yourDice' : 'connecting' };
}

/** @param {Game} game @param {import('../../types.js').PlayerView} seat @param {Entry} entry */
function obstacleOf({ night, isRolling }, { point, bets, balance, on_table: onTable, hosting }, entry) {
  const { due, stake, score } = entry;
  const values = { n: chips(due), balance: chips(balance) };
  if (isRolling) return '';
  if (!point && !night.isScored) return status.scoring;
  if (due && bets.some(({ bet }) => bet === 'pass' || bet === 'dont_pass')) return say(status.short, values);
  if (due > balance) return say(onTable ? status.tiedUp : score <= stake ? status.awaitsChips : status.tooFew, values);
  if (due && !entry.has_place) return words.absence.noPlace;
  return hosting?.last_hand && entry.left > 1 ? tableWords.status.lastHand : '';
}
