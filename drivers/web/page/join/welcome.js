// @ts-check
/**
 * The join screen. It only draws; `entrance.js` decides what it shows.
 *
 * @module
 */

import { say } from '../text/format.js';
import { joinText } from '../text/join.js';
import { followArrow } from '../ui/arrows.js';
import { avatar, isBot } from '../ui/avatar.js';
import { h, put, tell } from '../ui/dom.js';
import { later } from '../ui/later.js';
import { pair } from '../ui/pieces.js';

/** @typedef {import('../ui/dom.js').Child} Child */

/** The number of players that fit in a row. */
const SHOWN_PLAYERS = 6;

const words = joinText.join;

export class Welcome {
  #lead = h('p', { class: 'welcome-lead' });
  #title = h('h1', {}, 'BitCraps');
  #rules = h(
    'button',
    { id: 'join-rules', type: 'button', class: 'bare', onclick: () => this.#explain() },
    words.rules,
  );
  #about = h('p', { class: 'welcome-about' }, words.about, ' ', this.#rules);
  #terms = h('p', { id: 'join-terms', 'aria-live': 'polite' });
  #players = h('div', { class: 'welcome-players' });
  #status = h('p', { id: 'join-state', role: 'status' });
  #error = h('p', { id: 'join-error', class: 'warning', role: 'alert' });
  #controls = h('div', { class: 'stack' });
  #notes = h('div', { class: 'welcome-notes' });
  #element = h(
    'main',
    { id: 'entrance' },
    h(
      'div',
      { class: 'welcome' },
      h(
        'div',
        { class: 'welcome-table' },
        h('p', { class: 'welcome-brand' }, 'BitCraps'),
        pair([5, 4], 'red'),
        this.#lead,
        this.#title,
        this.#terms,
        this.#about,
        this.#players,
      ),
      h('div', { class: 'welcome-form' }, this.#status, this.#error, this.#controls, this.#notes),
    ),
  );

  /** It lasts through all steps, so that the player can type while the page loads. */
  name = h('input', {
    id: 'join-name',
    maxlength: 32,
    autocomplete: 'nickname',
    autocapitalize: 'words',
    enterkeyhint: 'go',
    spellcheck: 'false',
    'aria-describedby': 'join-hint',
  });
  #hint = h('p', { id: 'join-hint', 'aria-live': 'polite' });
  /** The names of the host and the players. @type {string[]} */
  #names = [];
  #nameField = h(
    'div',
    { class: 'field' },
    h('label', { for: 'join-name' }, joinText.name.label),
    this.name,
    this.#hint,
  );
  #button = h('button', { id: 'join-go', class: 'primary' });
  #form = h('form', { class: 'stack', novalidate: true }, this.#nameField, this.#button);
  #others = h('div', { class: 'welcome-others' });
  /** @type {(() => void) | undefined} */
  #submit;

  constructor() {
    put(this.#controls, this.#form, this.#others);
    this.name.addEventListener('input', () => this.#checkName());
    document.addEventListener('keydown', (event) => followArrow(event, this.#element, 'join-tv'));
    this.#form.addEventListener('submit', (event) => {
      event.preventDefault();
      this.#submit?.();
    });
  }

  /** Describes the table. @param {{lead: string, title: string, host?: string, players?: import('../../types.js').Person[]}} table */
  describe({ lead, title, host = '', players = [] }) {
    this.#names = [host, ...players.map(({ name }) => name)].filter(Boolean).map((name) => name.toLowerCase());
    this.#checkName();
    tell(this.#lead, lead);
    tell(this.#title, title);
    const peopleFirst = [...players].sort((a, b) => Number(isBot(a)) - Number(isBot(b)));
    const shown = players.length > SHOWN_PLAYERS ? peopleFirst.slice(0, SHOWN_PLAYERS - 1) : peopleFirst;
    const more = players.length - shown.length;
    put(
      this.#players,
      players.length > 0 && h('p', { class: 'quiet' }, words.playing),
      players.length > 0 &&
        h(
          'ul',
          {},
          ...shown.map((player) => h('li', {}, avatar(player), h('bdi', {}, player.name))),
          more > 0 && h('li', {}, say(words.more, { n: more })),
        ),
    );
  }

  /** @param {string | null} terms `null` also hides the rules. */
  showTerms(terms) {
    tell(this.#terms, terms ?? '');
    this.#rules.hidden = terms === null;
  }

  async #explain() {
    (await later(() => import('../table/rules.js'))).openRules();
  }

  #checkName() {
    tell(this.#hint, this.#names.includes(this.name.value.trim().toLowerCase()) ? joinText.name.taken : '');
  }

  /**
   * Shows one step.
   *
   * @param {object} step
   * @param {string} [step.status]
   * @param {boolean} [step.isWaiting]
   * @param {boolean} [step.asksName]
   * @param {string} [step.button] The main button's text.
   * @param {() => void} [step.submit] The button is disabled without it.
   * @param {Child[]} [step.others] Further buttons.
   * @param {Child[]} [step.notes] Stay as they are if missing.
   */
  show({ status = '', isWaiting = false, asksName = false, button = '', submit, others = [], notes }) {
    tell(this.#status, status);
    this.#status.classList.toggle('waiting', isWaiting);
    this.#nameField.hidden = !asksName;
    this.#form.hidden = !button;
    tell(this.#button, button);
    [this.#submit, this.#button.disabled] = [submit, !submit];
    put(this.#others, ...others);
    if (notes) put(this.#notes, ...notes);
    if (!this.#element.isConnected) document.body.prepend(this.#element);
  }

  /** Shows a problem that only another link or a reload solves. @param {string} title @param {string} advice @param {Child} [other] */
  stop(title, advice, other) {
    this.describe({ lead: '', title });
    this.#title.classList.add('long');
    this.#about.hidden = true;
    this.show({ status: advice, button: words.reload, submit: () => location.reload(), others: [other], notes: [] });
  }

  /** @param {string} message */
  error(message) {
    tell(this.#error, message);
  }

  close() {
    this.#element.remove();
  }
}
