// @ts-check
/**
 * A seeded random user of one phone page: touches, typing, reloads and lost connections. The seed fixes the sequence
 * of actions, but what they hit also depends on the dice and on timing.
 *
 * @module
 */

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { PATIENCE, singleTap } from './people.js';

/** @typedef {import('playwright-core').Page} Page */
/** @typedef {{point: [number, number], name: string}} Target */

/** The actions in each 100. They are shuffled like cards, so that a short run has every kind. */
const DECK = {
  spot: 26,
  dock: 10,
  go: 5,
  header: 4,
  menu: 7,
  avatar: 2,
  control: 17,
  point: 7,
  type: 6,
  double: 9,
  triple: 2,
  hold: 1,
  rotate: 1,
  reload: 1,
  drop: 1,
  outage: 1,
};
const CONTROLS = 'button, input, textarea, summary, a[href]';
/** What an action aims at, in order of preference. Any control is the last resort. @type {Record<string, string[]>} */
const TARGETS = {
  spot: ['.spot', '.entries button'],
  hold: ['.spot'],
  dock: ['#dock :is(button, label)', '.sheet-close'],
  go: ['#go', '.sheet-close'],
  header: ['#top button'],
  menu: ['#menu', '#menu-more'],
  avatar: ['#rail button'],
};
const FIELDS = 'textarea, input:not([type="radio"], [type="checkbox"], [type="file"], [readonly])';
/** None is a key or a return link, with which the page would play as somebody else. */
const TEXTS = [
  '1',
  '5',
  '30',
  ' 12 ',
  '0',
  '-3',
  '2.5',
  '1e3',
  '99999999999999999999',
  'all',
  'Anna',
  'Maya',
  'Аnna',
  ' ',
  '🎲',
  '\u202eevil',
  '<img src=x onerror=alert(1)>',
  'w'.repeat(600),
];
/** The controls that lead back to the table, in the order in which a player would try them. */
const EXITS = ['.sheet-close', '#loading-again', '#bar button', '#join-go', '#leave-tv', '#more[aria-expanded="true"]'];
/** Signs of a bug in a message. Forms catch exceptions and show them. */
const GARBLED = /\b(undefined|NaN|null)\b|\[object |\{\w+\}|Cannot read|is not a function/;
const MAX_OUTAGE_ACTIONS = 20;
const [TOUCH_MS, HOLD_MS, DOUBLE_TAP_GAP_MS] = [30, 600, 150];
const POLL_MS = 200;

export class Tapper {
  /** The actions so far, with what they hit. @type {string[]} */
  log = [];
  counts = { actions: 0, bets: 0, doubleTaps: 0, texts: 0, reloads: 0, disconnections: 0, waysBack: 0 };
  /** The ids of the sheets that have been open. @type {Set<string>} */
  sheets = new Set();
  #page;
  #session;
  #seed;
  #draws = 0;
  /** @type {string[]} */
  #deck = [];
  /** The page's open WebSockets, with both of their ends. @type {Set<import('playwright-core').WebSocketRoute[]>} */
  #sockets = new Set();
  /** The number of actions until the network returns. */
  #outage = 0;
  /** The final stakes on the felt at the latest look. @type {Record<string, number>} */
  #stakes = {};

  /** @param {Page} page @param {import('playwright-core').CDPSession} session @param {string} seed */
  constructor(page, session, seed) {
    this.#page = page;
    this.#session = session;
    this.#seed = seed;
  }

  /** Takes over a page that has not loaded the game yet. @param {Page} page @param {string} seed */
  static async attach(page, seed) {
    const tapper = new Tapper(page, await page.context().newCDPSession(page), seed);
    await page.routeWebSocket(/./, (socket) => {
      if (tapper.#outage) return void socket.close();
      const ends = [socket, socket.connectToServer()];
      tapper.#sockets.add(ends);
      for (const end of ends) end.onClose(() => void tapper.#close(ends));
    });
    // Opening a table is the one action that is left out: the player would go there, and no longer play at the host's.
    await page.addInitScript(() =>
      addEventListener(
        'submit',
        (event) => {
          if (!(/** @type {Element} */ (event.target).closest('#owned'))) return;
          event.preventDefault();
          event.stopPropagation();
        },
        { capture: true },
      ),
    );
    return tapper;
  }

  /** Makes the next random action. */
  async act() {
    if (!this.#deck.length) this.#deck = Object.entries(DECK).flatMap(([kind, count]) => Array(count).fill(kind));
    const [kind = ''] = this.#deck.splice(Math.floor(this.#random() * this.#deck.length), 1);
    // Every action draws the same amount, so that the page's state cannot change the sequence.
    const [choice, x, y] = [this.#random(), this.#random(), this.#random()];
    this.counts.actions += 1;
    this.log.push(`${this.counts.actions} ${kind}`);
    if (this.#outage === 1) await this.#reconnect();
    else if (this.#outage) this.#outage -= 1;
    await Promise.all([this.#look(), this.#perform(kind, choice, x, y)]);
  }

  /** @param {string} kind @param {number} choice @param {number} x @param {number} y */
  async #perform(kind, choice, x, y) {
    if (kind === 'reload') await this.#reload();
    else if (kind === 'drop') await this.#disconnect(0);
    else if (kind === 'outage') await this.#disconnect(1 + Math.ceil(choice * MAX_OUTAGE_ACTIONS));
    else if (kind === 'rotate') await this.#rotate();
    else if (kind === 'type') await this.#type(choice, x, y);
    else {
      const target = await this.#find(kind === 'point' ? [] : [...(TARGETS[kind] ?? []), CONTROLS], choice, x, y);
      if (target)
        await this.#touch(target, {
          count: { double: 2, triple: 3 }[kind],
          holdMs: kind === 'hold' ? HOLD_MS : undefined,
        });
      if (target && kind === 'double') this.counts.doubleTaps += 1;
    }
  }

  /** Returns to the felt with taps on what is on screen: no keys, no scrolling, and no reload but the page's own. */
  async goBack() {
    await this.#reconnect();
    this.log.push('way back');
    for (const end = Date.now() + PATIENCE; !(await this.#look())?.isAtTable; await sleep(POLL_MS)) {
      assert.ok(Date.now() < end, 'there is no way back to the table');
      // The page can reload itself just as an outage begins. Browsers retry their own error page.
      if (this.#page.url().startsWith('chrome-error:')) await this.#page.reload();
      else await this.tap(...EXITS);
    }
    this.counts.waysBack += 1;
  }

  /** Taps the first of these controls that a finger can reach, if any. @param {string[]} selectors */
  async tap(...selectors) {
    const target = await this.#evaluate(reachable, selectors);
    if (target) await this.#touch(target);
  }

  /** A number from 0 to below 1. */
  #random() {
    return createHash('sha256').update(`${this.#seed} ${this.#draws++}`).digest().readUInt32BE() / 2 ** 32;
  }

  /** Returns `null` if the page reloads meanwhile. @template A, R @param {(argument: A) => R} script @param {A} argument @returns {Promise<R | null>} */
  #evaluate(script, argument) {
    return this.#page
      .evaluate(/** @type {(argument: any) => R} */ (script), argument)
      .catch((error) => (/context was destroyed|navigat/i.test(error.message) ? null : Promise.reject(error)));
  }

  /** @param {string[]} selectors @param {number} choice @param {number} x @param {number} y */
  #find(selectors, choice, x, y) {
    return this.#evaluate(pick, { selectors, choice, x, y });
  }

  /** The events carry their own times, so a slow machine does not stretch a double tap. @param {Target} target */
  async #touch({ point, name }, { count = 1, holdMs = TOUCH_MS } = {}) {
    this.log.push(`${this.log.pop()} > ${name} at ${point.map(Math.round)}`);
    await singleTap(this.#page, point, async () => {
      const start = Date.now() - TOUCH_MS;
      const send = async (/** @type {'touchStart' | 'touchEnd'} */ type, /** @type {number} */ at) => {
        if (at > Date.now()) await sleep(at - Date.now());
        await this.#session.send('Input.dispatchTouchEvent', {
          type,
          touchPoints: type === 'touchStart' ? [{ x: point[0], y: point[1] }] : [],
          timestamp: at / 1000,
        });
      };
      for (let index = 0; index < count; index += 1) {
        const at = start + DOUBLE_TAP_GAP_MS * index;
        if (index) await sleep(Math.max(0, at + TOUCH_MS - Date.now()));
        await Promise.all([send('touchStart', at), send('touchEnd', at + holdMs)]);
      }
    });
  }

  /** Replaces a field's text and presses the keyboard's Enter. Without a field, it first tries another sheet. @param {number} choice @param {number} x @param {number} y */
  async #type(choice, x, y) {
    for (
      let taps = 0;
      !(await this.#evaluate((fields) => document.activeElement?.matches(fields), FIELDS));
      taps += 1
    ) {
      const target = taps < 3 && (await this.#find([FIELDS, '.sheet-close', '#chat, #rail button'], choice, 0.5, y));
      if (!target) return;
      await this.#touch(target);
    }
    const text = TEXTS[Math.floor(x * TEXTS.length)] ?? '';
    this.log.push(`${this.log.pop()} > ${JSON.stringify(text.slice(0, 30))}`);
    await this.#page.keyboard.press('Control+A');
    await this.#page.keyboard.insertText(text);
    await this.#page.keyboard.press('Enter');
    this.counts.texts += 1;
  }

  async #rotate() {
    const { width = 0, height = 0 } = this.#page.viewportSize() ?? {};
    await this.#page.setViewportSize({ width: height, height: width });
  }

  /** The taps go on while the page starts. */
  async #reload() {
    await this.#reconnect();
    // A reload by the page itself can replace this one.
    await this.#page
      .reload()
      .catch((error) => (/ERR_ABORTED|interrupted|not attached/i.test(error.message) ? null : Promise.reject(error)));
    this.counts.reloads += 1;
  }

  /** Closes the page's WebSockets, and turns its network off for a number of actions. @param {number} actions */
  async #disconnect(actions) {
    this.#outage ||= actions;
    if (this.#sockets.size) this.counts.disconnections += 1;
    await Promise.all([...this.#sockets].map((ends) => this.#close(ends)));
    if (actions) await this.#page.context().setOffline(true);
  }

  /** @param {import('playwright-core').WebSocketRoute[]} ends */
  async #close(ends) {
    if (this.#sockets.delete(ends)) await Promise.all(ends.map((end) => end.close()));
  }

  async #reconnect() {
    if (!this.#outage) return;
    this.#outage = 0;
    await this.#page.context().setOffline(false);
  }

  /** Counts what has happened on the page, and checks its messages. */
  async #look() {
    const seen = await this.#evaluate(look, null);
    if (!seen) return null;
    assert.doesNotMatch(seen.text, GARBLED);
    if (seen.sheet) this.sheets.add(seen.sheet);
    if (seen.stakes) {
      this.counts.bets += Object.entries(seen.stakes).filter(
        ([bet, amount]) => amount > (this.#stakes[bet] ?? 0),
      ).length;
      this.#stakes = seen.stakes;
    }
    return seen;
  }
}

/**
 * Runs in the page. Picks a visible element for the first selector that has any, within the top sheet if one is open,
 * and a point in it. Without an element, the point is anywhere on the screen.
 *
 * @param {{selectors: string[], choice: number, x: number, y: number}} draw
 * @returns {Target}
 */
function pick({ selectors, choice, x, y }) {
  const scope = document.elementFromPoint(0, 0)?.closest('dialog') ?? document;
  const visible = (/** @type {string} */ selector) =>
    [...scope.querySelectorAll(selector)].filter((element) => element.checkVisibility({ visibilityProperty: true }));
  const elements = selectors.map(visible).find(({ length }) => length) ?? [];
  const element = elements[Math.floor(choice * elements.length)];
  if (element?.closest('#board, dialog')) element.scrollIntoView({ block: 'nearest' });
  const box = element?.getBoundingClientRect() ?? new DOMRect(0, 0, innerWidth, innerHeight);
  const point = /** @type {[number, number]} */ ([box.x + x * box.width, box.y + y * box.height]);
  const hit = document.elementFromPoint(...point)?.closest('button, label, summary, [id]');
  return {
    point,
    name:
      hit?.getAttribute('data-bet') ??
      `${hit?.id ? `#${hit.id}` : hit?.localName} ${hit?.getAttribute('aria-label') ?? hit?.textContent.trim().slice(0, 24)}`,
  };
}

/** Runs in the page. Finds the first control whose centre is on screen and not covered. @param {string[]} selectors @returns {Target | undefined} */
function reachable(selectors) {
  return selectors.flatMap((name) =>
    [...document.querySelectorAll(name)].flatMap((element) => {
      const { x, y, width, height } = element.getBoundingClientRect();
      const point = /** @type {[number, number]} */ ([x + width / 2, y + height / 2]);
      return element.contains(document.elementFromPoint(...point)) ? [{ point, name }] : [];
    }),
  )[0];
}

/** Runs in the page. */
function look() {
  const isReachable = (/** @type {string} */ selector) => {
    const { x = -1, y = -1, width = 0, height = 0 } = document.querySelector(selector)?.getBoundingClientRect() ?? {};
    return Boolean(document.elementFromPoint(x + width / 2, y + height / 2)?.closest(selector));
  };
  const isDrawn = Boolean(document.querySelector('#play[data-round]'));
  const spots = [...document.querySelectorAll('#felt [data-up]')];
  return {
    isAtTable:
      isDrawn &&
      ['#felt [data-bet="field"]', '#go', '#menu'].every(isReachable) &&
      !document.querySelector('#bar button'),
    sheet: document.elementFromPoint(0, 0)?.closest('dialog')?.id,
    stakes:
      isDrawn &&
      Object.fromEntries(spots.map((spot) => [spot.getAttribute('data-bet'), Number(spot.getAttribute('data-up'))])),
    text: [...document.querySelectorAll('#top, #stage, #banner, #dock, #bar, dialog[open]')]
      .map(({ textContent }) => textContent)
      .join('\n'),
  };
}
