// @ts-check
/**
 * The host's tools. Fires `change` when `isHost` or `pending` changes.
 *
 * @module
 */

export class HostTools extends EventTarget {
  /** Whether this page was opened with the host link. */
  isHost = false;
  /** The number of requests that wait for the host. */
  pending = 0;

  /** `Menu` creates it, lists it and shows its badge on `#menu`. @param {import('./game.js').Game} game */
  constructor(game) {
    super();
    this.game = game;
  }

  open() {}
}
