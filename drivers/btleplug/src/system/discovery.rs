//! Scans for LE devices only, on Linux.
//!
//! btleplug's scan includes a Bluetooth Classic inquiry, which takes radio time from LE and from
//! audio, so bluer starts the scan instead. BlueZ reports devices to all of its clients, so the
//! results still arrive through btleplug.

use std::pin::pin;

use bluer::{AdapterEvent, DiscoveryFilter, DiscoveryTransport, Session};
use futures_util::stream::{Stream, StreamExt as _};
use tokio::sync::watch;
use tokio::time::timeout;

use super::CALL;
use crate::monitor::Monitor;
use crate::platform::{Failure, Platform};
use crate::radio::Adapter;

/// Starts and stops scans as requested, until the adapter is removed.
pub(super) async fn scan(
    adapter: Adapter,
    session: Session,
    mut wanted: watch::Receiver<bool>,
    monitor: Monitor,
) {
    while wanted.wait_for(|on| *on).await.is_ok() {
        let mut starting = pin!(start(&session, &adapter));
        let started = match timeout(CALL, &mut starting).await {
            Ok(started) => started,
            Err(_) => {
                monitor.scanned(&adapter, Err(Platform::Linux.explain(Failure::NotResponding)));
                // If a cancelled call succeeded later, nothing could stop its scan. bluer itself
                // gives up after two minutes.
                starting.await
            }
        };
        let started = started.map_err(|error| Platform::Linux.explain_error(&error.to_string()));
        monitor.scanned(&adapter, started.as_ref().map(drop).map_err(String::clone));
        let scanning = async {
            let mut events = started.map(Box::pin);
            if let Ok(events) = &mut events {
                // Their queue is unbounded.
                while events.next().await.is_some() {}
            }
            // The stream also ends when BlueZ pauses a scan that it resumes later.
            std::future::pending().await
        };
        let changed = tokio::select! {
            changed = wanted.changed() => changed,
            never = scanning => never,
        };
        if changed.is_err() {
            return;
        }
    }
}

/// Starts a scan, once the previous one has stopped. Dropping the stream stops it.
async fn start(
    session: &Session,
    adapter: &Adapter,
) -> bluer::Result<impl Stream<Item = AdapterEvent> + use<>> {
    let adapter = session.adapter(&adapter.0)?;
    // No UUIDs: BlueZ would look for them in the advertised list of services, for which the
    // advertisement has no room.
    let filter = DiscoveryFilter {
        transport: DiscoveryTransport::Le,
        duplicate_data: true,
        ..DiscoveryFilter::default()
    };
    adapter.set_discovery_filter(filter).await?;
    adapter.discover_devices().await
}
