// @ts-check
/**
 * Joining with a short code. The serving node exchanges the code for the group ticket, and the page goes on
 * as if it had been opened with the full link.
 *
 * @module
 */

import { ROOT, findServer } from '../node/origin.js';
import { post, retry, sleep } from '../node/server.js';
import { sentence } from '../text/format.js';
import { joinText } from '../text/join.js';
import { h } from '../ui/dom.js';
import { lasting } from '../ui/stored.js';
import { arrival, parseLink, tidyAddress } from './address.js';
import { describe } from './keys.js';

/** @typedef {import('../node/node.js').PageNode} PageNode */

/** The interval at which the page checks whether a private network has shut it out. */
const POLL_MS = 250;
const PROBE_RETRIES = 3;

const words = joinText.code;

/** Asks a visitor who has neither a link nor an account for the code. */
export class CodeEntry {
  #screen;
  #mayAsk;
  /** Why the code in the address was refused, if it was. */
  #refusal = '';
  /** Whether the visitor has chosen to watch instead. */
  isDeclined = false;

  /** @param {import('./welcome.js').Welcome} screen @param {boolean} mayAsk Otherwise only a code in the address is used. */
  constructor(screen, mayAsk) {
    this.#screen = screen;
    this.#mayAsk = mayAsk && !arrival.ticket && arrival.seed === null && !arrival.table;
  }

  /**
   * Redeems the code of a short link, or asks a browser that has no key at this address. This comes first,
   * because a private network penalises a page that connects without its key.
   */
  async beforeOpening() {
    if (arrival.code !== null) {
      // A reload must not repeat a wrong guess.
      tidyAddress(/^code=/i);
      if (!arrival.ticket) await redeem(arrival.code).catch((error) => (this.#refusal = sentence(error)));
    }
    const server = await findServer(ROOT).catch(() => null);
    if (!server || arrival.ticket) this.#mayAsk = false;
    else if (this.#mayAsk && (lasting.get('key') === null || lasting.get('genesis') === null))
      await this.#ask(server.name);
  }

  /** Asks a browser that has only watched before. A valid code reloads the page. @param {PageNode | null} node `null` if it is shut out. */
  async afterOpening(node) {
    if (!this.#mayAsk || (node && (await hasAccount(node)))) return;
    await this.#ask(node?.condition.name ?? (await findServer(ROOT))?.name ?? '');
    if (!arrival.ticket) return;
    location.reload();
    await new Promise(() => {});
  }

  /** Resolves when the page has a ticket, the visitor chooses to watch, or there is no code. @param {string} title */
  async #ask(title) {
    this.#mayAsk = false;
    const screen = this.#screen;
    const offer = await retry(() => post('code', { type: 'probe' }), PROBE_RETRIES).catch(() => null);
    if (!offer && !this.#refusal) return;
    const input = h('input', {
      id: 'join-code',
      autocomplete: 'off',
      autocapitalize: 'characters',
      autocorrect: 'off',
      enterkeyhint: 'go',
      spellcheck: 'false',
      'aria-describedby': 'join-error',
    });
    input.value = arrival.code?.toUpperCase() ?? '';
    const button = h('button', { id: 'join-code-go', class: 'primary' }, words.go);
    screen.describe({ lead: words.lead, title: title || joinText.join.privateTitle });
    screen.error(this.#refusal);
    await new Promise((resolve) => {
      const submit = async (/** @type {Event} */ event) => {
        event.preventDefault();
        screen.error('');
        button.disabled = true;
        try {
          resolve(await redeem(input.value));
        } catch (error) {
          screen.error(sentence(error));
          button.disabled = false;
          input.focus();
        }
      };
      const form = h(
        'form',
        { class: 'stack code-form', novalidate: true, onsubmit: submit },
        h('div', { class: 'field' }, h('label', { for: input.id }, words.label), input),
        button,
      );
      const watch =
        !offer?.private &&
        h('button', { id: 'join-watch', type: 'button', class: 'bare', onclick: resolve }, joinText.join.watch);
      screen.show({ others: [form, watch], notes: [h('p', {}, words.where)] });
      input.focus();
    });
    this.isDeclined = !arrival.ticket;
    screen.error('');
    screen.show({ button: joinText.join.connecting, notes: [] });
  }
}

/** Puts the ticket for a code into the address and `arrival`. A pasted link needs no exchange. @param {string} typed */
async function redeem(typed) {
  if (parseLink(typed).seed !== null) {
    // A return link, whose key is read only at startup. `enter` reloads the page.
    location.hash = typed.replace(/^[^#]*#/, '');
    await new Promise(() => {});
  }
  arrival.ticket = parseLink(typed).ticket ?? (await post('code', { type: 'redeem', code: typed })).ticket;
  history.replaceState(null, '', `#${[arrival.ticket, location.hash.slice(1)].filter(Boolean).join('&')}`);
}

/** Whether the page's key has an account. A page with an outdated network key gets no answer, and counts as new. @param {PageNode} node */
async function hasAccount(node) {
  const own = describe(node, node.key.peer);
  while (!node.condition.lacks_network_key) {
    if (await Promise.race([own, sleep(POLL_MS)])) return (await own).exists;
  }
  return false;
}
