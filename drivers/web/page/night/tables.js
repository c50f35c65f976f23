// @ts-check
/**
 * The closing screen's tables: a night's standings or a tournament's scores, and the season's standings.
 *
 * @module
 */

import { chips, say, signed } from '../text/format.js';
import { words } from '../text/closing.js';
import { counted, noteOf, words as social } from '../text/social.js';
import { avatar } from '../ui/avatar.js';
import { crown } from '../ui/crown.js';
import { h } from '../ui/dom.js';
import { emblemOf } from './awards.js';
import { MAX_LINES } from './charts.js';
import { listOf, verdictOf } from './verdict.js';

/** @typedef {import('../ui/dom.js').Child} Child */
/** @typedef {import('./summary.js').Row} Row */
/** @typedef {import('./summary.js').Summary} Summary */

const text = social.standings;
/** An amount that would crowd out the names. */
const LONG = 1_000_000;
/** The most players of a tournament that a TV lists. */
export const MAX_SCORES = 16;

/** @param {Summary} summary */
export function standingsOf({ kind, rows, others, bank, winners }) {
  if (!rows.length) return [];
  // Balances are fetched only at a closed table.
  const hasChips = kind === 'final' || rows.some((row) => row.chips !== null);
  const heads = [rows.some(({ brought }) => brought) ? words.putIn : words.boughtIn, ...(hasChips ? [text.chips] : [])];
  const rest = (/** @type {string} */ row, /** @type {string} */ name, /** @type {number} */ net) =>
    h(
      'tr',
      { 'data-row': row, 'data-net': net },
      h('td'),
      h('th', { scope: 'row', colspan: 1 + heads.length }, name),
      netCell(net),
    );
  const players = rows.map((row) =>
    playerRow(
      row,
      { 'data-chips': row.chips, 'data-bought-in': row.boughtIn, 'data-winner': winners.includes(row) },
      [],
      ...chipCells(row, hasChips),
    ),
  );
  return [
    h(
      'table',
      {},
      h('caption', { class: 'heard' }, kind === 'stopped' ? words.stopped.standings : words.standings),
      headOf([...heads, text.net]),
      h('tbody', {}, ...players),
      h('tfoot', {}, others !== 0 && rest('others', text.others, others), rest('bank', text.bank, bank)),
    ),
    unlisted(rows),
  ];
}

/** A tournament's places and scores, with everybody's wins and award. @param {Summary} summary */
export function scoresOf({ kind, rows, winners }) {
  const players = rows.map((row) =>
    playerRow(
      row,
      { 'data-winner': winners.includes(row), 'data-wins': row.wins, 'data-award': row.award?.type },
      honoursOf(row),
      h('td', { class: 'net' }, row.score === null ? '–' : chips(row.score)),
    ),
  );
  return [
    h(
      'table',
      {},
      h('caption', { class: 'heard' }, kind === 'stopped' ? words.stopped.standings : words.standings),
      headOf([text.score]),
      h('tbody', {}, ...players),
    ),
    unlisted(rows, kind === 'stopped' ? MAX_LINES : MAX_SCORES),
  ];
}

/** Puts an alarm before a tournament's scores, and any other verdict after them. @param {Summary} summary @param {Child[]} scores */
export function checked({ check }, scores) {
  if (!check) return scores;
  const claims =
    check.claims.length > 0 &&
    h(
      'div',
      { id: 'closing-claims', class: 'score-check quiet' },
      h('p', {}, words.check.claims),
      listOf(check.claims),
    );
  return check.alarms.length ? [verdictOf(check), ...scores, claims] : [...scores, verdictOf(check), claims];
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
      h('tbody', {}, ...season.map((row) => playerRow(row, {}, [], netCell(row.net)))),
    ),
    unlisted(season),
  ];
}

/** @param {string[]} columns Those after the player. */
function headOf(columns) {
  const heads = [h('span', { class: 'heard' }, text.rank), text.player, ...columns];
  return h('thead', {}, h('tr', {}, ...heads.map((head) => h('th', { scope: 'col' }, head))));
}

/** @param {Row} row @param {Record<string, unknown>} attributes @param {Child[]} honours @param {Child[]} cells */
function playerRow(row, attributes, honours, ...cells) {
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
          ...honours,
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
const honoursOf = ({ wins, award }) => [
  wins > 0 && h('span', { class: 'wins' }, crown(), counted(wins, words.win)),
  award && h('small', { class: 'honour' }, emblemOf(award), h('b', {}, award.title), ' ', h('span', {}, award.fact)),
];

/** @param {number} net */
const netCell = (net) => h('td', { class: net > 0 ? 'net good' : net < 0 ? 'net bad' : 'net' }, signed(net));

/** Counts the rows that a TV leaves out. @param {Row[]} rows */
const unlisted = ({ length }, listed = MAX_LINES) =>
  length > listed && h('p', { class: 'quiet unlisted' }, say(text.more, { n: length - listed }));
