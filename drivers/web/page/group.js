// @ts-check
/**
 * The player's place in a hosted game: the result of a group link, the name that the host sees, and
 * the request for a re-buy.
 *
 * @module
 */

import { h, put, tell } from './dom.js';
import { reason } from './game.js';
import { chips, say, text } from './text.js';

/** @typedef {import('../types.js').Claim} Claim */

/** The poll interval while the host's answer is pending or the player is short of chips. */
const POLL_MS = 1000;
/** A player is short of chips with at most this share of a buy-in. */
const SHORT = 0.1;

export class Group {
  #words = h('p', { id: 'group-state', role: 'status' });
  #rebuy = h('button', { id: 'rebuy', type: 'button', class: 'strong', hidden: true, onclick: () => this.#requestRebuy() }, text.group.rebuy);
  #name = h('input', { id: 'own-name', 'aria-label': text.group.name, placeholder: text.group.name, required: true, maxlength: 32, autocomplete: 'nickname' });
  #form = h('form', { class: 'row', hidden: true, onsubmit: (/** @type {Event} */ event) => this.#setName(event) },
    this.#name, h('button', { class: 'strong' }, text.group.save), h('button', { type: 'button', onclick: () => this.#askName(false) }, text.group.later));
  /** Why the player is not in the game, if it came with a group link. */
  #notice = '';
  /** @type {import('../types.js').Membership | null} */
  #membership = null;
  /** The table for which `#membership` was read. @type {number | null} */
  #table = null;
  #isReading = false;

  /** @param {HTMLElement} element @param {import('./game.js').Game} game */
  constructor(element, game) {
    this.element = element;
    this.game = game;
    put(element, this.#words, this.#rebuy, this.#form);
    game.addEventListener('change', () => this.#show());
    setInterval(() => void this.#read(), POLL_MS);
  }

  /**
   * Shows each state of a group link's claim until it is final.
   *
   * @param {Promise<Claim>} first
   * @returns {Promise<{words: string, table: number} | null>} The greeting and the game's table, or
   *   `null` if the player is not in the game.
   */
  async join(first) {
    const { node } = this.game;
    this.#say(text.group.joining);
    try {
      let claim = await first;
      const hasAccount = ['joined', 'member', 'waiting'].includes(claim.state);
      if (hasAccount) this.#askName(!(await node.hasName().catch(() => false)));
      while (claim.state === 'waiting') {
        this.#say(text.group.waiting);
        await new Promise((resolve) => setTimeout(resolve, POLL_MS));
        claim = await node.claim();
      }
      if (claim.state !== 'joined' && claim.state !== 'member') {
        this.#askName(false);
        this.#say(text.group.refused[claim.state] ?? claim.state);
        return null;
      }
      this.#table = null;
      this.#say('');
      const words = claim.state === 'joined' ? say(text.group.joined, { n: chips(claim.amount) }) : text.group.member;
      return { words, table: claim.table };
    } catch (error) {
      this.#say(say(text.group.failed, { why: reason(error) }));
      return null;
    }
  }

  /** Whether the player's chips are a small part of a buy-in, or none. */
  get #isShort() {
    const { seat } = this.game;
    return seat !== null && seat.balance + seat.on_table <= SHORT * (this.#membership?.buy_in ?? 0);
  }

  /** Reads the membership once per table, and repeatedly while a re-buy is possible or pending. */
  async #read() {
    const { id, node } = this.game;
    const isKnown = id === this.#table && !this.#isShort && !this.#membership?.wants_rebuy;
    if (this.#isReading || isKnown || document.hidden) return;
    this.#isReading = true;
    try {
      this.#membership = id === null ? null : await node.membership(id);
      this.#table = id;
    } catch {
      // The next poll retries.
    }
    this.#isReading = false;
    this.#show();
  }

  async #requestRebuy() {
    const membership = this.#membership;
    if (!membership || !(await this.game.act({ type: 'request_rebuy', host: membership.host }))) return;
    membership.wants_rebuy = true;
    this.#show();
  }

  /** @param {Event} event */
  async #setName(event) {
    event.preventDefault();
    if (this.game.doing.has('set_name')) return;
    if (await this.game.act({ type: 'set_name', name: this.#name.value.trim() }, text.group.named)) this.#askName(false);
  }

  /** @param {boolean} isAsked */
  #askName(isAsked) {
    this.#form.hidden = !isAsked;
    this.#show();
  }

  /** @param {string} notice */
  #say(notice) {
    this.#notice = notice;
    this.#show();
  }

  #show() {
    const membership = this.game.id === this.#table ? this.#membership : null;
    const words = this.#notice || (membership?.wants_rebuy ? text.group.requested : '');
    tell(this.#words, words);
    this.#rebuy.hidden = !membership || membership.wants_rebuy || !this.#isShort;
    this.#rebuy.disabled = this.game.doing.has('request_rebuy');
    this.element.hidden = !words && this.#rebuy.hidden && this.#form.hidden;
  }
}
