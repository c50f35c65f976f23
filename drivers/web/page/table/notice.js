// @ts-check
/**
 * The line under the dice. It has a fixed size and shows one thing at a time: a passing message, else the
 * guide, else what the table is waiting for.
 *
 * @module
 */

import { words } from '../text/table.js';
import { byId, mark, put, tell } from '../ui/dom.js';
import { icon } from '../ui/icons.js';
import { Sheet } from '../ui/sheet.js';

/** The time for which a message is shown: a minimum, and more for each letter. */
const [MESSAGE_MS, LETTER_MS] = [1200, 60];

export class Notice {
  #timer = 0;
  #isGuiding = false;

  constructor() {
    put(byId('explain'), icon('info'));
  }

  /** Shows a message in the topmost sheet, or for a moment on the table. @param {{words: string, isBad?: boolean, isMinor?: boolean, isSpoken?: boolean}} message `isSpoken` is for screen readers only. */
  say({ words, isBad = false, isMinor = false, isSpoken = false }) {
    const sheet = Sheet.top;
    if (sheet) return isBad ? sheet.error(words) : sheet.note(words);
    this.clear();
    const toast = byId('toast');
    tell(toast, words);
    const isCrowded = this.#isGuiding || toast.closest('#controller');
    mark(toast, { 'data-bad': isBad, class: isSpoken || (isCrowded && isMinor) ? 'heard' : null });
    this.#timer = window.setTimeout(() => this.clear(), (isBad ? 2 : 1) * MESSAGE_MS + LETTER_MS * words.length);
  }

  clear() {
    clearTimeout(this.#timer);
    tell(byId('toast'), '');
  }

  /** @param {string} sentence @param {import('./guide.js').Step | null} step @param {boolean} isExplaining */
  show(sentence, step, isExplaining, offersRebuy = false) {
    const { guide } = words;
    this.#isGuiding = Boolean(step);
    tell(byId('waits'), step ? '' : sentence);
    tell(byId('guide'), step?.sentence ?? '');
    tell(byId('skip'), step?.isLast ? guide.done : guide.skip);
    const focused = document.activeElement?.id;
    mark(byId('notice'), { 'data-guiding': this.#isGuiding });
    mark(byId('skip'), { hidden: !step, 'aria-label': step?.isLast ? guide.doneLabel : guide.skipLabel });
    mark(byId('explain'), { 'aria-pressed': String(isExplaining) });
    mark(byId('rebuy-offer'), { hidden: !offersRebuy || this.#isGuiding });
    if (focused === 'skip' ? !step : focused === 'rebuy-offer' && !offersRebuy) byId('explain').focus();
  }
}
