//! The reason why a side bet's payouts are refused.
//!
//! Consensus cannot afford to compute the edge of a bet over several rolls, so it compares the
//! payouts with a few built-in tables. It thus also refuses some that favour the house.

use alloc::format;
use alloc::string::String;

use bitcraps_protocol::craps::odds::{Fraction, Odds};
use bitcraps_protocol::craps::{Rules, RulesError};

/// Returns a message with the true house edge, if `error` refuses the payouts of a side bet.
pub(super) fn explain(rules: &Rules, error: RulesError) -> Option<String> {
    let RulesError::PlayerEdge { bet } = error else { return None };
    let with_standard_sides = Rules { sides: Rules::default().sides, ..rules.clone() };
    if with_standard_sides.validate() == Err(error) {
        return None;
    }
    let edge = Odds::of(bet, rules)?.per_bet_made;
    let percent = edge.percent(2);
    let cause = if edge < Fraction::new(0, 1) {
        format!("would favour the player, with a house edge of {percent} %")
    } else {
        format!(
            "has a house edge of {percent} %, but validators only compare it with their built-in \
             pay tables, and one of its payouts is higher"
        )
    };
    Some(format!(
        "{bet} {cause}: lower its payout, or set allow_player_edge to true and check all bets with \
         `bitcraps odds --rules FILE`"
    ))
}

#[cfg(test)]
mod tests {
    use crate::house::House;

    #[test]
    fn refusal_gives_the_true_edge() {
        for (file, start) in [
            (
                r#"{"sides":{"fire":{"pays":{"3":"6:1","4":"29:1","5":"149:1","6":"299:1"}}}}"#,
                "fire has a house edge of 20.73 %, but",
            ),
            (
                r#"{"sides":{"small":"99:1"}}"#,
                "small would favour the player, with a house edge of -",
            ),
        ] {
            let reason = House::read(file.as_bytes()).unwrap_err().reason;
            assert!(reason.starts_with(start), "{reason}");
        }
    }
}
