// @ts-check
/**
 * The menu's sheet about the player's key: its copy on the host's computer, the return link, the 24 words,
 * and other keys.
 *
 * @module
 */

import { consentOf, copyState, otherKeys, peerOf, reloadWithKey, returnLink, setConsent, setCopy, wasCopyRemoved } from '../join/keys.js';
import { Recovery, describe } from '../join/recovery.js';
import { chips, say, sentence } from '../text/format.js';
import { doorText } from '../text/join.js';
import { copyable, save } from '../ui/device.js';
import { h, put } from '../ui/dom.js';
import { action } from '../ui/forms.js';
import { Sheet } from '../ui/sheet.js';
import { qrCode } from './invite.js';

/** @typedef {import('../ui/dom.js').Child} Child */

const words = doorText.key;

export class KeySheet {
  #sheet = new Sheet('key-sheet', words.title);
  #copy = h('section', { class: 'stack' });
  #former = h('div', { class: 'stack' });

  /** @param {import('../table/game.js').Game} game */
  constructor(game) {
    this.game = game;
    // Secrets do not stay in the document.
    this.#sheet.addEventListener('close', () => put(this.#sheet.body));
  }

  /** Stores a wanted copy that this server has never had. Resolves with advice for a player whose chips have none. */
  async check() {
    const { node } = this.game;
    const consent = consentOf(node);
    if (consent === 'unwanted') return '';
    const state = await copyState(node);
    if (!state?.enabled || state.is_stored || !(await describe(node, node.key.peer)).exists) return '';
    if (consent !== 'wanted') return words.advice;
    if (wasCopyRemoved(node, state)) {
      setConsent(node, 'unwanted');
      return words.copyGone;
    }
    await setCopy(node, true);
    return '';
  }

  open() {
    const [{ node, id }, sheet] = [this.game, this.#sheet];
    put(this.#copy);
    sheet.open(
      h('p', { class: node.key.isKept ? null : 'warning' }, node.key.isKept ? words.what : words.notKept),
      this.#copy,
      this.#secret(words.link, () => {
        const link = returnLink(node, id);
        return [h('p', {}, words.linkHow), qrCode(node, link, words.linkCode), copyable('return-link', words.linkLabel, link)];
      }),
      this.#secret(words.phrase, () => {
        const phrase = node.key.words();
        return [
          h('ol', { class: 'phrase' }, ...phrase.split(' ').map((word) => h('li', {}, word))),
          action(sheet, words.save, () => save('bitcraps-words.txt', `${phrase}\n`, 'text/plain')), h('p', { class: 'quiet' }, words.move),
        ];
      }),
      action(sheet, words.restore, () => this.restore()),
      this.#former,
    );
    Promise.all([this.#drawCopy(), this.#drawFormer()]).catch((error) => sheet.error(sentence(error)));
  }

  /** Opens the recovery sheet. */
  restore() {
    this.#sheet.close();
    this.#recovery().open();
  }

  #recovery() {
    const recovery = Recovery.of(this.game.node);
    recovery.onRestored = () => reloadWithKey(this.game.node);
    return recovery;
  }

  /** A section whose contents exist only while it is open. @param {string} title @param {() => Child[]} build */
  #secret(title, build) {
    const contents = h('div', { class: 'stack' });
    const details = h('details', {}, h('summary', {}, title), contents);
    details.addEventListener('toggle', () => put(contents, ...(details.open ? [h('p', { class: 'warning' }, words.secret), ...build()] : [])));
    return details;
  }

  async #drawCopy() {
    const { node } = this.game;
    const state = await copyState(node);
    const isStored = Boolean(state?.is_stored);
    const toggle = async () => {
      await setCopy(node, !isStored);
      await this.#drawCopy();
      this.#copy.querySelector('button')?.focus();
    };
    put(this.#copy,
      h('p', { id: 'copy-state', role: 'status' }, isStored ? words.copied : state?.enabled ? words.uncopied : node.isStandalone ? words.standalone : words.noCopies),
      (isStored || state?.enabled) && action(this.#sheet, isStored ? words.removeCopy : words.addCopy, toggle, { id: 'copy-toggle', class: isStored ? null : 'primary' }));
  }

  async #drawFormer() {
    const { node } = this.game;
    const buttons = [];
    for (const seed of otherKeys(node)) {
      const { exists, name, balance } = await describe(node, peerOf(node, seed));
      if (exists) buttons.push(action(this.#sheet, say(words.switchTo, { name, n: chips(balance) }), () => this.#recovery().use(seed)));
    }
    put(this.#former, buttons.length > 0 && h('h3', {}, words.former), ...buttons);
  }
}
