// @ts-check
/**
 * The members of the table's game. Joining takes no seat, because the table would then wait for somebody who
 * is still reading, so the rail also shows those who have only arrived.
 *
 * @module
 */

import { isBot } from '../ui/avatar.js';
import { isNamed } from './names.js';

/** @typedef {import('../../types.js').GameView} GameView */

/** A newcomer's name follows their buy-in in a later block and is not pushed. These are the delays between its requests. */
const NAME_RETRIES_MS = [500, 1000, 2000, 4000, 8000, 16_000, 32_000];

/** The players who have bought in tonight, and have neither a seat nor a result. @param {GameView | null} view @param {import('../../types.js').Scene} scene */
function arrivalsOf(view, { players, table }) {
  const others = [table.owner, ...(table.hosting?.removed ?? []), ...players.map(({ key }) => key)];
  return (view?.tonight.players ?? [])
    .filter((row) => row.bought_in > 0 && row.net === 0)
    .map(({ player }) => player.peer)
    .filter((key) => !others.includes(key));
}

/** Fetches who is at a table, seated or not. @param {import('../node/node.js').PageNode} node @param {import('../../types.js').Scene} scene */
export async function findPresent({ company }, scene) {
  const view = await company.standings(scene.table.id, false).catch(() => null);
  const arrivals = await company.people(arrivalsOf(view, scene));
  return [...scene.players.filter(({ seated }) => seated), ...arrivals.filter(({ key }) => isNamed(key))];
}

/** Fires `change`. */
export class Members extends EventTarget {
  #game;
  /** @type {GameView | null} */
  #view = null;
  /** The scene for which the game was read. @type {object | null} */
  #scene = null;
  #isReading = false;
  /** The arrivals whose names have been requested. @type {string[]} */
  #known = [];

  /** @param {import('../table/game.js').Game} game */
  constructor(game) {
    super();
    this.#game = game;
    game.addEventListener('change', () => void this.#read());
  }

  /** The players who have joined and not played yet, once they have a name. */
  get arrivals() {
    const { scene, node } = this.#game;
    return scene
      ? arrivalsOf(this.#current, scene)
          .filter(isNamed)
          .map((key) => node.company.person(key))
          // Bots sit down by themselves, so one without a seat during play has been removed.
          .filter((person) => !isBot(person) || !scene.table.history.length)
      : [];
  }

  /** The keys of everybody at the table or in its game, those who are present first. They outlast the table. */
  get keys() {
    const { scene, night } = this.#game;
    if (!scene) return night.closed?.keys ?? [];
    const members = this.#current?.overall.players.map(({ player }) => player.peer) ?? [];
    return [
      ...new Set([
        ...scene.players.map(({ key }) => key),
        ...arrivalsOf(this.#current, scene),
        ...members,
        scene.host.key,
      ]),
    ];
  }

  /** The table's game, once it has been read. */
  get view() {
    return this.#current;
  }

  get #current() {
    return this.#view?.table === this.#game.id ? this.#view : null;
  }

  /** Reads the game, which the page's nodes push. */
  async #read() {
    const {
      scene,
      node: { company },
    } = this.#game;
    if (!scene || scene === this.#scene || this.#isReading) return;
    [this.#scene, this.#isReading] = [scene, true];
    try {
      this.#view = await company.standings(scene.table.id, false);
      this.#game.isGuest = Boolean(
        this.#view?.overall.players.find(({ player }) => player.peer === scene.you.key)?.is_guest,
      );
      const keys = arrivalsOf(this.#view, scene);
      const added = keys.filter((key) => !this.#known.includes(key));
      await company.people(added);
      [this.#known, company.arrivals] = [keys, keys];
      for (const key of added) void this.#awaitName(key);
      this.dispatchEvent(new Event('change'));
    } catch {
      // The next change retries.
    }
    this.#isReading = false;
    await this.#read();
  }

  /** @param {string} key */
  async #awaitName(key) {
    for (const delay of NAME_RETRIES_MS) {
      if (isNamed(key)) return;
      await new Promise((resolve) => setTimeout(resolve, delay));
      await this.#game.node.company.refresh([key]);
    }
  }
}
