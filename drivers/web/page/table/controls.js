// @ts-check
/**
 * The dock: the chip tray, the betting tools and the main button. A tool is shown only while it applies, in a place of
 * its own, so nothing moves. One that has the focus stays until it loses it, and says why it cannot act. The main button
 * is disabled for a moment after its meaning changes, because a tap may have been meant for the previous one.
 *
 * @module
 */

import { listOf, placeOf } from '../felt/bets.js';
import { chips, say } from '../text/format.js';
import { words } from '../text/table.js';
import { entryOf } from '../tournament/entry.js';
import { h, mark, put, tell } from '../ui/dom.js';
import { icon } from '../ui/icons.js';
import { CHIPS, chip } from '../ui/pieces.js';
import { Guard } from '../ui/taps.js';
import { totalOf } from './wagers.js';

/** @typedef {'undo' | 'repeat' | 'press' | 'down' | 'off' | 'more' | 'go'} Tool */

const { controls } = words;

/** The action of each state of the main button. In the others it is disabled. @type {Partial<Record<keyof typeof words.go, string>>} */
const ACTIONS = {
  noTable: 'lobby',
  rebuy: 'rebuy',
  sit: 'sit',
  sitIn: 'sit',
  start: 'start',
  hosting: 'tools',
  back: 'back',
  endBreak: 'resume',
  endRest: 'resume',
  roll: 'roll',
  rollEarly: 'roll',
  pass: 'pass',
  ready: 'ready',
  throw: 'roll',
  throwSoon: 'roll',
  done: 'done',
  doneSoon: 'done',
  clear: 'clear',
  isReady: 'stay',
  staying: 'unstay',
  stayingSoon: 'unstay',
};

/** Fires `use` with a {@link Tool}, and `chip` with the value of the selected chip. */
export class Controls extends EventTarget {
  /** The action of the main button, or an empty string while it is disabled. */
  action = '';
  /** The action and the roll that it is for. */
  #meaning = '';
  /** Whether the action needs no guard. During a tournament's point, a tap on the button can only have meant Roll. */
  #isInstant = false;
  #guard = new Guard((isOn) => mark(this.#go, { 'aria-disabled': String(isOn || !this.action) }));
  #chips = CHIPS.map((value) => {
    const onchange = () => this.dispatchEvent(new CustomEvent('chip', { detail: value }));
    return h('input', {
      type: 'radio',
      name: 'chip',
      value,
      checked: value === 5,
      'aria-label': say(controls.chip, { n: value }),
      onchange,
    });
  });
  #offLabel = h('span', {}, controls.off);
  #label = h('b', {}, words.go.connecting[0]);
  #note = h('small');
  #count = h('b', { class: 'count', 'aria-hidden': 'true' });
  #moreLabel = h('span', {}, controls.more);
  #undo = this.#button('undo', 'bare tool', icon('undo'), controls.undo);
  #repeat = this.#button('repeat', 'bare tool', icon('repeat'), controls.repeat);
  #press = this.#button('press', 'bare tool', icon('press'), controls.press);
  #down = this.#button('down', 'bare tool', icon('down'), controls.down);
  #off = this.#button('off', 'bare tool', icon('power'), this.#offLabel);
  #more = this.#button('more', 'bare tool', icon('more'), this.#moreLabel, this.#count);
  #go = this.#button('go', 'primary', this.#label, ' ', this.#note);

  /** @param {HTMLElement} element */
  constructor(element) {
    super();
    const tray = h(
      'div',
      { id: 'tray', role: 'radiogroup', 'aria-label': controls.tray },
      ...this.#chips.map((input) => h('label', {}, input, chip(Number(input.value)))),
    );
    put(element, tray, this.#undo, this.#repeat, this.#more, this.#press, this.#down, this.#off, this.#go);
  }

  /** @param {Tool} id @param {string} kind @param {import('../ui/dom.js').Child[]} content */
  #button(id, kind, ...content) {
    return h(
      'button',
      { id, type: 'button', class: kind, 'aria-disabled': 'true', onclick: () => this.#use(id) },
      ...content,
    );
  }

  /** @param {Tool} tool */
  #use(tool) {
    if (tool === 'go' && this.action && !this.#isInstant) {
      // Every press restarts the guard, so a series of presses acts at most once.
      const wasGuarded = this.#guard.isOn;
      this.#guard.start();
      if (wasGuarded) return;
    }
    this.dispatchEvent(new CustomEvent('use', { detail: tool }));
  }

  /**
   * @param {import('./wagers.js').Wagers} wagers
   * @param {import('./status.js').Status} status
   * @param {{isTakingDown: boolean, isMoreOpen: boolean}} mode
   */
  show(wagers, status, { isTakingDown, isMoreOpen }) {
    const { game, removable } = wagers;
    for (const input of this.#chips)
      [input.checked, input.disabled] = [Number(input.value) === wagers.chip, !wagers.affords(Number(input.value))];
    describe(this.#undo, controls.undo, wagers.undoable);
    describe(this.#repeat, controls.repeat, listOf(wagers.repeatable));
    describe(this.#press, controls.press, listOf(wagers.pressable));
    mark(this.#down, { 'aria-disabled': String(!removable.length), 'aria-pressed': String(isTakingDown) });
    mark(this.#off, {
      'aria-disabled': String(game.isRolling || !wagers.switchable.length),
      'data-off': wagers.areOff,
    });
    // No tool applies during a roll, but they should not blink with each one.
    for (const tool of game.isRolling ? [] : [this.#undo, this.#repeat, this.#press, this.#down, this.#off])
      mark(tool, { 'data-applies': tool.getAttribute('aria-disabled') === 'false' });
    tell(this.#offLabel, wagers.areOff ? controls.on : controls.off);
    mark(this.#more, { 'aria-disabled': String(!game.seat), 'aria-expanded': String(isMoreOpen) });
    tell(this.#moreLabel, isMoreOpen ? controls.back : controls.more);
    const elsewhere = (game.seat?.bets ?? []).filter(({ bet }) => placeOf(bet) && !bet.startsWith('odds:'));
    tell(this.#count, elsewhere.length && !isMoreOpen ? String(elsewhere.length) : '');

    const state = isTakingDown ? 'clear' : status.button;
    const values = isTakingDown ? { n: chips(totalOf(removable)) } : (status.values ?? {});
    const [label = '', note = ''] = words.go[state];
    this.action = ACTIONS[state] ?? '';
    tell(this.#label, say(label, values));
    tell(this.#note, say(note, values));
    const isOptional = this.action === 'ready' && !game.seat?.on_table;
    mark(this.#go, { 'data-action': this.action || null, 'data-optional': isOptional });
    this.#isInstant = state.startsWith('throw') && Boolean(game.seat?.point);
    const meaning = `${this.action} ${game.seat?.round} ${Boolean(entryOf(game)?.due)}`;
    if (meaning === this.#meaning) return;
    this.#meaning = meaning;
    // "Take all down" appears only because the player has just asked for it, on another button.
    if (this.action && !isTakingDown && !this.#isInstant) this.#guard.start();
    else this.#guard.stop();
  }
}

/** @param {HTMLElement} button @param {string} action @param {string} what Empty if the tool cannot act. */
function describe(button, action, what) {
  const label = what ? `${action}: ${what}` : null;
  mark(button, { 'aria-disabled': String(!label), 'aria-label': label, title: label });
}
