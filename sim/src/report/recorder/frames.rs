//! The frames of a timeline, each with its bytes and its outcome. The log is bounded: of a whole
//! run it keeps the last frames, and of a window the first.

use std::collections::VecDeque;

use bytes::Bytes;

use super::is_window;
use crate::network::{Fate, Traffic};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::event::LinkId;

/// Maximum number of frames in the log.
const MAX_FRAMES: usize = 80_000;

/// Maximum number of bytes of the frames in the log.
const MAX_BYTES: usize = 64 << 20;

/// The outcome of a frame. Times are in microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Delivery {
    /// It arrived at this time.
    Delivered(u64),
    /// It is due at this time.
    InFlight(u64),
    /// It would have arrived at this time, but its link had gone down.
    LinkDown(u64),
    /// A stream holds it back until a partition ends.
    Held,
    /// The network lost it.
    Lost,
    /// The sender's queue was full.
    Overflowed,
    /// A partition dropped it.
    Cut,
}

/// The faults that made a frame late.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Delays {
    pub(crate) duplicate: bool,
    pub(crate) retransmitted: bool,
    pub(crate) delayed: bool,
    pub(crate) held: bool,
}

/// A frame that was sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Frame {
    /// Time of sending, in microseconds.
    pub(crate) sent: u64,
    pub(crate) from: u16,
    pub(crate) to: u16,
    /// The sender's id of the link.
    pub(crate) link: LinkId,
    pub(crate) bytes: Bytes,
    pub(crate) delivery: Delivery,
    pub(crate) delays: Delays,
}

/// The recorded frames, in the order in which they were sent.
#[derive(Clone, Debug, Default)]
pub struct Frames {
    pub(crate) list: VecDeque<Frame>,
    /// Number of frames that were removed from the front of the list.
    pub(crate) evicted: u64,
    /// When the frames of a window filled the log, in microseconds.
    pub(crate) full_at: Option<u64>,
    /// The frames that may still arrive, by their number in the log.
    pending: SortedSet<(LinkId, u64)>,
    bytes: usize,
    /// The network's counters after the previous frame. Their change tells a frame's faults.
    traffic: Traffic,
}

impl Frames {
    /// Records a frame that the network has just accepted, if it is sent within `span`.
    pub(super) fn sent(
        &mut self,
        span: (u64, u64),
        mut frame: Frame,
        fate: &Fate,
        traffic: &Traffic,
    ) {
        let before = std::mem::replace(&mut self.traffic, *traffic);
        if !(span.0..span.1).contains(&frame.sent) {
            return;
        }
        // The first frames of a run are sent before the recorder starts.
        let is_next = traffic.sent == before.sent + 1;
        frame.delays.retransmitted = is_next && traffic.resent > before.resent;
        frame.delays.delayed = is_next && traffic.delayed > before.delayed;
        frame.delays.held = traffic.held > before.held;
        frame.delivery = match fate.arrives {
            Some(at) => Delivery::InFlight(at.as_micros()),
            None if frame.delays.held => Delivery::Held,
            None if traffic.cut > before.cut => Delivery::Cut,
            None if traffic.overflowed > before.overflowed => Delivery::Overflowed,
            None => Delivery::Lost,
        };
        let copy = fate.copy.map(|at| Frame {
            delivery: Delivery::InFlight(at.as_micros()),
            delays: Delays { duplicate: true, ..frame.delays },
            ..frame.clone()
        });
        [frame].into_iter().chain(copy).for_each(|frame| self.push(span, frame));
    }

    /// Records that a frame reaches the end of its link, where it is delivered if the link is up.
    pub(super) fn arrived(&mut self, now: u64, link: LinkId, bytes: &Bytes, is_up: bool) {
        let index = |number: u64| (number - self.evicted) as usize;
        let find = |delivery: Delivery| {
            self.pending.range((link, 0)..=(link, u64::MAX)).copied().find(|(_, number)| {
                let frame = &self.list[index(*number)];
                frame.delivery == delivery && frame.bytes == bytes
            })
        };
        let Some(key) = find(Delivery::InFlight(now)).or_else(|| find(Delivery::Held)) else {
            return;
        };
        let index = index(key.1);
        self.pending.remove(&key);
        self.list[index].delivery =
            if is_up { Delivery::Delivered(now) } else { Delivery::LinkDown(now) };
    }

    fn push(&mut self, span: (u64, u64), frame: Frame) {
        let size = frame.bytes.len();
        let is_full = |log: &Self| log.list.len() >= MAX_FRAMES || log.bytes + size > MAX_BYTES;
        if is_window(span) && (self.full_at.is_some() || is_full(self)) {
            self.full_at.get_or_insert(frame.sent);
            return;
        }
        while is_full(self)
            && let Some(oldest) = self.list.pop_front()
        {
            self.pending.remove(&(oldest.link, self.evicted));
            self.bytes -= oldest.bytes.len();
            self.evicted += 1;
        }
        if matches!(frame.delivery, Delivery::InFlight(_) | Delivery::Held) {
            self.pending.insert((frame.link, self.evicted + self.list.len() as u64));
        }
        self.bytes += size;
        self.list.push_back(frame);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINK: LinkId = LinkId(1 << 32);

    fn filled(span: (u64, u64), count: u64, bytes: &Bytes) -> Frames {
        let mut frames = Frames::default();
        for sent in 0..count {
            let (delivery, delays) = (Delivery::InFlight(sent + 5), Delays::default());
            let bytes = bytes.clone();
            frames.push(span, Frame { sent, from: 0, to: 1, link: LINK, bytes, delivery, delays });
        }
        frames
    }

    #[test]
    fn a_whole_run_keeps_its_last_frames_and_a_window_its_first() {
        let (bytes, max) = (Bytes::from_static(b"frame"), MAX_FRAMES as u64);
        let mut whole = filled((0, u64::MAX), max + 10, &bytes);
        assert_eq!((whole.list.len(), whole.pending.len()), (MAX_FRAMES, MAX_FRAMES));
        assert_eq!((whole.list[0].sent, whole.evicted, whole.full_at), (10, 10, None));
        whole.arrived(16, LINK, &bytes, true);
        assert_eq!(whole.list[1].delivery, Delivery::Delivered(16));

        let window = filled((0, 2 * max), max + 10, &bytes);
        assert_eq!((window.list.len(), window.evicted, window.full_at), (MAX_FRAMES, 0, Some(max)));
    }

    #[test]
    fn large_frames_are_limited_by_their_bytes() {
        let frames = filled((0, u64::MAX), 100, &Bytes::from(vec![0; MAX_BYTES / 8]));
        assert_eq!((frames.list.len(), frames.bytes), (8, MAX_BYTES));
    }
}
