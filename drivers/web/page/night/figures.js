// @ts-check
/**
 * The records and series of a night, computed from all its rolls. Of equal hands, the earliest counts.
 *
 * @module
 */

/** @typedef {import('./log.js').Entry} Entry */
/**
 * @typedef {object} Figures
 * @property {number} rolls
 * @property {{shooter: string | null, rolls: number} | null} longestHand
 * @property {{players: string[], net: number} | null} biggestWin A net result of one roll, and everybody who had it.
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

/**
 * A hand lasts until a seven-out, as the table counts it. If the dice were passed on, it belongs to the player who threw
 * most of it.
 *
 * @param {Entry[]} entries
 */
function longestHand(entries) {
  /** @type {Entry[][]} */
  const hands = [[]];
  for (const entry of entries) {
    hands.at(-1)?.push(entry);
    if (entry.isSevenOut) hands.push([]);
  }
  const longest = hands.reduce((best, hand) => (hand.length > best.length ? hand : best));
  const throws = longest.flatMap(({ shooter }) => shooter ?? []);
  const countOf = (/** @type {string} */ key) => throws.filter((shooter) => shooter === key).length;
  const [shooter = null] = [...new Set(throws)].sort((a, b) => countOf(b) - countOf(a));
  return longest.length ? { shooter, rolls: longest.length } : null;
}

/** @param {Entry[]} entries */
function biggestWin(entries) {
  const wins = entries.flatMap(({ nets }) => nets);
  const net = wins.reduce((best, [, amount]) => Math.max(best, amount), 0);
  const players = new Set(wins.filter(([, amount]) => amount === net).map(([player]) => player));
  return net > 0 ? { players: [...players], net } : null;
}
