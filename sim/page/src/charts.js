// The plots above the lanes: the map of the whole run, the time axis, latency, traffic and faults.

import { clamp, formatCount, formatDuration, formatTime } from './format.js';
import { COLOURS, kindOf } from './kinds.js';
import { addTarget, clipped, drawLine, drawShape, drawText, fillSpan, stripes } from './paint.js';
import { BANDS, LEFT } from './viewport.js';

/** @import { Scene } from './types.js' */

/** @param {Scene} scene */
export function drawCharts(scene) {
  drawMap(scene);
  drawAxis(scene);
  drawLatency(scene);
  drawTraffic(scene);
  drawFaults(scene);
}

/**
 * Draws the end of the faults and the first violation across all plots.
 *
 * @param {Scene} scene
 */
export function drawMilestones(scene) {
  const { context, viewport, run } = scene;
  const top = BANDS.latency.top;
  /** @type {(at: number, label: string, colour: string, y: number) => void} */
  const milestone = (at, label, colour, y) => {
    if (at < viewport.from || at > viewport.to) return;
    const x = viewport.x(at);
    drawLine(context, colour, [x, top, x, viewport.bottom], 1.5);
    const left = x > viewport.right - 100 ? x - 92 : x;
    context.fillStyle = colour;
    context.fillRect(left, y, 92, 15);
    drawText(context, label, left + 46, y + 8, { colour: '#fff', align: 'center', bold: true });
  };
  clipped(scene, { top, bottom: viewport.bottom }, () => {
    if (run.data.healed !== null) milestone(run.data.healed, 'faults end', COLOURS.muted, top);
    if (!run.violation) return;
    const { at, node } = run.violation;
    milestone(at, 'violation', COLOURS.danger, top + (run.data.healed === null ? 0 : 16));
    const y = node === null ? BANDS.faults.top + 9 : viewport.y(run.rowOf(node) + 0.5);
    if (y < BANDS.faults.top) return;
    drawShape(context, { shape: 'dot', colour: COLOURS.danger }, viewport.x(at), y, 8);
    drawShape(context, { shape: 'cross', colour: '#fff' }, viewport.x(at), y, 3);
    addTarget(scene, run.violation, viewport.x(at), y);
  });
}

/** @param {Scene} scene */
function drawMap({ context, viewport, run }) {
  const { top, bottom } = BANDS.map;
  /** @type {(colour: string, from: number, to: number, y: number, height: number) => void} */
  const bar = (colour, from, to, y, height) => {
    const scale = (viewport.right - LEFT) / viewport.limit;
    context.fillStyle = colour;
    context.fillRect(LEFT + from * scale, y, Math.max(2, (to - from) * scale), height);
  };
  drawText(context, 'Whole run', 10, (top + bottom) / 2, { colour: COLOURS.text, bold: true });
  bar('#eef1f5', 0, viewport.limit, top, bottom - top);
  bar('#bccdf5', viewport.from, viewport.to, top, bottom - top);
  for (const { from, to } of run.data.partitions) bar(COLOURS.partition, from, to, top, 3);
  if (run.data.messages.rows.length > 0) bar(COLOURS.accent, ...run.data.messages.span, bottom - 3, 3);
  if (run.violation) bar(COLOURS.danger, run.violation.at, run.violation.at, top, bottom - top);
}

/** @param {Scene} scene */
function drawAxis({ context, viewport }) {
  const least = (viewport.span * 100) / Math.max(100, viewport.right - LEFT);
  const power = 10 ** Math.floor(Math.log10(least));
  const step = Math.max(1, power * ([1, 2, 5].find((it) => it * power >= least) ?? 10));
  for (let at = Math.ceil(viewport.from / step) * step; at <= viewport.to; at += step) {
    const x = Math.round(viewport.x(at)) + 0.5;
    drawLine(context, COLOURS.grid, [x, BANDS.axis.bottom - 3, x, BANDS.faults.bottom]);
    const align = x > viewport.right - 30 ? 'right' : 'center';
    drawText(context, formatTime(at, step), x, BANDS.axis.top + 9, { align });
  }
}

/**
 * Plots latencies on a logarithmic scale, each at the time when the wait ended.
 *
 * @param {Scene} scene
 */
function drawLatency(scene) {
  const { context, viewport, run, hidden } = scene;
  const { top, bottom } = BANDS.latency;
  drawText(context, 'Latency', 10, top + 8, { colour: COLOURS.text, bold: true });
  const samples = run.samples.filter((it) => !hidden.has(it.kind));
  if (samples.length === 0) {
    const text = run.samples.length === 0 ? 'No block became final.' : 'All series are hidden.';
    drawText(context, text, LEFT + 8, (top + bottom) / 2);
    return;
  }
  const powers = samples.map((it) => Math.log10(Math.max(1, it.latency ?? 1)));
  const low = Math.floor(Math.min(...powers));
  const high = Math.max(low + 1, Math.ceil(Math.max(...powers)));
  /** @param {number} power */
  const y = (power) => bottom - 5 - ((power - low) / (high - low)) * (bottom - top - 10);
  for (let power = low; power <= high; power++) {
    drawLine(context, COLOURS.grid, [LEFT, y(power), viewport.right, y(power)]);
    const label = power < 6 ? formatDuration(10 ** power) : `${formatCount(10 ** (power - 6))} s`;
    drawText(context, label, LEFT - 6, y(power), { align: 'right' });
  }
  clipped(scene, BANDS.latency, () =>
    samples.forEach((item, index) => {
      if (item.at < viewport.from || item.at > viewport.to) return;
      const [x, height] = [viewport.x(item.at), y(powers[index] ?? low)];
      drawShape(context, kindOf(item.kind), x, height, samples.length > 1500 ? 1.6 : 2.6);
      addTarget(scene, item, x, height);
    }),
  );
}

/**
 * Plots the frames per second, and in red those that were dropped or held back.
 *
 * @param {Scene} scene
 */
function drawTraffic(scene) {
  const { context, viewport, run } = scene;
  const { top, bottom } = BANDS.traffic;
  const { interval, columns } = run.data.overview;
  const group = Math.ceil((3 * viewport.span) / interval / Math.max(1, viewport.right - LEFT));
  const bars = [];
  const first = Math.floor(run.columnAt(viewport.from) / group) * group;
  for (let index = first; index <= run.columnAt(viewport.to); index += group) {
    const [, sent = 0, undelivered = 0] = columns[Math.min(index + group, columns.length) - 1] ?? [];
    const [, sentBefore = 0, undeliveredBefore = 0] = columns[index - 1] ?? [];
    bars.push({ index, sent: sent - sentBefore, undelivered: undelivered - undeliveredBefore });
  }
  const peak = Math.max(0, ...bars.map((it) => it.sent));
  drawText(context, 'Frames', 10, top + 8, { colour: COLOURS.text, bold: true });
  drawText(context, `peak ${formatCount(Math.round((peak * 1e6) / (group * interval)))}/s`, 10, top + 22);
  for (const { index, sent, undelivered } of bars) {
    for (const [colour, frames] of /** @type {const} */ ([
      ['#a8b1bd', sent],
      [COLOURS.danger, undelivered],
    ])) {
      if (frames === 0) continue;
      const height = clamp((frames / peak) * (bottom - top), 1, bottom - top);
      context.fillStyle = colour;
      const to = Math.min((index + group) * interval, run.data.end);
      fillSpan(scene, index * interval, to, bottom - height, height);
    }
  }
  drawLine(context, COLOURS.grid, [LEFT, bottom + 0.5, viewport.right, bottom + 0.5]);
}

/** @param {Scene} scene */
function drawFaults(scene) {
  const { context, viewport, run, items } = scene;
  const { top, bottom } = BANDS.faults;
  const middle = (top + bottom) / 2;
  drawText(context, 'Faults', 10, middle, { colour: COLOURS.text, bold: true });
  clipped(scene, { top: top - 3, bottom: bottom + 3 }, () => {
    context.fillStyle = stripes(context);
    for (const { from, to } of run.data.partitions) fillSpan(scene, from, to, top + 3, bottom - top - 6);
    for (const item of items) {
      if (item.kind !== 'fault' || item.at < viewport.from || item.at > viewport.to) continue;
      drawShape(context, kindOf('fault'), viewport.x(item.at), middle, 4.5);
      addTarget(scene, item, viewport.x(item.at), middle);
    }
  });
}
