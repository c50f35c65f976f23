// @ts-check
/**
 * The player's results of past rolls, stored in the browser.
 *
 * @module
 */

import { nameOf } from '../felt/bets.js';
import { chips, say } from '../text/format.js';
import { words } from '../text/social.js';
import { loadList, storeList } from '../ui/stored.js';

/** @typedef {import('../../types.js').RollResult} RollResult */
/**
 * `name` is the table's. `balance` is `null` for a roll that was fetched later.
 *
 * @typedef {{table: number, name: string, at: number, balance: number | null, roll: RollResult}} Page
 */

/** The number of stored rolls, and of tables whose latest seen roll is stored. The oldest are dropped. */
const [MAX_ROLLS, MAX_TABLES] = [300, 16];

/** Describes each bet that a roll decided or moved. @param {RollResult} roll */
export const details = ({ bets, moved }) => [
  ...bets.map(({ bet, result, net }) => say(words.rolls[result], { bet: nameOf(bet), n: chips(Math.abs(net)) })),
  ...moved.map(({ from, to }) => say(words.rolls.moved, { from: nameOf(from), to: nameOf(to) })),
];

/** @param {any} page */
const isPage = ({ at, roll }) => Number.isFinite(at) && [roll?.dice, roll?.bets, roll?.moved].every(Array.isArray);

/** Returns a CSV file in which text stays text. @param {(string | number)[][]} rows */
export function csvOf(rows) {
  const quoted = (/** @type {string | number} */ value) => {
    const text = String(value).replace(/\p{Bidi_Control}/gu, '');
    // Spreadsheets run cells that look like a formula, and names come from other players.
    const plain = typeof value === 'string' && /^\s*[=+\-@＝＋－＠]|^[\t\r]/.test(text) ? `'${text}` : text;
    return `"${plain.replaceAll('"', '""')}"`;
  };
  // Without the byte order mark, Excel does not read the file as UTF-8.
  return `\ufeff${rows.map((row) => row.map(quoted).join(',')).join('\r\n')}\r\n`;
}

export class Book {
  #id;

  /** @param {string} network @param {string} player Each key has its own book. */
  constructor(network, player) {
    this.player = player;
    this.#id = `${network.slice(0, 16)}.${player.slice(0, 16)}`;
    /** Oldest first. @type {Page[]} */
    this.pages = loadList(`rolls.${this.#id}`).filter(isPage);
  }

  /** Stores a roll, unless it is stored already. @param {Page} page */
  add(page) {
    if (this.find(page.table, page.roll.round)) return;
    this.pages = [...this.pages, page].sort((a, b) => a.at - b.at).slice(-MAX_ROLLS);
    storeList(`rolls.${this.#id}`, this.pages);
  }

  /** @param {number} table @param {number} round */
  find(table, round) {
    return this.pages.find((page) => page.table === table && page.roll.round === round);
  }

  /** Returns the latest roll that the player has seen at a table; `null` before the first visit. @param {number} table */
  seen(table) {
    const stored = loadList(`seen.${this.#id}`).find((other) => other.table === table)?.round;
    if (Number.isInteger(stored)) return /** @type {number} */ (stored);
    return this.pages.findLast((page) => page.table === table)?.roll.round ?? null;
  }

  /** @param {number} table @param {number} round */
  markSeen(table, round) {
    const others = loadList(`seen.${this.#id}`).filter((other) => other.table !== table);
    storeList(`seen.${this.#id}`, [...others, { table, round }].slice(-MAX_TABLES));
  }

  /** Forgets all rolls, because a restored game uses their numbers again. */
  clear() {
    this.pages = [];
    storeList(`rolls.${this.#id}`, []);
    storeList(`seen.${this.#id}`, []);
  }

  /** Returns all rolls as CSV. */
  csv() {
    const rows = this.pages.map(({ at, table, name, roll, balance }) => [
      new Date(at).toISOString(),
      table,
      name,
      roll.round,
      ...roll.dice,
      roll.words,
      roll.net,
      balance ?? '',
      details(roll).join('; '),
    ]);
    const head = ['time', 'table', 'name', 'roll', 'die 1', 'die 2', 'call', 'net', 'balance', 'bets'];
    return csvOf([head, ...rows]);
  }
}
