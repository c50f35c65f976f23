// @ts-check
/**
 * The TV view for a shared screen: the felt, or a tournament's stage (`tv/show.js`), beside the standings and the join
 * code. Until a night starts, it is a lobby, in which `tv-lobby.css` gives the felt's place to the invitation, the terms,
 * an example or the champions, and the players. `tv` in the address's fragment turns the view on, and loads its styles.
 *
 * @module
 */

import { numbersOf } from '../felt/bets.js';
import { Spot } from '../felt/spot.js';
import { showStakes } from '../felt/stakes.js';
import { askForTv, wantsTv } from '../join/address.js';
import { describeLink, joinCode, qrCode } from '../menu/invite.js';
import { describeTerms } from '../night/terms.js';
import { post } from '../node/server.js';
import { chips, leadOf, say } from '../text/format.js';
import { joinText } from '../text/join.js';
import { menuText } from '../text/menu.js';
import { words as tv } from '../text/tv.js';
import { crownSeats, showChampions } from '../tv/champions.js';
import { exampleHand } from '../tv/example.js';
import { Highlights } from '../tv/highlights.js';
import { Show } from '../tv/show.js';
import { SOUNDS } from '../tv/sounds.js';
import { followArrow } from '../ui/arrows.js';
import { isBot } from '../ui/avatar.js';
import { byId, h, mark, put, redraw, tell } from '../ui/dom.js';
import { loadStyles } from '../ui/later.js';
import { Arrival } from './arrival.js';

/** @typedef {import('./game.js').Game} Game */

/** The example's bet in a night without a stake. */
const EXAMPLE_BET = 10;
/** The time for which the felt shows the spots that a roll has decided. */
const LIT_MS = 4000;
const STYLES = ['tv.css', 'tv-lobby.css', '../tv/room.css', '../tv/show.css'];

/** Whether no dice have been thrown tonight. A night may start at the table of the one before. @param {Game} game @param {number} startedMs */
function isBeforeFirstRoll({ scene, isRolling }, startedMs) {
  if (!scene || isRolling) return false;
  return !scene.table.history.length || (scene.roll !== null && scene.roll.time_ms < startedMs);
}

/** A tournament's terms, in few enough words for a room. @param {import('../../types.js').Tournament} tournament */
function roundsOf({ chips: start, stakes }) {
  const { goal, rule, round, stake } = tv.tournament;
  const tiles = stakes.map((amount, index) =>
    h('li', {}, h('span', {}, say(round, { n: index + 1 }), h('small', {}, stake)), h('b', {}, chips(amount))),
  );
  return [h('p', { class: 'rule' }, say(goal, { n: chips(start) }), h('br'), ` ${rule}`), h('ol', {}, ...tiles)];
}

export class Tv {
  #isOn = false;
  #code = h('div', { id: 'tv-join' });
  #places = h('p', { id: 'tv-places' });
  #welcome = h('div', { id: 'tv-welcome' });
  #example = h('div', { id: 'tv-example' });
  #champions = h('div', { id: 'tv-champions' });
  #soundNote = h('p', { id: 'tv-sound' });
  #arrival;
  #highlights;
  #show;
  /** @type {Promise<void> | undefined} */
  #prepared;
  #lightTimer = 0;
  /** The start time of the latest night in which the page has seen the host's lobby, or a person's bet. @type {number | null} */
  #begunMs = null;

  /**
   * @param {Game} game
   * @param {import('../social/standings.js').Standings} standings
   * @param {import('../social/members.js').Members} members
   * @param {import('./dice.js').Dice} dice
   * @param {import('../ui/sound.js').Sound} sound
   */
  constructor(game, standings, members, dice, sound) {
    this.game = game;
    this.standings = standings;
    this.members = members;
    this.dice = dice;
    this.sound = sound;
    Spot.showStakes = showStakes;
    this.#arrival = new Arrival(game);
    this.#highlights = new Highlights(game, dice);
    this.#show = new Show(game, dice, sound);
    byId('leave-tv').addEventListener('click', () => askForTv(false));
    document.addEventListener('keydown', (event) => this.#isOn && followArrow(event, byId('top'), 'mute'));
    for (const source of [game, members, sound]) source.addEventListener('change', () => this.#draw());
    game.addEventListener('podium', (event) => {
      if (this.#isOn) sound.play(/** @type {CustomEvent} */ (event).detail === 1 ? 'winner' : 'place');
    });
    dice.addEventListener('landed', () => {
      this.#light();
      this.#draw();
    });
  }

  /** @param {boolean} isOn */
  async show(isOn) {
    document.body.classList.toggle('tv', isOn);
    if (isOn) await (this.#prepared ??= this.#prepare());
    // The address may have changed while the styles loaded.
    if (isOn === this.#isOn || isOn !== wantsTv()) return;
    this.#isOn = isOn;
    byId('tv').hidden = !isOn;
    if (isOn) this.sound.start();
    this.#light();
    this.#draw();
    await this.showCode();
  }

  async #prepare() {
    await Promise.all(STYLES.map((path) => loadStyles(new URL(path, import.meta.url))));
    byId('flights').before(this.#highlights.element, this.#show.element);
    const standings = h('div', { id: 'tv-standings' }, h('h2', {}, tv.standings), this.standings.element);
    put(byId('tv'), this.#welcome, this.#champions, this.#example, standings, this.#show.scores, this.#code);
    byId('mute').before(this.#soundNote);
    new MutationObserver(() => this.#crown()).observe(byId('rail'), { childList: true, subtree: true });
  }

  #crown() {
    crownSeats((document.body.matches('.tv-lobby') && this.game.night.terms?.holders) || []);
  }

  #light() {
    clearTimeout(this.#lightTimer);
    mark(byId('play'), { 'data-unlit': false });
    if (this.#isOn) this.#lightTimer = window.setTimeout(() => mark(byId('play'), { 'data-unlit': true }), LIT_MS);
  }

  #draw() {
    const { game, sound } = this;
    const { view } = this.members;
    // The felt must not flash before a tournament or a lobby.
    const isUnknown = this.#isOn && game.table && (!this.#arrival.isKnown() || (game.night.isInLobby && !view));
    document.body.classList.toggle('tv-ready', this.#isOn && !isUnknown);
    const isLobby = view !== null && this.#isGathering(view.started_ms) && this.#isOn;
    document.body.classList.toggle('tv-lobby', isLobby);
    if (isLobby) this.#drawLobby(view);
    this.#crown();
    const isPlaying = this.#isOn && !isLobby;
    const isTournament = Boolean(game.scene && game.night.tournament) && !game.night.isInLobby;
    // The stage outlasts its table until the closing screen is ready, so that no empty felt comes between them.
    const isClosing = this.#show.isOn && game.id === null && !game.node.company.ended;
    const isStaged = isPlaying && (isTournament || isClosing);
    sound.effects = isStaged || (this.#isOn && game.id === null) ? SOUNDS : null;
    this.#highlights.show(isPlaying && !game.night.tournament);
    this.#show.show(isStaged);
    tell(this.#soundNote, sound.isBlocked ? tv.soundBlocked : sound.isMuted ? tv.soundOff : '');
  }

  /** Whether the night has yet to start. One without the host's lobby starts with a person's bet. @param {number} startedMs */
  #isGathering(startedMs) {
    const { night, scene } = this.game;
    if (night.isInLobby || scene?.players.some((player) => player.bets.length && !isBot(player)))
      this.#begunMs = startedMs;
    return (
      night.isInLobby || (this.#begunMs !== startedMs && !night.tournament && isBeforeFirstRoll(this.game, startedMs))
    );
  }

  /** @param {import('../../types.js').GameView} view */
  #drawLobby(view) {
    const { game } = this;
    tell(this.#places, view.invitation ? describeLink(view.invitation, leadOf(game.node.condition)) : '');
    const { tournament } = game.night;
    const name = game.table?.name;
    const terms = describeTerms(game.night.terms);
    const note =
      view.night > 1
        ? say(tournament ? tv.tournament.later : game.night.isInLobby ? tv.laterLobby : tv.laterNight, {
            n: view.night,
          })
        : joinText.join.about;
    redraw(this.#welcome, [name, note, terms], () => [
      h('h2', {}, tournament ? tv.tournament.title : name),
      h('p', {}, note),
      ...(tournament ? roundsOf(tournament) : [h('ul', {}, ...terms.map((term) => h('li', {}, term)))]),
    ]);
    showChampions(this.#champions, game);
    const stake = tournament?.stakes[0] ?? EXAMPLE_BET;
    const isCrapless = numbersOf(game.rules).includes(2);
    redraw(this.#example, [stake, isCrapless], () => exampleHand(stake, isCrapless));
  }

  /** Shows the group link's code, if the link admits players. */
  async showCode() {
    if (!this.#isOn) return;
    const { node } = this.game;
    const join = await joinCode(node).catch(() => null);
    if (!join) return put(this.#code, h('p', {}, tv.noLink), this.#places);
    /** @type {import('../../api.js').ShortCodeView | null} */
    const short = await post('code', { type: 'show', ticket: join.link }).catch(() => null);
    if (!short) return put(this.#code, h('h2', {}, tv.scan), join.code, h('p', {}, tv.note), this.#places);
    const [open, type] = joinText.code.spoken;
    put(
      this.#code,
      h('h2', {}, tv.scan),
      // The short link's modules are large enough to scan from across a room.
      qrCode(node, short.qr_link, menuText.invite.code),
      h(
        'p',
        { class: 'short-code' },
        h('span', {}, `${open} `, h('b', {}, short.address)),
        h('span', {}, ` ${type} `, h('b', {}, short.code)),
      ),
      this.#places,
    );
  }
}
