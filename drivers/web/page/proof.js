// @ts-check
/**
 * How a roll came about: the steps with which this device checked its receipt.
 *
 * @module
 */

import { nameOf } from './bets.js';
import { save } from './device.js';
import { h, put, tell } from './dom.js';
import { reason } from './game.js';
import { diceIcon } from './pieces.js';
import { who } from './status.js';
import { chips, clock, say, text } from './text.js';

/** @typedef {import('./game.js').Game} Game */
/** @typedef {import('../types.js').Verdict} Verdict */
/** @typedef {import('../types.js').Shown} Shown */

/** No receipt is larger: a table has at most 32 players with 128 bets. */
const RECEIPT_BYTES = 4 << 20;

/** What a receipt shows. @param {Shown} shows @param {string} own */
function facts(shows, own) {
  const { proof } = text;
  const rows = shows.bets.map((bet) =>
    h('tr', {}, ...[
      who(bet.player, own), nameOf(bet.bet), chips(bet.stake), text.result[/** @type {'win'} */ (bet.result)] ?? bet.result,
      chips(bet.credited),
    ].map((cell) => h('td', {}, cell))),
  );
  const heads = [proof.player, proof.bet, proof.stake, proof.result, proof.credited];
  return [
    h('p', {},
      shows.shooter ? say(proof.by, { who: who(shows.shooter, own) }) : proof.house, ' ',
      say(proof.when, { height: chips(shows.height), time: clock(shows.time_ms) })),
    rows.length
      ? h('div', { class: 'scroll', tabindex: 0, role: 'region', 'aria-label': proof.bets },
        h('table', {}, h('caption', {}, proof.bets),
          h('thead', {}, h('tr', {}, ...heads.map((head) => h('th', { scope: 'col' }, head)))), h('tbody', {}, ...rows)))
      : h('p', {}, proof.noBets),
  ];
}

/** The steps of a check. @param {Verdict} verdict */
function steps({ passed, failed }) {
  const step = (/** @type {string} */ mark, /** @type {string} */ said, /** @type {string} */ name, /** @type {string} */ found) =>
    h('li', { class: mark === '✓' ? 'passed' : 'failed' },
      h('span', { class: 'mark', 'aria-hidden': 'true' }, mark), h('strong', {}, text.proof.steps[name.replace(' ', '_')] ?? name), ' ', h('span', { class: 'heard' }, said), h('span', {}, found));
  return h('ol', { class: 'steps' },
    ...passed.map(({ step: name, found }) => step('✓', text.proof.passed, name, found)),
    failed && step('✗', text.proof.failed, failed.step, failed.why));
}

export class Proof {
  element = h('div', { class: 'proof' });
  #trust = h('p', {});
  #result = h('div', { class: 'verdict', role: 'status' });
  #last = h('button', { type: 'button', onclick: () => void this.checkLast() }, text.proof.last);

  /** @param {Game} game */
  constructor(game) {
    this.game = game;
    const file = h('input', {
      id: 'receipt-file', type: 'file',
      onchange: async () => {
        const [chosen] = file.files ?? [];
        if (chosen) await this.#read(chosen);
        file.value = '';
      },
    });
    const drop = h('div', { class: 'drop' }, h('p', {}, text.proof.drop), h('label', { for: file.id }, text.proof.file), file);
    drop.addEventListener('dragover', (event) => event.preventDefault());
    drop.addEventListener('drop', (event) => {
      event.preventDefault();
      const [dropped] = event.dataTransfer?.files ?? [];
      if (dropped) void this.#read(dropped);
    });
    put(this.element, this.#trust, h('p', {}, text.proof.intro), this.#last, this.#result, drop);
  }

  /** Shows who could know the dice in advance, which changes with the validators. */
  show() {
    const { trust } = this.game.node.condition;
    tell(this.#trust, trust?.dice ?? '');
    this.#trust.classList.toggle('warning', trust?.parties === 1);
  }

  async checkLast() {
    const round = this.game.seat?.last_roll?.round ?? (this.game.table?.history.length ? (this.game.seat?.round ?? 0) - 1 : 0);
    if (round > 0) await this.check(round);
    else tell(this.#result, text.proof.none);
  }

  /** Fetches the receipt of a roll and shows how it was checked. @param {number} round */
  async check(round) {
    const { id, node } = this.game;
    if (id === null) return;
    tell(this.#result, say(text.proof.checking, { n: round }));
    try {
      const { verdict, bytes, file } = await node.receipt(id, round);
      const keep = h('button', { type: 'button', onclick: () => save(file, bytes, 'application/octet-stream') }, text.proof.save);
      this.#show(verdict, keep);
    } catch (error) {
      tell(this.#result, reason(error));
    }
  }

  /** @param {File} file */
  async #read(file) {
    if (file.size > RECEIPT_BYTES) {
      tell(this.#result, text.proof.tooLarge);
      return;
    }
    try {
      this.#show(this.game.node.check(new Uint8Array(await file.arrayBuffer())));
    } catch (error) {
      tell(this.#result, reason(error));
    }
  }

  /** @param {Verdict} verdict @param {HTMLElement} [more] */
  #show(verdict, more) {
    const { shows, holds } = verdict;
    const dice = shows?.dice ?? [0, 0];
    const says = holds && shows
      ? say(text.proof.holds, { n: shows.round, table: shows.name, dice: `${dice[0]}-${dice[1]}` })
      : text.proof.fails;
    put(this.#result,
      h('p', { class: holds ? 'holds' : 'fails' }, shows && diceIcon(shows.dice, 26), h('strong', {}, says)),
      steps(verdict),
      ...(shows ? facts(shows, this.game.seat?.player ?? '') : []),
      verdict.trust && verdict.trust.dice !== this.#trust.textContent ? h('p', {}, say(text.proof.then, { trust: verdict.trust.dice })) : null,
      more ?? null);
  }
}
