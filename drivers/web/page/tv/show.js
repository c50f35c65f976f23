// @ts-check
/**
 * A tournament's stage, which takes the felt's place on the TV: a headline, large dice between two camps, and the
 * scoreboard. From the close of the bets until the dice have landed, it keeps showing the state before the roll.
 *
 * @module
 */

import { checkOf, verdictOf } from '../night/verdict.js';
import { publicStatusOf } from '../table/status.js';
import { say } from '../text/format.js';
import { words } from '../text/tv.js';
import { h, mark, redraw, tell } from '../ui/dom.js';
import { Announcer } from './announcer.js';
import { showCamp, showSideBets } from './camps.js';
import { Cubes } from './cubes.js';
import { frameOf, sumOf } from './frame.js';
import { betOf, callOf, eventsOf, milestoneOf, pauseOf, throwOf } from './news.js';
import { showScores } from './scores.js';

/** @typedef {import('./frame.js').Frame} Frame */

const text = words.stage;
const THROW_MS = 1000;
/** The interval at which announcements and the countdown advance. It causes no requests. */
const TICK_MS = 200;
/** The countdown is shown from the first number of seconds, and heard from the second. */
const [SHOWN_SECONDS, HEARD_SECONDS] = [10, 5];
/** The least time for which the camps show what a roll has won and lost. */
const RESULT_MS = 2400;

export class Show {
  #game;
  #dice;
  #sound;
  #announcer;
  #cubes = new Cubes();
  #pass = h('section', { class: 'camp', 'data-side': 'pass' });
  #dontPass = h('section', { class: 'camp', 'data-side': 'dont_pass' });
  #result = h('p', { id: 'tv-result' });
  #sideBets = h('ul', { id: 'tv-side-bets', 'aria-label': text.sideBets });
  #status = h('p', { id: 'tv-status' });
  #countdown = h('b', { id: 'tv-countdown', role: 'timer' });
  #board = h('div', { id: 'tv-board' });
  #check = h('div', { id: 'tv-check' });
  element = h('div', { id: 'tv-show' });
  scores = h('section', { id: 'tv-scores', 'aria-label': words.scores.label }, this.#board, this.#check);

  /** Runs while the stage is on. */
  #ticker = 0;
  /** @type {import('./frame.js').Scores | null} */
  #scores = null;
  /** The state on screen. @type {Frame | null} */
  #frame = null;
  /** When the dice on the table landed; `null` if they were there before the stage. @type {number | null} */
  #landedAt = null;
  /** Each player's chips on the table before the latest roll. @type {Map<string, number>} */
  #earlier = new Map();

  /**
   * @param {import('../table/game.js').Game} game
   * @param {import('../table/dice.js').Dice} dice
   * @param {import('../ui/sound.js').Sound} sound
   */
  constructor(game, dice, sound) {
    this.#game = game;
    this.#dice = dice;
    this.#sound = sound;
    this.#announcer = new Announcer(sound);
    this.element.append(
      this.#announcer.element,
      this.#pass,
      h('div', { id: 'tv-centre' }, this.#cubes.element, this.#result, this.#sideBets),
      this.#dontPass,
      h('div', { id: 'tv-footer' }, this.#status, this.#countdown),
    );
    dice.addEventListener('thrown', (event) => {
      if (!this.isOn) return;
      const { dice, duration } = /** @type {CustomEvent} */ (event).detail;
      this.#cubes.throw(dice, duration);
      this.#draw();
    });
    dice.addEventListener('landed', () => (this.#landedAt = this.#frame && performance.now()));
  }

  get isOn() {
    return this.#ticker !== 0;
  }

  /** Turns the stage on or off, and redraws it. @param {boolean} isOn */
  show(isOn) {
    if (isOn !== this.isOn) {
      clearInterval(this.#ticker);
      this.#ticker = isOn ? window.setInterval(() => this.#draw(), TICK_MS) : 0;
      [this.#scores, this.#frame, this.#landedAt, this.#earlier] = [null, null, null, new Map()];
      this.#dice.tumbleMs = isOn ? THROW_MS : null;
      document.body.classList.toggle('tv-show', isOn);
    }
    if (isOn) this.#draw();
  }

  #draw() {
    const game = this.#game;
    const { scene, night } = game;
    if (!scene || !night.tournament) return;
    const { isTumbling } = this.#dice;
    // The scores can arrive just before the dice that caused them.
    const isAhead = (night.tournament.next_roll ?? 0) > scene.seat.round || game.isRolling;
    if (!isTumbling) {
      if (!isAhead || !this.#scores) this.#scores = { tournament: night.tournament, story: night.story };
      this.#advance(frameOf(game, scene, this.#scores));
    }
    const frame = this.#frame;
    if (!frame) return;
    const isRolling = isTumbling || game.isRolling;
    const isPaused = Boolean(scene.seat.hosting?.paused) && frame.left > 0;

    mark(this.element, { 'data-round': frame.round, 'data-last': frame.left === 1, 'data-rolling': isRolling });
    if (!isTumbling) this.#cubes.rest(isRolling ? null : frame.dice, isRolling);
    const { kind } = this.#announce(frame, isRolling, isPaused);
    const isFresh = this.#landedAt !== null && performance.now() - this.#landedAt < RESULT_MS;
    const hasNewBets = frame.players.some(({ bets }) => bets.some(({ bet }) => /^(dont_)?pass$/.test(bet)));
    const isLookingBack = !isRolling && !['bet', 'round', 'last'].includes(kind) && (isFresh || !hasNewBets);
    showCamp(this.#pass, frame, 'pass', isLookingBack);
    showCamp(this.#dontPass, frame, 'dont_pass', isLookingBack);
    showSideBets(this.#sideBets, frame);
    showScores(this.#board, frame);
    this.#showResult(frame, isRolling, isLookingBack);
    // The headline has these cases.
    tell(this.#status, isRolling || isPaused || !frame.left ? '' : publicStatusOf(game));
    this.#showCountdown(frame, isRolling || isPaused);
    const check = checkOf(night.record, (key) => night.personOf(key).name);
    // An alarm lies over the table.
    redraw(this.#check, check, () => [check && check.state !== 'alarm' && verdictOf(check)]);
  }

  /** @param {Frame} frame */
  #advance(frame) {
    const before = this.#frame;
    const chipsOf = (/** @type {Frame} */ { players }) => sumOf(players.flatMap(({ bets }) => bets));
    if (before && before.next !== frame.next)
      this.#earlier = new Map(before.players.map(({ key, bets }) => [key, sumOf(bets)]));
    else if (before && chipsOf(frame) > chipsOf(before)) this.#sound.play('chip');
    this.#frame = frame;
  }

  /** @param {Frame} frame @param {boolean} isRolling @param {boolean} isPaused */
  #announce(frame, isRolling, isPaused) {
    const bets = this.#newBets(frame);
    if (isRolling) return this.#announcer.show([], bets[0] ?? throwOf(frame));
    if (isPaused) return this.#announcer.show([], pauseOf(publicStatusOf(this.#game)));
    const [call, milestone] = [callOf(frame), milestoneOf(frame)];
    const hasSeenRoll = this.#landedAt !== null;
    const [top, ...others] = hasSeenRoll ? eventsOf(frame) : [];
    const all = [hasSeenRoll || !frame.dice ? call : null, top, ...bets, ...others, milestone];
    return this.#announcer.show(
      all.flatMap((news) => news ?? []),
      bets[0] ?? milestone ?? top ?? call,
    );
  }

  /** The big bets that were placed or raised since the latest roll, largest first. @param {Frame} frame */
  #newBets(frame) {
    // The risk depends on the score, and what is new on the roll's receipt.
    if (!frame.isScored || (frame.dice && !frame.call)) return [];
    const players = [...frame.players].sort((a, b) => sumOf(b.bets) - sumOf(a.bets));
    return players.flatMap((player) => {
      const gone = player.decided.reduce((sum, { stake, stays }) => sum + (stays ? 0 : stake), 0);
      const kept = Math.max(0, (this.#earlier.get(player.key) ?? 0) - gone);
      return (sumOf(player.bets) > kept && betOf(frame, player)) || [];
    });
  }

  /** @param {Frame} frame @param {boolean} isRolling @param {boolean} isLookingBack */
  #showResult({ dice, total, call, point }, isRolling, isLookingBack) {
    const isPast = Boolean(dice) && !isRolling && !point && !isLookingBack;
    mark(this.element, { 'data-past': isPast });
    const title = dice && !isRolling && say(isPast ? text.previous : text.rolled, { n: total });
    const meaning = say(text.results[call ?? ''] ?? '', { point: point ?? '' });
    redraw(this.#result, [title, meaning], () => (title ? [h('b', {}, title), ` ${meaning}`] : []));
  }

  /** @param {Frame} frame @param {boolean} isStopped */
  #showCountdown({ players, left }, isStopped) {
    const { betting, house } = this.#game;
    const seconds = betting.seconds || house.seconds;
    // The host's program extends the time for somebody who reads about the first stake.
    const isRunning = left && !isStopped && !players.some(({ isReading }) => isReading);
    const shown = isRunning && seconds > 0 && seconds <= SHOWN_SECONDS ? String(seconds) : '';
    if (shown && shown !== this.#countdown.textContent && seconds <= HEARD_SECONDS) this.#sound.play('tick');
    tell(this.#countdown, shown);
    mark(this.#countdown, { 'aria-label': shown ? say(text.seconds, { n: shown }) : null });
  }
}
