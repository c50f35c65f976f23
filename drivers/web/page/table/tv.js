// @ts-check
/**
 * The TV view for a shared screen: the felt beside the standings and the join code. Until a night's first roll it is a
 * lobby, in which `tv-lobby.css` gives the felt's place to the invitation and the players. `tv` in the address's
 * fragment turns the view on.
 *
 * @module
 */

import { askForTv } from '../join/address.js';
import { joinCode, qrCode } from '../menu/invite.js';
import { describeTerms } from '../night/terms.js';
import { post } from '../node/server.js';
import { say } from '../text/format.js';
import { joinText } from '../text/join.js';
import { menuText } from '../text/menu.js';
import { words } from '../text/table.js';
import { followArrow } from '../ui/arrows.js';
import { byId, h, put, redraw } from '../ui/dom.js';
import { pair } from '../ui/pieces.js';

/** @typedef {import('./game.js').Game} Game */

const { tv } = words;

/** Whether no dice have been thrown tonight. A night may start at the table of the one before. @param {Game} game @param {number} startedMs */
function isBeforeFirstRoll({ scene, isRolling }, startedMs) {
  if (!scene || isRolling) return false;
  return !scene.table.history.length || (scene.roll !== null && scene.roll.time_ms < startedMs);
}

export class Tv {
  #isOn = false;
  #code = h('div', { id: 'tv-join' });
  #welcome = h('div', { id: 'tv-welcome' });

  /** @param {Game} game @param {import('../social/standings.js').Standings} standings @param {import('../social/members.js').Members} members */
  constructor(game, standings, members) {
    this.game = game;
    this.standings = standings;
    this.members = members;
    byId('leave-tv').addEventListener('click', () => askForTv(false));
    document.addEventListener('keydown', (event) => this.#isOn && followArrow(event, byId('top'), 'mute'));
    for (const source of [game, members]) source.addEventListener('change', () => this.#showLobby());
  }

  /** @param {boolean} isOn */
  async show(isOn) {
    if (isOn === this.#isOn) return;
    this.#isOn = isOn;
    document.body.classList.toggle('tv', isOn);
    byId('tv').hidden = !isOn;
    this.#showLobby();
    if (!isOn) return;
    const standings = h('div', { id: 'tv-standings' }, h('h2', {}, tv.standings), this.standings.element);
    put(byId('tv'), this.#welcome, standings, this.#code);
    await this.showCode();
  }

  #showLobby() {
    const { game } = this;
    const { view } = this.members;
    const isLobby = this.#isOn && view !== null && isBeforeFirstRoll(game, view.started_ms);
    document.body.classList.toggle('tv-lobby', isLobby);
    if (!isLobby) return;
    const name = game.table?.name;
    const terms = describeTerms(game.night.terms);
    const note =
      view.night > 1
        ? say(game.night.isInLobby ? tv.laterLobby : tv.laterNight, { n: view.night })
        : joinText.join.about;
    redraw(this.#welcome, [name, note, terms], () => [
      pair([5, 4], 'red'),
      h('h2', {}, name),
      h('p', {}, note),
      h('ul', {}, ...terms.map((term) => h('li', {}, term))),
    ]);
  }

  /** Shows the group link's code, if the link admits players. */
  async showCode() {
    if (!this.#isOn) return;
    const { node } = this.game;
    const join = await joinCode(node).catch(() => null);
    if (!join) return put(this.#code, h('p', {}, tv.noLink));
    /** @type {import('../../api.js').ShortCodeView | null} */
    const short = await post('code', { type: 'show', ticket: join.link }).catch(() => null);
    if (!short) return put(this.#code, h('h2', {}, tv.scan), join.code, h('p', {}, tv.note));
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
    );
  }
}
