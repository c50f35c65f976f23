// @ts-check
/**
 * Four optional steps: crash one, crash two, cheat, verify a roll. Each works from any state of the network, with the
 * same controls that the visitor has.
 *
 * @module
 */

import { h, mark, tell } from '../ui/dom.js';
import { SPEEDS } from './clock.js';
import { VALIDATORS } from './network.js';
import { words } from './text.js';

/** The steps before this one take one more validator down each. */
const CHEAT = 2;
const VERIFY = 3;

export class Tour {
  #network;
  #showProof;
  #checkRoll;
  #buttons = words.tour.steps.map((_, step) =>
    h('button', { type: 'button', 'data-step': step + 1, onclick: () => this.runStep(step) }),
  );
  element = h('div', { id: 'tour', role: 'group', 'aria-label': words.tour.label }, ...this.#buttons);
  /** The step to suggest. */
  #next = 0;
  /** Whether a validator is to cheat as soon as all four vote. */
  #wantsCheat = false;

  /** @param {import('./network.js').Network} network @param {() => void} showProof @param {() => void} checkRoll */
  constructor(network, showProof, checkRoll) {
    this.#network = network;
    this.#showProof = showProof;
    this.#checkRoll = checkRoll;
    network.addEventListener('change', () => this.#cheatIfWanted());
    network.addEventListener('control', () => (this.#wantsCheat = false));
  }

  draw() {
    this.#buttons.forEach((button, step) => {
      const [label = '', afterwards = ''] = words.tour.steps[step] ?? [];
      const isTaken = this.#isTaken(step);
      tell(button, isTaken ? afterwards : label);
      mark(button, { 'data-next': step === this.#next && !isTaken, 'data-taken': isTaken });
    });
  }

  /** @param {number} step */
  #isTaken(step) {
    if (step === VERIFY) return false;
    return step === CHEAT ? this.#network.conviction !== null : this.#network.down.length === step + 1;
  }

  /** @param {number} step */
  runStep(step) {
    this.#next = Math.max(this.#next, step + 1);
    if (step === VERIFY) this.#verify();
    else if (step !== CHEAT) this.#keepDown(this.#isTaken(step) ? step : step + 1);
    else if (this.#isTaken(step)) this.#showProof();
    else {
      this.#keepDown(0);
      this.#wantsCheat = true;
      this.#cheatIfWanted();
    }
  }

  /** Opens the latest roll's proof, for which the validators must respond. */
  #verify() {
    this.#network.speed = SPEEDS.normal;
    this.#keepDown(Math.min(this.#network.down.length, 1));
    this.#checkRoll();
  }

  /** Crashes or repairs validators until this many are down. @param {number} count */
  #keepDown(count) {
    const network = this.#network;
    const { down } = network;
    const up = VALIDATORS.filter((index) => !down.includes(index));
    for (const index of up.slice(0, Math.max(0, count - down.length))) network.control(index, 'crash');
    for (const index of down.slice(count))
      for (const control of network.status?.validators[index]?.controls ?? [])
        if (control === 'restart' || control === 'reconnect') network.control(index, control);
  }

  #cheatIfWanted() {
    const cheat =
      this.#network.status?.validators.findLastIndex(({ controls }) => controls.includes('vote_twice')) ?? -1;
    if (this.#wantsCheat && cheat >= 0) this.#network.control(cheat, 'vote_twice');
  }
}
