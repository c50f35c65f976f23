// @ts-check
/**
 * A betting spot: a button with its print, the player's chips, and a marker for each other player on it.
 * The button itself is never replaced, so a press that spans a redraw still counts.
 *
 * @module
 */

import { chips, say } from '../text/format.js';
import { words } from '../text/table.js';
import { h, mark, redraw, tell } from '../ui/dom.js';
import { chip, crowd, marker, pair, short } from '../ui/pieces.js';
import { diceOf, nameOf, quoteOf, stemOf } from './bets.js';

/**
 * Everything that spots show.
 *
 * @typedef {object} View
 * @property {import('../table/game.js').Game} game
 * @property {import('../table/wagers.js').Wagers} wagers
 * @property {import('../../types.js').Roll | null} roll The roll whose results are lit.
 * @property {string[]} hinted The bets that the player is invited to tap.
 * @property {boolean} isTv Whether the page's player is shown like any other.
 * @property {boolean} isSimple Whether the empty spots that need a point are blank, for a newcomer.
 */

/** The most markers on one spot. The last one counts the rest. */
const MAX_MARKERS = 4;

/** The spot of each button. @type {WeakMap<Element, Spot>} */
const spots = new WeakMap();

/** The spot that contains an element. @param {EventTarget | null} target */
export function spotAt(target) {
  const button =
    target instanceof Element && (target.closest('.spot') ?? target.closest('.arm')?.previousElementSibling);
  return button ? spots.get(button) : undefined;
}

/** A payout in full, such as `7 to 6`, or nothing if it is not known yet. @param {import('../table/game.js').Game} game @param {string} bet */
export function payout(game, bet) {
  if (bet === 'field') return words.felt.fieldPays;
  const point = game.seat?.point;
  const needsPoint = /^odds:(dont_)?pass$/.test(bet);
  if (!game.seat || (needsPoint && !point)) return '';
  const key = needsPoint ? `${bet} ${point}` : bet;
  if (!game.pays.has(key)) game.pays.set(key, quoteOf(game, bet, point).pays);
  return game.pays.get(key) ?? '';
}

/** A payout that fits on a spot. @param {import('../table/game.js').Game} game @param {string} bet */
function shortPayout(game, bet) {
  const ratios = payout(game, bet).match(/\d+ to \d+/g) ?? [];
  return ratios.length > 1 ? say(words.felt.upTo, { n: ratios.at(-1) ?? '' }) : (ratios[0] ?? '');
}

export class Spot {
  /** Set by the TV view, which loads later. @type {typeof import('./stakes.js').showStakes | undefined} */
  static showStakes;

  #note = h('small');
  /** Everything on the spot as one phrase, for screen readers. */
  #spoken = h('span', { class: 'heard' });
  #friends = h('span', { class: 'pile friends', 'aria-hidden': 'true' });
  #own = h('span', { class: 'pile own', 'aria-hidden': 'true' });
  #gain = h('b', { class: 'gain', 'aria-hidden': 'true' });
  #options;

  /**
   * @param {string} bet The bet that a tap makes.
   * @param {object} [options]
   * @param {string} [options.kind] Classes.
   * @param {Node | string} [options.print] By default the bet's dice or name.
   * @param {(game: import('../table/game.js').Game) => string} [options.note] By default the payout.
   * @param {string[]} [options.covers] All bets whose chips lie here.
   * @param {string} [options.name] The accessible name, if it is not the bet's.
   * @param {number[]} [options.totals] The totals that light the spot even if nobody is on it.
   */
  constructor(bet, options = {}) {
    const dice = diceOf(bet);
    const { kind = '', print = dice ? pair(dice) : nameOf(bet), covers = [bet] } = options;
    this.#options = options;
    this.covers = covers;
    this.bet = bet;
    this.element = h(
      'button',
      { type: 'button', class: `spot ${kind}`, 'data-bet': bet, tabindex: -1 },
      h(
        'span',
        { class: 'print', 'aria-hidden': 'true' },
        typeof print === 'string' ? h('strong', {}, print) : print,
        this.#note,
      ),
      this.#spoken,
      this.#friends,
      this.#own,
      this.#gain,
    );
    tell(this.#spoken, options.name ?? nameOf(bet));
    spots.set(this.element, this);
  }

  /** @param {View} view */
  show(view) {
    const { game, wagers, hinted, isTv } = view;
    const { element, covers } = this;
    tell(this.#note, this.#options.note?.(game) ?? words.felt.notes[this.bet] ?? shortPayout(game, this.bet));
    const own = (isTv ? [] : covers.filter((bet) => wagers.stake(bet))).map((bet) => ({
      bet,
      amount: wagers.stake(bet),
      sent: wagers.sent(bet),
      isOff: game.seat?.bets.find((up) => up.bet === bet)?.working === false,
    }));
    const friends = (game.scene?.players ?? []).filter(
      ({ isYou, bets }) => (isTv || !isYou) && bets.some(({ bet }) => covers.includes(bet)),
    );
    this.#showChips(own);
    if (!isTv || !Spot.showStakes?.(this.#friends, friends, covers)) this.#showMarkers(friends);
    this.#showResult(view);
    const isClosed = !isTv && !game.isRolling && !wagers.choice(this.bet);
    const isUnused = !own.length && !friends.length && !element.matches('[data-result], :focus');
    mark(element, {
      inert: view.isSimple && isUnused && element.matches('.come, .dont-come, .odds, .lay, .shelf'),
      'data-bet': this.bet,
      'data-up': wagers.up(this.bet) || null,
      'data-sent': wagers.sent(this.bet) || null,
      'data-chips': own.length || null,
      'data-closed': isClosed,
      'data-hinted': covers.some((bet) => hinted.includes(bet)),
    });
    const { felt } = words;
    const pays = payout(game, this.bet);
    const facts = [
      this.#options.name ?? nameOf(this.bet),
      pays && say(felt.pays, { pays }),
      ...own.flatMap(({ bet, amount, sent, isOff }) => [
        amount > sent &&
          say(bet === covers[0] && !this.#options.name ? felt.up : felt.upOn, {
            bet: nameOf(bet),
            n: chips(amount - sent),
          }),
        sent && say(felt.sent, { n: chips(sent) }),
        isOff && felt.isOff,
      ]),
      ...friends.map(({ name }) => name),
      isClosed && felt.closed,
    ];
    tell(this.#spoken, facts.filter(Boolean).join(', '));
  }

  /** @param {{bet: string, amount: number, sent: number, isOff: boolean}[]} own */
  #showChips(own) {
    redraw(this.#own, own, () =>
      own.map(({ bet, amount, sent, isOff }) => {
        const hasCaption = this.covers.length > 1 && (own.length > 1 || bet !== this.covers[0] || this.#options.name);
        const caption = hasCaption && words.felt.captions[bet.startsWith('odds:') ? 'odds' : stemOf(bet)];
        return h(
          'span',
          { class: `stake${sent ? ' sent' : ''}${isOff ? ' off' : ''}` },
          chip(amount),
          isOff && h('b', { class: 'off-tag' }, words.stage.off),
          caption && h('small', {}, caption),
        );
      }),
    );
  }

  /** @param {import('../../types.js').Person[]} friends */
  #showMarkers(friends) {
    const shown = friends.length > MAX_MARKERS ? friends.slice(0, MAX_MARKERS - 1) : friends;
    redraw(
      this.#friends,
      friends.map(({ name, colour }) => [name, colour]),
      () =>
        [...shown.map(marker), ...(shown === friends ? [] : [crowd(friends.length - shown.length)])].map((piece) =>
          h('span', {}, piece),
        ),
    );
  }

  /** @param {View} view */
  #showResult({ roll, isTv }) {
    const here = (/** @type {import('../../types.js').RollResult['bets']} */ bets) =>
      bets.filter(({ bet }) => this.covers.includes(bet));
    const own = here(roll && !isTv ? roll.own.bets : []);
    const net = own.reduce((sum, bet) => sum + bet.net, 0);
    const all = Object.values(roll?.results ?? {}).flatMap(({ bets }) => here(bets));
    const isHit = Boolean(roll && this.#options.totals?.includes(roll.dice[0] + roll.dice[1]));
    const hasWon = net ? net > 0 : isHit || (isTv && all.some(({ result }) => result === 'win'));
    const hasLost = net < 0 || (isTv && all.some(({ result }) => result === 'lose'));
    mark(this.element, { 'data-result': hasWon ? 'won' : hasLost ? 'lost' : null });
    tell(this.#gain, net ? `${net > 0 ? '+' : '−'}${short(Math.abs(net))}` : '');
  }
}
