// @ts-check
/**
 * Keeps the screen on. The Screen Wake Lock API needs a secure context, so over plain HTTP a video of one
 * pixel plays instead. It shows a canvas's stream, because Chrome ignores a small video from a file, and
 * Firefox one without sound.
 *
 * @module
 */

import { h } from './dom.js';

const FRAME_MS = 1000;

export class Awake {
  #isWanted = false;
  /** @type {Promise<WakeLockSentinel | null> | null} */
  #lock = null;
  /** @type {ReturnType<typeof startVideo> | null} */
  #video = null;

  constructor() {
    // Hiding the page ends the lock and the video, and Safari starts either only from a gesture.
    for (const name of ['visibilitychange', 'click', 'keydown']) document.addEventListener(name, () => this.#update());
  }

  /** @param {boolean} isWanted */
  set(isWanted) {
    if (isWanted === this.#isWanted) return;
    this.#isWanted = isWanted;
    this.#update();
  }

  #update() {
    if (!this.#isWanted || document.hidden) {
      void this.#lock?.then((lock) => lock?.release());
      this.#video?.stop();
      [this.#lock, this.#video] = [null, null];
    } else if (navigator.wakeLock) this.#lock ??= this.#request();
    else (this.#video ??= startVideo()).play();
  }

  #request() {
    const forget = () => {
      if (this.#lock === request) this.#lock = null;
      return null;
    };
    /** @type {Promise<WakeLockSentinel | null>} */
    const request = navigator.wakeLock.request('screen').then((lock) => {
      lock.addEventListener('release', forget);
      return lock;
    }, forget);
    return request;
  }
}

function startVideo() {
  const canvas = h('canvas', { width: 2, height: 2 });
  const paint = () => canvas.getContext('2d')?.fillRect(0, 0, 2, 2);
  paint();
  const stream = canvas.captureStream();
  const timer = setInterval(paint, FRAME_MS);
  const audio = ambientAudio();
  for (const track of audio?.createMediaStreamDestination().stream.getTracks() ?? []) stream.addTrack(track);
  const video = h('video', { id: 'awake', playsinline: true, disableremoteplayback: true, 'aria-hidden': 'true' });
  Object.assign(video, { muted: !audio, srcObject: stream });
  document.body.append(video);
  return {
    /** The next gesture retries after a refusal. */
    play() {
      audio?.resume().catch(() => {});
      if (video.paused) video.play().catch(() => {});
    },
    stop() {
      clearInterval(timer);
      for (const track of stream.getTracks()) track.stop();
      audio?.close().catch(() => {});
      video.remove();
    },
  };
}

/**
 * WebKit stays awake only for a video with an unmuted audio track (`HTMLMediaElement::shouldDisableSleep`).
 * That would stop the player's music, unless the page's audio session is ambient.
 */
function ambientAudio() {
  const { audioSession } = /** @type {{audioSession?: {type: string}}} */ (navigator);
  if (!audioSession) return null;
  audioSession.type = 'ambient';
  return new AudioContext();
}
