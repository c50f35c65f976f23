// @ts-check
/**
 * Breaks, which players ask for, and rests, which start when everybody is away or, in a tournament, when over half
 * of the players are offline. The host's program pauses the table for both, and takes the players' requests from the chat.
 *
 * @module
 */

import { sleep } from '../node/server.js';
import { clock, leadOf, say, sentence } from '../text/format.js';
import { words } from '../text/night.js';
import { byId, mark, put } from '../ui/dom.js';
import { BACK, BREAK } from './rules.js';

/** @typedef {import('../table/game.js').Game} Game */

const text = words.hold;
/** The time after which a request counts as ignored, and the interval at which that is checked. */
const [RESPONSE_MS, CHECK_MS] = [10_000, 100];

let isSending = false;
/** The sentence that screen readers have heard. */
let announced = '';

/** The table's status during a break or rest. @param {Game} game @returns {import('../table/status.js').Status | null} */
export function holdStatusOf({ night: { hold, tournament }, node, seat, isBroke }, isTv = false) {
  if (!hold) return null;
  // No player can end this rest.
  if (tournament && hold.kind === 'rest') return { sentence: text.forOffline, button: 'held' };
  const asker = hold.kind === 'break' && hold.by ? node.company.person(hold.by) : null;
  const pattern = asker ? (asker.isYou && !isTv ? text.askedByYou : text.askedBy) : text.status[hold.kind];
  const until = hold.until_ms ? say(text.until, { time: clock(hold.until_ms) }) : '';
  const button = hold.kind === 'break' ? 'endBreak' : 'endRest';
  return {
    sentence: `${say(pattern, { name: asker?.name ?? '', until })} ${isTv ? text.howOnTv[hold.kind] : text.betsStay}`,
    button: seat?.seated || !isBroke ? button : 'held',
  };
}

/** Highlights the status line during a break or rest, and has screen readers announce it. @param {Game} game */
export function showHold(game) {
  const status = holdStatusOf(game)?.sentence ?? '';
  mark(byId('play'), { 'data-hold': game.night.hold?.kind });
  if (status && status !== announced) put(byId('call'), status);
  announced = status;
}

/** The menu's entry for starting or ending a break. @param {Game} game @returns {import('../menu/menu.js').Entry[]} */
export function holdEntries(game) {
  const { night, seat } = game;
  if (!night.terms || !seat?.seated || seat.hosting?.closing) return [];
  if (night.hold?.kind === 'break') return [{ label: text.end, open: () => endHold(game), place: 'top' }];
  return seat.hosting?.paused || night.terms.breaks_off
    ? []
    : [{ label: text.ask, open: () => askForBreak(game), place: 'top' }];
}

/** @param {Game} game */
async function askForBreak(game) {
  const { night, node, seat } = game;
  const next = night.terms?.next_break;
  const allowedAt = next?.players[node.key.peer] ?? 0;
  if (night.terms?.breaks_off) game.tell(text.off, true);
  else if (next && seat && seat.round < next.round) game.tell(text.tooSoon, true);
  else if (node.condition.time_ms - leadOf(node.condition) < allowedAt)
    game.tell(say(text.tooOften, { time: clock(allowedAt) }), true);
  else await request(game, BREAK, true);
}

/** Ends a break or rest. @param {Game} game */
export async function endHold(game) {
  // An absent player's return ends a rest by itself.
  const isEnough = game.night.hold?.kind === 'rest' && game.seat?.away && game.seat.on_table > 0;
  if ((await game.sit()) && !isEnough) await request(game, BACK, false);
}

/** Sends a line to the host's program, which refuses silently. @param {Game} game @param {string} line @param {boolean} isPaused The state that should follow. */
async function request(game, line, isPaused) {
  const { id, node } = game;
  if (id === null || isSending) return;
  if (game.seat?.hosting?.muted.includes(node.key.peer)) return game.tell(text.muted, true);
  const isRefused = () => isPaused && game.night.terms?.breaks_off;
  const isDone = () => game.id !== id || game.seat?.hosting?.paused === isPaused;
  isSending = true;
  try {
    await node.say(id, line);
    for (let waited = 0; waited < RESPONSE_MS && !isDone() && !isRefused(); waited += CHECK_MS) await sleep(CHECK_MS);
    if (!isDone()) game.tell(isRefused() ? text.off : text.unanswered, true);
  } catch (error) {
    game.tell(sentence(error), true);
  }
  isSending = false;
}
