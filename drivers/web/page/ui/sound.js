// @ts-check
/**
 * Synthesised sound and vibration. Most browsers allow both only after a touch or a key press.
 *
 * @module
 */

import { isSet, remember } from './preferences.js';

/**
 * A `clack` is a burst of filtered noise and a `tone` a decaying note: [start in seconds, Hz, volume, seconds].
 *
 * @typedef {Record<string, {clacks?: number[][], tones?: number[][], wave?: OscillatorType, buzz?: number[]}>} Effects
 */

/** @type {Effects} */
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

/** Fires `change` when it is muted, unmuted or unblocked. */
export class Sound extends EventTarget {
  isMuted = isSet('muted');
  /** Replaces the usual effects. @type {Effects | null} */
  effects = null;
  #wasTouched = false;
  /** Whether the latest touch has unblocked the sound, and so must not mute it. */
  #wasBlocked = false;
  /** @type {AudioContext | null} */
  #context = null;
  /** @type {AudioBuffer | null} */
  #noise = null;

  constructor() {
    super();
    const onTouch = () => {
      [this.#wasBlocked, this.#wasTouched] = [this.isBlocked, true];
      this.start();
    };
    for (const name of ['click', 'keydown']) addEventListener(name, onTouch, { capture: true });
  }

  /** Whether the browser waits for a touch after `start`. */
  get isBlocked() {
    return !this.isMuted && !this.#wasTouched && this.#context?.state === 'suspended';
  }

  toggle() {
    this.isMuted = !this.isMuted && !this.#wasBlocked;
    remember('muted', this.isMuted);
    this.start();
    this.play('chip');
    this.dispatchEvent(new Event('change'));
  }

  /** Turns the sound on, if the browser allows it. */
  start() {
    if (this.isMuted || !globalThis.AudioContext) return;
    this.#context ??= new AudioContext();
    this.#context.onstatechange = () => this.dispatchEvent(new Event('change'));
    if (this.#context.state !== 'running') this.#context.resume().catch(() => {});
  }

  /** @param {string} name */
  play(name) {
    if (this.isMuted || document.hidden) return;
    const { clacks = [], tones = [], wave = 'triangle', buzz } = (this.effects ?? EFFECTS)[name] ?? {};
    if (buzz && this.#wasTouched) navigator.vibrate?.(buzz);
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
    for (const [start = 0, frequency, volume = 0, seconds = 0.45] of tones) {
      const source = new OscillatorNode(context, { type: wave, frequency });
      decay(source, source, start, volume, seconds);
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
