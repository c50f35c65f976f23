//! Collects the results of a radio's scans, advertisements and notifications, for display.

use std::mem;

use bitcraps_api::{AdapterView, BluetoothView, NearbyNodeView};
use bitcraps_protocol::collections::SortedMap;
use tokio::sync::watch;

use crate::radio::{Adapter, Command};
use crate::run::{Near, Report};

/// The recipient of a radio's results that do not affect its links. Clones share their state.
#[derive(Clone, Debug, Default)]
pub struct Monitor(watch::Sender<Activity>);

#[derive(Debug, Default)]
pub(crate) struct Activity {
    adapters: SortedMap<Adapter, AdapterView>,
    limitation: Option<String>,
    /// The copies that the report does not include yet.
    copies: u64,
    copied_bytes: u64,
}

impl Monitor {
    /// Records that a scan has started, or the cause of its failure and the remedy.
    pub fn scanned(&self, adapter: &Adapter, result: Result<(), String>) {
        self.update(adapter, |view| {
            view.scanning = result.is_ok();
            let problem = result.err().map(|reason| format!("cannot scan: {reason}"));
            set_problem(adapter, &mut view.scan_problem, problem);
        });
    }

    /// Records whether an adapter advertises now, or the cause of its failure and the remedy.
    pub fn advertised(&self, adapter: &Adapter, result: Result<bool, String>) {
        self.update(adapter, |view| {
            view.advertising = result == Ok(true);
            let problem = result.err().map(|reason| format!("cannot advertise: {reason}"));
            set_problem(adapter, &mut view.advertising_problem, problem);
        });
    }

    /// Records why this system can never advertise.
    pub fn set_limitation(&self, reason: &str) {
        self.0.send_modify(|activity| activity.limitation = Some(reason.to_owned()));
    }

    /// Records that `frame` was also sent to `others` devices besides its addressee.
    pub fn copied(&self, frame: &[u8], others: usize) {
        self.0.send_if_modified(|activity| {
            activity.copies += others as u64;
            activity.copied_bytes += (others * frame.len()) as u64;
            // The frame's completion wakes the driver anyway.
            false
        });
    }

    /// Forgets the results of an adapter that was switched or removed.
    pub fn reset(&self, adapter: &Adapter) {
        self.0.send_if_modified(|activity| activity.adapters.remove(adapter).is_some());
    }

    /// Records a command as successful, for a radio that reports no results.
    pub(crate) fn assume_success(&self, command: &Command) {
        match command {
            Command::Scan { adapter, .. } => self.scanned(adapter, Ok(())),
            Command::Advertise { adapter, data } => self.advertised(adapter, Ok(data.is_some())),
            Command::Connect { .. } | Command::Disconnect { .. } | Command::Send { .. } => {}
        }
    }

    pub(crate) fn changes(&self) -> watch::Receiver<Activity> {
        self.0.subscribe()
    }

    /// Adds the copies since the last call to `report`.
    pub(crate) fn count_copies(&self, report: &mut Report) {
        self.0.send_if_modified(|activity| {
            report.frames_out += mem::take(&mut activity.copies);
            report.bytes_out += mem::take(&mut activity.copied_bytes);
            false
        });
    }

    /// Combines the results with the driver's `report`.
    pub(crate) fn view(&self, report: &Report) -> BluetoothView {
        let activity = self.0.borrow();
        let adapter = |(name, power_problem): &(String, Option<String>)| {
            let results = activity.adapters.get(&Adapter(name.as_str().into()));
            let mut view = results.filter(|_| power_problem.is_none()).cloned().unwrap_or_default();
            view.name.clone_from(name);
            view.on = power_problem.is_none();
            view.power_problem.clone_from(power_problem);
            view
        };
        let mut view = BluetoothView::default();
        view.failure.clone_from(&report.lost);
        view.limitation.clone_from(&activity.limitation);
        view.adapters = report.adapters.iter().map(adapter).collect();
        view.nearby = nearby(&report.near);
        view.frames_sent = report.frames_out;
        view.bytes_sent = report.bytes_out;
        view
    }

    fn update(&self, adapter: &Adapter, change: impl FnOnce(&mut AdapterView)) {
        self.0.send_modify(|it| change(it.adapters.entry(adapter.clone()).or_default()));
    }
}

/// Warns when a problem begins, not with every retry.
fn set_problem(adapter: &Adapter, current: &mut Option<String>, new: Option<String>) {
    if let (None, Some(problem)) = (&current, &new) {
        tracing::warn!(%adapter, "Bluetooth {problem}");
    }
    *current = new;
}

/// Lists each node once, with its strongest signal, however many adapters it has or reaches.
fn nearby(sightings: &[Near]) -> Vec<NearbyNodeView> {
    let mut nodes = SortedMap::new();
    for near in sightings {
        let best = nodes.entry((near.card.network, near.card.node)).or_insert(near);
        if near.rssi > best.rssi {
            *best = near;
        }
    }
    let hex = |prefix| format!("{:08x}", u32::from_be_bytes(prefix));
    let view = |near: &Near| {
        let mut view = NearbyNodeView::default();
        view.node = hex(near.card.node);
        view.network = hex(near.card.network);
        view.device.clone_from(&near.device);
        view.rssi = near.rssi;
        view
    };
    nodes.into_values().map(view).collect()
}
