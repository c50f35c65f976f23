// @ts-check
/**
 * The host's tools for the terms of a night: whether it is a tournament, its goal, its limit on re-buys, and its bots.
 *
 * @module
 */

import { usualComeOuts } from '../night/rules.js';
import { say, sentence } from '../text/format.js';
import { menuText } from '../text/menu.js';
import { h, redraw, tell } from '../ui/dom.js';
import { action, field, form } from '../ui/forms.js';
import { SHORT_ROUND, setTournament } from './host-link.js';

/** @typedef {(request: {type: string} & Record<string, unknown>, done: string) => Promise<void>} Use Runs a tool, and confirms it. */

const words = menuText.host.night;
/** The limits of the host's program. */
const [MAX_ROLLS, MAX_REBUYS] = [10_000, 100];

/** Its elements outlast changes of the state, which would otherwise clear a half-typed number. */
export class TermsTools {
  /** @type {import('./host-link.js').Settings} */
  #settings = { rolls: null, rebuys: null, bots: 0, max_bots: 0 };
  #title = h('h3');
  #about = h('p', { class: 'quiet' });
  #bots = h('bdi', { id: 'bot-count' });
  #length = h('select', { id: 'tournament-length' });
  #lengthField = h('div', { class: 'field' }, h('label', { for: this.#length.id }, words.length), this.#length);
  #use;
  #form;
  #add;
  #remove;
  #switch;

  /** @param {import('../ui/forms.js').Alerts} alerts @param {Use} use */
  constructor(alerts, use) {
    this.#use = use;
    const number = { type: 'number', inputmode: 'numeric', required: false };
    this.#form = form(
      alerts,
      words.save,
      (values) => this.#save(values),
      h(
        'div',
        { class: 'terms' },
        field(words.rolls, { ...number, name: 'rolls', min: 1, max: MAX_ROLLS, placeholder: words.noGoal }),
        field(words.rebuys, { ...number, name: 'rebuys', min: 0, max: MAX_REBUYS, placeholder: words.noLimit }),
      ),
      h('p', { class: 'quiet' }, words.how),
    );
    this.#form.querySelector('button')?.classList.remove('primary');
    const change = (/** @type {number} */ step, /** @type {string} */ done) => () =>
      use({ type: 'set_bots', count: this.#settings.bots + step }, done);
    this.#add = action(alerts, words.addBot, change(1, words.botAdded));
    this.#remove = action(alerts, words.removeBot, change(-1, words.botRemoved));
    const toggle = () => use(setTournament(this.#settings.tournament ? null : Number(this.#length.value)), words.saved);
    this.#switch = action(alerts, '', toggle, { id: 'tournament-switch' });
    this.#length.addEventListener('change', () => {
      const { tournament } = this.#settings;
      if (!tournament) return;
      use(setTournament(Number(this.#length.value)), words.saved).catch((error) => {
        this.#length.value = String(tournament);
        alerts.error(sentence(error));
      });
    });
    this.element = h(
      'section',
      { id: 'night-terms', class: 'stack' },
      this.#title,
      this.#about,
      this.#lengthField,
      this.#switch,
      this.#form,
      h('div', { class: 'host-row' }, this.#bots, h('div', { class: 'row' }, this.#remove, this.#add)),
    );
  }

  /** @param {import('./host-link.js').HostState} state @param {boolean} hasRolled */
  show({ night, game }, hasRolled) {
    this.element.hidden = !night;
    if (!night) return;
    for (const name of /** @type {const} */ (['rolls', 'rebuys'])) {
      const input = /** @type {HTMLInputElement} */ (this.#form.elements.namedItem(name));
      if (night[name] !== this.#settings[name]) input.value = String(night[name] ?? '');
    }
    this.#settings = night;
    this.#form.hidden = Boolean(night.tournament);
    this.#switch.hidden = night.tournament === undefined || Boolean(game?.is_open && hasRolled);
    this.#lengthField.hidden = this.#switch.hidden;
    this.#drawLengths(night.tournament ?? SHORT_ROUND);
    this.#about.hidden = this.#switch.hidden && !night.tournament;
    // A tournament stored by 0.8.0 can lack the fair terms.
    tell(this.#about, night.tournament && !night.is_fair ? words.tournament : `${words.tournament} ${words.fair}`);
    tell(this.#switch, night.tournament ? words.toOrdinary : words.toTournament);
    tell(this.#title, game?.is_open ? words.title : words.next);
    tell(this.#bots, say(words.bots, { n: night.bots }));
    this.#add.disabled = night.bots >= night.max_bots;
    this.#remove.disabled = night.bots === 0;
  }

  /** @param {number} chosen */
  #drawLengths(chosen) {
    const lengths = [...new Set([SHORT_ROUND, usualComeOuts(), chosen])].sort((a, b) => a - b);
    redraw(this.#length, chosen, () => lengths.map((n) => h('option', { selected: n === chosen }, n)));
  }

  /** Sends only what has changed, because a goal that has been reached would be refused. @param {Record<string, string>} values */
  async #save(values) {
    const [rolls, limit] = [values.rolls, values.rebuys].map((value) => (value ? Number(value) : null));
    const before = this.#settings;
    if (rolls !== before.rolls) await this.#use({ type: 'set_goal', rolls }, words.saved);
    if (limit !== before.rebuys) await this.#use({ type: 'set_rebuys', limit }, words.saved);
  }
}
