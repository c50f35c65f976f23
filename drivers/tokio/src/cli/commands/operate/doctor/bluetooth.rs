//! Checks of the Bluetooth radio. Their problems are warnings, since a node may have other links.

use bitcraps_api::ConditionView;
use bitcraps_host::api::CheckView;
use bitcraps_host::config::Settings;
use bitcraps_tokio_node::radio::inspect;

use crate::cli::output::radio;

const BLUETOOTH: &str = "bluetooth";

/// Adds a running node's radio to `checks`, or else tries the adapters if Bluetooth is enabled.
pub(super) async fn amend(
    condition: Option<&ConditionView>,
    config: &Settings,
    checks: &mut Vec<CheckView>,
) {
    let lines = match condition {
        Some(condition) => {
            // The failure of the whole radio is among the checks, as a failed service.
            let Some(view) = condition.bluetooth.as_ref().filter(|it| it.failure.is_none()) else {
                return;
            };
            radio::lines(view, Some(&condition.status.network))
        }
        None if config.bluetooth.value => {
            inspect(config).await.map(|view| radio::lines(&view, None)).unwrap_or_default()
        }
        None => return,
    };
    checks.extend(lines.iter().map(|line| CheckView::passed(BLUETOOTH, line)));
}
