// @ts-check
/**
 * States of a tournament for the fixture node. The page's player is Maya, and Chloe leads unless the scores say otherwise.
 *
 * @module
 */

import { STARTED_MS, after as afterRoll, keyOf, scene, tournament, withNight } from './scenes.js';
import { show } from './screens.js';

export const [MAYA, BERT, CHLOE] = [keyOf(0), keyOf(2), keyOf(3)];

/**
 * @typedef {object} Changes
 * @property {boolean} [isPoint] The saved point is 9.
 * @property {number} [rolls] The rolls since that point was set.
 * @property {Record<string, number>} [bets] Maya's.
 * @property {Record<string, number>} [rivalBets] Chloe's.
 * @property {number} [score] Maya's.
 * @property {{missed: number, skipped: number}} [absence] Maya's.
 * @property {object} [story] What the page's check says about the latest roll.
 */

/**
 * The table after some come-outs, each of ten rolls.
 *
 * @param {number} played
 * @param {Parameters<typeof scene>[1] & Changes} [options]
 */
export function at(played, options = {}) {
  const { isPoint = false, rolls = 0, bets = {}, rivalBets = {}, score = 470, absence, story } = options;
  const round = 10 * played + (isPoint ? 2 + rolls : 1);
  const players = [
    { name: 'Maya', bets },
    { name: 'Anna', ready: true },
    { name: 'Bert', bets: { pass: 10 } },
    { name: 'Chloe', bets: rivalBets },
  ];
  const terms = tournament(played, round > 1 ? { [CHLOE]: 600, [MAYA]: score, [BERT]: 440 } : {}, round);
  if (absence) terms.scores[MAYA] = { score, ...absence };
  const table = scene(isPoint ? 'point' : 'comeout', { round, players, ...options });
  const line = bets.pass ?? -(bets.dont_pass ?? 0);
  /** The result of a total for the pass line. @type {Record<number, number>} */
  const signs = isPoint ? { 7: -1, 9: 1 } : { 2: -1, 3: -1, 7: 1, 11: 1, 12: line > 0 ? -1 : 0 };
  const report = story && {
    tournament: terms,
    is_computed: true,
    summary: 'Scores checked on this device',
    alarms: [],
    claims: [],
    missing_receipts: null,
    story: { round: round - 1, changes: {}, events: [], totals: {}, awards: [], ...story },
  };
  return {
    ...withNight(table, { tournament: terms }, { [CHLOE]: round > 1 ? 100 : 0, [MAYA]: 0, [BERT]: 0 }),
    needs: isPoint ? { pass: [9], dont_pass: [7] } : { pass: [7, 11], dont_pass: [2, 3] },
    preview: line ? Array.from({ length: 36 }, (_, at) => line * (signs[Math.floor(at / 6) + (at % 6) + 2] ?? 0)) : [],
    report,
  };
}

/** Makes a roll of this night the latest. @type {typeof afterRoll} */
export function after(...roll) {
  const answers = afterRoll(...roll);
  return { ...answers, roll: { ...answers.roll, time_ms: STARTED_MS + 1 } };
}

/** Shows a state, and waits for its scores. @param {import('playwright-core').Page} page @param {ReturnType<typeof at> | import('./scenes.js').Answers} answers */
export async function reach(page, answers) {
  await show(page, answers);
  const [round, { played }] = [answers.seat.round, answers.terms.tournament];
  await page.locator(`body:has(#play[data-round="${round}"]) #goal[data-played="${played}"]`).waitFor();
  await page.locator('#waits', { hasText: 'Counting the scores' }).waitFor({ state: 'detached' });
}
