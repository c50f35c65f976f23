//! Notices that play has ceased because the host has stopped. It needs no proofs, so it also works
//! on a light node that has lost its only peer.

use std::sync::Arc;

use bitcraps_api::StatusView;
use bitcraps_host::api::night_records;
use bitcraps_store::data_dir::DataDir;
use bitcraps_tokio::api_client::Client;
use tokio::sync::Notify;
use tokio::sync::mpsc::Sender;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use super::Update;
use crate::cli::events::{BUSY_INTERVAL, QUIET_INTERVAL};

/// A block that is this much later than the stop shows that play has gone on.
const STOPPING_MS: u64 = 10_000;
/// The number of polls after the host's link has closed within which the node stores its last record.
const RECORD_POLLS: u8 = 10;

/// Reports every stop and return of the table's owner. `links` is notified when a peer comes or goes.
pub(super) async fn watch(client: Client, table: u32, updates: Sender<Update>, links: Arc<Notify>) {
    let mut owner = None;
    let (mut was_stopped, mut stopped_ms, mut polls) = (false, None, 0);
    loop {
        let mut is_host_here = false;
        if owner.is_none() {
            owner = client.table(table).await.ok().map(|table| table.owner);
        }
        // The table's feed reports connection errors.
        if let Some(owner) = &owner
            && let Ok(status) = client.status().await
        {
            if status.peer == *owner {
                return;
            }
            is_host_here = !is_missed(owner, &status);
            if is_host_here {
                (stopped_ms, polls) = (None, 0);
            } else if stopped_ms.is_none() && polls < RECORD_POLLS {
                (stopped_ms, polls) = (signed_stop(&client, owner, table).await, polls + 1);
            }
            let has_stopped =
                stopped_ms.is_some_and(|at| status.time_ms < at.saturating_add(STOPPING_MS));
            if std::mem::replace(&mut was_stopped, has_stopped) != has_stopped
                && updates.send(Update::HostStopped(has_stopped)).await.is_err()
            {
                return;
            }
        }
        sleep(BUSY_INTERVAL).await;
        if is_host_here {
            // A host that is reached through another peer leaves without an event.
            let _ = timeout(QUIET_INTERVAL - BUSY_INTERVAL, links.notified()).await;
        }
    }
}

/// Whether play needs the host, which is not connected. Other validators may play on without it.
fn is_missed(host: &str, status: &StatusView) -> bool {
    let is_connected = status.peers.iter().any(|it| it.peer == host);
    !is_connected && (status.quorum == status.validators || status.peers.is_empty())
}

/// Returns the block time at which the host has stopped, if its latest record of the table says so.
async fn signed_stop(client: &Client, host: &str, table: u32) -> Option<u64> {
    let data_dir = DataDir::new(client.data_dir());
    let nights = spawn_blocking(move || night_records::load(&data_dir)).await.ok()?.ok()?;
    let mut records = nights.iter().rev().map(|night| night.dossier.latest());
    let record = records.find(|own| own.table.0 == table && own.night.host.to_string() == host)?;
    record.view.as_ref()?.plan.stopped_ms
}
