// @ts-check
/**
 * A modal panel: a bottom sheet on phones and a side panel on larger screens. It has its own message
 * lines, because a modal dialog covers the page and hides it from screen readers.
 *
 * @module
 */

import { text } from '../text/format.js';
import { h, put, tell } from './dom.js';
import { icon } from './icons.js';

/** @typedef {import('./dom.js').Child} Child */

/** The open sheets, topmost last. @type {Sheet[]} */
const opened = [];

/** Fires `close` when it has closed, for whatever reason. */
export class Sheet extends EventTarget {
  /** The scrolling content, a grid with gaps. */
  body = h('div', { class: 'sheet-body stack', tabindex: 0, role: 'group' });
  /** Stays in view below the body. Hidden while empty. */
  footer = h('div', { class: 'sheet-footer' });
  #title = h('h2');
  #error = h('p', { class: 'sheet-error', role: 'alert' });
  #note = h('p', { class: 'sheet-note', role: 'status' });

  /**
   * @param {string} id The id of the `<dialog>`.
   * @param {string} title
   * @param {{tall?: boolean}} [options] `tall` keeps the full height, for content that grows.
   */
  constructor(id, title, { tall = false } = {}) {
    super();
    this.#title.id = `${id}-title`;
    this.title = title;
    this.body.setAttribute('aria-labelledby', this.#title.id);
    const close = h(
      'button',
      { type: 'button', class: 'bare sheet-close', 'aria-label': text.close, onclick: () => this.close() },
      icon('close'),
    );
    this.element = h(
      'dialog',
      { id, class: tall ? 'sheet tall' : 'sheet', 'aria-labelledby': this.#title.id },
      h('header', {}, this.#title, close),
      this.#error,
      this.#note,
      this.body,
      this.footer,
    );
    // The backdrop counts as the dialog itself. A drag that only ends there selects text.
    let isOutside = false;
    this.element.addEventListener('pointerdown', (event) => (isOutside = event.target === this.element));
    this.element.addEventListener('click', (event) => isOutside && event.target === this.element && this.close());
    this.element.addEventListener('close', () => {
      if (this.isOpen) return;
      if (opened.includes(this)) opened.splice(opened.indexOf(this), 1);
      this.dispatchEvent(new Event('close'));
    });
    document.body.append(this.element);
  }

  /** The sheet that covers the page, if any. `Notice` shows the game's `tell` messages there. */
  static get top() {
    return opened.findLast((sheet) => sheet.isOpen);
  }

  get isOpen() {
    return this.element.open;
  }

  /** @param {string} title */
  set title(title) {
    tell(this.#title, title);
  }

  /** Opens the sheet and clears its messages. @param {Child[]} children Replace the body, if there are any. */
  open(...children) {
    this.error('');
    if (children.length) put(this.body, ...children);
    if (this.isOpen) return;
    if (opened.includes(this)) opened.splice(opened.indexOf(this), 1);
    opened.push(this);
    this.element.showModal();
  }

  close() {
    this.element.close();
  }

  /** Shows an error until the next message. An empty string clears it. @param {string} words */
  error(words) {
    tell(this.#note, '');
    tell(this.#error, words);
  }

  /** Shows a confirmation until the next message. @param {string} words */
  note(words) {
    tell(this.#error, '');
    tell(this.#note, words);
  }
}
