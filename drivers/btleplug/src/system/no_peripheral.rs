//! The peripheral role on systems other than Linux, where it is not supported: this machine finds
//! others, but they cannot find it.

use bytes::Bytes;
use futures_util::stream::{self, BoxStream, StreamExt as _};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::central::OutgoingFrame;
use crate::monitor::Monitor;
use crate::radio::{Adapter, Device, Event, Port};

/// Access to the peripheral role, which does not exist here.
pub(super) struct Peripherals;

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
        Ok(Self)
    }

    pub(super) async fn presented(&self) -> Result<BoxStream<'static, Adapter>, String> {
        Ok(stream::pending().boxed())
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
