// @ts-check
/**
 * The wishes for a rematch after a tournament: a guest's button, and who has asked.
 *
 * @module
 */

import { sleep } from '../node/server.js';
import { words } from '../text/closing.js';
import { listNames, say } from '../text/format.js';
import { avatar } from '../ui/avatar.js';
import { h, mark, redraw, tell } from '../ui/dom.js';
import { action } from '../ui/forms.js';

/** @typedef {import('../table/game.js').Game} Game */

const text = words.rematch;
const MAX_FACES = 5;
/** A request that the host does not list is repeated after this time, and this often while the page is online. */
const [RESEND_MS, MAX_RESENDS] = [5000, 6];

/** Says who has asked; empty if nobody has. @param {Game} game */
export function wishesOf({ night }) {
  const people = (night.terms?.rematch ?? []).map((key) => night.personOf(key));
  return people.length
    ? say(people.length > 1 ? text.want : text.wants, { who: listNames(people, 'conjunction', 4) })
    : '';
}

export class Rematch {
  #game;
  /** The start of the night after which this page has asked. Only the host's list shows that it has arrived. */
  #askedAfter = 0;
  #taps = 0;
  /** @type {import('./summary.js').Summary | null} */
  #summary = null;
  button;
  wishes = h('p', { id: 'closing-wishes', role: 'status' });

  /** @param {Game} game @param {import('../ui/forms.js').Alerts} alerts */
  constructor(game, alerts) {
    this.#game = game;
    this.button = action(alerts, text.ask, () => this.#ask(), { id: 'closing-rematch', class: 'primary' });
  }

  /**
   * Returns whether the host takes wishes.
   *
   * @param {import('./summary.js').Summary} summary
   * @param {boolean} isGuest Whether this page can ask, unlike the host's and a TV.
   */
  show(summary, isGuest) {
    const { night, node } = this.#game;
    const keys = summary.isFinale && summary.kind === 'final' ? night.terms?.rematch : undefined;
    this.#summary = summary;
    const isListed = Boolean(keys?.includes(node.key.peer));
    const isUnsent = !isListed && this.#askedAfter === summary.startedMs;
    tell(this.button, isListed ? text.asked : isUnsent ? text.unsent : text.ask);
    mark(this.button, { hidden: !keys || !isGuest, 'data-asked': isListed, 'data-unsent': isUnsent });
    const people = (keys ?? []).map((key) => summary.rows.find((row) => row.key === key) ?? night.personOf(key));
    const sentence = keys ? wishesOf(this.#game) : '';
    redraw(this.wishes, [sentence, people.map(({ colour }) => colour)], () =>
      sentence
        ? [h('span', { class: 'faces' }, ...people.slice(0, MAX_FACES).map(avatar)), h('span', {}, sentence)]
        : [],
    );
    return Boolean(keys);
  }

  async #ask() {
    const { night } = this.#game;
    if (!this.#summary) return;
    this.#askedAfter = this.#summary.startedMs;
    this.show(this.#summary, true);
    void this.#resend();
    await night.askForRematch();
  }

  /** The request is a chat message, which is lost while the host is down. */
  async #resend() {
    const { night, node } = this.#game;
    const tap = ++this.#taps;
    for (let resends = 0; resends < MAX_RESENDS;) {
      await sleep(RESEND_MS);
      const isOver = night.closed?.night.started_ms !== this.#askedAfter;
      if (tap !== this.#taps || isOver || night.terms?.rematch?.includes(node.key.peer)) return;
      if (!node.condition.online) continue;
      resends += 1;
      // The button already says that it is not sent.
      await night.askForRematch().catch(() => {});
    }
  }
}
