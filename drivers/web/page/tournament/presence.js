// @ts-check
/**
 * Keeps a player in a tournament while the page is visible. The host frees the seat of a page that sends no heartbeat,
 * and the page takes it again when it is back.
 *
 * @module
 */

import { wantsTv } from '../join/address.js';
import { ofGame } from '../ui/stored.js';
import { entryOf } from './entry.js';

const HEARTBEAT_MS = 2000;
/** The delay after a seat was refused, as at a full table. */
const RETRY_MS = 3000;

export class Presence {
  #game;
  /** The start of the night that the player has left by choice. */
  #left = ofGame.get('left');
  #retryAt = 0;

  /** @param {import('../table/game.js').Game} game */
  constructor(game) {
    this.#game = game;
    game.addEventListener('change', () => this.#attend(false));
    document.addEventListener('visibilitychange', () => this.#attend(true));
    setInterval(() => this.#attend(true), HEARTBEAT_MS);
  }

  /** @param {boolean} isBeatDue */
  #attend(isBeatDue) {
    const game = this.#game;
    const { seat, node, doing, night } = game;
    const { record } = night;
    if (!seat || !record?.night.is_open || !entryOf(game) || wantsTv()) return;
    node.links.sendHeartbeat(record.host, isBeatDue && !document.hidden);
    const tonight = String(record.night.started_ms);
    const left = doing.has('stand') ? tonight : doing.has('sit') ? null : this.#left;
    if (left !== this.#left) ofGame.set('left', (this.#left = left));
    const wantsSeat = left !== tonight && !document.hidden && (!seat.seated || seat.away);
    const isWelcome = node.condition.online && !seat.hosting?.closing && !seat.hosting?.removed.includes(seat.player);
    if (seat.seated && !seat.away) this.#retryAt = 0;
    if (!wantsSeat || !isWelcome || doing.has('sit') || performance.now() < this.#retryAt) return;
    this.#retryAt = performance.now() + RETRY_MS;
    void game.sit(() => '');
  }
}
