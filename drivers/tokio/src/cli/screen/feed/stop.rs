//! Notices that play has ceased because the host has stopped. It needs no proofs, so it also works
//! on a light node that has lost its only peer.

use std::time::Duration;

use bitcraps_host::api::night::STOPPED;
use bitcraps_host::api::{LineView, StatusView};
use bitcraps_tokio::api_client::Client;
use tokio::sync::mpsc::Sender;
use tokio::time::sleep;

use super::Update;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A block that is this much later than the notice shows that play has gone on.
const STOPPING_MS: u64 = 10_000;

/// Reports every stop and return of the table's owner.
pub(super) async fn watch(client: Client, table: u32, updates: Sender<Update>) {
    let mut owner = None;
    let mut was_stopped = false;
    loop {
        if owner.is_none() {
            owner = client.table(table).await.ok().map(|table| table.owner);
        }
        // The table's feed reports connection errors.
        if let Some(owner) = &owner
            && let Ok(chat) = client.lines_of(Some(table), None).await
            && let Ok(status) = client.status().await
            && has_stopped(owner, &chat.lines, &status) != was_stopped
        {
            was_stopped = !was_stopped;
            if updates.send(Update::HostStopped(was_stopped)).await.is_err() {
                return;
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn has_stopped(host: &str, chat: &[LineView], status: &StatusView) -> bool {
    let notice = chat.iter().rfind(|line| line.from == host && line.text == STOPPED);
    let is_connected = status.peer == host || status.peers.iter().any(|it| it.peer == host);
    // Other validators may play on without the host.
    let is_needed = status.quorum == status.validators || status.peers.is_empty();
    notice.is_some_and(|line| status.time_ms < line.at_ms.saturating_add(STOPPING_MS))
        && is_needed
        && !is_connected
}
