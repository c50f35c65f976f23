// @ts-check
/**
 * The table screen. `emptyTable` draws it at once, and `Screen` connects it to a game. While the dice
 * tumble, the felt keeps showing the state before the roll.
 *
 * @module
 */

import { Felt } from '../felt/felt.js';
import { listen } from '../felt/gestures.js';
import { hostLink } from '../host/host-link.js';
import { endHold, showHold } from '../night/hold.js';
import { showGoal } from '../night/goal.js';
import { showCheck } from '../night/verdict.js';
import { NightLobby, startNight } from '../night/start.js';
import { chips, say } from '../text/format.js';
import { words } from '../text/table.js';
import { words as tournamentWords } from '../text/tournament.js';
import { entryOf } from '../tournament/entry.js';
import { byId, h, mark, put, redraw, tell } from '../ui/dom.js';
import { later } from '../ui/later.js';
import { DOUBLE_TAP_MS, ignoreDoubleTaps } from '../ui/taps.js';
import { Arrival } from './arrival.js';
import { Autopilot } from './autopilot.js';
import { Controls } from './controls.js';
import { Dice } from './dice.js';
import { Guide } from './guide.js';
import { Notice } from './notice.js';
import { Rail } from './rail.js';
import { showStage, showTimer, spoken } from './stage.js';
import { publicStatusOf, statusOf, warningOf } from './status.js';
import { Wagers } from './wagers.js';

/** @typedef {import('./game.js').Game} Game */
/** @typedef {import('../felt/spot.js').Spot} Spot */
/** @typedef {{felt: Felt, dice: Dice, controls: Controls, notice: Notice}} TableParts */

/**
 * The rest of the page, as far as the table needs it.
 *
 * @typedef {object} Surroundings
 * @property {import('../ui/sound.js').Sound} sound
 * @property {import('../menu/rebuy.js').Rebuy} rebuy
 * @property {import('../social/members.js').Members} members
 * @property {(key: string) => void} openPlayer
 * @property {() => void} openStandings
 * @property {() => void} openLobby
 */

/** The interval of the timer's display. It causes no requests. */
const TICK_MS = 250;
/** The states of the main button in which the table waits for this player as its shooter. */
const TURN = ['roll', 'rollEarly', 'throw', 'throwSoon', 'yourDice', 'needsLine', 'needsBet'];

/** Draws the parts of the table that need no data. @returns {TableParts} */
export function emptyTable() {
  ignoreDoubleTaps();
  const notice = new Notice();
  mark(byId('play'), { 'data-pending': true });
  notice.show(words.status.connecting, null, false);
  tell(byId('words'), words.stage.welcome);
  return { felt: new Felt(byId('felt')), dice: new Dice(byId('dice')), controls: new Controls(byId('dock')), notice };
}

/** @template T @param {EventTarget} target @param {string} name @param {(detail: T) => void} listener */
const on = (target, name, listener) =>
  target.addEventListener(name, (event) => listener(/** @type {CustomEvent<T>} */ (event).detail));

export class Screen {
  isTv = false;
  /** The meaning of the next tap on a spot. @type {'bet' | 'down' | 'explain'} */
  #mode = 'bet';
  /** @type {import('../felt/more.js').MoreBets | undefined} */
  #more;
  #loadingMore = later(() => import('../felt/more.js')).then(
    ({ MoreBets }) => (this.#more = new MoreBets(byId('more-bets'))),
  );
  #isMoreOpen = false;
  /** @type {import('../felt/details.js').Details | undefined} */
  #details;
  #frame = 0;
  /** The table whose dice are shown. @type {number | null} */
  #table = null;
  /** A new roll whose result has not been played yet. */
  #unsettledRound = 0;
  /** A roll whose lights are out, because the player has bet since. */
  #dimmedRound = 0;
  #wasShooter = false;
  /** @type {typeof import('../felt/flights.js') | undefined} */
  #flights;
  /** `null` while it loads. @type {import('../tournament/controller.js').Controller | null | undefined} */
  #controller;
  /** @type {(done: void) => void} */
  #markShown = () => {};
  /** Resolves when the table is first shown. */
  shown = new Promise((resolve) => (this.#markShown = resolve));
  /** The state of the clocks at the last drawing. */
  #clocks = '';
  /** The latest tap that took a bet down. @type {{spot: Spot, at: number} | null} */
  #cleared = null;

  /** @param {TableParts} parts @param {Game} game @param {Surroundings} surroundings */
  constructor({ felt, dice, controls, notice }, game, surroundings) {
    this.felt = felt;
    this.dice = dice;
    this.controls = controls;
    this.notice = notice;
    this.game = game;
    this.surroundings = surroundings;
    this.wagers = new Wagers(game);
    this.autopilot = new Autopilot(game);
    this.guide = new Guide(this.wagers);
    this.arrival = new Arrival(game);
    this.lobby = new NightLobby(game, surroundings.members);
    this.rail = new Rail(byId('rail'), {
      members: surroundings.members,
      showAll: surroundings.openStandings,
      showOne: surroundings.openPlayer,
      changed: () => this.draw(),
    });
    this.#followGame();
    this.#followPlayer();
    void later(() => import('../felt/flights.js')).then((flights) => (this.#flights = flights));
  }

  #followGame() {
    const { game, dice, notice, surroundings } = this;
    for (const source of [game, surroundings.rebuy, hostLink]) on(source, 'change', () => this.draw());
    on(game, 'tell', (/** @type {{words: string, isBad: boolean}} */ message) => notice.say(message));
    on(game, 'dice', (/** @type {import('./game.js').Throw} */ roll) => {
      this.#table = game.id;
      this.#unsettledRound = roll.round;
      dice.throw(roll);
    });
    // `put`, unlike `tell`, announces the same roll twice in a row.
    on(game, 'roll', (/** @type {import('../../types.js').RollResult} */ roll) =>
      put(byId('call'), spoken(roll, entryOf(game) ? null : (game.balance ?? 0))),
    );
    on(dice, 'thrown', () => {
      surroundings.sound.play('dice');
      mark(byId('play'), { 'data-tumbling': true });
    });
    on(dice, 'landed', () => {
      mark(byId('play'), { 'data-tumbling': false });
      this.#drawAll(true);
    });
    setInterval(() => {
      if (document.hidden) return;
      game.diceWait.tick();
      this.#showWarning();
      showTimer(game);
      if (this.#clocks !== this.#readClocks()) this.draw();
    }, TICK_MS);
  }

  /** The countdown is an attribute, so that screen readers do not announce every second. */
  #showWarning() {
    const warning = warningOf(this.game);
    const { sentence, countdown } = this.game.diceWait;
    tell(byId('banner'), warning);
    mark(byId('banner'), { 'data-countdown': (warning === sentence && countdown) || null });
  }

  /** The facts that can change without a new scene. */
  #readClocks() {
    return [this.game.isOffline, warningOf(this.game), this.game.betting.seconds > 0, this.autopilot.seconds].join();
  }

  #followPlayer() {
    const { controls, wagers } = this;
    const unlessTv = (/** @type {(spot: Spot) => void} */ action) => (/** @type {Spot} */ spot) =>
      !this.isTv && this.game.seat && action(spot);
    const actions = {
      tap: unlessTv((spot) => this.#tap(spot)),
      explain: unlessTv((spot) => void this.#explain(spot)),
      down: unlessTv((spot) => this.#takeDown(spot)),
    };
    listen(this.felt.element, actions);
    listen(byId('more-bets'), actions);
    wagers.chip = Number(/** @type {HTMLInputElement} */ (byId('tray').querySelector(':checked')).value);
    on(controls, 'chip', (/** @type {number} */ value) => {
      wagers.chip = value;
      this.#setMode('bet');
    });
    on(controls, 'use', (/** @type {import('./controls.js').Tool} */ tool) => this.#use(tool));
    on(wagers, 'placed', () => {
      this.#dimmedRound = (this.game.seat?.round ?? 0) - 1;
      this.surroundings.sound.play('chip');
    });
    on(byId('explain'), 'click', () => this.#setMode(this.#mode === 'explain' ? 'bet' : 'explain'));
    on(byId('rebuy-offer'), 'click', () => void this.surroundings.rebuy.request());
    on(byId('skip'), 'click', () => {
      this.guide.stop();
      this.draw();
    });
    byId('play').addEventListener('keydown', ({ key }) => {
      if (key !== 'Escape') return;
      if (this.#mode === 'bet' && this.#isMoreOpen) byId('more').focus();
      else if (this.#mode === 'bet') this.#controller?.showFelt(false);
      if (this.#mode === 'bet') this.#isMoreOpen = false;
      this.#setMode('bet');
    });
  }

  /** Starts the guide again. A tournament has none, so there it opens the rules. */
  teach() {
    const { night, rules } = this.game;
    const { tournament } = night;
    if (tournament)
      return void later(() => import('../night/primer.js')).then(({ openPrimer }) => openPrimer(tournament, rules));
    this.guide.start();
    this.#isMoreOpen = false;
    this.#setMode('bet');
  }

  /** @param {'bet' | 'down' | 'explain'} mode */
  #setMode(mode) {
    this.#mode = mode;
    if (mode !== 'bet') this.notice.clear();
    this.draw();
  }

  /** @param {Spot} spot */
  #tap(spot) {
    const { wagers } = this;
    // The felt still shows the state before the roll, but the bet would be for the next one.
    if (this.dice.isTumbling && this.#mode !== 'explain') return this.game.tell(words.did.rolling, true);
    // Further quick taps would bet on the spot that the first has cleared.
    const isRepeat =
      this.#mode === 'bet' && this.#cleared?.spot === spot && performance.now() - this.#cleared.at < DOUBLE_TAP_MS;
    this.#cleared = isRepeat || this.#mode === 'down' ? { spot, at: performance.now() } : null;
    if (isRepeat) return;
    // With both a come and a don't come bet on a number, the player must choose.
    const isAmbiguous = spot.covers.filter((bet) => bet.startsWith('odds:') && wagers.choice(bet)).length > 1;
    if (this.#mode === 'down') this.#takeDown(spot);
    else if (this.#mode === 'explain' || isAmbiguous) void this.#explain(spot);
    else wagers.place(spot.bet);
    this.#setMode('bet');
  }

  /** @param {Spot} spot */
  async #explain(spot) {
    const { Details } = await later(() => import('../felt/details.js'));
    (this.#details ??= new Details(this.game, this.wagers)).open(spot);
  }

  /** Takes one bet off a spot, odds first. @param {Spot} spot */
  #takeDown({ bet, covers }) {
    const { wagers } = this;
    void wagers.down(
      wagers.removable.find((up) => covers.includes(up.bet))?.bet ?? covers.find((one) => wagers.up(one)) ?? bet,
    );
  }

  /** @param {import('./controls.js').Tool} tool */
  #use(tool) {
    const { game, wagers } = this;
    const { noUndo, noRepeat, noPress, noDown } = words.controls;
    // The dock still shows the state before the roll.
    if (this.dice.isTumbling && tool !== 'more') return game.tell(words.status.rolling);
    const wasTakingDown = this.#mode === 'down';
    if (tool === 'go') this.#go();
    if (tool === 'undo') void (wagers.undoable ? wagers.undo() : game.tell(noUndo));
    if (tool === 'repeat') void (wagers.repeatable.length ? wagers.makeAll(wagers.repeatable) : game.tell(noRepeat));
    if (tool === 'press') void (wagers.pressable.length ? wagers.makeAll(wagers.pressable) : game.tell(noPress));
    if (tool === 'off') void wagers.turnAll();
    if (tool === 'down' && !wagers.removable.length) game.tell(noDown);
    if (tool === 'more') void this.#toggleMore();
    else this.#setMode(tool === 'down' && !wasTakingDown && wagers.removable.length ? 'down' : 'bet');
  }

  async #toggleMore() {
    const more = await this.#loadingMore;
    this.#isMoreOpen = !this.#isMoreOpen && Boolean(this.game.seat);
    // A large screen already shows the centre bets.
    if (this.#isMoreOpen) more.choose(byId('centre').offsetParent ? 'numbers' : 'centre');
    this.#drawAll(false);
    if (this.#isMoreOpen)
      /** @type {HTMLElement} */ (more.element.querySelector('[aria-selected="true"]')).focus();
  }

  #go() {
    const { game, wagers, surroundings } = this;
    const { action } = this.controls;
    if (action === 'lobby') surroundings.openLobby();
    else if (action === 'start') void startNight(game);
    else if (action === 'tools') game.dispatchEvent(new Event('tools'));
    else if (action === 'resume') void endHold(game);
    else if (action === 'rebuy') void surroundings.rebuy.request();
    else if (action === 'sit' || action === 'back') void game.sit();
    else if (action === 'clear') void wagers.down(...wagers.removable.map(({ bet }) => bet));
    else if (action === 'pass') void (game.doing.has('pass_dice') || game.passDice());
    else if (action === 'done') this.#controller?.showFelt(false);
    else if (action === 'stay' || action === 'unstay') this.autopilot.stay(action === 'stay');
    else if (action === 'roll' || action === 'ready') {
      this.notice.clear();
      void game.proceed(action);
    } else game.tell(this.#status().sentence);
  }

  #status() {
    const { rebuy } = this.surroundings;
    return this.#controller?.step(rebuy) ?? statusOf(this.game, rebuy, this.autopilot);
  }

  /** Whether the page lacks the kind of night, or a tournament's controller, which it then loads. */
  #isPending() {
    if (this.isTv) return false;
    if (!this.arrival.isKnown()) return true;
    if (!this.game.night.tournament) return false;
    if (this.#controller === undefined) void this.#loadController();
    return !this.#controller;
  }

  async #loadController() {
    this.#controller = null;
    const { Controller } = await later(() => import('../tournament/controller.js'));
    this.#controller = await Controller.load(this.wagers, this.autopilot);
    this.game.changed();
  }

  /** Draws with the next frame, however much happens until then. */
  draw() {
    if (this.#frame) return;
    this.#frame = requestAnimationFrame(() => {
      this.#frame = 0;
      this.#drawAll(false);
    });
  }

  /** @param {boolean} hasLanded Whether dice have just landed, although more may follow. */
  #drawAll(hasLanded) {
    const { game, dice, wagers, isTv } = this;
    this.#clocks = this.#readClocks();
    this.#showWarning();
    showTimer(game);
    if (dice.isTumbling && !hasLanded) return;
    const isOfEarlierNight = (dice.shown?.round ?? Infinity) < (game.table?.first_round ?? 0);
    if (!game.scene || this.#table !== game.id || isOfEarlierNight) this.#arrive();
    const isPending = this.#isPending();
    mark(byId('play'), { 'data-pending': isPending });
    /** @type {import('./status.js').Status} */
    const status =
      isPending && game.scene ? { sentence: words.status.connecting, button: 'connecting' } : this.#status();
    if (isPending) {
      this.#controller?.show({ isTv, dice: null, roll: null });
      this.notice.show(status.sentence, null, false);
      return this.controls.show(wagers, status, { isTakingDown: false, isMoreOpen: false });
    }
    this.#markShown();
    if (entryOf(game) && !this.autopilot.isFeltOpen) [this.#mode, this.#isMoreOpen] = ['bet', false];
    if (this.#mode === 'down' && !wagers.removable.length) this.#mode = 'bet';

    const hint = { bet: '', down: words.controls.downHint, explain: words.controls.explainHint }[this.#mode];
    const step = isTv || hint || status.isUrgent ? null : this.guide.step(status);
    const latest = game.scene?.roll;
    const roll = latest && latest.round === dice.shown?.round && !game.isRolling ? latest : null;
    const hinted = this.#mode === 'down' ? wagers.removable.map(({ bet }) => bet) : [step?.bet ?? ''];
    const isSimple = this.guide.isOn && !isTv && !hint && !game.seat?.point;
    const view = { game, wagers, isTv, isSimple, hinted, roll: roll?.round === this.#dimmedRound ? null : roll };
    const isMoreOpen = this.#isMoreOpen && !isTv;
    mark(this.felt.element, { hidden: isMoreOpen, inert: isTv });
    mark(byId('more-bets'), { hidden: !isMoreOpen });
    if (isMoreOpen) this.#more?.show(view);
    this.felt.show(view);
    this.rail.show({ ...view, roll });
    showStage(game, dice, isTv);
    this.notice.show(
      isTv ? publicStatusOf(game) : hint || status.sentence,
      step,
      this.#mode === 'explain',
      status.offersRebuy,
    );
    this.controls.show(wagers, status, { isTakingDown: this.#mode === 'down', isMoreOpen });
    this.#showPurse();
    showGoal(game, isTv);
    showHold(game);
    showCheck(game, isTv);
    this.lobby.show(isTv);
    this.#controller?.show({ isTv, dice: dice.shown, roll });
    mark(byId('play'), {
      'data-round': game.seat?.round ?? null,
      'data-rolling': game.isRolling,
      'data-mode': this.#mode,
    });
    mark(byId('play'), { 'data-turn': !isTv && TURN.includes(status.button) });
    if (roll?.round === this.#unsettledRound) this.#settle(roll);
    if (game.isShooter && !this.#wasShooter && !isTv) this.surroundings.sound.play('turn');
    this.#wasShooter = game.isShooter;
  }

  /** Lays out the dice as the page finds them at a table. */
  #arrive() {
    const { table } = this.game;
    const dice = table?.history.at(-1);
    this.dice.rest(table && dice ? { round: table.round - 1, dice } : null);
    [this.#table, this.#unsettledRound, this.#dimmedRound, this.#isMoreOpen] = [table?.id ?? null, 0, 0, false];
  }

  #showPurse() {
    const { seat } = this.game;
    const entry = entryOf(this.game);
    const [balance, unit] = entry
      ? [entry.score, tournamentWords.header.score]
      : [this.game.balance, words.header.chips];
    const inPlay = seat?.on_table ?? 0;
    mark(byId('purse'), { 'data-limit': entry?.limit });
    redraw(byId('purse'), [balance, unit, inPlay], () =>
      balance === null
        ? []
        : [
            h('b', { class: balance >= 100_000 ? 'long' : balance >= 1000 && 'medium' }, chips(balance)),
            h('span', {}, unit),
            !entry && h('small', {}, ` ${say(words.header.inPlay, { n: chips(inPlay) })}`),
          ],
    );
  }

  /** Plays the result of a roll, once. @param {import('../../types.js').Roll} roll */
  #settle(roll) {
    const { isTv } = this;
    this.#unsettledRound = 0;
    const net = isTv ? Object.values(roll.results).reduce((sum, result) => sum + result.net, 0) : roll.own.net;
    if (net) this.surroundings.sound.play(net > 0 ? 'win' : 'lose');
    const spot = (/** @type {string} */ bet) => this.felt.find(bet) ?? this.#more?.find(bet);
    this.#flights?.settle(roll, this.game.scene?.players ?? [], { spot, seat: (key) => this.rail.find(key), isTv });
  }
}
