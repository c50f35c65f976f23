// @ts-check
/**
 * An ordinary night's banners on the TV, for a point that is made, a seven-out and a change of the lead. They wait for the dice to land, and
 * leave out what happened before the TV came to the table.
 *
 * @module
 */

import { ranking } from '../night/ranking.js';
import { listNames, say } from '../text/format.js';
import { words } from '../text/tv.js';
import { avatar } from '../ui/avatar.js';
import { h, mark, put } from '../ui/dom.js';
import { icon } from '../ui/icons.js';
import { pair } from '../ui/pieces.js';

/** @typedef {import('../table/game.js').Game} Game */

const text = words.highlights;
const SHOWN_MS = 4000;
/** The delay before a new leader is named. The results can arrive just before the dice that caused them. */
const LEAD_DELAY_MS = 500;
/** More leaders than this are only counted. */
const MAX_NAMED = 2;

export class Highlights {
  /** Screen readers hear the table's own call. */
  #roll = h('p', { id: 'tv-roll', 'aria-hidden': 'true' });
  #lead = h('p', { id: 'tv-lead', role: 'status' });
  element = h('div', { id: 'tv-highlights' }, this.#roll, this.#lead);
  #game;
  #dice;
  /** A new roll whose dice have not landed. @type {import('../../types.js').RollResult | null} */
  #pending = null;
  /** The leaders that the room knows of, and the contest that they lead. @type {{contest: string, keys: string[]} | null} */
  #known = null;
  #leadTimer = 0;
  #clearTimer = 0;

  /** @param {Game} game @param {import('../table/dice.js').Dice} dice */
  constructor(game, dice) {
    this.#game = game;
    this.#dice = dice;
    game.addEventListener('roll', (event) => (this.#pending = /** @type {CustomEvent} */ (event).detail));
    dice.addEventListener('thrown', () => this.#clear());
  }

  /** @param {boolean} isOn */
  show(isOn) {
    if (!isOn) {
      [this.#pending, this.#known] = [null, null];
      return this.#clear();
    }
    if (this.#dice.isTumbling) return;
    this.#showRoll();
    if (this.#known?.contest !== contestOf(this.#game)) this.#showLead();
    if (this.#leadTimer) return;
    this.#leadTimer = window.setTimeout(() => {
      this.#leadTimer = 0;
      this.#showLead();
    }, LEAD_DELAY_MS);
  }

  #showRoll() {
    const roll = this.#pending;
    this.#pending = null;
    const lines = roll && roll.round === this.#dice.shown?.round && text.rolls[roll.call];
    if (!lines) return;
    mark(this.#roll, { 'data-call': roll.call });
    put(this.#roll, pair(roll.dice, 'red'), h('strong', {}, lines[0]), h('span', {}, lines[1]));
    this.#clearLater();
  }

  #showLead() {
    const { node, isRolling } = this.#game;
    const keys = isRolling || this.#dice.isTumbling ? null : currentLeaders(this.#game);
    if (!keys) return;
    const contest = contestOf(this.#game);
    const before = this.#known?.contest === contest ? this.#known.keys : keys;
    this.#known = { contest, keys };
    const isTieBroken = keys.length === 1 && before.length > 1;
    if (!isTieBroken && keys.every((key) => before.includes(key))) return;
    const named = keys.length > MAX_NAMED ? [] : keys.map((key) => node.company.person(key));
    put(
      this.#lead,
      icon('trophy'),
      ...named.map(avatar),
      h('bdi', {}, listNames(named) || say(text.several, { n: keys.length })),
      keys.length > 1 ? text.share : text.takes,
    );
    this.#clearLater();
  }

  #clearLater() {
    clearTimeout(this.#clearTimer);
    this.#clearTimer = window.setTimeout(() => this.#clear(), SHOWN_MS);
  }

  #clear() {
    put(this.#roll);
    put(this.#lead);
  }
}

/** Identifies the ranking in use. A night's terms arrive after its record, and can rank it differently. @param {Game} game */
const contestOf = ({ night }) => [night.record?.night.started_ms, Boolean(night.terms)].join();

/** The keys of the players in first place: none unless somebody is behind them, and `null` if they are unknown. @param {Game} game */
function currentLeaders({ night, table }) {
  const { record } = night;
  if (!record) return null;
  const staking = table?.bets.map(({ player }) => player);
  const rows = ranking(record.standings, 'tonight', record, staking);
  const isContested = rows.some(({ place }) => place && place > 1);
  return rows.filter(({ place }) => isContested && place === 1).map(({ key }) => key);
}
