//! A hostile player's operations at a hosted table, whether or not they are allowed: the owner's
//! tools at any table, sitting down after removal, tying up the bank, and betting at a table that
//! is paused or closing.

use bitcraps_protocol::chain::{Operation, TableAction, TableId};
use bitcraps_protocol::craps::{Bet, Chips, Player, Table};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::rng::Rng;

use super::pick;

/// Returns operations of `player`, who has `balance`, in the order in which to send them.
pub(super) fn operations(
    (id, table): (TableId, &Table),
    player: Player,
    balance: Chips,
    rng: &mut Rng,
) -> Vec<Operation> {
    let round = table.round();
    let bet = |bet, amount| Operation::Bet { table: id, round, bet, amount };
    let manage = |action| Operation::Manage { table: id, action };
    let victim = PeerId(pick(table.seats(), rng).map_or(player, |seat| seat.player).0);
    let is_stopped = table.is_paused() || table.is_closing();
    match rng.below(12) {
        0..6 if table.is_removed(player) => vec![
            Operation::Sit { table: id },
            manage(TableAction::Readmit { player: PeerId(player.0) }),
        ],
        0..6 if is_stopped => vec![
            bet(Bet::Field, Chips(10)),
            Operation::Roll { table: id, round },
            Operation::Sit { table: id },
            Operation::Fund { table: id, amount: Chips(1) },
            manage(TableAction::Pause { paused: false }),
        ],
        0..6 => {
            // This bet pays even money, so the stake is at the limit on bets called off, or above.
            let limit = table.bank().0 / 10;
            let stake = [limit, limit + 1, 5 * limit][rng.below(3) as usize].min(balance.0 / 2);
            vec![
                bet(Bet::BigSix, Chips(stake)),
                Operation::SetWorking { table: id, round, bet: Bet::BigSix, on: false },
                bet(Bet::BigSix, Chips(1)),
            ]
        }
        6 => vec![manage(TableAction::Remove { player: victim })],
        7 => vec![manage(TableAction::Readmit { player: victim })],
        8 => vec![manage(TableAction::Mute { player: victim, muted: rng.below(2) == 0 })],
        9 | 10 => vec![manage(TableAction::Pause { paused: rng.below(2) == 0 })],
        _ => vec![manage(TableAction::LastHand { called: rng.below(2) == 0 })],
    }
}
