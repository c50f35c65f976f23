// @ts-check
/**
 * Explains a roll's receipt in plain English, and checks receipts from files.
 *
 * @module
 */

import { nameOf } from '../felt/bets.js';
import { chips, clock, listNames, say } from '../text/format.js';
import { trouble, words } from '../text/social.js';
import { save } from '../ui/device.js';
import { h, put } from '../ui/dom.js';
import { icon } from '../ui/icons.js';
import { pair } from '../ui/pieces.js';
import { Sheet } from '../ui/sheet.js';

/** @typedef {import('../table/game.js').Game} Game */
/** @typedef {import('../ui/dom.js').Child} Child */
/** @typedef {import('../../types.js').Person} Person */
/** @typedef {import('../../types.js').Shown} Shown */
/** @typedef {import('../../types.js').Verdict} Verdict */
/** @typedef {{table: number, round: number}} RollId */

const text = words.proof;
/** No receipt is larger: a table has at most 32 players with 128 bets. */
const RECEIPT_BYTES = 4 << 20;

/**
 * Says who could know the dice in advance.
 *
 * @param {{name: string}[]} validators
 * @param {number} parties The smallest number of them that together could.
 * @param {boolean} isDealt Whether the network's creator made the dice key.
 */
export function whoCouldKnow(validators, parties, isDealt) {
  if (isDealt) return text.dealt;
  const sentence = validators.length === 1 ? text.alone : parties === validators.length ? text.all : text.some;
  return say(sentence, { names: listNames(validators), n: parties });
}

/** @param {Parameters<typeof whoCouldKnow>} facts */
const trust = (...facts) =>
  h(
    'section',
    { id: 'trust', class: facts[1] === 1 ? 'trust alone' : 'trust' },
    h('h3', {}, text.who),
    h('p', {}, whoCouldKnow(...facts)),
  );

/** @param {Verdict} verdict @param {{name: string}[]} [validators] Their names replace their indexes. */
function steps({ passed, failed, explanations }, validators = []) {
  const named = (/** @type {string} */ found) =>
    found.replace(/#(\d+)\b/g, (all, index) => validators[index]?.name ?? all);
  const step = (/** @type {boolean} */ holds, /** @type {string} */ name, /** @type {string} */ found) =>
    h(
      'li',
      {},
      h(
        'b',
        { class: holds ? 'good' : 'bad' },
        `${text.steps[name.replace(' ', '_')] ?? name}: ${holds ? text.passed : text.failed}`,
      ),
      h('small', { class: 'quiet' }, ['finality', 'shares'].includes(name) ? named(found) : found),
    );
  return h(
    'details',
    { open: failed !== null },
    h('summary', {}, text.details),
    h(
      'ol',
      { class: 'steps' },
      ...passed.map(({ step: name, found }, index) => step(true, name, explanations?.[index] ?? found)),
      failed && step(false, failed.step, failed.why),
    ),
  );
}

/**
 * Converts a receipt in JSON, as an editor or a shell saved it, to plain UTF-8. Other files are unchanged.
 *
 * @param {Uint8Array} bytes
 */
function decoded(bytes) {
  const encoding = bytes[0] === 0xff ? 'utf-16le' : bytes[0] === 0xfe ? 'utf-16be' : 'utf-8';
  const json = new TextDecoder(encoding)
    .decode(bytes)
    .replace(/[\r\n]/g, '')
    .trim();
  return json.startsWith('{') ? new TextEncoder().encode(json) : bytes;
}

/** It also opens when the game fires `prove`, with a `RollId` as `detail`. */
export class Proof {
  #game;
  #sheet = new Sheet('proof-sheet', text.title);
  #headline = h('div', { id: 'verdict', role: 'status' });
  #result = h('div', { class: 'stack' });
  /** Counts the checks, so that a slow one does not replace a later one. */
  #checks = 0;

  /** @param {Game} game */
  constructor(game) {
    this.#game = game;
    const read = (/** @type {File | undefined} */ chosen) =>
      chosen && void this.#run(words.loading, () => this.#checkFile(chosen));
    const file = h('input', { id: 'receipt-file', type: 'file' });
    file.addEventListener('change', () => {
      read(file.files?.[0]);
      file.value = '';
    });
    const { body, element } = this.#sheet;
    element.addEventListener('dragover', (event) => event.preventDefault());
    element.addEventListener('drop', (event) => {
      event.preventDefault();
      read(event.dataTransfer?.files[0]);
    });
    put(
      body,
      h('p', { class: 'quiet' }, text.intro),
      this.#headline,
      this.#result,
      h('div', { class: 'field' }, h('label', { for: file.id }, text.file), file),
    );
    game.addEventListener('prove', (event) => this.open(/** @type {CustomEvent<RollId>} */ (event).detail));
  }

  /** @param {RollId | null} roll */
  open(roll = this.#latest) {
    this.#sheet.open();
    if (roll) void this.#run(say(text.checking, { n: roll.round }), () => this.#checkRoll(roll.table, roll.round));
    else void this.#run(words.loading, () => this.#withoutReceipt(text.none));
  }

  /** The latest roll of the table, or of the night that has ended. @returns {RollId | null} */
  get #latest() {
    const { id, node, night } = this.#game;
    const { closed } = night;
    if (closed) return closed.log.size ? { table: closed.night.table, round: closed.log.last } : null;
    // Only the game's own scene has the roll that is closing the table.
    const seat = this.#game.seat ?? node.company.latest(id)?.seat;
    return seat && seat.round > 1 ? { table: seat.table, round: seat.round - 1 } : null;
  }

  /** @param {string} meanwhile @param {() => Promise<Child[]>} check Returns the headline, then the rest. */
  async #run(meanwhile, check) {
    const number = ++this.#checks;
    this.#sheet.error('');
    put(this.#headline, meanwhile);
    put(this.#result);
    const [headline, ...rest] = await check().catch((error) => {
      if (number === this.#checks) this.#sheet.error(trouble(error));
      return [];
    });
    if (number !== this.#checks) return;
    put(this.#headline, headline);
    put(this.#result, ...rest);
    this.#sheet.body.scrollTop = 0;
  }

  /** @param {string} why */
  async #withoutReceipt(why) {
    const { node } = this.#game;
    const validators = await node.company.people(await node.company.validators());
    return [why, trust(validators, node.condition.trust?.parties ?? 1, node.condition.insecure_dealer)];
  }

  /** @param {number} table @param {number} round */
  async #checkRoll(table, round) {
    const receipt = await this.#game.node
      .receipt(table, round)
      .catch((error) => (error.code === 'not_found' ? null : Promise.reject(error)));
    if (!receipt) return this.#withoutReceipt(say(text.gone, { n: round }));
    return [...(await this.#explain(receipt.verdict)), ...this.#offerFiles(receipt)];
  }

  /** Offers everything that `bitcraps verify` needs. Browsers allow one download for each tap. @param {{file: string, bytes: Uint8Array}} receipt */
  #offerFiles(receipt) {
    const { node } = this.#game;
    const genesis = { file: `${node.condition.network.slice(0, 8)}.genesis`, bytes: node.genesis };
    /** @param {string} id @param {string} label @param {typeof receipt} content */
    const button = (id, label, { file, bytes }) =>
      h('button', { id, type: 'button', onclick: () => save(file, bytes, 'application/octet-stream') }, label);
    return [
      button('save-receipt', text.save, receipt),
      button('save-genesis', text.saveGenesis, genesis),
      h('p', { class: 'quiet' }, text.offline),
      h('code', { id: 'verify-command', class: 'card' }, `bitcraps verify ${receipt.file} --genesis ${genesis.file}`),
    ];
  }

  /** @param {File} file */
  async #checkFile(file) {
    if (file.size > RECEIPT_BYTES) throw new Error(text.tooLarge);
    return this.#explain(this.#game.node.check(decoded(new Uint8Array(await file.arrayBuffer()))));
  }

  /** @param {Verdict} verdict */
  async #explain(verdict) {
    const { shows, holds } = verdict;
    if (!holds || !shows) return [h('p', { class: 'warning fails' }, text.fails), steps(verdict)];
    const { company } = this.#game.node;
    const { validators: keys, is_dealt: isDealt } = await company.signers(shows.receipt);
    await company.people([
      ...keys,
      ...(shows.shooter ? [shows.shooter] : []),
      ...shows.bets.map(({ player }) => player),
    ]);
    const validators = keys.map((key) => company.person(key));
    const named = (/** @type {number[]} */ indexes) =>
      listNames(validators.filter((_, index) => indexes.includes(index)));
    const facts = [
      say(text.thrown, {
        name: shows.shooter ? company.person(shows.shooter).name : text.house,
        time: clock(shows.time_ms),
      }),
      say(text.signed, { names: named(shows.signers), n: shows.signers.length, all: shows.validators }),
      say(shows.sharers.length === 1 ? text.dice : text.diceOfMany, { names: named(shows.sharers) }),
      shows.bets.length ? text.paid : text.noBets,
    ];
    const [a, b] = shows.dice;
    return [
      h(
        'p',
        { class: 'holds' },
        pair(shows.dice, 'red'),
        h('strong', {}, say(text.holds, { n: shows.round, table: shows.name, a, b })),
      ),
      h('ul', { class: 'proof-facts' }, ...facts.map((fact) => h('li', {}, icon('shield'), fact))),
      trust(validators, verdict.trust?.parties ?? 1, isDealt),
      shows.bets.length > 0 && this.#payouts(shows),
      steps(verdict, validators),
    ];
  }

  /** @param {Shown} shows */
  #payouts({ bets }) {
    const rows = bets.map(({ player, bet, stake, result, credited }) => {
      const { name, isYou } = this.#game.node.company.person(player);
      const cells = [
        h('bdi', {}, isYou ? words.you : name),
        `${nameOf(bet)}, ${text.result[result]}`,
        chips(stake),
        chips(credited),
      ];
      return h('tr', {}, ...cells.map((cell) => h('td', {}, cell)));
    });
    return h(
      'details',
      {},
      h('summary', {}, text.bets),
      h(
        'table',
        { class: 'payouts', 'aria-label': text.bets },
        h('thead', {}, h('tr', {}, ...text.heads.map((head) => h('th', { scope: 'col' }, head)))),
        h('tbody', {}, ...rows),
      ),
    );
  }
}
