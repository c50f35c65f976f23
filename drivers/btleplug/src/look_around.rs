//! Finds nodes in range, without running one.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::greeting::Beacon;
use crate::radio::{Command, Condition, Event, Radio};
use crate::run::Near;

/// Maximum number of devices in the result.
const MOST: usize = 256;

/// Returns the nodes of all networks that `radio` discovers within `span`.
///
/// # Errors
///
/// Fails if no adapter is on. The message suggests a fix.
pub async fn look_around(mut radio: impl Radio, span: Duration) -> Result<Vec<Near>, String> {
    let (commander, commands) = mpsc::channel(16);
    let (reporter, mut events) = mpsc::channel(256);
    let mut near = BTreeMap::new();
    let mut why_not = None;
    let looking = async {
        while let Some(event) = events.recv().await {
            match event {
                Event::Adapter { adapter, condition: Condition::On { .. } } => {
                    why_not = Some(Ok(()));
                    // The channel has room for a command per adapter.
                    drop(commander.send(Command::Scan { adapter, on: true }).await);
                }
                Event::Adapter { condition: Condition::Off { reason }, .. } => {
                    why_not.get_or_insert(Err(reason));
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
        lost = radio.run(commands, reporter) => return Err(lost),
        _ = timeout(span, looking) => {}
    }
    why_not.unwrap_or_else(|| Err("no Bluetooth adapter responded; scan for longer".to_owned()))?;
    Ok(near.into_values().collect())
}
