// @ts-check
/**
 * Says in one sentence what has happened to the network, and quotes the core's diagnosis of it.
 *
 * @module
 */

import { say } from '../text/format.js';
import { listNumbers, words } from './text.js';

/** @typedef {keyof typeof words.summary} Situation */

/** @param {import('./network.js').Network} network @returns {{situation: Situation, fact: string, reason: string, diagnosis: string}} */
export function summarize(network) {
  const { situation, validator = 0, n = 0 } = situationOf(network);
  const values = { who: validator + 1, reporter: (network.evidence?.reporter ?? 0) + 1, n: words.counts[n] ?? n };
  const [fact = '', reason = ''] = words.summary[situation].map((part) => say(part, values));
  return { situation, fact, reason, diagnosis: diagnose(network, situation, validator) };
}

/** Words the latest diagnostic that bears on the situation. @param {import('./network.js').Network} network @param {Situation} situation @param {number} validator */
function diagnose({ status, views, fetched, down, controlledView }, situation, validator) {
  const text = words.diagnosis;
  if (situation === 'healthy' || situation === 'marked') return text[situation];
  const stall = status?.stalls.find(({ reporter }) => !down.includes(reporter));
  if (stall) return say(text.stall, { reporter: stall.reporter + 1, who: listNumbers(stall.absent) });
  if (situation === 'crashed' || situation === 'cut_off') {
    const view = [...views.values()].findLast(
      (it) => it.failure && it.leader === validator && it.view >= controlledView,
    );
    return view ? describeFailure(view) : '';
  }
  const latest = ['catching_up', 'abstaining', 'recovered'].includes(situation) && fetched.get(validator);
  if (!latest) return '';
  const values = { reporter: validator + 1, who: (latest.from ?? 0) + 1, n: latest.height };
  return say(latest.from === null ? text.snapshot : text.blocks, values);
}

/** The core's reason for a nullified view, or an empty string. @param {import('./network.js').View} view */
export function describeFailure({ view, failure }) {
  if (!failure) return '';
  const { reporter, description: why, waited_ms: ms } = failure;
  return say(ms ? words.diagnosis.timedOut : words.diagnosis.skipped, { reporter: reporter + 1, view, why, ms });
}

/** The most urgent comes first. @param {import('./network.js').Network} network @returns {{situation: Situation, validator?: number, n?: number}} */
function situationOf({ status, evidence, recovered, down }) {
  if (status?.phase !== 'playing') return { situation: 'starting' };
  const { validators } = status;
  if (!status.has_quorum)
    return { situation: down.length > 1 ? 'no_quorum' : 'stranded', validator: down[0], n: down.length };
  const absent = validators.findIndex(({ state }) => state !== 'voting' && state !== 'duplicated');
  const marked = validators.findIndex(({ is_marked: isMarked }) => isMarked);
  const copied = validators.findIndex(({ state }) => state === 'duplicated');
  if (absent >= 0) return { situation: /** @type {Situation} */ (validators[absent]?.state), validator: absent };
  if (evidence && copied >= 0) return { situation: 'accused', validator: evidence.validator };
  if (copied >= 0) return { situation: 'duplicated', validator: copied };
  if (recovered !== null) return { situation: 'recovered', validator: recovered };
  return marked >= 0 ? { situation: 'marked', validator: marked } : { situation: 'healthy' };
}
