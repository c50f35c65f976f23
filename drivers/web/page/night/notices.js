// @ts-check
/**
 * Parses the lines that the host's program writes in the table's chat (`formats.md`, Night notices).
 *
 * @module
 */

/** @typedef {import('../../types.js').NightTerms} NightTerms */

const TAG = /^\[(night|lobby|chips|places|received)\] /;
const PLAN =
  /^\[night\] (?:no goal, limit or break; |(?:(\d+) rolls?, through roll (\d+); )?(?:(\d+) re-buys? each; )?(?:(break) until somebody says \/back; |play (rests) until a player with bets is back; )?)$/;
const TOURNAMENT =
  /^\[places\] tournament of (\d+), stakes (\d+ \d+ \d+), rounds of ([1-9]\d*), played (\d+)((?:; [\da-f]{2,64} -?\d+ \d+ \d+)*)$/;
export const STOPPED = '[night] the host has stopped';
/** The start of the host's messages about breaks, which are apart from the other terms. */
export const BREAKS = '[breaks] the host has turned breaks ';
/** The chat lines with which players start and end a break. */
export const [BREAK, BACK] = ['/break', '/back'];

/** The notices without a value. @type {Map<string, Partial<NightTerms>>} */
const FIXED = new Map([
  ['[lobby] waiting until the host says that everybody is in', { lobby: true }],
  ['[lobby] everybody is in', { lobby: false }],
  ['[lobby] offline: nobody', { offline: [] }],
  ['[places] no tournament', { tournament: null }],
  ['[places] only for nobody', { contenders: [] }],
  ['[places] open to everybody', { contenders: null }],
  ['[received] nothing', { received: {} }],
]);

/** Whether a line of the host announces a change of the terms, even one that this page cannot read. @param {string} text */
export const isNotice = (text) => TAG.test(text);

/** Whether a chat line is meant for programs. @param {{from: string, text: string}} line @param {string} host */
export const isSignal = ({ from, text }, host) =>
  text === BREAK || text === BACK || (from === host && (isNotice(text) || text.startsWith(BREAKS)));

/** Returns the terms that a notice sets, or `null` if there are none. @param {string} notice @returns {Partial<NightTerms> | null} */
export function termsOf(notice) {
  const level = /^\[chips\] everybody is topped up to (\d+)$/.exec(notice)?.[1];
  if (level) return { equal_chips: Number(level) };
  const keys = /^\[places\] only for((?: [\da-f]{2,64})+)$/.exec(notice)?.[1];
  if (keys) return { contenders: keys.trim().split(' ') };
  if (/^\[received\]( \d+ by [\da-f]{2,64};)+$/.test(`${notice};`)) {
    const entries = [...notice.matchAll(/(\d+) by (\w+)/g)].map(([, amount, key]) => [key, Number(amount)]);
    return { received: Object.fromEntries(entries) };
  }
  const offline = /^\[lobby\] offline:((?: [\da-f]{2,64})+)$/.exec(notice)?.[1];
  if (offline) return { offline: offline.trim().split(' ') };
  return FIXED.get(notice) ?? tournamentOf(notice) ?? planOf(notice);
}

/** @param {string} notice @returns {Partial<NightTerms> | null} */
function tournamentOf(notice) {
  const [, chips, stakes, each, played, rows = ''] = TOURNAMENT.exec(notice) ?? [];
  if (!stakes) return null;
  const scores = [...rows.matchAll(/(\w+) (\S+) (\d+) (\d+)/g)].map(([, key, score, missed, skipped]) => [
    key,
    { score: Number(score), missed: Number(missed), skipped: Number(skipped) },
  ]);
  return {
    tournament: {
      chips: Number(chips),
      stakes: stakes.split(' ').map(Number),
      come_outs: Number(each),
      played: Number(played),
      next_roll: null,
      scores: Object.fromEntries(scores),
    },
  };
}

/** @param {string} notice @returns {Partial<NightTerms> | null} */
function planOf(notice) {
  const plan = PLAN.exec(`${notice}; `);
  if (!plan) return null;
  const [, rolls, last, limit, isBreak, isRest] = plan;
  const kind = isBreak ? 'break' : isRest ? 'rest' : null;
  return {
    goal: rolls ? { rolls: Number(rolls), last_round: Number(last) } : null,
    // The notice has no amount, so only the host's program can refuse a request.
    rebuys: limit ? { limit: Number(limit), max_bought_in: Infinity } : null,
    hold: kind && { kind },
  };
}
