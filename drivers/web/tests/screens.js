// @ts-check
/**
 * Opens the page on the fixture node, and checks its layout.
 *
 * @module
 */

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { launch } from './browser.js';
import { PATIENCE, atTable, singleTap } from './people.js';
import { serve } from './serve.js';

/** @typedef {import('playwright-core').Page} Page */
/** @typedef {import('./scenes.js').Answers} Answers */

/** The sizes at which the table must fit one screen. Those narrower than 1,000 px have touch. */
export const SIZES = {
  small: { width: 360, height: 640 },
  phone: { width: 390, height: 844 },
  sideways: { width: 844, height: 390 },
  laptop: { width: 1280, height: 720 },
  desktop: { width: 1440, height: 900 },
};

const AXE = createRequire(import.meta.url).resolve('axe-core/axe.min.js');

export class Screens {
  /** @param {import('playwright-core').Browser} browser @param {{origin: string, close: () => void}} server */
  constructor(browser, server) {
    this.browser = browser;
    this.server = server;
  }

  static async start() {
    return new Screens(await launch(), await serve());
  }

  /**
   * Runs a check on a new page, and fails if the page reports an error.
   *
   * @param {Answers} answers
   * @param {{size: {width: number, height: number}, text?: number, motion?: boolean, isNew?: boolean, hash?: string,
   *   prepare?: (page: Page) => Promise<unknown>}} options `isNew` is a player who has not had the guide.
   * @param {(page: Page) => Promise<void>} check
   */
  async open(answers, { size, text = 1, motion = false, isNew = false, hash = '', prepare }, check) {
    const context = await this.browser.newContext({
      viewport: size,
      hasTouch: size.width < 1000,
      reducedMotion: motion ? 'no-preference' : 'reduce',
    });
    try {
      const page = await context.newPage();
      page.setDefaultTimeout(PATIENCE);
      /** @type {string[]} */
      const errors = [];
      page.on('pageerror', (error) => errors.push(error.message));
      page.on(
        'console',
        (message) => message.type() === 'error' && !/status of 404/.test(message.text()) && errors.push(message.text()),
      );
      if (text !== 1)
        await (
          await context.newCDPSession(page)
        ).send('Page.setFontSizes', { fontSizes: { standard: 16 * text, fixed: 13 * text } });
      await page.addInitScript(
        ({ answers, isNew }) => {
          Object.assign(window, { answers });
          if (!isNew) localStorage.setItem('bitcraps.guided', 'true');
        },
        { answers, isNew },
      );
      await prepare?.(page);
      await page.goto(`${this.server.origin}/page/#table=1${hash}`);
      await atTable(page).catch((error) => assert.fail(errors[0] ?? error));
      await check(page);
      assert.deepEqual(errors, []);
    } finally {
      await context.close();
    }
  }

  async close() {
    await this.browser.close();
    this.server.close();
  }
}

/** Waits for the frame in which the page draws what it knows. @param {Page} page */
export const drawn = (page) =>
  page.evaluate(() => new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve))));

/** Saves a picture if `BITCRAPS_SHOTS` names a folder. @param {Page} page @param {string} name */
export const shoot = (page, name) =>
  process.env.BITCRAPS_SHOTS &&
  page.screenshot({ path: join(process.env.BITCRAPS_SHOTS, `${name}-${page.viewportSize()?.width}.png`) });

/** Gives the node new answers. @param {Page} page @param {Answers} answers */
export async function show(page, answers) {
  await page.evaluate((answers) => /** @type {any} */ (window).node.set(answers), answers);
  await drawn(page);
}

/** Returns and forgets the operations sent, such as `bet place:8 6`. @param {Page} page @returns {Promise<string[]>} */
export const sent = (page) =>
  page.evaluate(() =>
    /** @type {any} */ (window).node.sent
      .splice(0)
      .map((/** @type {any} */ { type, bet, amount, on }) =>
        [type, bet, amount, on].filter((part) => part !== undefined).join(' '),
      ),
  );

/** The centre of an element. @param {Page} page @param {string} selector */
export const centre = (page, selector) =>
  page.evaluate((selector) => {
    const element = document.querySelector(selector);
    if (!element) throw new Error(`the page has no ${selector}`);
    if (element.closest('#board, dialog')) element.scrollIntoView({ block: 'nearest' });
    const { x, y, width, height } = element.getBoundingClientRect();
    return /** @type {[number, number]} */ ([x + width / 2, y + height / 2]);
  }, selector);

/** Taps a position with a finger, or moves the mouse there and clicks. Nothing is scrolled into view. @param {Page} page @param {string} selector */
export async function touch(page, selector) {
  if (selector === '#go') await page.locator('#go:is(:not([data-action]), [aria-disabled="false"])').waitFor();
  if (selector === '#more') await page.locator('#boards').waitFor({ state: 'attached' });
  const point = await centre(page, selector);
  if ((page.viewportSize()?.width ?? 0) < 1000) await singleTap(page, point, () => page.touchscreen.tap(...point));
  else {
    await page.mouse.move(...point, { steps: 4 });
    await page.mouse.click(...point);
  }
  await drawn(page);
}

/** Finds scrolling, small targets, overlaps and clipped text, and measures everything that must not move. @param {Page} page */
export const measure = (page) =>
  page.evaluate(() => {
    const { scrollWidth, scrollHeight } = document.documentElement;
    const faults =
      scrollWidth > innerWidth || scrollHeight > innerHeight
        ? [`the page scrolls: ${scrollWidth}x${scrollHeight}`]
        : [];
    const nameOf = (/** @type {Element} */ element) =>
      element.id ||
      element.getAttribute('data-bet')?.replace(/^odds:\w+:/, 'shelf:') ||
      element.getAttribute('aria-label') ||
      element.className;
    const boxesOf = (/** @type {string} */ selector, visibilityProperty = true) =>
      [...document.querySelectorAll(selector)]
        .filter((element) => element.checkVisibility({ visibilityProperty }))
        .map((element) => ({ element, name: nameOf(element), box: element.getBoundingClientRect() }));
    const targets = boxesOf(':is(#top, #play) :is(button, input):not(#board *)');
    const essentials = boxesOf('#dice, #timer, #purse, #called, #history, #preview, .puck');
    for (const id of ['dice', 'timer', 'purse'])
      if (!essentials.some(({ name }) => name === id)) faults.push(`no ${id}`);
    if (!essentials.some(({ element }) => element.matches('.puck'))) faults.push('no puck');
    for (const { name, box } of [...targets, ...boxesOf('#board button')])
      if (box.width < 43.9 || box.height < 43.9) faults.push(`${name} is ${box.width}x${box.height}`);
    const all = [...targets, ...essentials];
    for (const { name, box } of all)
      if (box.left < 0 || box.top < 0 || box.right > innerWidth || box.bottom > innerHeight)
        faults.push(`${name} is off screen`);
    // The puck lies on a spot, and neighbouring spots share a border of up to 2 px.
    all
      .filter(({ element }) => !element.matches('.puck'))
      .forEach((a, index, others) => {
        for (const b of others.slice(index + 1)) {
          const across = Math.min(a.box.right, b.box.right) - Math.max(a.box.left, b.box.left);
          const down = Math.min(a.box.bottom, b.box.bottom) - Math.max(a.box.top, b.box.top);
          if (across > 2.5 && down > 2.5) faults.push(`${a.name} overlaps ${b.name}`);
        }
      });
    for (const { element, name } of boxesOf('#waits, #guide, #words, #go b, #history, #preview, #preview ol, .tag')) {
      if (element.scrollHeight > element.clientHeight + 2 || element.scrollWidth > element.clientWidth + 1)
        faults.push(`${name} clips "${element.textContent.slice(0, 100)}"`);
    }
    const overlap = (/** @type {DOMRect} */ a, /** @type {DOMRect} */ b) =>
      Math.min(a.right, b.right) - Math.max(a.left, b.left) > 2 &&
      Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top) > 2;
    const isInside = (/** @type {DOMRect} */ a, /** @type {DOMRect} */ b) =>
      a.left > b.left - 1 && a.right < b.right + 1 && a.top > b.top - 1 && a.bottom < b.bottom + 1;
    for (const { element, box } of boxesOf('#net > :first-child')) {
      if (box.right > (element.parentElement?.getBoundingClientRect().right ?? 0) + 1)
        faults.push(`net clips "${element.textContent}"`);
    }
    /** The boxes of the visible letters in an element, without the space above and below them. */
    const lettersOf = (/** @type {Element} */ element) =>
      [...element.querySelectorAll('*')]
        .filter((part) => !part.closest('.puck') && part.checkVisibility({ visibilityProperty: true }))
        .flatMap((part) => [...part.childNodes].filter((node) => node instanceof Text))
        .flatMap((node) => {
          const range = new Range();
          range.selectNode(node);
          return [...range.getClientRects()].map(
            ({ x, y, width, height }) => new DOMRect(x, y + height * 0.2, width, height * 0.6),
          );
        });
    // Print, chips and the puck stay inside their spot or number box, and off each other's print.
    for (const { element, box } of boxesOf('#layout > .spot, .box, #centre .spot')) {
      const name = `${nameOf(element)} ${element.getAttribute('data-number') ?? ''}`;
      const print = [...element.querySelectorAll('.print')].flatMap(lettersOf);
      const pieces = [...element.querySelectorAll('.chip, .tag, .puck')].map((piece) => piece.getBoundingClientRect());
      const frame = new DOMRect(box.x - 1, box.y - 1, box.width + 1, box.height + 1);
      if (![...print, ...pieces].every((part) => isInside(part, frame)))
        faults.push(`something crosses the border of ${name}`);
      const results = [...element.querySelectorAll('.gain:not(:empty)')].map((gain) => gain.getBoundingClientRect());
      if ([...pieces, ...results].some((piece) => print.some((letters) => overlap(piece, letters))))
        faults.push(`a piece covers the print of ${name}`);
    }
    for (const { element, box } of boxesOf('.seat .gain')) {
      const name = element.closest('.seat')?.querySelector('bdi');
      if (name && overlap(box, name.getBoundingClientRect())) faults.push(`a result covers ${name.textContent}`);
    }
    for (const puck of essentials.filter(({ element }) => element.matches('.puck'))) {
      if (boxesOf('#notice, #toast, #preview, .pile .chip, .tag').some(({ box }) => overlap(box, puck.box)))
        faults.push('the puck overlaps something');
    }
    // A tool that does not apply keeps its place too.
    const fixed = boxesOf('.spot, #dock > *, #dice, #timer, #notice, #rail, #menu, #chat', false);
    return {
      faults,
      places: Object.fromEntries(
        fixed.map(({ name, box }) => [name, [box.x, box.y, box.width, box.height].map(Math.round).join()]),
      ),
    };
  });

/** Fails on any violation that axe finds, and on duplicate ids. @param {Page} page @param {string} [part] A selector of what to check. */
export async function audit(page, part) {
  // The content policy forbids foreign scripts, but not those of the test.
  if (await page.evaluate(() => !('axe' in window))) await page.evaluate(await readFile(AXE, 'utf8'));
  const found = await page.evaluate(async (part) => {
    const runOnly = ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa', 'best-practice'];
    const { violations } = await /** @type {any} */ (window).axe.run(part ?? document, {
      runOnly,
      resultTypes: ['violations'],
    });
    const ids = [...document.querySelectorAll('[id]')].map(({ id }) => id);
    return [
      ...violations.map(
        (/** @type {any} */ one) =>
          `${one.id}: ${one.nodes
            .slice(0, 3)
            .map((/** @type {any} */ node) => node.html.slice(0, 120))
            .join(' | ')}`,
      ),
      ...ids.filter((id, index) => ids.indexOf(id) !== index).map((id) => `duplicate id ${id}`),
    ];
  }, part);
  assert.deepEqual(found, []);
}
