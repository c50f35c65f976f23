// @ts-check
/**
 * The group link, as far as this browser knows it.
 *
 * @module
 */

import { ofGame } from '../ui/stored.js';

/** For browsers without storage. @type {string | null} */
let known = null;

/** Stores the group link, or with `null` forgets it. @param {string | null} link */
export function rememberLink(link) {
  known = link;
  ofGame.set('link', link);
}

export const groupLink = () => ofGame.get('link') ?? known;
