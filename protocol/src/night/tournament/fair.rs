//! The fair terms: stakes and table limits under which no single bet decides a night
//! (`drivers/docs/reference/nights.md`, Fair terms). `tests/fair.rs` measures what they achieve.

use super::{Terms, Tournament};
use crate::craps::odds::Offer;
use crate::craps::{Bet, Chips, Limit, Limits, PerNumber, Ratio, Rules};

/// Each round's stake, in percent of the starting score.
const STAKE_PERCENT: [u64; 3] = [2, 5, 10];
/// The maximum of each kind of bet, in percent of the starting score. That of the line is above the
/// last stake, so that a player who trails can still raise.
const MAX_PERCENT: [(Kind, u64); 7] = [
    (|limits| &mut limits.line, 15),
    (|limits| &mut limits.place, 6),
    (|limits| &mut limits.field, 5),
    (|limits| &mut limits.hardways, 2),
    (|limits| &mut limits.props, 1),
    (|limits| &mut limits.sides, 1),
    (|limits| &mut limits.own, 1),
];
/// The most that a bet other than odds can win, in percent of the starting score.
const MAX_WIN_PERCENT: u64 = 15;
/// With equal multiples, odds merely magnify the flat bet's result, and a player without them is
/// nearly always second. With these, the odds mostly depend on the few points of 4 and 10.
const MAX_ODDS: PerNumber<Ratio> =
    PerNumber { four_ten: Ratio::to(2, 1), ..PerNumber::all(Ratio::to(1, 2)) };
const MAX_DONT_ODDS: PerNumber<Ratio> = PerNumber::all(Ratio::EVEN);
/// The stake, its odds, and two more. Otherwise many bets would add up to an unlimited one.
const MAX_BETS: u16 = 4;
/// After the betting time, the shooter gets as long again, and at least this. The table waits so long
/// for an absent shooter whose stake is up.
const MIN_THROW_MS: u64 = 20_000;

/// Selects the limit of one kind of bet.
type Kind = fn(&mut Limits) -> &mut Limit;

impl Tournament {
    /// Returns a tournament that starts with the table's round `first_roll`. The stakes are 2, 5 and
    /// 10 % of `chips`, within the table's limits. The table should have [`fair_rules`], which do not
    /// change the stakes. Anybody enters, until it gets an [entry list](Self::has_entry_list).
    pub fn new(chips: u64, come_outs: u32, rules: &Rules, first_roll: u64) -> Self {
        let limit = &rules.limits.line;
        let most = limit.max.min(limit.max_win).min(limit.max_win_of_all);
        let stakes = STAKE_PERCENT.map(|percent| share(chips, percent).max(limit.min).min(most).0);
        Self::on(Terms {
            chips,
            stakes,
            come_outs,
            first_roll,
            is_fair: true,
            has_entry_list: false,
        })
    }
}

/// Returns `rules` with the limits for a fair tournament of `chips`. It only lowers maximums, and
/// applying it again changes nothing.
///
/// Every bet stays possible at its minimum, with two exceptions: odds behind a flat bet that is too
/// small for one unit of them, and Yes, No and Next if [`Rules::exact_units`] needs a large unit.
pub fn fair_rules(mut rules: Rules, chips: u64) -> Rules {
    for (kind, percent) in MAX_PERCENT {
        let (stake, win) = lowest_maximums(&rules, kind);
        let limit = kind(&mut rules.limits);
        limit.max = limit.max.min(share(chips, percent).max(stake).max(limit.min));
        limit.max_win = limit.max_win.min(share(chips, MAX_WIN_PERCENT).max(win));
    }
    rules.odds = lower_odds(rules.odds, MAX_ODDS);
    rules.dont_odds = lower_odds(rules.dont_odds, MAX_DONT_ODDS);
    rules.max_bets = rules.max_bets.min(MAX_BETS);
    let throw_ms = rules.window_ms.max(MIN_THROW_MS);
    rules.shooter_ms = rules.shooter_ms.min(rules.window_ms.saturating_add(throw_ms));
    rules
}

/// Whether `rules` limit the bets as [`fair_rules`] does.
pub fn has_fair_limits(rules: &Rules, chips: u64) -> bool {
    Rules { shooter_ms: rules.shooter_ms, ..fair_rules(rules.clone(), chips) } == *rules
}

/// Returns `percent` of `chips`, rounded down. It cannot overflow up to 100 %.
const fn share(chips: u64, percent: u64) -> Chips {
    Chips(chips / 100 * percent + chips % 100 * percent / 100)
}

/// Returns the lowest limits on the stake and on the win at which every bet of this kind can be
/// made. A horn needs 4 chips, for example, and a single chip on the twelve wins 30.
fn lowest_maximums(rules: &Rules, kind: Kind) -> (Chips, Chips) {
    // Exact units reach 300 chips. Such a maximum would not limit the long shots of the same kind.
    let mut marked = Rules { exact_units: false, ..rules.clone() };
    // No valid limit is zero, so this identifies the kind's bets.
    kind(&mut marked.limits).max = Chips::ZERO;
    let (mut stake, mut win) = (Chips::ZERO, Chips::ZERO);
    for bet in Bet::all() {
        if let Some(Offer { minimum, maximum: Chips::ZERO, .. }) = Offer::of(bet, &marked) {
            stake = stake.max(minimum);
            win = win.max(Offer::win_at_minimum(bet, &marked));
        }
    }
    (stake, win)
}

fn lower_odds(odds: PerNumber<Ratio>, most: PerNumber<Ratio>) -> PerNumber<Ratio> {
    let lower = |own: Ratio, most: Ratio| if own.is_at_most(most) { own } else { most };
    PerNumber {
        two_twelve: lower(odds.two_twelve, most.two_twelve),
        three_eleven: lower(odds.three_eleven, most.three_eleven),
        four_ten: lower(odds.four_ten, most.four_ten),
        five_nine: lower(odds.five_nine, most.five_nine),
        six_eight: lower(odds.six_eight, most.six_eight),
    }
}
