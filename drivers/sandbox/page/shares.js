// @ts-check
/**
 * Draws the latest roll being made: a share below each validator, and the dice to which three of them combine.
 *
 * @module
 */

import { say } from '../text/format.js';
import { h, mark, redraw, s, tell } from '../ui/dom.js';
import { pair } from '../ui/pieces.js';
import { VALIDATORS } from './network.js';
import { listNumbers, words } from './text.js';

/** @typedef {import('./network.js').View} View */

const text = words.shares;

export class Shares {
  #network;
  #slots = VALIDATORS.map(() => h('span'));
  #wires = VALIDATORS.map((index) => {
    const x = 50 + 100 * index;
    const end = 185 + 10 * index;
    return s('path', { d: `M${x} 0C${x} 24 ${end} 2 ${end} 28`, pathLength: 1 });
  });
  #title = h('b');
  #dice = h('span');
  #caption = h('small');
  element = h(
    'div',
    { id: 'shares', role: 'img' },
    h('div', { class: 'slots' }, ...this.#slots),
    s('svg', { viewBox: '0 0 400 28', preserveAspectRatio: 'none' }, ...this.#wires),
    this.#title,
    this.#dice,
    this.#caption,
  );

  /** @param {import('./network.js').Network} network */
  constructor(network) {
    this.#network = network;
  }

  draw() {
    const { views, status, down } = this.#network;
    const latest = [...views.values()].findLast((view) => view.has_roll && view.outcome !== 'nullified');
    const isStopped = !status?.has_quorum;
    const view = isStopped && latest?.dice ? undefined : latest;
    const states = VALIDATORS.map((index) => stateOf(view, index, down.includes(index)));
    states.forEach((state, index) => {
      const slot = this.#slots[index];
      const wire = this.#wires[index];
      if (!slot || !wire) return;
      tell(slot, view?.shares.find(({ validator }) => validator === index)?.digits ?? text.states[state]);
      for (const element of [slot, wire]) mark(element, { 'data-share': state });
    });
    const sharers = VALIDATORS.filter((index) => states[index] === 'used' || states[index] === 'sent');
    const title = view?.round ? say(text.roll, { n: view.round }) : text.next;
    const waiting = isStopped ? text.stopped : sharers.length ? text.arriving : text.waiting;
    const made = view?.shares.length ? text.made : text.combined;
    const caption = say(view?.dice ? made : waiting, { who: listNumbers(sharers), n: sharers.length });
    tell(this.#title, title);
    tell(this.#caption, caption);
    redraw(this.#dice, [view?.round, view?.dice], () => [pair(view?.dice ?? [0, 0], 'red')]);
    const dice = view?.dice && say(words.views.dice, { a: view.dice[0], b: view.dice[1] });
    mark(this.element, { 'data-round': view?.round, 'aria-label': [title, dice, caption].filter(Boolean).join('. ') });
  }
}

/** A share travels with its validator's finalize vote. @param {View | undefined} view @param {number} index @param {boolean} isDown @returns {keyof typeof text.states} */
function stateOf(view, index, isDown) {
  if (view?.shares.some(({ validator }) => validator === index)) return 'used';
  if (view?.votes.some((vote) => vote.validator === index && vote.kind === 'finalize' && !vote.is_cut_off))
    return view.shares.length ? 'spare' : 'sent';
  return isDown || view?.shares.length ? 'missing' : 'secret';
}
