// @ts-check
/**
 * The player's settings. Without storage they last as long as the page.
 *
 * @module
 */

import { lasting } from './stored.js';

/** @typedef {'muted' | 'guided'} Preference */

/** @param {Preference} name */
export const isSet = (name) => lasting.get(name) === 'true';

/** @param {Preference} name @param {boolean} value */
export const remember = (name, value) => lasting.set(name, String(value));

const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)');

/** Whether an animation is wanted and would be seen. */
export const mayAnimate = () => !reducedMotion.matches && !document.hidden;
