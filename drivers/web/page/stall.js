// @ts-check
/**
 * Detects a network that finalizes no blocks, and says whom it waits for. It causes no traffic.
 *
 * @module
 */

import { listOf, words } from './company-text.js';
import { say } from './text.js';

/** @typedef {import('../types.js').Person} Person */

/** The time without a block that counts as a stall: two idle block intervals plus a margin. */
export const STALL_MS = 25_000;

export class StallDetector {
  isStalled = false;
  #progress = '';
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /**
   * @param {EventTarget & {condition: {online: boolean, height: number}}} node
   * @param {() => void} changed Called when `isStalled` has changed.
   */
  constructor(node, changed) {
    const set = (/** @type {boolean} */ isStalled) => {
      if (isStalled === this.isStalled) return;
      this.isStalled = isStalled;
      changed();
    };
    const look = () => {
      // Without a connection, the page cannot tell.
      const { online, height } = node.condition;
      const progress = online ? String(height) : '';
      if (progress === this.#progress) return;
      this.#progress = progress;
      clearTimeout(this.#timer);
      if (online) this.#timer = setTimeout(() => set(true), STALL_MS);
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
 * @returns {import('../types.js').Stall}
 */
export function stallOf(all, connected, quorum) {
  const others = all.filter(({ key }) => !connected.includes(key));
  const validators = others.length ? others : all;
  const missing = Math.max(1, Math.min(validators.length, all.length - quorum + 1));
  const { stall } = words;
  const sentence = missing === 1 ? stall.one : missing === validators.length ? stall.all : stall.some;
  const names = listOf(validators, missing === 1 ? 'disjunction' : 'conjunction');
  return { validators, missing, text: validators.length ? say(sentence, { names, n: missing }) : stall.unknown };
}
