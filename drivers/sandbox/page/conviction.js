// @ts-check
/**
 * A cheat's two signed statements side by side, as the chain records them, and what follows from them.
 *
 * @module
 */

import { say } from '../text/format.js';
import { h } from '../ui/dom.js';
import { words } from './text.js';

/** @typedef {import('./network.js').Vote} Vote */

const text = words.conviction;
const timeFormat = new Intl.DateTimeFormat('en', {
  hour: '2-digit',
  minute: '2-digit',
  second: '2-digit',
  fractionalSecondDigits: 3,
  hourCycle: 'h23',
});

/** Everything that a vote states, in the order of `text.fields`. @param {Vote} vote */
export const statementOf = ({ kind, view, block, time_ms: time, highest }) => [
  say(text.vote, { kind: words.legend[kind][0] ?? '', view: String(view) }),
  block,
  time === null ? null : timeFormat.format(time),
  highest === null ? null : say(text.highest, { view: String(highest) }),
];

/** @param {import('./network.js').Conviction} conviction */
export function showConviction({ height, votes }) {
  const [first, second] = votes;
  /** @param {string} name @param {(string | null | undefined)[]} values @param {boolean} isMarked */
  const row = (name, values, isMarked) =>
    h(
      'tr',
      {},
      h('th', { scope: 'row' }, name),
      ...values.map((value) => h('td', {}, isMarked && value ? h('mark', {}, value) : (value ?? '–'))),
    );
  const rows = text.fields.map((name, index) => {
    const values = votes.map((vote) => statementOf(vote)[index]);
    return values.some(Boolean) && row(name, values, values[0] !== values[1]);
  });
  const differsInTime = first.kind === 'notarize' && second.kind === 'notarize' && first.block === second.block;
  return [
    h(
      'table',
      {},
      h('caption', {}, say(text.title, { who: first.validator + 1, n: height })),
      ...rows,
      row(text.signature, [first.signature, second.signature], false),
    ),
    h('p', {}, differsInTime ? text.twoTimes : text.contradiction),
  ];
}
