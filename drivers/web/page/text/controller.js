// @ts-check
/**
 * The English text of a tournament's controller. A newcomer reads all of the first screen, so every word there counts.
 *
 * @module
 */

export const words = {
  label: 'Your controller',
  race: {
    youLead: 'You lead',
    youTie: 'Tied for 1st',
    you: 'You: {place}',
    noPlace: 'Just for fun',
    leads: ' leads',
    tie: 'tied 1st',
    /** @type {Record<string, string>} */
    ordinals: { one: 'st', two: 'nd', few: 'rd' },
  },
  sides: ['Don’t pass', 'Pass'],
  result: {
    rolling: 'Rolling…',
    won: 'You won {n}',
    lost: 'You lost {n}',
    even: 'You broke even',
    rolled: 'Rolled {n}',
    undecided: 'Nothing decided',
    point: 'The point is {n}',
    youBet: 'You bet {n}',
    bets: '{name} bets {n}',
    on: 'on {side}',
    big: 'Big bet',
    all_in: 'All in',
    bust: 'You’re bust',
    bustCause: '{call}: you lost {n}',
  },
  /** For another player, and for the page's own. */
  news: {
    bust: ['{name} is bust!', 'You can still bet every stake.'],
    lead: ['{name} takes the lead!', 'You take the lead!'],
    big_win: ['{name} won {n}!', ''],
    big_loss: ['{name} lost {n}!', ''],
    missed: ['{name} missed the stake: −{n}', ''],
    big: ['{name} has {n} at stake!', 'You have {n} at stake!'],
    all_in: ['{name} is all in with {n}!', 'You’re all in with {n}!'],
  },
  absence: {
    stakes: ['You missed 1 stake: −{n}.', 'You missed {count} stakes: −{n}.'],
    short: 'You missed part of the stake: −{n}.',
    away: 'You missed some rolls.',
    won: 'Your bets won {n}.',
    lost: 'Your bets lost {n}.',
    score: 'Your score went from {from} to {to}.',
    late: 'You start with {n}, because you missed the first stakes.',
    lateAndLast: 'You start with {n}: nobody joins ahead of last place.',
    noPlace: 'You missed over half, so you play without a place.',
  },
  hope: {
    comeOut: 'You need {totals}',
    point: 'You need {wins} before {loses}',
    next: 'Your next stake follows a {point} or a 7',
  },
  card: {
    first: 'Pick your bet',
    usual: 'Bet your stake',
    round: 'Round {round}: the stake is {stake}',
    last: 'Last come-out',
  },
  /** Each way's name, its bet, and that for a newcomer. */
  ways: {
    cautious: ['Cautious', 'On Pass', 'With the dice'],
    bold: ['Bold', 'On Pass, then odds', 'Riskier'],
    contrary: ['Contrary', 'On Don’t pass', 'Against the dice'],
  },
  stake: '{n} on {side}',
  chips: '{n} chips',
  odds: 'Bold: {n} on Pass odds.',
  moreBets: 'More bets',
  need: {
    behind: 'You are {n} behind {name}.',
    level: 'You are level with {name}.',
    ahead: 'You lead {name} by {n}.',
    outbid: 'Win {n} to finish ahead, unless {name} raises.',
    oppose: 'Win {n} while {name} loses to finish ahead.',
    long_shot: 'No line bet can close that gap.',
    safe: 'Your stake is enough, unless {name} raises.',
    cover: 'Bet as {name} does to stay ahead.',
  },
  status: {
    scoring: 'Counting the scores…',
    seating: 'Taking your seat…',
    awaitsChips: 'You’re out of chips, so the host is giving you the stake.',
    tiedUp: 'The stake is {n}. Take a bet down to afford it.',
    tooFew: 'The stake is {n}, and you have only {balance} chips.',
    short: 'Your stake is {n} short. Pass and Don’t pass cancel each other.',
    due: 'The stake is {n}. Tap the pass line or Don’t pass.',
    felt: 'Pick a chip, and tap a bet.',
  },
};
