// @ts-check
/**
 * The records and series of a night, computed from all its rolls. Of equal records, the earliest counts.
 *
 * @module
 */

/** @typedef {import('./log.js').Entry} Entry */
/**
 * @typedef {object} Figures
 * @property {number} rolls
 * @property {{shooter: string | null, rolls: number} | null} longestHand
 * @property {{player: string, net: number} | null} biggestWin One player's net result of one roll.
 * @property {{total: number, count: number, expected: number}[]} dice For the totals from 2 to 12.
 * @property {Map<string, number[]>} series Each player's net winnings at the start and after each roll.
 */

/** @param {Entry[]} entries Oldest first. @param {string[]} players @returns {Figures} */
export function figuresOf(entries, players) {
  const dice = Array.from({ length: 11 }, (_, index) => ({
    total: index + 2,
    count: entries.filter(({ total }) => total === index + 2).length,
    expected: (entries.length * (6 - Math.abs(index - 5))) / 36,
  }));
  const series = new Map(
    players.map((player) => {
      let sum = 0;
      return [player, [0, ...entries.map(({ nets }) => (sum += nets.find(([key]) => key === player)?.[1] ?? 0))]];
    }),
  );
  return { rolls: entries.length, longestHand: longestHand(entries), biggestWin: biggestWin(entries), dice, series };
}

/** A hand ends with a seven-out or when the dice are passed on. A throw by the house continues it. @param {Entry[]} entries */
function longestHand(entries) {
  /** @type {Figures['longestHand']} */
  let longest = null;
  let hand = { shooter: /** @type {string | null} */ (null), rolls: 0 };
  for (const { shooter, isSevenOut } of entries) {
    const isPassed = shooter !== null && hand.shooter !== null && shooter !== hand.shooter;
    hand = { shooter: shooter ?? hand.shooter, rolls: isPassed ? 1 : hand.rolls + 1 };
    if (hand.rolls > (longest?.rolls ?? 0)) longest = hand;
    if (isSevenOut) hand = { shooter: null, rolls: 0 };
  }
  return longest;
}

/** @param {Entry[]} entries */
function biggestWin(entries) {
  /** @type {Figures['biggestWin']} */
  let biggest = null;
  for (const { nets } of entries) {
    for (const [player, net] of nets) if (net > (biggest?.net ?? 0)) biggest = { player, net };
  }
  return biggest;
}
