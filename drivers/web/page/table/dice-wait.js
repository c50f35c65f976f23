// @ts-check
/**
 * Says what the dice are waiting for while no table can roll.
 *
 * The wait is the validators' policy and has no proof, so the page asks a full node. The answer only selects a sentence,
 * and never disables a control. Without one, the page can only say that a roll is late.
 *
 * @module
 */

import { hasCode } from '../node/server.js';
import { listNames, say } from '../text/format.js';
import { words } from '../text/table.js';

const text = words.diceWait;
/** The interval between requests during a wait. */
const POLL_MS = 2000;
/** The time after which a roll that is due counts as late. */
const LATE_MS = 5000;

export class DiceWait {
  #game;
  /** @type {{sentence: string, endsAt: number} | null} */
  #hint = null;
  /** Whether a node was asked since the page came online. */
  #hasAsked = false;
  /** The earliest time for the next request. */
  #askAt = 0;
  /** The roll that is due, and since when. @type {{round: number, since: number} | null} */
  #due = null;

  /** @param {import('./game.js').Game} game */
  constructor(game) {
    this.#game = game;
  }

  /** The cause, or an empty string if the dice do not wait. */
  get sentence() {
    return this.#hint?.sentence ?? (this.#isLate ? text.late : '');
  }

  /** The remaining time as a sentence, if it is known. */
  get countdown() {
    const n = Math.ceil(((this.#hint?.endsAt ?? 0) - performance.now()) / 1000);
    return n > 0 ? say(text.left, { n }) : '';
  }

  get #isLate() {
    return this.#due !== null && performance.now() - this.#due.since >= LATE_MS;
  }

  /** Asks on arrival, and again only while the dice wait or a roll is late. */
  tick() {
    const { node, scene, betting, house, doing, isRolling } = this.#game;
    // A sole validator waits for nobody.
    if (!scene || !node.condition.online || node.condition.validators < 2) {
      [this.#hint, this.#due, this.#hasAsked] = [null, null, false];
      return;
    }
    const { round, hosting, house_throws_in_ms: houseMs } = scene.seat;
    const isDue = (doing.has('roll') && !betting.seconds) || (houseMs !== null && !house.seconds);
    if (!isDue || isRolling || hosting?.paused) this.#due = null;
    else if (this.#due?.round !== round) this.#due = { round, since: performance.now() };
    if (isRolling) this.#hint = null;
    if ((!this.#hasAsked || this.#hint || this.#isLate) && performance.now() >= this.#askAt)
      void this.#ask(scene.table.owner);
  }

  /** @param {string} host */
  async #ask(host) {
    [this.#hasAsked, this.#askAt] = [true, Infinity];
    try {
      const wait = await this.#game.node.diceWait(host);
      this.#hint = wait && {
        endsAt: performance.now() + (wait.remaining_ms ?? 0),
        sentence: await this.#describe(wait),
      };
    } catch (error) {
      this.#hint = null;
      if (hasCode(error, 'unsupported')) return;
    }
    this.#askAt = performance.now() + POLL_MS;
  }

  /** @param {import('../../api.js').DiceWaitView} wait */
  async #describe({ cause, validators }) {
    const { company } = this.#game.node;
    const keys = (await company.validators()).filter((_, index) => validators.includes(index));
    const names = listNames(await company.people(keys), 'conjunction', 3);
    const who = say(text.who[Math.min(keys.length, 2)] ?? '', { names });
    return say(cause === 'key_generation' ? text.making : text.checking, { who });
  }
}
