// @ts-check
/**
 * The rights that a host link gives this tab. The serving node signs each operation, so the host's key
 * never enters the browser.
 *
 * @module
 */

import { arrival } from '../join/address.js';
import { rememberLink } from '../join/group-link.js';
import { hasCode, post, retry, sleep } from '../node/server.js';
import { ofTab } from '../ui/stored.js';

/** @typedef {{peer: string, called: string}} Player */

/**
 * @typedef {object} HostedGame
 * @property {number} table
 * @property {boolean} is_open
 * @property {boolean} paused
 * @property {boolean} last_hand
 * @property {number} buy_in
 * @property {import('../../types.js').GameView['invitation']} invitation
 * @property {Player[]} waiting
 * @property {Player[]} rebuys
 * @property {Player[]} players
 * @property {string | null} shooter
 * @property {Player[]} removed
 * @property {Player[]} muted
 * @property {Shortage | null} shortage Set while the game is full or nearly full.
 */

/** @typedef {{room: number, absent: (Player & {last_night: number})[]}} Shortage `room` is the number of members that can still join. */

/** @typedef {{rolls: number | null, rebuys: number | null, bots: number, max_bots: number, in_lobby?: boolean, tournament?: number | null, is_fair?: boolean}} Settings After the close, those of the next night. */

/**
 * @typedef {object} HostState
 * @property {string} page The page's public URL.
 * @property {string} ticket
 * @property {boolean} is_group_ticket
 * @property {string | null} [name] The name that the host chose with `--as`.
 * @property {Settings | null} [night] Set while `bitcraps host` runs.
 * @property {HostedGame | null} game
 * @property {Player[]} returns The players whose key a page is asking for.
 */

const RETRIES = 10;
const RECONNECT_MS = 2000;

/** The tool that opens the next night, in its lobby. @param {boolean} isEqual Whether everybody gets equal chips. */
export const rematch = (isEqual) => ({ type: 'rematch', lobby: true, equal_chips: isEqual });

/** The come-outs in each round that the page offers first. */
export const SHORT_ROUND = 4;

/** The tool that chooses a tournament. @param {number | null} comeOuts `null` for an ordinary night. */
export const setTournament = (comeOuts = SHORT_ROUND) => ({ type: 'set_tournament', come_outs: comeOuts });

/** Fires `change`. */
class HostLink extends EventTarget {
  #secret = arrival.host ?? ofTab.get('host');
  /** @type {string | null} */
  #tag = null;
  /** @type {HostState | null} */
  state = null;

  /** Whether this tab has a host link that the server has not rejected. */
  get isHeld() {
    return Boolean(this.#secret);
  }

  /** Fetches the current state. */
  read() {
    return retry(() => this.#fetch(null), RETRIES);
  }

  /** Long-polls the state for as long as the link is valid. */
  async follow() {
    while (this.isHeld) await this.#fetch(this.#tag).catch(() => sleep(RECONNECT_MS));
  }

  /** Runs a tool. It is not retried, because it may have taken effect. @param {{type: string} & Record<string, unknown>} tool @returns {Promise<{waits_for_roll?: boolean} | null>} */
  async use(tool) {
    const response = await this.#post('host/tools', tool);
    await this.read();
    return response;
  }

  /** Returns the host's chosen name, or an empty string. */
  async name() {
    const state = this.state ?? (this.isHeld ? await this.read().catch(() => null) : null);
    return state?.name ?? '';
  }

  /** Renames the bank's account if the host's page is about to take its name. Without that, both would get digits. @param {string} name */
  async freeName(name) {
    if (name && name.toLowerCase() === (await this.name()).toLowerCase()) await this.use({ type: 'take_name' });
  }

  /** @param {string | null} after @returns {Promise<HostState>} */
  async #fetch(after) {
    const { tag, state } = await this.#post('host/state', { after });
    [this.#tag, this.state] = [tag, state];
    rememberLink(state.is_group_ticket ? `${state.page}#${state.ticket}` : null);
    this.dispatchEvent(new Event('change'));
    return state;
  }

  /** @param {string} path @param {object} body */
  async #post(path, body) {
    try {
      return await post(path, body, this.#secret ?? '');
    } catch (error) {
      if (hasCode(error, 'unauthorized', 'unsupported')) {
        [this.#secret, this.state] = [null, null];
        ofTab.set('host', null);
        this.dispatchEvent(new Event('change'));
      }
      throw error;
    }
  }
}

export const hostLink = new HostLink();
