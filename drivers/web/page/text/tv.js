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
  soundBlocked: 'Press OK or click for sound',
  soundOff: 'Sound off',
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

  tournament: {
    title: 'Tournament',
    later: 'Night {n}. Open the page to join.',
    goal: 'Everybody starts with {n}. The top score wins.',
    rule: 'Bet each stake on Pass or Don’t pass, or it counts as lost.',
    round: 'Round {n} ',
    stake: 'stake ',
  },

  champions: {
    title: ['Champion', 'Champions'],
    note: 'Won the last tournament.',
    label: 'Tournaments won',
    wins: ['{n} win', '{n} wins'],
  },

  /** A tournament's announcements. Where there are two, the second is for several players. */
  news: {
    first: 'Place your stakes!',
    throws: '{who} throws…',
    rolling: 'The dice are out…',
    /** By the roll's call. */
    calls: /** @type {Record<string, string>} */ ({
      natural: '{Total}! Pass wins',
      craps: '{Total}! Pass loses',
      point_set: 'The point is {n}',
      point_made: '{Total}! Pass wins',
      seven_out: 'Seven! Pass loses',
      point_stays: '{Total}. Roll again!',
    }),
    race: 'Which comes first: {pass} or {dont}?',
    bet: { big: '{who} bets {n}!', all_in: '{who} is all in!' },
    betDetail: { big: 'A big bet: {bets}', all_in: 'Everything at stake: {bets}' },
    moreBets: '{bet}, and more',
    bust: ['{who} is bust!', '{who} are bust!'],
    bustDetail: 'Lost {n}, and has nothing left.',
    bustsDetail: 'Nothing left but the stake to climb back with.',
    lead: ['{who} takes the lead!', '{who} share the lead!'],
    score: 'With a score of {n}.',
    big_win: ['{who} wins {n}!', '{who} win big!'],
    big_loss: ['{who} loses {n}!', '{who} lose big!'],
    outcome: { big_win: 'The big bet pays off.', big_loss: 'The big bet is gone.' },
    missed: ['{who} missed the stake', '{who} missed the stake'],
    missedDetail: 'That costs {n}.',
    round: 'Round {round} of {rounds}',
    stake: 'The stake is now {n}.',
    firstStake: 'Bet {n} on your phone: Pass or Don’t pass.',
    last: 'The last come-out!',
    lastDetail: 'One more bet decides the tournament.',
    over: 'That’s the game!',
    overDetail: 'The podium is next.',
    paused: 'Paused',
  },

  stage: {
    sides: { pass: 'Pass', dont_pass: 'Don’t pass' },
    house: 'The house',
    needs: 'needs',
    or: 'or',
    verdicts: { won: 'Wins', lost: 'Loses' },
    nobody: 'Nobody',
    risks: { big: 'Big bet', all_in: 'All in' },
    rolled: 'Rolled {n}',
    previous: 'Previous roll: {n}',
    /** By the roll's call. */
    results: /** @type {Record<string, string>} */ ({
      natural: 'Pass won',
      craps: 'Pass lost',
      point_set: 'That is the point',
      point_made: 'Pass won',
      seven_out: 'Pass lost',
      point_stays: 'The point is still {point}',
    }),
    sideBets: 'Side bets',
    manyBets: 'on {n} bets',
    more: '+{n}',
    seconds: '{n} seconds left',
  },

  scores: {
    label: 'Scores',
    leader: 'In the lead',
    first: 'First place',
    ahead: '{n} ahead',
    tied: 'Joint lead',
    level: 'All level',
    noLeader: 'No leader yet',
    bust: 'Bust',
    offline: 'Offline',
    more: 'and {n} more',
  },
};
