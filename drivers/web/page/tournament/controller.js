// @ts-check
/**
 * A player's screen in a tournament: the score, what has just happened, and the one decision that is due. It takes the
 * table's place, and borrows the parts that both need, such as the dice. "More bets" gives them back and shows the felt.
 *
 * @module
 */

import { exceptionOf } from '../table/status.js';
import { words } from '../text/controller.js';
import { avatar } from '../ui/avatar.js';
import { byId, h, mark, redraw, tell } from '../ui/dom.js';
import { icon } from '../ui/icons.js';
import { loadStyles } from '../ui/later.js';
import { chip } from '../ui/pieces.js';
import { entryOf } from './entry.js';
import { Missed } from './missed.js';
import { hopeOf, momentOf, newsOf } from './moment.js';
import { Race } from './race.js';
import { turnOf } from './turn.js';
import { Ways } from './ways.js';

/** @typedef {import('../table/status.js').Status} Status */

/** The distance after which a drag on Roll throws the dice. */
const SWIPE_PX = 32;

export class Controller {
  #game;
  #autopilot;
  #ways;
  #missed;
  #race = new Race();
  #stake = h('div', { id: 'result-bet', 'aria-hidden': 'true' });
  #result = h('div', { id: 'result' });
  #moment = h('div', { id: 'moment' }, this.#stake, this.#result);
  #news = h('p', { id: 'news', role: 'status' });
  #hope = h('p', { id: 'hope' });
  #scene = h('div', { id: 'scene' }, this.#moment, this.#news, this.#hope);
  #more = h(
    'button',
    { id: 'open-felt', type: 'button', class: 'bare', onclick: () => this.showFelt(true) },
    icon('more'),
    words.moreBets,
  );
  #decision = h('div', { id: 'decision' }, this.#more);
  #element = h(
    'section',
    { id: 'controller', 'aria-label': words.label, hidden: true },
    this.#race.element,
    this.#scene,
    this.#decision,
  );
  /** The borrowed parts, each with the mark of its place at the table. @type {[HTMLElement, Comment][]} */
  #borrowed = [];
  /** The round of the latest drawing. */
  #round = 0;
  /** The latest round in which the player has touched the open felt. */
  #touchedRound = 0;
  #wasFeltOpen = false;

  /** Resolves once the controller can be shown. @param {ConstructorParameters<typeof Controller>} parts */
  static async load(...parts) {
    await loadStyles(new URL('controller.css', import.meta.url));
    return new Controller(...parts);
  }

  /** @param {import('../table/wagers.js').Wagers} wagers @param {import('../table/autopilot.js').Autopilot} autopilot */
  constructor(wagers, autopilot) {
    this.#game = wagers.game;
    this.#autopilot = autopilot;
    this.#ways = new Ways(wagers);
    this.#missed = new Missed(wagers);
    this.#missed.update();
    this.#more.before(this.#ways.element);
    this.#element.append(this.#ways.spoken);
    byId('stage').before(this.#element);
    for (const name of ['pointerdown', 'keydown'])
      addEventListener(name, () => this.#autopilot.isFeltOpen && (this.#touchedRound = this.#round), { capture: true });
    this.#followSwipes();
  }

  /** Whether it covers the table. */
  get isShown() {
    return !this.#element.hidden;
  }

  #followSwipes() {
    const go = byId('go');
    /** @type {PointerEvent | null} */
    let start = null;
    go.addEventListener('pointerdown', (event) => (start = event));
    for (const name of ['pointerup', 'pointercancel']) addEventListener(name, () => (start = null));
    addEventListener('pointermove', ({ clientX, clientY }) => {
      if (!start || Math.hypot(clientX - start.clientX, clientY - start.clientY) < SWIPE_PX) return;
      start = null;
      if (this.isShown && go.dataset.action === 'roll') go.click();
    });
  }

  /** Opens or closes the felt. @param {boolean} isOpen */
  showFelt(isOpen) {
    if (isOpen === this.#autopilot.isFeltOpen) return;
    this.#autopilot.isFeltOpen = isOpen;
    this.#touchedRound = this.#round;
    this.#game.changed();
  }

  /**
   * Advances to the scene, and returns the table's status; `null` for somebody who is not in the tournament.
   *
   * @param {import('../menu/rebuy.js').Rebuy} rebuy
   * @returns {Status | null}
   */
  step(rebuy) {
    const game = this.#game;
    const [{ scene }, entry] = [game, entryOf(game)];
    if (!scene || !entry) return null;
    const { round, point, seated } = scene.seat;
    const exception = exceptionOf(game, scene, rebuy);
    // An open felt delays every roll, so it stays only while it is in use.
    const isIdle = round !== this.#round && (!point || this.#touchedRound < this.#round);
    if (isIdle || exception || !seated || !entry.left) this.showFelt(false);
    this.#round = round;
    return exception ?? turnOf(game, scene, entry, this.#autopilot);
  }

  /**
   * @param {{isTv: boolean, dice: import('../table/game.js').Throw | null,
   *   roll: import('../../types.js').Roll | null}} view `roll` has the results of the dice on screen.
   */
  show({ isTv, dice, roll }) {
    const game = this.#game;
    const entry = isTv ? null : entryOf(game);
    const { isFeltOpen } = this.#autopilot;
    const isShown = entry !== null && !isFeltOpen && !game.night.isInLobby;
    const focused = /** @type {HTMLElement | null} */ (document.activeElement?.closest('#play *'));
    document.body.classList.toggle('entrant', entry !== null);
    if (isShown !== this.isShown) this.#toggle(isShown);
    this.#ways.show(isShown ? entry : null);
    mark(byId('go'), { hidden: this.#ways.isShown });
    if (entry && isShown) {
      this.#race.show(game, entry);
      this.#showScene(entry, dice, roll);
      const isNew = entry.is_new && entry.due > 0;
      const canBet = entry.left > 0 && game.seat?.seated && !game.seat.hosting?.paused && !game.isOffline;
      // A newcomer needs the felt only if the ways cannot be offered.
      this.#more.hidden = !canBet || (isNew && this.#ways.isShown);
      mark(this.#element, { 'data-due': this.#ways.isShown, 'data-new': isNew, 'data-shooter': game.isShooter });
    }
    if (focused && entry) this.#keepFocus(focused, isFeltOpen && !this.#wasFeltOpen);
    this.#wasFeltOpen = isFeltOpen;
  }

  /** @param {HTMLElement} focused The element that had the focus before the drawing. @param {boolean} hasOpenedFelt */
  #keepFocus(focused, hasOpenedFelt) {
    const spot = /** @type {HTMLElement | null} */ (document.querySelector('#felt [tabindex="0"]'));
    const usual = (hasOpenedFelt ? spot : this.#ways.isShown && this.#ways.preferred) || byId('go');
    const target = focused.getClientRects().length ? focused : usual;
    if (target !== document.activeElement) target.focus({ preventScroll: true });
  }

  /** @param {boolean} isShown */
  #toggle(isShown) {
    this.#element.hidden = !isShown;
    document.body.classList.toggle('controller', isShown);
    for (const [part, place] of this.#borrowed.splice(0)) place.replaceWith(part);
    if (!isShown) return;
    const borrow = (/** @type {string} */ id) => {
      const [part, place] = [byId(id), new Comment()];
      part.replaceWith(place);
      this.#borrowed.push([part, place]);
      return part;
    };
    this.#race.own.append(borrow('purse'));
    this.#moment.prepend(borrow('dice'));
    this.#scene.prepend(borrow('banner'));
    this.#scene.append(borrow('preview'), borrow('notice'));
    this.#ways.card.append(borrow('timer'));
    this.#more.before(borrow('go'));
  }

  /** @param {import('./entry.js').Entry} entry @param {import('../table/game.js').Throw | null} dice @param {import('../../types.js').Roll | null} roll */
  #showScene(entry, dice, roll) {
    const game = this.#game;
    const moment = momentOf(game, entry, dice, roll);
    const { kind, above, headline = '', below, bet } = moment;
    mark(this.#element, { 'data-moment': kind });
    redraw(this.#stake, bet && [bet.person.name, bet.person.colour, bet.amount], () =>
      bet ? [avatar(bet.person), chip(bet.amount)] : [],
    );
    redraw(this.#result, [above, headline, below, dice?.round], () => [
      !!above && h('p', { class: 'above' }, above),
      !!headline && h('p', { class: 'headline', 'data-long': headline.length > 14 }, headline),
      !!below && h('p', { class: 'below' }, below),
    ]);
    const { sentence } = this.#missed;
    /** @type {import('./moment.js').News | null} */
    const news = sentence ? { kind: 'absence', sentence } : newsOf(game, entry, roll, moment);
    // Screen readers have the absence from a message.
    mark(this.#news, { 'data-kind': news?.kind, 'aria-live': sentence ? 'off' : null });
    redraw(this.#news, [news?.sentence, news?.person?.colour], () =>
      news ? [news.person && !news.person.isYou && avatar(news.person), h('span', {}, news.sentence)] : [],
    );
    tell(this.#hope, hopeOf(game, entry));
  }
}
