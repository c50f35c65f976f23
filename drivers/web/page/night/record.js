// @ts-check
/**
 * What the page knows of a game's latest night. One record is stored per network.
 *
 * @module
 */

import { ofGame } from '../ui/stored.js';
import { RollLog } from './log.js';
import { newerOf } from './tournament.js';

/** @typedef {import('../../types.js').Night} Night */
/** @typedef {import('../../types.js').NightResults} NightResults */
/** @typedef {{name: string, colour: number, balance: number | null}} Member `balance` is from after the table closed. */

const VERSION = 1;
/** A longer record is stored without its rolls. 500 rolls of 12 players take about 50,000 characters. */
const MAX_LENGTH = 300_000;

export class NightRecord {
  /** The table's name, if the page has seen it open. */
  name = '';
  /** By key. @type {Map<string, Member>} */
  members = new Map();
  /** The players who are known to have had a bet decided. @type {{tonight: string[], overall: string[]}} */
  bettors = { tonight: [], overall: [] };
  /** @type {import('../../types.js').Contest} */
  contest = { contenders: null, received: {}, tournament: null, brought: {}, isFinal: false };
  /** When the host announced that it was stopping, on the page's clock; 0 once it is back. */
  stoppedAt = 0;
  /** Whether the page has shown the final standings. */
  isSeen = false;
  /** How far block time was ahead when the night started, according to the host. */
  leadMs = 0;

  /** @param {string} network @param {string} host @param {Night} night */
  constructor(network, host, night) {
    this.network = network;
    this.host = host;
    this.night = night;
    this.log = new RollLog(night.started_ms);
  }

  /** Returns `null` if the stored record is missing, damaged, or of another version or network. @param {string} network */
  static load(network) {
    try {
      const {
        version,
        network: storedFor,
        host,
        night,
        name,
        members,
        log,
        bettors,
        contest,
        stoppedAt,
        isSeen,
        leadMs,
      } = JSON.parse(ofGame.get('night') ?? '');
      const rows = [...night.tonight.players, ...night.overall.players];
      if (
        version !== VERSION ||
        storedFor !== network ||
        !rows.every(({ key, net }) => typeof key === 'string' && Number.isFinite(net))
      )
        return null;
      const record = new NightRecord(network, host, night);
      [record.name, record.members] = [name, new Map(members)];
      // Earlier versions did not store these.
      [record.stoppedAt, record.isSeen] = [Number(stoppedAt ?? 0), Boolean(isSeen ?? !night.is_open)];
      record.leadMs = Number(leadMs ?? 0);
      record.addBettors(bettors?.tonight ?? [], bettors?.overall ?? []);
      record.updateContest(contest ?? {});
      if (log) record.log = RollLog.parse(night.started_ms, log);
      return record;
    } catch {
      return null;
    }
  }

  store() {
    const { network, host, night, name, log, bettors, contest, stoppedAt, isSeen, leadMs } = this;
    const brief = {
      version: VERSION,
      network,
      host,
      night,
      name,
      members: [...this.members],
      bettors,
      contest,
      stoppedAt,
      isSeen,
      leadMs,
    };
    const whole = JSON.stringify({ ...brief, log });
    if (whole.length > MAX_LENGTH || !ofGame.set('night', whole)) ofGame.set('night', JSON.stringify(brief));
  }

  /** Whether this is the record of that night. @param {string} host @param {Night} night */
  isOf(host, { night, started_ms: started }) {
    return host === this.host && night === this.night.night && started === this.night.started_ms;
  }

  /** Takes over the chain's latest state, but a closed night keeps its results. Returns whether it was news. @param {Night} night */
  update(night) {
    const before = this.night;
    const isFinal = !before.is_open && !night.is_open;
    this.night = isFinal ? { ...night, tonight: before.tonight, overall: before.overall } : night;
    return JSON.stringify(this.night) !== JSON.stringify(before);
  }

  /**
   * Removes the arrivals and buy-ins since the table closed. The winnings and their order stay as they were proved.
   *
   * @param {Record<string, number>} closed The buy-ins at the close according to the host, by key.
   */
  freeze(closed) {
    const { is_open: isOpen, tonight } = this.night;
    const players = tonight.players
      .filter(({ key, net }) => net !== 0 || key in closed)
      .map((row) => ({ ...row, bought_in: Math.min(row.bought_in, closed[row.key] ?? row.bought_in) }));
    if (!isOpen) this.night = { ...this.night, tonight: { ...tonight, players } };
  }

  /**
   * Ends the night with the results that follow from the next night's totals, for a page that has missed the close.
   * Returns whether that was possible.
   *
   * @param {Night} next
   */
  closeBefore(next) {
    const { night } = this;
    if (next.night !== night.night + 1) return false;
    if (!night.is_open) return true;
    const overall = minus(next.overall, next.tonight);
    const tonight = minus(overall, minus(night.overall, night.tonight));
    // A member who was forgotten and came back has new totals.
    if (tonight.players.some((row) => row.bought_in < 0)) return false;
    tonight.players = tonight.players.filter(
      (row) => row.bought_in || row.net || night.tonight.players.some(({ key }) => key === row.key),
    );
    this.night = { ...night, is_open: false, tonight, overall };
    return true;
  }

  /** @param {string[]} tonight @param {string[]} [overall] */
  addBettors(tonight, overall = []) {
    const { bettors } = this;
    this.bettors = {
      tonight: [...new Set([...bettors.tonight, ...tonight])],
      overall: [...new Set([...bettors.overall, ...tonight, ...overall])],
    };
  }

  /** Replaces the parts that are given. @param {Partial<import('../../types.js').Contest>} news */
  updateContest({
    contenders = this.contest.contenders,
    received,
    brought,
    isFinal,
    tournament = this.contest.tournament,
  }) {
    this.contest = {
      contenders: contenders && [...contenders],
      received: received ?? this.contest.received,
      tournament: newerOf(this.contest.tournament, tournament),
      isFinal: isFinal ?? this.contest.isFinal,
      brought: { ...this.contest.brought, ...brought },
    };
  }

  /** Whether a player can have a place tonight. @param {string} key */
  isContender(key) {
    return this.contest.contenders?.some((prefix) => key.startsWith(prefix)) ?? true;
  }

  /** The chips that a player has received from others tonight. @param {string} key */
  receivedBy(key) {
    return Object.entries(this.contest.received).find(([prefix]) => key.startsWith(prefix))?.[1] ?? 0;
  }

  /** The standings in the form that an open table has. Chips are `NaN` where they are not known. */
  get standings() {
    const convert = (/** @type {NightResults} */ results) => ({
      ...results,
      bank_chips: this.night.is_open ? NaN : 0,
      players: results.players.map(({ key, ...row }) => ({
        ...row,
        player: { peer: key },
        on_table: 0,
        chips: this.members.get(key)?.balance ?? NaN,
      })),
    });
    const { table, night, tonight, overall } = this.night;
    return /** @type {import('../../types.js').GameView} */ (
      /** @type {unknown} */ ({
        host: { peer: this.host },
        table,
        night,
        tonight: convert(tonight),
        overall: convert(overall),
      })
    );
  }
}

/** @param {NightResults} results @param {string} player */
const rowOf = ({ players }, player) => players.find(({ key }) => key === player) ?? { bought_in: 0, net: 0 };

/** @param {NightResults} results */
const totalOf = ({ players, others_net: others, bank_net: bank }) =>
  players.reduce((sum, { net }) => sum + net, others + bank);

/** Subtracts the results of a part of the period. @param {NightResults} whole @param {NightResults} part @returns {NightResults} */
function minus(whole, part) {
  const players = whole.players
    .map(({ key, bought_in: bought, net }) => {
      const row = rowOf(part, key);
      return { key, bought_in: bought - row.bought_in, net: net - row.net };
    })
    .sort((a, b) => b.net - a.net);
  const listed = { players, others_net: 0, bank_net: whole.bank_net - part.bank_net };
  return { ...listed, others_net: 0 - totalOf(listed) };
}
