// @ts-check
/**
 * The night at the page's table: its proved record, and the terms that the host's program adds, such as the goal.
 *
 * The terms are requested when something suggests a change, and polled only after a tournament, because a closed table has
 * no chat. Until then, the host's program announces changes there. Those notices also stand in for the terms on a page
 * that cannot request them, such as an older browser at a gateway.
 *
 * @module
 */

import { hasCode, sleep } from '../node/server.js';
import { STALL_MS } from '../node/stall.js';
import { leadOf } from '../text/format.js';
import { words } from '../text/night.js';
import { BREAK, progressOf, readLine } from './rules.js';

/** @typedef {import('../../types.js').NightTerms} NightTerms */
/** @typedef {import('./record.js').NightRecord} NightRecord */

/** The delays before the retries of a request. The host's program learns of a block a moment after the page. */
const RETRIES_MS = [300, 700, 1000, 2000, 4000];
/** The time for which a host that has announced its stop may still respond. */
const STOPPING_MS = 3000;
/** The time within which the host announces a roll's scores. */
const NOTICE_MS = 3500;
/** The wait for a roll after which somebody may be offline. */
const SLOW_ROLL_MS = 8000;
/** The interval between requests for who wants a rematch, and the time after which they stop. */
const [REMATCH_POLL_MS, REMATCH_WAIT_MS] = [2000, 10 * 60_000];

/** Fires `change` when it has changed the record. */
export class NightState extends EventTarget {
  #game;
  /** @type {NightRecord | null} */
  #record = null;
  /** @type {NightTerms | null} */
  #terms = null;
  /** The terms in the notices, and the record for which they were read. @type {{record: NightRecord, terms: Partial<NightTerms> | null} | null} */
  #announced = null;
  /** The circumstances of the latest request. */
  #occasion = '';
  #requests = 0;
  /** The latest response, as JSON. A poll without news must not redraw the closing screen. */
  #response = '';
  #firstRound = 1;
  /** Whether the player has asked for a break since the host's last message about breaks. */
  #hasAsked = false;
  /** Runs while the scores in the notices may lack the latest roll. */
  #scoring = 0;
  #polls = 0;

  /** @param {import('../table/game.js').Game} game */
  constructor(game) {
    super();
    this.#game = game;
    game.addEventListener('change', () => this.#review());
    game.node.addEventListener('change', () => this.#review());
    game.addEventListener('dice', () => {
      if (!game.node.condition.online) return;
      this.#clearStop();
      // The host's program may have been slower to start than the retries allow.
      if (!this.#terms || this.tournament) void this.refresh();
      if (this.tournament?.next_roll === null) this.#awaitNotice();
    });
    game.node.addEventListener('event', (event) => {
      const { type, from, text } = /** @type {CustomEvent} */ (event).detail;
      if (type !== 'said') return;
      if (from === game.node.key.peer) this.#hasAsked ||= text.trim().toLowerCase() === BREAK;
      if (from !== this.record?.host) return;
      const line = readLine(text, true);
      if (line.terms?.breaks_off !== undefined) this.#hearOfBreaks(line.terms.breaks_off);
      else if (line.is_signal) this.#hear(line);
    });
  }

  /** The record of the night at the page's table, if there is one. */
  get record() {
    return this.recordOf(this.#game.id);
  }

  /** The record of the night at a table, which may have closed. @param {number | null} table */
  recordOf(table) {
    return this.#record?.night.table === table ? this.#record : null;
  }

  /** The record of the latest night if it has closed, and the page is at no other table. */
  get closed() {
    return this.#game.id === null && !this.#record?.night.is_open ? this.#record : null;
  }

  /** `null` until they are known, and with an older host. */
  get terms() {
    const record = this.record ?? this.closed;
    const terms = record && (this.#terms ?? this.#announcedFor(record));
    // A host that signs records also takes requests for a rematch, and leaves out an empty list.
    return terms && record.report ? { rematch: [], ...terms, tournament: record.tournament } : terms;
  }

  /** The terms and scores, if the night is a tournament. */
  get tournament() {
    return this.record?.tournament ?? null;
  }

  /** The course of the tournament, once the page has verified its rolls. */
  get story() {
    return this.record?.story ?? null;
  }

  /** Whether the night is a tournament whose scores include the table's latest roll. */
  get isScored() {
    const { tournament } = this;
    if (!tournament) return false;
    if (!progressOf(tournament).left) return true;
    return tournament.next_roll === null ? !this.#scoring : tournament.next_roll >= (this.#game.seat?.round ?? 0);
  }

  /** The tournament's players by place, with their names. */
  get ranked() {
    const { tournament } = this;
    return tournament ? progressOf(tournament).standings.map((row) => ({ ...row, ...this.personOf(row.key) })) : [];
  }

  /** The player with a key or, as in a notice, its first digits. @param {string} digits */
  personOf(digits) {
    const players = [...(this.record?.night.overall.players ?? []), ...(this.#game.scene?.players ?? [])];
    return this.#game.node.company.person(players.find(({ key }) => key.startsWith(digits))?.key ?? digits);
  }

  /** Whether another player has lost their connection to the host. @param {string} key */
  isOffline(key) {
    return key !== this.#game.node.key.peer && Boolean(this.terms?.offline?.some((prefix) => key.startsWith(prefix)));
  }

  /** The first round of the night, as far as it is known. */
  get firstRound() {
    return Math.max(this.terms?.first_round ?? 1, this.record?.log.first ?? 1);
  }

  /** The number of rolls before the last hand, or `null` without a goal. */
  get rollsLeft() {
    const [goal, table] = [this.terms?.goal, this.#game.table];
    return goal && table ? Math.max(0, goal.last_round + 1 - table.round) : null;
  }

  /** The break or rest for which the table is paused. */
  get hold() {
    return (this.#game.seat?.hosting?.paused && this.terms?.hold) || null;
  }

  /** Whether the table is paused until the host starts the night. */
  get isInLobby() {
    return Boolean(this.#game.seat?.hosting?.paused && this.terms?.lobby && !this.hold);
  }

  /** Whether the host has turned breaks off. */
  get breaksOff() {
    const { record } = this;
    if (!record || this.#terms) return Boolean(this.terms?.breaks_off);
    return Boolean(this.#noticesOf(record).findLast((terms) => 'breaks_off' in terms)?.breaks_off);
  }

  /** Whether play has ceased because the host has stopped. With other validators, it may go on. */
  get isStopped() {
    const { node, scene } = this.#game;
    return Boolean(this.record?.stoppedAt && (!node.condition.online || scene?.stall));
  }

  /** Starts with a stored record, which may be of an earlier night. @param {NightRecord | null} record */
  restore(record) {
    this.#record = record;
  }

  /** Notes that the record is current, and may have changed. @param {NightRecord} record */
  follow(record) {
    if (record !== this.#record) [this.#record, this.#terms, this.#response] = [record, null, ''];
    if (!this.#terms) record.updateContest(this.#announcedFor(record) ?? {});
    this.#review();
  }

  /** Requests the terms. After a failure, the known ones stay. */
  async refresh() {
    const [record, number] = [this.#record, ++this.#requests];
    if (!record) return;
    for (const delay of [0, ...RETRIES_MS]) {
      if (delay) await sleep(delay);
      if (number !== this.#requests) return;
      const askedAt = Date.now();
      try {
        const terms = await this.#game.node.nightTerms(record.host);
        if (number !== this.#requests || record !== this.#record) return;
        if (record.stoppedAt && askedAt > record.stoppedAt + STOPPING_MS) this.#clearStop();
        if (terms?.started_ms !== record.night.started_ms) continue;
        if (record.night.is_open || JSON.stringify(terms) !== this.#response) this.#adopt(record, terms);
        const isBehind = terms.tournament?.next_roll && !record.report && this.tournament && !this.isScored;
        if (record.night.is_open ? !isBehind : terms.closed) return;
      } catch (error) {
        // After a key rotation, the page is unauthorized until it has the new key.
        const isTemporary = hasCode(error, 'busy', 'unreachable', 'timed_out', 'unauthorized');
        if (!isTemporary || !this.#game.node.condition.online) return;
      }
    }
  }

  /** Tells the host that the player wants another tournament. `terms.rematch` shows that it has arrived. */
  async askForRematch() {
    if (!this.#record) throw new Error('there is no night');
    await this.#game.node.askForRematch(this.#record.host);
    void this.#pollForRematch();
  }

  /** Asks who is offline if the roll for which the player is ready does not come. @param {number} round */
  expectRoll(round) {
    setTimeout(() => this.#game.seat?.round === round && this.terms?.offline && void this.refresh(), SLOW_ROLL_MS);
  }

  /** Polls, once the host's program has responded about the closed table. A request may take longer than the interval. */
  async #pollForRematch() {
    const [record, number, until] = [this.#record, ++this.#polls, performance.now() + REMATCH_WAIT_MS];
    for (;;) {
      await sleep(REMATCH_POLL_MS);
      if (number !== this.#polls || record !== this.#record || !this.#occasion || performance.now() > until) return;
      if (document.hidden || !this.#response) continue;
      await this.refresh();
    }
  }

  #awaitNotice() {
    clearTimeout(this.#scoring);
    this.#scoring = window.setTimeout(() => {
      this.#scoring = 0;
      this.#changed();
    }, NOTICE_MS);
  }

  #review() {
    const { id, node, seat, scene } = this.#game;
    const night = this.#record?.night;
    const isFollowed = night && node.condition.online && (id === night.table || (id === null && !night.is_open));
    // A night without a lobby does not announce who is back.
    const offline = this.terms?.offline?.length
      ? [seat?.round, scene?.players.filter(({ key }) => this.isOffline(key))]
      : [];
    const occasion = isFollowed
      ? JSON.stringify([night.started_ms, night.is_open, Boolean(seat?.hosting?.paused), offline])
      : '';
    if (occasion !== this.#occasion) {
      this.#occasion = occasion;
      if (occasion) void this.refresh();
      if (occasion && !night?.is_open && this.#record?.tournament) void this.#pollForRematch();
    }
    if (this.firstRound === this.#firstRound) return;
    this.#firstRound = this.firstRound;
    void this.#game.refresh();
  }

  /** Reads the table's chat, because a notice can arrive before the record is proved. @param {NightRecord} record */
  #announcedFor(record) {
    if (this.#announced?.record !== record) {
      const parts = this.#noticesOf(record).filter((terms) => !('breaks_off' in terms));
      this.#announced = { record, terms: parts.length ? Object.assign({}, ...parts) : null };
    }
    return this.#announced.terms;
  }

  /** The terms in the host's chat lines of this night, which the page has dated by its own clock. @param {NightRecord} record */
  #noticesOf({ host, night }) {
    const { node } = this.#game;
    const lead = leadOf(node.condition);
    // The lead has shrunk by a ninth of the block time since then, and is too small by the latest block's age.
    const shrunk = Math.max(node.condition.time_ms - night.started_ms, 0) / 9;
    const since = night.started_ms - (lead && lead + shrunk + STALL_MS);
    const lines = node.chat(night.table).filter((line) => line.from === host && line.at_ms >= since);
    return lines.flatMap(({ text }) => readLine(text, true).terms ?? []);
  }

  /** @param {ReturnType<typeof readLine>} notice */
  #hear({ is_stop: isStop, terms }) {
    if (isStop && this.record) {
      this.record.stoppedAt = Date.now();
      this.#changed();
    } else {
      const record = this.record;
      if (record && terms) {
        this.#announced = { record, terms: { ...this.#announcedFor(record), ...terms } };
        if ((terms.tournament?.played ?? 0) > (this.tournament?.played ?? 0)) {
          clearTimeout(this.#scoring);
          this.#scoring = 0;
        }
        record.updateContest(terms);
        this.#changed();
      }
      this.#clearStop();
      void this.refresh();
    }
  }

  /** @param {boolean} isOff */
  #hearOfBreaks(isOff) {
    if (this.#terms) this.#terms.breaks_off = isOff;
    if (isOff && this.#hasAsked) this.#game.tell(words.hold.off, true);
    this.#hasAsked = false;
  }

  #clearStop() {
    if (!this.#record?.stoppedAt) return;
    this.#record.stoppedAt = 0;
    this.#changed();
  }

  /** @param {NightRecord} record @param {NightTerms} terms */
  #adopt(record, terms) {
    this.#response = !record.night.is_open && terms.closed ? JSON.stringify(terms) : '';
    // A closed table has no goal, but its last roll is still on screen.
    this.#terms = record.night.is_open ? terms : { ...terms, goal: this.#terms?.goal ?? null };
    record.leadMs = terms.lead_ms ?? 0;
    record.addBettors(terms.bettors ?? [], terms.season_bettors ?? []);
    // After the close, only the host's own node still knows the contest.
    if (record.night.is_open || terms.closed) record.updateContest({ ...terms, isFinal: Boolean(terms.closed) });
    if (terms.closed) record.freeze(terms.closed);
    this.#changed();
  }

  #changed() {
    this.dispatchEvent(new Event('change'));
    this.#game.changed();
  }
}
