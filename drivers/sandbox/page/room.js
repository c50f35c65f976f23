// @ts-check
/**
 * The room of the tournament: the TV beside the visitor's phone, each in a frame so that it has a screen's size of its
 * own. A narrow window shows the phone, and loads the TV only on request.
 *
 * @module
 */

import { byId, h, mark, put } from '../ui/dom.js';
import { icon } from '../ui/icons.js';
import { Guard, ignoreDoubleTaps } from '../ui/taps.js';
import { SPEEDS } from './clock.js';
import { Panel } from './panel.js';
import { words } from './text.js';
import { ROLL_PAUSE_MS } from './visitor.js';

/** The windows with room for both screens, as in `room.css`. */
const wide = matchMedia('(min-width: 56em) and (min-height: 32em)');
/** The width at which the TV is laid out, before it is scaled to its place. */
const TV_WIDTH = 1280;
const OPEN_TABLE = '?table';

const text = words.room;

export class Room {
  #network;
  #panel;
  #phone;
  #tv;
  #tvSet = h('div', { id: 'room-tv' });
  #note = h('p', { id: 'room-note', role: 'status' });
  #switch = h(
    'button',
    { id: 'room-switch', type: 'button', 'aria-pressed': 'false', onclick: () => this.#turn() },
    icon('tv'),
    text.tv,
  );
  #element = h('main', { id: 'room' });

  /** @param {import('./network.js').Network} network */
  constructor(network) {
    this.#network = network;
    const takeOver = h('button', { type: 'button', onclick: () => this.#takeOver() }, text.standingIn);
    this.#phone = this.#frame(text.phone, {
      network,
      isTv: false,
      onStandIn: (isStandingIn) => isStandingIn !== takeOver.isConnected && put(this.#note, isStandingIn && takeOver),
    });
    // A click that opens or closes the panel can bring the phone under the pointer. Its page would see a first click.
    const guard = new Guard((isOn) => mark(this.#phone, { 'data-guarded': isOn }));
    addEventListener('click', () => guard.start(), { capture: true });
    ignoreDoubleTaps();
    this.#tv = this.#frame(text.tv, { network, isTv: true });
    const header = h('header', { id: 'room-top' }, h('h1', {}, 'BitCraps'), h('p', {}, text.about), this.#switch);
    // The frames have the ordinary page's parts.
    for (const id of ['top', 'play', 'tv']) byId(id).remove();
    document.body.classList.add('room');
    document.body.append(header, this.#element);
    this.#panel = new Panel(network, {
      label: text.breakIt,
      opensIfWide: false,
      other: h('a', { href: OPEN_TABLE }, text.openTable),
      place: ({ button, banner, announcer, aside }) => {
        header.append(button);
        this.#element.append(banner, announcer);
        this.#element.after(aside);
      },
      verify: () => this.#verify(),
    });
    this.#element.prepend(
      h('div', { id: 'room-phone' }, this.#phone, this.#note),
      h('div', { id: 'room-side' }, this.#tvSet, this.#offer()),
    );
    this.#phone.addEventListener('load', () => document.activeElement === document.body && this.#phone.focus());
    new ResizeObserver(() => this.#fitTv()).observe(this.#tvSet);
    network.addEventListener('change', () => this.#update());
    document.addEventListener('visibilitychange', () => this.#update());
    wide.addEventListener('change', () => this.#update());
  }

  /** @param {string} title @param {import('./screen.js').Connection} connection */
  #frame(title, connection) {
    const frame = Object.assign(h('iframe', { title, src: location.pathname }), { connection });
    // A web server may forbid frames, which the open table does not need.
    frame.addEventListener('load', () => frame.contentDocument || location.replace(OPEN_TABLE));
    return frame;
  }

  /** The invitation to break the validators, below the TV. */
  #offer() {
    const step = (/** @type {string} */ id, /** @type {string} */ label, /** @type {number} */ number) =>
      h('button', { id, type: 'button', onclick: () => this.#panel.runStep(number) }, label);
    return h(
      'section',
      { id: 'room-offer', 'aria-labelledby': 'room-claim' },
      h('div', {}, h('h2', { id: 'room-claim' }, text.claim), h('p', {}, text.reason)),
      step('room-crash', text.crash, 0),
      step('room-cheat', text.cheat, 2),
    );
  }

  #takeOver() {
    this.#phone.connection.takeOver?.();
    this.#phone.focus();
  }

  get #showsTv() {
    return wide.matches || this.#switch.getAttribute('aria-pressed') === 'true';
  }

  /** Switches between the two screens of a narrow window. */
  #turn(showsTv = !this.#showsTv) {
    mark(this.#switch, { 'aria-pressed': String(showsTv) });
    mark(this.#element, { 'data-tv': showsTv });
    this.#update();
  }

  #update() {
    const network = this.#network;
    network.pace(ROLL_PAUSE_MS * (network.speed || SPEEDS.normal), document.hidden);
    if (network.status && this.#showsTv && !this.#tv.isConnected) this.#tvSet.append(this.#tv);
  }

  #fitTv() {
    this.#tvSet.style.setProperty('--scale', String(this.#tvSet.clientWidth / TV_WIDTH));
  }

  /** Opens the phone's check of the latest roll. */
  #verify() {
    this.#panel.uncover();
    this.#turn(false);
    this.#phone.focus();
    this.#phone.contentDocument?.getElementById('verified')?.click();
  }
}
