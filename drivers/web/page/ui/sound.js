// @ts-check
/**
 * Synthesised sound and vibration. Browsers allow both only after a touch or a key press.
 *
 * @module
 */

import { isSet, remember } from './preferences.js';

/**
 * A `clack` is a burst of filtered noise and a `tone` a decaying note: [start in seconds, Hz, volume].
 *
 * @type {Record<'chip' | 'dice' | 'win' | 'lose' | 'turn', {clacks?: number[][], tones?: number[][], buzz: number[]}>}
 */
const EFFECTS = {
  chip: {
    clacks: [
      [0, 3800, 0.7],
      [0.045, 4600, 0.35],
    ],
    buzz: [8],
  },
  dice: {
    clacks: [
      [0, 2400, 0.5],
      [0.05, 2900, 0.4],
      [0.17, 1300, 1],
      [0.21, 1700, 0.8],
      [0.33, 2100, 0.6],
      [0.39, 1500, 0.5],
      [0.47, 2300, 0.3],
      [0.52, 1900, 0.2],
    ],
    buzz: [15, 140, 25, 110, 12],
  },
  win: {
    tones: [
      [0, 523, 0.16],
      [0.09, 659, 0.16],
      [0.18, 784, 0.16],
      [0.27, 1047, 0.2],
    ],
    clacks: [
      [0.45, 4200, 0.4],
      [0.52, 3800, 0.4],
      [0.58, 4600, 0.3],
    ],
    buzz: [40, 50, 40, 50, 110],
  },
  lose: {
    tones: [
      [0, 247, 0.16],
      [0.18, 185, 0.16],
    ],
    buzz: [160],
  },
  turn: {
    tones: [
      [0.6, 880, 0.1],
      [0.72, 1175, 0.1],
    ],
    buzz: [30],
  },
};

/** Fires `change` when it is muted or unmuted. */
export class Sound extends EventTarget {
  isMuted = isSet('muted');
  #wasTouched = false;
  /** @type {AudioContext | null} */
  #context = null;
  /** @type {AudioBuffer | null} */
  #noise = null;

  constructor() {
    super();
    for (const name of ['click', 'keydown']) addEventListener(name, () => this.#unlock(), { capture: true });
  }

  toggle() {
    this.isMuted = !this.isMuted;
    remember('muted', this.isMuted);
    this.#unlock();
    this.play('chip');
    this.dispatchEvent(new Event('change'));
  }

  #unlock() {
    this.#wasTouched = true;
    if (this.isMuted || !globalThis.AudioContext) return;
    this.#context ??= new AudioContext();
    if (this.#context.state !== 'running') this.#context.resume().catch(() => {});
  }

  /** @param {keyof typeof EFFECTS} name */
  play(name) {
    if (this.isMuted || !this.#wasTouched || document.hidden) return;
    const { clacks = [], tones = [], buzz } = EFFECTS[name];
    navigator.vibrate?.(buzz);
    const context = this.#context;
    // A suspended context would play everything at once when it resumes.
    if (context?.state !== 'running') return;
    for (const [start = 0, frequency, volume = 0] of clacks) {
      const source = new AudioBufferSourceNode(context, { buffer: (this.#noise ??= noise(context)) });
      decay(
        source,
        source.connect(new BiquadFilterNode(context, { type: 'bandpass', frequency, Q: 4 })),
        start,
        volume * 2,
        0.05,
      );
    }
    for (const [start = 0, frequency, volume = 0] of tones) {
      const source = new OscillatorNode(context, { type: 'triangle', frequency });
      decay(source, source, start, volume, 0.45);
    }
  }
}

/** @param {AudioContext} context */
function noise({ sampleRate }) {
  const buffer = new AudioBuffer({ length: Math.ceil(sampleRate / 10), sampleRate });
  buffer.copyToChannel(
    Float32Array.from({ length: buffer.length }, () => Math.random() * 2 - 1),
    0,
  );
  return buffer;
}

/** Plays a source with a falling volume. @param {AudioScheduledSourceNode} source @param {AudioNode} output @param {number} start @param {number} volume @param {number} seconds */
function decay(source, output, start, volume, seconds) {
  const { context } = source;
  const at = context.currentTime + start;
  const envelope = new GainNode(context);
  envelope.gain.setValueAtTime(volume, at).exponentialRampToValueAtTime(0.001, at + seconds);
  output.connect(envelope).connect(context.destination);
  source.start(at);
  source.stop(at + seconds);
}
