// @ts-check
/**
 * The table's chat. The browser stores the latest messages, and which of them are unread.
 *
 * @module
 */

import { BREAK, isRequest } from '../night/rules.js';
import { causeOf } from '../node/server.js';
import { clock } from '../text/format.js';
import { words as nightWords } from '../text/night.js';
import { trouble, words } from '../text/social.js';
import { avatar, colourOf } from '../ui/avatar.js';
import { h, put, tell } from '../ui/dom.js';
import { later } from '../ui/later.js';
import { Sheet } from '../ui/sheet.js';
import { loadList, storeList } from '../ui/stored.js';

/** @typedef {import('../table/game.js').Game} Game */
/** @typedef {{from: string, at_ms: number, text: string, isUnread: boolean}} Line */

const STORED = 'chat';
/** The number of messages per table, and of tables, that are stored. The oldest are dropped. */
const [MAX_LINES, MAX_ROOMS] = [100, 4];
const MAX_BYTES = 512;
/** The time for which the sheet stays after a reaction, so that a double tap does not reach the table. */
const CLOSE_MS = 500;

/** @param {Omit<Line, 'isUnread'>} line */
const idOf = ({ from, at_ms: at, text }) => `${from} ${at} ${text}`;

/** @param {any} line */
const isLine = (line) =>
  /^[\da-f]{64}$/.test(line?.from) && typeof line.text === 'string' && Number.isFinite(line.at_ms);

/** Fires `change` when `unread` may have changed. */
export class Chat extends EventTarget {
  #game;
  #sheet = new Sheet('chat-sheet', words.chat.title, { tall: true });
  #room = '';
  /** Oldest first. @type {Line[]} */
  #lines = [];
  /** The muted and removed players, whose earlier messages are hidden too. A closed table no longer lists them. @type {string[]} */
  #silenced = [];
  /** The rows on screen, so that screen readers hear each message once. @type {Map<Line, HTMLElement>} */
  #rows = new Map();
  #shown = '';
  #list = h('ol', { class: 'chat-lines' });
  #none = h('p', { class: 'quiet' }, words.chat.none);
  #field = h('input', {
    id: 'say',
    maxlength: MAX_BYTES,
    autocomplete: 'off',
    enterkeyhint: 'send',
    'aria-label': words.chat.label,
    placeholder: words.chat.hint,
  });
  #form = h(
    'form',
    { class: 'row', onsubmit: (/** @type {Event} */ event) => void this.#send(event) },
    this.#field,
    h('button', { class: 'primary' }, words.chat.send),
  );
  #reactions = h(
    'div',
    { class: 'reactions', role: 'group', 'aria-label': words.chat.react },
    ...Object.entries(words.chat.reactions).map(([emoji, name]) =>
      h('button', { type: 'button', class: 'bare', 'aria-label': name, onclick: () => void this.#react(emoji) }, emoji),
    ),
  );
  /** @type {typeof import('./bubbles.js') | undefined} */
  #bubbles;
  /** Keeps the bubbles in order while their module or a name is loading. */
  #announced = Promise.resolve();
  #readOnly = h('p', { class: 'quiet' });
  #isSending = false;

  /** @param {Game} game */
  constructor(game) {
    super();
    this.#game = game;
    put(this.#sheet.body, this.#none, h('div', { role: 'log', 'aria-label': words.chat.log }, this.#list));
    put(this.#sheet.footer, this.#reactions, this.#form, this.#readOnly);
    game.addEventListener('change', () => this.#update());
    game.node.addEventListener(
      'event',
      (event) => /** @type {CustomEvent} */ (event).detail.type === 'said' && this.#update(),
    );
    document.addEventListener('visibilitychange', () => this.#update());
  }

  /** The number of other players' messages that arrived while the chat was not on screen. */
  get unread() {
    return this.#visible.filter(({ isUnread }) => isUnread).length;
  }

  open() {
    this.#sheet.open();
    this.#update();
    this.#sheet.body.scrollTop = this.#sheet.body.scrollHeight;
    // On a touch screen, the keyboard would cover the messages.
    if (!this.#form.hidden && matchMedia('(hover: hover)').matches) this.#field.focus();
  }

  get #scene() {
    return this.#game.node.company.latest(this.#game.id);
  }

  /** The table whose chat is shown. After a night, that is its closed table. */
  get #table() {
    const { closed } = this.#game.night;
    return closed ? { id: closed.night.table, owner: closed.host } : (this.#scene?.table ?? null);
  }

  get #visible() {
    return this.#table ? this.#lines.filter(({ from }) => !this.#silenced.includes(from)) : [];
  }

  #update() {
    const { node, night } = this.#game;
    const [scene, table] = [this.#scene, this.#table];
    if (table) this.#collect(table, scene?.you.key ?? node.condition.peer);
    const lines = this.#visible;
    const authors = [...new Set(lines.map(({ from }) => from))];
    const people = authors.map((key) => node.company.person(key));
    const canWrite = Boolean(scene && (scene.host.isYou || scene.players.some(({ isYou }) => isYou)));
    const isMuted = this.#silenced.includes(scene?.you.key ?? '');
    const isRemoved = scene?.table.hosting?.removed.includes(scene.you.key);
    const why = words.chat[night.closed ? 'closed' : isRemoved ? 'removed' : isMuted ? 'muted' : 'watching'];
    const shown = JSON.stringify([lines, people, canWrite, why, this.#sheet.isOpen]);
    if (shown === this.#shown) return;
    this.#shown = shown;
    void node.company.people(authors).then(() => this.#update());
    this.#form.hidden = !canWrite || isMuted;
    this.#reactions.hidden = this.#form.hidden;
    this.#bubbles?.hideBubbles(this.#silenced);
    this.#readOnly.hidden = !this.#form.hidden;
    tell(this.#readOnly, why);
    if (this.#sheet.isOpen) this.#draw(lines);
    this.dispatchEvent(new Event('change'));
  }

  /** Adds the node's new messages to the stored ones. @param {{id: number}} table @param {string} own */
  #collect({ id: table }, own) {
    const { node } = this.#game;
    const room = `${node.condition.network.slice(0, 16)}.${table}`;
    if (room !== this.#room) {
      const { lines, silenced } = loadList(STORED).find((other) => other.room === room) ?? {};
      this.#room = room;
      this.#lines = Array.isArray(lines) ? lines.filter(isLine) : [];
      this.#silenced = Array.isArray(silenced) ? silenced : [];
    }
    const [scene, before] = [this.#scene, String(this.#silenced)];
    if (scene) this.#silenced = [...(scene.table.hosting?.muted ?? []), ...(scene.table.hosting?.removed ?? [])];
    const known = new Set(this.#lines.map(idOf));
    const added = node.chat(table).filter((line) => !known.has(idOf(line)) && !isRequest(line.text));
    this.#lines = [...this.#lines, ...added.map((line) => ({ ...line, isUnread: line.from !== own }))].slice(
      -MAX_LINES,
    );
    for (const line of added) this.#announced = this.#announced.then(() => this.#announce(line));
    const read = this.#sheet.isOpen && !document.hidden ? this.#lines.filter(({ isUnread }) => isUnread) : [];
    for (const line of read) line.isUnread = false;
    if (!added.length && !read.length && String(this.#silenced) === before) return;
    const others = loadList(STORED).filter((other) => other.room !== room);
    storeList(STORED, [...others, { room, lines: this.#lines, silenced: this.#silenced }].slice(-MAX_ROOMS));
  }

  /** Shows a new message at its author's avatar. @param {Omit<Line, 'isUnread'>} line */
  async #announce({ from, text }) {
    const { company } = this.#game.node;
    [this.#bubbles] = await Promise.all([this.#bubbles ?? later(() => import('./bubbles.js')), company.people([from])]);
    if (!this.#silenced.includes(from)) this.#bubbles.showBubble(company.person(from), text);
  }

  /** @param {Line[]} lines */
  #draw(lines) {
    const { body } = this.#sheet;
    const isAtEnd = body.scrollTop + body.clientHeight >= body.scrollHeight - 8;
    this.#none.hidden = lines.length > 0;
    for (const [line, row] of this.#rows) if (!lines.includes(line)) row.remove();
    this.#rows = new Map(lines.map((line) => [line, this.#rows.get(line) ?? h('li')]));
    for (const [index, [line, row]] of [...this.#rows].entries()) {
      const person = this.#game.node.company.person(line.from);
      if (!row.isConnected) this.#list.insertBefore(row, this.#list.children[index] ?? null);
      if (row.dataset.author === JSON.stringify(person)) continue;
      row.dataset.author = JSON.stringify(person);
      row.className = person.isYou ? 'own' : '';
      put(
        row,
        avatar(person),
        h(
          'div',
          { class: 'chat-bubble' },
          h('bdi', { class: `coloured ${colourOf(person)}` }, person.isYou ? words.you : person.name),
          ' ',
          line.from === this.#table?.owner && h('b', { class: 'host-mark' }, words.chat.host),
          h('time', { class: 'quiet' }, clock(line.at_ms)),
          h('p', { dir: 'auto' }, line.text),
        ),
      );
    }
    // Somebody who has scrolled up keeps their place.
    if (isAtEnd) body.scrollTop = body.scrollHeight;
  }

  /** @param {Event} event */
  async #send(event) {
    event.preventDefault();
    const typed = this.#field.value;
    await this.#say(typed.replace(/\p{Cc}/gu, ' ').trim(), () => {
      if (this.#field.value.startsWith(typed)) this.#field.value = this.#field.value.slice(typed.length);
    });
  }

  /** Sends a reaction as an ordinary message, and returns to the table. @param {string} emoji */
  #react(emoji) {
    return this.#say(emoji, async () => {
      await new Promise((resolve) => setTimeout(resolve, CLOSE_MS));
      this.#sheet.close();
    });
  }

  /** @param {string} text @param {() => unknown} finish Runs after a success, before anything else can be sent. */
  async #say(text, finish) {
    const { id, node } = this.#game;
    if (!text || id === null || this.#isSending) return;
    if (new TextEncoder().encode(text).length > MAX_BYTES) return this.#sheet.error(words.chat.tooLong);
    if (!node.condition.online) return this.#sheet.error(words.chat.offline);
    if (text === BREAK && this.#game.night.terms?.breaks_off) return this.#sheet.error(nightWords.hold.off);
    this.#sheet.error('');
    this.#isSending = true;
    try {
      await node.say(id, text);
      this.#sheet.body.scrollTop = this.#sheet.body.scrollHeight;
      await finish();
    } catch (error) {
      this.#sheet.error(causeOf(error)?.code === 'chat_rate_limit' ? words.chat.tooFast : trouble(error));
    }
    this.#isSending = false;
  }
}
