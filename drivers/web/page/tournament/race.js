// @ts-check
/**
 * The controller's two cards: the player's score and place, and the leader or, for a leader, the next player.
 *
 * @module
 */

import { words } from '../text/controller.js';
import { chips, say } from '../text/format.js';
import { avatar } from '../ui/avatar.js';
import { crown } from '../ui/crown.js';
import { h, mark, redraw, tell } from '../ui/dom.js';

const text = words.race;
const ordinals = new Intl.PluralRules('en', { type: 'ordinal' });
const ordinal = (/** @type {number} */ place) => `${place}${text.ordinals[ordinals.select(place)] ?? 'th'}`;

/** @param {import('../ui/avatar.js').Person} person @param {boolean} isCrowned */
const faceOf = (person, isCrowned) => [avatar(person), isCrowned && crown()];

export class Race {
  #face = h('span', { class: 'face' });
  #place = h('p', { class: 'place' });
  /** The player's card, into which the controller puts the score. */
  own = h('div', { id: 'race-own' }, this.#face, this.#place);
  #rival = h('div', { id: 'race-rival' });
  element = h('div', { id: 'race' }, this.own, this.#rival);

  /** @param {import('../table/game.js').Game} game @param {import('./entry.js').Entry} entry */
  show({ night, scene }, entry) {
    const rows = night.ranked.filter(({ place }) => place !== null);
    // Nobody leads before the first bets are decided.
    const placed = entry.tournament.played > 0 || rows.some(({ score }) => score !== entry.score) ? rows : [];
    const place = placed.find(({ isYou }) => isYou)?.place;
    const rival = placed.find(({ isYou }) => !isYou);
    const leaders = placed.filter((row) => row.place === 1).length;
    const isLeading = place === 1 && rival !== undefined;
    const title = isLeading ? (leaders > 1 ? text.youTie : text.youLead) : text.you;
    tell(this.#place, !entry.has_place ? text.noPlace : place && rival ? say(title, { place: ordinal(place) }) : '');
    redraw(this.#face, [scene?.you, isLeading], () => (scene ? faceOf(scene.you, isLeading) : []));
    mark(this.own, { 'data-leads': isLeading });
    mark(this.#rival, { hidden: !rival, 'data-leads': rival?.place === 1 });
    if (!rival) return;
    const name = () => h('bdi', {}, rival.name);
    const isOneOfMany = rival.place === 1 && leaders > 1;
    redraw(this.#rival, [rival, isOneOfMany], () => [
      h('span', { class: 'face' }, ...faceOf(rival, rival.place === 1)),
      h(
        'p',
        { class: 'place' },
        name(),
        rival.place === 1 && !isOneOfMany ? text.leads : `: ${isOneOfMany ? text.tie : ordinal(rival.place ?? 0)}`,
      ),
      h('b', { class: 'score' }, chips(rival.score)),
    ]);
  }
}
