// @ts-check
/**
 * Saves a night as a picture or as CSV.
 *
 * @module
 */

import { sleep } from '../node/server.js';
import { csvOf } from '../social/book.js';
import { chips, listNames, say, signed } from '../text/format.js';
import { words } from '../text/closing.js';
import { counted, noteOf, words as social } from '../text/social.js';
import { colourOf, initialOf } from '../ui/avatar.js';
import { CROWN } from '../ui/crown.js';
import { save } from '../ui/device.js';
import { h } from '../ui/dom.js';
import { TEXT, charted, diceChart, seriesChart } from './charts.js';
import { MAX_FACES, stepsOf } from './podium.js';

/** @typedef {import('./summary.js').Summary} Summary */

/** The picture's layout, in the units of the charts. */
const [WIDTH, MARGIN, HERO, ROW, RECORDS, SERIES, DICE, HEADING] = [360, 18, 104, 24, 66, 190, 120, 34];
/** The heights of a tournament's podium, and of a row with an award. */
const [PODIUM, SCORE_ROW] = [176, 38];
const PIXELS_PER_UNIT = 3;
/** The most rows of the picture; phones limit the size of a canvas. */
const MAX_ROWS = 32;
/** The interval at which a proof's missing receipts are counted, and the time without one after which it is given up. */
const [COUNT_MS, STALLED_MS] = [250, 15_000];

/** The starts of the nights whose proofs are being completed. @type {Set<number>} */
const completing = new Set();

/** @param {Summary} summary @param {string} extension */
const fileName = ({ night }, extension) => `bitcraps-night-${night}.${extension}`;

/** The columns of `bitcraps standings --csv`. */
const COLUMNS = 'period,kind,place,player,key,brought,bought_in,chips,on_table,net,received,score,missed'.split(',');

/** Returns the standings of a night that has ended, in the order of the screen. @param {Summary} summary */
export function standingsCsv({ night, rows, others, bank }) {
  /** @type {Record<string, string | number | null>[]} */
  const lines = [
    ...rows.map(({ place, name, key, brought, boughtIn, chips: held, net, received, score, missed }) => ({
      kind: 'player',
      place,
      player: name,
      key,
      brought,
      bought_in: boughtIn,
      chips: held,
      on_table: 0,
      net,
      received,
      score,
      missed,
    })),
    ...(others ? [{ kind: 'others', net: others }] : []),
    { kind: 'bank', net: bank },
  ];
  const cells = lines.map((line) => [`night ${night}`, ...COLUMNS.slice(1).map((column) => line[column] ?? '')]);
  return csvOf([COLUMNS, ...cells]);
}

/** @param {Summary} summary */
export const saveCsv = (summary) => save(fileName(summary, 'csv'), standingsCsv(summary), 'text/csv;charset=utf-8');

/**
 * Saves the file that `bitcraps verify` checks. After a reload, the node first fetches the receipts again.
 *
 * @param {Summary} summary @param {import('../node/node.js').PageNode} node @param {(message: string) => void} tell
 */
export async function saveProof({ name, night, startedMs, rows }, node, tell) {
  if (completing.has(startedMs)) return;
  completing.add(startedMs);
  let bytes = node.nightProof(startedMs, rows);
  for (let [known, waited] = [0, 0]; !bytes.length && node.condition.online && waited < STALLED_MS;) {
    const missing = node.nightReport(startedMs)?.report?.missing_receipts ?? null;
    if (missing === null) break;
    if (missing !== known) tell(say(words.check.fetching, { n: missing }));
    [known, waited] = [missing, missing === known ? waited + COUNT_MS : 0];
    await sleep(COUNT_MS);
    bytes = node.nightProof(startedMs, rows);
  }
  completing.delete(startedMs);
  // A file's name cannot have every character of a table's.
  const stem = name.replace(/[^\p{L}\p{N}]+/gu, '-').replace(/^-|-$/g, '') || 'bitcraps';
  if (bytes.length) save(`${stem}-night-${night}.night`, bytes, 'application/octet-stream');
  tell(bytes.length ? words.check.saved : words.check.unsaved);
}

/** Returns whether the browser could make the picture. @param {Summary} summary */
export async function savePicture(summary) {
  const { figures, rows, isScored, winners } = summary;
  const listed = Math.min(rows.length, MAX_ROWS + 1);
  const standings = (isScored ? listed * SCORE_ROW : (listed + (summary.others ? 2 : 1)) * ROW) + MARGIN;
  const podium = isScored && winners.length ? PODIUM : 0;
  const height = HERO + podium + standings + (figures ? RECORDS + 2 * HEADING + SERIES + DICE : 0) + MARGIN;
  const canvas = h('canvas', { width: WIDTH * PIXELS_PER_UNIT, height: height * PIXELS_PER_UNIT });
  const context = canvas.getContext('2d');
  if (!context) return false;
  const painter = new Painter(context);
  painter.fill('tone-ground', `M0 0H${WIDTH}V${height}H0z`);
  paintHero(painter, summary);
  context.translate(0, HERO);
  if (podium) paintPodium(painter, summary);
  context.translate(MARGIN, podium + MARGIN / 2);
  (isScored ? paintScores : paintStandings)(painter, summary);
  context.translate(0, standings);
  if (figures) {
    const width = WIDTH - 2 * MARGIN;
    paintRecords(painter, summary);
    context.translate(0, RECORDS);
    painter.chart(words.series.title, seriesChart(figures, charted(rows), width, SERIES));
    context.translate(0, SERIES);
    painter.chart(words.dice.title, diceChart(figures, width, DICE));
  }
  /** @type {Blob | null} */
  const picture = await new Promise((resolve) => canvas.toBlob(resolve));
  if (picture) save(fileName(summary, 'png'), new Uint8Array(await picture.arrayBuffer()), picture.type);
  return picture !== null;
}

/** @param {Painter} painter @param {Summary} summary */
function paintHero(painter, { name, subject, title, detail }) {
  const centred = { x: WIDTH / 2, align: /** @type {const} */ ('middle'), room: WIDTH - 2 * MARGIN };
  painter.fill('tone-felt', `M0 0H${WIDTH}V${HERO}H0z`);
  painter.text({ ...centred, tone: 'tone-quiet', text: `${name} · ${subject}`, y: 22, size: 11 });
  painter.text({
    ...centred,
    tone: 'tone-gold',
    text: title,
    y: 54,
    size: title.length > 28 ? 17 : 24,
    isHeading: true,
  });
  painter.text({ ...centred, tone: 'tone-ink', text: detail, y: 82, size: 13 });
}

/** @param {Painter} painter @param {Summary} summary */
function paintPodium(painter, { rows }) {
  const steps = stepsOf(rows).sort((a, b) => Number(b.place === 2) - Number(a.place === 2));
  const width = Math.min(150, (WIDTH - 2 * MARGIN) / steps.length);
  painter.fill('tone-felt', `M0 -1H${WIDTH}V${PODIUM}H0z`);
  steps.forEach(({ place, players }, index) => {
    const [x, top] = [WIDTH / 2 + (index - (steps.length - 1) / 2) * width, PODIUM - 98 + 17 * place];
    const centred = { x, align: /** @type {const} */ ('middle'), room: width - 10 };
    const faces = players.slice(0, MAX_FACES);
    painter.fill(`tone-place-${place}`, `M${x - width / 2 + 2} ${top}h${width - 4}V${PODIUM}h${4 - width}z`);
    painter.text({
      ...centred,
      tone: 'tone-ground',
      text: words.podium.places[place - 1] ?? '',
      y: top + 14,
      size: 14,
      isHeading: true,
    });
    painter.text({ ...centred, tone: 'tone-ground', text: chips(players[0]?.score ?? 0), y: top + 33, size: 18 });
    painter.text({
      ...centred,
      tone: 'tone-ink',
      text: listNames(players, 'conjunction', MAX_FACES),
      y: top - 12,
      size: 14,
    });
    faces.forEach((player, at) => painter.face(player, x + 32 * (at - (faces.length - 1) / 2), top - 43, 19));
    if (place !== 1) return;
    painter.context.save();
    painter.context.transform(1.5, 0, 0, 1.5, x - 18, top - 88);
    painter.fill('tone-gold', CROWN);
    painter.context.restore();
  });
}

/** @param {Painter} painter @param {Summary} summary */
function paintScores(painter, { rows }) {
  const width = WIDTH - 2 * MARGIN;
  const label = { x: 48, align: /** @type {const} */ ('start'), room: width - 105 };
  rows.slice(0, MAX_ROWS).forEach((row, index) => {
    const [y, { name, place, score, award, wins }] = [(index + 0.5) * SCORE_ROW, row];
    const note = noteOf(row, wins ? counted(wins, words.win) : '');
    painter.text({ tone: 'tone-quiet', text: String(place ?? '–'), x: 12, y, align: 'end', size: 12 });
    painter.face(row, 29, y, 11);
    painter.text({
      ...label,
      tone: 'tone-ink',
      text: note ? `${name} (${note})` : name,
      y: award ? y - 7 : y,
      size: 13,
    });
    if (award) painter.text({ ...label, tone: 'tone-gold', text: `${award.title}: ${award.fact}`, y: y + 8 });
    painter.text({
      tone: 'tone-ink',
      text: score === null ? '–' : chips(score),
      x: width,
      y,
      align: 'end',
      size: 15,
      room: 52,
    });
    painter.fill('tone-line', `M0 ${y + SCORE_ROW / 2}h${width}v.5H0z`);
  });
  if (rows.length <= MAX_ROWS) return;
  const more = say(social.standings.more, { n: rows.length - MAX_ROWS });
  painter.text({ ...label, tone: 'tone-quiet', text: more, y: (MAX_ROWS + 0.5) * SCORE_ROW, size: 13 });
}

/** @param {Painter} painter @param {Summary} summary */
function paintStandings(painter, { rows, others, bank }) {
  const [width, text] = [WIDTH - 2 * MARGIN, social.standings];
  const lines = [
    ...rows.slice(0, MAX_ROWS),
    ...(rows.length > MAX_ROWS ? [{ name: say(text.more, { n: rows.length - MAX_ROWS }), net: null }] : []),
    ...(others ? [{ name: text.others, net: others }] : []),
    { name: text.bank, net: bank },
  ];
  lines.forEach((line, index) => {
    const [y, { name, net }] = [(index + 0.5) * ROW, line];
    const note = 'place' in line && noteOf(line);
    if ('place' in line) {
      painter.text({ tone: 'tone-quiet', text: String(line.place ?? '–'), x: 14, y, align: 'end', size: 12 });
      painter.face(line, 31, y, 9);
      painter.fill('tone-line', `M0 ${y + ROW / 2}h${width}v.5H0z`);
    }
    painter.text({
      tone: 'place' in line ? 'tone-ink' : 'tone-quiet',
      text: note ? `${name} (${note})` : name,
      x: 48,
      y,
      align: 'start',
      size: 13,
      room: width - 140,
    });
    if (net !== null)
      painter.text({
        tone: !net ? 'tone-ink' : net > 0 ? 'tone-good' : 'tone-bad',
        text: signed(net),
        x: width,
        y,
        align: 'end',
        size: 13,
        room: 85,
      });
  });
}

/** @param {Painter} painter @param {Summary} summary */
function paintRecords(painter, { records }) {
  const step = (WIDTH - 2 * MARGIN + 6) / records.length;
  records.forEach(({ label, text, note }, index) => {
    const centred = { x: (index + 0.5) * step - 3, align: /** @type {const} */ ('middle'), room: step - 14 };
    painter.fill('tone-raised', `M${index * step} 0h${step - 6}v${RECORDS - 4}h${6 - step}z`);
    painter.text({ ...centred, tone: 'tone-quiet', text: label, y: 13 });
    painter.text({ ...centred, tone: 'tone-gold', text, y: 32, size: 17, isHeading: true });
    painter.text({ ...centred, tone: 'tone-ink', text: note, y: 50 });
  });
}

/** Draws on a canvas with the page's fonts and colours. */
class Painter {
  /** @param {CanvasRenderingContext2D} context */
  constructor(context) {
    this.context = context;
    context.scale(PIXELS_PER_UNIT, PIXELS_PER_UNIT);
    [context.textBaseline, context.lineJoin, context.lineCap] = ['middle', 'round', 'round'];
  }

  /** Returns a custom property of an element with this class. @param {string} property @param {string} tone */
  #style(property, tone) {
    const probe = document.body.appendChild(h('span', { class: tone, hidden: true }));
    const value = getComputedStyle(probe).getPropertyValue(property);
    probe.remove();
    return value;
  }

  /** @param {string} tone @param {string} path */
  fill(tone, path) {
    this.context.fillStyle = this.#style('--colour', tone);
    this.context.fill(new Path2D(path));
  }

  /** @param {Extract<import('./charts.js').Shape, {text: string}> & {size?: number, room?: number, isHeading?: boolean}} shape Text that exceeds `room` is condensed. */
  text({ tone, text, x, y, align, size = TEXT, room, isHeading = false }) {
    const { context } = this;
    context.fillStyle = this.#style('--colour', tone);
    context.font = `${isHeading ? 700 : 500} ${size}px ${this.#style(isHeading ? '--serif' : '--sans', tone)}`;
    context.textAlign = align === 'middle' ? 'center' : align;
    context.fillText(text, x, y, room);
  }

  /** Draws a player's avatar around a centre. @param {import('../ui/avatar.js').Person} person @param {number} x @param {number} y @param {number} radius */
  face(person, x, y, radius) {
    const arc = `a${radius} ${radius} 0 0 0`;
    this.fill(colourOf(person), `M${x - radius} ${y}${arc} ${2 * radius} 0${arc} ${-2 * radius} 0`);
    this.text({ tone: 'tone-ground', text: initialOf(person), x, y, align: 'middle', size: 1.1 * radius });
  }

  /** Draws a heading and a chart, and moves the origin to the top of the chart. @param {string} title @param {import('./charts.js').Shape[]} shapes */
  chart(title, shapes) {
    const { context } = this;
    this.text({ tone: 'tone-ink', text: title, x: 0, y: HEADING / 2 + 2, align: 'start', size: 15, isHeading: true });
    context.translate(0, HEADING);
    for (const shape of shapes) {
      if ('text' in shape) this.text(shape);
      else if (!shape.width) this.fill(shape.tone, shape.path);
      else {
        [context.strokeStyle, context.lineWidth] = [this.#style('--colour', shape.tone), shape.width];
        context.setLineDash(shape.dash ?? []);
        context.stroke(new Path2D(shape.path));
      }
    }
  }
}
