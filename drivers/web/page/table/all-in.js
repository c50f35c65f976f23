// @ts-check
/**
 * Asks before a move bets all or nearly all of the player's chips.
 *
 * @module
 */

import { listOf } from '../felt/bets.js';
import { chips, say } from '../text/format.js';
import { h, mark, put } from '../ui/dom.js';
import { Sheet } from '../ui/sheet.js';
import { Guard } from '../ui/taps.js';

const text = {
  title: 'Go all in?',
  all: 'That is all your chips: {bets}.',
  most: 'That leaves you {left} of your {balance} chips: {bets}.',
  yes: 'Bet {n}',
  no: 'Keep my chips',
};

const sheet = new Sheet('all-in', text.title);

/**
 * Resolves to the player's answer. The question is withdrawn when betting on the roll ends.
 *
 * @param {import('./game.js').Game} game
 * @param {import('../felt/bets.js').Stake[]} stakes
 * @param {number} balance
 * @returns {Promise<boolean>}
 */
export function askAllIn(game, stakes, balance) {
  const round = game.seat?.round;
  const total = stakes.reduce((sum, { amount }) => sum + amount, 0);
  return new Promise((resolve) => {
    const open = new AbortController();
    const answer = (/** @type {boolean} */ isYes) => {
      open.abort();
      sheet.close();
      resolve(isYes);
    };
    const guard = new Guard((isOn) => mark(yes, { 'aria-disabled': String(isOn) }));
    const yes = h(
      'button',
      {
        id: 'all-in-yes',
        type: 'button',
        class: 'primary',
        onclick: () => (guard.isOn ? guard.start() : answer(true)),
      },
      say(text.yes, { n: chips(total) }),
    );
    const no = h('button', { id: 'all-in-no', type: 'button', autofocus: true, onclick: () => answer(false) }, text.no);
    sheet.addEventListener('close', () => answer(false), { signal: open.signal });
    game.addEventListener('change', () => (game.isRolling || game.seat?.round !== round) && answer(false), {
      signal: open.signal,
    });
    guard.start();
    put(sheet.footer, h('div', { class: 'stack' }, yes, no));
    sheet.open(
      h(
        'p',
        {},
        say(total < balance ? text.most : text.all, {
          bets: listOf(stakes),
          left: chips(balance - total),
          balance: chips(balance),
        }),
      ),
    );
  });
}
