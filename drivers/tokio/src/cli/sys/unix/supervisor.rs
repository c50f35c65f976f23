//! Reports the node's state to systemd (`Type=notify`). Does nothing outside systemd.

use std::time::Duration;

use bitcraps_api::LifeView;
use bitcraps_host::Handle;
use bitcraps_host::api::Probe;
use sd_notify::{NotifyState, notify, watchdog_enabled};
use tokio::time::sleep;

/// The interval between status updates, unless the watchdog needs a shorter one.
const STATUS_INTERVAL: Duration = Duration::from_secs(10);

/// Reports readiness, then the status periodically. Pings the watchdog only while the node is live.
pub(crate) async fn watch(handle: Handle) {
    send(&[NotifyState::Ready]);
    // Half the watchdog timeout, as sd_watchdog_enabled(3) recommends.
    let watchdog = watchdog_enabled().map(|limit| limit / 2);
    loop {
        send(&[NotifyState::Status(&words(&handle.life(), &handle))]);
        if watchdog.is_some() && Probe::Live.examine(Some(&handle)).ok {
            send(&[NotifyState::Watchdog]);
        }
        sleep(watchdog.map_or(STATUS_INTERVAL, |period| period.min(STATUS_INTERVAL))).await;
    }
}

/// Reports that a service other than a node has started.
#[cfg(feature = "internet")]
pub(crate) fn notify_ready() {
    send(&[NotifyState::Ready]);
}

/// Reports that an orderly shutdown has begun.
pub(crate) fn notify_stopping() {
    send(&[NotifyState::Stopping]);
}

fn send(state: &[NotifyState<'_>]) {
    if let Err(error) = notify(state) {
        tracing::debug!(%error, "cannot notify systemd");
    }
}

/// Returns the line that `systemctl status` shows.
fn words(life: &LifeView, handle: &Handle) -> String {
    let state = format!("{:?} at height {}", life.state, handle.status().height);
    let reasons = life.reasons.iter().map(|it| format!("; {}: {}", it.part, it.reason));
    // A newline would start another notification field.
    format!("{state}{}", reasons.collect::<String>()).replace('\n', " ")
}
