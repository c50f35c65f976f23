//! The transport makes all decisions of the driver: which devices to report to the node, when to
//! connect, which frame belongs to which link, and when to scan and to advertise. It is a pure
//! state machine without radio, clock or thread.
//!
//! A link is a connection over which both sides have exchanged hello and welcome. One connection
//! can carry two links: one that this side opened as a central, and one that the other side opened.
//! So a link may end while its connection stays for the other one.
//!
//! Frames arrive complete or not at all, perhaps late, twice or out of order. The node's mesh takes
//! care of that.

mod dials;
mod handshake;
mod schedule;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::time::Duration;

use bitcraps_host::api::RadioOffer;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::event::{Direction, Endpoint};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::Time;
use bytes::Bytes;

use crate::greeting::{
    Beacon, Card, Channel, HEADER_BYTES, LEAST_FRAME_BYTES, MOST_FRAME_BYTES, Nonce, Packet,
};
use crate::join::Server;
use crate::policy::{Duty, Policy};
use crate::radio::{self, Adapter, Command, Condition, Device, Port, Role, Token};
use crate::sightings::{Sighting, Sightings};
use dials::{Attempt, Dials, Waiting};
use schedule::EXPECT_PEER;
#[doc(hidden)]
pub use schedule::reaches_game;

/// Number of this transport in an [`Endpoint`], whose bytes are the address of the device as text.
pub const TRANSPORT: u8 = Endpoint::BLUETOOTH;

/// Maximum number of adapters. More are ignored.
const ADAPTERS: usize = 16;

/// Time for which a link to a node keeps its other addresses from being dialled. A node has several
/// if it has several adapters or changes its address. The time is limited because nobody has proven
/// that the addresses belong to the same node.
const REDIAL_SUPPRESSION: Duration = Duration::from_secs(300);

/// Token of frames whose completion is ignored.
const NOBODY: Token = Token(0);

/// Identifies a link within this driver. Never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key(pub u64);

/// Inputs of the transport.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The node dials a device. Ends with [`Output::Up`] or [`Output::DialFailed`].
    Dial {
        /// The device.
        endpoint: Endpoint,
    },
    /// The node sends a frame. Ends with [`Output::Sent`], unless the link goes down first.
    Send {
        /// The link.
        link: Key,
        /// The frame, not longer than the MTU of the link.
        frame: Bytes,
    },
    /// The node closes a link.
    Close {
        /// The link.
        link: Key,
    },
    /// An event of the radio.
    Radio(radio::Event),
    /// The radio has failed, so all adapters are gone.
    Lost,
    /// The number of open tables has changed.
    Tables {
        /// Number of open tables. 255 stands for 255 or more.
        open: u8,
    },
    /// The deadline has passed.
    Tick,
}

/// Outputs of the transport.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// A command to the radio.
    Radio(Command),
    /// A link is up.
    Up {
        /// The link.
        link: Key,
        /// Longest frame of the node on this link, in bytes.
        mtu: u32,
        /// Which side opened it.
        direction: Direction,
        /// The device on the other side.
        endpoint: Endpoint,
    },
    /// A frame has arrived.
    Received {
        /// The link.
        link: Key,
        /// The frame.
        frame: Bytes,
    },
    /// The oldest unfinished [`Input::Send`] on a link has ended, whether or not the frame was
    /// sent.
    Sent {
        /// The link.
        link: Key,
    },
    /// A link is down.
    Down {
        /// The link.
        link: Key,
    },
    /// A dial has failed.
    DialFailed {
        /// The device.
        endpoint: Endpoint,
    },
    /// A node of the same network is in range.
    Discovered {
        /// Its device.
        endpoint: Endpoint,
    },
}

/// The Bluetooth links of a node.
#[derive(Debug)]
pub struct Transport {
    /// The advertisement.
    beacon: Beacon,
    policy: Policy,
    rng: Rng,
    adapters: SortedMap<Adapter, State>,
    sightings: Sightings,
    dials: Dials,
    guests: Server,
    reaches_game: bool,
    links: SortedMap<Key, Link>,
    /// Links by connection and role: at most one of each role.
    by_port: SortedMap<(Port, Role), Key>,
    last_key: u64,
    outputs: VecDeque<Output>,
}

/// An adapter.
#[derive(Debug)]
struct State {
    /// `None` while it is off.
    on: Option<On>,
    reason: String,
}

#[derive(Debug)]
struct On {
    advertises: bool,
    is_advertising: bool,
    advertise_at: Time,
    /// The time of the latest renewal for an accepted link, which may be pending.
    resumes_at: Option<Time>,
    duty: Duty,
    /// The number of links after the previous input.
    links: usize,
    expects_peer_until: Time,
    last_channel: u8,
}

#[derive(Debug)]
struct Link {
    port: Port,
    role: Role,
    channel: Channel,
    nonce: Nonce,
    frame_bytes: u16,
    since: Time,
}

impl Transport {
    /// Creates a transport without adapters. `card` and the number of open `tables` are advertised.
    /// `rng` must be secret, and used for nothing else.
    ///
    /// # Panics
    ///
    /// If `policy.frame_bytes` is not from 18 to 510.
    pub fn new(card: Card, tables: u8, policy: Policy, rng: Rng) -> Self {
        let possible = LEAST_FRAME_BYTES..=MOST_FRAME_BYTES;
        assert!(possible.contains(&policy.frame_bytes), "{} bytes", policy.frame_bytes);
        Self {
            beacon: Beacon { card, tables },
            policy,
            guests: Server::new(rng.fork("guests")),
            reaches_game: false,
            rng,
            adapters: SortedMap::new(),
            sightings: Sightings::default(),
            dials: Dials::default(),
            links: SortedMap::new(),
            by_port: SortedMap::new(),
            last_key: 0,
            outputs: VecDeque::new(),
        }
    }

    /// Handles an input at the time `now`.
    pub fn handle(&mut self, now: Time, input: Input) {
        match input {
            Input::Dial { endpoint } => self.dial(now, endpoint),
            Input::Send { link, frame } => self.send(link, &frame),
            Input::Close { link } => self.close(link),
            Input::Radio(event) => self.radio(now, event),
            Input::Lost => {
                let adapters: Vec<Adapter> = self.adapters.keys().cloned().collect();
                adapters.iter().for_each(|adapter| self.adapter_gone(now, adapter));
            }
            Input::Tables { open } => self.count_tables(now, open),
            Input::Tick => {}
        }
        self.turn(now);
    }

    /// Sets the data for guests who join.
    #[doc(hidden)]
    pub fn set_offer(&mut self, offer: Option<RadioOffer>) {
        self.guests.set_offer(offer);
    }

    /// Returns the next output, oldest first.
    pub fn poll(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// Returns when to call [`handle`](Self::handle) with [`Input::Tick`] if nothing else happens
    /// before.
    pub fn deadline(&self) -> Option<Time> {
        let adapters = self.adapters.iter().filter_map(|(adapter, state)| {
            let on = state.on.as_ref()?;
            let scan = (!self.dials.connects(adapter)).then(|| on.duty.until());
            let advertise = on.advertises.then_some(on.advertise_at);
            scan.into_iter().chain(advertise).min()
        });
        adapters.chain(self.dials.deadline()).min()
    }

    /// Returns the adapters, each with the reason why it cannot be used, if there is one.
    pub fn adapters(&self) -> impl Iterator<Item = (&Adapter, Option<&str>)> {
        self.adapters
            .iter()
            .map(|(adapter, it)| (adapter, it.on.is_none().then_some(it.reason.as_str())))
    }

    /// Returns the nodes in range, of all networks.
    pub fn near(&self, now: Time) -> impl Iterator<Item = (&Port, &Sighting)> {
        self.sightings.near(now)
    }

    fn count_tables(&mut self, now: Time, open: u8) {
        if std::mem::replace(&mut self.beacon.tables, open) == open {
            return;
        }
        for on in self.adapters.values_mut().filter_map(|it| it.on.as_mut()) {
            on.advertise_at = now;
        }
    }

    fn dial(&mut self, now: Time, endpoint: Endpoint) {
        let card = self.sightings.card(&device_of(&endpoint));
        // If both nodes dial, one of them waits, since one connection is enough.
        let advertises = |it: &State| it.on.as_ref().is_some_and(|on| on.advertises);
        let yields = self.adapters.values().any(advertises)
            && card.is_some_and(|card| card.node < self.beacon.card.node);
        let waiting = self.dials.add(now, endpoint, yields, &mut self.rng);
        if let Err(endpoint) = waiting {
            self.outputs.push_back(Output::DialFailed { endpoint });
        }
    }

    fn send(&mut self, key: Key, frame: &Bytes) {
        let Some(link) = self.links.get(&key) else { return };
        let most = usize::from(link.frame_bytes - HEADER_BYTES);
        assert!((1..=most).contains(&frame.len()), "frames do not exceed the MTU");
        let packet = Packet::Frame { channel: link.channel, frame: frame.clone() };
        let (port, role) = (link.port.clone(), link.role);
        self.say(port, role, &packet, Token(key.0));
    }

    /// Closes a link for the node, and tells the other side.
    fn close(&mut self, key: Key) {
        let Some(link) = self.links.get(&key) else { return };
        let (port, role, channel) = (link.port.clone(), link.role, link.channel);
        self.say(port, role, &Packet::Bye { channel }, NOBODY);
        self.down(key);
    }

    fn say(&mut self, port: Port, role: Role, packet: &Packet, token: Token) {
        let frame = packet.encode();
        self.outputs.push_back(Output::Radio(Command::Send { port, role, frame, token }));
    }

    fn radio(&mut self, now: Time, event: radio::Event) {
        match event {
            radio::Event::Adapter { adapter, condition } => {
                self.adapter(now, adapter, condition);
            }
            radio::Event::Gone { adapter } => self.adapter_gone(now, &adapter),
            radio::Event::Seen { port, rssi, data } => self.seen(now, port, rssi, &data),
            radio::Event::Connected { port } => self.connected(now, &port),
            radio::Event::Unreachable { port, reason } => {
                if let Some(attempt) = self.dials.take(&port) {
                    tracing::debug!(%port, reason, "cannot connect");
                    self.failed(now, attempt);
                }
            }
            radio::Event::Disconnected { port } => self.disconnected(now, &port),
            radio::Event::Unheard { adapter } => {
                self.forget_all(|link| {
                    link.port.adapter == adapter && link.role == Role::Peripheral
                });
            }
            radio::Event::Received { port, role, frame, most_bytes } => {
                if let Some(packet) = Packet::decode(&frame) {
                    self.heard(now, port, role, packet, most_bytes);
                } else if role == Role::Peripheral {
                    self.answer_guest(now, &port, &frame, most_bytes);
                }
            }
            radio::Event::Left { token } => {
                let link = Key(token.0);
                if self.links.contains_key(&link) {
                    self.outputs.push_back(Output::Sent { link });
                }
            }
        }
    }

    fn adapter(&mut self, now: Time, adapter: Adapter, condition: Condition) {
        if self.adapters.len() >= ADAPTERS && !self.adapters.contains_key(&adapter) {
            return;
        }
        self.adapter_gone(now, &adapter);
        let state = match condition {
            Condition::On { advertises } => {
                let duty = Duty::new(now);
                let on = On {
                    advertises,
                    is_advertising: false,
                    advertise_at: now,
                    resumes_at: None,
                    duty,
                    links: 0,
                    expects_peer_until: now + EXPECT_PEER,
                    last_channel: 0,
                };
                State { on: Some(on), reason: String::new() }
            }
            Condition::Off { reason } => State { on: None, reason },
        };
        self.adapters.insert(adapter, state);
    }

    fn adapter_gone(&mut self, now: Time, adapter: &Adapter) {
        if self.adapters.remove(adapter).is_none() {
            return;
        }
        self.sightings.forget(adapter);
        if let Some(attempt) = self.dials.take_of(adapter) {
            self.failed(now, attempt);
        }
        self.forget_all(|link| link.port.adapter == *adapter);
    }

    fn seen(&mut self, now: Time, port: Port, rssi: Option<i16>, data: &[u8]) {
        let Some(beacon) = Beacon::decode(data) else { return };
        let own = self.beacon.card;
        if beacon.card.node == own.node || rssi.is_some_and(|rssi| rssi < self.policy.least_rssi) {
            return;
        }
        self.sightings.note(now, port.clone(), beacon, rssi);
        let is_friend = beacon.card.network == own.network;
        if is_friend
            && !self.is_linked_with(now, &port.device)
            && self.sightings.is_to_be_told(now, &port)
        {
            self.outputs.push_back(Output::Discovered { endpoint: endpoint(&port.device) });
        }
    }

    fn disconnected(&mut self, now: Time, port: &Port) {
        for role in [Role::Central, Role::Peripheral] {
            if let Some(key) = self.by_port.get(&(port.clone(), role)) {
                self.forget(*key);
            }
        }
        if let Some(attempt) = self.dials.take_greeting(port) {
            self.failed(now, attempt);
        }
    }

    fn heard(
        &mut self,
        now: Time,
        port: Port,
        role: Role,
        packet: Packet,
        most_bytes: Option<u16>,
    ) {
        match (role, packet) {
            (Role::Peripheral, Packet::Hello { nonce, most_bytes: theirs }) => {
                let measured = most_bytes.unwrap_or(LEAST_FRAME_BYTES);
                self.welcome(now, port, nonce, theirs.min(measured));
            }
            (Role::Central, Packet::Welcome { nonce, channel, most_bytes }) => {
                self.welcomed(now, port, nonce, channel, most_bytes);
            }
            // Only centrals send a hello, and only peripherals a welcome.
            (Role::Central, Packet::Hello { .. }) | (Role::Peripheral, Packet::Welcome { .. }) => {}
            (role, Packet::Frame { channel, frame }) => self.carry(port, role, channel, frame),
            (role, Packet::Bye { channel }) => {
                if let Some((key, _)) = self.link_of(&port, role, channel) {
                    self.down(key);
                }
            }
        }
    }

    fn carry(&mut self, port: Port, role: Role, channel: Channel, frame: Bytes) {
        if let Some((link, known)) = self.link_of(&port, role, channel) {
            if frame.len() <= usize::from(known.frame_bytes - HEADER_BYTES) {
                self.outputs.push_back(Output::Received { link, frame });
            }
        } else if role == Role::Peripheral {
            // The other side still uses a link from before a restart of this node.
            self.say(port, role, &Packet::Bye { channel }, NOBODY);
        }
    }

    fn link_of(&self, port: &Port, role: Role, channel: Channel) -> Option<(Key, &Link)> {
        let key = *self.by_port.get(&(port.clone(), role))?;
        let link = self.links.get(&key)?;
        (link.channel == channel).then_some((key, link))
    }

    fn up(&mut self, link: Link, direction: Direction) {
        self.last_key += 1;
        let key = Key(self.last_key);
        self.outputs.push_back(Output::Up {
            link: key,
            mtu: u32::from(link.frame_bytes - HEADER_BYTES),
            direction,
            endpoint: endpoint(&link.port.device),
        });
        let before = self.by_port.insert((link.port.clone(), link.role), key);
        assert!(before.is_none(), "a connection carries one link of each role");
        self.links.insert(key, link);
    }

    /// Takes a link down, and closes its connection if this side made it and nothing else uses it.
    fn down(&mut self, key: Key) {
        let Some(link) = self.links.get(&key) else { return };
        let (port, role) = (link.port.clone(), link.role);
        self.forget(key);
        match role {
            Role::Central => self.disconnect_if_unused(&port),
            Role::Peripheral => {}
        }
    }

    fn forget(&mut self, key: Key) {
        if let Some(link) = self.links.remove(&key) {
            self.by_port.remove(&(link.port, link.role));
            self.outputs.push_back(Output::Down { link: key });
        }
    }

    fn forget_all(&mut self, which: impl Fn(&Link) -> bool) {
        let chosen = self.links.iter().filter(|(_, link)| which(link));
        let keys: Vec<Key> = chosen.map(|(key, _)| *key).collect();
        keys.into_iter().for_each(|key| self.forget(key));
    }

    fn failed(&mut self, now: Time, attempt: Attempt) {
        self.sightings.failed(now, &attempt.port);
        self.disconnect_if_unused(&attempt.port);
        self.outputs.push_back(Output::DialFailed { endpoint: attempt.endpoint });
    }

    fn disconnect_if_unused(&mut self, port: &Port) {
        let is_used = self.has_link(port, Role::Central)
            || self.has_link(port, Role::Peripheral)
            || self.dials.is_trying(port);
        if !is_used {
            self.outputs.push_back(Output::Radio(Command::Disconnect { port: port.clone() }));
        }
    }

    fn has_link(&self, port: &Port, role: Role) -> bool {
        self.by_port.contains_key(&(port.clone(), role))
    }

    /// Whether there is a link to this device, or a recent one to another device of the same node.
    fn is_linked_with(&self, now: Time, device: &Device) -> bool {
        let card = self.sightings.card(device);
        self.links.values().any(|link| {
            let there = &link.port.device;
            let is_recent = now < link.since + REDIAL_SUPPRESSION;
            there == device || (is_recent && card.is_some() && self.sightings.card(there) == card)
        })
    }

    fn count(&self, adapter: &Adapter, role: Role) -> usize {
        let of_it = |link: &&Link| link.port.adapter == *adapter && link.role == role;
        self.links.values().filter(of_it).count()
    }

    /// Does everything that is due at `now`.
    fn turn(&mut self, now: Time) {
        for endpoint in self.dials.expire(now) {
            self.outputs.push_back(Output::DialFailed { endpoint });
        }
        while let Some(attempt) = self.dials.take_overdue(now) {
            tracing::debug!(port = %attempt.port, "connection attempt timed out");
            self.failed(now, attempt);
        }
        for (port, nonce) in self.dials.hellos(now) {
            let packet = Packet::Hello { nonce, most_bytes: self.policy.frame_bytes };
            self.say(port, Role::Central, &packet, NOBODY);
        }
        while let Some(dial) = self.dials.ready(now) {
            self.begin(now, dial);
        }
        let adapters: Vec<Adapter> = self.adapters.keys().cloned().collect();
        adapters.into_iter().for_each(|adapter| self.turn_adapter(now, adapter));
    }

    /// Starts to connect, or fails the dial, or postpones it.
    fn begin(&mut self, now: Time, dial: Waiting) {
        let device = device_of(&dial.endpoint);
        let mut ways = self.sightings.ways(now, &device);
        ways.retain(|port| {
            let is_on = self.adapters.get(&port.adapter).is_some_and(|it| it.on.is_some());
            is_on && self.count(&port.adapter, Role::Central) < self.policy.outbound
        });
        if ways.is_empty() || self.is_linked_with(now, &device) {
            return self.outputs.push_back(Output::DialFailed { endpoint: dial.endpoint });
        }
        let card = self.sightings.card(&device);
        if self.dials.tried().any(|it| self.sightings.card(it) == card) {
            return self.dials.postpone(now, dial);
        }
        let free = ways.into_iter().filter(|port| !self.dials.connects(&port.adapter));
        // Prefer the adapter with the fewest links.
        let links = |port: &Port| {
            let roles = [Role::Central, Role::Peripheral];
            roles.map(|role| self.count(&port.adapter, role)).iter().sum::<usize>()
        };
        match free.min_by_key(links) {
            Some(port) => {
                let timeout = self.sightings.connect_timeout(&port);
                self.dials.begin(now, dial.endpoint, port.clone(), timeout);
                self.outputs.push_back(Output::Radio(Command::Connect { port }));
            }
            None => self.dials.postpone(now, dial),
        }
    }
}

fn device_of(endpoint: &Endpoint) -> Device {
    Device(String::from_utf8_lossy(&endpoint.bytes).into())
}

fn endpoint(device: &Device) -> Endpoint {
    Endpoint { transport: TRANSPORT, bytes: Bytes::copy_from_slice(device.0.as_bytes()) }
}
