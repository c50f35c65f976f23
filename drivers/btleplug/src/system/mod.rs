//! The radio of the machine. Adapters are centrals through btleplug and, on Linux, peripherals
//! through bluer, which also starts the scans there. Both use the system's Bluetooth service.
//!
//! Calls may hang when that service stops, and tasks of these libraries may die unnoticed. So
//! every call has a timeout, and the adapters are checked every few seconds. If that check fails,
//! the whole radio fails and its caller restarts it. A late start of a scan is reported, and
//! then awaited until bluer gives up.

mod central;
#[cfg(target_os = "linux")]
mod discovery;
#[cfg(target_os = "linux")]
mod low_energy;
#[cfg(target_os = "linux")]
mod peripheral;
#[cfg(not(target_os = "linux"))]
#[path = "no_peripheral.rs"]
mod peripheral;

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use bitcraps_protocol::collections::SortedMap;
use btleplug::api::{Central as _, CentralState, Manager as _, Peripheral as _};
use btleplug::platform::{Adapter as Central, Manager, PeripheralId};
use bytes::Bytes;
use futures_util::stream::StreamExt as _;
use tokio::sync::{Mutex, mpsc, watch};
use tokio::task::{JoinError, JoinSet};
use tokio::time::{MissedTickBehavior, interval, timeout};
use uuid::Uuid;

use crate::monitor::Monitor;
use crate::platform::adapters::{AdapterCache, CHECK_INTERVAL};
use crate::platform::{Failure, Platform};
use crate::radio::{Adapter, Command, Condition, Device, Event, Port, Radio, Role};
use central::{Message, OutgoingFrame};
use peripheral::Peripherals;

/// UUID of the service that nodes offer and advertise.
pub const SERVICE: Uuid = Uuid::from_u128(0xb17c_0001_c4a5_4e1d_9a5e_d1ce_7ab1_e000);
/// UUID of its first characteristic. Centrals write to it without response, and subscribe to it.
///
/// If it is readable, its one byte added to this UUID names an equivalent characteristic, on which
/// the reader does not receive the frames of other centrals.
pub const FRAMES: Uuid = Uuid::from_u128(0xb17c_0002_c4a5_4e1d_9a5e_d1ce_7ab1_e000);

/// Timeout of a call to the Bluetooth service. On a slow machine it can stall for many seconds and
/// then recover, and a shorter timeout would close working links.
const CALL: Duration = Duration::from_secs(20);
/// Maximum number of known devices for each adapter. Any of them is forgotten if there are more.
const DEVICES: usize = 512;
/// Capacity of the channel for events of the adapters.
const NEWS: usize = 256;
/// The signal strength by which a controller says that it has not measured one.
const UNKNOWN_RSSI: i16 = 127;

static ADAPTERS: AdapterCache<Central> = AdapterCache::new(Platform::CURRENT);

/// The radio of the machine.
#[derive(Clone, Debug, Default)]
pub struct System {
    /// System names of the adapters to use. If empty, all are used.
    pub adapters: Vec<String>,
}

enum AdapterEvent {
    Seen { device: Device, id: PeripheralId, rssi: Option<i16>, data: Option<Bytes> },
    Disconnected { device: Device },
    Powered,
    Failed { reason: String },
}

/// The radio until it stops or fails.
struct Running {
    only: Vec<String>,
    manager: Manager,
    peripherals: Peripherals,
    events: mpsc::Sender<Event>,
    monitor: Monitor,
    news: mpsc::Sender<(Adapter, AdapterEvent)>,
    adapters: SortedMap<Adapter, AdapterState>,
    /// All tasks, so that a panic in one is noticed.
    tasks: JoinSet<()>,
}

struct AdapterState {
    central: Central,
    power: CentralState,
    /// Whether it should scan.
    scans: watch::Sender<bool>,
    peripheral: Option<peripheral::Peripheral>,
    /// The devices that advertise the service.
    known: SortedMap<Device, Known>,
    /// Connections made by this adapter.
    ports: SortedMap<Device, mpsc::UnboundedSender<Message>>,
    watcher: tokio::task::AbortHandle,
}

/// A device that advertises the service.
struct Known {
    id: PeripheralId,
    data: Bytes,
    /// Held by the task that uses the connection, since there may be only one.
    turn: Arc<Mutex<()>>,
}

impl Radio for System {
    async fn run(
        &mut self,
        commands: mpsc::Receiver<Command>,
        events: mpsc::Sender<Event>,
    ) -> String {
        self.run_monitored(commands, events, Monitor::default()).await
    }

    async fn run_monitored(
        &mut self,
        commands: mpsc::Receiver<Command>,
        events: mpsc::Sender<Event>,
        monitor: Monitor,
    ) -> String {
        match run(self.adapters.clone(), commands, events, monitor).await {
            Ok(()) => "shutdown requested".to_owned(),
            Err(reason) => reason,
        }
    }
}

async fn run(
    only: Vec<String>,
    mut commands: mpsc::Receiver<Command>,
    events: mpsc::Sender<Event>,
    monitor: Monitor,
) -> Result<(), String> {
    let manager = call(Manager::new()).await?;
    let peripherals = Peripherals::open(monitor.clone()).await?;
    let mut presented = peripherals.presented().await?;
    let (news, mut incoming_news) = mpsc::channel(NEWS);
    let adapters = SortedMap::new();
    let tasks = JoinSet::new();
    let mut running =
        Running { only, manager, peripherals, events, monitor, news, adapters, tasks };
    let mut look = interval(CHECK_INTERVAL);
    look.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = look.tick() => running.look().await?,
            command = commands.recv() => match command {
                Some(command) => running.execute(command).await,
                None => return running.end().await,
            },
            Some((adapter, news)) = incoming_news.recv() => running.hear(adapter, news).await?,
            Some(adapter) = presented.next() => running.begin_anew(adapter).await?,
            Some(ended) = running.tasks.join_next() => check(ended)?,
        }
    }
}

/// Returns an error if a task has panicked.
fn check(ended: Result<(), JoinError>) -> Result<(), String> {
    match ended {
        Err(error) if error.is_panic() => {
            Err("a task of the driver has crashed, which is a bug; it is being restarted"
                .to_owned())
        }
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Calls the Bluetooth service with a timeout.
async fn call<T, E: std::fmt::Display>(
    call: impl Future<Output = Result<T, E>>,
) -> Result<T, String> {
    match timeout(CALL, call).await {
        Ok(Ok(answer)) => Ok(answer),
        Ok(Err(error)) => Err(Platform::CURRENT.explain_error(&error.to_string())),
        Err(_) => Err(Platform::CURRENT.explain(Failure::NotResponding)),
    }
}

/// Returns the UUID of the characteristic with the number `slot`.
fn slot_uuid(slot: u8) -> Uuid {
    Uuid::from_u128(FRAMES.as_u128() + u128::from(slot))
}

/// Returns the reason why an adapter cannot be used. btleplug reports a disabled or unsupported one
/// as `Unknown`.
const fn power_failure(power: &CentralState) -> Option<Failure> {
    match power {
        CentralState::PoweredOn => None,
        CentralState::PoweredOff => Some(Failure::SwitchedOff),
        CentralState::Unknown => Some(Failure::Unavailable),
    }
}

/// Returns the address of a device. BlueZ identifies devices by a path, other systems by their own
/// ids.
fn device_of(id: &PeripheralId) -> Device {
    let name = id.to_string();
    let name = match name.rsplit_once("dev_") {
        Some((_, address)) => address.replace('_', ":"),
        None => name,
    };
    Device(name.into())
}

impl Running {
    /// Looks for new, changed and removed adapters.
    async fn look(&mut self) -> Result<(), String> {
        let mut present = SortedMap::new();
        let manager = self.manager.clone();
        let query = async move { manager.adapters().await.map_err(|error| error.to_string()) };
        for central in call(ADAPTERS.list(query)).await? {
            // It may have been removed between the two calls.
            let Ok(info) = call(central.adapter_info()).await else { continue };
            let name = info.split_whitespace().next().unwrap_or(&info).to_owned();
            if self.only.is_empty() || self.only.contains(&name) {
                // On Windows all adapters have the same name, and share one scanner.
                present.entry(Adapter(name.into())).or_insert(central);
            }
        }
        let gone: Vec<Adapter> =
            self.adapters.keys().filter(|it| !present.contains_key(*it)).cloned().collect();
        for adapter in gone {
            self.remove(&adapter);
            self.report(Event::Gone { adapter }).await;
        }
        if present.is_empty() {
            return Err(match self.only.as_slice() {
                [] => "this machine has no Bluetooth adapter; plug one in".to_owned(),
                only => format!(
                    "this machine has no Bluetooth adapter {}; plug it in",
                    only.join(" or ")
                ),
            });
        }
        for (adapter, central) in present {
            self.look_at(adapter, central).await?;
        }
        Ok(())
    }

    /// An adapter was replaced, or the Bluetooth service was restarted.
    async fn begin_anew(&mut self, adapter: Adapter) -> Result<(), String> {
        if self.adapters.contains_key(&adapter) {
            self.remove(&adapter);
            self.report(Event::Gone { adapter }).await;
        }
        self.look().await
    }

    async fn look_at(&mut self, adapter: Adapter, central: Central) -> Result<(), String> {
        let power = call(central.adapter_state()).await?;
        match self.adapters.get(&adapter) {
            Some(known) if known.power == power => return Ok(()),
            Some(_) | None => self.remove(&adapter),
        }
        let mut peripheral = None;
        let failure = power_failure(&power);
        if failure.is_none() {
            match self.peripherals.serve(&adapter, &self.events, &mut self.tasks).await {
                Ok(serving) => peripheral = serving,
                Err(reason) => self.monitor.advertised(&adapter, Err(reason)),
            }
        }
        let (scans, scanning) = watch::channel(false);
        self.tasks.spawn(self.peripherals.scanner(adapter.clone(), &central, scanning));
        let watching = central::watch(adapter.clone(), central.clone(), self.news.clone());
        let condition = match failure {
            None => Condition::On { advertises: peripheral.is_some() },
            Some(failure) => Condition::Off { reason: Platform::CURRENT.explain(failure) },
        };
        let air = AdapterState {
            central,
            power,
            scans,
            peripheral,
            known: SortedMap::new(),
            ports: SortedMap::new(),
            watcher: self.tasks.spawn(watching),
        };
        self.adapters.insert(adapter.clone(), air);
        self.report(Event::Adapter { adapter, condition }).await;
        Ok(())
    }

    fn remove(&mut self, adapter: &Adapter) {
        self.monitor.reset(adapter);
        if let Some(air) = self.adapters.remove(adapter) {
            air.watcher.abort();
        }
    }

    async fn execute(&mut self, command: Command) {
        match command {
            Command::Scan { adapter, on } => {
                if let Some(air) = self.adapters.get(&adapter) {
                    air.scans.send_replace(on);
                }
            }
            Command::Advertise { adapter, data } => {
                let air = self.adapters.get(&adapter);
                if let Some(peripheral) = air.and_then(|air| air.peripheral.as_ref()) {
                    peripheral.advertise(data);
                }
            }
            Command::Connect { port } => self.connect(port).await,
            Command::Disconnect { port } => {
                let Some(air) = self.adapters.get_mut(&port.adapter) else { return };
                // Its task closes the connection after the frames that it still has to send.
                let had = air.ports.remove(&port.device).is_some();
                if let (false, Some(known)) = (had, air.known.get(&port.device)) {
                    let (central, id) = (air.central.clone(), known.id.clone());
                    self.tasks.spawn(async move {
                        if let Ok(device) = call(central.peripheral(&id)).await {
                            drop(call(device.disconnect()).await);
                        }
                    });
                }
            }
            Command::Send { port, role, frame, token } => {
                let air = self.adapters.get(&port.adapter);
                let outgoing = OutgoingFrame { frame, token };
                let is_taken = air.is_some_and(|air| match role {
                    Role::Central => air
                        .ports
                        .get(&port.device)
                        .is_some_and(|it| it.send(Message::Send(outgoing)).is_ok()),
                    Role::Peripheral => {
                        air.peripheral.as_ref().is_some_and(|it| it.notify(&port.device, outgoing))
                    }
                });
                if !is_taken {
                    self.report(Event::Left { token }).await;
                }
            }
        }
    }

    async fn connect(&mut self, port: Port) {
        let Some(air) = self.adapters.get_mut(&port.adapter) else { return };
        let Some(known) = air.known.get(&port.device) else {
            let reason = "the device has not been discovered".to_owned();
            return self.report(Event::Unreachable { port, reason }).await;
        };
        let (id, turn) = (known.id.clone(), known.turn.clone());
        // Forget connections that have ended.
        air.ports.retain(|_, messages| !messages.is_closed());
        let (messages, receiver) = mpsc::unbounded_channel();
        air.ports.insert(port.device.clone(), messages);
        let (central, events) = (air.central.clone(), self.events.clone());
        let low_energy = self.peripherals.low_energy(&port);
        self.tasks.spawn(central::serve(central, id, port, low_energy, turn, receiver, events));
    }

    async fn hear(&mut self, adapter: Adapter, news: AdapterEvent) -> Result<(), String> {
        let Some(air) = self.adapters.get_mut(&adapter) else { return Ok(()) };
        match news {
            AdapterEvent::Seen { device, id, rssi, data } => {
                if let Some(data) = data {
                    if air.known.len() >= DEVICES && !air.known.contains_key(&device) {
                        air.known.pop_first();
                    }
                    let new = || Known { id, data: Bytes::new(), turn: Arc::default() };
                    air.known.entry(device.clone()).or_insert_with(new).data = data;
                }
                if let Some(known) = air.known.get(&device) {
                    let data = known.data.clone();
                    let rssi = rssi.filter(|rssi| *rssi != UNKNOWN_RSSI);
                    let seen = Event::Seen { port: Port { adapter, device }, rssi, data };
                    // Dropped if there is no room; the device will be heard again soon.
                    drop(self.events.try_send(seen));
                }
            }
            AdapterEvent::Disconnected { device } => {
                if let Some(peripheral) = &air.peripheral {
                    peripheral.disconnected(&device);
                }
                if let Some(messages) = air.ports.get(&device) {
                    // This fails if its task has already ended.
                    drop(messages.send(Message::Ended));
                }
                self.report(Event::Disconnected { port: Port { adapter, device } }).await;
            }
            AdapterEvent::Powered => self.look().await?,
            AdapterEvent::Failed { reason } => return Err(reason),
        }
        Ok(())
    }

    /// Sends an event that must not be lost.
    async fn report(&self, event: Event) {
        // This fails only when the driver stops.
        drop(self.events.send(event).await);
    }

    /// Closes all connections after the frames that they still have to send.
    async fn end(mut self) -> Result<(), String> {
        // Dropping an adapter ends its tasks.
        for air in std::mem::take(&mut self.adapters).into_values() {
            air.watcher.abort();
        }
        while let Some(ended) = self.tasks.join_next().await {
            check(ended)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_panicked_task_fails_the_radio() {
        let mut tasks = JoinSet::new();
        tasks.spawn(async { panic!("scripted") });
        let reason = check(tasks.join_next().await.unwrap()).unwrap_err();
        assert!(reason.contains("restarted"), "{reason}");
        tasks.spawn(async {});
        tasks.spawn(std::future::pending()).abort();
        while let Some(ended) = tasks.join_next().await {
            assert_eq!(check(ended), Ok(()));
        }
    }

    #[tokio::test]
    async fn missing_bus_or_adapter_fails_with_advice() {
        // Whatever this machine has: no adapter of this name.
        let mut system = System { adapters: vec!["no such adapter".to_owned()] };
        let (_commander, commands) = mpsc::channel(1);
        let (reporter, _events) = mpsc::channel(1);
        let reason = system.run(commands, reporter).await;
        assert!(
            ["start", "plug", "restart", "must be"].iter().any(|it| reason.contains(it)),
            "{reason}"
        );
    }
}
