// @ts-check
/**
 * Stands in for the page's node in tests of drawing: it shows the saved answers of a real node, and
 * notes what the page sends. `?fixture=NAME` chooses the answers, and `&with=JSON` changes some.
 *
 * @module
 */

export class Refused extends Error {
  /** @param {string} code @param {string} message */
  constructor(code, message) {
    super(message);
    this.code = code;
  }
}

/** @typedef {Record<string, any>} Answers */

const WORDS = Array.from({ length: 24 }, (_, index) => `word${index + 1}`).join(' ');

export class PageNode extends EventTarget {
  /** @param {Answers} answers */
  constructor(answers) {
    super();
    this.answers = answers;
    /** @type {object[]} */
    this.sent = [];
  }

  static async open() {
    const query = new URLSearchParams(location.search);
    const answers = await (await fetch(`/fixtures/${query.get('fixture')}.json`)).json();
    const changes = JSON.parse(query.get('with') ?? '{}');
    for (const [name, change] of Object.entries(changes)) {
      answers[name] = Array.isArray(change) ? change : Object.assign(answers[name] ?? {}, change);
    }
    if (answers.refused) throw new Refused(answers.refused.code, answers.refused.message);
    const node = new PageNode(answers);
    Object.assign(window, { node });
    return node;
  }

  get key() {
    const { address, peer } = this.answers.status;
    return {
      address, peer, isKept: true, words: () => WORDS,
      restore: async () => { throw new Refused('bad_request', 'a phrase has 24 words'); },
    };
  }

  get condition() {
    return { online: true, halted: null, ...this.answers.status };
  }

  get invitation() {
    return null;
  }

  follow() {}

  async tables() {
    return this.answers.tables;
  }

  async table() {
    return this.answers.table;
  }

  async seat() {
    return this.answers.seat;
  }

  /** @param {number} _id @param {string} bet */
  async odds(_id, bet) {
    const all = await (await fetch('/fixtures/odds.json')).json();
    return all.filter((/** @type {{bet: string}} */ odds) => odds.bet === bet);
  }

  async account() {
    return { balance: this.answers.seat.balance };
  }

  /** @param {object} operation */
  submit(operation) {
    this.sent.push(operation);
    return { id: String(this.sent.length), outcome: this.answers.never ? new Promise(() => {}) : Promise.resolve({ state: 'final' }) };
  }

  async receipt() {
    return { verdict: this.answers.verdict, dice: this.answers.verdict.shows.dice, bytes: new Uint8Array(3), file: 'roll.receipt' };
  }

  check() {
    return this.answers.verdict;
  }

  chat() {
    return this.answers.chat?.lines ?? [];
  }

  async membership() {
    return this.answers.membership ?? null;
  }

  async nameOf() {
    return '';
  }

  async say() {}

  close() {}
}
