//! `table open`.

use bitcraps_host::api::OperationRequest;

use crate::cli::args::OpenTable;
use crate::cli::hand::{house, invalid_rules};
use crate::cli::session::Session;

/// Opens a table with the given rules, overridden by the other options.
pub(super) async fn run(session: &Session, arguments: OpenTable) -> anyhow::Result<()> {
    let OpenTable { name, bank, min, max, odds, betting_time, rules, change } = arguments;
    let mut house = house(rules.as_deref())?;
    if min.is_some() || max.is_some() {
        house.set_limits(min, max);
    }
    if let Some(odds) = odds {
        house.set_odds(&odds);
    }
    if let Some(seconds) = betting_time {
        house.set_window(u64::from(seconds) * 1000);
    }
    let rules = house.rules("").map_err(|bad| invalid_rules(rules.as_deref(), &bad))?;
    let open = OperationRequest::OpenTable { name, rules: Some(Box::new(rules)), bank };
    session.change(open, change).await
}
