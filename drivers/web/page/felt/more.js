// @ts-check
/**
 * "More bets": every bet that has no spot of its own on a phone's felt. It takes the felt's place, so the
 * dice and the chip tray stay in view. The first bet does not wait for it to load.
 *
 * @module
 */

import { words as tableWords } from '../text/table.js';
import { h, mark, put, tabs, tell } from '../ui/dom.js';
import { BOARDS, diceOf, inOrder, numberOf, placeOf } from './bets.js';
import { keepTabStop } from './gestures.js';
import { Spot } from './spot.js';

const words = {
  label: 'More bets',
  tabs: /** @type {Record<string, string>} */ ({
    centre: 'Centre',
    numbers: 'Numbers',
    roll: 'Specials',
    hand: 'Side bets',
  }),
  across: 'Across',
  acrossNote: 'Place every number',
  inside: 'Inside',
  insideNote: 'Place 5, 6, 8 and 9',
  none: 'This table offers none of these bets.',
  groups: /** @type {Record<string, string>} */ ({
    hard: 'Hardways',
    props: 'One roll',
    buy: 'Buy: true odds, less commission',
    lay: 'Lay: a 7 first, less commission',
    big: 'Big 6 and big 8',
    place_to_lose: 'Place to lose: a 7 first',
    put: 'Put: a pass bet on the number',
    yes: 'Yes: the number before a 7',
    no: 'No: a 7 before the number',
    behind: 'Odds on come, don’t come and put bets',
    hop: 'Hops: exactly these dice',
    split: 'Several numbers at once',
    group: 'High or low',
    next: 'This total next',
    seven: 'All of these before a 7',
    repeater: 'Again and again before a 7',
    shooter: 'A long hand',
    doubles: 'Doubles and points',
    order: 'The next rolls, in this order',
    other: 'Other bets',
  }),
};

/** The groups whose heading names the bet, so that a spot needs only its number. */
const NUMBERED = ['buy', 'lay', 'place_to_lose', 'put', 'yes', 'no', 'next'];

export class MoreBets {
  #board = 'centre';
  #tabs = h('div', { role: 'tablist' });
  #panel = h('div', { id: 'board', role: 'tabpanel' });
  #puck = h('b', { class: 'puck', 'aria-hidden': 'true' });
  /** @type {Spot[]} */
  #spots = [];
  #built = '';
  /** @type {import('./spot.js').View | null} */
  #view = null;

  /** @param {HTMLElement} element */
  constructor(element) {
    this.element = element;
    put(element, h('div', { id: 'boards' }, this.#puck, this.#tabs), this.#panel);
    this.choose = tabs(this.#tabs, {
      label: words.label,
      panel: this.#panel,
      tabs: Object.entries(words.tabs),
      choose: (board) => {
        this.#board = board;
        if (this.#view) this.show(this.#view);
        this.#panel.scrollTop = 0;
      },
    });
  }

  /** The visible spot of a bet. @param {string} bet */
  find(bet) {
    return this.#spots.find((spot) => spot.bet === bet && spot.element.offsetParent)?.element;
  }

  /** @param {import('./spot.js').View} view */
  show(view) {
    this.#view = view;
    const { seat } = view.game;
    if (!seat) return;
    const offered = new Set([
      ...seat.choices.map(({ bet }) => bet),
      ...seat.closed.flatMap(({ bets }) => bets),
      ...seat.bets.map(({ bet }) => bet),
    ]);
    const built = `${this.#board} ${seat.table} ${offered.size}`;
    if (built !== this.#built) this.#build([...offered].sort(inOrder), view.wagers);
    this.#built = built;
    for (const spot of this.#spots) spot.show(view);
    for (const tab of this.#tabs.children)
      mark(tab, { 'data-up': seat.bets.some(({ bet }) => `tab-${placeOf(bet)?.[0]}` === tab.id) });
    tell(this.#puck, String(seat.point ?? tableWords.stage.off));
    mark(this.#puck, { 'data-on': seat.point !== null });
  }

  /** @param {string[]} offered @param {import('../table/wagers.js').Wagers} wagers */
  #build(offered, wagers) {
    this.#spots = [];
    const places = offered.map((bet) => ({ bet, place: placeOf(bet)?.join() }));
    const groups = Object.entries(BOARDS[this.#board] ?? {}).flatMap(([group, order]) => {
      const bets = places.filter(({ place }) => place === `${this.#board},${group}`).map(({ bet }) => bet);
      if (!bets.length) return [];
      const isNumbered = NUMBERED.includes(group);
      const spots = bets
        .sort((a, b) => order.indexOf(a) - order.indexOf(b))
        .map(
          (bet) =>
            new Spot(bet, { kind: isNumbered ? 'cell number' : 'cell', print: isNumbered ? numberOf(bet) : undefined }),
        );
      this.#spots.push(...spots);
      const cells = h(
        'div',
        { class: bets.some(diceOf) ? 'cells narrow' : 'cells' },
        ...spots.map(({ element }) => element),
      );
      return [h('h3', {}, words.groups[group]), cells];
    });
    const { across, acrossNote, inside, insideNote } = words;
    const spread = (
      /** @type {string} */ id,
      /** @type {string} */ label,
      /** @type {string} */ note,
      /** @type {number[] | undefined} */ numbers,
    ) =>
      h(
        'button',
        { id, type: 'button', onclick: () => wagers.makeAll(wagers.across(numbers)) },
        label,
        h('small', {}, note),
      );
    put(
      this.#panel,
      this.#board === 'numbers' &&
        h(
          'div',
          { id: 'spreads' },
          spread('across', across, acrossNote, undefined),
          spread('inside', inside, insideNote, [5, 6, 8, 9]),
        ),
      ...groups,
      !groups.length && h('p', {}, words.none),
    );
    keepTabStop(this.#panel);
  }
}
