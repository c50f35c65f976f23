// @ts-check
/**
 * The English text of a night's terms, lobby, race, breaks and check.
 *
 * @module
 */

export const words = {
  terms: {
    goal: 'Win the most chips in {n} rolls, plus the shooter’s last turn.',
    oneRoll: 'Win the most chips in one shooter’s turn.',
    noGoal: 'Win the most chips by the end of the night.',
    fewRebuys: ['No extra chips if you run out.', 'You can get more chips once.'],
    rebuys: 'You can get more chips {n} times.',
    noLimit: 'Ask for more if you run out.',
    equal: 'All are topped up to {n} chips.',
    tournament: [
      'Everybody starts with {n}, and the top score after three rounds wins.',
      'Bet the stake on Pass or Don’t pass at every come-out: {stakes}.',
      'A stake that you skip counts as lost.',
    ],
    fair: 'A stake that you skip counts as lost, bets are limited, and a roll-off breaks a tie.',
    then: ', then ',
    late: 'The night is nearly over. You can still play, but get no place.',
  },
  lobby: {
    label: 'Lobby',
    waiting: 'The night starts when the host says that everybody is in.',
    youStart: 'Nobody can bet until you start the night.',
    started: 'Everybody’s in. Place your bets!',
  },
  goal: {
    left: [' roll left', ' rolls left'],
    lastHand: 'Last hand',
    /** @type {Record<string, string>} */
    ordinals: { one: 'st', two: 'nd', few: 'rd' },
    behind: '{place}, {n} behind',
    ahead: '1st, {n} ahead',
    youTie: 'Tied for 1st',
    youAlone: 'You’re at {n}',
    late: 'Late: no place',
    noPlace: 'Playing for fun',
    leads: ' leads by {n}',
    alone: ' is at {n}',
    tie: '{n} tied for 1st',
    level: 'No leader yet',
  },
  hold: {
    ask: 'Ask for a break',
    end: 'End the break',
    status: { break: 'The table is on a break{until}.', rest: 'All are away, so the table rests{until}.' },
    askedBy: '{name} asked for a break{until}.',
    askedByYou: 'You asked for a break{until}.',
    until: ' until {time}',
    forOffline: 'Over half of the players are offline. Play goes on when they are back, or the host resumes it.',
    betsStay: 'Bets stay up.',
    howOnTv: {
      break: 'To play on, tap “End break” on your phone.',
      rest: 'To continue, tap “Play on” on your phone.',
    },
    muted: 'The host has muted you. Ask another player, or the host.',
    off: 'The host has turned breaks off. Ask the host to pause.',
    tooSoon: 'The table has just had a break. Ask again after the next roll.',
    tooOften: 'You can ask for another break at {time}. Until then, another player can.',
    unanswered: 'The host’s computer did not respond. Try again, or ask the host.',
  },
  rebuys: {
    none: 'Tonight has no re-buys.',
    usedUp: 'No re-buys left: tonight’s limit is {n}.',
  },
  check: {
    hostsWord: 'The scores are the host’s word: they are not checked on this device yet.',
    alarm: 'The host’s record is wrong.',
    hide: 'Hide',
  },
};
