//! The peripheral role on systems other than Linux, where it is not supported: this machine finds
//! others, but they cannot find it. btleplug scans and connects only over LE there.

use btleplug::api::{Central as _, ScanFilter};
use btleplug::platform::Adapter as Central;
use bytes::Bytes;
use futures_util::stream::{self, BoxStream, StreamExt as _};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

use super::call;
use super::central::OutgoingFrame;
use crate::monitor::Monitor;
use crate::radio::{Adapter, Device, Event, Port};

/// Access to the peripheral role, which does not exist here.
pub(super) struct Peripherals {
    monitor: Monitor,
}

/// An adapter as a peripheral, which does not exist here.
pub(super) enum Peripheral {}

/// Bearer selection, unused here: btleplug connects only over Bluetooth LE.
pub(super) struct LowEnergy;

impl LowEnergy {
    pub(super) async fn is_needed(&self) -> bool {
        false
    }

    pub(super) async fn connect(&self) -> Result<(), String> {
        Err("the radio cannot be chosen on this system".to_owned())
    }
}

impl Peripherals {
    pub(super) async fn open(monitor: Monitor) -> Result<Self, String> {
        monitor.set_limitation(
            "only Linux can advertise, so this computer can join a game over Bluetooth, but the \
             host must run Linux",
        );
        Ok(Self { monitor })
    }

    pub(super) async fn presented(&self) -> Result<BoxStream<'static, Adapter>, String> {
        Ok(stream::pending().boxed())
    }

    /// Returns the task that scans on an adapter while that is `wanted`.
    pub(super) fn scanner(
        &self,
        adapter: Adapter,
        central: &Central,
        wanted: watch::Receiver<bool>,
    ) -> impl Future<Output = ()> + use<> {
        scan(adapter, central.clone(), wanted, self.monitor.clone())
    }

    pub(super) fn low_energy(&self, _port: &Port) -> LowEnergy {
        LowEnergy
    }

    pub(super) async fn serve(
        &self,
        _adapter: &Adapter,
        _events: &mpsc::Sender<Event>,
        _tasks: &mut JoinSet<()>,
    ) -> Result<Option<Peripheral>, String> {
        Ok(None)
    }
}

impl Peripheral {
    pub(super) fn advertise(&self, _data: Option<Bytes>) {
        match *self {}
    }

    pub(super) fn notify(&self, _device: &Device, _outgoing: OutgoingFrame) -> bool {
        match *self {}
    }

    pub(super) fn disconnected(&self, _device: &Device) {
        match *self {}
    }
}

/// Starts and stops scans as requested, until the adapter is removed. Calls are sequential, since
/// a slow service might handle parallel calls in any order.
async fn scan(
    adapter: Adapter,
    central: Central,
    mut wanted: watch::Receiver<bool>,
    monitor: Monitor,
) {
    let mut is_scanning = false;
    while wanted.changed().await.is_ok() {
        let on = *wanted.borrow_and_update();
        // A pause can pass during a slow call.
        if (is_scanning || !on)
            && let Err(reason) = call(central.stop_scan()).await
        {
            tracing::debug!(%adapter, reason, "cannot stop a scan");
        }
        is_scanning = on;
        if on {
            // No filter: it would apply to the advertised list of services, for which the
            // advertisement has no room.
            monitor.scanned(&adapter, call(central.start_scan(ScanFilter::default())).await);
        }
    }
    if is_scanning {
        drop(call(central.stop_scan()).await);
    }
}
