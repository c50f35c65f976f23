// @ts-check
/**
 * What the page knows of a game's night. Two records are stored per network: the latest night, and the last one
 * before it in which somebody has played.
 *
 * @module
 */

import { ofGame } from '../ui/stored.js';
import { RollLog } from './log.js';
import { placesOf } from './rules.js';
import { upgrade } from './upgrade.js';

/** @typedef {import('../../types.js').Night} Night */
/** @typedef {import('../../types.js').NightResults} NightResults */
/** @typedef {import('../../types.js').NightView} NightView */
/** @typedef {import('../../types.js').Report} Report */
/** @typedef {{name: string, colour: number, balance: number | null}} Member `balance` is from after the table closed. */
/** @typedef {'night' | 'previous-night'} Slot The name under which a record is stored. */

const VERSION = 2;
/** A longer record is stored without its rolls. 500 rolls of 12 players take about 50,000 characters. */
const MAX_LENGTH = 300_000;

export class NightRecord {
  /** The table's name, if the page has seen it open. */
  name = '';
  /** By key. @type {Map<string, Member>} */
  members = new Map();
  /** The host's signed plan and results, with the scores of `report`. @type {NightView | null} */
  view = null;
  /** The result of the page's own check of a tournament. @type {Report | null} */
  report = null;
  /** The round whose receipt the node needs next. @type {number | null} */
  wantedRoll = null;
  /** Whether the report is from an earlier visit. */
  #isReportStored = false;
  /** The node's latest response, as JSON. */
  #reported = '';
  /** Whether the page has shown the final standings. */
  isSeen = false;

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
      const stored = JSON.parse(ofGame.get(slot) ?? '');
      const { version, host, night, name, members, log, view, isSeen, report } = upgrade(stored);
      const rows = [...night.tonight.players, ...night.overall.players];
      if (
        version !== VERSION ||
        stored.network !== network ||
        !rows.every(({ key, net }) => typeof key === 'string' && Number.isFinite(net))
      )
        return null;
      const record = new NightRecord(network, host, night);
      [record.name, record.members] = [name, new Map(members)];
      record.isSeen = Boolean(isSeen);
      if (view && isReadable(host, view)) record.view = view;
      if (record.tournament && report && [report.alarms, report.claims].every(Array.isArray))
        [record.report, record.#isReportStored] = [{ ...report, missing_receipts: null }, true];
      if (log) record.log = RollLog.parse(night.started_ms, log);
      return record;
    } catch {
      return null;
    }
  }

  /** @param {Slot} slot */
  store(slot = 'night') {
    const { network, host, night, name, log, view, isSeen, report } = this;
    const brief = { version: VERSION, network, host, night, name, members: [...this.members], view, isSeen, report };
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

  /** Takes over what the node has of the host's record. Returns whether it was news. @param {import('../../types.js').NightReport | null} news */
  updateSigned(news) {
    const text = JSON.stringify(news);
    if (!news || text === this.#reported) return false;
    [this.#reported, this.wantedRoll] = [text, news.wanted_roll];
    // After a reload, the node may need a while to get as far as it was.
    const stored = this.#isReportStored ? this.report : null;
    this.#isReportStored = Boolean(stored && isAhead(stored, news.report));
    // JavaScript cannot hold every figure that a host can sign. The alarms must still be shown.
    const signed = isReadable(this.host, news.view) ? news.view : this.view;
    if (!signed) return false;
    const known = this.view ?? signed;
    // A record of release 0.8.0 has only the tournament.
    const { plan, results, ...others } = signed.plan.first_round === null ? known : signed;
    const tournament = this.#isReportStored ? this.tournament : signed.plan.tournament;
    // A closed table has no goal, but its last roll is still on screen.
    const goal = results.closed ? known.plan.goal : plan.goal;
    this.view = { ...others, plan: { ...plan, goal, tournament }, results: { ...results, tournament: null } };
    if (!this.#isReportStored) this.report = news.report && tournament && { ...news.report, tournament };
    return true;
  }

  /** The terms and scores, if the night is a tournament: the page's own, or else the host's word. */
  get tournament() {
    return this.view?.plan.tournament ?? null;
  }

  /** The course of the tournament, from the rolls that the page has verified. @returns {import('../../types.js').Story | null} */
  get story() {
    const { story, awards = [] } = this.report ?? {};
    return story ? { ...story, awards } : null;
  }

  /** Whether a bet or a tournament's come-out has been decided. */
  get isPlayed() {
    const hasResults = this.night.tonight.players.some(({ net }) => net !== 0);
    return hasResults || Boolean(this.view?.results.bettors.length || this.tournament?.played);
  }

  /** The keys of tonight's players, including any whom the host has forgotten since. */
  get players() {
    const signed = { ...this.view?.results.nets, ...this.tournament?.scores };
    return [...new Set([...this.night.tonight.players.map(({ key }) => key), ...Object.keys(signed)])];
  }

  /** The keys of those, of the game's other members, and of the host. */
  get keys() {
    return [...new Set([...this.players, ...this.night.overall.players.map(({ key }) => key), this.host])];
  }

  /** Whether a tournament's scores are the last, even if it has ended early. */
  get hasFinalScores() {
    return Boolean(this.report ? this.report.tournament.has_ended : this.view?.results.closed);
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

/** Whether a report from an earlier visit says more than the node's. @param {Report} stored @param {Report | null} news */
function isAhead(stored, news) {
  if (!Object.keys(stored.tournament.scores).length) return false;
  if (!news) return true;
  const [now, before] = [news.tournament, stored.tournament];
  const isLater = now.next_roll !== before.next_roll || now.has_ended !== before.has_ended;
  return stored.is_computed && !news.is_computed && !isLater && news.alarms.length <= stored.alarms.length;
}

/** Whether the core takes a view back. A stored one may be damaged. @param {string} host @param {NightView} view */
function isReadable(host, { plan, results }) {
  try {
    return Boolean(placesOf(host, [], { ...results, tournament: plan.tournament }));
  } catch {
    return false;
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
