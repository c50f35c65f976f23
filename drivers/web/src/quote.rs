//! A bet's terms for the page's script (`quoteOf` in `page/felt/bets.js`), which only words them.

use alloc::vec::Vec;

use bitcraps_protocol::craps::{Chips, Dice, Number, Quote, Rules};
use serde_json::{Value, json};

/// Quotes a stake on a bet. `point` is 0 while the puck is off. Returns `None` if the bet or the
/// rules are invalid.
pub(crate) fn quote(rules: Value, bet: &str, point: u8, stake: Chips) -> Option<Value> {
    // The module already reads rules from a `Value`. Any other source would add a second parser.
    let rules: Rules = serde_json::from_value(rules).ok()?;
    let quote = Quote::of(bet.parse().ok()?, &rules, Number::from_total(point));
    let nets: Vec<Option<i64>> =
        (0..36).map(|index| quote.net(stake, Dice::new(index / 6 + 1, index % 6 + 1)?)).collect();
    Some(json!({
        "pays": quote.pays(),
        "unit": quote.unit().0,
        "has_vig": quote.has_vig(),
        "works": quote.works(),
        "stays": quote.stays_after_win(),
        "totals": quote.totals(),
        "nets": nets,
        "prizes": quote.prizes(stake),
    }))
}
