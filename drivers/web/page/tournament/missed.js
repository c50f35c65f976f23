// @ts-check
/**
 * Tells a player what happened to their score while they did not play. It compares the figures that they last saw with
 * the current ones, so the parts always add up, also after a reload. Missed stakes stay on screen until the next bet.
 *
 * @module
 */

import { words } from '../text/controller.js';
import { chips, say } from '../text/format.js';
import { loadList, storeList } from '../ui/stored.js';
import { entryOf } from './entry.js';

/** @typedef {{id: string, round: number, score: number, missed: number, skipped: number}} Figures `id` names the night and the player. */

const text = words.absence;

/**
 * Returns an empty string if there is nothing to tell.
 *
 * @param {Omit<Figures, 'id'>} before
 * @param {Omit<Figures, 'id'>} now
 */
export function describeAbsence(before, now) {
  const [count, missed] = [now.skipped - before.skipped, now.missed - before.missed];
  const bets = now.score - before.score + missed;
  const hasMissed = count > 0 || missed > 0;
  // The controller itself shows the result of a single roll.
  if (!hasMissed && (!bets || now.round - before.round <= 1)) return '';
  const cause = count > 0 ? (text.stakes[Number(count > 1)] ?? '') : hasMissed ? text.short : text.away;
  return [
    say(cause, { count, n: chips(missed) }),
    bets !== 0 && say(bets > 0 ? text.won : text.lost, { n: chips(Math.abs(bets)) }),
    (bets !== 0 || count > 1) && say(text.score, { from: chips(before.score), to: chips(now.score) }),
  ]
    .filter(Boolean)
    .join(' ');
}

export class Missed {
  /** The report, or an empty string. */
  sentence = '';
  #game;
  /** The figures that the report starts from. @type {Figures | undefined} */
  #seen = loadList('score')[0];
  /** The figures that it ends with. @type {Figures | undefined} */
  #latest;

  /** @param {import('../table/wagers.js').Wagers} wagers */
  constructor(wagers) {
    this.#game = wagers.game;
    this.#game.addEventListener('change', () => this.update());
    wagers.addEventListener('placed', () => this.#accept());
  }

  update() {
    const { night, seat } = this.#game;
    const entry = entryOf(this.#game);
    if (!entry || !seat || !night.isScored || document.hidden) return;
    const { tournament, score, skipped } = entry;
    if (skipped > 0 && !entry.has_entered) {
      this.sentence = say(tournament.is_fair ? text.late : text.lateAndLast, { n: chips(score) });
      return;
    }
    const missed = tournament.scores[seat.player]?.missed ?? 0;
    const now = { id: `${night.record?.night.started_ms} ${seat.player}`, round: seat.round, score, missed, skipped };
    const [seen, latest] = [this.#seen, this.#latest];
    // A report without a missed stake lasts for one roll.
    if (seen && latest?.missed === seen.missed && latest.skipped === seen.skipped && latest.round < now.round)
      this.#accept();
    this.#latest = now;
    // A restore of the host can undo rolls.
    const before = this.#seen?.id === now.id && this.#seen.round <= now.round ? this.#seen : now;
    const sentence = describeAbsence(before, now);
    if (!sentence) return this.#accept();
    if (sentence !== this.sentence)
      this.#game.dispatchEvent(new CustomEvent('tell', { detail: { words: sentence, isSpoken: true } }));
    this.sentence = sentence;
  }

  /** Takes the latest figures as seen. */
  #accept() {
    this.sentence = '';
    if (!this.#latest || JSON.stringify(this.#latest) === JSON.stringify(this.#seen)) return;
    this.#seen = this.#latest;
    storeList('score', [this.#seen]);
  }
}
