// @ts-check
/**
 * What browsers do differently, or refuse on pages that came over plain HTTP: copying, sharing, saving.
 *
 * @module
 */

import { joinText as text } from '../text/join.js';
import { h, tell } from './dom.js';

/**
 * Copies what is in a field. Without the clipboard API the field is selected and the old command is
 * tried; if that fails too, the player copies by hand.
 *
 * @param {HTMLInputElement | HTMLTextAreaElement} field
 * @returns {Promise<boolean>}
 */
async function copy(field) {
  try {
    await navigator.clipboard.writeText(field.value);
    return true;
  } catch {
    field.focus();
    field.select();
    return document.execCommand('copy');
  }
}

/** A text that is there to be copied. @param {string} id @param {string} label @param {string} value */
export function copyable(id, label, value) {
  const field = h('input', { id, readonly: true, value, onfocus: () => field.select() });
  const button = h(
    'button',
    {
      type: 'button',
      onclick: async () => tell(button, (await copy(field)) ? text.copied : text.copyByHand),
    },
    text.copy,
  );
  return h('div', { class: 'field' }, h('label', { for: id }, label), h('div', { class: 'row' }, field, button));
}

/** Saves a file. @param {string} name @param {Uint8Array | string} content @param {string} type */
export function save(name, content, type) {
  const url = URL.createObjectURL(new Blob([/** @type {BlobPart} */ (content)], { type }));
  const link = h('a', { href: url, download: name });
  document.body.append(link);
  link.click();
  link.remove();
  setTimeout(() => URL.revokeObjectURL(url), 60_000);
}
