//! The links of a simulated network: they decide whether and when a frame arrives.

use std::collections::VecDeque;

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::rng::{CompactRng, Rng};
use bitcraps_protocol::time::Time;
use bytes::Bytes;

use crate::air::Air;
use crate::config::RunConfig;
use crate::decision::{Decisions, FrameFault};
use crate::latency::Latency;
use crate::topology::Links;

/// One direction of a pair.
#[derive(Debug)]
struct Edge {
    /// The sender and the receiver.
    ends: (u16, u16),
    latency: Lazy,
    faults: Lazy,
    /// Number of frames sent, over all generations.
    sent: u64,
    /// Arrival of the last frame, on a stream.
    arrives: Time,
    /// When the sender can send the next frame.
    free: Time,
    in_burst: bool,
    /// Frames that wait for a partition to end.
    held: VecDeque<Bytes>,
}

impl Edge {
    /// Returns the latency of its next frame, in microseconds.
    fn delay(&mut self, latency: &Latency, root: &Rng, from: u16, to: u16) -> u64 {
        latency.between(from.into(), to.into(), |varying| {
            self.latency.get(root, "latency", from, to).with(|rng| varying.draw(rng))
        })
    }
}

/// An active partition.
#[derive(Clone, Debug)]
pub struct Cut {
    /// Nodes on one side.
    pub left: Vec<u16>,
    /// Nodes on the other.
    pub right: Vec<u16>,
    /// Whether frames from right to left pass.
    pub one_way: bool,
    /// Whether links between the sides go down.
    pub breaks: bool,
}

/// Frame counts by outcome. Every frame that was sent is in one of the counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Traffic {
    /// Frames sent.
    pub sent: u64,
    /// Frames duplicated by the network.
    pub duplicated: u64,
    /// Frames delivered.
    pub delivered: u64,
    /// Frames lost on datagram links.
    pub lost: u64,
    /// Frames dropped by a full queue.
    pub overflowed: u64,
    /// Datagrams lost to a partition.
    pub cut: u64,
    /// Frames that were still in flight when their link went down.
    pub dead: u64,
    /// Bytes sent.
    pub bytes: u64,
    /// Frames that a stream lost and retransmitted.
    pub resent: u64,
    /// Frames with an extra delay.
    pub delayed: u64,
    /// Bursts of losses.
    pub bursts: u64,
    /// Frames that a stream held back during a partition.
    pub held: u64,
}

impl Traffic {
    /// Adds the counts of another network.
    pub fn add(&mut self, other: &Self) {
        let Self {
            sent,
            duplicated,
            delivered,
            lost,
            overflowed,
            cut,
            dead,
            bytes,
            resent,
            delayed,
            bursts,
            held,
        } = other;
        self.sent += sent;
        self.duplicated += duplicated;
        self.delivered += delivered;
        self.lost += lost;
        self.overflowed += overflowed;
        self.cut += cut;
        self.dead += dead;
        self.bytes += bytes;
        self.resent += resent;
        self.delayed += delayed;
        self.bursts += bursts;
        self.held += held;
    }
}

/// The outcome of sending a frame.
#[derive(Debug, PartialEq, Eq)]
pub struct Fate {
    /// The time at which its transmission ends.
    pub left: Time,
    /// Its arrival time, if it arrives.
    pub arrives: Option<Time>,
    /// The arrival time of its duplicate, if there is one.
    pub copy: Option<Time>,
}

impl Fate {
    /// A frame that is sent and does not arrive.
    const fn lost(left: Time) -> Self {
        Self { left, arrives: None, copy: None }
    }
}

/// A random stream that is created on first use. Most are never used, and each direction of each
/// pair has two.
#[derive(Debug, Default)]
struct Lazy(Option<Box<CompactRng>>);

impl Lazy {
    /// Returns the stream called `purpose` between these nodes, a fork of `root`.
    fn get(&mut self, root: &Rng, purpose: &str, from: u16, to: u16) -> &mut CompactRng {
        let fork = || root.fork(&format!("{purpose} {from} {to}"));
        self.0.get_or_insert_with(|| Box::new(CompactRng::new(&fork())))
    }
}

/// The delays and faults of all links.
#[derive(Debug)]
pub struct Network {
    /// The root from which the streams of all links are forked.
    rng: Rng,
    datagram: bool,
    bits_per_second: u64,
    queue_bytes: u64,
    /// The shared medium, if nodes are radios.
    air: Option<Air>,
    latency: Latency,
    rates: crate::config::Faults,
    stable: Time,
    /// Whether faults still happen.
    pub faulty: bool,
    edges: Vec<Edge>,
    cuts: SortedMap<u16, Cut>,
    /// Frame counts so far.
    pub traffic: Traffic,
}

/// Rate of losses within a burst, and rate at which bursts end, per million frames.
const BURST_LOSS_PPM: u64 = 500_000;
const BURST_ENDS_PPM: u64 = 100_000;

/// Delay of a retransmission on a stream.
const RETRANSMIT_MICROS: u64 = 200_000;

impl Network {
    /// Creates the edges of a configuration, numbered as a cluster numbers those of `links`.
    pub fn from_config(config: &RunConfig, links: &Links, rng: &Rng) -> Self {
        let mut edges = Vec::new();
        for (one, other) in links.iter().map(|(one, other)| (*one as u16, *other as u16)) {
            for ends in [(one, other), (other, one)] {
                edges.push(Edge {
                    ends,
                    latency: Lazy::default(),
                    faults: Lazy::default(),
                    sent: 0,
                    arrives: Time::ZERO,
                    free: Time::ZERO,
                    in_burst: false,
                    held: VecDeque::new(),
                });
            }
        }
        Self {
            rng: rng.clone(),
            datagram: config.link.datagram,
            bits_per_second: config.link.kilobits_per_second * 1_000,
            queue_bytes: config.link.queue_bytes,
            air: config
                .link
                .channels
                .map(|channels| Air::new(config.node_count(), links, channels)),
            latency: config.link.latency.clone(),
            rates: config.faults,
            stable: Time::from_micros(config.stabilises_ms * 1_000),
            faulty: true,
            edges,
            cuts: SortedMap::new(),
            traffic: Traffic::default(),
        }
    }

    /// Returns the sender and the receiver of an edge.
    pub fn ends(&self, edge: usize) -> (u16, u16) {
        self.edges[edge].ends
    }

    /// Loses the frames that a pair's link has held back, because it goes down.
    pub fn drop_held(&mut self, pair: usize) {
        for edge in [pair * 2, pair * 2 + 1] {
            self.traffic.dead += self.edges[edge].held.len() as u64;
            self.edges[edge].held.clear();
        }
    }

    /// Starts a partition.
    pub fn cut(&mut self, id: u16, cut: Cut) {
        self.cuts.insert(id, cut);
    }

    /// Ends a partition. Returns the frames it held back, with their edges and times of arrival.
    pub fn heal(&mut self, id: u16, now: Time) -> Vec<(usize, Bytes, Time)> {
        self.cuts.remove(&id);
        self.release(now)
    }

    /// Ends all partitions. Returns the frames they held back.
    pub fn heal_all(&mut self, now: Time) -> Vec<(usize, Bytes, Time)> {
        self.cuts.clear();
        self.release(now)
    }

    /// Whether a partition stops frames on this edge.
    pub fn is_cut(&self, edge: usize) -> bool {
        if self.cuts.is_empty() {
            return false;
        }
        let (from, to) = self.ends(edge);
        let across = |one: &[u16], other: &[u16]| one.contains(&from) && other.contains(&to);
        self.cuts.values().any(|cut| {
            across(&cut.left, &cut.right) || (!cut.one_way && across(&cut.right, &cut.left))
        })
    }

    /// Decides the outcome of a frame that is sent now. `schemed` is the delay that an adversary
    /// imposes, in microseconds; it has no effect after the network has stabilised.
    pub fn send(
        &mut self,
        edge: usize,
        now: Time,
        frame: &Bytes,
        schemed: Option<u64>,
        decisions: &mut Decisions,
    ) -> Fate {
        let (from, to) = self.ends(edge);
        let is_cut = self.is_cut(edge);
        let (faulty, stable) = (self.faulty, self.stable);
        let (rates, datagram, traffic) = (&self.rates, self.datagram, &mut self.traffic);
        let it = &mut self.edges[edge];
        traffic.sent += 1;
        traffic.bytes += frame.len() as u64;
        let nth = it.sent;
        it.sent += 1;
        let begins = it.free.max(now);
        let waiting = begins.since(now).as_micros() as u64 * self.bits_per_second / 8_000_000;
        if self.bits_per_second > 0 && datagram && waiting > self.queue_bytes {
            traffic.overflowed += 1;
            return Fate::lost(now);
        }
        let transmission =
            (frame.len() as u64 * 8_000_000).checked_div(self.bits_per_second).unwrap_or(0);
        let left = match &mut self.air {
            Some(air) => air.say(now, usize::from(from), usize::from(to), transmission),
            None => Time::from_micros(begins.as_micros() + transmission),
        };
        it.free = left;
        let root = &self.rng;
        let mut delay = it.delay(&self.latency, root, from, to);
        let faults = if faulty {
            let (faults, in_burst) = (&mut it.faults, &mut it.in_burst);
            let mut draw = || {
                if !rates.hit_frames() {
                    return None;
                }
                let stream = faults.get(root, "frames", from, to);
                stream
                    .with(|rng| draw_fault(rates, now < stable, rng, in_burst, &mut traffic.bursts))
            };
            let schemed = schemed.filter(|_| now < stable).map(FrameFault::Delayed);
            let draw = || schemed.or_else(&mut draw);
            decisions.frame((from, to, nth), draw)
        } else {
            Vec::new()
        };
        let mut copy = None;
        for fault in faults {
            match fault {
                FrameFault::Lost if datagram => {
                    traffic.lost += 1;
                    return Fate::lost(left);
                }
                FrameFault::Lost => {
                    traffic.resent += 1;
                    delay += RETRANSMIT_MICROS;
                }
                FrameFault::Duplicated(after) if datagram => copy = Some(after),
                FrameFault::Duplicated(_) => {}
                FrameFault::Delayed(by) => {
                    traffic.delayed += 1;
                    delay += by;
                }
            }
        }
        if is_cut && datagram {
            traffic.cut += 1;
            return Fate::lost(left);
        }
        if is_cut || !it.held.is_empty() {
            traffic.held += 1;
            it.held.push_back(frame.clone());
            return Fate::lost(left);
        }
        let mut arrives = Time::from_micros(left.as_micros() + delay);
        if !datagram {
            arrives = arrives.max(it.arrives);
            it.arrives = arrives;
        }
        traffic.duplicated += u64::from(copy.is_some());
        let copy = copy.map(|after| Time::from_micros(arrives.as_micros() + after));
        Fate { left, arrives: Some(arrives), copy }
    }

    /// Lets no further frame of a stream arrive before `until`.
    pub(crate) fn stall(&mut self, edge: usize, until: Time) {
        let it = &mut self.edges[edge];
        it.arrives = it.arrives.max(until);
    }

    /// Returns the number of frames that wait for a partition to end.
    pub fn held(&self) -> u64 {
        self.edges.iter().map(|edge| edge.held.len() as u64).sum()
    }

    fn release(&mut self, now: Time) -> Vec<(usize, Bytes, Time)> {
        let mut released = Vec::new();
        for edge in 0..self.edges.len() {
            if self.edges[edge].held.is_empty() || self.is_cut(edge) {
                continue;
            }
            let (from, to) = self.ends(edge);
            let it = &mut self.edges[edge];
            for frame in std::mem::take(&mut it.held) {
                let delay = it.delay(&self.latency, &self.rng, from, to);
                it.arrives = it.arrives.max(Time::from_micros(now.as_micros() + delay));
                released.push((edge, frame, it.arrives));
            }
        }
        released
    }
}

fn draw_fault(
    rates: &crate::config::Faults,
    unstable: bool,
    rng: &mut Rng,
    in_burst: &mut bool,
    bursts: &mut u64,
) -> Option<FrameFault> {
    if rates.burst_ppm > 0 {
        let dice = rng.below(1_000_000);
        if *in_burst {
            *in_burst = dice >= BURST_ENDS_PPM;
        } else if unstable && dice < u64::from(rates.burst_ppm) {
            *in_burst = true;
            *bursts += 1;
        }
        if *in_burst && rng.below(1_000_000) < BURST_LOSS_PPM {
            return Some(FrameFault::Lost);
        }
    }
    let (loss, again) = (u64::from(rates.loss_ppm), u64::from(rates.duplicate_ppm));
    let late = if unstable { u64::from(rates.delay_ppm) } else { 0 };
    if loss + again + late == 0 {
        return None;
    }
    let dice = rng.below(1_000_000);
    if dice < loss {
        Some(FrameFault::Lost)
    } else if dice < loss + again {
        Some(FrameFault::Duplicated(rng.below(50_000)))
    } else if dice < loss + again + late {
        Some(FrameFault::Delayed(rng.below(rates.delay_most_ms * 1_000 + 1)))
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Faults, root};

    fn network(change: impl FnOnce(&mut RunConfig)) -> (Network, Decisions) {
        let mut config = RunConfig { nodes: 3, ..RunConfig::default() };
        config.link.latency = Latency::Uniform { least: 1_000, most: 9_000 };
        change(&mut config);
        let links = [(0, 1), (0, 2), (1, 2)].into();
        (Network::from_config(&config, &links, &root(1)), Decisions::drawn(&[]))
    }

    fn frame() -> Bytes {
        Bytes::from_static(&[0; 1_000])
    }

    #[test]
    fn streams_keep_their_order_and_datagrams_do_not() {
        for datagram in [false, true] {
            let (mut network, mut decisions) = network(|config| config.link.datagram = datagram);
            let arrivals: Vec<Time> = (0..100)
                .flat_map(|n| {
                    let now = Time::from_micros(n * 100);
                    network.send(0, now, &frame(), None, &mut decisions).arrives
                })
                .collect();
            assert_eq!(arrivals.len(), 100);
            assert_eq!(arrivals.is_sorted(), !datagram);
        }
    }

    #[test]
    fn a_slow_link_sends_one_frame_after_another_and_drops_what_does_not_fit() {
        let (mut network, mut decisions) = network(|config| {
            config.link.datagram = true;
            config.link.kilobits_per_second = 8_000;
            config.link.queue_bytes = 10_000;
        });
        let fates: Vec<Fate> =
            (0..20).map(|_| network.send(0, Time::ZERO, &frame(), None, &mut decisions)).collect();
        assert_eq!(fates[0].left, Time::from_micros(1_000));
        assert_eq!(fates[9].left, Time::from_micros(10_000));
        assert_eq!(network.traffic.overflowed, 9);
        assert_eq!(fates.iter().filter(|fate| fate.arrives.is_none()).count(), 9);
    }

    #[test]
    fn losses_and_bursts_come_at_their_rates() {
        let (mut network, mut decisions) = network(|config| {
            config.link.datagram = true;
            config.faults = Faults { loss_ppm: 50_000, burst_ppm: 10_000, ..Faults::default() };
        });
        for _ in 0..10_000 {
            network.send(0, Time::ZERO, &frame(), None, &mut decisions);
        }
        // 5 % by themselves; a burst every hundred frames, of ten frames, half of them lost.
        let Traffic { lost, bursts, .. } = network.traffic;
        assert!((700..1_200).contains(&lost), "{lost}");
        assert!((60..120).contains(&bursts), "{bursts}");
        assert_eq!(decisions.made().len() as u64, lost);
    }

    #[test]
    fn one_way_cut_drops_datagrams_and_delays_streams() {
        for datagram in [false, true] {
            let (mut network, mut decisions) = network(|config| config.link.datagram = datagram);
            let (left, right) = (vec![0], vec![1]);
            network.cut(7, Cut { left, right, one_way: true, breaks: false });
            let arrives = [0, 1, 2].map(|edge| {
                network.send(edge, Time::ZERO, &frame(), None, &mut decisions).arrives.is_some()
            });
            assert_eq!(arrives, [false, true, true]);
            let released = network.heal(7, Time::from_micros(5));
            assert_eq!(released.len(), usize::from(!datagram));
            assert_eq!((network.traffic.cut, network.held()), (u64::from(datagram), 0));
        }
    }
}
