//! When the commands that follow a table read it again: after the events that may have changed it,
//! and at intervals for the node's condition, which has no events.

use std::time::Duration;

use bitcraps_api::EventView;
use bitcraps_tokio::api_client::{ClientError, Events};
use tokio::time::{Instant, timeout_at};

/// The interval between checks of the node's condition while it waits for something.
pub(super) const BUSY_INTERVAL: Duration = Duration::from_secs(1);
/// The same while all is well, and so the longest time for which a new problem goes unnoticed.
pub(super) const QUIET_INTERVAL: Duration = Duration::from_secs(5);

/// A pattern for the events that do not change any table.
///
/// A macro, so that the matches that use it stay exhaustive.
macro_rules! non_table_event {
    () => {
        EventView::PeerUp { .. }
            | EventView::PeerDown { .. }
            | EventView::Misbehaved { .. }
            | EventView::Suspicious { .. }
            | EventView::Evidence { .. }
            | EventView::Entered { .. }
            | EventView::Done { .. }
            | EventView::Failed { .. }
            | EventView::KeyProposed { .. }
            | EventView::KeyChanged { .. }
            | EventView::LeftOut {}
            | EventView::Abstains { .. }
            | EventView::Delivered { .. }
            | EventView::Undelivered { .. }
    };
}
pub(super) use non_table_event;

/// Returns whether a peer has come or gone, which may begin or end an outage.
pub(super) const fn is_link_change(event: &EventView) -> bool {
    matches!(event, EventView::PeerUp { .. } | EventView::PeerDown { .. })
}

/// Returns whether the chain may have grown.
pub(super) const fn is_block(event: &EventView) -> bool {
    matches!(event, EventView::Finalized { .. } | EventView::Missed { .. })
}

/// Waits until `latest` or, once an event `matters`, until `earliest`, so that a burst of events
/// causes one read. Returns whether any mattered.
pub(super) async fn wait(
    events: &mut Events,
    earliest: Instant,
    latest: Instant,
    matters: &mut (dyn FnMut(EventView) -> bool + Send),
) -> Result<bool, ClientError> {
    let mut has_mattered = false;
    while let Ok(event) =
        timeout_at(if has_mattered { earliest } else { latest }, events.next()).await
    {
        let stopped = || ClientError::Broken("the node was shut down".into());
        has_mattered |= matters(event?.ok_or_else(stopped)?);
    }
    Ok(has_mattered)
}
