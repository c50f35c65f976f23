// @ts-check
/**
 * The controller's one decision: how to bet the stake. On the last come-out, a raise that can win replaces the three
 * ways as the main buttons.
 *
 * @module
 */

import { isBetweenRounds } from '../night/rules.js';
import { words } from '../text/controller.js';
import { chips, say } from '../text/format.js';
import { byId, h, mark, redraw, tell } from '../ui/dom.js';
import { chip } from '../ui/pieces.js';
import { ofTab } from '../ui/stored.js';
import { Guard } from '../ui/taps.js';
import { entryOf } from './entry.js';
import { lastNeedOf } from './need.js';

/** @typedef {import('./entry.js').Entry} Entry */
/** @typedef {keyof typeof words.ways} Way */
/** @typedef {{way: Way, isChase: boolean, button: HTMLButtonElement}} Option */

const text = words.card;
/** @type {Record<Way, string>} */
const BETS = { cautious: 'pass', bold: 'pass', contrary: 'dont_pass' };
/** The odds of the bold way, as a multiple of the stake. */
const ODDS = 2;

export class Ways {
  #wagers;
  #options = [
    ...['cautious', 'contrary'].map((way) => this.#option(/** @type {Way} */ (way), true)),
    ...Object.keys(BETS).map((way) => this.#option(/** @type {Way} */ (way), false)),
  ];
  #title = h('h3', { id: 'stake-title' });
  #need = h('p', { id: 'stake-need' });
  /** The question, beside which the controller puts the timer. */
  card = h('div', { id: 'stake-card' }, h('div', {}, this.#title, this.#need));
  element = h(
    'div',
    { id: 'ways', role: 'group', 'aria-labelledby': 'stake-title', hidden: true },
    this.card,
    ...this.#options.map(({ button }) => button),
  );
  spoken = h('p', { id: 'stake-call', class: 'heard', role: 'status' });
  /** A tap that was meant for Roll must not bet. */
  #guard = new Guard((isOn) => this.#options.forEach(({ button }) => mark(button, { 'aria-disabled': String(isOn) })));
  /** @type {Way} */
  #latest = 'cautious';
  /** The come-out whose odds are still to be bet. */
  #bold = ofTab.get('bold');
  /** The amount on the buttons of the chase. */
  #raise = 0;

  /** @param {import('../table/wagers.js').Wagers} wagers */
  constructor(wagers) {
    this.#wagers = wagers;
    // This cannot wait for the dice to land, because the page gets ready at once.
    wagers.game.addEventListener('change', () => this.#addOdds());
  }

  /** @param {Way} way @param {boolean} isChase @returns {Option} */
  #option(way, isChase) {
    const id = `${isChase ? 'chase' : 'way'}-${way}`;
    return { way, isChase, button: h('button', { id, type: 'button', onclick: () => this.#bet(way, isChase) }) };
  }

  get isShown() {
    return !this.element.hidden;
  }

  /** The button of the player's latest way, or else the first. */
  get preferred() {
    const shown = this.#options.filter(({ button }) => !button.hidden);
    return (shown.find(({ way }) => way === this.#latest) ?? shown[0])?.button;
  }

  /** @param {Entry | null} entry `null` hides the ways. */
  show(entry) {
    const wasShown = this.isShown;
    this.element.hidden = !entry || !this.#isOffered(entry);
    if (!entry || !this.isShown) return tell(this.spoken, '');
    if (!wasShown) this.#guard.start();
    const { tournament, round, stake, left } = entry;
    const need = lastNeedOf(this.#wagers.game, entry);
    const usual = entry.is_new ? text.first : isBetweenRounds(tournament) ? text.round : text.usual;
    const title = say(left === 1 ? text.last : usual, { round, stake: chips(stake) });
    tell(this.#title, title);
    redraw(this.#need, need, () => (need ? [h('b', {}, need.fact), ' ', need.advice] : []));
    tell(this.spoken, [`${title}.`, need?.fact, need?.advice].filter(Boolean).join(' '));
    this.#raise = need?.bet ?? 0;
    mark(this.element, { 'data-last': left === 1, 'data-chase': this.#raise > 0 });
    for (const option of this.#options) this.#draw(option, entry, need?.barred ?? 0);
  }

  /** @param {Option} option @param {Entry} entry @param {number} barred The side on which the raise cannot win. */
  #draw({ way, isChase, button }, { stake, room, is_new: isNew }, barred) {
    const raise = this.#raise;
    const side = way === 'contrary' ? -1 : 1;
    const canWin = raise > 0 && side !== barred;
    // Bold needs room for odds, and a chase for just the stake is the same bet as the plain way.
    const isUseful = isChase ? canWin : way === 'bold' ? !raise && room > stake : !(canWin && raise === stake);
    const [name, bet, plain] = words.ways[way];
    const amount = isChase ? raise : stake;
    const sentence = say(words.stake, { n: chips(amount), side: words.sides[Number(side > 0)] ?? '' });
    // A crapless table has no Don't pass.
    mark(button, { hidden: !isUseful || !this.#wagers.choice(BETS[way]), class: (isChase || !raise) && 'primary' });
    redraw(button, [amount, raise, isNew], () => {
      if (raise) return [h('b', {}, sentence)];
      const label = h('span', {}, h('b', {}, name), ' ', h('small', {}, isNew ? plain : bet));
      return [chip(amount), label, h('span', { class: 'heard' }, `, ${say(words.chips, { n: chips(amount) })}`)];
    });
  }

  get #comeOut() {
    const { record, tournament } = this.#wagers.game.night;
    return `${record?.night.started_ms} ${tournament?.played}`;
  }

  /** A player who has a part of the stake up, or cannot afford it, needs the felt. @param {Entry} entry */
  #isOffered({ due }) {
    const wagers = this.#wagers;
    const { seat, isOffline, doing } = wagers.game;
    // The sandbox bets for its visitor without the wagers, and a tap must not add the other side.
    if (doing.has('bet')) return false;
    if (!due || !seat?.seated || seat.hosting?.paused || isOffline || seat.balance < due) return false;
    return !wagers.stake('pass') && !wagers.stake('dont_pass') && Object.values(BETS).some((bet) => wagers.choice(bet));
  }

  /** @param {Way} way @param {boolean} isChase */
  #bet(way, isChase) {
    const wagers = this.#wagers;
    const entry = entryOf(wagers.game);
    if (this.#guard.isOn || !entry || !this.#isOffered(entry)) return;
    // While the dice tumble, the buttons are still those of the previous come-out.
    if (byId('play').hasAttribute('data-tumbling')) return;
    if (isChase) void wagers.make([{ bet: BETS[way], amount: this.#raise }]);
    else wagers.placeAgreed({ bet: BETS[way], amount: entry.due });
    this.#latest = way;
    ofTab.set('bold', (this.#bold = way === 'bold' ? this.#comeOut : null));
  }

  /** Bets the odds of the bold way, once. */
  #addOdds() {
    const wagers = this.#wagers;
    const { seat, node } = wagers.game;
    const entry = this.#bold && entryOf(wagers.game);
    if (!entry) return;
    const [bet, choice] = ['odds:pass', wagers.choice('odds:pass')];
    const isWanted = this.#bold === this.#comeOut && wagers.stake('pass') > 0;
    const isPossible = choice && seat?.point && seat.seated && node.condition.online;
    if (isWanted && !isPossible) return;
    ofTab.set('bold', (this.#bold = null));
    if (!isWanted || !choice || wagers.stake(bet)) return;
    const most = Math.floor((ODDS * entry.stake) / choice.unit) * choice.unit;
    const amount = wagers.fit(bet, most);
    if (amount && amount <= most) wagers.placeAgreed({ bet, amount }, say(words.odds, { n: chips(amount) }));
  }
}
