// @ts-check
/**
 * The English text of the closing screen.
 *
 * @module
 */

export const words = {
  subject: 'Night {n} · {date}',
  verdict: {
    wins: '{who} wins the night',
    tie: '{who} share first place',
    best: '{who} comes out on top',
    beatHouse: '{who} beat the house',
    lostToHouse: 'The house beat {who}',
    even: 'Everybody broke even',
    nobody: 'Nobody played tonight',
    up: 'Up {chips}.',
    upEach: 'Up {chips} each.',
    down: 'Down {chips}.',
    downEach: 'Down {chips} each.',
    level: 'Broke even.',
    houseWon: 'Nobody beat the house.',
  },
  standings: 'Final standings',
  records: {
    hand: 'Longest hand',
    win: 'Biggest win',
    sevens: 'Sevens',
    among: 'in {rolls}',
    house: 'The house',
  },
  series: {
    title: 'Chips won and lost',
    label: 'A line for each player over {rolls}. The numbers follow.',
    start: 'Start',
    end: 'Roll {n}',
    columns: ['Player', 'Highest', 'Lowest', 'Final'],
  },
  dice: {
    title: 'The dice',
    label: 'How often each total was rolled, and how often fair dice would roll it. The numbers follow.',
    rolled: 'Rolled',
    expected: 'Expected',
    total: 'Total',
  },
  numbers: 'Show the numbers',
  noRolls: 'The dice were not rolled.',
  loading: 'Loading the night’s rolls…',
  waiting: 'Some rolls are missing. The charts and records will appear when the host is back online.',
  missing:
    'Some of the night’s rolls are no longer available, so there are no charts or records. The standings are complete.',
  savePicture: 'Save picture',
  saveCsv: 'Save CSV',
  noPicture: 'This browser cannot make the picture. Take a screenshot instead.',
  next: 'The next night will open on this page.',
  newNight: 'A new night has started.',
};
