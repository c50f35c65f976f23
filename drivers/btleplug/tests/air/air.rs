//! The simulated medium between scripted radios: their connections, and the faults of their frames.

use std::time::Duration;

use bitcraps_btleplug::policy::ADVERTISING_INTERVAL;
use bitcraps_btleplug::radio::{Adapter, Command, Device, Event, Port, Role};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::Time;

/// The only adapter of every station.
pub(crate) const ADAPTER: &str = "hci0";

/// The share of advertising packets that a listener receives. A Mac received 16 of 94 from a nearby
/// Linux device (<https://github.com/pollen-robotics/microduck/pull/63>).
const HEARD_PERCENT: u64 = 17;

/// The faults that frames suffer.
#[derive(Clone, Copy)]
pub(crate) struct Faults {
    pub(crate) lost_percent: u64,
    pub(crate) repeated_percent: u64,
    /// The share of notifications that are truncated, as BlueZ does.
    pub(crate) cut_percent: u64,
    /// The minimum and maximum delay. Frames are reordered within this range.
    pub(crate) delay_ms: (u64, u64),
}

/// The medium and the state of all radios.
pub(crate) struct Air {
    rng: Rng,
    faults: Faults,
    /// The MTUs of connections, in turn.
    sizes: Vec<u16>,
    /// The stations that scan, and the data of those that advertise.
    pub(crate) scanning: SortedSet<usize>,
    advertising: SortedMap<usize, bytes::Bytes>,
    /// The advertisers that a connection has stopped, until they renew or a connection ends.
    suspended: SortedSet<usize>,
    /// The time between two advertising packets of a station.
    pub(crate) advertising_interval: Duration,
    pub(crate) heard_percent: u64,
    /// Centrals, each with the peripheral whose advertising packet it needs in order to connect.
    connecting: SortedSet<(usize, usize)>,
    /// From a central to a peripheral, with the MTU and the frames sent so far.
    connections: SortedMap<(usize, usize), u16>,
    pub(crate) out_of_range: Vec<(usize, usize)>,
    /// Whether peripherals see centrals under another address.
    pub(crate) hides_centrals: bool,
    /// The stations whose frames are dropped, except for hellos.
    pub(crate) mutes: Vec<usize>,
    /// The stations that ignore guests who join, as release 0.5.0 does.
    pub(crate) old_releases: Vec<usize>,
    /// Whether a notification reaches all subscribers, as it does those of release 0.5.0.
    pub(crate) shares_notifications: bool,
    pub(crate) connections_made: usize,
    pub(crate) mtus: SortedSet<u16>,
    /// The bytes of all frames, once for each recipient.
    pub(crate) bytes: u64,
    /// Those of them by which guests fetch a ticket and a genesis.
    pub(crate) join_bytes: u64,
    pub(crate) longest: usize,
    pub(crate) lost: u64,
    pub(crate) repeated: u64,
    pub(crate) overtaken: u64,
    pub(crate) cut: u64,
    newest_arrival: Time,
}

/// An event for a station, with its delay.
pub(crate) type Later = (Duration, usize, Event);

pub(crate) fn adapter() -> Adapter {
    Adapter(ADAPTER.into())
}

impl Air {
    pub(crate) fn new(rng: Rng, faults: Faults, sizes: &[u16]) -> Self {
        Self {
            rng,
            faults,
            sizes: sizes.to_vec(),
            scanning: SortedSet::new(),
            advertising: SortedMap::new(),
            suspended: SortedSet::new(),
            advertising_interval: *ADVERTISING_INTERVAL.end(),
            heard_percent: HEARD_PERCENT,
            connecting: SortedSet::new(),
            connections: SortedMap::new(),
            out_of_range: Vec::new(),
            hides_centrals: false,
            mutes: Vec::new(),
            old_releases: Vec::new(),
            shares_notifications: true,
            connections_made: 0,
            mtus: SortedSet::new(),
            bytes: 0,
            join_bytes: 0,
            longest: 0,
            lost: 0,
            repeated: 0,
            overtaken: 0,
            cut: 0,
            newest_arrival: Time::ZERO,
        }
    }

    fn hears(&self, one: usize, other: usize) -> bool {
        one != other
            && !self.out_of_range.contains(&(one, other))
            && !self.out_of_range.contains(&(other, one))
    }

    /// `station` as the other side of a connection sees it.
    fn port(&self, station: usize, role: Role) -> Port {
        let hidden = self.hides_centrals && role == Role::Central;
        let device = format!("{}{station}", if hidden { "C" } else { "P" });
        Port { adapter: adapter(), device: Device(device.into()) }
    }

    fn station(device: &Device) -> usize {
        device.0[1..].parse().expect("the air named it")
    }

    /// Finds a station's connection with a device that it knows in this role.
    fn connection(&self, station: usize, role: Role, device: &Device) -> (usize, usize) {
        let other = Self::station(device);
        match role {
            Role::Central => (station, other),
            Role::Peripheral => (other, station),
        }
    }

    /// Sends one packet of each advertiser. Returns the resulting sightings and connections.
    pub(crate) fn beacons(&mut self) -> Vec<Later> {
        let mut later = Vec::new();
        let scanning: Vec<usize> = self.scanning.iter().copied().collect();
        for (station, data) in self.advertising.clone() {
            for &listener in &scanning {
                if self.receives_packet(listener, station) {
                    let (port, data) = (self.port(station, Role::Peripheral), data.clone());
                    let seen = Event::Seen { port, rssi: Some(-60), data };
                    later.push((Duration::from_millis(1), listener, seen));
                }
            }
        }
        for (central, peripheral) in self.connecting.clone() {
            if self.advertising.contains_key(&peripheral)
                && self.receives_packet(central, peripheral)
            {
                later.push(self.connect(central, peripheral));
            }
        }
        later
    }

    fn receives_packet(&mut self, listener: usize, advertiser: usize) -> bool {
        self.rng.below(100) < self.heard_percent
            && !self.suspended.contains(&advertiser)
            && self.hears(listener, advertiser)
    }

    pub(crate) fn execute(&mut self, now: Time, station: usize, command: Command) -> Vec<Later> {
        match command {
            Command::Scan { on, .. } => {
                if on {
                    self.scanning.insert(station);
                } else {
                    self.scanning.remove(&station);
                }
                Vec::new()
            }
            Command::Advertise { data, .. } => {
                self.suspended.remove(&station);
                match data {
                    Some(data) => drop(self.advertising.insert(station, data)),
                    None => drop(self.advertising.remove(&station)),
                }
                Vec::new()
            }
            Command::Connect { port } => {
                self.connecting.insert((station, Self::station(&port.device)));
                Vec::new()
            }
            Command::Disconnect { port } => {
                let [own, others] = [Role::Central, Role::Peripheral]
                    .map(|role| self.connection(station, role, &port.device));
                self.connecting.remove(&own);
                let connections = match (self.hides_centrals, port.device.0.starts_with('C')) {
                    (false, _) => vec![own, others],
                    (true, false) => vec![own],
                    (true, true) => vec![others],
                };
                connections.into_iter().flat_map(|it| self.disconnect(it)).collect()
            }
            Command::Send { port, role, frame, token } => {
                let mut later = vec![(Duration::from_millis(3), station, Event::Left { token })];
                let connection = self.connection(station, role, &port.device);
                if let Some(mtu) = self.connections.get(&connection).copied() {
                    assert!(frame.len() <= usize::from(mtu - 5).min(510), "{} bytes", frame.len());
                }
                self.longest = self.longest.max(frame.len());
                let hears: Vec<(usize, Role, u16)> = self
                    .connections
                    .iter()
                    .filter_map(|(&it, &mtu)| match role {
                        Role::Central => {
                            (it == connection).then_some((it.1, Role::Peripheral, mtu))
                        }
                        Role::Peripheral => {
                            let is_shared = self.shares_notifications && it.1 == station;
                            (is_shared || it == connection).then_some((it.0, Role::Central, mtu))
                        }
                    })
                    .collect();
                for (other, heard_as, mtu) in hears {
                    later.extend(self.carry(now, station, role, other, heard_as, mtu, &frame));
                }
                later
            }
        }
    }

    #[expect(clippy::too_many_arguments, reason = "a frame has a way")]
    fn carry(
        &mut self,
        now: Time,
        from: usize,
        from_role: Role,
        to: usize,
        to_role: Role,
        mtu: u16,
        frame: &bytes::Bytes,
    ) -> Vec<Later> {
        self.bytes += frame.len() as u64;
        if matches!(**frame, [0, 3..=6, ..]) {
            self.join_bytes += frame.len() as u64;
            if self.old_releases.contains(&to) {
                return Vec::new();
            }
        }
        let is_greeting = frame.first() == Some(&0);
        if self.mutes.contains(&from) && !is_greeting {
            return Vec::new();
        }
        let mut copies = 1;
        if self.rng.below(100) < self.faults.lost_percent {
            self.lost += 1;
            copies -= 1;
        }
        if self.rng.below(100) < self.faults.repeated_percent {
            self.repeated += 1;
            copies += 1;
        }
        let mut frame = frame.clone();
        if from_role == Role::Peripheral && self.rng.below(100) < self.faults.cut_percent {
            self.cut += 1;
            frame.truncate(self.rng.below(frame.len() as u64) as usize);
        }
        let (least, most) = self.faults.delay_ms;
        (0..copies)
            .map(|_| {
                let delay = Duration::from_millis(least + self.rng.below(most - least));
                self.overtaken += u64::from(now + delay < self.newest_arrival);
                self.newest_arrival = self.newest_arrival.max(now + delay);
                let received = Event::Received {
                    port: self.port(from, from_role),
                    role: to_role,
                    frame: frame.clone(),
                    most_bytes: (to_role == Role::Peripheral).then_some(mtu - 5),
                };
                (delay, to, received)
            })
            .collect()
    }

    fn connect(&mut self, station: usize, other: usize) -> Later {
        self.connecting.remove(&(station, other));
        self.suspended.insert(other);
        let port = self.port(other, Role::Peripheral);
        let shared = !self.hides_centrals && self.connections.contains_key(&(other, station));
        let mtu = match self.connections.get(&(other, station)) {
            Some(mtu) if shared => *mtu,
            _ => self.sizes[self.connections_made % self.sizes.len()],
        };
        self.connections_made += 1;
        self.mtus.insert(mtu);
        self.connections.insert((station, other), mtu);
        (Duration::from_millis(200), station, Event::Connected { port })
    }

    fn disconnect(&mut self, connection: (usize, usize)) -> Vec<Later> {
        if self.connections.remove(&connection).is_none() {
            return Vec::new();
        }
        let (central, peripheral) = connection;
        self.suspended.remove(&peripheral);
        let soon = Duration::from_millis(10);
        let to_central = Event::Disconnected { port: self.port(peripheral, Role::Peripheral) };
        let to_peripheral = Event::Disconnected { port: self.port(central, Role::Central) };
        let mut later = vec![(soon, central, to_central), (soon, peripheral, to_peripheral)];
        if !self.hides_centrals {
            // One connection carries both roles.
            later.extend(self.disconnect((peripheral, central)));
        }
        later
    }

    pub(crate) fn disconnect_all(&mut self) -> Vec<Later> {
        let all: Vec<_> = self.connections.keys().copied().collect();
        all.into_iter().flat_map(|it| self.disconnect(it)).collect()
    }

    /// Turns a station's radio off.
    pub(crate) fn silence(&mut self, station: usize) -> Vec<Later> {
        self.scanning.remove(&station);
        self.advertising.remove(&station);
        self.connecting.retain(|(central, _)| *central != station);
        self.isolate(station)
    }

    /// Ends a station's connections.
    pub(crate) fn isolate(&mut self, station: usize) -> Vec<Later> {
        let its: Vec<_> = self
            .connections
            .keys()
            .filter(|it| it.0 == station || it.1 == station)
            .copied()
            .collect();
        its.into_iter().flat_map(|it| self.disconnect(it)).collect()
    }
}
