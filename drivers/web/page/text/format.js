// @ts-check
/**
 * Text formatting, and the names of bets. Each part of the page has its own file of sentences in this folder.
 * `{…}` stands for a value.
 *
 * @module
 */

/** The singular of the words that follow an amount. @type {Record<string, string>} */
const SINGULAR = { chips: 'chip', 'chips are': 'chip is', 'chips come': 'chip comes', 'chips win': 'chip wins' };

/** Puts values into a sentence. `{n} chips` can become `1 chip`, and `a {n}` `an 8`. @param {string} template @param {Record<string, string | number>} values */
export const say = (template, values) =>
  template.replace(/(\ba )?\{(\w+)\}(?: (chips(?: are| come| win)?)\b)?/g, (_, article, name, noun) => {
    const value = String(values[name] ?? `{${name}}`);
    const start = article && /^(8|11)$/.test(value) ? 'an ' : (article ?? '');
    return start + (noun ? `${value} ${value === '1' ? SINGULAR[noun] : noun}` : value);
  });

const numbers = new Intl.NumberFormat('en');

/** An amount of chips, with separators. @param {number} amount */
export const chips = (amount) => numbers.format(amount).replace('-', '−');

/** `+12`, `−5` or `0`. @param {number} amount */
export const signed = (amount) => (amount > 0 ? `+${chips(amount)}` : chips(amount || 0));

/**
 * How far block time is ahead of this device's clock, as it is after a validator's clock was fast. Up to a minute is
 * ordinary skew, and counts as 0.
 *
 * @param {{time_ms: number}} condition
 */
export function leadOf({ time_ms: time }) {
  const lead = time - Date.now();
  return lead > 60_000 ? lead : 0;
}

/** A time of day, with the date unless it is today. @param {number} ms */
export function clock(ms) {
  const date = new Date(ms);
  const time = date.toLocaleTimeString([], { hour: '2-digit', minute: '2-digit' });
  const isToday = date.toDateString() === new Date().toDateString();
  return isToday ? time : `${date.toLocaleDateString()} ${time}`;
}

/** @param {string} words */
export const capital = (words) => words.charAt(0).toUpperCase() + words.slice(1);

/** The causes with which the node reports an outage, in words that are meant for programmers. */
const OUTAGES = ['no_peer', 'no_proof', 'catching_up'];

/** Returns an error's message. @param {any} error */
export const messageOf = (error) =>
  OUTAGES.includes(error?.cause?.code) ? text.noServer : error instanceof Error ? error.message : String(error);

/** Returns an error's message as a sentence. @param {unknown} error */
export const sentence = (error) =>
  capital(messageOf(error))
    .replace('needs 1 chips', 'needs 1 chip')
    .replace(/([^.!?…])$/, '$1.');

export const text = {
  stake: '{n} on {bet}',
  close: 'Close',
  reload: 'Reload',
  again: 'Try again',
  loading: 'Loading…',
  partFailed: 'Part of the page didn’t load. Check your connection.',
  noServer: 'No answer. Check your Wi-Fi and the host’s computer.',
  updateTitle: 'A new version is available',
  update: 'Reload the page to get it. Your chips and bets stay as they are.',

  bets: /** @type {Record<string, string>} */ ({
    pass: 'Pass line',
    dont_pass: 'Don’t pass',
    come: 'Come',
    dont_come: 'Don’t come',
    'odds:pass': 'Pass odds',
    'odds:dont_pass': 'Lay odds',
    big6: 'Big 6',
    big8: 'Big 8',
    field: 'Field',
    any7: 'Any seven',
    any_craps: 'Any craps',
    two: 'Two',
    three: 'Three',
    yo: 'Yo (11)',
    boxcars: 'Twelve',
    c_and_e: 'C & E',
    horn: 'Horn',
    world: 'World',
    three_way: 'Three-way',
    hi_lo: 'Hi-lo',
    hop_sevens: 'Hop the sevens',
    buffalo: 'Buffalo',
    buffalo_yo: 'Buffalo yo',
    over7: 'Over 7',
    under7: 'Under 7',
    low: 'Low',
    high: 'High',
    fire: 'Fire',
    all: 'All',
    tall: 'Tall',
    small: 'Small',
    hot_hand: 'Hot hand',
    flaming_four: 'Flaming four',
    sizzling_six: 'Sizzling six',
    ride_the_line: 'Ride the line',
    replay: 'Replay',
    different_doubles: 'Different doubles',
    hot_roller: 'Hot roller',
    hot_shooter: 'Hot shooter',
    muggsy: 'Muggsy',
    point_seven: 'Point, seven',
    seven_point: 'Seven, point',
    seven_point_seven: 'Seven, point, seven',
    twice_as_hard: 'Twice as hard',
    'fielders:1': 'Fielders 2 3 4',
    'fielders:2': 'Fielders 4 9 10',
    'fielders:3': 'Fielders 10 11 12',
    'repeater_plus:1': 'Repeater 2 or 12',
    'repeater_plus:2': 'Repeater 3 or 11',
    'repeater_plus:3': 'Repeater craps, 11',
  }),
  families: /** @type {Record<string, string>} */ ({
    come: 'Come {n}',
    dont_come: 'Don’t come {n}',
    put: 'Put {n}',
    'odds:come': 'Come odds {n}',
    'odds:dont_come': 'Don’t come odds {n}',
    'odds:put': 'Put odds {n}',
    place: 'Place {n}',
    place_to_lose: 'Place {n} to lose',
    buy: 'Buy {n}',
    lay: 'Lay {n}',
    hard: 'Hard {n}',
    yes: 'Yes {n}',
    no: 'No {n}',
    next: 'Next {n}',
    hop: 'Hop {n}',
    horn_high: 'Horn high {n}',
    fielders: 'Fielders {n}',
    repeater: 'Repeater {n}',
    repeater_plus: 'Repeater plus {n}',
  }),
};

/**
 * Returns `anna, bert and chloe`, or `anna, bert and 4 others` if there are more than `limit`.
 *
 * @param {{name: string}[]} people
 * @param {'conjunction' | 'disjunction'} [type]
 */
export function listNames(people, type = 'conjunction', limit = 6) {
  const names = people.map(({ name }) => name);
  if (names.length > limit) names.splice(limit - 1, Infinity, `${names.length - limit + 1} others`);
  return new Intl.ListFormat('en-GB', { type }).format(names);
}
