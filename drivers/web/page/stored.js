// @ts-check
/**
 * Lists in the browser's storage that the page can do without.
 *
 * @module
 */

/** Returns a stored list; an empty one if it is missing or damaged. @param {string} name @returns {any[]} */
export function loadList(name) {
  try {
    const list = JSON.parse(localStorage.getItem(name) ?? '[]');
    return Array.isArray(list) ? list.filter((item) => item && typeof item === 'object') : [];
  } catch {
    return [];
  }
}

/** @param {string} name @param {object[]} list */
export function storeList(name, list) {
  try {
    localStorage.setItem(name, JSON.stringify(list));
  } catch {
    // Storage is blocked or full, so the list lasts as long as the page.
  }
}
