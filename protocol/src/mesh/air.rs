//! A simulated datagram link with loss, duplication and delay, for the tests of `datagrams` and
//! the fuzz target `fragments`.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::datagrams::{Datagrams, FRAME_BYTES, MAX_WINDOW};
use crate::collections::SortedMap;
use crate::time::Time;

/// The length of a driver's send queue, in datagrams.
const DRIVER: usize = 4;

/// Both sides of the link and the air between them.
pub(crate) struct Air {
    pub(crate) now: Time,
    mtu: usize,
    sides: [Datagrams; 2],
    /// Frames that each side has not queued yet.
    waiting: [VecDeque<Bytes>; 2],
    /// Datagrams that each driver has not sent yet.
    handed: [usize; 2],
    /// The datagrams in flight, with their arrival time and destination.
    flying: SortedMap<(Time, u64), (usize, Bytes)>,
    count: u64,
    said: [Vec<Bytes>; 2],
    /// The number of frames that have arrived at each side.
    pub(crate) arrived: [usize; 2],
    /// Whether datagrams were injected: then only the memory limits are still guaranteed.
    pub(crate) is_disturbed: bool,
    /// Whether a side received more than a frame, which closes the link.
    pub(crate) is_broken: bool,
}

impl Air {
    /// A link for datagrams of at most `mtu` bytes.
    pub(crate) fn new(mtu: usize) -> Self {
        Self {
            now: Time::ZERO,
            mtu,
            sides: [Datagrams::new(mtu), Datagrams::new(mtu)],
            waiting: Default::default(),
            handed: [0; 2],
            flying: SortedMap::new(),
            count: 0,
            said: Default::default(),
            arrived: [0; 2],
            is_disturbed: false,
            is_broken: false,
        }
    }

    /// Queues a frame from `side`.
    pub(crate) fn say(&mut self, side: usize, frame: Bytes) {
        self.said[side].push(frame.clone());
        self.waiting[side].push_back(frame);
    }

    /// Hands sendable datagrams to the drivers while they have room. `fate` returns the delay of
    /// each copy. Returns whether any was handed over.
    pub(crate) fn hand_over(&mut self, mut fate: impl FnMut() -> Vec<Duration>) -> bool {
        let before = self.handed;
        for (side, datagrams) in self.sides.iter_mut().enumerate() {
            while self.handed[side] < DRIVER {
                if datagrams.is_ready()
                    && let Some(frame) = self.waiting[side].pop_front()
                {
                    datagrams.send(&frame);
                }
                let Some(datagram) = datagrams.next(self.now) else { break };
                assert!(datagram.len() <= self.mtu && datagrams.under_way() <= MAX_WINDOW);
                self.handed[side] += 1;
                for delay in fate() {
                    self.count += 1;
                    let at = (self.now + delay, self.count);
                    self.flying.insert(at, (1 - side, datagram.clone()));
                }
            }
        }
        self.handed != before
    }

    /// Completes a driver's oldest send, if any.
    pub(crate) fn sent(&mut self, side: usize) {
        if self.handed[side] > 0 {
            self.handed[side] -= 1;
            self.sides[side].sent(self.now);
        }
    }

    /// Completes all sends of both drivers.
    pub(crate) fn all_sent(&mut self) {
        for side in 0..2 {
            (0..self.handed[side]).for_each(|_| self.sent(side));
        }
    }

    /// Advances time to the next event; returns whether there was one.
    pub(crate) fn go_on(&mut self) -> bool {
        let due = self.sides.iter().filter_map(Datagrams::deadline);
        let arrival = self.flying.first_key_value().map(|((at, _), _)| *at);
        let Some(next) = due.chain(arrival).min() else { return false };
        self.pass(next.max(self.now).since(self.now));
        true
    }

    /// Advances time and delivers the datagrams that are due.
    pub(crate) fn pass(&mut self, span: Duration) {
        self.now = self.now + span;
        while let Some(entry) = self.flying.first_entry()
            && entry.key().0 <= self.now
        {
            let (side, datagram) = entry.remove();
            self.arrive(side, &datagram);
        }
    }

    /// A datagram arrives at a side.
    pub(crate) fn arrive(&mut self, side: usize, datagram: &Bytes) {
        let datagrams = &mut self.sides[side];
        let Ok(frames) = datagrams.receive(self.now, datagram) else {
            assert!(self.is_disturbed, "nobody sends more than a frame");
            self.is_broken = true;
            return;
        };
        for frame in frames {
            assert!(frame.len() <= FRAME_BYTES);
            let expected = self.said[1 - side].get(self.arrived[side]);
            assert!(self.is_disturbed || expected == Some(&frame), "whole, once and in order");
            self.arrived[side] += 1;
        }
        assert_eq!(datagrams.self_check(self.handed[side]), Ok(()));
    }

    /// Whether everything has arrived.
    pub(crate) fn is_done(&self) -> bool {
        (0..2).all(|side| self.arrived[side] == self.said[1 - side].len())
    }
}
