// @ts-check
/**
 * The closing screen's tables: the night's standings, and the season's.
 *
 * @module
 */

import { chips, say, signed } from '../text/format.js';
import { words } from '../text/night.js';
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
export function standingsOf({ kind, rows, others, bank, winners }) {
  if (!rows.length) return [];
  // Balances are fetched only at a closed table.
  const hasChips = kind === 'final' || rows.some((row) => row.chips !== null);
  const heads = [words.boughtIn, ...(hasChips ? [text.chips] : [])];
  const rest = (/** @type {string} */ id, /** @type {string} */ name, /** @type {number} */ net) =>
    h('tr', { id, 'data-net': net }, h('td'), h('th', { scope: 'row', colspan: 1 + heads.length }, name), netCell(net));
  const players = rows.map((row) =>
    playerRow(
      row,
      { 'data-chips': row.chips, 'data-bought-in': row.boughtIn, 'data-winner': winners.includes(row) },
      h('td', { class: row.boughtIn >= LONG ? 'bought long' : 'bought' }, chips(row.boughtIn)),
      hasChips &&
        h(
          'td',
          { class: (row.chips ?? 0) >= LONG && 'long' },
          h('span', { class: 'held' }, row.chips === null ? '–' : chips(row.chips)),
        ),
    ),
  );
  return [
    h(
      'table',
      {},
      h('caption', { class: 'heard' }, kind === 'stopped' ? words.stopped.standings : words.standings),
      headOf(heads),
      h('tbody', {}, ...players),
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
      headOf([]),
      h('tbody', {}, ...season.map((row) => playerRow(row, {}))),
    ),
    unlisted(season),
  ];
}

/** @param {string[]} middle The columns between the player and the net result. */
function headOf(middle) {
  const heads = [h('span', { class: 'heard' }, text.rank), text.player, ...middle, text.net];
  return h('thead', {}, h('tr', {}, ...heads.map((head) => h('th', { scope: 'col' }, head))));
}

/** @param {Row} row @param {Record<string, unknown>} attributes @param {import('../ui/dom.js').Child[]} middle */
function playerRow(row, attributes, ...middle) {
  const { key, name, place, net, isYou, isHost, isLate } = row;
  const note = noteOf(row, place === null && !isLate ? (isHost ? words.isBank : words.noBets) : '');
  return h(
    'tr',
    {
      class: isYou && 'own',
      'data-player': key,
      'data-place': place,
      'data-net': net,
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
    ...middle,
    netCell(net),
  );
}

/** @param {number} net */
const netCell = (net) => h('td', { class: net > 0 ? 'net good' : net < 0 ? 'net bad' : 'net' }, signed(net));

/** Counts the rows that a TV leaves out. @param {Row[]} rows */
const unlisted = ({ length }) =>
  length > MAX_LINES && h('p', { class: 'quiet unlisted' }, say(text.more, { n: length - MAX_LINES }));
