// @ts-check
/**
 * The player's settings. Without storage they last as long as the page.
 *
 * @module
 */

/** @typedef {'muted' | 'guided'} Preference */

/** @param {Preference} name */
export function isSet(name) {
  try {
    return localStorage.getItem(`bitcraps.${name}`) === 'true';
  } catch {
    return false;
  }
}

/** @param {Preference} name @param {boolean} value */
export function remember(name, value) {
  try {
    localStorage.setItem(`bitcraps.${name}`, String(value));
  } catch {
    // The caller keeps the value in memory.
  }
}

const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)');

/** Whether an animation is wanted and would be seen. */
export const mayAnimate = () => !reducedMotion.matches && !document.hidden;
