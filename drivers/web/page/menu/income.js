// @ts-check
/**
 * Announces chips that arrive from another player or the host. The node reports only the balance, so this is a rise that
 * nothing at the table explains. Chips that arrive together with a roll are not announced.
 *
 * @module
 */

import { chips, say } from '../text/format.js';

/** @typedef {import('../table/game.js').Game} Game */

const RECEIVED = 'You received {n} chips.';

/** The facts that change whenever the table pays the player or returns a bet. @param {Game} game */
const stateOf = ({ seat }) =>
  seat && JSON.stringify([seat.player, seat.table, seat.round, seat.rolling, seat.on_table]);

/** @param {Game} game @param {import('./rebuy.js').Rebuy} rebuy */
export function announceIncome(game, rebuy) {
  let before = { state: stateOf(game), balance: game.seat?.balance ?? 0 };
  // The request can end before the balance shows its chips.
  let awaitsRebuy = false;
  rebuy.addEventListener('change', () => (awaitsRebuy ||= rebuy.isPending));
  game.addEventListener('change', async () => {
    const now = { state: stateOf(game), balance: game.seat?.balance ?? 0 };
    const amount = now.state === before.state ? now.balance - before.balance : 0;
    before = now;
    if (amount <= 0) return;
    // A re-buy has its own message, and a tournament a score in place of chips.
    const isSilent = awaitsRebuy || game.night.tournament;
    awaitsRebuy = false;
    if (isSilent) return;
    // The balance may be from a later block than the table.
    await game.refresh();
    if (stateOf(game) === now.state) game.tell(say(RECEIVED, { n: chips(amount) }));
  });
}
