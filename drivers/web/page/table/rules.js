// @ts-check
/**
 * "How to play": craps on one short page. It is loaded on demand, and needs no game.
 *
 * @module
 */

import { h } from '../ui/dom.js';
import { Sheet } from '../ui/sheet.js';

const TITLE = 'How to play';
const INTRODUCTION =
  'Craps is a game of two dice. Everybody bets against the bank, so friends often win together. The chips are play money.';
const CLOSING =
  'At the table, the row above the numbers shows what each total would win or lose for you. Tap ⓘ and then any bet to see when it wins and what it pays.';

/** The sections, as headings and paragraphs. Text between asterisks is a term that is being introduced. @param {boolean} isCrapless */
const sections = (isCrapless) => [
  [
    'The shooter',
    'One player, the *shooter*, throws the dice for everybody. Pick a chip, tap the *pass line*, and press Ready, or Roll if you are the shooter.',
  ],
  [
    'The come-out roll',
    `The first roll is the *come-out*. ${
      isCrapless
        ? 'At this crapless table, a 7 wins the pass line at once.'
        : 'A 7 or 11 wins the pass line at once. A 2, 3 or 12, called *craps*, loses it.'
    } Any other total becomes the *point*.`,
  ],
  [
    'The point',
    'A marker, the *puck*, turns from OFF to ON and marks the point. If the shooter rolls the point again before a 7, the pass line wins, and a new come-out follows.',
  ],
  [
    'Seven-out',
    'If a 7 comes first, that is a *seven-out*. The pass line and most other bets lose, the shooter’s *hand* is over, and the dice go to the next player.',
  ],
  [
    'Good first bets',
    '*Pass line:* start here. A win pays as much as you bet.',
    '*Pass odds:* add them once there is a point. They win with the pass line, and the bank has no advantage on them.',
    '*Place 6 or 8:* tap the number. It pays each time that it is rolled before a 7.',
  ],
];

/** @type {Sheet | undefined} */
let sheet;

/** @param {string} text */
const paragraph = (text) => h('p', {}, ...text.split('*').map((part, index) => (index % 2 ? h('b', {}, part) : part)));

/** Opens the page. @param {{crapless?: boolean}} [rules] The table's rules, if there is a table. */
export function openRules({ crapless = false } = {}) {
  sheet ??= new Sheet('rules-sheet', TITLE);
  sheet.open(
    paragraph(INTRODUCTION),
    ...sections(crapless).map(([heading, ...texts]) => h('section', {}, h('h3', {}, heading), ...texts.map(paragraph))),
    h('p', { class: 'quiet' }, CLOSING),
  );
}
