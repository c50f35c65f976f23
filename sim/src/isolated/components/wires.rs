//! A few meshes, with any number of links between two of them. Links may lose, duplicate and reorder datagrams.

use std::time::Duration;

use anyhow::{Result, ensure};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::event::{Action, Direction, Endpoint, Event, LinkId, LinkKind};
use bitcraps_protocol::mesh::{Mesh, Output};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::Time;
use bytes::Bytes;

use super::neighbours::{MTU, Machine as _};

const LATENCY_US: u64 = 5_000;
/// The kind of a datagram that carries no fragment.
const ACKNOWLEDGEMENT: u8 = 0x22;
/// How far beyond a missing datagram a receiver buffers others.
const BUFFERED: u16 = 16;

pub(super) struct Wires {
    machines: Vec<Mesh>,
    pub(super) reports: Vec<Vec<Output>>,
    now: Time,
    /// One datagram in this many is lost, one is duplicated and one is late; zero for none.
    pub(super) fault_rate: u64,
    /// Whether streams silently deliver nothing.
    pub(super) are_streams_dead: bool,
    links: SortedMap<LinkId, Link>,
    opened: u64,
    queue: SortedMap<(Time, u64), (usize, LinkId, Event)>,
    queued: u64,
    /// No fuzz input controls it, because one could lose every datagram.
    rng: Rng,
}

struct Link {
    ends: [usize; 2],
    kind: LinkKind,
    mtu: u32,
    /// The numbers of the datagrams that each end has received, and the first that it lacks.
    arrived: [(SortedSet<u16>, u16); 2],
}

impl Wires {
    pub(super) fn new(machines: Vec<Mesh>, rng: Rng) -> Self {
        let reports = machines.iter().map(|_| Vec::new()).collect();
        let (now, links, queue) = Default::default();
        Self {
            machines,
            reports,
            now,
            fault_rate: 0,
            are_streams_dead: false,
            links,
            opened: 0,
            queue,
            queued: 0,
            rng,
        }
    }

    /// Opens a link from the first of `ends`: for datagrams of this size, or else a stream.
    pub(super) fn link(&mut self, ends: [usize; 2], datagram_bytes: Option<u32>) -> Result<LinkId> {
        let kind = datagram_bytes.map_or(LinkKind::Stream, |_| LinkKind::Datagram);
        let (link, mtu) = (LinkId(self.opened), datagram_bytes.unwrap_or(MTU));
        self.opened += 1;
        self.links.insert(link, Link { ends, kind, mtu, arrived: Default::default() });
        for (side, direction) in [(1, Direction::Inbound), (0, Direction::Outbound)] {
            let endpoint = Endpoint { transport: 0, bytes: format!("{}:1", ends[1 - side]).into() };
            self.give(ends[side], Event::LinkUp { link, kind, mtu, direction, endpoint })?;
        }
        Ok(link)
    }

    pub(super) fn unlink(&mut self, link: LinkId) -> Result<()> {
        let ends = self.links.remove(&link).into_iter().flat_map(|it| it.ends);
        ends.into_iter().try_for_each(|end| self.give(end, Event::LinkDown { link }))
    }

    pub(super) fn open_links(&self) -> Vec<LinkId> {
        self.links.keys().copied().collect()
    }

    pub(super) fn wait_ms(&mut self, millis: u64) -> Result<()> {
        let end = self.now + Duration::from_millis(millis);
        loop {
            let timers = self.machines.iter().enumerate();
            let timer = timers.filter_map(|(at, it)| Some((it.due()?, Some(at))));
            let arrival = self.queue.first_key_value().map(|((time, _), _)| (*time, None));
            let Some((time, timer)) = timer.chain(arrival).min().filter(|it| it.0 <= end) else {
                self.now = end;
                return Ok(());
            };
            self.now = time.max(self.now);
            match timer {
                Some(at) => self.give(at, Event::Tick)?,
                None => self.arrive()?,
            }
        }
    }

    /// Calls a machine, and executes its actions.
    pub(super) fn call<T>(
        &mut self,
        at: usize,
        call: impl FnOnce(&mut Mesh, Time) -> T,
    ) -> Result<T> {
        let result = call(&mut self.machines[at], self.now);
        while let Some(output) = self.machines[at].take() {
            match output {
                Ok(Action::Send { link, frame }) => self.send(at, link, frame)?,
                Ok(Action::Close { link, .. }) => {
                    let ends = self.links.remove(&link).into_iter().flat_map(|it| it.ends);
                    for end in ends.filter(|end| *end != at) {
                        self.schedule(LATENCY_US, end, link, Event::LinkDown { link });
                    }
                }
                Ok(_) => {}
                Err(report) => self.reports[at].push(report),
            }
        }
        Ok(result)
    }

    fn give(&mut self, at: usize, event: Event) -> Result<()> {
        self.call(at, |machine, now| machine.give(now, event))
    }

    fn send(&mut self, from: usize, id: LinkId, frame: Bytes) -> Result<()> {
        let Some(link) = self.links.get(&id) else { return Ok(()) };
        let side = usize::from(link.ends[1] == from);
        ensure!(frame.len() <= link.mtu as usize, "a frame exceeds the MTU of {}", link.mtu);
        let (to, mut delays) = (link.ends[1 - side], vec![LATENCY_US]);
        if link.kind == LinkKind::Stream {
            delays.retain(|_| !self.are_streams_dead);
        } else {
            check_acknowledgements(&frame, &link.arrived[side])?;
            let late = LATENCY_US + self.rng.below(20 * LATENCY_US);
            if self.has_fault() {
                delays.clear();
            } else if self.has_fault() {
                delays.push(late);
            } else if self.has_fault() {
                delays = vec![late];
            }
        }
        for delay in delays {
            self.schedule(delay, to, id, Event::Received { link: id, frame: frame.clone() });
        }
        self.schedule(0, from, id, Event::Sent { link: id });
        Ok(())
    }

    fn has_fault(&mut self) -> bool {
        self.fault_rate > 0 && self.rng.below(self.fault_rate) == 0
    }

    fn schedule(&mut self, delay_us: u64, to: usize, link: LinkId, event: Event) {
        self.queued += 1;
        let time = self.now + Duration::from_micros(delay_us);
        self.queue.insert((time, self.queued), (to, link, event));
    }

    fn arrive(&mut self) -> Result<()> {
        let Some((_, (to, id, event))) = self.queue.pop_first() else { return Ok(()) };
        match (self.links.get_mut(&id), &event) {
            (Some(link), Event::Received { frame, .. })
                if link.kind == LinkKind::Datagram && frame[0] != ACKNOWLEDGEMENT =>
            {
                let (numbers, missing) = &mut link.arrived[usize::from(link.ends[1] == to)];
                let number = word(frame, 1);
                if number.wrapping_sub(*missing) < BUFFERED {
                    numbers.insert(number);
                }
                while numbers.remove(missing) {
                    *missing += 1;
                }
            }
            (Some(_), _) | (None, Event::LinkDown { .. }) => {}
            (None, _) => return Ok(()),
        }
        self.give(to, event)
    }
}

/// A datagram must acknowledge exactly those that have arrived (`protocol/docs/formats.md`).
fn check_acknowledgements(frame: &[u8], (numbers, missing): &(SortedSet<u16>, u16)) -> Result<()> {
    let bits = numbers.iter().fold(0, |bits, number| bits | 1 << (number - missing - 1));
    ensure!(frame.len() >= 7, "a datagram has no header");
    let (all, stated) = (word(frame, 3), word(frame, 5));
    ensure!(
        (all, stated) == (*missing, bits),
        "a datagram acknowledges all before {all} and {stated:#b}, expected {missing} and {bits:#b}"
    );
    Ok(())
}

const fn word(frame: &[u8], at: usize) -> u16 {
    u16::from_le_bytes([frame[at], frame[at + 1]])
}
