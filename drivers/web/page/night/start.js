// @ts-check
/**
 * The start of a night. Until the host says that everybody is in, the lobby of `lobby.js` takes the table's
 * place. The TV has its own.
 *
 * @module
 */

import { hostLink } from '../host/host-link.js';
import { words } from '../text/night.js';
import { byId, h, mark, put } from '../ui/dom.js';
import { later } from '../ui/later.js';
import { Guard } from '../ui/taps.js';
import { describeTerms } from './terms.js';

/** @typedef {import('../table/game.js').Game} Game */

const text = words.lobby;

/** The table's status in the lobby. @param {Game} game @returns {import('../table/status.js').Status | null} */
export function lobbyStatusOf({ night, seat, isBroke }) {
  if (!night.isInLobby) return null;
  if (hostLink.state?.night) return { sentence: text.youStart, button: 'start' };
  return { sentence: text.waiting, button: seat?.seated ? 'isIn' : isBroke ? 'watching' : 'sitIn' };
}

/** Tells the host's program that everybody is in. @param {Game} game */
export const startNight = async (game) => (await later(() => import('./lobby.js'))).start(game);

export class NightLobby {
  #game;
  #members;
  #element = h('section', { id: 'night-lobby', 'aria-label': text.label, tabindex: 0, hidden: true });
  /** A tap that was meant for the lobby must not bet. */
  #guard = new Guard((isOn) => mark(byId('felt'), { 'data-guarded': isOn }));
  /** The night for which the page has taken a seat. A player who then leaves stays out. @type {object | null} */
  #attended = null;
  /** @type {Promise<import('./lobby.js').LobbyView> | undefined} */
  #view;

  /** @param {Game} game @param {import('../social/members.js').Members} members */
  constructor(game, members) {
    this.#game = game;
    this.#members = members;
    byId('felt').before(this.#element);
  }

  /** @param {boolean} isTv */
  show(isTv) {
    const { night } = this.#game;
    const isShown = night.isInLobby && !isTv;
    // A tournament's `Presence` takes the seat.
    if (!isTv && !night.tournament) this.#attend();
    if (isShown === this.#element.hidden) this.#toggle(isShown);
    if (!isShown) return;
    this.#view ??= later(() => import('./lobby.js')).then(
      ({ LobbyView }) => new LobbyView(this.#element, this.#game, this.#members),
    );
    void this.#view.then((view) => view.draw());
  }

  /** @param {boolean} isShown */
  #toggle(isShown) {
    const game = this.#game;
    const focused = document.activeElement;
    this.#element.hidden = !isShown;
    for (const id of ['top', 'play']) mark(byId(id), { 'data-lobby': isShown });
    const terms = game.night.tournament ? [] : describeTerms(game.night.terms);
    if (isShown) put(byId('call'), [lobbyStatusOf(game)?.sentence, ...terms].join(' '));
    else if (game.seat?.hosting?.paused === false) {
      this.#guard.start();
      if (!game.night.tournament) game.confirm(text.started);
    }
    if (focused?.closest('#play')) byId('go').focus({ preventScroll: true });
  }

  /** Takes a seat, which is how a member from an earlier night appears in the lobby and gets equal chips. */
  #attend() {
    const game = this.#game;
    const { record, terms, isInLobby } = game.night;
    const own = game.seat?.player;
    if (!record || !own || record === this.#attended || own === record.host || game.isRemoved) return;
    const isListed = (/** @type {'tonight' | 'overall'} */ period) =>
      record.night[period].players.some(({ key }) => key === own);
    const awaitsChips = terms?.equal_chips && !isListed('tonight');
    // In a practice game, the bots hand the dice to the host's player once that one sits.
    const others = record.night.tonight.players.filter(({ key }) => key !== own && key !== record.host);
    const isPractice =
      hostLink.isHeld && others.length > 0 && others.every(({ key }) => record.view?.bots.includes(key));
    if (
      !isListed('overall') ||
      !(isInLobby || awaitsChips || (isPractice && !terms?.goal && !game.table?.history.length))
    )
      return;
    this.#attended = record;
    void game.sit();
  }
}
