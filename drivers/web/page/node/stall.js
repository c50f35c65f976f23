// @ts-check
/**
 * Detects a network that finalizes no blocks, and says whom it waits for. It causes no traffic.
 *
 * @module
 */

import { listNames, say } from '../text/format.js';
import { words } from '../text/table.js';

/** @typedef {import('../../types.js').Person} Person */

/** The time without a block that counts as a stall: two idle block intervals plus a margin. */
export const STALL_MS = 25_000;
/** The time without a block after which the validators may be gone for good. */
export const LONG_STALL_MS = 300_000;

export class StallDetector {
  isStalled = false;
  isLong = false;
  #progress = '';
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /**
   * @param {EventTarget & {condition: {online: boolean, height: number}}} node
   * @param {() => void} changed Called when `isStalled` or `isLong` has changed.
   */
  constructor(node, changed) {
    const set = (/** @type {boolean} */ isStalled, isLong = false) => {
      if (isStalled === this.isStalled && isLong === this.isLong) return;
      this.isStalled = isStalled;
      this.isLong = isLong;
      changed();
    };
    const stall = () => {
      this.#timer = setTimeout(() => set(true, true), LONG_STALL_MS - STALL_MS);
      set(true);
    };
    const look = () => {
      // Without a connection, the page cannot tell.
      const { online, height } = node.condition;
      const progress = online ? String(height) : '';
      if (progress === this.#progress) return;
      this.#progress = progress;
      clearTimeout(this.#timer);
      if (online) this.#timer = setTimeout(stall, STALL_MS);
      set(false);
    };
    node.addEventListener('change', look);
    node.addEventListener('event', look);
  }
}

/**
 * Describes a stall. Absence has no proof, so every validator that the page is not connected to may be
 * missing.
 *
 * @param {Person[]} all The validators.
 * @param {string[]} connected The keys of the nodes that the page is connected to.
 * @param {number} quorum
 * @param {boolean} [isLong] Whether to add the way out.
 * @returns {import('../../types.js').Stall}
 */
export function stallOf(all, connected, quorum, isLong = false) {
  const others = all.filter(({ key }) => !connected.includes(key));
  const validators = others.length ? others : all;
  const missing = Math.max(1, Math.min(validators.length, all.length - quorum + 1));
  const { stall } = words;
  const sentence = missing === 1 ? stall.one : missing === validators.length ? stall.all : stall.some;
  const names = listNames(validators, missing === 1 ? 'disjunction' : 'conjunction');
  const text = validators.length ? say(sentence, { names, n: missing }) : stall.unknown;
  return { validators, missing, text: isLong ? `${text} ${stall.ifLost}` : text };
}
