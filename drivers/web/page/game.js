// @ts-check
/**
 * What the page knows: the newest answers of its node, and what the player has sent that is not final.
 * It draws nothing.
 *
 * @module
 */

import { Refused } from './node.js';
import { nameOf } from './bets.js';
import { learn } from './names.js';
import { chips, say, text } from './text.js';

/** @typedef {import('./node.js').PageNode} PageNode */
/** @typedef {import('../types.js').Operation} Operation */
/** @typedef {import('../types.js').Played} Played */
/** @typedef {import('../types.js').PlayerView} PlayerView */
/** @typedef {import('../types.js').TableView} TableView */
/** @typedef {import('../types.js').TableSummary} TableSummary */
/** @typedef {import('../types.js').OddsView} OddsView */
/** @typedef {import('../types.js').RollResult} RollResult */
/** @typedef {{bet: string, amount: number | string, round: number, done: Promise<boolean>}} Made */

/** The pause between two readings. Blocks may come faster than people look. */
const PAUSE_MS = 200;
/** A connection may be made anew without anybody being told. */
const OFFLINE_MS = 1500;
/** How often the list of tables is read while no table is shown. */
const LIST_MS = 2000;

/** @param {unknown} error */
export const reason = (error) => (error instanceof Error ? error.message : String(error));

/** The bets that came down between two views without being decided. @param {PlayerView} before @param {PlayerView} now */
function undecided(before, now) {
  const roll = now.round === before.round ? null : now.last_roll;
  // A roll that the page has not seen may have decided them.
  if (now.round !== before.round && roll?.round !== before.round) return [];
  const decided = (roll?.bets ?? []).filter(({ stays }) => !stays);
  const known = new Set([...[...now.bets, ...decided].map(({ bet }) => bet), ...(roll?.moved ?? []).map(({ from }) => from)]);
  return before.bets.filter(({ bet }) => !known.has(bet));
}

/**
 * Its events:
 * * `change`: something may look different.
 * * `roll`: a `CustomEvent` with the {@link RollResult} of a roll that has just been settled.
 * * `tell`: a `CustomEvent` with `{words, isBad}`, to be shown for a moment.
 */
export class Game extends EventTarget {
  /** @type {TableView | null} */
  table = null;
  /** @type {PlayerView | null} */
  seat = null;
  /** @type {TableSummary[] | null} */
  tables = null;
  /** @type {Map<string, OddsView>} */
  odds = new Map();
  /** The player's chips that are on no table. @type {number | null} */
  balance = null;
  /** What bets pay, as far as they were open once: the rules of a table never change. @type {Map<string, string>} */
  pays = new Map();
  /** The dice that were thrown but not paid yet. @type {[number, number] | null} */
  thrown = null;
  /** When `seat` was read, by the clock of the page. */
  readAt = 0;
  /** When the newest block became final here, by the clock of the page. */
  movedAt = performance.now();
  /** Operations on their way. @type {Set<string>} */
  doing = new Set();

  /** @type {number | null} */
  #id = null;
  /** Who waits for the next reading. @type {((done: void) => void)[]} */
  #readers = [];
  #onlineAt = performance.now();
  #isReading = false;
  #begunAt = -Infinity;
  #isComputing = false;
  /** The bet whose odds are wanted next. */
  #wanted = '';
  #listedAt = -Infinity;
  #seenRound = -1;
  #thrownRound = 0;
  /** Bets on their way: `target` is what will be up once they are final. @type {{bet: string, target: number}[]} */
  #sent = [];
  /** @type {Made[]} */
  #made = [];
  /** What the last rolls took from the table. @type {{bet: string, amount: number}[]} */
  #gone = [];

  /** @param {PageNode} node */
  constructor(node) {
    super();
    this.node = node;
    node.addEventListener('change', () => void this.refresh());
    node.addEventListener('event', (event) => this.#happened(/** @type {CustomEvent} */ (event).detail));
  }

  get id() {
    return this.#id;
  }

  /** Whether the connection has been missing for longer than a moment. */
  get isOffline() {
    if (this.node.condition.online) this.#onlineAt = performance.now();
    return performance.now() - this.#onlineAt > OFFLINE_MS;
  }

  /** Goes to a table, or with `null` to the list. @param {number | null} id */
  async visit(id) {
    if (id === this.#id && this.table) return;
    this.#id = id;
    [this.table, this.seat, this.thrown] = [null, null, null];
    [this.#seenRound, this.#sent, this.#made, this.#gone] = [-1, [], [], []];
    this.odds.clear();
    this.pays.clear();
    this.#listedAt = -Infinity;
    this.node.follow(id);
    await this.refresh();
  }

  /** Reads everything again, and resolves when what is newer than this call is here. @returns {Promise<void>} */
  refresh() {
    const read = new Promise((/** @type {(done: void) => void} */ resolve) => this.#readers.push(resolve));
    if (!this.#isReading) void this.#readOn();
    return read;
  }

  /** Reads as long as somebody waits for it, but leaves the page time for everything else. */
  async #readOn() {
    this.#isReading = true;
    while (this.#readers.length) {
      const pause = this.#begunAt + PAUSE_MS - performance.now();
      if (pause > 0) await new Promise((resolve) => setTimeout(resolve, pause));
      this.#begunAt = performance.now();
      const readers = this.#readers.splice(0);
      try {
        await this.#read();
      } catch (error) {
        this.#unreadable(error);
      }
      this.#changed();
      for (const resolve of readers) resolve();
    }
    this.#isReading = false;
  }

  #changed() {
    this.dispatchEvent(new Event('change'));
  }

  async #read() {
    const id = this.#id;
    if (id === null) {
      if (performance.now() - this.#listedAt < LIST_MS) return;
      this.#listedAt = performance.now();
      const [tables, account] = await Promise.all([this.node.tables(), this.node.account(this.node.key.peer)]);
      if (this.#id !== null) return;
      this.tables = tables;
      this.balance = account.balance;
      return;
    }
    const [table, seat] = await Promise.all([this.node.table(id), this.node.seat(id)]);
    if (id !== this.#id) return;
    if (this.seat) this.#tellChanges(this.seat, seat);
    [this.table, this.seat, this.readAt, this.balance] = [table, seat, performance.now(), seat.balance];
    for (const choice of seat.choices) this.pays.set(choice.bet, choice.pays);
    if (seat.round !== this.#thrownRound) this.thrown = null;
    this.#made = this.#made.filter((made) => made.round === seat.round);
    this.#notice(seat);
    const authors = this.node.chat(id).map((line) => line.from);
    void this.#learnNames([table.owner, ...table.seats.map(({ player }) => player), ...authors]);
  }

  /** Fetches names in the background, so that they do not delay the table. @param {string[]} keys */
  async #learnNames(keys) {
    if (await learn([...new Set(keys)], (key) => this.node.nameOf(key))) this.#changed();
  }

  /** @param {unknown} error */
  #unreadable(error) {
    if (error instanceof Refused && error.code === 'not_found' && this.#id !== null) {
      this.#tell(text.lobby.closed, true);
      this.#id = null;
      [this.table, this.seat] = [null, null];
      this.node.follow(null);
      void this.refresh();
    }
    // Anything else passes: `condition` says what the node waits for, and it tells when it has changed.
  }

  /** Announces the steps that a hosted table took for this player. @param {PlayerView} before @param {PlayerView} now */
  #tellChanges(before, now) {
    const { hosting, player } = now;
    if (!hosting || this.doing.has('stand') || this.doing.has('take_down')) return;
    const isRemoved = hosting.removed.includes(player);
    const isAbsent = before.away && !now.seated && !hosting.closing && !isRemoved;
    const returned = undecided(before, now).filter((up) => isAbsent || isRemoved || hosting.closing || !up.working);
    const bets = returned.map(({ bet, amount }) => `${nameOf(bet)} ${chips(amount)}`).join(', ');
    const sentences = [
      now.away && !before.away && text.waits.away,
      isAbsent && text.did.unseated,
      isRemoved && !before.hosting?.removed.includes(player) && text.waits.removed,
      hosting.muted.includes(player) && !before.hosting?.muted.includes(player) && text.did.muted,
      bets && say(text.did.returned, { bets }),
    ].filter(Boolean);
    if (sentences.length) this.#tell(sentences.join(' '), true);
  }

  /** Tells of a roll that has been settled since the last look. @param {PlayerView} seat */
  #notice(seat) {
    const last = seat.last_roll;
    const isFirst = this.#seenRound < 0;
    if (!last || last.round === this.#seenRound) {
      if (isFirst) this.#seenRound = 0;
      return;
    }
    this.#seenRound = last.round;
    const gone = last.bets.filter((bet) => !bet.stays).map(({ bet, stake }) => ({ bet, amount: stake }));
    if (gone.length) this.#gone = gone;
    this.dispatchEvent(new CustomEvent(isFirst ? 'found' : 'roll', { detail: last }));
  }

  /**
   * Has the odds of a bet computed, which takes a moment: so one bet after the other, and while others
   * are asked for only the newest.
   *
   * @param {string} bet
   */
  async look(bet) {
    this.#wanted = bet;
    if (this.#isComputing) return;
    this.#isComputing = true;
    while (this.#wanted) {
      const next = this.#wanted;
      this.#wanted = '';
      if (this.#id === null || this.odds.has(next)) continue;
      // What the player has just done is drawn first.
      await new Promise((resolve) => setTimeout(resolve));
      await this.#readOdds(this.#id, next);
    }
    this.#isComputing = false;
  }

  /** @param {number} id @param {string} bet */
  async #readOdds(id, bet) {
    try {
      const odds = (await this.node.odds(id, bet)).find((one) => one.bet === bet);
      if (id !== this.#id || !odds) return;
      this.odds.set(bet, odds);
      this.#changed();
    } catch {
      // The felt works without them, and asks again when the player comes back to the bet.
    }
  }

  /** @param {{type: string, table?: number, round?: number, dice?: [number, number]}} event */
  #happened({ type, table, round, dice }) {
    if (type === 'finalized') this.movedAt = performance.now();
    if (type !== 'rolled' || table !== this.#id || !round || round !== this.seat?.round || !dice) return;
    this.thrown = dice;
    this.#thrownRound = round;
    this.#changed();
    void this.refresh();
  }

  /** @param {string} words @param {boolean} [isBad] */
  #tell(words, isBad = false) {
    this.dispatchEvent(new CustomEvent('tell', { detail: { words, isBad } }));
  }

  /**
   * Sends an operation and waits until it is final. Says why if that fails.
   *
   * @param {Operation} operation
   * @param {string} [done] What to say when it is final.
   * @returns {Promise<Played | null>} `null` if it failed.
   */
  async act(operation, done = '') {
    this.doing.add(operation.type);
    this.#changed();
    try {
      const played = await this.node.submit(operation).outcome;
      if (played.state === 'failed') throw new Refused('failed', played.reason ?? '');
      await this.refresh();
      if (done) this.#tell(say(done, { n: played.table ?? '' }));
      return played;
    } catch (error) {
      const what = text.doing[operation.type] ?? operation.type;
      this.#tell(say(text.did.failed, { what, why: reason(error) }), true);
      return null;
    } finally {
      this.doing.delete(operation.type);
      this.#changed();
    }
  }

  /** The chips of a bet that are on their way. @param {string} bet */
  sent(bet) {
    const target = this.#sent.findLast((sent) => sent.bet === bet)?.target ?? 0;
    return Math.max(0, target - this.up(bet));
  }

  /** The final stake of a bet. @param {string} bet */
  up(bet) {
    return this.seat?.bets.find((up) => up.bet === bet)?.amount ?? 0;
  }

  /** Takes a seat, if the player has none or is away. @returns {Promise<boolean>} */
  async sit() {
    if (!this.seat || (this.seat.seated && !this.seat.away)) return Boolean(this.seat);
    const done = await this.act({ type: 'sit', table: this.seat.table }, this.seat.away ? text.did.back : text.did.sit);
    return done !== null;
  }

  /** Says why a bet cannot be made. @param {string} bet */
  explain(bet) {
    const closed = this.seat?.closed.find(({ bets }) => bets.includes(bet));
    if (closed) this.#tell(say(text.did.failed, { what: nameOf(bet), why: closed.why }), true);
  }

  /**
   * Bets, and takes a seat first if that is missing.
   *
   * @param {string} bet
   * @param {number | string} amount A text is read by the node.
   */
  async bet(bet, amount) {
    // A bet brings back a player who is away.
    if (!(this.seat?.seated || (await this.sit())) || !this.seat) return;
    const { table, round } = this.seat;
    const size = Number(amount) || 0;
    const sent = { bet, target: this.up(bet) + this.sent(bet) + size };
    this.#sent.push(sent);
    const operation = /** @type {const} */ ({ type: 'bet', table, round, bet, amount });
    this.#tell(say(text.did.bet, { n: typeof amount === 'number' ? chips(amount) : amount, bet: nameOf(bet) }));
    const done = this.act(operation, say(text.did.betFinal, { n: typeof amount === 'number' ? chips(amount) : amount, bet: nameOf(bet) }))
      .then((played) => played !== null);
    const made = { bet, amount, round, done };
    this.#made.push(made);
    const isFinal = await done;
    this.#sent = this.#sent.filter((other) => other !== sent);
    if (!isFinal) this.#made = this.#made.filter((other) => other !== made);
    this.#changed();
  }

  /** The newest bet of this round, which can still be undone. */
  get undoable() {
    return this.seat?.rolling ? undefined : this.#made.at(-1);
  }

  /** Takes the newest bet back, once it is final. */
  async undo() {
    const last = this.undoable;
    if (!last || !this.seat) return;
    this.#made.pop();
    this.#changed();
    if (await last.done) await this.down(last.bet, last.amount);
  }

  /** @param {string} bet @param {number | string} [amount] The whole bet if missing. */
  async down(bet, amount) {
    if (!this.seat) return;
    const { table, round } = this.seat;
    const part = amount === undefined || Number(amount) >= this.up(bet) ? {} : { amount };
    await this.act({ type: 'take_down', table, round, bet, ...part }, say(text.did.down, { bet: nameOf(bet) }));
  }

  /** What the last rolls took from the table and could be bet again. */
  get again() {
    const choices = this.seat?.choices ?? [];
    return this.#gone.filter((gone) =>
      choices.some(({ bet, minimum, maximum }) => bet === gone.bet && minimum <= gone.amount && gone.amount <= maximum),
    );
  }

  async repeat() {
    const bets = this.again;
    this.#gone = [];
    await Promise.all(bets.map(({ bet, amount }) => this.bet(bet, amount)));
  }
}
