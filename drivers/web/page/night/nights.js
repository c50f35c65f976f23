// @ts-check
/**
 * Follows a hosted game from night to night. It records the rolls while the table is open, shows the closing screen
 * once it has closed, and goes to the next night's table. The same screen stands in for the table while the host has
 * stopped, and shows a night whose end the page has missed. The previous night stays available in a sheet.
 *
 * @module
 */

import { tidyAddress, wantsTv } from '../join/address.js';
import { hasCode, retry, sleep } from '../node/server.js';
import { findTables } from '../social/lobby.js';
import { isNamed, setHost } from '../social/names.js';
import { words } from '../text/closing.js';
import { say } from '../text/format.js';
import { Audit } from './audit.js';
import { Closing } from './closing.js';
import { PreviousSheet } from './previous.js';
import { NightRecord } from './record.js';
import { summaryOf } from './summary.js';

/** @typedef {import('../../types.js').Night} Night */
/** @typedef {import('../../types.js').Roll} Roll */

/** The least interval between requests for a game whose table has closed, and which nodes therefore do not push. */
const POLL_MS = 2000;
/** The most time that the table gets for showing its last roll. */
const LAST_ROLL_MS = 6000;
/** How long a page waits for the network before it shows stored standings, which may be of an earlier night. */
const STORED_MS = 2500;
/** How long a TV, which nobody can tap, shows a night whose end it has missed. */
const MISSED_TV_MS = 15_000;
/** The number of validators that are tried as hosts. */
const MAX_VALIDATORS = 8;
/** The number of accounts that are requested at once; below the node's limit on pending requests. */
const BATCH = 8;

/** It fires `invitation` on the game when the group link may have changed. */
export class Nights {
  #game;
  #closing;
  #sheet;
  #audit;
  /** @type {NightRecord | null} */
  #record;
  /** The last night before that one in which somebody has played. It has ended. @type {NightRecord | null} */
  #previous;
  /** The previous night, while it is shown before the current one. @type {NightRecord | null} */
  #missed = null;
  /** Whether the page is at the record's closed table. */
  #hasEnded = false;
  #isReading = false;
  #isStale = false;
  /** The table and round at which there was no game. */
  #unhosted = '';
  #isFilling = false;
  /** The record, table state and span for which all available rolls were fetched. */
  #filled = '';
  /** The standings for which the members were fetched. */
  #described = '';

  /** @param {import('../table/game.js').Game} game @param {(record: NightRecord) => void} openRolls */
  constructor(game, openRolls) {
    const { node } = (this.#game = game);
    this.#closing = new Closing(game, () => this.#dismissMissed());
    this.#record = NightRecord.load(node.condition.network);
    this.#previous = NightRecord.load(node.condition.network, 'previous-night');
    this.#sheet = new PreviousSheet(node, () => this.#previous && openRolls(this.#previous));
    this.#sheet.addEventListener('close', () => this.#check());
    game.night.follow(this.#record);
    this.#audit = new Audit(node, (record) => {
      if (record === this.#record) game.night.follow(record);
      this.#changed(record);
      game.changed();
      void (record === this.#record ? this.#describe(record) : this.#learnNames(record));
    });
    game.addEventListener('change', () => this.#onChange());
    // The game reads no scene while it is offline.
    let wasOnline = node.condition.online;
    node.addEventListener('change', () => {
      if (this.#record?.view?.plan.stopped_ms || node.condition.online !== wasOnline) this.#draw();
      wasOnline = node.condition.online;
    });
    document.addEventListener('visibilitychange', () => this.#draw());
    node.addEventListener(
      'event',
      (event) => /** @type {CustomEvent} */ (event).detail.type === 'finalized' && void this.#readOn(),
    );
    node.addEventListener('roll', (event) => {
      const { table, roll } = /** @type {CustomEvent} */ (event).detail;
      this.#add(table, roll);
    });
    setTimeout(() => game.scene || this.#end(), STORED_MS);
  }

  /** Whether the closing screen has replaced the table. */
  get isClosingShown() {
    return this.#closing.isShown;
  }

  /** The menu's entry for the previous night, if there is one. @returns {import('../menu/menu.js').Entry | false} */
  get previousEntry() {
    const record = this.#previous;
    if (!record) return false;
    return { label: say(words.previous.title, { n: record.night.night }), open: () => this.#openPrevious(record) };
  }

  /** @param {NightRecord} record */
  #openPrevious(record) {
    this.#sheet.open();
    this.#check();
    this.#draw();
    void this.#fillPrevious(record);
  }

  /**
   * Goes to the table or the closing screen of the game that was played at a closed table.
   *
   * @param {number | null} table `null` for any game.
   * @returns {Promise<boolean>} False if the page is left without a table.
   */
  async resume(table) {
    const [game, known] = [this.#game, this.#record];
    const hasEnded = known?.night.is_open === false && (table ?? known.night.table) === known.night.table;
    // A page that has just seen the table need not wait for the network.
    const stored = setTimeout(() => hasEnded && this.#show(), game.node.company.latest(table) ? 0 : STORED_MS);
    const found = await this.#find(table).catch(() => null);
    clearTimeout(stored);
    if (found && game.id === null) {
      this.#adopt(found.host, found.night);
      this.#follow();
    }
    return game.id !== null || this.#hasEnded;
  }

  /** Proofs cannot list games, so this tries the likely hosts. @param {number | null} table */
  async #find(table) {
    const { node } = this.#game;
    /** @type {(() => Promise<(string | null | undefined)[]>)[]} */
    const sources = [
      async () => [node.company.latest(table)?.table.owner, this.#record?.host],
      async () => [node.invitation?.group ? (await node.offer()).host : null],
      async () => (await node.company.validators()).slice(0, MAX_VALIDATORS),
      async () => findTables(node.company, null).then(({ open, tables }) => (open === 1 ? [tables[0]?.owner] : [])),
    ];
    const tried = new Set();
    for (const source of sources) {
      for (const host of await retry(source)) {
        const night = host && !tried.has(host) && (await retry(() => node.company.night(host)));
        tried.add(host);
        // Table numbers only grow, so a higher one was not this game's.
        if (
          night &&
          (night.table >= (table ?? 0) || (host === this.#record?.host && table === this.#record.night.table))
        )
          return { host, night };
      }
    }
    return null;
  }

  #onChange() {
    const { id, scene } = this.#game;
    if (id !== null) this.#hide();
    this.#addLatest();
    if (scene) void this.#readOn();
  }

  /** Blocks that arrive during a reading share the next one. After an error, the next block is the retry. */
  async #readOn() {
    this.#isStale = true;
    if (this.#isReading) return;
    this.#isReading = true;
    while (this.#isStale) {
      this.#isStale = false;
      await (this.#hasEnded ? this.#readClosed() : this.#readOpen()).catch(() => {});
    }
    this.#isReading = false;
  }

  async #readOpen() {
    const game = this.#game;
    const { table } = game;
    if (!table?.hosting || this.#unhosted === `${table.id} ${table.round}`) return;
    const night = await game.node.company.night(table.owner);
    if (night?.table !== table.id) {
      this.#unhosted = `${table.id} ${table.round}`;
      return;
    }
    const wasOpen = this.#record?.night.is_open;
    this.#adopt(table.owner, night, table.name);
    this.#addLatest();
    // The host may stop the node soon after the last hand.
    if (!night.is_open || table.hosting.last_hand || table.hosting.closing) void this.#fill();
    if (wasOpen && !night.is_open) setTimeout(() => this.#end(), LAST_ROLL_MS);
  }

  async #readClosed() {
    const host = this.#record?.host ?? '';
    const night = await this.#game.node.company.night(host);
    if (!night || !this.#hasEnded) return;
    this.#adopt(host, night);
    this.#follow();
    if (!night.is_open) await sleep(POLL_MS);
  }

  /** Updates the record, or starts one for another night. @param {string} host @param {Night} night @param {string} [name] */
  #adopt(host, night, name) {
    setHost(host);
    const before = this.#record;
    const record = before?.isOf(host, night) ? before : new NightRecord(this.#game.node.condition.network, host, night);
    const isNews = record.update(night) || record !== before;
    const hasNewLink = before !== null && before.night.link_expires_ms !== night.link_expires_ms;
    [this.#record, record.name] = [record, name ?? record.name];
    if (before && record !== before) this.#leave(before, record);
    this.#game.night.follow(record);
    this.#check();
    if (isNews) record.store();
    if (isNews) this.#game.changed();
    if (hasNewLink) this.#game.dispatchEvent(new Event('invitation'));
    void this.#describe(record);
  }

  /** Keeps a night in which somebody has played, and shows its end unless the page has. @param {NightRecord} before @param {NightRecord} next */
  #leave(before, next) {
    const isSameGame = before.host === next.host;
    const isFollowed = isSameGame && before.closeBefore(next.night);
    this.#missed = null;
    if (before.night.is_open || !before.isPlayed) return;
    this.#previous = before;
    before.store('previous-night');
    if (before.isSeen) return;
    void this.#learnNames(before);
    if (!isFollowed || !next.night.is_open) return;
    this.#missed = before;
    if (wantsTv()) setTimeout(() => this.#dismissMissed(), MISSED_TV_MS);
  }

  /** Fetches the names of an earlier night's players. @param {NightRecord} record */
  async #learnNames(record) {
    const { keys } = record;
    await this.#game.node.company.people(keys);
    this.#name(record, keys);
  }

  #dismissMissed() {
    this.#missed = null;
    this.#check();
    this.#draw();
  }

  /** Follows the signed records of the nights that can be on screen. */
  #check() {
    const [previous, record] = [this.#previous, this.#record];
    if (!record) return;
    const isChecked = previous && !previous.isOf(record.host, record.night);
    const isShown = this.#missed !== null || this.#sheet.isOpen;
    this.#audit.follow(isChecked ? [previous, record] : [record], isShown ? null : previous);
  }

  /** Shows the record's table, or else its closing screen. */
  #follow() {
    const [game, night] = [this.#game, this.#record?.night];
    if (!night?.is_open) return this.#show();
    const wasClosed = this.#hasEnded;
    this.#hide();
    tidyAddress(/^tables$/, night.table);
    void game.visit(night.table).then(() => wasClosed && !game.seat?.hosting?.paused && game.tell(words.newNight));
  }

  /** Leaves a table that is known to have closed, if the page has lost its connection before it noticed. */
  #end() {
    const night = this.#record?.night;
    if (night?.is_open !== false || this.#game.id !== night.table) return;
    void this.#game.visit(null);
    this.#show();
  }

  #show() {
    if (!this.#record || this.#game.id !== null) return;
    if (!this.#hasEnded) tidyAddress(/^tables$/, this.#record.night.table);
    [this.#hasEnded, this.#missed] = [true, null];
    void this.#fill();
    this.#draw();
  }

  #hide() {
    this.#hasEnded = false;
    this.#draw();
  }

  /** Shows, updates or hides the closing screen. */
  #draw() {
    const { node, night } = this.#game;
    if (this.#sheet.isOpen && this.#previous) this.#sheet.show(this.#summaryOf(this.#previous));
    const record = this.#missed ?? (this.#hasEnded || night.isStopped ? this.#record : null);
    const standings = (this.#hasEnded && record?.standings) || null;
    const isNews = standings && JSON.stringify(standings) !== JSON.stringify(node.company.ended);
    node.company.ended = standings;
    if (!record) return this.#closing.hide();
    this.#closing.show(this.#summaryOf(record));
    if (this.#hasEnded && !record.isSeen && !document.hidden) {
      record.isSeen = true;
      record.store();
    }
    if (isNews) this.#game.changed();
  }

  /** @param {NightRecord} record */
  #summaryOf(record) {
    const { node } = this.#game;
    const isMissed = record !== this.#record;
    const isLoading = !isMissed && this.#filled !== this.#fillKey(record);
    const { name, online: isOnline } = node.condition;
    return summaryOf(record, { own: node.key.peer, name, isLoading, isOnline, isMissed });
  }

  /** Stores and redraws a record that has changed. @param {NightRecord} record */
  #changed(record) {
    if (record === this.#record) record.store();
    if (record === this.#previous) record.store('previous-night');
    this.#draw();
  }

  /** The game's own scene lacks a roll of an earlier night, which tells the log where this one starts. */
  #addLatest() {
    const { id, scene, node } = this.#game;
    const roll = scene?.roll ?? node.company.latest(id)?.roll;
    if (id !== null && roll) this.#add(id, roll);
  }

  /** @param {number} table @param {Roll} roll */
  #add(table, roll) {
    const record = this.#record;
    if (record?.night.table !== table || !record.log.add(roll)) return;
    this.#game.night.follow(record);
    this.#changed(record);
  }

  /** @param {NightRecord} record */
  #fillKey({ night, log }) {
    return `${night.table} ${night.started_ms} ${night.is_open && log.span}`;
  }

  /** Fetches the rolls that the page has not seen. The node's `roll` events store and draw them. */
  async #fill() {
    const record = this.#record;
    if (!record || this.#isFilling || this.#filled === this.#fillKey(record)) return;
    const wasOpen = record.night.is_open;
    const fetchRoll = async (/** @type {number} */ round) => {
      if (record !== this.#record) throw new Error('the night is over');
      return this.#fetchRoll(record, round);
    };
    this.#isFilling = true;
    const isDone = await record.log.fill(fetchRoll, !wasOpen).then(
      () => true,
      () => false,
    );
    this.#isFilling = false;
    if (wasOpen !== record.night.is_open) return void this.#fill();
    if (isDone) this.#filled = this.#fillKey(record);
    this.#changed(record);
  }

  /** Fetches the previous night's rolls while its sheet is open. After an error, opening it again is the retry. @param {NightRecord} record */
  async #fillPrevious(record) {
    const fetchRoll = async (/** @type {number} */ round) => {
      if (!this.#sheet.isOpen || record !== this.#previous) throw new Error('the night is no longer shown');
      const roll = await this.#fetchRoll(record, round);
      // The next night may have kept the table.
      if (!roll || roll.time_ms >= (this.#record?.night.started_ms ?? Infinity)) return null;
      if (record.log.add(roll)) this.#game.changed();
      return roll;
    };
    await record.log.fill(fetchRoll, true).catch(() => {});
    this.#changed(record);
  }

  /** Resolves with `null` if there is no such receipt. @param {NightRecord} record @param {number} round */
  #fetchRoll({ night }, round) {
    return this.#game.node.company
      .roll(night.table, round)
      .catch((error) => (hasCode(error, 'not_found') ? null : Promise.reject(error)));
  }

  /** Fetches the members' names, and after the close their balances. @param {NightRecord} record */
  async #describe(record) {
    const { node } = this.#game;
    const { is_open: isOpen, started_ms: started, overall } = record.night;
    const season = overall.players.filter(
      ({ key, net }) => !isOpen || net || record.view?.season_bettors.includes(key),
    );
    const keys = [...new Set([...record.players, ...season.map(({ key }) => key)])];
    // A name follows its buy-in, and the host may stop at any time.
    const labels = keys.map((key) => `${key} ${node.company.person(key).name}`).sort();
    const state = JSON.stringify([started, isOpen ? labels : [keys, overall]]);
    if (this.#described === state) return;
    this.#described = state;
    this.#name(record, keys);
    await node.company.people(keys);
    this.#name(record, keys);
    try {
      for (let first = 0; !isOpen && first < keys.length; first += BATCH) {
        await Promise.all(
          keys.slice(first, first + BATCH).map(async (key) => {
            const [{ balance }, member] = [await node.account(key), record.members.get(key)];
            if (member) member.balance ??= balance;
          }),
        );
      }
    } catch {
      this.#described = '';
    }
    // A late arrival sets a name after buying in.
    if (!isOpen && !keys.every(isNamed))
      await node.company.refresh(keys.filter((key) => !isNamed(key)).slice(0, BATCH));
    this.#name(record, keys);
  }

  /** Copies the page's names and colours into the record. A stored name outlasts a failed request. @param {NightRecord} record @param {string[]} keys */
  #name(record, keys) {
    record.members = new Map(
      keys.map((key) => {
        const [person, known] = [this.#game.node.company.person(key), record.members.get(key)];
        const colour = record.view?.plan.colours[key] ?? (known ?? person).colour;
        return [
          key,
          { name: isNamed(key) || !known ? person.name : known.name, colour, balance: known?.balance ?? null },
        ];
      }),
    );
    this.#changed(record);
  }
}
