// @ts-check
/**
 * The sandbox's English text. `{…}` stands for a value.
 *
 * @module
 */

import { listNames, text } from '../text/format.js';
import { joinText } from '../text/join.js';
import { words as social } from '../text/social.js';
import { words as table } from '../text/table.js';

export const words = {
  name: 'Guest',
  title: 'Validators',
  validator: 'Validator',
  choose: 'The validator to control',
  watching: 'Four programs, the validators, run this table together. Can you stop them?',
  breakIt: 'Break them',
  source: 'Source code',
  speeds: { slow: 'Slow', paused: 'Pause' },
  paused: 'Paused: the network’s clocks have stopped.',
  startOver: 'Start over',
  counts: ['None', 'One', 'Two', 'Three', 'All four'],

  toTournament: 'Play a tournament',

  room: {
    about: 'A short craps tournament: you against three bots.',
    phone: 'Your phone',
    tv: 'TV',
    breakIt: 'Break it',
    claim: 'No server rolls these dice.',
    reason: 'Four programs in this tab make them together.',
    crash: 'Crash one',
    cheat: 'Make one cheat',
    standingIn: 'Playing for you. Tap to take over.',
    openTable: 'Play at an open table',
  },

  progress: {
    loading: 'Loading…',
    key_generation: 'Generating the dice key…',
    opening: 'Opening the table…',
    playing: 'Opening the table…',
  },
  failure: {
    title: 'The sandbox has stopped',
    download: 'Some of its files didn’t load. Check your connection, then start over.',
    browser:
      'This browser can’t run the validators, which need WebAssembly and module workers. Open the page in a current Chrome, Edge, Firefox or Safari.',
    trap: 'The validators’ program has failed. That is a bug, unless the device ran out of memory. Start over with a new network.',
  },

  tour: {
    label: 'Four things to try',
    /** Each button's text before and after its step. */
    steps: [['Crash one', 'Restart it'], ['Crash two', 'Restart one'], ['Cheat', 'See proof'], ['Verify roll']],
  },
  shares: {
    states: { secret: 'secret', sent: 'share sent', used: 'used', spare: 'spare', missing: 'no share' },
    roll: 'Roll {n}',
    next: 'Next roll',
    waiting: 'Any three shares make the dice.',
    arriving: 'Shares sent: {n}. Three must arrive.',
    stopped: 'No dice without three shares.',
    combined: 'Three shares have arrived.',
    made: 'Made from the shares of {who}.',
  },
  conviction: {
    label: 'Proof of cheating',
    title: 'Validator {who} signed both (proof in block {n})',
    fields: ['Vote', 'Block', 'Time', 'Holds'],
    vote: '{kind} view {view}',
    highest: 'view {view}',
    signature: 'Signature',
    twoTimes: 'Votes set the chain’s clock, so an honest validator states just one time per view.',
    contradiction: 'These contradict each other, so an honest validator never signs both.',
  },

  states: {
    voting: 'Voting',
    crashed: 'Crashed',
    cut_off: 'Cut off',
    catching_up: 'Catching up',
    abstaining: 'Abstaining',
    duplicated: 'Cloned',
    marked: 'Caught',
  },
  controls: {
    crash: 'Crash',
    restart: 'Restart',
    cut_off: 'Cut off',
    reconnect: 'Reconnect',
    wipe: 'Wipe disk',
    vote_twice: 'Vote twice',
  },
  refusals: {
    state: 'Not while this validator is {state}.',
    unhealthy: 'This needs all four voting: with a second fault, the chain could stop for good or fork.',
    faulty: 'Four validators tolerate one cheat, and validator {who} has cheated. Start over to try again.',
  },

  /** One sentence each: what has happened, and the rest. */
  summary: {
    starting: ['The validators are starting', ', and generate the dice key together.'],
    healthy: ['All four validators are voting', ', and any three keep the game going. Try to stop it.'],
    crashed: ['Validator {who} has crashed', ', but the other three are a quorum, so the dice roll on.'],
    cut_off: ['Validator {who} is cut off', ', but the other three are a quorum, so the dice roll on.'],
    catching_up: ['Validator {who} is catching up', ', because the other three finalized blocks while it was away.'],
    abstaining: [
      'Validator {who} abstains',
      ' until the others answer, because it could contradict votes that are not on its disk.',
    ],
    duplicated: [
      'A second node has validator {who}’s key',
      ', and is caught once the two sign conflicting votes in one view.',
    ],
    accused: [
      'Validator {reporter} has conflicting votes from validator {who}',
      ', and sends both signatures to the chain as proof.',
    ],
    marked: ['Validator {who} was caught voting twice', ', and the chain has marked its key.'],
    recovered: ['Validator {who} is voting again', ', because it has caught up with the others.'],
    no_quorum: ['{n} validators are down, so there is no quorum', ': the dice stop, and no chip is lost.'],
    stranded: [
      'There is no quorum',
      ', because validator {who} is down, and another one abstains until the others have made progress.',
    ],
  },
  /** The line below: the core's diagnostics, or else a term explained. */
  diagnosis: {
    healthy: 'A validator is a program that votes on every bet, and holds a share of the dice key.',
    marked: 'It votes on until the next change of validators, which removes it. Alone, it cannot alter a roll.',
    stall: 'Validator {reporter} reports: a block is overdue, and it hears nothing from {who}.',
    timedOut: 'Validator {reporter} reports: view {view} failed after {ms} ms, because {why}.',
    skipped: 'Validator {reporter} reports: view {view} was skipped, because {why}.',
    blocks: 'Validator {reporter} reports: validator {who} sent it the blocks up to {n}.',
    snapshot: 'Validator {reporter} reports: it adopted a snapshot of block {n}.',
  },
  noQuorum: 'No quorum: bets and rolls wait until three validators can vote.',

  views: {
    label: 'Votes in each view',
    view: 'View',
    outcome: 'Outcome',
    outcomes: { open: 'Open', notarized: 'Notarized', nullified: 'Nullified', final: 'Block {n}' },
    /** By the names of the core's reasons. */
    failures: /** @type {Record<string, string>} */ ({
      no_proposal: 'No block in time',
      missing_votes: 'Too few votes',
      leader_absent: 'Leader absent',
      leader_on_probation: 'Leader skipped',
      leader_gave_up: 'Leader gave up',
    }),
    legend: 'How to read the votes',
    equivocation: '{who} voted twice',
    transactions: '{n} tx',
    dice: 'Dice: {a} and {b}',
    latest: 'Back to the latest',
  },
  legend: {
    leader: ['Leader', 'Proposes a block. Each turn is a view.'],
    notarize: ['Notarize', '“The leader’s block is valid.”'],
    finalize: ['Finalize', '“Three notarized it, so make it final.”'],
    nullify: ['Nullify', '“No block in time, so skip this view.”'],
    unheard: ['Unheard', 'A vote that was cast while cut off.'],
    copy: ['Clone', 'A second node’s vote, with the same key.'],
  },

  further: {
    entry: 'Host a game night…',
    title: 'Beyond the sandbox',
    /** A heading, its text, a command and the manual's page. */
    sections: [
      [
        'Host a game night',
        'Friends join from their phones, and each holds their own key. In a checkout of BitCraps, with Rust installed, run:',
        'cargo install --locked --path drivers/tokio --features internet\nbitcraps host friday --buy-in 500 --tournament',
        'play/game-night',
      ],
      [
        'Run the simulator',
        'It tries many more faults and hostile strategies than this page, and checks every run against an oracle:',
        'cargo run --release -p bitcraps-sim -- run --draw --seed 42 --html run.html',
        'tutorials/find-a-flaw',
      ],
    ],
    manual: 'Read how in the manual',
    licences: 'Licences of the sandbox’s libraries',
  },
};

/** Lists validators by their numbers. @param {number[]} indexes */
export const listNumbers = (indexes) => listNames(indexes.map((index) => ({ name: String(index + 1) })));

/** Replaces the ordinary page's sentences about a host, friends and Wi-Fi. */
export function rewordPage() {
  const { join, rebuy } = joinText;
  const waiting = 'Waiting for the validators. Restart or reconnect any that are down.';
  Object.assign(join, {
    about: 'A whole network in one tab: watch four validators roll the dice, and try to break them.',
    connecting: words.progress.opening,
    notLoaded: 'The game didn’t load. Check your connection.',
    reload: words.startOver,
  });
  rebuy.requested = 'You asked for a re-buy.';
  Object.assign(text, { reload: words.startOver, noServer: 'No answer. Check your connection.' });
  Object.assign(table.stall, { one: waiting, all: waiting, some: waiting, unknown: waiting, ifLost: '' });
  Object.assign(table.status, {
    slow: waiting,
    stuck: waiting,
    noChips: 'You’re watching. Join to bet.',
    broke: 'You’re out of chips. Re-buys are free.',
    rebuyPending: 'You asked for more chips.',
  });
  Object.assign(table.go, { rebuy: ['Re-buy', 'Get more chips'], rebuyPending: ['Re-buy', 'On its way'] });
  Object.assign(social.proof, { all: join.oneTab, some: join.oneTab });
}
