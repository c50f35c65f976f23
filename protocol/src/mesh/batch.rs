//! Batches: several small messages in one packet, which share its encryption and its system calls.
//!
//! Only transactions and responses to light nodes are batched, and only on streams. They are sent
//! at once unless the mesh is *busy* with many of them. Then they are held for [`DELAY`], or until
//! anything else is sent on their link, so batching changes no order and delays no vote.
//!
//! A busy mesh tells its peer that it reads batches, and a peer that reads them too says the same.
//! A peer that does not respond gets every message at once and on its own.
//!
//! The receiver charges for each message of a batch, and unpacks the next one only when the upper
//! layers have handled the previous one. A fault therefore discards the rest.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use bytes::Bytes;

use super::budget::{Bucket, Rate};
use super::lanes::{Lane, Lanes};
use super::packet::{BATCHED, Packet};
use super::{Input, Mesh};
use crate::collections::SortedSet;
use crate::link::{Fault, LinkId};
use crate::time::Time;
use crate::wire::List;
use crate::wire::signal::LinkSignal;

/// The maximum time for which a message is held.
pub(super) const DELAY: Duration = Duration::from_millis(4);
/// The rate of messages above which the mesh is busy.
pub(super) const UNHELD: Rate = Rate { burst: 8, per_second: 1_000 };
/// The maximum size of a batched message, in bytes. A longer one would gain little.
const MESSAGE_BYTES: usize = 2 * 1024;
/// The size, in bytes, from which no message is added to a batch.
const BATCH_BYTES: usize = 8 * 1024;
/// The unsent bytes from which no further batch is handed to the driver. It bounds a vote's wait on
/// a slow link, which the window's limit on frames no longer does.
const WINDOW_BYTES: usize = 16 * 1024;
/// This many messages in a validator's batch are charged as one frame, because a validator sends
/// the transactions of all its light nodes.
const VALIDATOR_DISCOUNT: usize = 4;

/// The batching state that all links share.
#[derive(Clone, Debug)]
pub(super) struct Batching {
    unheld: Bucket,
    busy_until: Time,
    /// When to send the held messages, and the links that may have some.
    due: Option<Time>,
    holding: SortedSet<LinkId>,
    /// The remaining messages of the batch that arrived last.
    unpacking: VecDeque<(LinkId, Bytes)>,
}

/// The batching state of one link.
#[derive(Clone, Debug)]
pub(super) struct LinkBatching {
    /// The lane whose messages are batched; `None` on a datagram link.
    lane: Option<Lane>,
    /// Whether the peer has been told that this node reads batches.
    is_announced: bool,
    /// Whether the peer reads them.
    is_supported: bool,
    /// The number of held messages. While there are any, nothing else is queued.
    held: usize,
}

impl Batching {
    pub(super) const fn new() -> Self {
        Self {
            unheld: Bucket::new(Time::ZERO, UNHELD),
            busy_until: Time::ZERO,
            due: None,
            holding: SortedSet::new(),
            unpacking: VecDeque::new(),
        }
    }

    pub(super) const fn deadline(&self) -> Option<Time> {
        self.due
    }
}

impl LinkBatching {
    pub(super) fn new(is_stream: bool) -> Self {
        let lane = is_stream.then_some(Lane::Transactions);
        Self { lane, is_announced: false, is_supported: false, held: 0 }
    }

    /// Batches the responses to a light node's transactions, which use the control lane.
    pub(super) fn serve_client(&mut self) {
        // A datagram link has no batches.
        if self.lane.is_some() {
            self.lane = Some(Lane::Control);
        }
    }

    pub(super) const fn is_holding(&self) -> bool {
        self.held > 0
    }

    /// Whether the link's next message has to wait, given the bytes that the driver has not sent.
    pub(super) fn must_wait(&self, lanes: &mut Lanes, unsent_bytes: usize) -> bool {
        self.is_holding() || (unsent_bytes >= WINDOW_BYTES && self.is_next_batched(lanes))
    }

    /// Removes the next message, in one packet with those after it that can share a batch.
    pub(super) fn pop(&self, lanes: &mut Lanes) -> Option<Bytes> {
        let is_batched = self.is_next_batched(lanes);
        let first = lanes.pop()?;
        if !is_batched || !self.is_next_batched(lanes) {
            return Some(first);
        }
        let mut bytes = first.len();
        let mut packets = Vec::with_capacity(BATCHED);
        packets.push(first);
        while packets.len() < BATCHED && bytes < BATCH_BYTES && self.is_next_batched(lanes) {
            if let Some(packet) = lanes.pop() {
                bytes += packet.len();
                packets.push(packet);
            }
        }
        Some(Packet::Batch(List::new(packets).expect("the count is capped")).encode())
    }

    fn is_next_batched(&self, lanes: &mut Lanes) -> bool {
        self.is_supported && lanes.peek().is_some_and(|(lane, packet)| self.suits(lane, packet))
    }

    fn suits(&self, lane: Lane, packet: &[u8]) -> bool {
        self.lane == Some(lane) && packet.len() <= MESSAGE_BYTES && Packet::is_message(packet)
    }
}

impl Mesh {
    /// Counts an input towards the load if it could be batched. A light node is never busy.
    pub(super) fn measure_load(&mut self, now: Time, input: &Input) {
        let counts = matches!(input, Input::Broadcast { lane: Lane::Transactions, .. })
            || matches!(input, Input::Unicast { link, lane: Lane::Control, .. }
                if self.clients.contains(link));
        if counts && !self.is_client && !self.batching.unheld.take(now, 1) {
            self.batching.busy_until = now + DELAY;
        }
    }

    /// Decides whether a packet that is about to be queued is held. If it cannot join the link's
    /// held messages, those are sent first: a proposal must not overtake its transactions.
    pub(super) fn hold(&mut self, now: Time, link: LinkId, lane: Lane, packet: &[u8]) {
        let is_busy = now < self.batching.busy_until;
        if !is_busy && self.batching.due.is_none() {
            return;
        }
        let Some(known) = self.links.get_mut(&link) else { return };
        if !known.batching.suits(lane, packet) {
            self.release(now, link);
        } else if known.batching.is_holding() {
            // The message that fills the batch ends the wait.
            known.batching.held = (known.batching.held + 1) % BATCHED;
        } else if is_busy && !known.batching.is_supported {
            self.announce_batches(now, link);
        } else if is_busy && !known.is_backlogged() {
            known.batching.held = 1;
            self.batching.holding.insert(link);
            self.batching.due.get_or_insert(now + DELAY);
        }
    }

    /// Sends all held messages if they are due.
    pub(super) fn release_due(&mut self, now: Time) {
        if self.batching.due.take_if(|due| *due <= now).is_some() {
            for link in mem::take(&mut self.batching.holding) {
                self.release(now, link);
            }
        }
    }

    fn release(&mut self, now: Time, link: LinkId) {
        let Some(known) = self.links.get_mut(&link) else { return };
        if mem::take(&mut known.batching.held) > 0 {
            self.flush(now, link);
        }
    }

    /// Notes that a peer reads batches.
    pub(super) fn on_reads_batches(&mut self, now: Time, link: LinkId) {
        let Some(known) = self.links.get_mut(&link) else { return };
        known.batching.is_supported = true;
        self.announce_batches(now, link);
    }

    fn announce_batches(&mut self, now: Time, link: LinkId) {
        let Some(known) = self.links.get_mut(&link) else { return };
        if !mem::replace(&mut known.batching.is_announced, true) {
            self.push(
                now,
                link,
                Lane::Control,
                Packet::of_signal(LinkSignal::ReadsBatches).encode().into(),
            );
        }
    }

    /// Charges for the messages of a batch, and queues them for [`unpack`](Self::unpack).
    pub(super) fn on_batch(&mut self, now: Time, link: LinkId, packets: Vec<Bytes>) {
        let frames = extra_frames(packets.len(), self.is_validator(link));
        if !self.links.get_mut(&link).is_some_and(|known| known.spend_frames(now, frames)) {
            return self.fail(now, link, Fault::Flooding);
        }
        self.batching.unpacking.extend(packets.into_iter().map(|packet| (link, packet)));
    }

    /// Handles the next message of a received batch. Returns whether there was one.
    pub(super) fn unpack(&mut self) -> bool {
        let Some((link, packet)) = self.batching.unpacking.pop_front() else { return false };
        self.packet(self.now, link, &packet);
        self.schedule_check(link);
        self.keep_time(self.now);
        true
    }
}

/// The frames that a batch is charged for in addition to its own.
pub(super) const fn extra_frames(messages: usize, is_from_validator: bool) -> usize {
    let per_frame = if is_from_validator { VALIDATOR_DISCOUNT } else { 1 };
    messages.div_ceil(per_frame).saturating_sub(1)
}
