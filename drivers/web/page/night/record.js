// @ts-check
/**
 * What the page knows of a game's latest night. One record is stored per network.
 *
 * @module
 */

import { ofGame } from '../ui/stored.js';
import { RollLog } from './log.js';

/** @typedef {import('../../types.js').Night} Night */
/** @typedef {{name: string, colour: number, balance: number | null}} Member `balance` is from after the table closed. */

const VERSION = 1;
/** A longer record is stored without its rolls. 500 rolls of 12 players take about 50,000 characters. */
const MAX_LENGTH = 300_000;

export class NightRecord {
  /** The table's name, if the page has seen it open. */
  name = '';
  /** By key. @type {Map<string, Member>} */
  members = new Map();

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
      const { version, network: storedFor, host, night, name, members, log } = JSON.parse(ofGame.get('night') ?? '');
      const rows = [...night.tonight.players, ...night.overall.players];
      if (
        version !== VERSION ||
        storedFor !== network ||
        !rows.every(({ key, net }) => typeof key === 'string' && Number.isFinite(net))
      )
        return null;
      const record = new NightRecord(network, host, night);
      [record.name, record.members] = [name, new Map(members)];
      if (log) record.log = RollLog.parse(night.started_ms, log);
      return record;
    } catch {
      return null;
    }
  }

  store() {
    const { network, host, night, name, log } = this;
    const brief = { version: VERSION, network, host, night, name, members: [...this.members] };
    const whole = JSON.stringify({ ...brief, log });
    if (whole.length > MAX_LENGTH || !ofGame.set('night', whole)) ofGame.set('night', JSON.stringify(brief));
  }

  /** Whether this is the record of that night. @param {string} host @param {Night} night */
  isOf(host, { night, started_ms: started }) {
    return host === this.host && night === this.night.night && started === this.night.started_ms;
  }

  /** The standings in the form that an open table has. `chips` is `NaN` where the balance is not known. */
  get standings() {
    const convert = (/** @type {import('../../types.js').NightResults} */ results) => ({
      ...results,
      bank_chips: 0,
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
