// @ts-check
/**
 * Everything that the closing screen and the saved files say about a night.
 *
 * @module
 */

import { ranking } from '../social/standings.js';
import { chips, listNames, say, signed } from '../text/format.js';
import { words } from '../text/night.js';
import { counted } from '../text/social.js';
import { figuresOf } from './figures.js';

/**
 * @typedef {object} Row
 * @property {string} key
 * @property {string} name
 * @property {number} colour
 * @property {number} rank
 * @property {number} net
 * @property {number} boughtIn
 * @property {number | null} chips
 * @property {boolean} isYou
 * @property {boolean} isHost
 */
/** @typedef {ReturnType<typeof summaryOf>} Summary */

/**
 * @param {import('./record.js').NightRecord} record
 * @param {{own: string, name: string, isLoading: boolean}} page The player's key, the network's name, and whether
 *   more rolls may be available.
 */
export function summaryOf(record, { own, name, isLoading }) {
  const { night, log, members, host } = record;
  const nameOf = (/** @type {string} */ key) => members.get(key)?.name ?? `player ${key.slice(0, 6)}`;
  /** @type {Row[]} */
  const rows = ranking(record.standings, 'tonight').map(
    ({ player: { peer: key }, rank, net, bought_in: boughtIn }) => ({
      key,
      name: nameOf(key),
      colour: members.get(key)?.colour ?? 0,
      rank,
      net,
      boughtIn,
      chips: members.get(key)?.balance ?? null,
      isYou: key === own,
      isHost: key === host,
    }),
  );
  const isComplete = log.explains(night.tonight) && (log.size > 0 || !isLoading);
  const figures =
    isComplete && log.size > 0
      ? figuresOf(
          log.entries,
          rows.map(({ key }) => key),
        )
      : null;
  /** @type {'complete' | 'loading' | 'missing'} */
  const state = isComplete ? 'complete' : isLoading ? 'loading' : 'missing';
  const date = new Date(night.started_ms).toLocaleDateString('en-GB', {
    day: 'numeric',
    month: 'long',
    year: 'numeric',
  });
  return {
    night: night.night,
    table: night.table,
    name: record.name || name,
    subject: say(words.subject, { n: night.night, date }),
    ...verdictOf(rows),
    rows,
    others: night.tonight.others_net,
    bank: night.tonight.bank_net,
    state,
    progress: { done: log.size, of: log.span },
    figures,
    records: figures ? recordsOf(figures, nameOf) : [],
  };
}

/** Names the winners. There are none if nobody has won or lost anything, or the only player has lost. @param {Row[]} rows */
function verdictOf(rows) {
  const { verdict } = words;
  if (rows.every(({ net }) => net === 0))
    return { winners: [], title: rows.length ? verdict.even : verdict.nobody, detail: '' };
  const winners = rows.filter(({ rank }) => rank === 1);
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
  const detail = [say(result, values), best <= 0 && rows.length > 1 && verdict.houseWon].filter(Boolean).join(' ');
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
      key: win.player,
      note: nameOf(win.player),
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
