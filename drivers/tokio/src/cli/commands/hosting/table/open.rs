//! `table open`.

use bitcraps_host::ambiguity;
use bitcraps_host::api::OperationRequest;
use bitcraps_protocol::craps::Rules;

use crate::cli::args::{HouseOptions, OpenTable};
use crate::cli::commands::play::hand::{house, invalid_rules, preset};
use crate::cli::output::aside;
use crate::cli::session::Session;

pub(super) async fn run(session: &Session, arguments: OpenTable) -> anyhow::Result<()> {
    let OpenTable { name, bank, house, change } = arguments;
    let rules = Some(Box::new(house_rules(&house)?));
    session.change(OperationRequest::OpenTable { name, rules, bank }, change).await
}

/// Returns the named rules, overridden by the other options.
pub(crate) fn house_rules(options: &HouseOptions) -> anyhow::Result<Rules> {
    let HouseOptions { min, max, odds, betting_time, rules } = options;
    let mut house = house(rules.as_deref())?;
    if min.is_some() || max.is_some() {
        house.set_limits(*min, *max);
    }
    if let Some(odds) = odds {
        if let Some(warning) = ambiguity::odds(odds, None) {
            aside(&format!("warning: --odds: {warning}"));
        }
        house.set_odds(odds);
    }
    if let Some(seconds) = betting_time {
        house.set_window(u64::from(*seconds) * 1000);
    }
    Ok(house.rules("").map_err(|bad| invalid_rules(rules.as_deref(), &bad))?)
}

/// Whether `--rules` names a file rather than a preset.
pub(crate) fn has_rules_file(options: &HouseOptions) -> bool {
    options.rules.as_deref().is_some_and(|named| preset(named).is_none())
}
