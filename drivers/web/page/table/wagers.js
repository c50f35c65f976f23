// @ts-check
/**
 * The player's betting: the selected chip, bets that are not final yet, and Undo, Repeat, Press and
 * Take down. Amounts are fitted to the table's units and limits before they are sent, and going all in
 * needs a confirmation.
 *
 * @module
 */

import { canBeCalled, isContract, listOf, nameOf, numbersOf, placeOf } from '../felt/bets.js';
import { chips, say } from '../text/format.js';
import { words } from '../text/table.js';
import { words as tournamentWords } from '../text/tournament.js';
import { entryOf } from '../tournament/entry.js';
import { later } from '../ui/later.js';
import { CHIPS } from '../ui/pieces.js';
import { isLate, plain } from './game.js';

/** @typedef {import('../felt/bets.js').Stake} Stake */
/** @typedef {import('../../types.js').RollResult} RollResult */

const FIRST_CHIP = 5;
/** A move is all in from this share of the chips. Units and commissions often leave a few over. */
const ALL_IN = 0.9;
/** The number of failed bets that are remembered. */
const MAX_UNPLACED = 16;

/** @param {Stake[]} stakes */
export const totalOf = (stakes) => stakes.reduce((sum, { amount }) => sum + amount, 0);

/** Whether the player has too few chips for any bet. @param {import('./game.js').Game} game */
export const cannotBet = ({ seat, isBroke, isRolling }) => isBroke || (!isRolling && !seat?.choices.length);

/** Fires `placed` when chips are put on the felt. Other changes fire `change` on the game. */
export class Wagers extends EventTarget {
  #chip = FIRST_CHIP;
  #isAsking = false;
  /** The exact bets and the take-downs that are not final, by name. Repeating one does nothing. @type {Set<string>} */
  #pending = new Set();
  /** Bets on their way; `target` is the stake once they are final. @type {{bet: string, target: number}[]} */
  #sent = [];
  /** This round's moves, oldest first. @type {{stakes: Stake[], done: Promise<boolean[]>}[]} */
  #moves = [];
  /** The bets that the latest deciding roll took off the table. @type {Stake[]} */
  #gone = [];
  /** The bets that Press doubles. @type {string[]} */
  #latest = [];
  /** @type {number | null} */
  #table = null;
  #round = 0;

  /** @param {import('./game.js').Game} game */
  constructor(game) {
    super();
    this.game = game;
    game.addEventListener('change', () => this.#follow());
    for (const name of ['roll', 'found'])
      game.addEventListener(name, (event) => this.#rolled(/** @type {CustomEvent} */ (event).detail));
  }

  #follow() {
    const { id, seat } = this.game;
    if (id !== this.#table) [this.#sent, this.#moves, this.#gone, this.#latest] = [[], [], [], []];
    if (seat && seat.round !== this.#round) this.#moves = [];
    [this.#table, this.#round] = [id, seat?.round ?? 0];
    // A large chip does not come back with a win or a re-buy.
    this.#chip = Math.max(this.chip, Math.min(this.#chip, FIRST_CHIP));
  }

  /** The selected chip, or the largest below it that the player can afford. */
  get chip() {
    return CHIPS.findLast((value) => value <= this.#chip && this.affords(value)) ?? 1;
  }

  set chip(value) {
    this.#chip = value;
  }

  /** @param {number} chip */
  affords(chip) {
    return !this.game.seat || chip <= this.#spendable;
  }

  /** The balance, within a tournament's score, less the chips that are on their way. */
  get #spendable() {
    const room = entryOf(this.game)?.room ?? Infinity;
    const bets = new Set(this.#sent.map(({ bet }) => bet));
    return Math.max(
      0,
      [...bets].reduce((left, bet) => left - this.sent(bet), Math.min(this.game.balance ?? 0, room)),
    );
  }

  /** @param {RollResult} roll */
  #rolled({ bets }) {
    this.#follow();
    /** @type {Map<string, number>} */
    const gone = new Map();
    for (const { bet, stake, stays } of bets) {
      // A come bet that had travelled starts in the come box again.
      const start = bet.replace(/^(come|dont_come):\d+$/, '$1');
      if (!stays) gone.set(start, Math.max(gone.get(start) ?? 0, stake));
    }
    if (gone.size) this.#gone = [...gone].map(([bet, amount]) => ({ bet, amount }));
    const winners = bets.filter(({ result, stays }) => result === 'win' && stays);
    if (winners.length) this.#latest = winners.map(({ bet }) => bet);
  }

  /** The final stake of a bet. @param {string} bet */
  up(bet) {
    return this.game.seat?.bets.find((up) => up.bet === bet)?.amount ?? 0;
  }

  /** The chips of a bet that are on their way. @param {string} bet */
  sent(bet) {
    return Math.max(0, (this.#sent.findLast((sent) => sent.bet === bet)?.target ?? 0) - this.up(bet));
  }

  /** The stake including the chips that are on their way. @param {string} bet */
  stake(bet) {
    return this.up(bet) + this.sent(bet);
  }

  /** @param {string} bet */
  choice(bet) {
    return this.game.isRolling ? undefined : this.game.seat?.choices.find((choice) => choice.bet === bet);
  }

  /** Rounds an amount up to the bet's unit and into its limits. Returns 0 if nothing fits. @param {string} bet @param {number} value */
  fit(bet, value) {
    const choice = this.choice(bet);
    if (!choice || choice.minimum_price > this.#spendable) return 0;
    const { unit, minimum, maximum } = choice;
    const sent = this.sent(bet);
    return Math.max(
      0,
      Math.min(
        Math.max(Math.ceil(value / unit) * unit, sent ? unit : minimum),
        maximum - sent,
        Math.floor(this.#spendable / unit) * unit,
      ),
    );
  }

  /** The reason why nothing can be bet on a spot. @param {string} bet */
  obstacle(bet) {
    const { seat, isRolling } = this.game;
    if (!seat) return words.status.connecting;
    if (isRolling) return words.did.rolling;
    const closed = seat.closed.find(({ bets }) => bets.includes(bet));
    const needed = closed?.cause?.code === 'insufficient_funds' && closed.cause.value;
    if (closed && !needed) return plain(closed.why, closed.cause);
    if (!seat.balance && !seat.seated) return words.status.noChips;
    if (!this.#spendable) return (seat.balance > 0 && this.#limitRule) || words.did.noChipsLeft;
    const price = Number(needed) || (this.choice(bet)?.minimum_price ?? 0);
    const values = { bet: nameOf(bet), n: chips(price), balance: chips(this.#spendable) };
    return say(price > this.#spendable ? words.did.tooFew : words.did.atLimit, values);
  }

  /** A tournament's limit in words, or an empty string. */
  get #limitRule() {
    const entry = entryOf(this.game);
    return entry ? say(tournamentWords.atLimit, { n: chips(entry.score) }) : '';
  }

  /** Bets a tournament's stake or its odds, which need no confirmation. @param {Stake} stake @param {string} [message] */
  placeAgreed(stake, message) {
    void this.#commit([stake], message);
  }

  /** Places the selected chip, or what is due of a tournament's stake, or says why that is not possible. @param {string} bet */
  place(bet) {
    const opposite = { pass: 'dont_pass', dont_pass: 'pass' }[bet];
    const due = opposite && !this.stake(opposite) && !this.sent(bet) ? entryOf(this.game)?.due : 0;
    if (due && due <= (this.choice(bet)?.maximum ?? 0)) return this.placeAgreed({ bet, amount: due });
    const amount = this.fit(bet, this.chip);
    if (!amount) return this.game.tell(this.obstacle(bet), true);
    const unit = this.choice(bet)?.unit ?? 1;
    const message = amount > this.chip && this.chip % unit ? words.did.rounded : words.did.bet;
    void this.#move([{ bet, amount }], say(message, { n: chips(amount), bet: nameOf(bet), unit }));
  }

  /** Bets exact amounts, unless the same ones are on their way. @param {Stake[]} stakes @returns {Promise<boolean>} Whether all are final. */
  async make(stakes) {
    const name = listOf(stakes);
    if (this.#pending.has(name)) return false;
    if (this.#limitRule && totalOf(stakes) > this.#spendable) {
      this.game.tell(this.#limitRule, true);
      return false;
    }
    this.#pending.add(name);
    return this.#move(stakes).finally(() => this.#pending.delete(name));
  }

  /** Asks whether to go all in on the coming roll. @param {Stake[]} stakes */
  async #confirmAllIn(stakes) {
    const { game } = this;
    const round = game.seat?.round;
    if (this.#isAsking) return false;
    this.#isAsking = true;
    const { askAllIn } = await later(() => import('./all-in.js'));
    const isWanted = game.seat?.round === round && (await askAllIn(game, stakes, this.#spendable));
    this.#isAsking = false;
    return isWanted;
  }

  /** Bets as one move, once going all in is confirmed. @param {Stake[]} stakes @param {string} [message] */
  async #move(stakes, message) {
    // The node refuses a typed amount above the balance, and says why.
    const isAllIn = totalOf(stakes) >= ALL_IN * this.#spendable && totalOf(stakes) <= this.#spendable;
    if (isAllIn && !(await this.#confirmAllIn(stakes))) return false;
    return this.#commit(stakes, message);
  }

  /** Sends a move, and sits down first if necessary. @param {Stake[]} stakes @param {string} [message] */
  async #commit(stakes, message) {
    if (message)
      this.game.confirm(this.game.node.condition.online ? message : say(words.did.unsent, { bets: listOf(stakes) }));
    const move = { stakes, done: Promise.all(stakes.map((stake) => this.#send(stake))) };
    this.#moves.push(move);
    this.#latest = stakes.map(({ bet }) => bet);
    this.dispatchEvent(new Event('placed'));
    this.game.changed();
    const done = await move.done;
    if (!done.includes(true)) this.#moves = this.#moves.filter((other) => other !== move);
    this.game.changed();
    return !done.includes(false);
  }

  /** @param {Stake} stake */
  async #send({ bet, amount }) {
    const { game } = this;
    if (!game.seat) return false;
    // The bet is for the roll that the player saw coming, even if sitting down takes longer.
    const { table, round, seated } = game.seat;
    const sent = { bet, target: this.stake(bet) + amount };
    this.#sent.push(sent);
    const unplaced = { round, bet, amount };
    const failed = (/** @type {Parameters<typeof isLate>[0]} */ cause) => {
      game.unplaced = [...game.unplaced, unplaced].slice(-MAX_UNPLACED);
      const isOver = isLate(cause) || game.seat?.round !== round;
      return isOver
        ? say(words.did.late, { bets: listOf(game.unplaced.filter((other) => other.round === round)) })
        : null;
    };
    const hasSeat = seated || (await game.sit());
    if (!hasSeat) failed(null);
    const isFinal = hasSeat && (await game.act({ type: 'bet', table, round, bet, amount }, '', failed)) !== null;
    // The player has tried again, and succeeded.
    if (isFinal) game.unplaced = game.unplaced.filter((other) => other.round !== round || other.bet !== bet);
    this.#sent = this.#sent.filter((other) => other !== sent);
    return isFinal;
  }

  /** Fits stakes to the table, and drops those that the player cannot make or afford. @param {Stake[]} stakes */
  #possible(stakes) {
    let left = this.#spendable;
    return stakes
      .map(({ bet, amount }) => ({ bet, amount: this.fit(bet, amount) }))
      .filter(({ amount }) => {
        if (!amount || amount > left) return false;
        left -= amount;
        return true;
      });
  }

  /** Bets several stakes and lists them for the player. @param {Stake[]} stakes */
  makeAll(stakes) {
    if (!stakes.length) return this.game.tell(words.did.noNumbers, true);
    void this.#move(stakes, say(words.did.bets, { bets: listOf(stakes) }));
  }

  /** The stakes of Repeat. */
  get repeatable() {
    return this.#possible(this.#gone.filter(({ bet }) => !this.stake(bet)));
  }

  /** The stakes of Press. */
  get pressable() {
    return this.#possible(this.#latest.map((bet) => ({ bet, amount: this.stake(bet) })).filter(({ amount }) => amount));
  }

  /** The selected chip on each number that is neither the point nor placed yet. @param {number[]} [numbers] */
  across(numbers = numbersOf(this.game.rules)) {
    const bets = numbers.filter((number) => number !== this.game.seat?.point).map((number) => `place:${number}`);
    return this.#possible(bets.filter((bet) => !this.stake(bet)).map((bet) => ({ bet, amount: this.chip })));
  }

  /** The stakes of Undo. */
  get undoable() {
    return (!this.game.isRolling && this.#moves.at(-1)?.stakes) || [];
  }

  /** Takes the latest move back, once it is final. */
  async undo() {
    const move = this.#moves.pop();
    if (!move) return;
    const round = this.game.seat?.round;
    this.game.changed();
    const done = await move.done;
    // After a roll, the chips on that spot may belong to another bet.
    if (this.game.seat?.round !== round) return this.game.tell(words.controls.noUndo, true);
    await this.#takeDown(move.stakes.filter((_, index) => done[index]));
  }

  /** The bets that can come down, odds first. Side bets are left out: most stay once a roll has counted. */
  get removable() {
    const { seat, rules, isRolling } = this.game;
    if (!seat || isRolling) return [];
    const free = seat.bets.filter(
      ({ bet }) => !isContract(bet, seat.point, rules) && (placeOf(bet)?.[0] !== 'hand' || this.#isNew(bet)),
    );
    return free.sort((a, b) => Number(b.bet.startsWith('odds:')) - Number(a.bet.startsWith('odds:')));
  }

  /** @param {string} bet */
  #isNew(bet) {
    return this.#moves.some(({ stakes }) => stakes.some((stake) => stake.bet === bet));
  }

  /** Takes whole bets down, or says why that is not possible. @param {string[]} bets */
  async down(...bets) {
    const { seat, rules } = this.game;
    const bet = bets[0] ?? '';
    if (!this.up(bet)) return this.game.tell(say(words.did.notUp, { bet: nameOf(bet) }), true);
    if (isContract(bet, seat?.point ?? null, rules))
      return this.game.tell(say(words.did.contract, { bet: nameOf(bet) }), true);
    this.#moves = this.#moves.filter(({ stakes }) => !stakes.some((stake) => bets.includes(stake.bet)));
    const fresh = bets.filter((bet) => !this.#pending.has(bet));
    for (const bet of fresh) this.#pending.add(bet);
    await this.#takeDown(fresh.map((bet) => ({ bet, amount: this.up(bet) })));
    for (const bet of fresh) this.#pending.delete(bet);
  }

  /** @param {Stake[]} stakes */
  async #takeDown(stakes) {
    const { game } = this;
    if (!game.seat || !stakes.length) return;
    const { table, round } = game.seat;
    const played = await Promise.all(
      stakes.map(({ bet, amount }) =>
        game.act({ type: 'take_down', table, round, bet, ...(amount < this.up(bet) && { amount }) }),
      ),
    );
    if (!played.includes(null)) game.confirm(say(words.did.down, { bets: listOf(stakes) }));
  }

  /** The bets that can be turned on and off. */
  get switchable() {
    return (this.game.seat?.bets ?? []).filter(({ bet }) => canBeCalled(bet));
  }

  /** Whether there are such bets, and none of them works on the next roll. */
  get areOff() {
    return this.switchable.length > 0 && !this.switchable.some(({ working }) => working);
  }

  /** Turns all switchable bets off, or on if they are off. */
  async turnAll() {
    const { game, switchable, areOff: on } = this;
    if (!game.seat || game.doing.has('set_working')) return;
    if (game.isRolling || !switchable.length)
      return game.tell(game.isRolling ? words.status.rolling : words.controls.noOff);
    const { table, round } = game.seat;
    const played = await Promise.all(
      switchable.map(({ bet }) => game.act({ type: 'set_working', table, round, bet, on })),
    );
    if (!played.includes(null))
      game.tell(say(on ? words.did.allOn : words.did.allOff, { n: chips(totalOf(switchable)) }));
  }

  /** Turns a bet on or off. @param {string} bet @param {boolean} on */
  async turn(bet, on) {
    if (!this.game.seat) return;
    const { table, round } = this.game.seat;
    await this.game.act(
      { type: 'set_working', table, round, bet, on },
      say(on ? words.did.on : words.did.off, { bet: nameOf(bet) }),
    );
  }
}
