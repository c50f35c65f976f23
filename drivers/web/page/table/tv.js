// @ts-check
/**
 * The TV view for a shared screen: the felt beside the join code and the standings. `tv` in the address's
 * fragment turns it on.
 *
 * @module
 */

import { askForTv } from '../join/address.js';
import { joinCode, shortCode } from '../menu/invite.js';
import { words } from '../text/table.js';
import { byId, h, put } from '../ui/dom.js';

export class Tv {
  #isOn = false;
  #code = h('div', { id: 'tv-join' });

  /** @param {import('../node/node.js').PageNode} node @param {import('../social/standings.js').Standings} standings */
  constructor(node, standings) {
    this.node = node;
    this.standings = standings;
    byId('leave-tv').addEventListener('click', () => askForTv(false));
  }

  /** @param {boolean} isOn */
  async show(isOn) {
    if (isOn === this.#isOn) return;
    this.#isOn = isOn;
    document.body.classList.toggle('tv', isOn);
    byId('tv').hidden = !isOn;
    if (!isOn) return;
    const { tv } = words;
    put(byId('tv'), this.#code, h('div', { id: 'tv-standings' }, h('h2', {}, tv.standings), this.standings.element));
    await this.showCode();
  }

  /** Shows the group link's code, if the link admits players. */
  async showCode() {
    if (!this.#isOn) return;
    const { tv } = words;
    const join = await joinCode(this.node).catch(() => null);
    put(
      this.#code,
      ...(join
        ? [h('h2', {}, tv.scan), join.code, shortCode(join.link), h('p', {}, tv.note)]
        : [h('p', {}, tv.noLink)]),
    );
  }
}
