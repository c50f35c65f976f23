//! The fair terms: stakes and table limits under which no single bet decides a night
//! (`docs/nights.md`, Fair terms).

use super::{Terms, Tournament};
use crate::craps::{Chips, Limits, Rules};

/// Each round's stake, in hundredths of the starting score.
const STAKE_PERCENT: [u64; 3] = [2, 5, 10];

impl Tournament {
    /// Like [`new`](Self::new), with the fair terms. The table should have [`fair_rules`].
    pub fn fair(chips: u64, come_outs: u32, rules: &Rules, first_roll: u64) -> Self {
        let stakes = stakes(chips, rules);
        Self::on(Terms { chips, stakes, come_outs, first_roll, is_fair: true })
    }
}

/// Returns `rules` with the limits for a fair tournament of `chips`. It only lowers maximums, and
/// applying it again changes nothing.
pub fn fair_rules(mut rules: Rules, chips: u64) -> Rules {
    let [.., stake] = stakes(chips, &rules);
    let Limits { line, place, field, hardways, props, sides, own } = &mut rules.limits;
    for limit in [line, place, field] {
        limit.max = limit.max.min(Chips(stake)).max(limit.min);
    }
    for limit in [hardways, props, sides, own] {
        limit.max_win = limit.max_win.min(Chips(stake));
    }
    rules
}

fn stakes(chips: u64, rules: &Rules) -> [u64; 3] {
    let limit = &rules.limits.line;
    let most = limit.max.0.min(limit.max_win.0);
    STAKE_PERCENT.map(|percent| (chips.saturating_mul(percent) / 100).max(limit.min.0).min(most))
}
