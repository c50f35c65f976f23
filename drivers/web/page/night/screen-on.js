// @ts-check
/**
 * Decides when the screen stays on: in a seat, in the lobby, and in the TV view.
 *
 * @module
 */

import { wantsTv } from '../join/address.js';
import { Awake } from '../ui/awake.js';
import { hideBar, showBar } from '../ui/bar.js';

const REQUEST = 'Tap to keep the screen on.';

/** It must exist before the join screen's tap, which may be the only one until the night starts. */
export class ScreenOn {
  #awake = new Awake((isNeeded) => (isNeeded ? showBar(this, REQUEST) : hideBar(this)));

  /** @param {import('../table/game.js').Game} game */
  follow(game) {
    const update = () =>
      this.#awake.set(wantsTv() || Boolean(game.seat?.seated) || game.doing.has('sit') || game.night.isInLobby);
    game.addEventListener('change', update);
    addEventListener('hashchange', update);
    update();
  }
}
