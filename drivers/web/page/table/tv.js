// @ts-check
/**
 * The TV view for a shared screen: the felt beside the standings and the join code. Until a night starts, it is a lobby,
 * in which `tv-lobby.css` gives the felt's place to the invitation, the terms, an example and the players. `tv` in the
 * address's fragment turns the view on.
 *
 * @module
 */

import { numbersOf } from '../felt/bets.js';
import { askForTv } from '../join/address.js';
import { describeLink, joinCode, qrCode } from '../menu/invite.js';
import { describeTerms } from '../night/terms.js';
import { post } from '../node/server.js';
import { leadOf, say } from '../text/format.js';
import { joinText } from '../text/join.js';
import { menuText } from '../text/menu.js';
import { words as tv } from '../text/tv.js';
import { exampleHand } from '../tv/example.js';
import { Highlights } from '../tv/highlights.js';
import { showInterval } from '../tv/interval.js';
import { followArrow } from '../ui/arrows.js';
import { isBot } from '../ui/avatar.js';
import { byId, h, put, redraw, tell } from '../ui/dom.js';
import { loadStyles } from '../ui/later.js';

/** @typedef {import('./game.js').Game} Game */

/** The example's bet in a night without a stake. */
const EXAMPLE_BET = 10;

/** Whether no dice have been thrown tonight. A night may start at the table of the one before. @param {Game} game @param {number} startedMs */
function isBeforeFirstRoll({ scene, isRolling }, startedMs) {
  if (!scene || isRolling) return false;
  return !scene.table.history.length || (scene.roll !== null && scene.roll.time_ms < startedMs);
}

export class Tv {
  #isOn = false;
  #code = h('div', { id: 'tv-join' });
  #places = h('p', { id: 'tv-places' });
  #welcome = h('div', { id: 'tv-welcome' });
  #example = h('div', { id: 'tv-example' });
  #interval = h('div', { id: 'tv-interval', role: 'status' });
  #highlights;
  /** The start time of the latest night in which the page has seen the host's lobby, or a person's bet. @type {number | null} */
  #begunMs = null;

  /**
   * @param {Game} game
   * @param {import('../social/standings.js').Standings} standings
   * @param {import('../social/members.js').Members} members
   * @param {import('./dice.js').Dice} dice
   */
  constructor(game, standings, members, dice) {
    this.game = game;
    this.standings = standings;
    this.members = members;
    this.dice = dice;
    this.#highlights = new Highlights(game, dice);
    byId('leave-tv').addEventListener('click', () => askForTv(false));
    document.addEventListener('keydown', (event) => this.#isOn && followArrow(event, byId('top'), 'mute'));
    for (const source of [game, members]) source.addEventListener('change', () => this.#draw());
    dice.addEventListener('landed', () => this.#draw());
  }

  /** @param {boolean} isOn */
  async show(isOn) {
    if (isOn === this.#isOn) return;
    this.#isOn = isOn;
    document.body.classList.toggle('tv', isOn);
    byId('tv').hidden = !isOn;
    this.#draw();
    if (!isOn) return;
    if (!this.#interval.isConnected) {
      loadStyles(new URL('../tv/room.css', import.meta.url));
      byId('flights').before(this.#interval, this.#highlights.element);
    }
    const standings = h('div', { id: 'tv-standings' }, h('h2', {}, tv.standings), this.standings.element);
    put(byId('tv'), this.#welcome, this.#example, standings, this.#code);
    await this.showCode();
  }

  #draw() {
    const { view } = this.members;
    const isLobby = view !== null && this.#isGathering(view.started_ms) && this.#isOn;
    document.body.classList.toggle('tv-lobby', isLobby);
    if (isLobby) this.#drawLobby(view);
    const isPlaying = this.#isOn && !isLobby;
    this.#highlights.show(isPlaying);
    showInterval(this.#interval, this.game, isPlaying && !this.dice.isTumbling);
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
    const name = game.table?.name;
    const terms = describeTerms(game.night.terms);
    const note =
      view.night > 1
        ? say(game.night.isInLobby ? tv.laterLobby : tv.laterNight, { n: view.night })
        : joinText.join.about;
    redraw(this.#welcome, [name, note, terms], () => [
      h('h2', {}, name),
      h('p', {}, note),
      h('ul', {}, ...terms.map((term) => h('li', {}, term))),
    ]);
    const stake = game.night.tournament?.stakes[0] ?? EXAMPLE_BET;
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
