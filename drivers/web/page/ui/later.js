// @ts-check
/**
 * Loads the parts of the page that the first bet does not need.
 *
 * @module
 */

/** Imports a module on demand: `later(() => import('./x.js'))`. @template T @param {() => Promise<T>} load */
export const later = (load) => load();
