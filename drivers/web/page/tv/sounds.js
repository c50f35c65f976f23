// @ts-check
/**
 * The stage's sounds, in the notation of `ui/sound.js`. Most are named after the kind of their announcement.
 *
 * @module
 */

/** Returns the frequency of a note, in semitones above middle C. @param {number} note */
const hertz = (note) => 261.63 * 2 ** (note / 12);

/** Plays notes in turn, and holds the last. @param {number[]} notes @param {number} step In seconds. @param {number} volume */
const tune = (notes, step, volume) =>
  notes.map((note, index) => [index * step, hertz(note), volume, index === notes.length - 1 ? 1.1 : 2.5 * step]);

/** @param {number} start @param {number[]} notes @param {number} volume */
const chord = (start, notes, volume) => notes.map((note) => [start, hertz(note), volume, 1.3]);

/** Evenly spaced clacks that get louder. @param {number} count @param {number} step @param {number} frequency */
const drumRoll = (count, step, frequency) =>
  Array.from({ length: count }, (_, index) => [index * step, frequency, 0.4 + index / count]);

/** @type {import('../ui/sound.js').Effects} */
export const SOUNDS = {
  chip: { clacks: drumRoll(2, 0.045, 4200) },
  tick: { tones: [[0, 1320, 0.08, 0.08]] },
  // The clacks follow the bounces in `cubes.js`.
  dice: {
    clacks: [
      [0.22, 1300, 1],
      [0.25, 1700, 0.9],
      [0.48, 800, 1.3],
      [0.52, 950, 1.2],
      [0.8, 2100, 0.6],
      [0.84, 1500, 0.5],
      [0.92, 2300, 0.3],
      [0.97, 1900, 0.2],
    ],
  },
  point: { tones: tune([7, 14], 0.12, 0.14) },
  pass: { tones: tune([12, 16, 19, 24], 0.08, 0.16) },
  dont: { tones: tune([3, 0, -5], 0.14, 0.2) },
  bet: { clacks: drumRoll(14, 0.04, 400), tones: chord(0.58, [-12, -5, 0, 6], 0.05), wave: 'sawtooth' },
  big_win: { tones: tune([12, 16, 19, 24, 19, 24, 28], 0.07, 0.16), clacks: drumRoll(12, 0.07, 4400) },
  big_loss: { tones: tune([-2, -5, -11], 0.2, 0.07), wave: 'sawtooth' },
  bust: { tones: tune([-5, -6, -7, -8], 0.3, 0.09), wave: 'sawtooth' },
  lead: { tones: [...tune([7, 7, 7], 0.11, 0.05), ...chord(0.33, [12, 16, 19], 0.04)], wave: 'square' },
  missed: { tones: tune([-10, -10], 0.16, 0.04), wave: 'square' },
  round: { tones: tune([19, 19, 24], 0.2, 0.16), wave: 'sine' },
  last: { clacks: drumRoll(20, 0.045, 250), tones: chord(0.9, [-17, -10, -5, -2], 0.06), wave: 'sawtooth' },
  place: { clacks: drumRoll(5, 0.04, 300), tones: chord(0.2, [0, 7, 12], 0.1) },
  winner: {
    tones: [...tune([7, 12, 16, 19, 16], 0.14, 0.05), ...chord(0.72, [0, 12, 16, 19, 24], 0.035)],
    wave: 'sawtooth',
  },
  over: { tones: [...tune([0, 4, 7], 0.13, 0.14), ...chord(0.4, [0, 7, 12, 16], 0.1)] },
};
