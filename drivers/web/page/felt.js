// @ts-check
/**
 * The felt: every bet of the table as a button in a drawing. Arrow keys move between the places, Enter
 * bets. It knows nothing of the node; it is given what to show.
 *
 * @module
 */

import { isBehind, nameOf } from './bets.js';
import { put, s } from './dom.js';
import { plan } from './layout.js';
import { chip, die } from './pieces.js';
import { chips, say, text } from './text.js';

/**
 * What is on a bet's place.
 *
 * @typedef {object} Spot
 * @property {boolean} open Whether it takes a bet now.
 * @property {string} why Why it does not.
 * @property {string} pays
 * @property {string} edge
 * @property {number} up Chips that are final.
 * @property {number} sent Chips that are on their way.
 * @property {boolean} working
 * @property {string} note What else is written there.
 * @property {boolean} isPoint Whether the puck is here.
 */

/** @typedef {import('./layout.js').Cell} Cell */

/** Whether the player has chips on a place or could put some there. @param {Spot | undefined} spot */
const isLive = (spot) => Boolean(spot && (spot.open || spot.up || spot.sent));

/** @param {string} label @param {Cell} cell @param {number} room Height for the label. */
function fit(label, cell, room) {
  const along = cell.turn ? cell.h : cell.w;
  const across = cell.turn ? cell.w : room;
  const words = label.split(' ');
  for (let size = cell.size; size > 10; size -= 1) {
    const width = (/** @type {string} */ line) => line.length * size * 0.72;
    /** @type {string[]} */
    const lines = [];
    for (const word of words) {
      const last = lines.at(-1);
      const longer = `${last} ${word}`;
      if (last !== undefined && width(longer) <= along - 8) lines[lines.length - 1] = longer;
      else lines.push(word);
    }
    const isIn = lines.every((line) => width(line) <= along - 6) && lines.length * size * 1.12 <= across;
    if (isIn) return { lines, size };
  }
  return { lines: [label], size: 10 };
}

/** What a screen reader says of a place. It has the words on the felt, for who speaks them to choose it. @param {Cell} cell @param {Spot} spot */
function spoken({ bet, label }, spot) {
  const name = nameOf(bet);
  const parts = name.toLowerCase().includes(label.toLowerCase()) ? [name] : [label, name];
  if (spot.isPoint) parts.push(text.puck.here);
  if (spot.up) parts.push(say(text.slip.up, { n: chips(spot.up) }));
  if (spot.up && !spot.working) parts.push(text.slip.off);
  if (spot.sent) parts.push(say(text.slip.sent, { n: chips(spot.sent) }));
  if (spot.pays) parts.push(say(text.slip.pays, { pays: spot.pays }));
  if (spot.edge) parts.push(spot.edge);
  if (!spot.open && spot.why) parts.push(spot.why);
  return parts.join(', ');
}

/** From this width on there is room for chips beside the writing. */
const BESIDE = 100;

/** How wide the letters of what a place pays are on average, as a part of their size. */
const LETTER = 0.62;

/** @param {Cell} cell */
const radiusOn = (cell) => Math.min(17, Math.max(11, cell.h / 2 - 3));

/**
 * The writing on a place, and beside it what it pays.
 *
 * @param {Cell} cell
 * @param {Spot} spot
 * @returns {[SVGElement[], SVGElement | false]}
 */
function writing(cell, spot) {
  const { x, y, h, dice } = cell;
  const radius = radiusOn(cell);
  // Chips lie on the right, or on a narrow place in the room of what it pays.
  const hasChips = spot.up + spot.sent > 0;
  const isBeside = hasChips && cell.w >= BESIDE;
  const w = cell.w - (isBeside && cell.w < 200 ? radius * 2 : 0);
  const isRoomy = h >= 36;
  const pays = isRoomy ? (spot.note || (cell.pays && spot.pays) || '').toUpperCase() : '';
  const isUnder = hasChips && !isBeside;
  const note = isUnder || pays.length * LETTER * 10 > w - 8 ? '' : pays;
  const noteHeight = isUnder ? radius * 2 : note ? 15 : 0;
  const picture = dice ? Math.min(24, w / 2 - 8) : 0;
  const room = h - noteHeight - (picture ? picture + 6 : 0) - 4;
  const { lines, size } = cell.label ? fit(cell.label, { ...cell, w }, room) : { lines: [], size: 0 };
  const step = size * 1.08;
  const all = (picture ? picture + 4 : 0) + lines.length * step + noteHeight;
  const middle = x + w / 2;
  let top = y + (h - all) / 2;
  /** @type {SVGElement[]} */
  const parts = [];
  if (dice) {
    parts.push(die(dice[0], { x: middle - picture - 2, y: top, size: picture }));
    parts.push(die(dice[1], { x: middle + 2, y: top, size: picture }));
    top += picture + 4;
  }
  for (const line of lines) {
    parts.push(s('text', { class: 'label', x: middle, y: top + size * 0.88, 'font-size': size }, `${line} `));
    top += step;
  }
  const noteSize = Math.min(13, Math.max(10, (w - 8) / (note.length * LETTER)));
  const noted = note !== '' && s('text', { class: 'note', x: middle, y: top + 12, 'font-size': noteSize }, note);
  return [parts, noted];
}

/** The chips on a place. @param {Cell} cell @param {Spot} spot */
function stack(cell, spot) {
  const radius = radiusOn(cell);
  const isBeside = cell.w >= BESIDE;
  const x = cell.x + (isBeside ? cell.w - radius - 5 : cell.w / 2);
  const y = cell.y + (isBeside ? cell.h / 2 : cell.h - radius - 2);
  /** @type {SVGElement[]} */
  const parts = [];
  if (spot.isPoint) {
    const puck = s('g', { class: 'puck', transform: `translate(${cell.x + 9} ${cell.y})` });
    puck.append(s('circle', { r: 11 }), s('text', { y: 3.5 }, text.puck.on));
    parts.push(puck);
  }
  const state = spot.working ? 'up' : 'off';
  if (spot.up) parts.push(chip(spot.up, { x, y, radius, state }));
  const shift = spot.up ? radius * 1.5 : 0;
  if (spot.sent) parts.push(chip(spot.sent, { x: x - shift, y, radius, state: 'sent' }));
  return parts;
}

/**
 * Fires `look` when the player selects a place, `bet` to put a chip there, and `down`. Passing over a
 * place never selects it: that fires `preview`, and leaving it fires `preview` with an empty name.
 */
export class Felt extends EventTarget {
  /** @type {import('./layout.js').Plan} */
  #plan = { width: 0, height: 0, cells: [], titles: [] };
  /** @type {Map<string, SVGGElement>} */
  #places = new Map();
  /** What lies on the places: what they pay, chips and the puck. @type {Map<string, SVGGElement>} */
  #pieces = new Map();
  #drawn = '';
  /** The place that Tab comes to. */
  #current = '';
  /** The selected bet. */
  #chosen = '';
  /** The same before a finger came down. */
  #armed = '';

  /** @param {SVGSVGElement} svg */
  constructor(svg) {
    super();
    this.svg = svg;
    svg.addEventListener('keydown', (event) => this.#key(event));
    svg.addEventListener('pointerdown', () => {
      this.#armed = this.#chosen;
    });
    svg.addEventListener('pointermove', ({ pointerType, target }) => {
      const place = /** @type {Element} */ (target).closest('[data-bet]');
      if (pointerType === 'mouse') this.#preview(place?.getAttribute('data-bet') ?? '');
    });
    svg.addEventListener('pointerleave', () => this.#preview(''));
  }

  /**
   * @param {string} board
   * @param {Map<string, Spot>} spots Every bet of the table.
   * @param {string} chosen The bet that the player looks at.
   * @param {number} width In sixteenths of the text size.
   */
  show(board, spots, chosen, width) {
    const bets = [...spots.keys()];
    const own = bets.filter((bet) => isBehind(bet) && isLive(spots.get(bet)));
    const shape = [board, width, ...bets, 'own', ...own].join(' ');
    if (shape !== this.#drawn) this.#build(plan(board, bets, new Set(own), width));
    this.#drawn = shape;
    this.#chosen = chosen;
    if (this.#places.has(chosen)) this.#current = chosen;
    else if (!this.#places.has(this.#current)) this.#current = this.#plan.cells[0]?.bet ?? '';
    for (const cell of this.#plan.cells) {
      const [place, spot] = [this.#places.get(cell.bet), spots.get(cell.bet)];
      if (place && spot) this.#update(place, cell, spot, cell.bet === chosen);
    }
  }

  /** Moves the keyboard to a place. @param {string} bet */
  focus(bet) {
    this.#places.get(bet)?.focus();
  }

  /** @param {import('./layout.js').Plan} drawing */
  #build(drawing) {
    const focused = this.svg.contains(document.activeElement) && this.#current;
    this.#plan = drawing;
    this.#places.clear();
    const { width, height, cells, titles } = drawing;
    const [w, h] = [width + 4, height + 10];
    this.svg.setAttribute('viewBox', `-2 -2 ${w} ${h}`);
    this.svg.style.setProperty('aspect-ratio', `${w} / ${h}`);
    const places = cells.map((cell) => {
      const { x, y, w, h, path } = cell;
      const outline = path
        ? s('path', { class: 'outline', d: path })
        : s('rect', { class: 'outline', x, y, width: w, height: h, rx: 6 });
      const face = s('g', { class: 'writing' });
      const place = s('g', { role: 'button', tabindex: -1, 'data-bet': cell.bet }, outline, face);
      place.addEventListener('focus', () => {
        // Tab stops here on its way to the buttons, even if the selection is on another board.
        if (this.#chosen && cell.bet === this.#current) this.#preview(cell.bet);
        else this.#look(cell.bet);
      });
      place.addEventListener('blur', () => this.#preview(''));
      place.addEventListener('contextmenu', (event) => {
        event.preventDefault();
        this.#look(cell.bet);
      });
      place.addEventListener('click', (event) => this.#click(cell.bet, event));
      this.#places.set(cell.bet, place);
      return place;
    });
    this.#pieces = new Map(cells.map((cell) => [cell.bet, s('g')]));
    const pieces = s('g', { class: 'pieces', 'aria-hidden': 'true' }, ...this.#pieces.values());
    const heads = titles.map((title) => s('text', { class: 'title', x: title.x, y: title.y }, title.text));
    put(this.svg, ...heads, ...places, pieces);
    if (focused) this.focus(focused);
  }

  /** @param {SVGGElement} place @param {Cell} cell @param {Spot} spot @param {boolean} isChosen */
  #update(place, cell, spot, isChosen) {
    place.setAttribute('tabindex', cell.bet === this.#current ? '0' : '-1');
    const label = spoken(cell, spot);
    const look = `${label}|${isChosen}|${spot.sent}`;
    if (place.dataset.look === look) return;
    place.dataset.look = look;
    place.setAttribute('aria-label', label);
    place.setAttribute('aria-disabled', String(!spot.open));
    const classes = ['place', spot.open ? 'open' : 'closed', isChosen && 'chosen', `bet-${cell.bet.split(':')[0]}`];
    place.setAttribute('class', classes.filter(Boolean).join(' '));
    const [writ, pays] = writing(cell, spot);
    // The outline stays: a click that began on it would be lost with it.
    if (place.lastElementChild) put(place.lastElementChild, ...writ);
    const pieces = this.#pieces.get(cell.bet);
    if (pieces) put(pieces, pays, ...stack(cell, spot));
  }

  /** @param {string} bet */
  #preview(bet) {
    this.dispatchEvent(new CustomEvent('preview', { detail: bet }));
  }

  /** @param {string} bet */
  #look(bet) {
    if (bet === this.#chosen) return;
    this.#places.get(this.#current)?.setAttribute('tabindex', '-1');
    this.#current = bet;
    this.#chosen = bet;
    this.dispatchEvent(new CustomEvent('look', { detail: bet }));
  }

  /**
   * A finger first looks at a place, and bets when it comes back; mouse and keyboard have looked
   * before they press.
   *
   * @param {string} bet
   * @param {MouseEvent} event
   */
  #click(bet, event) {
    const isTouch = /** @type {PointerEvent} */ (event).pointerType === 'touch';
    const isFirst = isTouch && this.#armed !== bet;
    this.#look(bet);
    this.#armed = bet;
    if (!isFirst) this.dispatchEvent(new CustomEvent('bet', { detail: bet }));
  }

  /** @param {KeyboardEvent} event */
  #key(event) {
    const bet = this.#current;
    if (event.altKey || event.ctrlKey || event.metaKey) return;
    if (event.key === 'Enter' || event.key === ' ') {
      if (!event.repeat) this.dispatchEvent(new CustomEvent('bet', { detail: bet }));
    } else if (event.key === 'Delete' || event.key === 'Backspace') {
      this.dispatchEvent(new CustomEvent('down', { detail: bet }));
    } else {
      const next = this.#next(event.key);
      if (!next) return;
      this.focus(next);
    }
    event.preventDefault();
  }

  /** The place to which a key leads. @param {string} key */
  #next(key) {
    const { cells } = this.#plan;
    if (key === 'Home') return cells[0]?.bet;
    if (key === 'End') return cells.at(-1)?.bet;
    const step = { ArrowLeft: [-1, 0], ArrowRight: [1, 0], ArrowUp: [0, -1], ArrowDown: [0, 1] }[key];
    const from = cells.find((cell) => cell.bet === this.#current);
    if (!step || !from) return undefined;
    const [right = 0, down = 0] = step;
    /** How far a place is: past the edge in this direction, and sideways. @param {Cell} to */
    const far = (to) => {
      const [x, y] = [to.x + to.w / 2 - from.x - from.w / 2, to.y + to.h / 2 - from.y - from.h / 2];
      const ahead = x * right + y * down;
      const gapX = Math.max(0, to.x - from.x - from.w, from.x - to.x - to.w);
      const gapY = Math.max(0, to.y - from.y - from.h, from.y - to.y - to.h);
      const aside = right ? gapY : gapX;
      const between = right ? gapX : gapY;
      return ahead > 0.5 && (between > 0 || aside === 0)
        ? between + aside * 4 + Math.abs(right ? y : x) * 0.1
        : Infinity;
    };
    const near = cells.filter((cell) => cell !== from).map((cell) => ({ cell, at: far(cell) }));
    near.sort((a, b) => a.at - b.at);
    return near[0] && near[0].at < Infinity ? near[0].cell.bet : undefined;
  }
}
