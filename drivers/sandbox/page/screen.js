// @ts-check
/**
 * The phone or the TV, in a frame of the room: the ordinary page with a light node of its own.
 *
 * The house has no node, so a request for a rematch goes to the worker instead.
 *
 * @module
 */

import { joinText } from '../text/join.js';
import { clock } from './clock.js';
import { Entrant } from './entrant.js';
import { handOver } from './handover.js';
import { words } from './text.js';

/**
 * What the room attaches to a frame's element.
 *
 * @typedef {object} Connection
 * @property {import('./network.js').Network} network
 * @property {boolean} isTv
 * @property {(isStandingIn: boolean) => void} [onStandIn] Told whether the page plays for the visitor.
 * @property {() => void} [takeOver] Stops that. The phone sets it.
 * @property {boolean} [isUsed] Whether a page has started in the frame.
 */

/** @param {Window} frame @returns {Connection | undefined} */
export const connectionOf = (frame) => /** @type {any} */ (frame.frameElement)?.connection;

/** @param {Connection} connection */
export function showScreen(connection) {
  // A reload has lost the visitor's key, so it starts a new network, as it does at the open table.
  if (connection.isUsed) return parent.location.reload();
  connection.isUsed = true;
  const { network, isTv, onStandIn = () => {} } = connection;
  document.documentElement.classList.add('framed');
  joinText.join.about = words.room.about;
  const keepTime = () => (clock.speed = network.speed);
  network.addEventListener('change', keepTime);
  keepTime();
  handOver(network, {
    isTv,
    async attach(game) {
      game.node.askForRematch = async () => network.askForRematch();
      if (isTv) return;
      const entrant = new Entrant(network, game, onStandIn);
      connection.takeOver = () => entrant.takeOver();
      await entrant.join();
    },
  });
}
