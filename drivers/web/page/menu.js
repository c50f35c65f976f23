// @ts-check
/**
 * The menu and its dialogs: invite, chips, the key, and the tables that the player owns.
 *
 * @module
 */

import { copyable, save } from './device.js';
import { byId, h, put, tell } from './dom.js';
import { reason } from './game.js';
import { chips, say, text } from './text.js';

/** @typedef {import('./game.js').Game} Game */
/** @typedef {import('./dom.js').Child} Child */

/** The command with which an installed node takes the 24 words. */
const IMPORT = 'bitcraps key import';
/** The command with which it comes to the network. */
const JOIN = 'bitcraps join';
/** The command with which it prints them. */
const EXPORT = 'bitcraps key export';

/** The kinds of limits in house rules. */
const LIMITS = ['line', 'place', 'field', 'hardways', 'props', 'sides', 'own'];

/** Goes to a table, or with `null` to the list; the address keeps it for the next visit. @param {number | null} id */
const go = (id) => {
  location.hash = id === null ? 'tables' : `table=${id}`;
};

/**
 * A labelled field. Its id cannot be that of another part of the page.
 *
 * @param {string} label
 * @param {Record<string, unknown> & {name: string}} attributes
 * @returns {HTMLElement}
 */
function field(label, attributes) {
  const id = `field-${attributes.name}`;
  return h('div', { class: 'field' }, h('label', { for: id }, label), h('input', { id, autocomplete: 'off', required: true, ...attributes }));
}

/**
 * A form whose fields are handed over as texts, trimmed.
 *
 * @param {string} go
 * @param {(values: Record<string, string>, form: HTMLFormElement) => Promise<unknown>} send
 * @param {Child[]} fields
 */
function form(go, send, ...fields) {
  const button = h('button', { class: 'strong' }, go);
  const element = h('form', {
    onsubmit: async (/** @type {Event} */ event) => {
      event.preventDefault();
      const values = [...new FormData(element)].map(([name, value]) => [name, String(value).trim()]);
      button.disabled = true;
      await send(Object.fromEntries(values), element);
      button.disabled = false;
    },
  }, ...fields, button);
  return element;
}

export class Menu {
  #dialog = /** @type {HTMLDialogElement} */ (byId('dialog'));
  /** Draws the open dialog again. @type {() => void} */
  #again = () => {};

  /** @param {Game} game @param {() => void} changedKey */
  constructor(game, changedKey) {
    this.game = game;
    this.changedKey = changedKey;
    const button = byId('menu');
    tell(button, text.menu.label);
    button.hidden = false;
    button.addEventListener('click', () => this.open());
    this.#dialog.addEventListener('click', (event) => {
      if (event.target === this.#dialog) this.#dialog.close();
    });
  }

  /** @param {string} title @param {() => Child[]} build */
  #show(title, build) {
    this.#again = () => {
      const close = h('button', { type: 'button', class: 'quiet', onclick: () => this.#dialog.close() }, text.close);
      put(this.#dialog, h('div', { class: 'sheet' }, h('header', {}, h('h2', { id: 'dialog-title' }, title), close), ...build()));
    };
    this.#again();
    this.#dialog.setAttribute('aria-labelledby', 'dialog-title');
    if (!this.#dialog.open) this.#dialog.showModal();
  }

  open() {
    const { menu } = text;
    const { game } = this;
    /** @type {[string, () => void][]} */
    const entries = [
      [menu.invite, () => this.invite()], [menu.chips, () => this.pay()], [menu.key, () => this.key()],
      [menu.host, () => void this.host()], [menu.about, () => this.about()],
    ];
    if (game.id !== null) {
      entries.unshift([menu.tables, () => {
        this.#dialog.close();
        go(null);
      }]);
    }
    this.#show(menu.label, () => [
      h('ul', { class: 'entries' }, ...entries.map(([label, act]) => h('li', {}, h('button', { type: 'button', onclick: act }, label)))),
    ]);
  }

  invite() {
    const { invite } = text;
    const link = new URL(location.pathname, location.href);
    if (this.game.id !== null) link.hash = `table=${this.game.id}`;
    const isLocal = /^(localhost|127\.|\[::1\])/.test(location.host);
    const share = 'share' in navigator && h('button', {
      type: 'button', onclick: () => void navigator.share({ title: document.title, url: link.href }).catch(() => {}),
    }, invite.share);
    this.#show(invite.title, () => [
      h('p', {}, invite.how), copyable('invite-link', invite.link, link.href), share,
      isLocal && h('p', { class: 'warning' }, invite.local), h('p', {}, invite.chips),
    ]);
  }

  pay() {
    const { game } = this;
    const { pay } = text;
    this.#show(pay.title, () => {
      const { seat } = game;
      const have = seat && say(seat.on_table ? pay.have : pay.haveOnly, { n: chips(seat.balance), up: chips(seat.on_table) });
      return [
        have && h('p', {}, have), copyable('own-address', pay.address, game.node.key.address), h('h3', {}, pay.send),
        form(pay.go, async ({ to = '', amount = '' }, element) => {
          const done = await game.act({ type: 'transfer', to, amount }, say(text.did.sentChips, { n: amount }));
          if (done) element.reset();
        }, field(pay.to, { name: 'to', spellcheck: 'false', autocapitalize: 'none' }), field(pay.amount, { name: 'amount', inputmode: 'numeric' })),
      ];
    });
  }

  key() {
    const { key } = this.game.node;
    const wrong = h('p', { class: 'warning', role: 'alert' });
    const words = h('div', { class: 'words' });
    const reveal = h('button', {
      type: 'button',
      onclick: () => {
        const isShown = words.childNodes.length > 0;
        tell(reveal, isShown ? text.key.show : text.key.hide);
        if (isShown) return put(words);
        const phrase = key.words();
        return put(words,
          h('p', { class: 'warning' }, text.key.warn),
          h('ol', {}, ...phrase.split(/\s+/).map((word) => h('li', {}, word))),
          h('button', { type: 'button', onclick: () => save('bitcraps-words.txt', `${phrase}\n`, 'text/plain') }, text.key.saved));
      },
    }, text.key.show);
    this.#show(text.key.title, () => [
      h('p', { class: key.isKept ? '' : 'warning' }, key.isKept ? text.key.what : text.key.notKept), reveal, words, h('p', {}, say(text.key.move, { command: IMPORT, join: JOIN })),
      h('h3', {}, text.key.restore), h('p', {}, say(text.key.from, { command: EXPORT })), h('p', { class: 'warning' }, text.key.restoreWarn), wrong,
      form(text.key.go, async ({ words: typed = '' }) => {
        put(wrong);
        try {
          await key.restore(typed);
          this.#dialog.close();
          this.changedKey();
        } catch (error) {
          put(wrong, reason(error));
        }
      }, h('div', { class: 'field' }, h('label', { for: 'field-words' }, text.key.enter),
        h('textarea', { id: 'field-words', name: 'words', rows: 4, required: true, autocomplete: 'off', autocapitalize: 'none', spellcheck: 'false' }))),
    ]);
  }

  async host() {
    const { game } = this;
    const { host } = text;
    const all = await game.node.tables().catch(() => []);
    const mine = all.filter((table) => table.owner === game.node.key.peer);
    this.#show(host.title, () => [
      mine.length === 0 && h('p', {}, host.none), ...mine.map((table) => this.#owned(table)),
      h('h3', {}, host.open),
      form(host.go, (values) => this.#openTable(values),
        field(host.name, { name: 'name', maxlength: 32 }), field(host.bank, { name: 'bank', inputmode: 'numeric', value: '1000' }),
        field(host.minimum, { name: 'minimum', inputmode: 'numeric', value: '1' }), field(host.maximum, { name: 'maximum', inputmode: 'numeric', value: '1000' }),
        field(host.odds, { name: 'odds', value: '3-4-5x' }), field(host.time, { name: 'time', inputmode: 'numeric', value: '20' }),
        h('div', { class: 'field' }, h('label', { for: 'field-preset' }, host.rules),
          h('select', { id: 'field-preset', name: 'preset' }, h('option', { value: 'standard' }, host.standard), h('option', { value: 'crapless' }, host.crapless)))),
    ]);
  }

  /** @param {import('../types.js').TableSummary} table */
  #owned(table) {
    const { game } = this;
    const { host } = text;
    const after = async (/** @type {Promise<unknown>} */ done) => {
      if (await done) await this.host();
    };
    const amount = h('input', { id: `amount-${table.id}`, inputmode: 'numeric', autocomplete: 'off' });
    const move = (/** @type {'fund' | 'draw'} */ type, /** @type {string} */ done) =>
      h('button', { type: 'button', onclick: () => void after(game.act({ type, table: table.id, amount: amount.value }, say(done, { n: amount.value }))) }, host[type]);
    return h('section', { class: 'owned' },
      h('h3', {}, `${table.name} · ${say(text.lobby.bank, { n: chips(table.bank) })}`),
      h('div', { class: 'field' }, h('label', { for: amount.id }, host.amount),
        h('div', { class: 'row' }, amount, move('fund', text.did.funded), move('draw', text.did.drew))),
      h('div', { class: 'row' },
        h('button', { type: 'button', onclick: () => { this.#dialog.close(); go(table.id); } }, host.visit),
        h('button', { type: 'button', onclick: () => void after(game.act({ type: 'close_table', table: table.id }, text.did.tableClosed)) }, host.close)));
  }

  /** @param {Record<string, string>} values */
  async #openTable({ name = '', bank = '', minimum, maximum, odds, time, preset }) {
    const limit = { min: Number(minimum), max: Number(maximum) };
    const rules = { preset, odds, window_ms: Number(time) * 1000, limits: Object.fromEntries(LIMITS.map((kind) => [kind, limit])) };
    const played = await this.game.act({ type: 'open_table', name, bank, rules }, text.did.opened);
    if (!played?.table) return;
    this.#dialog.close();
    go(played.table);
  }

  about() {
    const { about } = text;
    const now = this.game.node.condition;
    const facts = [
      [about.network, `${now.name} (${now.network.slice(0, 8)})`], [about.height, chips(now.height)],
      [about.validators, say(about.quorum, { n: now.validators, quorum: now.quorum })], [about.waiting, now.waiting_for],
    ].filter(([, value]) => value);
    this.#show(about.title, () => [
      h('p', {}, about.what), h('dl', {}, ...facts.flatMap(([term, value]) => [h('dt', {}, term), h('dd', {}, value)])),
      now.trust ? h('p', { class: now.trust.parties === 1 ? 'warning' : '' }, `${now.trust.dice} ${now.trust.availability}`) : null,
    ]);
  }
}
