// @ts-check
/**
 * The stage's headline, which makes one announcement at a time. It keeps no queue: it is given all that is still true,
 * so a new roll drops whatever the last one has left unsaid.
 *
 * @module
 */

import { h, mark } from '../ui/dom.js';
import { mayAnimate } from '../ui/preferences.js';
import { redrawToFit } from './fit.js';
import { faceOf } from './frame.js';
import { whoOf } from './news.js';

/** @typedef {import('./news.js').News} News */

/** The least times for which a roll's call, and any other announcement, is shown before the next. */
const [CALL_MS, NEWS_MS] = [1200, 2400];
const MAX_FACES = 3;

export class Announcer {
  element = h('div', { id: 'tv-news', role: 'status' });
  #sound;
  /** The announcements that have had their turn. @type {Set<string>} */
  #made = new Set();
  #current = { id: '', endsAt: 0 };

  /** @param {import('../ui/sound.js').Sound} sound */
  constructor(sound) {
    this.#sound = sound;
  }

  /**
   * Shows the announcement whose turn it is, and returns it. Call it again as time passes.
   *
   * @param {News[]} all In the order of their turns.
   * @param {News} lasting What stays once all have had theirs.
   */
  show(all, lasting) {
    const now = performance.now();
    const running = now < this.#current.endsAt ? all.find(({ id }) => id === this.#current.id) : undefined;
    const fresh = running ? undefined : all.find(({ id }) => !this.#made.has(id));
    const news = running ?? fresh ?? lasting;
    if (fresh) {
      this.#made = new Set(all.filter((one) => one === fresh || this.#made.has(one.id)).map(({ id }) => id));
      this.#current = { id: fresh.id, endsAt: now + (fresh.isCall ? CALL_MS : NEWS_MS) };
      this.#sound.play(fresh.kind);
    }
    this.#draw(news);
    if (fresh && mayAnimate())
      this.element.animate(
        { scale: [fresh.kind === 'plain' ? 0.94 : 0.7, 1], opacity: [0, 1] },
        { duration: 320, easing: 'cubic-bezier(0.2, 1.4, 0.5, 1)' },
      );
    return news;
  }

  /** @param {News} news */
  #draw({ kind, title, detail, people, isCall }) {
    const who = whoOf(people);
    const faces = people.slice(0, MAX_FACES).map(({ name, colour, isLeader }) => ({ name, colour, isLeader }));
    mark(this.element, { 'data-kind': kind });
    redrawToFit(this.element, [title, detail, who, faces], () => {
      const [before = '', after] = title.split('{who}');
      const name = after !== undefined && h('bdi', {}, who);
      const heading = h('strong', {}, before, name, after && h('span', {}, after));
      return [
        faces.length > 0 && h('div', { class: 'faces' }, ...faces.map(faceOf)),
        // Screen readers hear the table's own call.
        h('p', { 'aria-hidden': isCall && 'true' }, heading, detail && h('span', {}, ` ${detail}`)),
      ];
    });
  }
}
