// @ts-check
/**
 * The English text of a tournament outside its controller. Its rules are with the other terms, in `night.js`.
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
  atLimit: 'Your score of {n} is too low for more bets. You can always bet the stake.',
  noRebuys: 'A tournament has no re-buys. If you run out, the host gives you each stake.',
  status: {
    over: 'That was the last come-out. The results follow.',
    stakes: 'The stake is {n}. Waiting for {who}.',
  },
};
