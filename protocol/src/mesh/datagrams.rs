//! A reliable, ordered stream of frames over a link with small datagrams that may be lost,
//! duplicated or reordered.
//!
//! This layer is below the session. It fragments frames into numbered datagrams and retransmits
//! each until it is acknowledged. Nothing here is encrypted or authenticated. An attacker who can
//! inject datagrams can break the link, as by jamming it, but the session detects any tampering.
//!
//! On a congested radio, a datagram and its acknowledgement may be queued for a long time. The
//! retransmission timer therefore starts when the driver has sent the datagram. It doubles with
//! every missing acknowledgement, while the window shrinks.
//!
//! A datagram carries at most one frame, so the window also limits the messages per round trip. It
//! is scaled up on links with a long round trip, which would otherwise be too slow for gossip.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use bytes::Bytes;

use crate::collections::SortedMap;
use crate::link::Fault;
use crate::time::Time;

/// The size of a datagram's header, in bytes: kind, sequence number and acknowledgements.
pub(super) const HEADER_BYTES: usize = 7;
/// Maximum size of a frame, in bytes: a Noise message and a record header.
pub(super) const FRAME_BYTES: usize = 65_544;

const PIECE: u8 = 0x20;
const LAST_PIECE: u8 = 0x21;
const NOTHING: u8 = 0x22;

/// The maximum and minimum congestion window before scaling, in datagrams.
const WINDOW: usize = 16;
const LEAST_WINDOW: usize = 2;
/// Above this round-trip time, the window is scaled in proportion: to 80 datagrams per second.
const SCALE_ABOVE: Duration = Duration::from_millis(200);
/// The maximum scaled window, in datagrams.
pub(super) const MAX_WINDOW: usize = 256;
/// The byte limit of a scaled window, both in flight and buffered after a missing datagram.
const SCALED_BYTES: usize = 64 * 1024;
/// The reordering threshold: a datagram is lost once one sent this much later is acknowledged.
const REORDERED: u64 = 4;
/// How long an acknowledgement is delayed in the hope of piggybacking it.
const ACKNOWLEDGE: Duration = Duration::from_millis(20);
/// The initial, minimum and maximum retransmission timeout.
const FIRST_TIMEOUT: Duration = Duration::from_millis(300);
const MIN_TIMEOUT: Duration = Duration::from_millis(60);
const MAX_TIMEOUT: Duration = Duration::from_secs(4);
/// The maximum number of timeout doublings. It is low because most loss is not congestion.
const MOST_DOUBLINGS: u32 = 3;

/// One side of a link. Holds at most one window of datagrams in flight, one of datagrams that
/// arrived early, one frame that is arriving, and what its owner queued.
#[derive(Clone, Debug)]
pub(super) struct Datagrams {
    piece_bytes: usize,
    next: u16,
    /// The number of datagrams sent, including retransmissions.
    departures: u64,
    /// The send order of the latest acknowledged datagram.
    latest: u64,
    waiting: VecDeque<(u8, Bytes)>,
    under_way: VecDeque<UnderWay>,
    /// The numbers of datagrams that the driver has not sent yet; `None` for acknowledgements
    /// alone.
    handed: VecDeque<Option<u16>>,
    /// The current window, before scaling.
    window: usize,
    /// Arrivals since the window last grew.
    arrivals: usize,
    round_trip: Option<Duration>,
    /// The shortest round trip so far. Unlike the smoothed one, it does not grow with congestion.
    min_round_trip: Option<Duration>,
    /// The number of consecutive timeouts.
    timeouts: u32,
    /// The next expected sequence number; all earlier ones have arrived.
    expected: u16,
    early: SortedMap<u16, (u8, Bytes)>,
    frame: Vec<u8>,
    acknowledge_at: Option<Time>,
    unacknowledged: u8,
}

#[derive(Clone, Debug)]
struct UnderWay {
    number: u16,
    kind: u8,
    piece: Bytes,
    /// When it was last sent; `None` while the driver has it.
    left: Option<Time>,
    times: u32,
    /// Its position in the order of all sent datagrams.
    order: u64,
    has_come: bool,
}

impl Datagrams {
    /// A link for datagrams of at most `mtu` bytes.
    pub(super) const fn new(mtu: usize) -> Self {
        assert!(mtu > HEADER_BYTES, "the MTU must exceed the header size");
        Self {
            piece_bytes: mtu - HEADER_BYTES,
            next: 0,
            departures: 0,
            latest: 0,
            waiting: VecDeque::new(),
            under_way: VecDeque::new(),
            handed: VecDeque::new(),
            window: WINDOW / 2,
            arrivals: 0,
            round_trip: None,
            min_round_trip: None,
            timeouts: 0,
            expected: 0,
            early: SortedMap::new(),
            frame: Vec::new(),
            acknowledge_at: None,
            unacknowledged: 0,
        }
    }

    /// Fragments and queues a frame.
    pub(super) fn send(&mut self, frame: &Bytes) {
        let mut rest = frame.clone();
        while rest.len() > self.piece_bytes {
            self.waiting.push_back((PIECE, rest.split_to(self.piece_bytes)));
        }
        self.waiting.push_back((LAST_PIECE, rest));
    }

    /// The number of unacknowledged datagrams.
    pub(super) fn under_way(&self) -> usize {
        self.under_way.len()
    }

    /// Bytes of everything queued, in flight or arriving.
    #[cfg(any(test, feature = "fuzzing"))]
    pub(super) fn held_bytes(&self) -> usize {
        let waiting = self.waiting.iter().map(|(_, piece)| piece.len());
        let under_way = self.under_way.iter().map(|datagram| datagram.piece.len());
        let early = self.early.values().map(|(_, piece)| piece.len());
        waiting.chain(under_way).chain(early).sum::<usize>() + self.frame.len()
    }

    /// Whether the queue is empty.
    pub(super) fn is_ready(&self) -> bool {
        self.waiting.is_empty()
    }

    /// The smoothed round-trip time.
    pub(super) const fn round_trip(&self) -> Option<Duration> {
        self.round_trip
    }

    /// Notes that the driver has sent its oldest datagram.
    pub(super) fn sent(&mut self, now: Time) {
        if let Some(Some(number)) = self.handed.pop_front()
            && let Some(datagram) =
                self.under_way.iter_mut().find(|datagram| datagram.number == number)
        {
            datagram.left = Some(now);
        }
    }

    /// The next datagram to send now, if there is one.
    pub(super) fn next(&mut self, now: Time) -> Option<Bytes> {
        if let Some((index, is_overtaken)) = self.lost(now) {
            let lost = &mut self.under_way[index];
            // Datagrams that were sent together count as one timeout.
            if !is_overtaken && lost.times > self.timeouts {
                self.timeouts = lost.times;
                self.window = (self.window / 2).max(LEAST_WINDOW);
            }
            self.departures += 1;
            (lost.left, lost.order) = (None, self.departures);
            lost.times += 1;
            let (kind, number, piece) = (lost.kind, lost.number, lost.piece.clone());
            return Some(self.datagram(kind, number, &piece));
        }
        if self.has_room()
            && let Some((kind, piece)) = self.waiting.pop_front()
        {
            let number = self.next;
            self.next = self.next.wrapping_add(1);
            let datagram = self.datagram(kind, number, &piece);
            self.departures += 1;
            let (left, order) = (None, self.departures);
            let entry = UnderWay { number, kind, piece, left, times: 1, order, has_come: false };
            self.under_way.push_back(entry);
            return Some(datagram);
        }
        if self.acknowledge_at.is_some_and(|at| at <= now) {
            return Some(self.datagram(NOTHING, 0, &[]));
        }
        None
    }

    /// Whether the window allows another datagram.
    fn has_room(&self) -> bool {
        let round_trip = self.min_round_trip.unwrap_or_default();
        let scaled = self.window as u128 * round_trip.as_millis() / SCALE_ABOVE.as_millis();
        let bytes = || self.under_way.iter().map(|datagram| datagram.piece.len()).sum::<usize>();
        let count = self.under_way.len();
        count < self.window
            || count < scaled.min(MAX_WINDOW as u128) as usize && bytes() < SCALED_BYTES
    }

    /// When to call [`next`](Self::next) again.
    pub(super) fn deadline(&self) -> Option<Time> {
        let unacknowledged = self.under_way.iter().filter(|datagram| !datagram.has_come);
        let timeouts = unacknowledged
            .filter_map(|datagram| Some(datagram.left? + self.timeout(datagram.times)));
        timeouts.chain(self.acknowledge_at).min()
    }

    /// Handles a received datagram and returns the frames that it completes. Malformed datagrams
    /// are ignored, as if they had been lost.
    ///
    /// Fails if the fragments exceed the maximum frame size.
    pub(super) fn receive(&mut self, now: Time, datagram: &Bytes) -> Result<Vec<Bytes>, Fault> {
        let Some((header, _)) = datagram.split_first_chunk::<HEADER_BYTES>() else {
            return Ok(Vec::new());
        };
        let word = |at: usize| u16::from_le_bytes([header[at], header[at + 1]]);
        let (kind, number) = (header[0], word(1));
        self.acknowledged(now, word(3), word(5));
        match kind {
            PIECE | LAST_PIECE => self.piece(now, kind, number, datagram.slice(HEADER_BYTES..)),
            _ => Ok(Vec::new()),
        }
    }

    fn piece(
        &mut self,
        now: Time,
        kind: u8,
        number: u16,
        piece: Bytes,
    ) -> Result<Vec<Bytes>, Fault> {
        let ahead = usize::from(number.wrapping_sub(self.expected));
        self.unacknowledged = self.unacknowledged.saturating_add(1);
        // A gap or a duplicate suggests a loss, so the sender must hear of it without delay.
        let at_once = ahead != 0 || self.unacknowledged >= 2;
        let at = if at_once { now } else { now + ACKNOWLEDGE };
        self.acknowledge_at = Some(self.acknowledge_at.map_or(at, |before| before.min(at)));
        let buffered = || self.early.values().map(|(_, piece)| piece.len()).sum::<usize>();
        if ahead < WINDOW || ahead < MAX_WINDOW && buffered() + piece.len() <= SCALED_BYTES {
            self.early.insert(number, (kind, piece));
        }
        let mut frames = Vec::new();
        while let Some((kind, piece)) = self.early.remove(&self.expected) {
            self.expected = self.expected.wrapping_add(1);
            if self.frame.len() + piece.len() > FRAME_BYTES {
                return Err(Fault::TooLarge);
            }
            self.frame.extend_from_slice(&piece);
            if kind == LAST_PIECE {
                frames.push(Bytes::from(mem::take(&mut self.frame)));
            }
        }
        Ok(frames)
    }

    /// Handles an acknowledgement of all datagrams before `all`, and of those after it with a set
    /// bit.
    fn acknowledged(&mut self, now: Time, all: u16, bits: u16) {
        let first = self.under_way.front().map_or(self.next, |datagram| datagram.number);
        // An acknowledgement outside the window is outdated, or of datagrams that were never sent.
        if all.wrapping_sub(first) > self.next.wrapping_sub(first) {
            return;
        }
        let mut sample = None;
        for datagram in &mut self.under_way {
            let behind = datagram.number.wrapping_sub(all);
            let before = behind > u16::MAX / 2;
            let has_come = before || (1..=16).contains(&behind) && bits >> (behind - 1) & 1 == 1;
            if has_come && !datagram.has_come {
                datagram.has_come = true;
                self.arrivals += 1;
                // Karn's algorithm: no RTT sample from a retransmission, as either copy may have
                // arrived.
                if datagram.times == 1
                    && let Some(left) = datagram.left
                {
                    sample = Some(now.since(left));
                    self.latest = self.latest.max(datagram.order);
                } else if self.round_trip.is_none() {
                    // The timeout may be shorter than the round trip. Unless it grows, every
                    // datagram is retransmitted and no sample is ever taken.
                    self.timeouts = self.timeouts.saturating_add(1);
                }
            }
        }
        if self.arrivals >= self.window {
            self.arrivals = 0;
            self.window = (self.window + 1).min(WINDOW);
        }
        if let Some(sample) = sample {
            self.timeouts = 0;
            let smooth = self.round_trip.map_or(sample, |before| (before * 7 + sample) / 8);
            self.round_trip = Some(smooth);
            self.min_round_trip = Some(self.min_round_trip.map_or(sample, |min| min.min(sample)));
        }
        while self.under_way.front().is_some_and(|datagram| datagram.has_come) {
            self.under_way.pop_front();
        }
    }

    /// A lost datagram to retransmit now, and whether later ones overtook it.
    fn lost(&self, now: Time) -> Option<(usize, bool)> {
        self.under_way.iter().enumerate().find_map(|(index, datagram)| {
            if datagram.has_come {
                return None;
            }
            let left = datagram.left?;
            let overtaken = self.latest >= datagram.order + REORDERED;
            let is_lost = overtaken || left + self.timeout(datagram.times) <= now;
            is_lost.then_some((index, overtaken))
        })
    }

    /// The timeout for a datagram that was sent this many times.
    fn timeout(&self, times: u32) -> Duration {
        if times == 1 && self.round_trip.is_none() && self.timeouts > MOST_DOUBLINGS {
            // A round trip can be measured only if the timeout is longer.
            return MAX_TIMEOUT;
        }
        let once =
            self.round_trip.map_or(FIRST_TIMEOUT, |round_trip| round_trip * 2 + 2 * ACKNOWLEDGE);
        let once = once.max(MIN_TIMEOUT);
        let doublings = times.saturating_sub(1).max(self.timeouts).min(MOST_DOUBLINGS);
        once.saturating_mul(1 << doublings).min(MAX_TIMEOUT)
    }

    /// Builds a datagram; each carries acknowledgements.
    fn datagram(&mut self, kind: u8, number: u16, piece: &[u8]) -> Bytes {
        self.acknowledge_at = None;
        self.unacknowledged = 0;
        self.handed.push_back((kind != NOTHING).then_some(number));
        let bits =
            self.early.keys().fold(0u16, |bits, number| match number.wrapping_sub(self.expected) {
                behind @ 1..=16 => bits | 1 << (behind - 1),
                _ => bits,
            });
        let mut datagram = Vec::with_capacity(HEADER_BYTES + piece.len());
        datagram.push(kind);
        datagram.extend_from_slice(&number.to_le_bytes());
        datagram.extend_from_slice(&self.expected.to_le_bytes());
        datagram.extend_from_slice(&bits.to_le_bytes());
        datagram.extend_from_slice(piece);
        Bytes::from(datagram)
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use proptest::prelude::*;

    use super::*;
    use crate::mesh::air::Air;
    use crate::rng::Rng;

    /// Sends `frames` from one side to the other over a bad link; returns how many arrive, and how
    /// long it takes.
    fn carry(frames: &[Bytes], mtu: usize, loss_percent: u64, seed: u8) -> (usize, Time) {
        carry_with_latency(frames, mtu, loss_percent, seed, 5)
    }

    fn carry_with_latency(
        frames: &[Bytes],
        mtu: usize,
        loss_percent: u64,
        seed: u8,
        latency_ms: u64,
    ) -> (usize, Time) {
        let mut rng = Rng::new([seed; 32]);
        let mut air = Air::new(mtu);
        frames.iter().for_each(|frame| air.say(0, frame.clone()));
        let mut fate = || {
            let copies = 1 + u64::from(rng.below(20) == 0);
            let delay = |_| {
                let comes = rng.below(100) >= loss_percent;
                comes.then(|| Duration::from_millis(latency_ms + rng.below(40)))
            };
            (0..copies).filter_map(delay).collect()
        };
        while air.now < Time::ZERO + Duration::from_secs(3600) {
            while air.hand_over(&mut fate) {
                air.all_sent();
            }
            if !air.go_on() {
                break;
            }
        }
        (air.arrived[1], air.now)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]

        #[test]
        fn every_frame_arrives_whole_once_and_in_order(
            sizes in proptest::collection::vec(0usize..2000, 1..20),
            mtu in 16usize..600,
            loss in 0u64..35,
            seed in any::<u8>(),
            latency_ms in prop_oneof![Just(5u64), 100u64..2000],
        ) {
            let frame = |(index, size): (usize, &usize)| Bytes::from(vec![index as u8; *size]);
            let frames: Vec<Bytes> = sizes.iter().enumerate().map(frame).collect();
            let (arrived, _) = carry_with_latency(&frames, mtu, loss, seed, latency_ms);
            prop_assert_eq!(arrived, frames.len());
        }

        #[test]
        fn buffers_are_bounded_for_arbitrary_datagrams(
            datagrams in proptest::collection::vec(
                (0u8..3, 0u16..300, any::<[u16; 2]>(), 0usize..500), 0..300),
        ) {
            let mut side = Datagrams::new(500);
            side.send(&Bytes::from(vec![1; 3000]));
            while side.next(Time::ZERO).is_some() {
                side.sent(Time::ZERO);
            }
            for (kind, number, [all, bits], size) in datagrams {
                let mut datagram = vec![PIECE + kind];
                for word in [number, all % 20, bits] {
                    datagram.extend_from_slice(&word.to_le_bytes());
                }
                datagram.resize(HEADER_BYTES + size, 0);
                let _ = side.receive(Time::ZERO, &Bytes::from(datagram));
                let buffered: usize = side.early.values().map(|(_, piece)| piece.len()).sum();
                prop_assert!(side.early.len() < MAX_WINDOW);
                prop_assert!(buffered <= SCALED_BYTES + WINDOW * 500);
                prop_assert!(side.frame.len() <= FRAME_BYTES);
                prop_assert!(side.under_way.len() <= WINDOW);
                while side.next(Time::ZERO).is_some() {
                    side.sent(Time::ZERO);
                }
                prop_assert!(side.deadline().is_none_or(|at| at > Time::ZERO));
            }
        }
    }

    #[test]
    fn a_proposal_crosses_a_radio_that_loses_a_fifth_in_seconds() {
        let frame = Bytes::from(vec![7; 60_000]);
        let (arrived, took) = carry(core::slice::from_ref(&frame), 510, 20, 1);
        assert_eq!(arrived, 1);
        assert!(took < Time::ZERO + Duration::from_secs(8), "{took:?}");
    }

    #[test]
    fn a_link_with_a_long_round_trip_carries_forty_messages_per_second() {
        let frames = vec![Bytes::from(vec![7; 200]); 2000];
        for latency_ms in [300, 400, 630, 900, 1500] {
            let (arrived, took) = carry_with_latency(&frames, 510, 0, 1, latency_ms);
            assert_eq!(arrived, frames.len());
            assert!(took < Time::ZERO + Duration::from_secs(50), "{latency_ms} ms: {took:?}");
        }
    }

    #[test]
    fn a_scaled_window_is_limited_in_bytes() {
        let (mut sender, mut receiver) = (Datagrams::new(2000), Datagrams::new(2000));
        sender.min_round_trip = Some(Duration::from_secs(60));
        (0..MAX_WINDOW).for_each(|_| sender.send(&Bytes::from(vec![0; 1024])));
        assert_eq!(core::iter::from_fn(|| sender.next(Time::ZERO)).count(), 64);
        for number in 1..=u8::MAX {
            let datagram = sender.datagram(LAST_PIECE, number.into(), &[0; 1024]);
            assert_eq!(receiver.receive(Time::ZERO, &datagram), Ok(vec![]));
        }
        assert_eq!(receiver.early.len(), 64);
    }

    #[test]
    fn pieces_that_add_up_to_more_than_a_frame_are_a_fault() {
        let mut side = Datagrams::new(10_000);
        let mut other = Datagrams::new(10_000);
        other.send(&Bytes::from(vec![0; 80_000]));
        let mut faults = 0;
        while let Some(datagram) = other.next(Time::ZERO) {
            faults += usize::from(side.receive(Time::ZERO, &datagram).is_err());
        }
        assert!(faults > 0);
    }
}
