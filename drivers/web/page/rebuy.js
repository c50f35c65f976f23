// @ts-check
/**
 * The player's request for more chips. Fires `change`.
 *
 * @module
 */

export class Rebuy extends EventTarget {
  /** Whether the player is a member of a hosted game and nearly out of chips: offer `request()`. */
  isOffered = false;
  /** Whether a request waits for the host. */
  isPending = false;

  /** `Menu` creates it as `menu.rebuy`. @param {import('./game.js').Game} game */
  constructor(game) {
    super();
    this.game = game;
  }

  async request() {}
}
