// @ts-check
/**
 * The menu's sheet about the player's key: its copy on the host's computer, the return link, the 24 words,
 * and other keys.
 *
 * @module
 */

import { inheritedKeys, sharedWith } from '../join/inherited.js';
import {
  chooseHost,
  consentOf,
  copyState,
  describe,
  isKeeper,
  otherKeys,
  peerOf,
  reloadWithKey,
  returnLink,
  setConsent,
  setCopy,
  wasCopyRemoved,
} from '../join/keys.js';
import { Recovery } from '../join/recovery.js';
import { chips, say, sentence } from '../text/format.js';
import { menuText } from '../text/menu.js';
import { copyable, save } from '../ui/device.js';
import { h, put } from '../ui/dom.js';
import { action } from '../ui/forms.js';
import { Sheet } from '../ui/sheet.js';
import { qrCode } from './invite.js';

/** @typedef {import('../ui/dom.js').Child} Child */

const words = menuText.key;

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
    while (node.isStandalone && !this.#chooseHost())
      await new Promise((resolve) => this.game.addEventListener('change', resolve, { once: true }));
    const consent = consentOf(node);
    if (consent === 'unwanted') return '';
    const state = await copyState(node);
    if (!state?.enabled || state.is_stored || !(await describe(node, node.key.peer)).exists) return '';
    // Do not steer a key that has chips elsewhere towards a new host.
    if (consent !== 'wanted') return sharedWith(node) === undefined ? words.advice : '';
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
        return [
          h('p', {}, words.linkHow),
          qrCode(node, link, words.linkCode),
          copyable('return-link', words.linkLabel, link),
        ];
      }),
      this.#secret(words.phrase, () => {
        const phrase = node.key.words();
        return [
          h('ol', { class: 'phrase' }, ...phrase.split(' ').map((word) => h('li', {}, word))),
          action(sheet, words.save, () => save('bitcraps-words.txt', `${phrase}\n`, 'text/plain')),
          h('p', { class: 'quiet' }, words.move),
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
    this.#chooseHost();
    this.#recovery().open();
  }

  /** Deals with the owner of the current table from now on, and returns them. */
  #chooseHost() {
    const { node, scene } = this.game;
    chooseHost(node, scene?.host.key);
    return scene?.host;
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
    details.addEventListener('toggle', () =>
      put(contents, ...(details.open ? [h('p', { class: 'warning' }, words.secret), ...build()] : [])),
    );
    return details;
  }

  async #drawCopy() {
    const { node } = this.game;
    const host = this.#chooseHost();
    if (node.isStandalone && !host) return put(this.#copy, h('p', { id: 'copy-state' }, words.noTable));
    const state = await copyState(node);
    const isStored = Boolean(state?.is_stored);
    if (isStored && !isKeeper(node)) return put(this.#copy, h('p', { id: 'copy-state' }, words.reported));
    const game = sharedWith(node);
    const toggle = async () => {
      chooseHost(node, host?.key);
      await setCopy(node, !isStored);
      await this.#drawCopy();
      this.#copy.querySelector('button')?.focus();
    };
    put(
      this.#copy,
      h(
        'p',
        { id: 'copy-state', role: 'status' },
        isStored
          ? words.copied
          : state?.enabled
            ? words.uncopied
            : node.isStandalone
              ? words.standalone
              : words.noCopies,
      ),
      !isStored && state?.enabled && node.isStandalone && h('p', {}, say(words.hostIs, { name: host?.name ?? '' })),
      !isStored && state?.enabled && game !== undefined && h('p', { class: 'warning' }, say(words.shared, { game })),
      (isStored || state?.enabled) &&
        action(this.#sheet, isStored ? words.removeCopy : words.addCopy, toggle, {
          id: 'copy-toggle',
          class: isStored ? null : 'primary',
        }),
    );
  }

  async #drawFormer() {
    const { node } = this.game;
    const buttons = [];
    const others = otherKeys(node);
    for (const seed of others) {
      const { exists, name, balance } = await describe(node, peerOf(node, seed));
      if (exists)
        buttons.push(
          action(this.#sheet, say(words.switchTo, { name, n: chips(balance) }), () => this.#recovery().use(seed)),
        );
    }
    // Their accounts are not fetched, which would tell the nodes whose browser this is.
    for (const key of inheritedKeys(node).filter(({ seed }) => !others.includes(seed))) {
      const label = say(words.inherited, { game: key.game, id: peerOf(node, key.seed).slice(0, 6) });
      buttons.push(action(this.#sheet, label, () => this.#recovery().use(key.seed, key)));
    }
    put(this.#former, buttons.length > 0 && h('h3', {}, words.former), ...buttons);
  }
}
