// @ts-check
/**
 * Keeps the screen on. The Screen Wake Lock API needs a secure context, so over plain HTTP a video of one
 * pixel plays instead. It shows a canvas's stream, because Chrome ignores a small video from a file, and
 * Firefox one without sound.
 *
 * WebKit plays an unmuted video only once that element has been played during a gesture
 * (`MediaElementSession::playbackStateChangePermitted`). So the first tap unlocks one element, even before it is needed,
 * and that element is then only paused and resumed.
 *
 * @module
 */

import { h } from './dom.js';

const FRAME_MS = 1000;

export class Awake {
  #isWanted = false;
  #isUnlocked = false;
  #askForTap;
  /** @type {Promise<WakeLockSentinel | null> | null} */
  #lock = null;
  /** @type {ReturnType<typeof createVideo> | null} */
  #video = null;

  /** @param {(isNeeded: boolean) => void} [askForTap] Told when only a tap can keep the screen on, and when that ends. */
  constructor(askForTap = () => {}) {
    this.#askForTap = askForTap;
    document.addEventListener('visibilitychange', () => this.#update(false));
    // iOS sends no click for a tap beside the controls.
    for (const name of ['click', 'touchend', 'keydown']) document.addEventListener(name, () => this.#onGesture(name));
  }

  /** @param {boolean} isWanted */
  set(isWanted) {
    if (isWanted === this.#isWanted) return;
    this.#isWanted = isWanted;
    this.#update(false);
  }

  get #isDue() {
    return this.#isWanted && !document.hidden;
  }

  /** @param {string} name */
  #onGesture(name) {
    if (!this.#isUnlocked) this.#start(true);
    // The end of a swipe and some keys do not count as gestures.
    this.#isUnlocked ||= name === 'click';
    this.#update(true);
  }

  /** @param {boolean} isGesture */
  #update(isGesture) {
    this.#askForTap(false);
    if (this.#isDue) return this.#start(isGesture);
    void this.#lock?.then((lock) => lock?.release());
    this.#lock = null;
    this.#video?.pause();
  }

  /** @param {boolean} isGesture If the browser refuses even then, another tap would not help. */
  #start(isGesture) {
    if (navigator.wakeLock) {
      // Only Safari refuses a lock for lack of a gesture.
      this.#lock ??= this.#request(!isGesture && navigator.vendor.startsWith('Apple'));
      return;
    }
    this.#video ??= createVideo(() => this.#onStopped());
    this.#video.play().catch(() => isGesture || this.#onStopped());
  }

  #onStopped() {
    if (this.#isDue && !this.#lock && !this.#video?.isPlaying()) this.#askForTap(true);
  }

  /** @param {boolean} wouldTapHelp */
  #request(wouldTapHelp) {
    const forget = () => {
      if (this.#lock === request) this.#lock = null;
    };
    /** @type {Promise<WakeLockSentinel | null>} */
    const request = navigator.wakeLock.request('screen').then(
      (lock) => {
        lock.addEventListener('release', forget);
        return lock;
      },
      () => {
        forget();
        if (wouldTapHelp) this.#onStopped();
        return null;
      },
    );
    return request;
  }
}

/** @param {() => void} onPause Also runs if the system pauses the video, as for a call. */
function createVideo(onPause) {
  const canvas = h('canvas', { width: 2, height: 2 });
  const paint = () => canvas.getContext('2d')?.fillRect(0, 0, 2, 2);
  paint();
  const stream = canvas.captureStream();
  const audio = ambientAudio();
  for (const track of audio?.createMediaStreamDestination().stream.getTracks() ?? []) stream.addTrack(track);
  const video = h('video', { id: 'awake', playsinline: true, disableremoteplayback: true, 'aria-hidden': 'true' });
  Object.assign(video, { muted: !audio, srcObject: stream });
  video.addEventListener('pause', onPause);
  document.body.append(video);
  /** @type {ReturnType<typeof setInterval> | undefined} */
  let timer;
  return {
    isPlaying: () => !video.paused,
    play() {
      timer ??= setInterval(paint, FRAME_MS);
      audio?.resume().catch(() => {});
      return video.play();
    },
    pause() {
      clearInterval(timer);
      timer = undefined;
      audio?.suspend().catch(() => {});
      video.pause();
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
