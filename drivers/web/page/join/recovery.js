// @ts-check
/**
 * The sheet in which a returning player gets their key back: from the host, from a return link, or from 24
 * words.
 *
 * @module
 */

import { Refused } from '../node/node.js';
import { hasCode } from '../node/server.js';
import { chips, say, sentence } from '../text/format.js';
import { joinText } from '../text/join.js';
import { h, tell } from '../ui/dom.js';
import { action, field, form } from '../ui/forms.js';
import { Sheet } from '../ui/sheet.js';
import { parseLink } from './address.js';
import {
  describe,
  findHolders,
  inheritConsent,
  peerOf,
  requestKey,
  setConsent,
  switchKey,
  switchNotice,
} from './keys.js';

/** @typedef {import('./keys.js').Holder} Holder */
/** @typedef {import('../node/node.js').PageNode} PageNode */

const words = {
  ...joinText.recovery,
  title: 'Get your chips back',
  how: 'New phone, new browser or new address? The host can give you your chips back.',
  standalone:
    'The host has no spare keys for this address, or this browser is too old for them. Use the return link or the 24 words that you saved.',
  name: 'The name you played under',
  fullLabel: 'If others have your name, type it as the table shows it, such as Maya#1234.',
  ask: 'Ask the host',
  unknown: 'The host has no spare key for “{name}”. Check the spelling, or use your return link or 24 words.',
  other: 'Use a return link or 24 words',
  paste: 'Return link or 24 words',
  use: 'Use this key',
  installed: 'For an installed node’s key, stop the node and run “bitcraps key export”.',
  notReturnLink: 'That is not a return link. Yours is in the menu of your old browser, under More › Key and recovery.',
  badWords: 'Those words are not a key. {why}',
  known: '{name} has played here before. Is that you?',
  which: 'Several players have that name. Which one are you?',
  mine: 'I’m {name}: get my {n} chips back',
  namesake: 'No, I’m new here',
  showCode: 'Show this code to the host to play on as {name}.',
  hostEnters: 'The host enters it under “Host tools”, or types:',
  waiting: 'Waiting for the host…',
};

export class Recovery {
  /** @type {Recovery | undefined} */
  static #shared;
  /** Called once the page's node plays with the restored key. */
  onRestored = () => {};
  #sheet = new Sheet('recovery', words.title);
  /** Identifies the current step, so that an abandoned one stops. */
  #step = {};

  /** @param {PageNode} node */
  constructor(node) {
    this.node = node;
  }

  /** Returns the one sheet that the join screen and the menu share. @param {PageNode} node */
  static of(node) {
    return (Recovery.#shared ??= new Recovery(node));
  }

  /** @param {string} [name] The name that the player has typed. */
  open(name = '') {
    const [sheet, { isStandalone }] = [this.#sheet, this.node];
    const find = async (/** @type {Record<string, string>} */ { former = '' }) => {
      const holders = await findHolders(this.node, former).catch((error) =>
        hasCode(error, 'unsupported') ? null : Promise.reject(error),
      );
      if (!holders)
        throw new Refused('unsupported', isStandalone ? words.standalone : say(words.unknown, { name: former }));
      if (!holders[0]) throw new Refused('not_found', say(words.unknown, { name: former }));
      if (holders.length > 1) await this.offer(holders);
      else void this.#ask(holders[0]);
    };
    this.#show(
      h('p', {}, words.how),
      form(
        sheet,
        words.ask,
        find,
        field(words.name, { name: 'former', value: name, maxlength: 80, autocomplete: 'nickname' }),
        h('p', { class: 'quiet' }, words.fullLabel),
      ),
      h(
        'details',
        {},
        h('summary', {}, words.other),
        form(
          sheet,
          words.use,
          ({ secret = '' }) => this.use(this.#parse(secret), parseLink(secret).seed === null ? 'player' : 'link'),
          field(words.paste, { name: 'secret', rows: 3, autocapitalize: 'none', spellcheck: 'false' }),
          h('p', { class: 'quiet' }, words.installed),
        ),
      ),
    );
  }

  /**
   * Offers the chips of the players who have a name.
   *
   * @param {Holder[]} holders
   * @param {{name: string, join: () => void}} [newcomer] Lets the player join as a namesake instead.
   */
  async offer(holders, newcomer) {
    const sheet = this.#sheet;
    const accounts = await Promise.all(holders.map(({ peer }) => describe(this.node, peer)));
    this.#show(
      h('p', {}, newcomer ? say(words.known, { name: newcomer.name }) : words.which),
      ...holders.map((holder, index) =>
        action(
          sheet,
          say(words.mine, { name: holder.called, n: chips(accounts[index]?.balance ?? 0) }),
          () => void this.#ask(holder),
          { class: index ? null : 'primary' },
        ),
      ),
      holders.length > 1 && h('p', { class: 'quiet' }, words.fullLabel),
      newcomer &&
        action(
          sheet,
          words.namesake,
          () => {
            sheet.close();
            newcomer.join();
          },
          { id: 'join-new' },
        ),
    );
  }

  /**
   * Switches to a key. It asks first if the current one has an account, or if the new one is from a link,
   * which anybody can send.
   *
   * @param {string} seed
   * @param {'player' | 'host' | 'link' | {scope: string}} [source] A scope is that of another network's key.
   */
  async use(seed, source = 'player') {
    const { node } = this;
    const peer = peerOf(node, seed);
    const finish = async () => {
      await switchKey(node, seed);
      if (source === 'host') setConsent(node, 'wanted');
      if (typeof source === 'object') inheritConsent(node, source.scope);
      this.#sheet.close();
      this.onRestored();
    };
    const warnings = [
      source === 'link' && peer !== node.key.peer && words.linkWarning,
      await switchNotice(node, peer),
    ].filter(Boolean);
    if (!warnings.length) return finish();
    const { name, balance } = await describe(node, peer);
    const confirm = action(this.#sheet, say(words.playAs, { name, n: chips(balance) }), finish, {
      class: 'primary',
      id: 'switch-key',
    });
    return this.#show(...warnings.map((warning) => h('p', { class: 'warning' }, warning)), confirm);
  }

  /** Returns to the first step, with an error. @param {unknown} error @param {string} [name] */
  fail(error, name) {
    this.open(name);
    this.#sheet.error(sentence(error));
  }

  /** @param {import('../ui/dom.js').Child[]} children */
  #show(...children) {
    this.#step = {};
    this.#sheet.open(...children);
    this.#sheet.body.focus();
  }

  /** Returns the seed in a return link or recovery phrase. @param {string} pasted */
  #parse(pasted) {
    const { seed } = parseLink(pasted);
    if (seed !== null) return seed;
    if (/^https?:/i.test(pasted)) throw new Refused('bad_request', words.notReturnLink);
    try {
      return this.node.seedOf(pasted);
    } catch (error) {
      throw new Refused('bad_request', say(words.badWords, { why: sentence(error) }));
    }
  }

  /** Shows the code for the host, and waits for the key. @param {Holder} holder */
  async #ask({ peer, called }) {
    const code = h('p', { id: 'return-code', class: 'code', role: 'status' });
    const command = h('code');
    this.#show(
      h('p', {}, say(words.showCode, { name: called })),
      code,
      h('p', { class: 'quiet' }, words.hostEnters, ' ', command),
      h('p', { class: 'waiting' }, words.waiting),
    );
    const step = this.#step;
    const show = (/** @type {string} */ current) => {
      tell(code, current);
      tell(command, `return ${/^[\p{L}\p{N}#_.-]+$/u.test(called) ? called : peer.slice(0, 8)} ${current}`);
    };
    try {
      const seed = await requestKey(this.node, peer, show, () => this.#sheet.isOpen && step === this.#step);
      if (seed) await this.use(seed, 'host');
    } catch (error) {
      this.fail(error, called);
    }
  }
}
