// @ts-check
/**
 * Everything that the closing screen and the saved files say about a night.
 *
 * @module
 */

import { chips, listNames, say, signed } from '../text/format.js';
import { words } from '../text/closing.js';
import { counted } from '../text/social.js';
import { figuresOf } from './figures.js';
import { othersOf, ranking } from './ranking.js';
import { progressOf } from './rules.js';
import { checkOf } from './verdict.js';

/**
 * @typedef {object} Row
 * @property {string} key
 * @property {string} name
 * @property {number} colour
 * @property {number | null} place See `ranking`.
 * @property {boolean} isLate Whether their first bet came after the last counted roll, or they skipped most of a tournament.
 * @property {boolean} isBanned
 * @property {number[]} rollOff The totals that they threw to break a tie.
 * @property {number | null} score
 * @property {number | null} missed
 * @property {import('../../types.js').Award | null} award
 * @property {{start: number, won: number, lost: number, missed: number} | null} totals The parts of the score.
 * @property {number} wins The tournaments that they have won in this game, according to the host.
 * @property {number} brought
 * @property {number} received
 * @property {number} net
 * @property {number} boughtIn
 * @property {number | null} chips
 * @property {boolean} isYou
 * @property {boolean} isHost
 */
/** @typedef {ReturnType<typeof summaryOf>} Summary */

/**
 * @param {import('./record.js').NightRecord} record
 * @param {object} page
 * @param {string} page.own The player's key.
 * @param {string} page.name The network's name.
 * @param {boolean} page.isLoading Whether more rolls may be available.
 * @param {boolean} [page.isOnline]
 * @param {boolean} [page.isMissed] Whether the next night has started.
 */
export function summaryOf(record, { own, name, isLoading, isOnline = false, isMissed = false }) {
  const { night, log, members, host, view, report, story } = record;
  const awards = new Map(story?.awards.map((award) => [award.key, award]));
  const nameOf = (/** @type {string} */ key) => members.get(key)?.name ?? `player ${key.slice(0, 6)}`;
  /** @param {'tonight' | 'overall'} period @returns {Row[]} */
  const rowsOf = (period) =>
    ranking(record.standings, period, record).map(({ key, ...row }) => ({
      ...row,
      key,
      name: nameOf(key),
      colour: view?.plan.colours[key] ?? members.get(key)?.colour ?? 0,
      award: awards.get(key) ?? null,
      totals: story?.totals[key] ?? null,
      wins: view?.plan.wins[key] ?? 0,
      chips: members.get(key)?.balance ?? null,
      isYou: key === own,
      isHost: key === host,
    }));
  const rows = rowsOf('tonight');
  const isScored = rows.some(({ score }) => score !== null);
  // A night that is still open is shown only while its host has stopped.
  /** @type {'final' | 'missed' | 'stopped'} */
  const kind = night.is_open ? 'stopped' : isMissed ? 'missed' : 'final';
  const isComplete = log.explains(night.tonight) && (log.size > 0 || !isLoading);
  // The figures are about chips, which are not a tournament's score.
  const figures =
    !isScored && isComplete && log.size > 0
      ? figuresOf(
          log.entries,
          rows.map(({ key }) => key),
        )
      : null;
  /** @type {'complete' | 'loading' | 'missing'} */
  const state = isComplete ? 'complete' : isLoading ? 'loading' : 'missing';
  const isChecking = !report?.is_computed && (Boolean(record.wantedRoll) || (isOnline && state === 'loading'));
  const pending = isChecking && words.verdict[isOnline ? 'checking' : 'checkingLater'];
  const date = new Date(night.started_ms - (view?.lead_ms ?? 0)).toLocaleDateString('en-GB', {
    day: 'numeric',
    month: 'long',
    year: 'numeric',
  });
  return {
    night: night.night,
    table: night.table,
    name: record.name || name,
    subject: say(words.subject, { n: night.night, date }),
    kind,
    ...(night.is_open ? interimOf(rows) : isScored ? championsOf(rows, record, pending) : verdictOf(rows)),
    isScored,
    isFinale: isScored && !night.is_open,
    check: checkOf(record, nameOf),
    isSigned: report !== null,
    hasProof: (report?.missing_receipts ?? null) !== null,
    startedMs: night.started_ms,
    rows,
    // The first night's table is the season's too.
    season: night.night > 1 && !isScored ? rowsOf('overall').filter(({ place }) => place !== null) : [],
    others: othersOf(rows, night.tonight.bank_net),
    bank: night.tonight.bank_net,
    state,
    progress: { done: log.size, of: log.span },
    figures,
    records: figures ? recordsOf(figures, nameOf) : [],
  };
}

/** Says that the host has stopped, and who leads. @param {Row[]} rows */
function interimOf(rows) {
  const { stopped } = words;
  const leaders = rows.some(({ place, net, missed }) => place && (net || missed))
    ? rows.filter(({ place }) => place === 1)
    : [];
  const { score = null, net = 0 } = leaders[0] ?? {};
  const values = { who: listNames(leaders, 'conjunction', 3), net: score === null ? signed(net) : chips(score) };
  const detail = leaders.length ? say(leaders.length > 1 ? stopped.tie : stopped.leads, values) : '';
  return { winners: /** @type {Row[]} */ ([]), title: stopped.title, detail };
}

/**
 * Names a tournament's winners, if the page has its last scores, and has checked them as far as it can.
 *
 * @param {Row[]} rows @param {import('./record.js').NightRecord} record
 * @param {string | false} pending Why no winner can be named yet.
 */
function championsOf(rows, { tournament, hasFinalScores }, pending) {
  const { verdict } = words;
  if (pending) return { winners: [], title: verdict.over, detail: pending };
  if (tournament && progressOf(tournament).left && !hasFinalScores)
    return { winners: [], title: verdict.over, detail: verdict.stale };
  const winners = rows.filter(({ place }) => place === 1);
  if (!winners.length) return { winners, title: verdict.noWinner, detail: '' };
  const [best, second] = [winners[0]?.score ?? 0, rows.find(({ place }) => place === 2)];
  const detail = winners[0]?.rollOff.length ? verdict.rollOff : second ? verdict.margin : verdict.score;
  return {
    winners,
    title: say(winners.length > 1 ? verdict.tie : verdict.champion, { who: listNames(winners, 'conjunction', 3) }),
    detail: say(detail, { n: chips(best), gap: chips(best - (second?.score ?? 0)) }),
  };
}

/** Names the winners. There are none if nobody has won or lost anything, or the only player has lost. @param {Row[]} all */
function verdictOf(all) {
  const { verdict } = words;
  const rows = all.filter(({ place }) => place !== null);
  if (rows.every(({ net }) => net === 0)) {
    const title = rows.length ? verdict.even : all.some(({ net }) => net) ? verdict.noWinner : verdict.nobody;
    return { winners: [], title, detail: '' };
  }
  const winners = rows.filter(({ place }) => place === 1);
  const [best, isTie] = [winners[0]?.net ?? 0, winners.length > 1];
  const values = { who: listNames(winners, 'conjunction', 3), chips: counted(Math.abs(best), 'chip') };
  const title =
    rows.length === 1
      ? best > 0
        ? verdict.beatHouse
        : verdict.lostToHouse
      : isTie
        ? verdict.tie
        : best > 0
          ? verdict.wins
          : verdict.best;
  const result =
    best > 0
      ? isTie
        ? verdict.upEach
        : verdict.up
      : best < 0
        ? isTie
          ? verdict.downEach
          : verdict.down
        : verdict.level;
  const hasHouseWon = all.every(({ isHost, net }) => isHost || net <= 0);
  const detail = [say(result, values), hasHouseWon && rows.length > 1 && verdict.houseWon].filter(Boolean).join(' ');
  return { winners: rows.length === 1 && best < 0 ? [] : winners, title: say(title, values), detail };
}

/** @param {import('./figures.js').Figures} figures @param {(key: string) => string} nameOf */
function recordsOf({ rolls, longestHand: hand, biggestWin: win, dice }, nameOf) {
  const { records } = words;
  const sevens = dice.find(({ total }) => total === 7);
  return [
    hand && {
      id: 'hand',
      label: records.hand,
      value: hand.rolls,
      text: counted(hand.rolls, 'roll'),
      key: hand.shooter,
      note: hand.shooter ? nameOf(hand.shooter) : records.house,
    },
    win && {
      id: 'win',
      label: records.win,
      value: win.net,
      text: signed(win.net),
      key: win.players.join(' '),
      note: listNames(
        win.players.map((key) => ({ name: nameOf(key) })),
        'conjunction',
        Infinity,
      ),
    },
    sevens && {
      id: 'sevens',
      label: records.sevens,
      value: sevens.count,
      text: chips(sevens.count),
      key: null,
      note: say(records.among, { rolls: counted(rolls, 'roll') }),
    },
  ].flatMap((record) => (record ? [record] : []));
}
