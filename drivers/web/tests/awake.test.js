// @ts-check
/** The screen stays on under WebKit's rule that each unmuted video needs a gesture for its first play. */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { scene } from './scenes.js';
import { SIZES, Screens, show } from './screens.js';

/** @typedef {import('playwright-core').Page} Page */

/** @type {Screens} */
let screens;
before(async () => void (screens = await Screens.start()));
after(() => screens?.close());

/** Imitates Safari over plain HTTP. @param {Page} page */
const prepare = (page) =>
  page.addInitScript(() => {
    Reflect.deleteProperty(Navigator.prototype, 'wakeLock');
    Object.defineProperty(navigator, 'audioSession', { value: { type: 'auto' } });
    const [{ play }, unlocked] = [HTMLMediaElement.prototype, new WeakSet()];
    HTMLMediaElement.prototype.play = function () {
      if (['click', 'touchend'].includes(window.event?.type ?? '')) unlocked.add(this);
      return unlocked.has(this) ? play.call(this) : Promise.reject(new DOMException('', 'NotAllowedError'));
    };
  });

/** Waits until the page's only video plays, or has stopped. @param {Page} page @param {boolean} isPlaying */
const plays = (page, isPlaying) =>
  page.waitForFunction((isPlaying) => {
    const [video, other] = document.querySelectorAll('video');
    return !other && video?.paused === !isPlaying && !video.muted;
  }, isPlaying);

/** @param {Page} page @param {boolean} value */
const setHidden = (page, value) =>
  page.evaluate((value) => {
    Object.defineProperty(document, 'hidden', { value, configurable: true });
    document.dispatchEvent(new Event('visibilitychange'));
  }, value);

const request = (/** @type {Page} */ page) => page.locator('#bar', { hasText: 'Tap to keep the screen on.' });

test('a tap before the seat is enough, also after a return to the page', () =>
  screens.open(scene('point', { isWatching: true }), { size: SIZES.small, prepare }, async (page) => {
    // The module may still be loading.
    while (!(await page.locator('video').count())) await page.locator('#where').tap();
    await plays(page, false);
    await show(page, scene('point'));
    await plays(page, true);
    await setHidden(page, true);
    await plays(page, false);
    await setHidden(page, false);
    await plays(page, true);
    assert.equal(await request(page).count(), 0);
  }));

test('a seated page asks for a tap if it has had none, or the system has paused its video', () =>
  screens.open(scene('point'), { size: SIZES.small, prepare }, async (page) => {
    for (let time = 0; time < 2; time += 1) {
      await request(page).waitFor();
      await page.locator('#where').tap();
      await plays(page, true);
      await request(page).waitFor({ state: 'detached' });
      await page.evaluate(() => document.querySelector('video')?.pause());
    }
  }));
