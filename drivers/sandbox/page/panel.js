// @ts-check
/**
 * The validators' panel: the tour, the summary, the dice, the controls and the views. It is beside the table on a wide
 * screen, and a sheet on any other. It draws at most once per frame, and only the strip while it is closed.
 *
 * @module
 */

import { say, text } from '../text/format.js';
import { joinText } from '../text/join.js';
import { h, mark, put, redraw, tell } from '../ui/dom.js';
import { icon } from '../ui/icons.js';
import { Sheet } from '../ui/sheet.js';
import { SPEEDS } from './clock.js';
import { showConviction } from './conviction.js';
import { VALIDATORS } from './network.js';
import { Shares } from './shares.js';
import { Strip, lamp, lookOf } from './strip.js';
import { summarize } from './summary.js';
import { words } from './text.js';
import { Tour } from './tour.js';
import { Views, legend } from './views.js';

/** @typedef {import('./network.js').Control} Control */

/** The screens with room beside the table. */
const wide = matchMedia('(min-width: 75em) and (min-height: 37.5em)');
/** Each button's control, and the one that undoes it. @type {[Control, Control?][]} */
const BUTTONS = [['crash', 'restart'], ['cut_off', 'reconnect'], ['wipe'], ['vote_twice']];

export class Panel {
  #network;
  #views;
  #tour;
  #shares;
  #strip;
  #sheet = new Sheet('panel-sheet', words.title, { tall: true });
  #aside = h('aside', { id: 'panel', 'aria-labelledby': 'panel-title', hidden: true });
  #header = h(
    'header',
    {},
    h('h2', { id: 'panel-title' }, words.title),
    h(
      'button',
      { type: 'button', class: 'bare', 'aria-label': text.close, onclick: () => this.#show(false) },
      icon('close'),
    ),
  );
  #summary = h('p', { id: 'summary', role: 'status' });
  /** It changes too often to be announced. */
  #diagnosis = h('p', { id: 'diagnosis' });
  #story = h('div', { id: 'story' }, this.#summary, this.#diagnosis);
  #conviction = h('section', { id: 'conviction', tabindex: -1, 'aria-label': words.conviction.label, hidden: true });
  #speeds = /** @type {const} */ (['slow', 'paused']).map((name) => {
    const speed = SPEEDS[name];
    const onclick = () => (this.#network.speed = this.#network.speed === speed ? SPEEDS.normal : speed);
    return h(
      'button',
      { id: `speed-${name}`, class: 'speed', type: 'button', value: speed, onclick },
      words.speeds[name],
    );
  });
  #target = h('b', { 'aria-hidden': 'true' });
  /** Announces the summary while the panel is closed, once the visitor has used a control. */
  #announcer = h('p', { id: 'announcer', class: 'heard', role: 'status' });
  #hint = h('p', { id: 'control-hint', role: 'status' });
  #cards = VALIDATORS.map(() => h('span'));
  #buttons = BUTTONS.map((_, index) => h('button', { type: 'button', onclick: () => this.#use(index) }));
  #content;
  #selected = 0;
  #frame = 0;
  #sentence = '';

  /**
   * @param {import('./network.js').Network} network
   * @param {object} options
   * @param {string} options.label The text of the button that opens the panel.
   * @param {boolean} options.opensIfWide Whether it opens by itself where there is room.
   * @param {HTMLElement} options.other The link to the sandbox's other game.
   * @param {(parts: Record<'button' | 'banner' | 'announcer' | 'aside', HTMLElement>) => void} options.place Adds these to the page.
   * @param {() => void} options.verify Opens the page's check of the latest roll.
   */
  constructor(network, { label, opensIfWide, other, place, verify }) {
    this.#network = network;
    this.#strip = new Strip(label);
    this.#views = new Views(network);
    this.#shares = new Shares(network);
    this.#tour = new Tour(network, () => this.#conviction.focus(), verify);
    this.#content = this.#build(other);
    place({ button: this.#strip.button, banner: this.#strip.banner, announcer: this.#announcer, aside: this.#aside });
    this.#strip.button.addEventListener('click', () => this.#show(!this.#isOpen));
    this.#sheet.addEventListener('close', () => this.#draw());
    network.addEventListener('change', () => this.#drawSoon());
    network.addEventListener('view', () => this.#isOpen && this.#drawSoon());
    wide.addEventListener('change', () => this.#show(opensIfWide ? wide.matches : this.#isOpen));
    this.#show(opensIfWide && wide.matches);
  }

  open() {
    this.#show(true);
  }

  /** Opens the panel, and takes a step of its tour. @param {number} step From 0. */
  runStep(step) {
    this.open();
    this.#tour.runStep(step);
    this.#tour.element.querySelectorAll('button')[step]?.focus();
  }

  /** Closes the panel if it covers the game. */
  uncover() {
    if (this.#sheet.isOpen) this.#show(false);
  }

  get #isOpen() {
    return this.#sheet.isOpen || !this.#aside.hidden;
  }

  /** @param {HTMLElement} other */
  #build(other) {
    const cards = this.#cards.map((state, index) => {
      const onchange = () => {
        this.#selected = index;
        tell(this.#hint, '');
        this.#draw();
      };
      const input = h('input', { type: 'radio', name: 'validator', value: index, checked: index === 0, onchange });
      return h('label', {}, input, h('span', { class: 'heard' }, `${words.validator} `), h('b', {}, index + 1), state);
    });
    const sheet = new Sheet('further-sheet', words.further.title);
    return [
      this.#tour.element,
      this.#story,
      h('div', { id: 'cards', role: 'radiogroup', 'aria-label': words.choose }, ...cards),
      this.#shares.element,
      h('div', { id: 'controls' }, this.#target, ...this.#buttons, this.#hint),
      this.#conviction,
      this.#views.element,
      legend(),
      h('p', { class: 'one-tab' }, joinText.join.oneTab, ' ', other, ' ', sourceLink()),
      h(
        'div',
        { class: 'row' },
        h('button', { id: 'further', type: 'button', onclick: () => sheet.open(...further()) }, words.further.entry),
        h('button', { id: 'start-over', type: 'button', onclick: () => location.reload() }, words.startOver),
      ),
    ];
  }

  /** @param {boolean} isOpen */
  #show(isOpen) {
    const isBeside = isOpen && wide.matches;
    if (!isBeside && this.#aside.contains(document.activeElement)) this.#strip.button.focus();
    this.#aside.hidden = !isBeside;
    document.documentElement.classList.toggle('has-panel', isBeside);
    if (isOpen && !isBeside) this.#sheet.open(...this.#content);
    else this.#sheet.close();
    if (isBeside) put(this.#aside, this.#header, ...this.#content);
    (isBeside ? this.#header : this.#sheet.element).querySelector('h2')?.after(...this.#speeds);
    if (isOpen) this.#views.follow();
    this.#draw();
  }

  /** The control that a button stands for now, and whether it is offered. @param {number} index */
  #controlOf(index) {
    const [apply = 'crash', undo] = BUTTONS[index] ?? [];
    const offered = this.#network.status?.validators[this.#selected]?.controls ?? [];
    const control = undo && offered.includes(undo) ? undo : apply;
    return { control, isOffered: offered.includes(control), isUndo: control === undo };
  }

  /** @param {number} index */
  #use(index) {
    const { control, isOffered } = this.#controlOf(index);
    tell(this.#hint, isOffered ? '' : this.#refusal(control));
    if (isOffered) this.#network.control(this.#selected, control);
  }

  /** Says why a control is not offered. @param {Control} control */
  #refusal(control) {
    const validators = this.#network.status?.validators ?? [];
    const state = words.states[validators[this.#selected]?.state ?? 'voting'].toLowerCase();
    if (control !== 'wipe' && control !== 'vote_twice') return say(words.refusals.state, { state });
    const faulty = validators.findIndex(({ controls }) => controls.includes('wipe'));
    return faulty < 0 ? words.refusals.unhealthy : say(words.refusals.faulty, { who: faulty + 1 });
  }

  #drawSoon() {
    if (this.#frame) return;
    this.#frame = requestAnimationFrame(() => {
      this.#frame = 0;
      this.#draw();
    });
  }

  #draw() {
    // The buttons that end a pause are in the panel.
    if (!this.#isOpen) this.#network.speed = SPEEDS.normal;
    const { status, speed, conviction } = this.#network;
    mark(this.#strip.button, { 'aria-expanded': String(this.#isOpen) });
    if (!status) return;
    const summary = summarize(this.#network);
    const sentence = summary.fact + summary.reason;
    if (sentence !== this.#sentence) {
      this.#sentence = sentence;
      tell(this.#announcer, this.#isOpen || !this.#network.wasControlled ? '' : sentence);
      tell(this.#hint, '');
    }
    this.#strip.draw(status, speed === SPEEDS.paused);
    if (!this.#isOpen) return;
    for (const button of this.#speeds) mark(button, { 'aria-pressed': String(Number(button.value) === speed) });
    mark(this.#story, { 'data-situation': summary.situation });
    tell(this.#diagnosis, summary.diagnosis);
    redraw(this.#summary, sentence, () => [h('span', {}, h('b', {}, summary.fact), summary.reason)]);
    this.#drawValidators(status.validators);
    for (const part of [this.#tour, this.#shares, this.#views]) part.draw();
    if (conviction && this.#conviction.hidden) {
      put(this.#conviction, ...showConviction(conviction));
      this.#conviction.hidden = false;
      this.#conviction.scrollIntoView({ block: 'nearest' });
    }
  }

  /** @param {import('./network.js').Validator[]} validators */
  #drawValidators(validators) {
    tell(this.#target, `${words.validator} ${this.#selected + 1}`);
    validators.forEach((validator, index) => {
      const [card, look] = [this.#cards[index], lookOf(validator)];
      if (!card) return;
      redraw(card, look, () => [lamp(look), h('span', {}, words.states[look])]);
    });
    this.#buttons.forEach((button, index) => {
      const { control, isOffered, isUndo } = this.#controlOf(index);
      const [label, target] = [words.controls[control], `${words.validator.toLowerCase()} ${this.#selected + 1}`];
      tell(button, label);
      mark(button, {
        'data-control': control,
        'data-undo': isUndo,
        'aria-disabled': String(!isOffered),
        'aria-label': `${label}: ${target}`,
      });
    });
  }
}

/** The link to the source code, if the site was given one. */
function sourceLink() {
  const href = document.querySelector('link[rel="code-repository"]')?.getAttribute('href');
  return href && h('a', { href, target: '_blank' }, words.source);
}

/** The ways on from the sandbox. */
function further() {
  return [
    ...words.further.sections.map(([title, what, command, page]) =>
      h(
        'section',
        { class: 'stack' },
        h('h3', {}, title),
        h('p', {}, what),
        ...(command ?? '').split('\n').map((line) => h('code', { class: 'card' }, line)),
        h('p', {}, h('a', { href: `manual/drivers/docs/${page}.html`, target: '_blank' }, words.further.manual)),
      ),
    ),
    h(
      'p',
      {},
      h('a', { href: new URL('licences.txt', import.meta.url).href, target: '_blank' }, words.further.licences),
    ),
  ];
}
