//! Draws a player's actions at a table: mostly legal actions, and many at the edge of a rule.

#[cfg(any(test, feature = "fuzzing"))]
pub(super) mod guided;

use std::sync::LazyLock;

use bitcraps_protocol::chain::{Operation, TableAction, TableId};
use bitcraps_protocol::craps::{Bet, Chips, Player, Round};
use bitcraps_protocol::identity::PeerId;

use super::Draws;
use crate::oracle::Table;

static BETS: LazyLock<Vec<Bet>> = LazyLock::new(|| Bet::all().collect());
/// The side bets without a number, which are open only at certain times.
static SIDE_BETS: LazyLock<Vec<Bet>> = LazyLock::new(|| {
    Bet::all().filter(|bet| (Bet::Fire..=Bet::TwiceAsHard).contains(bet)).collect()
});

/// An action of one of `players`.
pub(super) fn at_table(
    draws: &mut Draws<'_>,
    table: TableId,
    game: &Table,
    players: &[Player],
) -> (Player, Operation) {
    let anybody = draws.pick(players);
    let is_odd = draws.rarely(10);
    let usually = |player: Option<Player>| player.filter(|it| !is_odd && players.contains(it));
    let seated = usually(draws.any(game.seats.iter().map(|seat| seat.player)));
    let (player, shooter) = (seated.unwrap_or(anybody), usually(game.shooter).unwrap_or(anybody));
    let owner = usually(Some(game.owner)).unwrap_or(anybody);
    let round =
        if draws.rarely(30) { Round(game.round.0 - 1 + 2 * draws.below(2)) } else { game.round };
    let own = draws.any(game.bets_of(player));
    let bet = |draws: &mut Draws<'_>, player, bet| {
        (player, Operation::Bet { table, round, bet, amount: amount(draws, game, player, bet) })
    };
    let manage = |action| (owner, Operation::Manage { table, action });
    match draws.below(if game.is_hosted() { 36 } else { 32 }) {
        _ if game.is_paused() && draws.rarely(6) => manage(TableAction::Pause { paused: false }),
        32 | 33 => manage(owner_action(draws, game, anybody)),
        34 => {
            let bet = draws.any(game.bets_of(player).filter(|bet| game.can_be_called(*bet)));
            let bet = bet.unwrap_or(Bet::BigSix);
            (player, Operation::SetWorking { table, round, bet, on: false })
        }
        35 => match draws.any(game.bets_of(player).filter(|bet| game.can_be_called(*bet))) {
            Some(own) => bet(draws, player, own),
            None => (player, Operation::Ready { table, round }),
        },
        _ if game.shooter.is_none() && !is_odd && !game.is_closing() => {
            (anybody, Operation::Sit { table })
        }
        0..3 if game.point.is_none() => {
            let line = draws.pick(&[Bet::Pass, Bet::DontPass]);
            bet(draws, shooter, line)
        }
        0..3 => {
            let come = draws.pick(&[Bet::Come, Bet::DontCome]);
            bet(draws, player, come)
        }
        3..6 => {
            let odds = draws.any(game.bets_of(player).filter_map(Bet::odds));
            bet(draws, player, odds.or(own).unwrap_or(Bet::PassOdds))
        }
        6..18 => {
            let is_new_hand = game.is_open(Bet::All) && !draws.rarely(3) || draws.rarely(16);
            let any = draws.pick(if is_new_hand { &SIDE_BETS } else { &BETS });
            bet(draws, player, any)
        }
        18 => bet(draws, player, own.unwrap_or(Bet::Field)),
        19..22 => {
            let bet = own.unwrap_or(Bet::Pass);
            let amount = draws.rarely(2).then(|| amount(draws, game, player, bet));
            (player, Operation::TakeDown { table, round, bet, amount })
        }
        22 | 23 => {
            let (bet, on) = (own.unwrap_or(Bet::BigSix), draws.rarely(2));
            (player, Operation::SetWorking { table, round, bet, on })
        }
        24 => (player, Operation::Ready { table, round }),
        25 | 26 => (shooter, Operation::Roll { table, round }),
        27 => (anybody, Operation::Sit { table }),
        28 if draws.rarely(2) => (player, Operation::Stand { table }),
        28 => (shooter, Operation::PassDice { table, round }),
        29 => (
            anybody,
            Operation::Fund { table, amount: Chips(draws.pick(&[5_000, 1, 0, u64::MAX])) },
        ),
        30 => {
            let free = clamp(game.free());
            let amount = Chips(draws.pick(&[
                1,
                50,
                0,
                free.saturating_add(1),
                free.saturating_add(1),
                free,
            ]));
            (owner, Operation::Draw { table, amount })
        }
        _ if draws.rarely(4) => (owner, Operation::CloseTable { table }),
        _ if is_odd => manage(TableAction::Pause { paused: true }),
        _ => (anybody, Operation::Sit { table }),
    }
}

/// One of the owner's tools, aimed at `player` if it takes one.
fn owner_action(draws: &mut Draws<'_>, game: &Table, player: Player) -> TableAction {
    let (is_removed, player) = (game.is_removed(player), PeerId(player.0));
    match draws.below(12) {
        1.. if is_removed => TableAction::Readmit { player },
        0 | 1 => TableAction::Remove { player },
        2 => TableAction::Readmit { player },
        3..5 => TableAction::Mute { player, muted: draws.rarely(2) },
        5..9 => TableAction::Pause { paused: !draws.rarely(3) },
        _ => TableAction::LastHand { called: draws.rarely(3) },
    }
}

/// A few units, or an amount next to a limit, or anything small.
fn amount(draws: &mut Draws<'_>, game: &Table, player: Player, bet: Bet) -> Chips {
    let (unit, edges) = game.edges(player, bet);
    Chips(clamp(match draws.below(8) {
        0..5 => unit * u128::from(1 + draws.below(25)),
        5 | 6 => ((draws.pick(&edges) / unit + u128::from(draws.pick(&[1_u8, 2, 2, 0]))) * unit)
            .saturating_sub(unit),
        _ => draws.below(40).into(),
    }))
}

fn clamp(chips: u128) -> u64 {
    u64::try_from(chips).unwrap_or(u64::MAX)
}
