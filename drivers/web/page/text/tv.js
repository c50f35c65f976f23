// @ts-check
/**
 * The English text of the TV view. `{…}` stands for a value.
 *
 * @module
 */

export const words = {
  scan: 'Scan to join',
  note: 'No app needed.',
  noLink: 'Ask the host for the link to join.',
  standings: 'Standings',
  laterLobby: 'Night {n}. Open the page on your phone to appear here.',
  laterNight: 'Night {n}. Back again? Tap “Sit down” to appear here.',

  /** Each step has a heading, a sentence, and another sentence if crapless craps differs. */
  example: {
    title: 'An example hand',
    line: 'Pass',
    steps: [
      ['Bet', 'Put {n} on Pass. The first roll is the come-out.'],
      [
        'Come-out',
        '7 or 11 wins; 2, 3 or 12 loses. This 6 is the point.',
        'A 7 wins at once. This 6 is now the point.',
      ],
      ['Roll on', 'Now only a 6 or a 7 decides the bet.'],
      ['Point made', 'Pass wins {n}! With a 7 first, Don’t pass wins.', 'Pass wins {n}! With a 7 first, it loses.'],
    ],
  },

  highlights: {
    /** By the roll's call: a headline, and its consequence. */
    rolls: /** @type {Record<string, [string, string]>} */ ({
      point_made: ['Point made!', 'The pass line wins.'],
      seven_out: ['Seven out!', 'The pass line loses.'],
    }),
    takes: ' takes the lead!',
    share: ' share the lead!',
    several: '{n} players',
  },

  interval: {
    title: 'After round {n}',
    next: 'Round {round}: the stake is {n}. Place it on your phone.',
    last: 'Last round: the stake is {n}. Place it on your phone.',
    more: 'and {n} more',
  },
};
