//! Outbound pacing, which keeps a link within its peer's [`Allowance`].
//!
//! Third parties decide how much a node has to relay. A link that nears its peer's limits therefore
//! pauses, and messages wait in their lanes. It assumes that the peer has this node's allowance.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use super::Mesh;
use super::batch::extra_frames;
use super::budget::{Allowance, Meter, Rate};
use super::packet::Packet;
use crate::link::LinkId;
use crate::time::Time;

/// A link sends this fraction of a burst at once. The rest allows for delays that bunch frames up.
const BURST_DIVISOR: u64 = 4;
/// It leaves this fraction of the sustained rate unused, because clocks drift.
const MARGIN_DIVISOR: u64 = 8;

/// One link's outbound traffic.
#[derive(Clone, Debug)]
pub(super) struct Pacer {
    pub(super) bytes: Meter,
    pub(super) frames: Meter,
    pub(super) digests: Meter,
    paused_until: Option<Time>,
}

impl Pacer {
    pub(super) fn new(allowance: &Allowance) -> Self {
        let meter = |rate: Rate| {
            let per_second = rate.per_second - rate.per_second / MARGIN_DIVISOR;
            Meter::new(Rate { burst: rate.burst / BURST_DIVISOR, per_second })
        };
        Self {
            bytes: meter(allowance.bytes),
            frames: meter(allowance.frames),
            digests: meter(allowance.digests),
            paused_until: None,
        }
    }

    /// A pacer that never pauses, for a hostile peer.
    #[cfg(any(test, feature = "fuzzing"))]
    pub(super) fn unlimited() -> Self {
        let rate = Rate { burst: u64::MAX, per_second: u64::MAX };
        Self::new(&Allowance { bytes: rate, frames: rate, digests: rate, work: rate })
    }

    /// The end of the current pause.
    pub(super) const fn deadline(&self) -> Option<Time> {
        self.paused_until
    }

    pub(super) const fn is_paused(&self) -> bool {
        self.paused_until.is_some()
    }

    pub(super) fn charge_frame(&mut self, now: Time, bytes: usize) {
        let until = self.frames.charge(now, 1).max(self.bytes.charge(now, bytes as u64));
        self.paused_until = self.paused_until.max(until);
    }

    /// Charges for the digests or batched messages in an encoded packet.
    pub(super) fn charge_packet(&mut self, now: Time, packet: &[u8], is_validator: bool) {
        let until = match (Packet::digest_count(packet), Packet::batched_count(packet)) {
            (0, 0) => return,
            (0, messages) => self.frames.charge(now, extra_frames(messages, is_validator) as u64),
            (digests, _) => self.digests.charge(now, digests as u64),
        };
        self.paused_until = self.paused_until.max(until);
    }
}

impl Mesh {
    /// Resumes sending on a link if its pause has ended.
    pub(super) fn resume(&mut self, now: Time, link: LinkId) {
        let Some(known) = self.links.get_mut(&link) else { return };
        if known.pacer.paused_until.take_if(|until| *until <= now).is_some() {
            self.flush(now, link);
        }
    }
}
