// @ts-check
/**
 * The sheet behind an avatar on the rail: a player's chips and bets, and a form to send them chips. It is loaded on
 * demand.
 *
 * @module
 */

import { inOrder, nameOf } from '../felt/bets.js';
import { namesakeWarning, pay } from '../menu/pay.js';
import { chips, say } from '../text/format.js';
import { avatar } from '../ui/avatar.js';
import { h, put, redraw, tell } from '../ui/dom.js';
import { field, form } from '../ui/forms.js';
import { Sheet } from '../ui/sheet.js';

/** @typedef {import('../table/game.js').Game} Game */

const words = {
  you: '{name} (you)',
  chips: '{n} chips',
  inPlay: '{n} in play',
  noBets: 'No bets on the table.',
  off: '{bet} (off)',
  amount: 'Chips to send to {name}',
  go: 'Send chips',
};

/** @type {PlayerSheet | undefined} */
let shared;

/** @param {Game} game @param {import('./members.js').Members} members @param {string} key */
export function openPlayer(game, members, key) {
  (shared ??= new PlayerSheet(game)).open(key, members.keys);
}

class PlayerSheet {
  #game;
  #sheet = new Sheet('player-sheet', '');
  #facts = h('div', { class: 'stack' });
  #warning = h('p', { class: 'warning' });
  #key = '';
  /** @type {number | null} */
  #balance = null;
  /** The state for which the balance was last requested. Other players' accounts are not pushed. */
  #requested = '';

  /** @param {Game} game */
  constructor(game) {
    this.#game = game;
    game.addEventListener('change', () => this.#sheet.isOpen && this.#update());
  }

  /** @param {string} key @param {string[]} members */
  open(key, members) {
    const { node } = this.#game;
    [this.#key, this.#balance, this.#requested] = [key, null, ''];
    const send = async (
      /** @type {Record<string, string>} */ { gift = '' },
      /** @type {HTMLFormElement} */ element,
    ) => {
      const done = await pay(node, node.company.person(key), gift, (message) => this.#sheet.note(message));
      // A second tap then finds nothing to send.
      element.reset();
      this.#game.tell(done);
      this.#requested = '';
      this.#update();
    };
    const offer = () => {
      const { name, isYou } = node.company.person(key);
      if (isYou || key !== this.#key) return;
      put(
        this.#sheet.footer,
        form(
          this.#sheet,
          words.go,
          send,
          this.#warning,
          field(say(words.amount, { name }), { name: 'gift', inputmode: 'numeric' }),
        ),
      );
      this.#update();
    };
    put(this.#sheet.footer);
    this.#update();
    this.#sheet.open(this.#facts);
    // The player may have taken the name of a member who is not at the table, which the page has not needed so far.
    void node.company.people(members).then(offer);
  }

  #update() {
    const { scene, node, balance: own } = this.#game;
    const person = node.company.person(this.#key);
    const bets = [...(scene?.players.find(({ key }) => key === this.#key)?.bets ?? [])].sort((a, b) =>
      inOrder(nameOf(a.bet), nameOf(b.bet)),
    );
    const state = JSON.stringify([this.#key, scene?.table.round, bets, own]);
    if (state !== this.#requested) void this.#fetch(state);
    this.#sheet.title = person.isYou ? say(words.you, { name: person.name }) : person.name;
    tell(this.#warning, namesakeWarning(this.#key));
    redraw(this.#facts, [person, this.#balance, bets], () => [
      h(
        'div',
        { class: 'player-chips' },
        avatar(person),
        h(
          'p',
          {},
          h('b', {}, say(words.chips, { n: this.#balance === null ? '…' : chips(this.#balance) })),
          h(
            'span',
            { class: 'quiet' },
            say(words.inPlay, { n: chips(bets.reduce((sum, { amount }) => sum + amount, 0)) }),
          ),
        ),
      ),
      bets.length === 0
        ? h('p', { class: 'quiet' }, words.noBets)
        : h(
            'dl',
            { class: 'player-bets' },
            ...bets.flatMap(({ bet, amount, working }) => [
              h('dt', {}, working ? nameOf(bet) : say(words.off, { bet: nameOf(bet) })),
              h('dd', {}, chips(amount)),
            ]),
          ),
    ]);
  }

  /** @param {string} state */
  async #fetch(state) {
    this.#requested = state;
    try {
      const { balance } = await this.#game.node.account(this.#key);
      if (state !== this.#requested) return;
      this.#balance = balance;
      this.#update();
    } catch {
      // The next change retries.
      this.#requested = '';
    }
  }
}
