// @ts-check
/**
 * What the screens say about the check of a tournament's scores, and the alarm at the table.
 *
 * @module
 */

import { words } from '../text/night.js';
import { byId, h, mark, redraw } from '../ui/dom.js';

/** @typedef {NonNullable<ReturnType<typeof checkOf>>} Check */

const text = words.check;
/** An alarm over the table has room for this many sentences. The standings have all. */
const MAX_ALARMS = 3;

/** @type {HTMLElement | undefined} */
let element;
/** The number of alarms that the player has put away. Their figures change with every roll. */
let dismissed = 0;

/**
 * Returns the verdict on a night's scores; `null` if it has none.
 *
 * @param {import('./record.js').NightRecord | null} record
 * @param {(key: string) => string} nameOf
 */
export function checkOf(record, nameOf) {
  const { report = null, tournament = null } = record ?? {};
  if (!report) {
    const hasScores = tournament && Object.keys(tournament.scores).length > 0;
    return hasScores ? { state: 'unchecked', summary: text.hostsWord, alarms: [], claims: [] } : null;
  }
  const named = (/** @type {string} */ sentence) => sentence.replace(/\b[\da-f]{64}\b/g, (key) => nameOf(key));
  return {
    state: report.alarms.length ? 'alarm' : report.is_computed ? 'checked' : 'unchecked',
    summary: report.summary,
    alarms: report.alarms.map(named),
    claims: report.claims.map(named),
  };
}

/** The verdict in one line, or in a box with the alarms. @param {Check} check */
export function verdictOf({ state, summary, alarms }) {
  const attributes = { class: alarms.length ? 'score-check score-alarm' : 'score-check quiet', 'data-state': state };
  return h('div', attributes, h('p', {}, summary), listOf(alarms));
}

/** @param {string[]} sentences */
export const listOf = (sentences) => sentences.length > 0 && h('ul', {}, ...sentences.map((line) => h('li', {}, line)));

/** Marks the score in the header, and shows an alarm over the table. @param {import('../table/game.js').Game} game @param {boolean} isTv */
export function showCheck(game, isTv) {
  const check = checkOf(game.night.record, (key) => game.node.company.person(key).name);
  const alarms = check?.alarms ?? [];
  mark(byId('standings'), { 'data-check': check?.state, title: check?.summary });
  dismissed = Math.min(dismissed, alarms.length);
  if (!check || alarms.length <= (isTv ? 0 : dismissed)) return element?.remove();
  element ??= h('div', { id: 'score-alarm', class: 'score-alarm', role: 'alert' });
  if (!element.isConnected) byId('banner').after(element);
  const dismiss = () => {
    dismissed = alarms.length;
    game.changed();
  };
  redraw(element, [alarms, isTv], () => [
    h('p', {}, text.alarm),
    listOf(alarms.slice(0, MAX_ALARMS)),
    !isTv && h('button', { id: 'score-alarm-hide', type: 'button', onclick: dismiss }, text.hide),
  ]);
}
