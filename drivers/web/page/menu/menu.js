// @ts-check
/**
 * The menu behind the button `#menu`, and its smaller sheets: invitation, name, chips and about.
 *
 * @module
 */

import { HostTools } from '../host/host.js';
import { chips, say } from '../text/format.js';
import { doorText } from '../text/join.js';
import { copyable } from '../ui/device.js';
import { byId, h, put, redraw } from '../ui/dom.js';
import { action, checkName, execute, field, form } from '../ui/forms.js';
import { Sheet } from '../ui/sheet.js';
import { invitation } from './invite.js';
import { KeySheet } from './key-sheet.js';
import { OwnedTables } from './owned.js';

/** @typedef {import('../table/game.js').Game} Game */
/** @typedef {{label: string, open: () => unknown}} Entry */

const words = doorText.menu;

export class Menu {
  #sheet = new Sheet('menu-sheet', words.title);
  /** Shows the entry that was chosen. */
  #page = new Sheet('menu-page', '');
  #list = h('ul', { class: 'entries' });
  #badge = h('span', { id: 'menu-badge', class: 'menu-badge', hidden: true });
  #entries;
  #key;
  #owned;

  /** @param {Game} game @param {import('./rebuy.js').Rebuy} rebuy @param {() => Entry[]} entries Returns further entries whenever the menu is drawn. */
  constructor(game, rebuy, entries) {
    this.game = game;
    this.host = new HostTools(game);
    this.rebuy = rebuy;
    this.#entries = entries;
    this.#key = new KeySheet(game);
    this.#owned = new OwnedTables(game);
    const button = byId('menu');
    button.append(this.#badge);
    button.addEventListener('click', () => this.open());
    this.host.addEventListener('change', () => {
      const { pending } = this.host;
      this.#badge.hidden = pending === 0;
      put(this.#badge, pending, h('span', { class: 'heard' }, ` ${words.waiting}`));
      if (pending) button.setAttribute('aria-describedby', this.#badge.id);
      else button.removeAttribute('aria-describedby');
    });
    for (const source of [game, this.host, this.rebuy]) source.addEventListener('change', () => this.#sheet.isOpen && this.#draw());
    this.#key.check().then((advice) => advice && this.game.tell(advice), () => {});
  }

  open() {
    delete this.#list.dataset.shown;
    this.#draw();
    this.#sheet.open(this.#list);
  }

  #draw() {
    const { game, host, rebuy } = this;
    const { seat } = game;
    /** @type {(Entry | false | null | undefined)[]} */
    const entries = [
      host.isHost && { label: host.pending ? say(words.hostPending, { n: host.pending }) : doorText.host.title, open: () => host.open() },
      rebuy.isPossible && (rebuy.isPending ? { label: doorText.rebuy.withdraw, open: () => rebuy.withdraw() } : { label: doorText.rebuy.ask, open: () => rebuy.request() }),
      game.balance === 0 && !rebuy.isPossible && { label: doorText.join.returning, open: () => this.#key.restore() },
      { label: doorText.invite.entry, open: async () => this.#show(doorText.invite.title, ...(await invitation(game.node, game.id))) },
      ...this.#entries(),
      { label: doorText.name.label, open: () => this.#rename() },
      { label: doorText.pay.title, open: () => this.#pay() },
      { label: doorText.key.title, open: () => this.#key.open() },
      { label: doorText.owned.title, open: () => this.#owned.open() },
      { label: doorText.about.title, open: () => this.#about() },
      seat?.seated && { label: words.leave, open: () => this.#leave(seat.table) },
    ];
    // The menu closes first, so that the next sheet returns the focus to the menu's button.
    const choose = (/** @type {Entry} */ entry) => {
      this.#sheet.close();
      return entry.open();
    };
    const alerts = { error: (/** @type {string} */ message) => void (message && this.game.tell(message, true)) };
    redraw(this.#list, entries.map((entry) => entry && entry.label), () =>
      entries.map((entry, index) => entry && h('li', {}, action(alerts, entry.label, () => choose(entry), { id: `menu-entry-${index}` }))));
  }

  /** @param {string} title @param {import('../ui/dom.js').Child[]} children */
  #show(title, ...children) {
    this.#page.title = title;
    this.#page.open(...children);
  }

  /** @param {number} table */
  async #leave(table) {
    await this.game.act({ type: 'stand', table }, words.left);
  }

  async #rename() {
    const { node } = this.game;
    const { name: text } = doorText;
    const [current, { exists }] = await Promise.all([node.nameOf(node.key.peer), node.account(node.key.peer)]);
    const send = async (/** @type {Record<string, string>} */ values) => {
      const name = checkName(values['own-name'] ?? '');
      await execute(node, { type: 'set_name', name });
      await node.company.refresh([node.key.peer]);
      this.#page.close();
      this.game.tell(say(text.saved, { name }));
    };
    this.#show(text.label, exists
      ? form(this.#page, text.save, send, field(text.label, { name: 'own-name', value: current, maxlength: 32, autocomplete: 'nickname' }))
      : h('p', {}, text.noAccount));
  }

  #pay() {
    const { node } = this.game;
    const { pay } = doorText;
    const send = async (/** @type {Record<string, string>} */ { to = '', amount = '' }, /** @type {HTMLFormElement} */ element) => {
      await execute(node, { type: 'transfer', to, amount });
      element.reset();
      this.#page.note(say(pay.sent, { n: amount }));
    };
    this.#show(pay.title, copyable('own-address', pay.address, node.key.address), h('h3', {}, pay.send),
      form(this.#page, pay.go, send, field(pay.to, { name: 'to', spellcheck: 'false', autocapitalize: 'none' }), field(pay.amount, { name: 'amount', inputmode: 'numeric' })));
  }

  #about() {
    const { about } = doorText;
    const { name, network, height, validators, quorum, trust, waiting_for: cause } = this.game.node.condition;
    const facts = [
      [about.network, `${name} (${network.slice(0, 8)})`], [about.height, chips(height)],
      [about.validators, say(about.quorum, { n: validators, quorum })], [about.waiting, cause],
    ].filter(([, value]) => value);
    this.#show(about.title, h('p', {}, about.what), trust && h('p', {}, `${trust.dice} ${trust.availability}`),
      h('dl', { class: 'about-facts' }, ...facts.flatMap(([term, value]) => [h('dt', {}, term), h('dd', {}, value)])));
  }
}
