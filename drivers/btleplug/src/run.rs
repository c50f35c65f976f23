//! The thread that connects the host, the transport and a radio. It restarts a radio that fails or
//! panics.

use std::panic::{self, AssertUnwindSafe};
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{io, thread};

use bitcraps_api::BluetoothView;
use bitcraps_host::api::RadioOffer;
use bitcraps_host::{LinkInbound, LinkSink, Links};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::event::{CloseReason, Endpoint, LinkKind};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::Time;
use bytes::Bytes;
use tokio::runtime::Builder;
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, sleep_until, timeout};

use crate::greeting::Card;
use crate::monitor::Monitor;
use crate::policy::Policy;
use crate::radio::{Command, Condition, Event, Radio};
use crate::transport::{Input, Key, Output, TRANSPORT, Transport};

/// Capacity of the channel for commands to the radio. Further frames are lost, as on the air.
const COMMANDS: usize = 1024;
const EVENTS: usize = 1024;
/// Capacity of the channel for dials. Larger than the node's limit of concurrent dials.
const DIALS: usize = 64;
/// Shortest time between two updates of the report, except for changes of adapters.
const PUBLISH_EVERY: Duration = Duration::from_millis(500);
const PANICKED: &str = "the driver has crashed, which is a bug; it is being restarted";
/// Time for a radio to close its connections at the end.
const GOODBYE: Duration = Duration::from_secs(1);

/// Configuration of the driver.
#[derive(Clone, Debug)]
pub struct Config {
    /// The identity that the node advertises.
    pub card: Card,
    /// Limits on radio time and connections.
    pub policy: Policy,
    /// Random bytes, used for nothing else.
    pub seed: [u8; 32],
}

/// The advice for a failed radio, whose reason already names the remedy.
const NEXT: &str = "the node keeps trying; to play without Bluetooth, use `--bluetooth off`";

/// The Bluetooth links of a node, run on a separate thread. Dropping it closes them.
pub struct Bluetooth {
    stop: watch::Sender<bool>,
    tables: watch::Sender<u8>,
    offer: watch::Sender<Option<RadioOffer>>,
    reaches_game: watch::Sender<bool>,
    thread: Option<thread::JoinHandle<()>>,
    report: Arc<Mutex<Report>>,
}

/// The state of the radio, for display.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The adapters, each with the reason why it cannot be used, if there is one.
    pub adapters: Vec<(String, Option<String>)>,
    /// The cause and a suggested fix, if the radio has failed.
    pub lost: Option<String>,
    /// Nodes in range, of all networks.
    pub near: Vec<Near>,
    /// Number of links.
    pub links: usize,
    /// Number of frames sent, including those of this crate and every copy of a notification.
    pub frames_out: u64,
    /// Size of these frames, in bytes.
    pub bytes_out: u64,
}

/// A node in range.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Near {
    /// Its Bluetooth address.
    pub device: String,
    /// The identity that it claims.
    pub card: Card,
    /// Number of open tables that it advertises. 255 stands for 255 or more.
    pub tables: u8,
    /// Signal strength in dBm, if known.
    pub rssi: Option<i16>,
}

/// The node's state, as far as the transport needs it.
#[derive(Clone)]
struct NodeState {
    /// Number of open tables.
    tables: watch::Receiver<u8>,
    offer: watch::Receiver<Option<RadioOffer>>,
    reaches_game: watch::Receiver<bool>,
}

enum Request {
    Send { link: Key, frame: Bytes },
    Close { link: Key },
}

impl Bluetooth {
    /// Starts discovery and connections on `radio` for the node behind `links`. A failing radio is
    /// not an error; it is retried periodically.
    ///
    /// # Errors
    ///
    /// Fails if the thread cannot be spawned.
    pub fn start(links: Links, config: Config, radio: impl Radio + 'static) -> io::Result<Self> {
        let (stop, stopped) = watch::channel(false);
        let (tables, counted) = watch::channel(0);
        let (offer, offered) = watch::channel(None);
        let (reaches_game, reached) = watch::channel(false);
        let node = NodeState { tables: counted, offer: offered, reaches_game: reached };
        let report = Arc::new(Mutex::new(Report::default()));
        let reported = report.clone();
        let thread = thread::Builder::new()
            .name("bitcraps-bluetooth".to_owned())
            .spawn(move || live(&links, &config, radio, &stopped, &node, &reported))?;
        Ok(Self { stop, tables, offer, reaches_game, thread: Some(thread), report })
    }

    /// Returns the state of the radio.
    pub fn report(&self) -> Report {
        lock(&self.report).clone()
    }

    /// Returns a channel for the number of open tables, which is advertised. 255 stands for 255 or
    /// more.
    pub fn tables(&self) -> watch::Sender<u8> {
        self.tables.clone()
    }

    /// Returns a channel for the data that guests get when they join.
    #[doc(hidden)]
    pub fn offer(&self) -> watch::Sender<Option<RadioOffer>> {
        self.offer.clone()
    }

    /// Returns a channel for whether the node [reaches its game](crate::transport::reaches_game).
    /// It scans less while it does.
    #[doc(hidden)]
    pub fn reaches_game(&self) -> watch::Sender<bool> {
        self.reaches_game.clone()
    }

    /// Closes all links. Blocks until that is done, for a second at most.
    pub fn shut_down(mut self) {
        self.stop.send_replace(true);
        if let Some(thread) = self.thread.take() {
            // A panic has been logged already.
            drop(thread.join());
        }
    }
}

impl Drop for Bluetooth {
    fn drop(&mut self) {
        self.stop.send_replace(true);
    }
}

fn lock(report: &Mutex<Report>) -> std::sync::MutexGuard<'_, Report> {
    report.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs the driver, and restarts it after a panic.
fn live(
    links: &Links,
    config: &Config,
    mut radio: impl Radio,
    stopped: &watch::Receiver<bool>,
    node: &NodeState,
    report: &Mutex<Report>,
) {
    let mut life = 0u64;
    while !*stopped.borrow() && !links.are_over() {
        let runtime = match Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => runtime,
            Err(error) => return tracing::error!(%error, "no Bluetooth: cannot start a runtime"),
        };
        life += 1;
        let rng = Rng::new(config.seed).fork(&format!("life {life}"));
        let mut node = node.clone();
        let open = *node.tables.borrow_and_update();
        let transport = Transport::new(config.card, open, config.policy.clone(), rng);
        let turning = || {
            let driver = Driver::new(links, transport, node, report);
            let retry_after = config.policy.retry_after;
            runtime.block_on(driver.run(&mut radio, stopped.clone(), retry_after));
        };
        if panic::catch_unwind(AssertUnwindSafe(turning)).is_err() {
            tracing::error!("Bluetooth: {PANICKED}");
            let lost = Some(PANICKED.to_owned());
            let mut report = lock(report);
            *report = Report {
                lost,
                frames_out: report.frames_out,
                bytes_out: report.bytes_out,
                ..Report::default()
            };
            show(links, Monitor::default().view(&report));
        }
        // Stops tasks that the radio has left running.
        runtime.shutdown_timeout(GOODBYE);
        let is_over = || *stopped.borrow() || links.are_over();
        let until = Instant::now() + config.policy.retry_after;
        while !is_over() && Instant::now() < until {
            thread::sleep(GOODBYE / 10);
        }
    }
}

/// Passes the radio's state to the host. The problems of an adapter do not degrade the node,
/// whose owner may have switched it off on purpose.
fn show(links: &Links, view: BluetoothView) {
    match &view.failure {
        Some(reason) => links.services().fails("bluetooth", reason, NEXT),
        None if view.adapters.is_empty() => {}
        None => links.services().works("bluetooth"),
    }
    links.services().set_bluetooth(view);
}

/// The driver until it stops or panics.
struct Driver<'a> {
    links: &'a Links,
    transport: Transport,
    node: NodeState,
    report: &'a Mutex<Report>,
    began: Instant,
    monitor: Monitor,
    publish_at: Time,
    /// Whether an update of the report waits for `publish_at`.
    is_report_stale: bool,
    inbounds: SortedMap<Key, LinkInbound>,
    requests: mpsc::UnboundedReceiver<Request>,
    /// Unbounded, since the node sends at most a window of frames for each link.
    requester: mpsc::UnboundedSender<Request>,
    dials: mpsc::Receiver<Endpoint>,
}

/// The node's end of a link.
struct Sink {
    link: Key,
    requests: mpsc::UnboundedSender<Request>,
}

impl<'a> Driver<'a> {
    fn new(
        links: &'a Links,
        transport: Transport,
        node: NodeState,
        report: &'a Mutex<Report>,
    ) -> Self {
        let (requester, requests) = mpsc::unbounded_channel();
        let (dialer, dials) = mpsc::channel(DIALS);
        let refusing = links.clone();
        links.dialer(TRANSPORT, move |endpoint| {
            if let Err(refused) = dialer.try_send(endpoint) {
                refusing.dial_failed(refused.into_inner());
            }
        });
        Self {
            links,
            transport,
            node,
            report,
            began: Instant::now(),
            monitor: Monitor::default(),
            publish_at: Time::ZERO,
            is_report_stale: false,
            inbounds: SortedMap::new(),
            requests,
            requester,
            dials,
        }
    }

    /// Runs until it is stopped or the host has ended.
    async fn run(
        mut self,
        radio: &mut impl Radio,
        mut stopped: watch::Receiver<bool>,
        retry_after: Duration,
    ) {
        loop {
            let (commander, commands) = mpsc::channel(COMMANDS);
            let (reporter, mut events) = mpsc::channel(EVENTS);
            let mut running = pin!(radio.run_monitored(commands, reporter, self.monitor.clone()));
            let lost = tokio::select! {
                () = self.turn(&commander, &mut events, &mut stopped) => None,
                reason = &mut running => Some(reason),
            };
            let Some(reason) = lost else {
                self.say_goodbye(&commander);
                drop(commander);
                drop(timeout(GOODBYE, running).await);
                return;
            };
            self.lose(reason);
            let (nowhere, _nobody) = mpsc::channel(1);
            let (_silent, mut nothing) = mpsc::channel(1);
            tokio::select! {
                () = self.turn(&nowhere, &mut nothing, &mut stopped) => return,
                () = sleep(retry_after) => {}
            }
        }
    }

    /// Passes events between the host, the transport and a radio until it is stopped or the host
    /// has ended.
    async fn turn(
        &mut self,
        commander: &mpsc::Sender<Command>,
        events: &mut mpsc::Receiver<Event>,
        stopped: &mut watch::Receiver<bool>,
    ) {
        let mut results = self.monitor.changes();
        loop {
            self.perform(commander);
            let publish_at = self.is_report_stale.then_some(self.publish_at);
            let deadline =
                self.transport.deadline().into_iter().chain(publish_at).min().map(|at| {
                    let at = Duration::from_micros(at.as_micros());
                    tokio::time::Instant::from_std(self.began + at)
                });
            let due = async {
                match deadline {
                    Some(at) => sleep_until(at).await,
                    None => std::future::pending().await,
                }
            };
            let input = tokio::select! {
                _ = stopped.wait_for(|stopped| *stopped) => return,
                dial = self.dials.recv() => match dial {
                    Some(endpoint) => Input::Dial { endpoint },
                    None => return,
                },
                Some(request) = self.requests.recv() => match request {
                    Request::Send { link, frame } => Input::Send { link, frame },
                    Request::Close { link } => Input::Close { link },
                },
                Some(event) = events.recv() => self.heard(event),
                Ok(()) = self.node.offer.changed() => {
                    self.transport.set_offer(self.node.offer.borrow_and_update().clone());
                    Input::Tick
                }
                Ok(()) = self.node.reaches_game.changed() => {
                    self.transport.set_reaches_game(*self.node.reaches_game.borrow_and_update());
                    Input::Tick
                }
                Ok(()) = self.node.tables.changed() => {
                    Input::Tables { open: *self.node.tables.borrow_and_update() }
                }
                Ok(()) = results.changed() => Input::Tick,
                () = due => Input::Tick,
            };
            let now = self.now();
            self.transport.handle(now, input);
        }
    }

    fn now(&self) -> Time {
        Time::ZERO + self.began.elapsed()
    }

    /// Logs changes of adapters, and returns the event for the transport.
    fn heard(&mut self, event: Event) -> Input {
        if matches!(event, Event::Adapter { .. } | Event::Gone { .. }) {
            self.publish_at = Time::ZERO;
        }
        match &event {
            Event::Adapter { adapter, condition: Condition::On { advertises: true } } => {
                tracing::info!(%adapter, "Bluetooth is on");
            }
            Event::Adapter { adapter, condition: Condition::On { advertises: false } } => {
                tracing::info!(%adapter, "Bluetooth is on; this node finds others, but they cannot \
                    find it, since the adapter or the operating system cannot advertise");
            }
            Event::Adapter { adapter, condition: Condition::Off { reason } } => {
                tracing::warn!(%adapter, "no Bluetooth: {reason}");
            }
            Event::Gone { adapter } => tracing::warn!(%adapter, "a Bluetooth adapter was removed"),
            Event::Seen { .. }
            | Event::Connected { .. }
            | Event::Unreachable { .. }
            | Event::Disconnected { .. }
            | Event::Unheard { .. }
            | Event::Received { .. }
            | Event::Left { .. } => {}
        }
        Input::Radio(event)
    }

    fn perform(&mut self, commander: &mpsc::Sender<Command>) {
        while let Some(output) = self.transport.poll() {
            match output {
                Output::Radio(command) => self.command(commander, command),
                Output::Up { link, mtu, direction, endpoint } => {
                    let there = String::from_utf8_lossy(&endpoint.bytes);
                    tracing::debug!(link = link.0, %there, mtu, ?direction, "Bluetooth link up");
                    let sink = Box::new(Sink { link, requests: self.requester.clone() });
                    let kind = LinkKind::Datagram;
                    // Frames without credit are lost, as on the air.
                    let inbound = self.links.open(kind, mtu, direction, endpoint, sink, || {});
                    self.inbounds.insert(link, inbound);
                }
                Output::Received { link, frame } => {
                    if let Some(inbound) = self.inbounds.get(&link) {
                        drop(inbound.try_receive(frame));
                    }
                }
                Output::Sent { link } => {
                    if let Some(inbound) = self.inbounds.get(&link) {
                        inbound.sent();
                    }
                }
                Output::Down { link } => {
                    tracing::debug!(link = link.0, "Bluetooth link down");
                    self.inbounds.remove(&link);
                }
                Output::DialFailed { endpoint } => self.links.dial_failed(endpoint),
                Output::Discovered { endpoint } => self.links.discovered(endpoint),
            }
        }
        self.publish();
    }

    /// Passes a command to the radio. If its channel is full, the command is dropped: a frame is
    /// lost, and a connection or scan times out.
    fn command(&mut self, commander: &mpsc::Sender<Command>, command: Command) {
        if let Command::Send { frame, .. } = &command {
            let mut report = lock(self.report);
            report.frames_out += 1;
            report.bytes_out += frame.len() as u64;
        }
        let Err(refused) = commander.try_send(command) else { return };
        if let Command::Send { token, .. } = refused.into_inner() {
            let left = Input::Radio(Event::Left { token });
            self.transport.handle(self.now(), left);
        }
    }

    fn publish(&mut self) {
        let now = self.now();
        let mut report = lock(self.report);
        report.links = self.inbounds.len();
        self.is_report_stale = now < self.publish_at;
        if self.is_report_stale {
            return;
        }
        self.publish_at = now + PUBLISH_EVERY;
        let adapters = self.transport.adapters();
        let adapters = adapters.map(|(it, reason)| (it.to_string(), reason.map(Into::into)));
        report.adapters = adapters.collect();
        if !report.adapters.is_empty() {
            report.lost = None;
        }
        let near = self.transport.near(now).map(|(port, sighting)| Near {
            device: port.device.to_string(),
            card: sighting.beacon.card,
            tables: sighting.beacon.tables,
            rssi: sighting.rssi,
        });
        report.near = near.collect();
        self.monitor.count_copies(&mut report);
        show(self.links, self.monitor.view(&report));
    }

    /// The radio has failed, so all links are down.
    fn lose(&mut self, reason: String) {
        lock(self.report).lost = Some(reason);
        self.publish_at = Time::ZERO;
        self.transport.handle(self.now(), Input::Lost);
    }

    fn say_goodbye(&mut self, commander: &mpsc::Sender<Command>) {
        let links: Vec<Key> = self.inbounds.keys().copied().collect();
        for link in links {
            self.transport.handle(self.now(), Input::Close { link });
        }
        self.perform(commander);
    }
}

impl LinkSink for Sink {
    fn send(&mut self, frame: Bytes) {
        // This fails only while the driver restarts, and then its links are down.
        drop(self.requests.send(Request::Send { link: self.link, frame }));
    }

    fn close(&mut self, reason: CloseReason) {
        tracing::debug!(link = self.link.0, ?reason, "Bluetooth link closed");
    }
}

impl Drop for Sink {
    fn drop(&mut self) {
        drop(self.requests.send(Request::Close { link: self.link }));
    }
}
