// @ts-check
/**
 * The closing screen's tables: the night's standings, and the season's.
 *
 * @module
 */

import { chips, say, signed } from '../text/format.js';
import { words } from '../text/closing.js';
import { noteOf, words as social } from '../text/social.js';
import { avatar } from '../ui/avatar.js';
import { h } from '../ui/dom.js';
import { MAX_LINES } from './charts.js';

/** @typedef {import('./summary.js').Row} Row */
/** @typedef {import('./summary.js').Summary} Summary */

const text = social.standings;
/** An amount that would crowd out the names. */
const LONG = 1_000_000;

/** @param {Summary} summary */
export function standingsOf({ kind, rows, others, bank, winners, isScored }) {
  if (!rows.length) return [];
  // Balances are fetched only at a closed table.
  const hasChips = kind === 'final' || rows.some((row) => row.chips !== null);
  const heads = [rows.some(({ brought }) => brought) ? words.putIn : words.boughtIn, ...(hasChips ? [text.chips] : [])];
  const rest = (/** @type {string} */ id, /** @type {string} */ name, /** @type {number} */ net) =>
    h('tr', { id, 'data-net': net }, h('td'), h('th', { scope: 'row', colspan: 1 + heads.length }, name), netCell(net));
  const players = rows.map((row) =>
    playerRow(
      row,
      { 'data-chips': row.chips, 'data-bought-in': row.boughtIn, 'data-winner': winners.includes(row) },
      ...(isScored ? scoreCells(row) : chipCells(row, hasChips)),
    ),
  );
  return [
    h(
      'table',
      {},
      h('caption', { class: 'heard' }, kind === 'stopped' ? words.stopped.standings : words.standings),
      headOf(isScored ? [text.missed, text.net, text.score] : [...heads, text.net]),
      h('tbody', {}, ...players),
      isAdjusted(rows) && h('tfoot', {}, h('tr', {}, h('td', { id: 'closing-adjusted', colspan: 5 }, words.adjusted))),
      !isScored &&
        h(
          'tfoot',
          {},
          others !== 0 && rest('closing-others', text.others, others),
          rest('closing-bank', text.bank, bank),
        ),
    ),
    unlisted(rows),
  ];
}

/** @param {Summary} summary */
export function seasonOf({ night, season }) {
  if (!season.length) return [];
  return [
    h(
      'table',
      {},
      h('caption', {}, say(words.season, { n: night })),
      headOf([text.net]),
      h('tbody', {}, ...season.map((row) => playerRow(row, {}, netCell(row.net)))),
    ),
    unlisted(season),
  ];
}

/** @param {string[]} columns Those after the player. */
function headOf(columns) {
  const heads = [h('span', { class: 'heard' }, text.rank), text.player, ...columns];
  return h('thead', {}, h('tr', {}, ...heads.map((head) => h('th', { scope: 'col' }, head))));
}

/** @param {Row} row @param {Record<string, unknown>} attributes @param {import('../ui/dom.js').Child[]} cells */
function playerRow(row, attributes, ...cells) {
  const { key, name, place, net, isYou, isHost, isLate } = row;
  const note = noteOf(row, place === null && !isLate ? (isHost ? words.isBank : words.noBets) : '');
  return h(
    'tr',
    {
      class: isYou && 'own',
      'data-player': key,
      'data-place': place,
      'data-net': net,
      'data-score': row.score,
      'data-host': isHost,
      ...attributes,
    },
    h('td', { class: 'rank' }, place ?? '–'),
    h(
      'th',
      { scope: 'row' },
      h(
        'div',
        { class: 'who' },
        avatar(row),
        h(
          'span',
          {},
          h('bdi', {}, isYou ? say(text.you, { name }) : name),
          note && h('small', { class: 'quiet' }, note),
        ),
      ),
    ),
    ...cells,
  );
}

/** @param {Row} row @param {boolean} hasChips */
const chipCells = ({ boughtIn, brought, chips: held, net }, hasChips) => [
  h('td', { class: boughtIn + brought >= LONG ? 'bought long' : 'bought' }, chips(boughtIn + brought)),
  hasChips &&
    h('td', { class: (held ?? 0) >= LONG && 'long' }, h('span', { class: 'held' }, held === null ? '–' : chips(held))),
  netCell(net),
];

/** @param {Row} row */
const scoreCells = ({ missed, net, score }) => [
  h('td', { class: 'bought' }, missed === null ? '–' : chips(missed)),
  h('td', { class: 'bought' }, signed(net)),
  h('td', { class: 'net' }, score === null ? '–' : chips(score)),
];

/** @param {number} net */
const netCell = (net) => h('td', { class: net > 0 ? 'net good' : net < 0 ? 'net bad' : 'net' }, signed(net));

/** Counts the rows that a TV leaves out. @param {Row[]} rows */
const unlisted = ({ length }) =>
  length > MAX_LINES && h('p', { class: 'quiet unlisted' }, say(text.more, { n: length - MAX_LINES }));

/** Whether the net results and missed stakes do not explain the gaps between the scores. @param {Row[]} rows */
const isAdjusted = (rows) =>
  new Set(rows.flatMap(({ score, net, missed }) => (score === null ? [] : score - net + (missed ?? 0)))).size > 1;
