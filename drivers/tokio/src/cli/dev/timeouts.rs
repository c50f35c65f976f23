//! The limits on waiting for the test network's nodes.

use std::time::Duration;

/// The interval for polling nodes.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The time without progress after which the run fails.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_secs(120);
/// The timeout for the nodes to become idle and agree at the end.
pub(super) const CONVERGE_TIMEOUT: Duration = Duration::from_secs(60);
