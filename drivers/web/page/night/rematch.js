// @ts-check
/**
 * The wishes for a rematch after a tournament: a guest's button, and who has asked.
 *
 * @module
 */

import { words } from '../text/closing.js';
import { listNames, say } from '../text/format.js';
import { avatar } from '../ui/avatar.js';
import { h, mark, redraw, tell } from '../ui/dom.js';
import { action } from '../ui/forms.js';

/** @typedef {import('../table/game.js').Game} Game */

const text = words.rematch;
const MAX_FACES = 5;

/** Says who has asked; empty if nobody has. @param {Game} game */
export function wishesOf({ night }) {
  const people = (night.terms?.rematch ?? []).map((key) => night.personOf(key));
  return people.length
    ? say(people.length > 1 ? text.want : text.wants, { who: listNames(people, 'conjunction', 4) })
    : '';
}

export class Rematch {
  #game;
  /** The start of the night after which this page has asked. The host's list follows a moment later. */
  #askedAfter = 0;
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
   * Returns whether the host takes wishes, which an older one does not.
   *
   * @param {import('./summary.js').Summary} summary
   * @param {boolean} isGuest Whether this page can ask, unlike the host's and a TV.
   */
  show(summary, isGuest) {
    const { night, node } = this.#game;
    const keys = summary.isFinale && summary.kind === 'final' ? night.terms?.rematch : undefined;
    this.#summary = summary;
    const hasAsked = this.#askedAfter === summary.startedMs || Boolean(keys?.includes(node.key.peer));
    tell(this.button, hasAsked ? text.asked : text.ask);
    mark(this.button, { hidden: !keys || !isGuest, 'data-asked': hasAsked });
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
    const startedMs = this.#summary?.startedMs ?? 0;
    await this.#game.night.askForRematch();
    this.#askedAfter = startedMs;
    if (this.#summary && !this.button.hidden) this.show(this.#summary, true);
  }
}
