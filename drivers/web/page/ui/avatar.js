// @ts-check
/**
 * A player's colour and initial. A bot has its number instead, on a square.
 *
 * @module
 */

import { h } from './dom.js';

/** @typedef {{name: string, colour: number}} Person `colour` is any index; the palette repeats. */

/** The number of `.colour-N` classes in `base.css`. */
const COLOURS = 12;

/** The label of one of the host's bots. */
const BOT = /^bot-(\d{1,2})(#|$)/;

/** @param {{name: string}} person */
export const isBot = ({ name }) => BOT.test(name);

/** The class that sets `--colour`. Add the class `coloured` to use it for text. @param {{colour: number}} person */
export const colourOf = ({ colour }) => `colour-${colour % COLOURS}`;

/** The classes for a player's colour and shape. @param {Person} person */
export const lookOf = (person) => `${colourOf(person)}${isBot(person) ? ' bot' : ''}`;

/** The first letter, digit or emoji of a name, or a bot's number. @param {{name: string}} person */
export const initialOf = ({ name }) =>
  BOT.exec(name)?.[1] ?? [...(/[\p{L}\p{N}\p{Extended_Pictographic}]/u.exec(name)?.[0] ?? '?').toUpperCase()][0] ?? '?';

/** A coloured disc with the initial. It is decorative, so put the name beside it. @param {Person} person */
export const avatar = (person) =>
  h('span', { class: `avatar ${lookOf(person)}`, 'data-initial': initialOf(person), 'aria-hidden': 'true' });

/**
 * Returns the colour of a player whom no night's plan lists, as at a table without a host: the key's own, or the next
 * free one. It depends only on the game's state, so all screens agree.
 *
 * @param {string} key @param {string[]} present In the chain's order. @param {Record<string, number>} planned
 */
export function colourAmong(key, present, planned) {
  const colours = { ...planned };
  for (const other of [...present, key]) {
    const taken = Object.values(colours);
    let colour = (Number.parseInt(other.slice(0, 4), 16) || 0) % COLOURS;
    while (taken.length < COLOURS && taken.includes(colour)) colour = (colour + 1) % COLOURS;
    colours[other] ??= colour;
  }
  return colours[key] ?? 0;
}
