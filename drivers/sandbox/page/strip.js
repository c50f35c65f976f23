// @ts-check
/**
 * What stays in view of the validators during play: a button in the header with their states, and a banner
 * while the network is paused or has no quorum.
 *
 * @module
 */

import { h, mark, redraw, s, tell } from '../ui/dom.js';
import { VALIDATORS } from './network.js';
import { words } from './text.js';

/** @typedef {import('./network.js').Validator} Validator */

/** Each state has a shape of its own, so that colour is not needed. */
const SYMBOLS = {
  voting: 'm5 12.5 4.5 4.5L19 7.5',
  crashed: 'M6 6l12 12M18 6 6 18',
  cut_off: 'M2 12h6M8 8v8M22 12h-6M16 8v8',
  catching_up: 'm5 6 6 6-6 6M13 6l6 6-6 6',
  abstaining: 'M9 6v12M15 6v12',
  duplicated: 'M9 9h11v11H9zM15 4H4v11',
  marked: 'M6 21V4h13l-3 4.5 3 4.5H6',
};

/** A marked validator shows as such whenever it is voting. @param {Validator} validator @returns {keyof typeof SYMBOLS} */
export const lookOf = ({ state, is_marked: isMarked }) => (isMarked && state === 'voting' ? 'marked' : state);

/** @param {keyof typeof SYMBOLS} look */
export const lamp = (look) =>
  s(
    'svg',
    { class: 'icon lamp', 'data-look': look, viewBox: '-4 -4 32 32', 'aria-hidden': 'true' },
    s('path', { d: SYMBOLS[look] }),
  );

export class Strip {
  #parts = VALIDATORS.map(() => h('span'));
  #states = h('i', { class: 'heard' });
  banner = h('p', { id: 'no-quorum', hidden: true, 'aria-hidden': 'true' });
  button = h('button', { id: 'strip', type: 'button', class: 'bare' }, this.#states, ...this.#parts);

  /** @param {string} label */
  constructor(label) {
    this.button.prepend(h('b', {}, label));
  }

  /** @param {import('./network.js').Status} status @param {boolean} isPaused */
  draw({ validators, has_quorum: hasQuorum }, isPaused) {
    validators.forEach((validator, index) => {
      const [part, look] = [this.#parts[index], lookOf(validator)];
      if (!part) return;
      redraw(part, look, () => [lamp(look)]);
    });
    const states = validators.map((validator, index) => `${index + 1} ${words.states[lookOf(validator)]}`).join(', ');
    tell(this.#states, `: ${states}`);
    mark(this.button, { 'data-quorum': hasQuorum });
    tell(this.banner, isPaused ? words.paused : words.noQuorum);
    mark(this.banner, { hidden: hasQuorum && !isPaused, 'data-paused': isPaused });
  }
}
