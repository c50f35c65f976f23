// @ts-check
/**
 * The three ways to bet a tournament's stake, which take the dock's place while it is due. A card then covers the felt
 * at a player's first come-out, between rounds, and at the last come-out.
 *
 * @module
 */

import { isBetweenRounds } from '../night/rules.js';
import { chips, say } from '../text/format.js';
import { words as tableWords } from '../text/table.js';
import { words } from '../text/tournament.js';
import { avatar } from '../ui/avatar.js';
import { byId, h, mark, redraw, tell } from '../ui/dom.js';
import { ofTab } from '../ui/stored.js';
import { Guard } from '../ui/taps.js';
import { entryOf, lastNeedOf } from './entry.js';

/** @typedef {import('./entry.js').Entry} Entry */
/** @typedef {keyof typeof words.ways} Way */

const text = words.card;
/** @type {Record<Way, string>} */
const BETS = { cautious: 'pass', bold: 'pass', contrary: 'dont_pass' };
const WAYS = /** @type {Way[]} */ (Object.keys(BETS));
/** The odds of the bold way, as a multiple of the stake. */
const ODDS = 2;
/** The number of leaders on the card. The player's own row is added. */
const LEADERS = 5;

export class Ways {
  #wagers;
  #buttons = WAYS.map((way) => {
    const note = h('small');
    const attributes = { id: `way-${way}`, type: 'button', class: 'primary', onclick: () => this.#bet(way) };
    return { way, note, button: h('button', attributes, h('b', {}, words.ways[way][0]), ' ', note) };
  });
  #element = h(
    'div',
    { id: 'ways', role: 'group', 'aria-label': words.waysLabel, hidden: true },
    ...this.#buttons.map(({ button }) => button),
  );
  #card = h('section', { id: 'stake-card', 'aria-labelledby': 'stake-title', tabindex: 0, hidden: true });
  #spoken = h('p', { id: 'stake-call', class: 'heard', role: 'status' });
  /** A tap that was meant for the dock must not bet. */
  #guard = new Guard((isOn) => this.#buttons.forEach(({ button }) => mark(button, { 'aria-disabled': String(isOn) })));
  /** @type {Way} */
  #latest = 'cautious';
  /** The come-out whose odds are still to be bet. */
  #bold = ofTab.get('bold');

  /** @param {import('../table/wagers.js').Wagers} wagers */
  constructor(wagers) {
    this.#wagers = wagers;
    byId('dock').before(this.#card, this.#element, this.#spoken);
  }

  /** @param {boolean} isAllowed Whether the view and the mode allow bets. */
  show(isAllowed) {
    const { game } = this.#wagers;
    const entry = isAllowed ? entryOf(game) : null;
    if (entry) this.#addOdds(entry);
    const offer = entry && this.#isOffered(entry) ? entry : null;
    const [focused, wasShown] = [document.activeElement, !this.#element.hidden];
    const hasCard = offer !== null && this.#drawCard(offer);
    mark(this.#element, { hidden: !offer });
    mark(this.#card, { hidden: !hasCard });
    mark(byId('play'), { 'data-stake': offer && (hasCard ? 'card' : 'ways') });
    const news = hasCard ? [...this.#card.querySelectorAll('h3, p')].map(({ textContent }) => textContent) : [];
    tell(this.#spoken, offer ? [...news, say(words.status.due, { n: chips(offer.stake) })].join('\n') : '');
    if (!offer) {
      if (focused?.closest('#ways, #stake-card')) byId('go').focus({ preventScroll: true });
      return;
    }
    for (const { way, note, button } of this.#buttons) {
      tell(note, say(words.ways[way][1] ?? '', { n: chips(offer.stake) }));
      mark(button, { hidden: !this.#ways.includes(way) });
    }
    if (!wasShown) this.#guard.start();
    if (focused?.closest(hasCard ? '#dock, #felt, #more-bets' : '#dock'))
      byId(`way-${this.#latest}`).focus({ preventScroll: true });
  }

  /** A crapless table has no Don't pass. */
  get #ways() {
    return WAYS.filter((way) => this.#wagers.choice(BETS[way]));
  }

  get #comeOut() {
    const { record, tournament } = this.#wagers.game.night;
    return `${record?.night.started_ms} ${tournament?.played}`;
  }

  /** A player who has a part of the stake up, or cannot afford it, needs the dock. @param {Entry} entry */
  #isOffered({ due }) {
    const wagers = this.#wagers;
    const { seat, isOffline } = wagers.game;
    if (!due || !seat?.seated || seat.hosting?.paused || isOffline || seat.balance < due) return false;
    return !wagers.stake('pass') && !wagers.stake('dont_pass') && this.#ways.length > 0;
  }

  /** @param {Way} way @param {number} [raised] A larger amount than the stake. */
  #bet(way, raised) {
    const wagers = this.#wagers;
    const entry = entryOf(wagers.game);
    if (this.#guard.isOn || !entry || !this.#isOffered(entry)) return;
    // While the dice tumble, the buttons are still those of the previous come-out.
    if (byId('play').hasAttribute('data-tumbling')) return;
    if (raised) void wagers.make([{ bet: BETS[way], amount: raised }]);
    else wagers.placeAgreed({ bet: BETS[way], amount: entry.due });
    this.#latest = way;
    ofTab.set('bold', (this.#bold = way === 'bold' ? this.#comeOut : null));
  }

  /** Bets the odds of the bold way, once. @param {Entry} entry */
  #addOdds({ stake }) {
    const wagers = this.#wagers;
    const { seat, node } = wagers.game;
    const [bet, choice] = ['odds:pass', wagers.choice('odds:pass')];
    const isWanted = this.#bold === this.#comeOut && wagers.stake('pass') > 0;
    const isPossible = choice && seat?.point && seat.seated && node.condition.online;
    if (!this.#bold || (isWanted && !isPossible)) return;
    ofTab.set('bold', (this.#bold = null));
    if (!isWanted || !choice || wagers.stake(bet)) return;
    const most = Math.floor((ODDS * stake) / choice.unit) * choice.unit;
    const amount = wagers.fit(bet, most);
    if (amount && amount <= most) wagers.placeAgreed({ bet, amount }, say(words.odds, { n: chips(amount) }));
  }

  /** Returns whether this come-out has a card. @param {Entry} entry */
  #drawCard(entry) {
    const { game } = this.#wagers;
    const { tournament, round, stake, left, skipped } = entry;
    const isFirst = skipped >= tournament.played;
    if (!isFirst && left > 1 && !isBetweenRounds(tournament)) return false;
    const rows = game.night.ranked.filter(({ isYou }, index) => isYou || index < LEADERS);
    const need = lastNeedOf(game, entry);
    const title = isFirst ? text.first : left === 1 ? text.last : text.round;
    const chase = (/** @type {Way} */ way) =>
      h(
        'button',
        { id: `chase-${way}`, type: 'button', onclick: () => this.#bet(way, need?.bet) },
        say(words.ways[way][1] ?? '', { n: chips(need?.bet ?? 0) }),
      );
    redraw(this.#card, [entry, rows, need], () => [
      h('h3', { id: 'stake-title' }, say(title, { round, stake: chips(stake) })),
      !entry.has_place && h('p', {}, words.noPlace),
      need && h('p', { id: 'stake-need' }, h('b', {}, need.fact), ' ', need.advice),
      need?.bet && h('div', { id: 'chase' }, ...this.#ways.filter((way) => way !== 'bold').map(chase)),
      ...(isFirst ? introductionOf(entry, this.#ways, game.rules) : [standingsOf(rows)]),
    ]);
    return true;
  }
}

/** @param {Entry} entry @param {Way[]} ways @param {{crapless?: boolean}} rules */
function introductionOf({ skipped, score, stake, has_place: hasPlace, tournament }, ways, { crapless = false }) {
  const items = ways.flatMap((way) => {
    const [name, , how = ''] = words.ways[way];
    return [
      h('dt', {}, name),
      h('dd', {}, say(how, { odds: chips(ODDS * stake), naturals: text.naturals[Number(crapless)] ?? '' })),
    ];
  });
  return [
    skipped > 0 && hasPlace && h('p', {}, say(tournament.is_fair ? text.late : text.lateAndLast, { n: chips(score) })),
    h('p', {}, text.comeOut),
    h('dl', {}, ...items),
  ];
}

/** @param {import('../night/state.js').NightState['ranked']} rows */
function standingsOf(rows) {
  const items = rows.map((row) =>
    h(
      'li',
      { class: row.isYou && 'own' },
      h('span', { class: 'rank' }, row.place ?? '–'),
      avatar(row),
      h('bdi', {}, row.isYou ? tableWords.rail.you : row.name),
      h('b', {}, chips(row.score)),
    ),
  );
  return h('ol', { id: 'round-standings' }, ...items);
}
