// @ts-check
/**
 * The crown of a tournament's winner. It is decorative, and one em wide.
 *
 * @module
 */

import { s } from './dom.js';

/** The outline, in a box of 24 by 21. */
export const CROWN = 'M3 17 1.5 5.5 7 10l5-8 5 8 5.5-4.5L21 17z';

export const crown = () =>
  s(
    'svg',
    { class: 'crown', viewBox: '0 0 24 21', width: '1em', height: '.875em', fill: '#f9d77e', 'aria-hidden': 'true' },
    s('path', { d: CROWN }),
    s('path', { d: 'M3 18h18v3H3z', fill: '#e3ae45' }),
    ...[
      [1.6, 5],
      [12, 1.8],
      [22.4, 5],
    ].map(([cx, cy]) => s('circle', { cx, cy, r: 1.6 })),
    s('circle', { cx: 12, cy: 12.5, r: 1.9, fill: '#c4202e' }),
  );
