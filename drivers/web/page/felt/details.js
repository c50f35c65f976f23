// @ts-check
/**
 * The sheet that explains a spot: when it wins and loses, what a stake would win, house edge, limits and
 * who is on it. It also takes exact amounts and turns bets on and off. It is loaded on demand.
 *
 * @module
 */

import { openRules } from '../table/rules.js';
import { capital, chips, say } from '../text/format.js';
import { words } from '../text/table.js';
import { h, mark, redraw, tell } from '../ui/dom.js';
import { Sheet } from '../ui/sheet.js';
import { nameOf, quoteOf } from './bets.js';
import { explain, winnings } from './explain.js';
import { payout } from './spot.js';

const details = {
  wins: 'Wins',
  loses: 'Loses',
  chipWins: '1 chip wins',
  chipsWin: '{n} chips win',
  between: '{least} to {most}, by the roll',
  returned: '0, chips returned',
  rules: 'How to play',
  pays: 'Pays',
  edge: 'House edge',
  yourEdge: 'Your edge',
  none: 'None',
  percent: '{n} %',
  limits: 'You can bet',
  range: '{minimum} to {maximum}',
  steps: '{minimum} to {maximum}, in steps of {unit}',
  price: 'Smallest bet with commission',
  yours: 'Your bet',
  off: '{n}, off for the next roll',
  others: 'Also on it',
  amount: 'Chips',
  bet: 'Bet',
  betRounded: 'Bet {n}',
  down: 'Take down',
  turnOff: 'Turn off',
  turnOn: 'Turn on',
};

export class Details {
  #sheet = new Sheet('details', '');
  /** Updates the open sections. @type {(() => void)[]} */
  #updates = [];

  /** @param {import('../table/game.js').Game} game @param {import('../table/wagers.js').Wagers} wagers */
  constructor(game, wagers) {
    this.game = game;
    this.wagers = wagers;
    game.addEventListener('change', () => this.#sheet.isOpen && this.#updates.forEach((update) => update()));
  }

  /** Explains a spot's bet, and the player's other bets that lie there. @param {import('./spot.js').Spot} spot */
  open({ bet, covers }) {
    const { wagers } = this;
    const others = covers.filter(
      (other) => other !== bet && (wagers.stake(other) || (other.startsWith('odds:') && wagers.choice(other))),
    );
    this.#updates = [];
    this.#sheet.title = nameOf(bet);
    const rules = h('button', { type: 'button', onclick: () => openRules(this.game.rules) }, details.rules);
    this.#sheet.open(
      this.#section(bet),
      ...others.flatMap((other) => [h('h3', {}, nameOf(other)), this.#section(other)]),
      rules,
    );
  }

  /** @param {string} bet */
  #section(bet) {
    const { game, wagers } = this;
    /** @type {import('../../types.js').OddsView | undefined} */
    let odds;
    const standing = () => game.seat?.bets.find((up) => up.bet === bet);
    const [help, facts, obstacle] = [
      h('div', { class: 'stack explanation' }),
      h('dl', { class: 'facts' }),
      h('p', { class: 'quiet' }),
    ];
    const amount = h('input', {
      type: 'number',
      inputmode: 'numeric',
      min: 1,
      required: true,
      'aria-label': details.amount,
      value: wagers.fit(bet, wagers.chip) || wagers.chip,
    });
    const submit = h('button', { class: 'primary' });
    const form = h('form', { class: 'row' }, amount, submit);
    const stake = () => this.#stake(bet, amount.valueAsNumber, odds);
    form.addEventListener('submit', async (event) => {
      event.preventDefault();
      if (await wagers.make([{ bet, amount: stake() }])) this.#sheet.close();
    });
    const down = h('button', { type: 'button', onclick: () => void wagers.down(bet) }, details.down);
    const turn = h('button', { type: 'button', onclick: () => void wagers.turn(bet, !standing()?.working) });
    const update = () => {
      const up = standing();
      const rows = [...this.#winnings(bet, stake()), ...this.#facts(bet, odds)];
      const said = explain(game, bet, game.seat?.point ?? null);
      const isOpen = Boolean(wagers.fit(bet, 1));
      const isFixed = Boolean(game.scene?.contracts.includes(bet));
      redraw(help, said ?? odds?.help ?? '', () =>
        said
          ? [
              h(
                'dl',
                {},
                h('dt', { class: 'good' }, details.wins),
                h('dd', {}, said.wins),
                h('dt', { class: 'bad' }, details.loses),
                h('dd', {}, said.loses),
              ),
              h('p', { class: 'quiet' }, said.notes.join(' ')),
            ]
          : [odds?.help],
      );
      redraw(facts, rows, () => rows.flatMap(([name, value]) => [h('dt', {}, name), h('dd', {}, value)]));
      tell(
        obstacle,
        isFixed ? say(words.did.contract, { bet: nameOf(bet) }) : isOpen || up ? '' : wagers.obstacle(bet),
      );
      const isRounded = stake() > amount.valueAsNumber;
      tell(submit, isRounded ? say(details.betRounded, { n: chips(stake()) }) : details.bet);
      tell(turn, up?.working ? details.turnOff : details.turnOn);
      mark(form, { hidden: !isOpen });
      mark(down, { hidden: !up || isFixed });
      mark(turn, { hidden: !game.scene?.callable.includes(bet) });
    };
    this.#updates.push(update);
    amount.addEventListener('input', update);
    update();
    // Computing the odds blocks the page for a moment, so the sheet is drawn first.
    requestAnimationFrame(() =>
      setTimeout(async () => {
        odds = await this.#odds(bet);
        update();
      }),
    );
    return h(
      'div',
      { class: 'stack', 'data-details': bet },
      help,
      facts,
      obstacle,
      form,
      h('div', { class: 'row' }, down, turn),
    );
  }

  /** @param {string} bet */
  async #odds(bet) {
    const { id, node } = this.game;
    // The rest of the sheet works without them, and opening it again retries.
    return id === null ? undefined : (await node.odds(id, bet).catch(() => [])).find((odds) => odds.bet === bet);
  }

  /** Rounds a typed amount up to one that the bet takes. Returns 0 while its unit is not known. @param {string} bet @param {number} typed @param {import('../../types.js').OddsView | undefined} odds */
  #stake(bet, typed, odds) {
    const { game, wagers } = this;
    const wanted = Number.isSafeInteger(typed) && typed > 0 ? typed : wagers.chip;
    // The engine's odds of a pass odds bet are for a point of 6, whose unit does not fit the others.
    const closed = bet.startsWith('odds:') ? { unit: quoteOf(game, bet, game.seat?.point).unit, minimum: 1 } : odds;
    const limits = wagers.choice(bet) ?? closed;
    return limits ? Math.max(Math.ceil(wanted / limits.unit) * limits.unit, limits.minimum) : 0;
  }

  /** @param {string} bet @param {number} stake */
  #winnings(bet, stake) {
    if (!stake) return [];
    return winnings(this.game, bet, this.game.seat?.point ?? null, stake).map(({ when, stake, least, most }) => [
      `${when && `${when}: `}${stake === 1 ? details.chipWins : say(details.chipsWin, { n: chips(stake) })}`,
      least < most
        ? say(details.between, { least: chips(least), most: chips(most) })
        : most
          ? chips(most)
          : details.returned,
    ]);
  }

  /** @param {string} bet @param {import('../../types.js').OddsView | undefined} odds */
  #facts(bet, odds) {
    const { game, wagers } = this;
    const choice = wagers.choice(bet);
    const up = game.seat?.bets.find((one) => one.bet === bet);
    const edge = odds?.per_bet_made.percent ?? '';
    const limits = choice && { unit: choice.unit, minimum: chips(choice.minimum), maximum: chips(choice.maximum) };
    const others = (game.scene?.players ?? [])
      .filter(({ isYou }) => !isYou)
      .flatMap(({ name, bets }) =>
        bets.filter((one) => one.bet === bet).map(({ amount }) => `${name} ${chips(amount)}`),
      );
    const rows = [
      [details.pays, capital(payout(game, bet))],
      [
        edge.startsWith('-') ? details.yourEdge : details.edge,
        edge && (Number(edge) ? say(details.percent, { n: edge.replace('-', '') }) : details.none),
      ],
      [details.limits, limits && say(limits.unit > 1 ? details.steps : details.range, limits)],
      [details.price, choice && choice.minimum_price > choice.minimum ? chips(choice.minimum_price) : ''],
      [details.yours, up && (up.working ? chips(up.amount) : say(details.off, { n: chips(up.amount) }))],
      [details.others, others.join(', ')],
    ];
    return rows.filter(([, value]) => value);
  }
}
