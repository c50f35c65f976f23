// @ts-check
/**
 * A message below the header that stays until it is hidden. Unlike a sheet, it lets the player play on.
 *
 * @module
 */

import { h, put, tell } from './dom.js';

/** @typedef {[label: string, action: () => unknown]} Button */

/** The messages by owner. The latest is shown. @type {Map<unknown, {words: string, buttons: Button[]}>} */
const messages = new Map();
const paragraph = h('p');
const actions = h('div', { class: 'row' });
const bar = h('div', { id: 'bar', role: 'status' }, paragraph, actions);

/** Shows a message, or replaces that of the same owner. @param {unknown} owner @param {string} words @param {Button[]} buttons */
export function showBar(owner, words, ...buttons) {
  if (messages.get(owner)?.words === words) return;
  messages.set(owner, { words, buttons });
  draw();
}

/** @param {unknown} owner */
export function hideBar(owner) {
  if (messages.delete(owner)) draw();
}

function draw() {
  const all = [...messages.values()];
  const message = all.findLast(({ buttons }) => buttons.length) ?? all.at(-1);
  if (!message) return bar.remove();
  // A modal dialog makes everything outside it inert.
  const dialog = [...document.querySelectorAll('dialog[open]')].at(-1);
  dialog?.addEventListener('close', draw, { once: true });
  if (bar.parentNode !== (dialog ?? document.body)) (dialog ?? document.body).append(bar);
  tell(paragraph, message.words);
  put(actions, ...message.buttons.map(([label, onclick]) => h('button', { type: 'button', onclick }, label)));
}
