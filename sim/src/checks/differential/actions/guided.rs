//! Draws actions and dice that build on the bets that are up, so that chains of dependent
//! operations are common. Only the fuzz targets use them.

use bitcraps_protocol::chain::{Operation, TableAction, TableId};
use bitcraps_protocol::craps::{Bet, Chips, Dice, Player};

use super::{BETS, Draws, SIDE_BETS, clamp, owner_action};
use crate::oracle::Table;

/// An action that fits the table's state. Before a roll, the caller lets the betting window close.
pub(crate) fn at_table(
    draws: &mut Draws<'_>,
    table: TableId,
    game: &Table,
    players: &[Player],
) -> (Player, Operation) {
    let round = game.round;
    let manage = |action| (game.owner, Operation::Manage { table, action });
    if game.is_paused() && !draws.rarely(3) {
        return manage(TableAction::Pause { paused: false });
    }
    let Some(shooter) = game.shooter else {
        return (draws.pick(players), Operation::Sit { table });
    };
    let player = draws.any(game.seats.iter().map(|seat| seat.player)).unwrap_or(shooter);
    let bet_on = |draws: &mut Draws<'_>, player, bets: &[Bet]| {
        let bet = draws.any(bets.iter().copied().filter(|bet| game.is_open(*bet)));
        (player, add(draws, table, game, (player, bet.unwrap_or(Bet::Field))))
    };
    let line = [Bet::Pass, Bet::DontPass];
    let needs_line = game.point.is_none() && !game.bets_of(shooter).any(|it| line.contains(&it));
    match draws.below(32) {
        0..20 if needs_line => bet_on(draws, shooter, &line),
        0..8 => (shooter, Operation::Roll { table, round }),
        8..13 if game.point.is_some() => bet_on(draws, player, &[Bet::Come, Bet::DontCome]),
        8..16 if game.is_open(Bet::All) => bet_on(draws, player, &SIDE_BETS),
        8..28 => {
            let is_any = draws.rarely(4);
            let fits = |bet: Bet| is_any || bet.odds().is_some_and(|odds| game.is_open(odds));
            match draws.any(game.wagers().filter(|(_, bet)| fits(*bet))) {
                Some(wager) => (wager.0, follow_up(draws, table, game, wager)),
                None => (shooter, Operation::Roll { table, round }),
            }
        }
        28 => (draws.pick(players), Operation::Sit { table }),
        29 if game.is_hosted() => {
            let removed = players.iter().copied().find(|it| game.is_removed(*it));
            manage(owner_action(draws, game, removed.unwrap_or(player)))
        }
        _ => bet_on(draws, player, &BETS),
    }
}

/// The next operation on a bet that is up, or on its odds.
fn follow_up(
    draws: &mut Draws<'_>,
    table: TableId,
    game: &Table,
    (player, bet): (Player, Bet),
) -> Operation {
    let bet = bet.odds().filter(|odds| game.is_open(*odds) && !draws.rarely(6)).unwrap_or(bet);
    let (unit, [minimum, stake, ..]) = game.edges(player, bet);
    let (round, is_off) = (game.round, game.is_called_off(player, bet));
    match draws.below(8) {
        _ if stake == 0 => add(draws, table, game, (player, bet)),
        0..5 if game.can_be_called(bet) && !is_off => {
            Operation::SetWorking { table, round, bet, on: false }
        }
        0..6 => {
            let spare = stake.saturating_sub(minimum.max(1).next_multiple_of(unit));
            let half = stake / unit / 2 * unit;
            let amount = draws.pick(&[unit, unit, half, spare, spare + unit, 1, stake, stake + 1]);
            Operation::TakeDown { table, round, bet, amount: Some(Chips(clamp(amount))) }
        }
        6 if game.can_be_called(bet) => Operation::SetWorking { table, round, bet, on: true },
        _ => add(draws, table, game, (player, bet)),
    }
}

/// Bets an amount of which a part can come down, or one at or just beyond a limit.
fn add(
    draws: &mut Draws<'_>,
    table: TableId,
    game: &Table,
    (player, bet): (Player, Bet),
) -> Operation {
    let (unit, [minimum, _, allowed, covered]) = game.edges(player, bet);
    let (least, most) = (minimum.max(1).next_multiple_of(unit), allowed.min(covered) / unit * unit);
    let amount = match draws.below(16) {
        units @ 0..11 => most.min(least + unit * u128::from(5 + units)),
        _ => draws.pick(&[most, most + unit, least, least - unit, least + 1]),
    };
    Operation::Bet { table, round: game.round, bet, amount: Chips(clamp(amount)) }
}

/// Dice that favour one of the bets that are up, or any total, with extra weight on the point and 7.
pub(crate) fn dice(draws: &mut Draws<'_>, game: &Table) -> Dice {
    let all = (1..=6).flat_map(|first| (1..=6).map(move |second| Dice::new(first, second)));
    let all: Vec<Dice> = all.map(|dice| dice.expect("both faces are 1 to 6")).collect();
    let with_total = |total| all.iter().copied().filter(|dice| dice.total() == total).collect();
    let candidates = match (draws.below(16), draws.any(game.wagers()), game.point) {
        (0..6, Some(wager), _) => game.best_dice(wager, &all),
        (6 | 7, _, Some(point)) => with_total(point),
        (8, ..) => with_total(7),
        _ => with_total(draws.pick(&[4, 5, 6, 8, 9, 10, 2, 3, 11, 12])),
    };
    draws.pick(&candidates)
}
