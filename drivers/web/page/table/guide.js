// @ts-check
/**
 * Guides a newcomer through one pass line hand. Each sentence follows from the state of the table, so the
 * guide survives reloads. It ends for a player who prefers other bets.
 *
 * @module
 */

import { numberOf } from '../felt/bets.js';
import { say } from '../text/format.js';
import { words } from '../text/table.js';
import { isSet, remember } from '../ui/preferences.js';
import { cannotBet } from './wagers.js';

/** @typedef {{sentence: string, bet?: string, isLast?: boolean}} Step `bet` is the spot to point at. */

const { guide } = words;
/** The number of rolls after which the guide gives up on a player who makes only other bets. */
const IGNORED_ROLLS = 3;

export class Guide {
  #isOn = !isSet('guided');
  /** Results up to this round are from before a restart. */
  #startRound = 0;
  /** The round that ended the hand. @type {number | null} */
  #lastRound = null;
  /** The round at which the guide ends, unless the player makes one of its bets. @type {number | null} */
  #endRound = null;

  /** @param {import('./wagers.js').Wagers} wagers */
  constructor(wagers) {
    this.wagers = wagers;
    wagers.addEventListener('placed', () => this.#lastRound !== null && this.stop());
  }

  get isOn() {
    return this.#isOn;
  }

  start() {
    [this.#isOn, this.#lastRound, this.#startRound] = [true, null, this.wagers.game.scene?.roll?.round ?? 0];
    this.#endRound = null;
    remember('guided', false);
  }

  stop() {
    [this.#isOn, this.#lastRound] = [false, null];
    remember('guided', true);
  }

  /** Advances to the scene, and returns the current step. @param {import('./status.js').Status} status @returns {Step | null} */
  step(status) {
    const { wagers } = this;
    const { scene, rules, night } = wagers.game;
    // In a tournament, the three ways and the status teach the game.
    if (!this.#isOn || !scene || night.tournament) return null;
    const { seat, roll, players } = scene;
    const isFresh = roll && roll.round === seat.round - 1 && roll.round > this.#startRound;
    const decided = isFresh && roll.own.bets.some(({ bet }) => bet === 'pass') ? roll.own.call : null;
    const you = players.find(({ isYou }) => isYou);
    const [button = ''] = words.go[you?.shooter ? 'roll' : 'ready'];
    const values = {
      point: seat.point ?? '',
      total: roll ? roll.dice[0] + roll.dice[1] : '',
      button,
      waiting: status.sentence,
    };
    const step = (/** @type {string} */ sentence, /** @type {string} */ bet = '') => ({
      sentence: say(sentence, values),
      bet,
    });

    if (this.#lastRound !== null && this.#lastRound !== roll?.round) {
      this.stop();
      return null;
    }
    if (roll && (decided === 'point_made' || decided === 'seven_out')) {
      if (this.#lastRound === null) remember('guided', true);
      this.#lastRound = roll.round;
      return { ...step(decided === 'point_made' ? guide.made : guide.sevenOut), isLast: true };
    }
    const has = (/** @type {RegExp} */ pattern) => seat.bets.some(({ bet }) => pattern.test(bet));
    const isFollowing = has(/^(pass|come)/) || wagers.stake('pass') > 0 || wagers.stake('come') > 0;
    const isAgainst = !isFollowing && has(/^dont_/);
    if (isFollowing) this.#endRound = null;
    else if (seat.bets.length)
      this.#endRound = Math.min(this.#endRound ?? Infinity, seat.round + (isAgainst ? 1 : IGNORED_ROLLS));
    if (this.#endRound !== null && seat.round >= this.#endRound) {
      this.stop();
      return null;
    }
    if (isAgainst) return { ...step(guide.dont), isLast: true };
    // The table's status has the advice for a player who cannot bet.
    if (cannotBet(wagers.game) && !isFollowing) return null;
    if (!wagers.stake('pass')) {
      if (seat.point) {
        // Come is the pass line for a player who arrives during a hand.
        const travelled = seat.bets.find(({ bet }) => bet.startsWith('come:'));
        if (wagers.stake('come')) return step(rules.crapless ? guide.comeCrapless : guide.come);
        if (travelled) return { sentence: say(guide.comePoint, { n: numberOf(travelled.bet) }), bet: '' };
        const result = isFresh && roll.own.bets.find(({ bet }) => /^come(:|$)/.test(bet))?.result;
        return step(result === 'win' ? guide.comeWon : result === 'lose' ? guide.comeLost : guide.late, 'come');
      }
      return step(decided === 'natural' ? guide.natural : decided === 'craps' ? guide.craps : guide.bet, 'pass');
    }
    const isWaiting = you?.ready && !you.shooter;
    if (!seat.point) return step(isWaiting ? guide.waiting : rules.crapless ? guide.comeOutCrapless : guide.comeOut);
    if (isWaiting)
      return step(status.button === 'isReady' && roll?.own.call === 'point_set' ? guide.stay : guide.pointWaiting);
    if (wagers.stake('odds:pass')) return step(guide.hasOdds);
    if (isFresh && roll.own.call === 'point_stays' && wagers.fit('odds:pass', 1)) return step(guide.odds, 'odds:pass');
    return step(guide.point);
  }
}
