// @ts-check
/**
 * What the page knows of a game's night. Two records are stored per network: the latest night, and the last one
 * before it in which somebody has played.
 *
 * @module
 */

import { ofGame } from '../ui/stored.js';
import { RollLog } from './log.js';
import { isReadable } from './rules.js';

/** @typedef {import('../../types.js').Night} Night */
/** @typedef {import('../../types.js').NightResults} NightResults */
/** @typedef {import('../../types.js').Report} Report */
/** @typedef {import('../../types.js').Tournament} Tournament */
/** @typedef {{name: string, colour: number, balance: number | null}} Member `balance` is from after the table closed. */
/** @typedef {'night' | 'previous-night'} Slot The name under which a record is stored. */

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
  /** The result of the page's own check, once it has the host's signed record. @type {Report | null} */
  report = null;
  /** Whether the report is from an earlier visit. */
  #isReportStored = false;
  /** The node's latest report, as JSON. */
  #reported = '';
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

  /** Returns `null` if the stored record is missing, damaged, or of another version or network. @param {string} network @param {Slot} slot */
  static load(network, slot = 'night') {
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
        report,
      } = JSON.parse(ofGame.get(slot) ?? '');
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
      if (report && isReadable(report.tournament) && [report.alarms, report.claims].every(Array.isArray))
        [record.report, record.#isReportStored] = [{ ...report, has_proof: false }, true];
      if (log) record.log = RollLog.parse(night.started_ms, log);
      return record;
    } catch {
      return null;
    }
  }

  /** @param {Slot} slot */
  store(slot = 'night') {
    const { network, host, night, name, log, bettors, contest, stoppedAt, isSeen, leadMs, report } = this;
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
      report,
    };
    const whole = JSON.stringify({ ...brief, log });
    if (whole.length > MAX_LENGTH || !ofGame.set(slot, whole)) ofGame.set(slot, JSON.stringify(brief));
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
      tournament: newerOf(this.contest.tournament, tournament && isReadable(tournament) ? tournament : null),
      isFinal: isFinal ?? this.contest.isFinal,
      brought: { ...this.contest.brought, ...brought },
    };
  }

  /** Takes over the node's report. Returns whether it was news. @param {Report | null} news */
  updateReport(news) {
    // After a reload, the node needs a while to get as far as it was.
    const stored = this.#isReportStored ? this.report : null;
    if (stored && Object.keys(stored.tournament.scores).length && !(news && replaces(news, stored))) return false;
    this.#isReportStored = false;
    if (JSON.stringify(news) === this.#reported) return false;
    this.#reported = JSON.stringify(news);
    // JavaScript cannot hold every figure that a host can sign. The alarms must still be shown.
    const tournament = news && (isReadable(news.tournament) ? news.tournament : this.tournament);
    this.report = news && tournament && { ...news, tournament };
    return true;
  }

  /** The terms and scores, if the night is a tournament: the page's own, or else the host's word. */
  get tournament() {
    return this.report?.tournament ?? this.contest.tournament;
  }

  /** The course of the tournament, from the rolls that the page has verified. @returns {import('../../types.js').Story | null} */
  get story() {
    const { story, awards = [] } = this.report ?? {};
    return story ? { ...story, awards } : null;
  }

  /** Whether a bet or a tournament's come-out has been decided. */
  get isPlayed() {
    const hasResults = this.night.tonight.players.some(({ net }) => net !== 0);
    return hasResults || this.bettors.tonight.length > 0 || Boolean(this.tournament?.played);
  }

  /** The keys of the game's members, tonight's players first, and of the host. */
  get keys() {
    const { tonight, overall } = this.night;
    return [...new Set([...[...tonight.players, ...overall.players].map(({ key }) => key), this.host])];
  }

  /** Whether a tournament's scores are the last, even if it has ended early. */
  get hasFinalScores() {
    return this.report ? Boolean(this.report.tournament.has_ended) : this.contest.isFinal;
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

/** Whether a new report says more than one from an earlier visit. @param {Report} news @param {Report} stored */
function replaces(news, stored) {
  const [now, before] = [news.tournament, stored.tournament];
  const isLater = now.next_roll !== before.next_roll || now.has_ended !== before.has_ended;
  return news.is_computed || !stored.is_computed || isLater || news.alarms.length > stored.alarms.length;
}

/**
 * Chooses between two of the host's accounts of one night. A notice can be seconds older than a response of the host's
 * node, and another node may have lost the notices. The host's node is always right, even if a restore has undone rolls.
 *
 * @param {Tournament | null} known
 * @param {Tournament | null} news
 */
export function newerOf(known, news) {
  if (news?.next_roll || !known || !Object.keys(known.scores).length) return news;
  if (!news || news.played < known.played) return known;
  return news.played === known.played && known.next_roll ? known : news;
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
