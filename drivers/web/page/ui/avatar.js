// @ts-check
/**
 * A player's colour and initial.
 *
 * @module
 */

import { h } from './dom.js';

/** @typedef {{name: string, colour: number}} Person `colour` is any index; the palette repeats. */

/** The number of `.colour-N` classes in `base.css`. */
export const COLOURS = 12;

/** The class that sets `--colour`. Add the class `coloured` to use it for text. @param {{colour: number}} person */
export const colourOf = ({ colour }) => `colour-${colour % COLOURS}`;

/** The first letter, digit or emoji of a name. @param {{name: string}} person */
export const initialOf = ({ name }) =>
  [...(/[\p{L}\p{N}\p{Extended_Pictographic}]/u.exec(name)?.[0] ?? '?').toUpperCase()][0] ?? '?';

/** A coloured disc with the initial. It is decorative, so put the name beside it. @param {Person} person */
export const avatar = (person) =>
  h('span', { class: `avatar ${colourOf(person)}`, 'data-initial': initialOf(person), 'aria-hidden': 'true' });
