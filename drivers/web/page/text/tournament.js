// @ts-check
/**
 * The English text of a tournament on a player's page. Its rules are with the other terms, in `night.js`.
 *
 * @module
 */

export const words = {
  header: {
    round: 'Round {round} · {n} of {each}',
    onTv: 'Round {round} · come-out {n} of {each} · stake {stake}',
    last: 'Last come-out',
    lastOnTv: 'Last come-out · stake {stake}',
    over: 'Final scores',
    score: ' score',
    spoken: '. Your score is {n}.',
  },
  waysLabel: 'Bet your stake',
  /** Each way's name, its bet, and its explanation. */
  ways: {
    cautious: ['Cautious', '{n} on\nPass', 'You win on a {naturals} now, or if the point comes again before a 7.'],
    bold: [
      'Bold',
      '{n} on Pass,\nthen odds',
      'The same, but a point adds up to {odds}, within the table’s limits. Win more, or lose more.',
    ],
    contrary: ['Contrary', '{n} on\nDon’t pass', 'The other side: once there is a point, you win if a 7 comes first.'],
  },
  odds: 'Bold: {n} on Pass odds.',
  atLimit: 'Your score of {n} is too low for more bets. You can always bet the stake.',
  noRebuys: 'A tournament has no re-buys. If you run out, the host gives you each stake.',
  card: {
    first: 'Pick a way to play',
    comeOut: 'The first roll, the “come-out”, usually sets a target number: the “point”.',
    late: 'You join with {n}, after missing the first stakes.',
    lateAndLast: 'You join with {n}: you missed the first stakes, and nobody joins ahead of last place.',
    round: 'Round {round}: the stake is now {stake}',
    last: 'The last come-out',
    naturals: ['7 or 11', '7'],
  },
  noPlace: 'You missed over half of the come-outs, so you play for fun, without a place.',
  need: {
    behind: 'To overtake {name}, you need to win {n} more than they do.',
    level: 'You are level with {name}. Whoever wins more finishes ahead.',
    ahead: 'You stay ahead of {name} unless they gain {n} on you.',
    outbid: 'If {name} wins just the stake, a win of {n} does it.',
    oppose: 'If {name} loses the stake, a win of {n} on the other side does it.',
    long_shot: 'If {name} bets just the stake, no line bet of yours is enough.',
    safe: 'If you both bet just the stake, no roll can change that.',
    cover: 'The same bets as {name} keep that gap.',
  },
  status: {
    scoring: 'Counting the scores…',
    over: 'That was the last come-out. The results follow.',
    seating: 'Taking your seat…',
    due: 'Bet your stake of {n} with one tap below. If you skip it, it counts as lost.',
    broke: 'You can still bet the stake of {n}, every time. Pick a way, and climb back.',
    awaitsChips: 'You’re out of chips, so the host is giving you the stake.',
    tiedUp: 'The stake is {n}. Take a bet down to afford it.',
    tooFew: 'The stake is {n}, and you have only {balance} chips.',
    short: 'Your stake is {n} short. Pass and Don’t pass cancel each other.',
    next: 'Your next stake is due after a {point} or a 7.',
    pass: 'Cheer for a 7!',
    dont: 'Hope for no 7 or 11.',
    passPoint: 'You need {point} before 7.',
    dontPoint: 'You need 7 before {point}.',
    stillCounts: 'Your stake was returned, but counts for your score.',
    stakes: 'The stake is {n}. Waiting for {who}.',
  },
};
