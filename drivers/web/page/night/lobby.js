// @ts-check
/**
 * The content of a phone's lobby. An ordinary night's has the terms, the players and the invitation. A tournament's
 * has the players, with the holder on a throne, and leaves the invitation to the host's page and the TV.
 *
 * @module
 */

import { hostLink, setTournament } from '../host/host-link.js';
import { words as closingWords } from '../text/closing.js';
import { say, sentence } from '../text/format.js';
import { joinText } from '../text/join.js';
import { counted } from '../text/social.js';
import { avatar, isBot } from '../ui/avatar.js';
import { crown } from '../ui/crown.js';
import { byId, h, mark, put, redraw, tell } from '../ui/dom.js';
import { action } from '../ui/forms.js';
import { later, loadStyles } from '../ui/later.js';
import { pair } from '../ui/pieces.js';
import { Sheet } from '../ui/sheet.js';
import { showInvitation } from './invitation.js';
import { describeTerms } from './terms.js';

/** @typedef {import('../table/game.js').Game} Game */
/** @typedef {{key: string, name: string, colour: number, isOffline: boolean, wins: number}} Guest */

const text = {
  terms: 'Tonight',
  count: 'Who’s here: {n}',
  offline: 'offline',
  toTournament: 'Make it a tournament',
  goal: 'Top score wins',
  tournament: 'Tournament',
  holders: ['Reigning champion', 'Reigning champions'],
  empty: {
    title: 'Start without players?',
    what: 'Nobody is in the lobby. Those who come after the start join late.',
    yes: 'Start anyway',
    no: 'Keep waiting',
  },
};
/** The most holders on the throne. Further ones are listed with the other players. */
const MAX_HOLDERS = 3;

/** @type {Sheet | undefined} */
let question;

/** Starts the night. If no person is in the lobby, it asks first. @param {Game} game */
export async function start(game) {
  const { night, node, scene } = game;
  const send = () => hostLink.use({ type: 'start' });
  const keys = [...(scene?.players ?? []).map(({ key }) => key), ...node.company.arrivals];
  if (keys.some((key) => !night.isOffline(key) && !isBot(node.company.person(key))))
    return send().catch((error) => game.tell(sentence(error), true));
  const sheet = (question ??= new Sheet('empty-lobby', text.empty.title));
  sheet.open(
    h('p', {}, text.empty.what),
    h('button', { type: 'button', class: 'primary', autofocus: true, onclick: () => sheet.close() }, text.empty.no),
    action(sheet, text.empty.yes, () => send().then(() => sheet.close())),
  );
}

export class LobbyView {
  #game;
  #members;
  #element;
  #title = h('h3');
  #terms = h('ul', { id: 'lobby-terms' });
  #throne = h('div', { id: 'lobby-throne' });
  #count = h('h3', { 'aria-live': 'polite' });
  #players = h('ul', { id: 'lobby-players' });
  #invitation = h('div', { id: 'lobby-invitation', hidden: true });
  #rules = h(
    'button',
    { id: 'lobby-rules', type: 'button', class: 'bare', onclick: () => void this.#explain() },
    joinText.join.rules,
  );
  #offer = action(
    { error: (message) => void (message && this.#game.tell(message, true)) },
    text.toTournament,
    () => hostLink.use(setTournament()).then(() => byId('go').focus()),
    { id: 'lobby-tournament', hidden: true },
  );

  /** @param {HTMLElement} element @param {Game} game @param {import('../social/members.js').Members} members */
  constructor(element, game, members) {
    this.#element = element;
    this.#game = game;
    this.#members = members;
    loadStyles(new URL('lobby.css', import.meta.url));
    put(
      element,
      h('div', { id: 'lobby-about' }, this.#title, this.#terms, this.#rules, this.#offer),
      h('div', { id: 'lobby-people' }, this.#throne, this.#count, this.#players),
      this.#invitation,
    );
  }

  draw() {
    const { night, node } = this.#game;
    const [isTournament, isHost] = [night.tournament !== null, hostLink.state !== null];
    mark(this.#element, { 'data-host': isHost, 'data-tournament': isTournament });
    this.#offer.hidden = hostLink.state?.night?.tournament !== null;
    tell(this.#title, isTournament ? text.tournament : text.terms);
    const terms = isTournament ? [] : describeTerms(night.terms);
    redraw(this.#terms, terms, () => terms.map((term) => h('li', {}, term)));
    this.#drawPeople(isTournament);
    if (isTournament && !isHost) this.#invitation.remove();
    else {
      if (!this.#invitation.isConnected) this.#element.append(this.#invitation);
      void showInvitation(this.#invitation, node, this.#members.view);
    }
  }

  /** @param {boolean} isTournament */
  #drawPeople(isTournament) {
    const { night, scene } = this.#game;
    /** @param {{key: string, name: string, colour: number}} person @returns {Guest} */
    const guestOf = ({ key, name, colour }) => ({
      key,
      name,
      colour,
      isOffline: night.isOffline(key),
      wins: night.terms?.wins?.[key] ?? 0,
    });
    const players = [...(scene?.players ?? []), ...this.#members.arrivals]
      .map(guestOf)
      .sort((a, b) => Number(isBot(a)) - Number(isBot(b)));
    const crowned = night.terms?.holders ?? [];
    // A holder who has not come keeps the throne, but must not look present.
    const holders = (isTournament ? crowned.slice(0, MAX_HOLDERS) : []).map(
      (key) => players.find((player) => player.key === key) ?? { ...guestOf(night.personOf(key)), isOffline: true },
    );
    const others = players.filter(({ key }) => !holders.some((holder) => holder.key === key));
    tell(this.#count, say(text.count, { n: players.filter(({ isOffline }) => !isOffline).length }));
    this.#count.classList.toggle('heard', isTournament);
    redraw(this.#throne, [isTournament, holders], () =>
      holders.length ? throneOf(holders) : isTournament ? [pair([5, 4], 'red'), h('p', {}, text.goal)] : [],
    );
    redraw(this.#players, [others, crowned], () =>
      others.map((player) => h('li', {}, ...labelOf(player, crowned.includes(player.key)))),
    );
  }

  async #explain() {
    const { night, rules } = this.#game;
    const { tournament } = night;
    if (tournament) (await later(() => import('./primer.js'))).openPrimer(tournament, rules);
    else (await later(() => import('../table/rules.js'))).openRules(rules);
  }
}

/** @param {Guest[]} holders */
const throneOf = (holders) => [
  h(
    'ul',
    {},
    ...holders.map((holder) =>
      h(
        'li',
        { 'data-player': holder.key },
        ...labelOf(holder, true),
        holder.wins > 0 && h('span', { class: 'wins' }, counted(holder.wins, closingWords.win)),
      ),
    ),
  ),
  h('p', {}, text.holders[Number(holders.length > 1)]),
];

/** @param {Guest} player @param {boolean} isHolder */
const labelOf = (player, isHolder) => [
  isHolder && crown(),
  avatar(player),
  h('bdi', {}, player.name),
  player.isOffline && h('small', {}, ` ${text.offline}`),
];
