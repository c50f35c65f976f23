// @ts-check
/**
 * The main felt: the line bets, the field, the number boxes, the centre bets and the puck. It can be
 * drawn before anything is known about the table. `felt.css` arranges it for each screen.
 *
 * @module
 */

import { say } from '../text/format.js';
import { words } from '../text/table.js';
import { h, mark, put } from '../ui/dom.js';
import { mayAnimate } from '../ui/preferences.js';
import { HARDWAYS, PROPS, nameOf, numbersOf, pairOf, quoteOf } from './bets.js';
import { keepTabStop } from './gestures.js';
import { Spot, payout } from './spot.js';

/** @typedef {import('./bets.js').Rules} Rules */
/** @typedef {import('../table/game.js').Game} Game */

/** The bets that lie below a number and take odds. */
const FLAT = ['come', 'dont_come', 'put'];

export class Felt {
  /** @type {Spot[]} */
  #spots = [];
  /** The lower part of each number box. @type {Map<number, Spot>} */
  #shelves = new Map();
  #puck = h('b', { id: 'puck', 'aria-hidden': 'true' }, words.stage.off);
  #print = '';

  /** @param {HTMLElement} element */
  constructor(element) {
    this.element = element;
    this.#build();
    this.#movePuck(null);
  }

  /** The visible spot on which a bet's chips lie. @param {string} bet */
  find(bet) {
    return this.#spots.find(({ covers, element }) => covers.includes(bet) && element.offsetParent)?.element;
  }

  /** @param {import('./spot.js').View} view */
  show(view) {
    const { game, wagers } = view;
    this.#build(game);
    for (const [number, shelf] of this.#shelves) {
      shelf.bet = `odds:${FLAT.find((flat) => wagers.stake(`${flat}:${number}`)) ?? 'come'}:${number}`;
    }
    for (const spot of this.#spots) spot.show(view);
    this.#movePuck(game.seat?.point ?? null);
    keepTabStop(this.element);
  }

  /** @param {Game} [game] */
  #build(game) {
    const rules = game?.rules ?? {};
    const { crapless = false, bar = 'twelve', field = { two: '2:1', twelve: '3:1', five_for_nine: false } } = rules;
    const print = [crapless, bar, field.two, field.twelve, field.five_for_nine].join();
    if (print === this.#print) return;
    this.#print = print;
    this.#spots = [];
    this.#shelves.clear();
    const barred = () => words.felt.bar[bar];
    const arm = (/** @type {string} */ bet) =>
      h('div', { class: `arm arm-${bet}`, 'aria-hidden': 'true', 'data-print': nameOf(bet) });
    // Until the core has loaded, the felt has the usual print.
    const totals = game ? quoteOf(game, 'field').totals : [2, 3, 4, 9, 10, 11, 12];
    const layout = h(
      'div',
      { id: 'layout', class: crapless ? 'crapless' : '' },
      this.#add('pass', { kind: 'line pass', note: () => '' }),
      arm('pass'),
      this.#add('odds:pass', { kind: 'line odds', note: passOdds }),
      ...(crapless
        ? []
        : [
            this.#add('dont_pass', { kind: 'side dont-pass', note: barred }),
            arm('dont_pass'),
            this.#add('odds:dont_pass', {
              kind: 'side lay',
              note: (game) => payout(game, 'odds:dont_pass') || words.felt.afterPoint,
            }),
            this.#add('dont_come', { kind: 'side dont-come', note: barred }),
          ]),
      this.#add('come', { kind: 'line come', note: () => '' }),
      this.#add('field', { kind: 'line field-bet', print: fieldPrint(field, totals), note: () => '' }),
      ...numbersOf(rules).map((number) => this.#box(number)),
    );
    const cells = (/** @type {string[]} */ bets) => bets.map((bet) => this.#add(bet, { kind: 'cell' }));
    const centre = h(
      'div',
      { id: 'centre' },
      h('h3', {}, words.felt.hardways),
      ...cells(HARDWAYS),
      h('h3', {}, words.felt.oneRoll),
      ...cells(PROPS),
    );
    put(this.element, layout, centre);
    keepTabStop(this.element);
  }

  /** @param {ConstructorParameters<typeof Spot>} description */
  #add(...description) {
    const spot = new Spot(...description);
    this.#spots.push(spot);
    return spot.element;
  }

  /** The top takes place bets. Come bets move to the shelf below, where a tap adds odds. @param {number} number */
  #box(number) {
    const covers = ['place', 'buy', 'lay', 'place_to_lose'].map((stem) => `${stem}:${number}`);
    const place = this.#add(`place:${number}`, { kind: 'place', print: String(number), covers, totals: [number] });
    const shelf = new Spot(`odds:come:${number}`, {
      kind: 'shelf',
      print: '',
      note: () => '',
      name: say(words.felt.shelf, { n: number }),
      covers: FLAT.flatMap((flat) => [`${flat}:${number}`, `odds:${flat}:${number}`]),
    });
    this.#spots.push(shelf);
    this.#shelves.set(number, shelf);
    const box = h(
      'div',
      { class: `box${Math.abs(number - 7) > 3 ? ' outer' : ''}`, 'data-number': number },
      place,
      shelf.element,
    );
    box.style.gridArea = `n${number}`;
    return box;
  }

  /**
   * The puck takes the place of the point's number, so it covers nothing. While it is off, it lies in
   * the come box, which is empty then.
   *
   * @param {number | null} point
   */
  #movePuck(point) {
    const puck = this.#puck;
    const home = this.element.querySelector(point ? `[data-number="${point}"] .print` : '.come');
    if (!home || puck.parentElement === home) return;
    const from = puck.isConnected && mayAnimate() && puck.getBoundingClientRect();
    put(puck, ...(point ? [h('small', {}, words.stage.on), point] : [words.stage.off]));
    mark(puck, { class: 'puck', 'data-on': Boolean(point) });
    for (const box of this.element.querySelectorAll('.box')) mark(box, { 'data-point': box.contains(home) });
    home.prepend(puck);
    if (!from) return;
    const to = puck.getBoundingClientRect();
    puck.animate(
      { translate: [`${from.x - to.x}px ${from.y - to.y}px`, '0 0'] },
      { duration: 450, easing: 'ease-in-out' },
    );
  }
}

/** @param {Game} game */
function passOdds(game) {
  const point = game.seat?.point;
  if (!point) return words.felt.afterPoint;
  const [times = 0, per = 1] = (game.rules.odds?.[pairOf(point)] ?? '').split(':').map(Number);
  return say(words.felt.odds, { pays: payout(game, 'odds:pass'), n: Math.round((times / per) * 10) / 10 });
}

/** @param {NonNullable<Rules['field']>} field @param {number[]} totals */
function fieldPrint(field, totals) {
  const end = (/** @type {number} */ total, /** @type {string} */ ratio) =>
    h('span', { class: 'end' }, h('b', {}, total), h('small', {}, words.felt.times[ratio] ?? ratio));
  const middle = h('span', {}, h('strong', {}, nameOf('field')), totals.slice(1, -1).join(' · '));
  return h('span', { class: 'run' }, end(2, field.two), middle, end(12, field.twelve));
}
