// @ts-check
/**
 * The English text of chat, standings, rolls, the proof and the lobby.
 *
 * @module
 */

import { chips, say, sentence } from './format.js';

/** Returns `1 roll` or `2 rolls`. @param {number} count @param {string} noun */
export const counted = (count, noun) => `${chips(count)} ${noun}${count === 1 ? '' : 's'}`;

/** Returns a sentence for a failed request. @param {unknown} error */
export function trouble(error) {
  const { code } = /** @type {{code?: string}} */ (error);
  return code === 'busy' ? 'No answer from the table. Try again in a moment.' : sentence(error);
}

/** Returns the line under a name in the standings. @param {{isLate: boolean, received: number, score?: number | null, isBanned?: boolean, rollOff?: number[]}} row @param {string} [first] */
export function noteOf({ isLate, received, score = null, isBanned = false, rollOff = [] }, first = '') {
  const { standings } = words;
  const parts = [
    first,
    isLate && (isBanned ? standings.banned : score === null ? standings.late : standings.noPlace),
    rollOff.length && say(standings.rollOff, { totals: rollOff.join(', ') }),
    received && say(standings.received, { n: chips(received) }),
  ];
  return parts.filter(Boolean).join(', ');
}

export const words = {
  you: 'You',
  loading: 'Loading…',

  chat: {
    title: 'Chat',
    log: 'Messages',
    host: 'Host',
    none: 'No messages yet.',
    label: 'Message',
    hint: 'Say something…',
    send: 'Send',
    react: 'Reactions',
    reactions: { '👍': 'Thumbs up', '🎉': 'Hooray', '🔥': 'Hot', '😂': 'Laugh', '😱': 'Oh no', '🍀': 'Good luck' },
    watching: 'You are watching. Take a seat to join in.',
    closed: 'The table has closed. The chat opens again with the next night.',
    muted: 'The host has muted you. You can still read along.',
    removed: 'The host has removed you from this table.',
    tooLong: 'That message is too long. Make it shorter.',
    tooFast: 'Not so fast! Try again in a few seconds.',
    offline: 'Reconnecting… Your message was not sent.',
  },

  standings: {
    title: 'Standings',
    period: 'Period',
    tonight: 'Tonight',
    overall: 'Season',
    night: 'Night {n}',
    rank: 'Rank',
    player: 'Player',
    chips: 'Chips',
    net: 'Net',
    you: '{name} (you)',
    boughtIn: 'Bought in for {n}',
    putIn: 'Put in {n}',
    won: 'Won {tournaments}',
    score: 'Score',
    banned: 'banned: no place',
    rollOff: 'roll-off: {totals}',
    missed: 'Missed',
    offline: 'offline',
    late: 'late',
    noPlace: 'missed over half',
    received: 'received\u00a0{n}',
    others: 'Other players',
    bank: 'The bank',
    more: 'and {n} more',
    nobody: 'Nobody has played yet.',
    noGame: 'This table keeps no standings. Only hosted game nights do.',
  },

  rolls: {
    title: 'Rolls',
    none: 'No rolls yet.',
    ofNight: 'Rolls of night {n}',
    notRolled: 'This device knows no rolls of this night.',
    incomplete: 'Some rolls are not available.',
    roll: 'Roll {n}',
    dice: '{a} and {b}, total {total}.',
    proof: 'Proof',
    proofOf: 'Proof of roll {n}',
    total: '{net} over {rolls} on this device.',
    save: 'Download CSV',
    win: '{bet}: won {n}',
    lose: '{bet}: lost {n}',
    push: '{bet}: returned',
    moved: '{from} moved to {to}',
  },

  missed: {
    title: 'While you were away',
    count: 'You missed {rolls}.',
    won: 'You won {n}.',
    lost: 'You lost {n}.',
    even: 'You came out even.',
    none: 'None of your bets won or lost.',
    partly: 'In the {rolls} found:',
    gone: 'The results of {rolls} are no longer available. Your balance includes them.',
    waiting: 'Not loaded yet: {rolls}.',
    unplaced: 'Not placed, so you kept the chips: {bets}.',
    more: 'Load more',
    back: 'Back to the table',
  },

  proof: {
    title: 'Check the dice',
    intro: 'Every roll leaves a receipt, and this device checks it.',
    none: 'There is no roll to check yet.',
    checking: 'Checking roll {n}…',
    gone: 'The receipt of roll {n} is no longer available.',
    holds: 'Roll {n} at {table} checks out: {a}\u00a0and\u00a0{b}.',
    fails: 'This receipt is not valid. Do not trust what it says.',
    thrown: 'Thrown by {name} at {time}, with the bets locked.',
    house: 'the house',
    signed: 'Signed by {names} ({n} of {all}).',
    dice: 'The dice match the secret key of {names}.',
    diceOfMany: 'The dice match the secret keys of {names}.',
    paid: "Every bet was paid by the table's rules.",
    noBets: 'No bet won or lost.',
    who: 'Who could know the dice?',
    alone: "{names}'s computer rolls the dice alone, so it could know them in advance.",
    dealt: 'Whoever set up this game made the key for the dice, and could know them in advance.',
    all: 'Nobody could know the dice in advance, unless {names} work together.',
    some: 'Nobody could know the dice in advance, unless {n} of {names} work together.',
    bets: 'Payouts',
    heads: ['Player', 'Bet', 'Stake', 'Paid'],
    result: { win: 'won', lose: 'lost', push: 'returned' },
    details: 'Technical details',
    saveGenesis: 'Save the genesis',
    offline: 'The genesis lists this game’s validators. With both files, anybody can check this roll offline:',
    /** The steps of the check, by their names in the core. */
    steps: /** @type {Record<string, string>} */ ({
      subject: 'Roll',
      network: 'Network',
      validators: 'Validators',
      finality: 'Signatures',
      table: 'Table',
      dice_key: 'Dice key',
      throw: 'Throw',
      shares: 'Key shares',
      coin: 'Random value',
      dice: 'Dice',
      bet: 'Bets',
      payout: 'Payouts',
      format: 'File',
      words: 'File',
    }),
    passed: 'passed',
    failed: 'failed',
    save: 'Save the receipt',
    file: 'Check a receipt that somebody sent you',
    tooLarge: 'This file is too large to be a receipt.',
  },

  lobby: {
    title: 'Tables',
    none: 'No table is open yet.',
    noneHere: 'These tables have all closed. There are older ones.',
    noMore: 'No older table is open.',
    open: '{tables} open',
    nobody: 'nobody playing',
    point: 'point {n}',
    comeOut: 'come-out',
    bank: 'bank {n}',
    paused: 'paused',
    lastHand: 'last hand',
    closing: 'closing',
    newer: 'Newer',
    older: 'Older',
    refresh: 'Refresh',
    number: 'Table number',
    go: 'Go',
    unknown: 'Table {n} is not open.',
  },
};
