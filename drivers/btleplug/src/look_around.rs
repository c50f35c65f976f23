//! Finds nodes in range and tries the adapters, without running a node.

use std::time::Duration;

use bitcraps_api::BluetoothView;
use bitcraps_protocol::collections::SortedMap;
use bytes::Bytes;
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::greeting::Beacon;
use crate::monitor::Monitor;
use crate::radio::{Command, Condition, Event, Radio};
use crate::run::{Near, Report};

/// Maximum number of devices in the result.
const MOST: usize = 256;
/// The data of a trial advertisement. It is no beacon, so nodes ignore it.
const TRIAL: &[u8] = &[0];

/// Returns the nodes of all networks that `radio` discovers within `span`.
///
/// # Errors
///
/// Fails if no adapter can scan. The message suggests a fix.
pub async fn look_around(radio: impl Radio, span: Duration) -> Result<Vec<Near>, String> {
    let monitor = Monitor::default();
    let report = survey(radio, span, None, monitor.clone()).await;
    monitor.view(&report).why_not_scanning().map_or(Ok(report.near), Err)
}

/// Lets each adapter of `radio` scan and advertise for `span`, and returns the results.
pub async fn inspect(radio: impl Radio, span: Duration) -> BluetoothView {
    let monitor = Monitor::default();
    let report = survey(radio, span, Some(Bytes::from_static(TRIAL)), monitor.clone()).await;
    monitor.view(&report)
}

async fn survey(
    mut radio: impl Radio,
    span: Duration,
    advertisement: Option<Bytes>,
    monitor: Monitor,
) -> Report {
    let (commander, commands) = mpsc::channel(16);
    let (reporter, mut events) = mpsc::channel(256);
    let mut near = SortedMap::new();
    let mut adapters = SortedMap::new();
    let looking = async {
        while let Some(event) = events.recv().await {
            match event {
                Event::Adapter { adapter, condition: Condition::On { advertises } } => {
                    adapters.insert(adapter.to_string(), None);
                    let scan = Command::Scan { adapter: adapter.clone(), on: true };
                    drop(commander.send(scan).await);
                    if advertises && advertisement.is_some() {
                        let data = advertisement.clone();
                        drop(commander.send(Command::Advertise { adapter, data }).await);
                    }
                }
                Event::Adapter { adapter, condition: Condition::Off { reason } } => {
                    adapters.insert(adapter.to_string(), Some(reason));
                }
                Event::Seen { port, rssi, data } => {
                    let Some(Beacon { card, tables }) = Beacon::decode(&data) else { continue };
                    if near.len() < MOST || near.contains_key(&port.device) {
                        let device = port.device.to_string();
                        near.insert(port.device, Near { device, card, tables, rssi });
                    }
                }
                Event::Gone { .. }
                | Event::Unheard { .. }
                | Event::Connected { .. }
                | Event::Unreachable { .. }
                | Event::Disconnected { .. }
                | Event::Received { .. }
                | Event::Left { .. } => {}
            }
        }
    };
    tokio::select! {
        lost = radio.run_monitored(commands, reporter, monitor) => {
            return Report { lost: Some(lost), ..Report::default() };
        }
        _ = timeout(span, looking) => {}
    }
    let silence =
        "no Bluetooth adapter responded; allow Bluetooth if the system asks, and try again";
    Report {
        lost: adapters.is_empty().then(|| silence.to_owned()),
        adapters: adapters.into_iter().collect(),
        near: near.into_values().collect(),
        ..Report::default()
    }
}
