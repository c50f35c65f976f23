// @ts-check
/**
 * Acts for the player so that nobody waits in vain: it passes dice that they cannot afford to roll, and
 * sends Ready if they have nothing to bet or have chosen to stay ready. In a tournament it sends Ready as soon as the
 * player has nothing to decide, and rolls for a shooter who does nothing. It never bets.
 *
 * The chain counts these operations as presence. So none is sent for a player who is away, and an
 * unattended page gives up its seat when the chain would have taken it.
 *
 * @module
 */

import { sleep } from '../node/server.js';
import { words } from '../text/table.js';
import { entryOf, lineOf } from '../tournament/entry.js';
import { ofTab } from '../ui/stored.js';

/** @typedef {import('./game.js').Game} Game */
/** @typedef {{type: 'ready' | 'roll' | 'pass_dice', key: string, waitMs: number}} Step A step is taken once per `key`. */

/** The time to see the roll, for a player who has no decision to make. */
const PROMPT_MS = 1500;
/** The time to start betting. It is longer on a come-out, when most players have nothing up. */
const [BETTING_MS, COME_OUT_MS] = [5000, 10_000];
/** A tournament's times: for a second thought, for a player at the felt, and for a shooter's roll and stake. */
const [THOUGHT_MS, FELT_MS, ROLL_MS, STAKE_MS] = [4000, 8000, 8000, 12_000];
/** The delay before a tournament's Ready is sent again. */
const RETRY_MS = 2000;
/** The chain's default time until an absent player loses the seat. */
const UNATTENDED_MS = 30 * 60_000;

/** Whether the player is a shooter who needs a line bet and cannot pay for one. @param {Game} game */
export function lacksLineBet({ seat, isShooter }) {
  if (!isShooter || seat?.point || seat?.cannot_roll_cause?.code !== 'shooter_needs_line_bet') return false;
  return !seat.choices.some(
    ({ bet, minimum_price: price }) => (bet === 'pass' || bet === 'dont_pass') && price <= seat.balance,
  );
}

export class Autopilot {
  /** Whether the player stays ready across rolls. */
  isStaying = false;
  /** Whether a tournament's player has asked for the felt. */
  isFeltOpen = false;
  #game;
  #timer = 0;
  /** @type {Step | null} */
  #step = null;
  #dueAt = 0;
  /** The key of the latest step of each type. @type {Partial<Record<Step['type'], string>>} */
  #taken = {};
  #touchedAt = Date.now();
  /** The first round since the latest touch or line bet in which the page has offered a stake. */
  #offeredRound = Infinity;

  /** @param {Game} game */
  constructor(game) {
    this.#game = game;
    game.addEventListener('change', () => this.#plan());
    document.addEventListener('visibilitychange', () => {
      this.#touchedAt = Date.now();
      this.#offeredRound = Infinity;
      this.#plan();
    });
    for (const name of ['pointerdown', 'keydown', 'click']) {
      addEventListener(
        name,
        ({ target }) => {
          this.#touchedAt = Date.now();
          // A player who is betting gets the full time again.
          const isBetting = target instanceof Element && target.closest('#play, #details, #all-in');
          this.#offeredRound = Infinity;
          this.#plan();
          if (isBetting && this.#step && (game.seat?.on_table || !game.isBroke)) this.#schedule(this.#step);
        },
        { capture: true },
      );
    }
  }

  /** The seconds until Ready or Roll is sent, or 0. */
  get seconds() {
    return this.#step && this.#step.type !== 'pass_dice'
      ? Math.max(0, Math.ceil((this.#dueAt - performance.now()) / 1000))
      : 0;
  }

  /** @param {boolean} isStaying */
  stay(isStaying) {
    this.isStaying = isStaying;
    this.#game.tell(isStaying ? words.did.staying : words.did.notStaying);
    this.#game.changed();
  }

  #plan() {
    const { seat } = this.#game;
    if (!seat?.seated || seat.away) this.isStaying = false;
    if (seat?.hosting?.paused) this.#touchedAt = Date.now();
    // Both can undo a step of this round.
    if (!seat?.seated || seat.hosting?.paused) [this.#taken, this.#offeredRound] = [{}, Infinity];
    else if (lineOf(seat.bets)) this.#offeredRound = Infinity;
    else if (entryOf(this.#game)?.due) this.#offeredRound = Math.min(this.#offeredRound, seat.round);
    const next = this.#next();
    const step = next && next.key !== this.#taken[next.type] ? next : null;
    if (JSON.stringify(step) !== JSON.stringify(this.#step)) this.#schedule(step);
  }

  /** @returns {Step | null} */
  #next() {
    const game = this.#game;
    if (!game.scene || game.isRolling || !game.node.condition.online) return null;
    const { seat, table, players } = game.scene;
    // An operation that is on its way may change what the player can afford.
    if (!seat.seated || seat.away || seat.hosting?.paused || game.doing.size) return null;
    const key = `${seat.table} ${seat.round}`;
    if (entryOf(game)) return this.#nextInTournament(game.scene, key);
    if (lacksLineBet(game)) {
      // Passing changes nothing in this key, so the dice come to rest if everybody is broke.
      const state = [key, table.bets.length, ...game.others.map((other) => other.key)].join(' ');
      return game.others.length ? { type: 'pass_dice', key: state, waitMs: PROMPT_MS } : null;
    }
    if (!players.some(({ isYou, awaited }) => isYou && awaited) || !(this.isStaying || game.isBroke)) return null;
    if (game.isBroke) return { type: 'ready', key, waitMs: seat.on_table ? BETTING_MS : PROMPT_MS };
    return { type: 'ready', key, waitMs: seat.point ? BETTING_MS : COME_OUT_MS };
  }

  /** @param {import('../../types.js').Scene} scene @param {string} key @returns {Step | null} */
  #nextInTournament({ seat, players }, key) {
    const game = this.#game;
    const entry = entryOf(game);
    if (!entry || document.hidden || !(seat.point || game.night.isScored)) return null;
    const hasSkipped = entry.due > 0 && this.#offeredRound < seat.round;
    if (game.isShooter) {
      if (!seat.cannot_roll) return { type: 'roll', key, waitMs: entry.left ? ROLL_MS : PROMPT_MS };
      const isWanted = game.others.some(({ bets }) => lineOf(bets));
      return isWanted ? { type: 'pass_dice', key, waitMs: hasSkipped ? THOUGHT_MS : STAKE_MS } : null;
    }
    if (!players.some(({ isYou, awaited }) => isYou && awaited) || (entry.due && !hasSkipped)) return null;
    // After a reload, the odds of the bold way wait for the controller to load.
    const owesOdds = Boolean(seat.point && ofTab.get('bold'));
    // The last stake may need an answer to a rival's.
    const isDeciding = hasSkipped || owesOdds || (entry.left === 1 && !seat.point);
    return { type: 'ready', key, waitMs: this.isFeltOpen ? FELT_MS : isDeciding ? THOUGHT_MS : 0 };
  }

  /** @param {Step | null} step */
  #schedule(step) {
    clearTimeout(this.#timer);
    this.#step = step;
    if (!step) return;
    this.#dueAt = performance.now() + step.waitMs;
    this.#timer = window.setTimeout(() => void this.#take(step), step.waitMs);
  }

  /** @param {Step} step */
  async #take({ type, key }) {
    const game = this.#game;
    if (!game.seat) return;
    const { table, round } = game.seat;
    this.#taken[type] = key;
    const isUnattended = Date.now() - this.#touchedAt > UNATTENDED_MS;
    const passed = game.night.tournament ? '' : words.did.passedBroke;
    // The player did not ask for this, so a refusal is not shown.
    if (isUnattended) return void game.act({ type: 'stand', table }, words.did.unseated, () => '');
    const played = await game.act({ type, table, round }, type === 'pass_dice' ? passed : '', () => '');
    // A tournament has no button with which the player could send Ready again.
    if (played || type !== 'ready' || !game.night.tournament) return;
    await sleep(RETRY_MS);
    if (this.#taken.ready === key) delete this.#taken.ready;
    this.#plan();
  }
}
