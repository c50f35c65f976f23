//! The limits on winnings that a night's bank needs, which are no house rules.

use bitcraps_protocol::craps::{Chips, Limit, Limits, Rules};

/// The highest payout of a standard bet, to 1. No limit on winnings rules out its minimum stake.
pub(super) const LONGEST_ODDS: u64 = 1_000;
/// One side bet can win the bank divided by this. A player has at most 32 bets.
pub(super) const SIDE_BET_DIVISOR: u64 = 100;
/// The same for hardways and one-roll bets, whose odds are below 35 to 1.
const PROPOSITION_DIVISOR: u64 = 20;

/// Limits what one long shot can win, because a bet reserves its highest payout in the bank.
pub(super) fn limit_winnings(limits: &mut Limits, bank: u64) {
    for (limit, divisor) in long_shots(limits) {
        let most = (bank / divisor).max(limit.min.0.saturating_mul(LONGEST_ODDS));
        limit.max_win = limit.max_win.min(Chips(most));
    }
}

pub(super) const fn long_shots(limits: &mut Limits) -> [(&mut Limit, u64); 4] {
    let Limits { sides, props, own, hardways, line: _, place: _, field: _ } = limits;
    [
        (sides, SIDE_BET_DIVISOR),
        (props, PROPOSITION_DIVISOR),
        (own, PROPOSITION_DIVISOR),
        (hardways, PROPOSITION_DIVISOR),
    ]
}

/// Returns `rules` without the terms that a night's plan sets.
pub(super) fn without_additions(rules: &Rules) -> Rules {
    let (mut rules, mut usual) = (rules.clone(), Rules::default());
    if rules.max_seats == Rules::MAX_SEATS {
        rules.max_seats = usual.max_seats;
    }
    let pairs = long_shots(&mut rules.limits).into_iter().zip(long_shots(&mut usual.limits));
    for ((limit, _), (usual, _)) in pairs {
        limit.max_win = usual.max_win;
    }
    rules
}
