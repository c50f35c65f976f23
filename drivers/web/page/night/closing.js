// @ts-check
/**
 * The closing screen, which replaces the table after a night: the winner, the standings, the season, the records and the
 * charts, or after a tournament the parts of `finale.js`. The header and its sheets stay usable.
 *
 * @module
 */

import { hostLink, rematch } from '../host/host-link.js';
import { wantsTv } from '../join/address.js';
import { chips, say, signed } from '../text/format.js';
import { words } from '../text/closing.js';
import { counted } from '../text/social.js';
import { avatar } from '../ui/avatar.js';
import { byId, h, mark, put, s, tell } from '../ui/dom.js';
import { action } from '../ui/forms.js';
import { icon } from '../ui/icons.js';
import { loadStyles } from '../ui/later.js';
import { Sheet } from '../ui/sheet.js';
import { MAX_LINES, TEXT, charted, diceChart, seriesChart } from './charts.js';
import { saveCsv, savePicture, saveProof } from './files.js';
import { Finale } from './finale.js';
import { Rematch } from './rematch.js';
import { checked, scoresOf, seasonOf, standingsOf } from './tables.js';

/** @typedef {import('./summary.js').Summary} Summary */
/** @typedef {import('./charts.js').Shape} Shape */
/** @typedef {import('../ui/dom.js').Child} Child */

const MESSAGE_MS = 8000;
const CONFETTI = 12;
/** A longer headline gets a smaller font. */
const LONG_TITLE = 32;

export class Closing {
  #game;
  /** @type {Summary | null} */
  #summary = null;
  #hero = h('div', { id: 'closing-winner' });
  #standings = h('div', { id: 'closing-standings', class: 'standings' });
  #season = h('div', { id: 'closing-season', class: 'standings' });
  #outlook = h('p', { class: 'quiet' });
  #start = this.#rematch(words.again, false, { id: 'closing-again', class: 'primary' });
  #again = h(
    'div',
    { class: 'rematch' },
    this.#start,
    this.#rematch(words.againEqual, true, { id: 'closing-equal', 'aria-describedby': 'closing-equal-how' }),
    h('p', { id: 'closing-equal-how', class: 'quiet' }, words.equalHow),
  );
  #toTable = h('button', { id: 'closing-leave', type: 'button', class: 'primary' }, words.toTable);
  #next = h('div', { id: 'closing-next' });
  #wishes;
  #figures = h('div', { id: 'closing-figures' });
  #note = h('p', { id: 'closing-note', role: 'status' });
  #progress = h('progress', { 'aria-labelledby': 'closing-note' });
  #status = h('div', { id: 'closing-status' }, this.#note, this.#progress);
  #message = h('p', { id: 'closing-message', role: 'status' });
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #messageTimer;
  #proof = h('button', { id: 'closing-proof', type: 'button', onclick: () => this.#saveProof() }, words.check.save);
  #footer = h(
    'div',
    { id: 'closing-footer' },
    h('button', { id: 'closing-picture', type: 'button', onclick: () => void this.#savePicture() }, words.savePicture),
    h(
      'button',
      { id: 'closing-csv', type: 'button', onclick: () => this.#summary && saveCsv(this.#summary) },
      words.saveCsv,
    ),
    this.#proof,
  );
  #element = h('main', { id: 'closing' });
  #finale;
  /** What each part shows. @type {Map<Element, string>} */
  #shown = new Map();
  /** The shapes of each chart, for its size. @type {WeakMap<Element, (width: number, height: number) => Shape[]>} */
  #charts = new WeakMap();
  #sizes = new ResizeObserver((entries) => entries.forEach(({ target }) => this.#plot(target)));

  /** @param {import('../table/game.js').Game} game @param {() => void} leave Goes from a missed night to the table. */
  constructor(game, leave) {
    this.#game = game;
    this.#wishes = new Rematch(game, { error: (message) => this.#tell(message) });
    put(this.#next, this.#outlook, this.#again, this.#wishes.button, this.#wishes.wishes, this.#toTable);
    this.#toTable.addEventListener('click', leave);
    hostLink.addEventListener('change', () => this.#summary && this.#drawNext(this.#summary));
    // The server may stop when the night ends, so the styles load long before.
    loadStyles(new URL('closing.css', import.meta.url));
    this.#finale = new Finale(this.#element, (place) =>
      game.dispatchEvent(new CustomEvent('podium', { detail: place })),
    );
    // The table's own message line is hidden.
    game.addEventListener(
      'tell',
      (event) => this.isShown && !Sheet.top && this.#tell(/** @type {CustomEvent} */ (event).detail.words),
    );
    game.node.addEventListener('change', () => this.#summary && this.#drawStatus(this.#summary));
  }

  get isShown() {
    return this.#summary !== null;
  }

  /** @param {Summary} summary */
  show(summary) {
    const isNew = summary.isFinale !== this.#summary?.isFinale;
    this.#summary = summary;
    const { night, table, kind, season, state, isScored, isFinale } = summary;
    mark(this.#element, {
      'data-night': night,
      'data-table': table,
      'data-kind': kind,
      'data-scored': isScored,
      'data-finale': isFinale,
      'data-season': season.length > 0,
      'data-state': state,
      'data-rolls': state === 'complete' && summary.progress.done,
    });
    if (isFinale) this.#finale.show(summary);
    else this.#drawReport(summary);
    this.#proof.hidden = !summary.hasProof;
    this.#drawNext(summary);
    if (!isNew) return;
    const parts = isFinale
      ? [this.#finale.stage, this.#finale.own, this.#next, this.#finale.results]
      : [this.#hero, this.#next, this.#standings, this.#season, this.#status, this.#figures];
    put(this.#element, ...parts, this.#footer, this.#message);
    byId('play').after(this.#element);
    byId('play').hidden = true;
    document.body.classList.add('closing');
    if (!Sheet.top) byId('closing-title').focus({ preventScroll: true });
  }

  /** Draws an ordinary night, or one whose host has stopped. @param {Summary} summary */
  #drawReport(summary) {
    const { night, kind, subject, title, detail, winners, rows, season, others, bank, figures, records } = summary;
    this.#element.style.setProperty('--season-rows', String(Math.min(season.length, MAX_LINES + 1) + 1));
    const extraRows = (others ? 2 : 1) + (summary.check ? 1 : 0);
    this.#element.style.setProperty('--rows', String(Math.min(rows.length, MAX_LINES + 1) + extraRows));
    this.#redraw(this.#hero, [subject, title, detail, winners.map(({ colour }) => colour)], () => heroOf(summary));
    this.#redraw(this.#standings, [kind, rows, others, bank, summary.check], () =>
      checked(summary, summary.isScored ? scoresOf(summary) : standingsOf(summary)),
    );
    this.#redraw(this.#season, [night, season], () => seasonOf(summary));
    this.#redraw(
      this.#figures,
      [rows.map(({ key, name, colour }) => [key, name, colour]), records, figures?.rolls],
      () => this.#figuresOf(summary),
    );
    this.#drawStatus(summary);
  }

  hide() {
    if (!this.isShown) return;
    const hadFocus = this.#element.contains(document.activeElement);
    this.#summary = null;
    this.#finale.hide();
    this.#element.remove();
    byId('play').hidden = false;
    document.body.classList.remove('closing');
    if (hadFocus) byId('go').focus({ preventScroll: true });
  }

  /** @param {HTMLElement} element @param {unknown} shown @param {() => Child[]} build */
  #redraw(element, shown, build) {
    const key = JSON.stringify(shown);
    if (this.#shown.get(element) === key) return;
    this.#shown.set(element, key);
    const focused = element.contains(document.activeElement) ? document.activeElement?.id : '';
    put(element, ...build());
    if (focused) document.getElementById(focused)?.focus({ preventScroll: true });
  }

  /** A button that opens the next night's lobby. @param {string} label @param {boolean} isEqual @param {Record<string, string>} attributes */
  #rematch(label, isEqual, attributes) {
    return action({ error: (message) => this.#tell(message) }, label, () => hostLink.use(rematch(isEqual)), attributes);
  }

  /** Says what comes next, and offers the way there. @param {Summary} summary */
  #drawNext(summary) {
    const { kind, rows, isFinale } = summary;
    const canStart = kind === 'final' && Boolean(hostLink.state?.night);
    const isLate = !wantsTv() && !rows.some(({ isYou }) => isYou);
    const takesWishes = this.#wishes.show(summary, !canStart && !wantsTv() && !isLate);
    const final = isLate ? words.late : takesWishes ? words.rematch.onTv : words.next;
    tell(this.#outlook, { final, missed: words.missed, stopped: words.stopped.next }[kind]);
    this.#outlook.hidden = canStart || !this.#wishes.button.hidden;
    tell(this.#start, isFinale && hostLink.state?.night?.tournament ? words.rematch.start : words.again);
    this.#again.hidden = !canStart;
    // A tournament always has equal chips.
    for (const part of this.#again.querySelectorAll('#closing-equal, #closing-equal-how'))
      mark(part, { hidden: Boolean(hostLink.state?.night?.tournament) });
    this.#toTable.hidden = kind !== 'missed';
    this.#footer.hidden = kind === 'stopped';
  }

  /** @param {Summary} summary */
  #drawStatus({ kind, state, progress, figures, isScored }) {
    const isFetching = state === 'loading' && this.#game.node.condition.online;
    const notes = {
      complete: figures ? '' : words.noRolls,
      loading: isFetching ? words.loading : words.waiting,
      missing: kind === 'final' ? words.missing : '',
    };
    tell(this.#note, notes[state]);
    this.#status.hidden = isScored || !notes[state];
    mark(this.#progress, { hidden: !isFetching, max: progress.of || null, value: progress.of ? progress.done : null });
  }

  /** @param {Summary} summary */
  #figuresOf({ figures, rows, records }) {
    this.#sizes.disconnect();
    if (!figures) return [];
    const { series, dice } = words;
    const extremes = rows.map(({ key, name, net }) => {
      const values = figures.series.get(key) ?? [];
      return tableRow(
        { 'data-player': key },
        h('bdi', {}, name),
        ...[Math.max(...values), Math.min(...values), net].map(signed),
      );
    });
    const counts = figures.dice.map(({ total, count, expected }) =>
      tableRow({ 'data-total': total, 'data-count': count }, total, chips(count), expected.toFixed(1)),
    );
    return [
      h(
        'dl',
        { id: 'closing-records' },
        ...records.map(({ id, label, value, text, key, note }) =>
          h(
            'div',
            { id: `closing-${id}`, 'data-value': value, 'data-player': key },
            h('dt', {}, label),
            h('dd', {}, h('b', {}, text), h('bdi', {}, note)),
          ),
        ),
      ),
      this.#figure(
        'closing-series',
        series.title,
        say(series.label, { rolls: counted(figures.rolls, 'roll') }),
        series.columns,
        extremes,
        (width, height) => seriesChart(figures, charted(rows), width, height),
      ),
      this.#figure(
        'closing-dice',
        dice.title,
        dice.label,
        [dice.total, dice.rolled, dice.expected],
        counts,
        (width, height) => diceChart(figures, width, height),
      ),
    ];
  }

  /**
   * A chart with its numbers as a table.
   *
   * @param {string} id @param {string} title @param {string} label @param {string[]} columns @param {HTMLElement[]} rows
   * @param {(width: number, height: number) => Shape[]} shapes
   */
  #figure(id, title, label, columns, rows, shapes) {
    const chart = h('div', { class: 'closing-chart', role: 'img', 'aria-label': label });
    this.#charts.set(chart, shapes);
    this.#sizes.observe(chart);
    return h(
      'section',
      { id, 'aria-labelledby': `${id}-title` },
      h('h3', { id: `${id}-title` }, title),
      chart,
      h(
        'details',
        {},
        h('summary', { id: `${id}-numbers` }, words.numbers),
        h(
          'table',
          {},
          h('thead', {}, h('tr', {}, ...columns.map((column) => h('th', { scope: 'col' }, column)))),
          h('tbody', {}, ...rows),
        ),
      ),
    );
  }

  /** Draws a chart so that its text has the element's font size. @param {Element} chart */
  #plot(chart) {
    const scale = TEXT / Number.parseFloat(getComputedStyle(chart).fontSize);
    const [width, height] = [chart.clientWidth * scale, chart.clientHeight * scale];
    if (!(width > 0 && height > 0)) return;
    put(
      chart,
      s(
        'svg',
        { viewBox: `0 0 ${width} ${height}`, 'font-size': TEXT },
        ...(this.#charts.get(chart)?.(width, height) ?? []).map(svgOf),
      ),
    );
  }

  async #savePicture() {
    if (this.#summary && !(await savePicture(this.#summary))) this.#tell(words.noPicture);
  }

  #saveProof() {
    if (this.#summary) void saveProof(this.#summary, this.#game.node, (message) => this.#tell(message));
  }

  /** @param {string} message */
  #tell(message) {
    tell(this.#message, message);
    clearTimeout(this.#messageTimer);
    this.#messageTimer = setTimeout(() => tell(this.#message, ''), MESSAGE_MS);
  }
}

/** @param {Summary} summary */
function heroOf({ subject, title, detail, winners }) {
  return [
    winners.length > 0 &&
      h(
        'div',
        { class: 'confetti', 'aria-hidden': 'true' },
        ...Array.from({ length: CONFETTI }, (_, index) => h('i', { class: `colour-${index}` })),
      ),
    h('p', { class: 'quiet' }, subject),
    winners.length > 0 &&
      h('div', { class: 'laurels' }, icon('trophy'), ...winners.slice(0, 3).map(avatar), icon('trophy')),
    h('h2', { id: 'closing-title', class: title.length > LONG_TITLE && 'long', tabindex: -1 }, title),
    detail && h('p', { id: 'closing-detail' }, detail),
  ];
}

/** @param {Record<string, unknown>} attributes @param {Child} head @param {Child[]} cells */
const tableRow = (attributes, head, ...cells) =>
  h('tr', attributes, h('th', { scope: 'row' }, head), ...cells.map((cell) => h('td', {}, cell)));

/** @param {Shape} shape */
function svgOf(shape) {
  if ('text' in shape)
    return s(
      'text',
      { class: shape.tone, x: shape.x, y: shape.y, dy: '.35em', 'text-anchor': shape.align },
      shape.text,
    );
  return s('path', {
    class: shape.tone,
    d: shape.path,
    'stroke-width': shape.width,
    'stroke-dasharray': shape.dash?.join(' ') || null,
  });
}
