// @ts-check
/**
 * Finds out whether the night at a table is a tournament, so that the page never shows the wrong screen first. It reads
 * the host's record itself, because `night/nights.js` is not among the files of the first bet.
 *
 * @module
 */

import { ofGame } from '../ui/stored.js';

/** The time after which a night counts as ordinary, and the part of it for a record once the night is proved. */
const [TIMEOUT_MS, RECORD_MS] = [8000, 2000];
/** The further time for a tournament's parts to load. Without them, the felt still takes the stake. */
const LOADING_MS = 30_000;

export class Arrival {
  #game;
  /** The table of the latest request. @type {{id: number, isOrdinary: boolean} | null} */
  #asked = null;
  /** The table at which this browser has last seen a tournament. */
  #seen = ofGame.get('tournament');

  /** @param {import('./game.js').Game} game */
  constructor(game) {
    this.#game = game;
  }

  /** Whether `game.night.tournament` can be believed. The first call at a table starts the request. */
  isKnown() {
    const { id, table, night } = this.#game;
    if (!table) return id === null || Boolean(night.tournament);
    if (!table.hosting) return true;
    if (night.tournament || night.terms) {
      const seen = night.tournament && String(id);
      if (seen !== this.#seen) ofGame.set('tournament', (this.#seen = seen));
      return true;
    }
    if (this.#asked?.id !== table.id) void this.#ask(table.id, table.owner);
    return Boolean(this.#asked?.isOrdinary);
  }

  /** @param {number} id @param {string} host */
  async #ask(id, host) {
    const asked = { id, isOrdinary: false };
    this.#asked = asked;
    const settle = () => {
      asked.isOrdinary = true;
      this.#game.changed();
    };
    // A slow host, or one that is starting again, is no sign that the tournament is over.
    if (this.#seen === String(id)) return void setTimeout(settle, LOADING_MS);
    const timer = setTimeout(settle, TIMEOUT_MS);
    const view = await this.#game.node.company.signedNight(host, id, RECORD_MS).catch(() => null);
    clearTimeout(timer);
    if (!view?.plan.tournament) settle();
    else setTimeout(settle, LOADING_MS);
  }
}
