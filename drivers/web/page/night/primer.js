// @ts-check
/**
 * "How to play" for a tournament: the stake, the two sides, and the ways to bet.
 *
 * @module
 */

import { words as controllerWords } from '../text/controller.js';
import { chips, say } from '../text/format.js';
import { h } from '../ui/dom.js';
import { Sheet } from '../ui/sheet.js';

/** Text between asterisks is a term that is being introduced. */
const words = {
  title: 'How to play',
  goal: 'Everybody starts with {n}. The top score after three rounds wins. It is all play money.',
  stake: 'The stake',
  due: 'Before each *come-out*, the first roll of a bet, one tap bets your *stake*: {stakes}. A round has {length}. A stake that you skip counts as lost.',
  lengths: ['one come-out', '{n} come-outs'],
  then: ', then ',
  sides: 'Two sides',
  pass: '*Pass* wins on a come-out of 7 or 11, and loses on 2, 3 or 12. Any other total is the *point*: Pass then wins if the point comes again before a 7.',
  dontPass: '*Don’t pass* is the other side. It wins on a come-out of 2 or 3, or if a 7 comes before the point.',
  oneSide: 'Pass',
  crapless:
    '*Pass* wins on a come-out of 7. Any other total is the *point*: Pass then wins if the point comes again before a 7.',
  ways: 'Pick your way',
  cautious: 'the stake on Pass.',
  bold: 'the same, and more once there is a point. Win more, or lose more.',
  contrary: 'the stake on Don’t pass.',
  end: 'The end',
  last: 'On the last come-out, your phone offers the bets that can still win.',
  fair: 'Until then, bets are limited. A roll-off breaks a tie.',
};

/** @type {Sheet | undefined} */
let sheet;

/** @param {string} text */
const paragraph = (text) => h('p', {}, ...text.split('*').map((part, index) => (index % 2 ? h('b', {}, part) : part)));

/** @param {string} heading @param {string[]} texts */
const section = (heading, ...texts) => h('section', {}, h('h3', {}, heading), ...texts.map(paragraph));

/** @param {import('../../types.js').Tournament} tournament @param {{crapless?: boolean}} rules The table's. */
export function openPrimer({ chips: start, stakes, come_outs: comeOuts, is_fair: isFair }, { crapless }) {
  const length = say(words.lengths[Number(comeOuts > 1)] ?? '', { n: comeOuts });
  /** @type {('cautious' | 'bold' | 'contrary')[]} */
  const ways = crapless ? ['cautious', 'bold'] : ['cautious', 'bold', 'contrary'];
  sheet ??= new Sheet('primer-sheet', words.title);
  sheet.open(
    paragraph(say(words.goal, { n: chips(start) })),
    section(words.stake, say(words.due, { stakes: stakes.map(chips).join(words.then), length })),
    crapless ? section(words.oneSide, words.crapless) : section(words.sides, words.pass, words.dontPass),
    section(words.ways, ...ways.map((way) => `*${controllerWords.ways[way][0]}:* ${words[way]}`)),
    section(words.end, isFair ? `${words.last} ${words.fair}` : words.last),
  );
}
