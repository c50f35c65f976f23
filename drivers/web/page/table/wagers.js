// @ts-check
/**
 * The player's betting: the selected chip, bets that are not final yet, and Undo, Repeat, Press and
 * Take down. Amounts are fitted to the table's units and limits before they are sent, and going all in
 * needs a confirmation.
 *
 * @module
 */

import { listOf, nameOf, numbersOf } from '../felt/bets.js';
import { chips, say } from '../text/format.js';
import { words } from '../text/table.js';
import { words as tournamentWords } from '../text/tournament.js';
import { entryOf } from '../tournament/entry.js';
import { later } from '../ui/later.js';
import { CHIPS } from '../ui/pieces.js';
import { isLate, plain } from './game.js';

/** @typedef {import('../felt/bets.js').Stake} Stake */
/** @typedef {import('../../types.js').RollResult} RollResult */
/** @typedef {import('../../types.js').PlayerView['bets'][number]} Standing */
/** @typedef {{label: string, undo: () => Promise<unknown>}} Move */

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
  /** This round's moves, oldest first. @type {Move[]} */
  #moves = [];
  /** The latest Undo, for which the next one waits. @type {Promise<unknown>} */
  #undoing = Promise.resolve();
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

  /** Sends bets, and sits down first if necessary. @param {Stake[]} stakes @param {string} [message] */
  #commit(stakes, message) {
    if (message)
      this.game.confirm(this.game.node.condition.online ? message : say(words.did.unsent, { bets: listOf(stakes) }));
    this.#latest = stakes.map(({ bet }) => bet);
    const sending = stakes.map((stake) => this.#send(stake));
    this.dispatchEvent(new Event('placed'));
    return this.#record(listOf(stakes), stakes, sending, (done) => this.#takeDown(done));
  }

  /**
   * Keeps a move for Undo, unless all of it fails. Returns whether all of it is final.
   *
   * @template T
   * @param {string} label
   * @param {T[]} parts
   * @param {Promise<unknown>[]} sending Whether each part has become final.
   * @param {(done: T[]) => Promise<unknown>} reverse
   */
  async #record(label, parts, sending, reverse) {
    const { game } = this;
    const round = this.#round;
    const outcome = Promise.all(sending).then((areFinal) => parts.filter((_, index) => areFinal[index]));
    const undo = async () => {
      const done = await outcome;
      // After a roll, the chips on a spot may belong to another bet.
      return game.seat?.round === round ? reverse(done) : game.tell(words.controls.noUndo, true);
    };
    this.#moves.push({ label, undo });
    game.changed();
    const { length } = await outcome;
    if (!length) this.#moves = this.#moves.filter((move) => move.undo !== undo);
    game.changed();
    return length === parts.length;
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

  /** The move that Undo reverses, in words, or an empty string. */
  get undoable() {
    return (!this.game.isRolling && this.#moves.at(-1)?.label) || '';
  }

  /** Reverses the latest move, once it is final. */
  undo() {
    const move = this.#moves.pop();
    this.#undoing = this.#undoing.then(move?.undo);
    this.game.changed();
  }

  /** The bets that can come down, odds first. */
  get removable() {
    const { scene, isRolling } = this.game;
    if (!scene || isRolling) return [];
    const free = scene.seat.bets.filter(({ bet }) => !scene.contracts.includes(bet));
    return free.sort((a, b) => Number(b.bet.startsWith('odds:')) - Number(a.bet.startsWith('odds:')));
  }

  /** Takes whole bets down, or says why that is not possible. @param {string[]} bets */
  async down(...bets) {
    const { seat, scene } = this.game;
    const bet = bets[0] ?? '';
    if (!this.up(bet)) return this.game.tell(say(words.did.notUp, { bet: nameOf(bet) }), true);
    if (scene?.contracts.includes(bet)) return this.game.tell(say(words.did.contract, { bet: nameOf(bet) }), true);
    const fresh = bets.filter((bet) => !this.#pending.has(bet));
    if (!seat || !fresh.length) return;
    for (const bet of fresh) this.#pending.add(bet);
    const stakes = fresh.map((bet) => ({ bet, amount: this.up(bet) }));
    // Odds come down with their bet.
    const restore = (/** @type {Stake[]} */ done) =>
      this.#putBack(seat.bets.filter((up) => done.some(({ bet }) => up.bet === bet || up.bet === `odds:${bet}`)));
    const label = say(words.controls.tookDown, { bets: listOf(stakes) });
    if (await this.#record(label, stakes, stakes.map(this.#remove), restore))
      this.game.confirm(say(words.did.down, { bets: listOf(stakes) }));
    for (const bet of fresh) this.#pending.delete(bet);
  }

  /** Sends an operation on a bet, for the coming roll. @param {{type: 'take_down', bet: string, amount?: number} | {type: 'set_working', bet: string, on: boolean}} operation */
  async #act(operation) {
    const { seat, node } = this.game;
    if (!node.condition.online) this.game.tell(words.did.notYet);
    return seat && this.game.act({ ...operation, table: seat.table, round: seat.round });
  }

  #remove = (/** @type {Stake} */ { bet, amount }) =>
    this.#act({ type: 'take_down', bet, ...(amount < this.up(bet) && { amount }) });

  /** @param {Stake[]} stakes */
  async #takeDown(stakes) {
    const played = await Promise.all(stakes.map(this.#remove));
    if (played.length && !played.includes(null)) this.game.confirm(say(words.did.down, { bets: listOf(stakes) }));
  }

  /** Makes bets again, on or off as they were. @param {Standing[]} bets */
  async #putBack(bets) {
    const { game } = this;
    const round = this.#round;
    const put = async (/** @type {Standing} */ { bet, amount, working }) => {
      // Such as Don't pass during a point.
      if (this.#round !== round || !this.choice(bet) || !(await this.#send({ bet, amount }))) return false;
      if (game.seat?.bets.some((up) => up.bet === bet && up.working !== working))
        await this.#act({ type: 'set_working', bet, on: working });
      return true;
    };
    /** @type {Stake[]} */
    const failed = [];
    // Odds need their bet first.
    for (const areOdds of [false, true]) {
      const group = bets.filter(({ bet }) => bet.startsWith('odds:') === areOdds);
      await Promise.all(group.map(async (up) => (await put(up)) || failed.push(up)));
    }
    if (failed.length) game.tell(say(words.did.notBack, { bets: listOf(failed) }), true);
    else if (bets.length) game.confirm(say(words.did.back, { bets: listOf(bets) }));
  }

  /** The bets that can be turned on and off. */
  get switchable() {
    return (this.game.seat?.bets ?? []).filter(({ bet }) => this.game.scene?.callable.includes(bet));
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
    if (await this.#switch(switchable, on, on ? words.controls.on : words.controls.off))
      game.tell(say(on ? words.did.allOn : words.did.allOff, { n: chips(totalOf(switchable)) }));
  }

  /** Turns a bet on or off. @param {string} bet @param {boolean} on */
  async turn(bet, on) {
    const bets = this.switchable.filter((up) => up.bet === bet);
    const values = { bet: nameOf(bet) };
    if (
      bets.length &&
      (await this.#switch(bets, on, say(on ? words.controls.turnedOn : words.controls.turnedOff, values)))
    )
      this.game.tell(say(on ? words.did.on : words.did.off, values));
  }

  /** Turns bets on or off, as one move. @param {Standing[]} bets @param {boolean} on @param {string} label */
  #switch(bets, on, label) {
    const call = (/** @type {Standing[]} */ bets, /** @type {boolean} */ on) =>
      bets.map(({ bet }) => this.#act({ type: 'set_working', bet, on }));
    return this.#record(label, bets, call(bets, on), async (done) => {
      const changed = done.filter(({ working }) => working !== on);
      const played = await Promise.all(call(changed, !on));
      if (played.length && !played.includes(null))
        this.game.tell(say(on ? words.did.allOff : words.did.allOn, { n: chips(totalOf(changed)) }));
    });
  }
}
