//! Outbound quotas for links that have a relay at either end.
//!
//! A relay forwards sealed messages that it cannot verify, and a member responds to the requests in
//! them, so third parties control the traffic on such a link in both directions. Each end therefore
//! drops what would exceed the other's [`Allowance`] or overflow the control lane, since either
//! would close the link. It assumes that the other end has the same allowance.

use super::budget::{Allowance, Budget, Rate};
use super::lanes::{Lane, Waiting};
use super::{CircuitRole, Mesh};
use crate::link::LinkId;
use crate::time::Time;

/// Each quota is this fraction of the allowance. The rest is left for the link's own packets, for
/// the work that messages cause, and for delays that bunch messages up.
const QUOTA_DIVISOR: u64 = 4;

/// The quota that a packet counts against. There are two, so that requests cannot displace votes.
#[derive(Clone, Copy, Debug)]
pub(super) enum Traffic {
    /// A packet of the broadcast protocol, with the number of message ids that it lists.
    Gossip { ids: usize },
    /// A unicast message.
    Unicast,
}

/// The token buckets of one link's quotas.
#[derive(Clone, Debug)]
pub(super) struct Quotas {
    gossip: Budget,
    unicast: Budget,
}

impl Quotas {
    pub(super) fn new(now: Time, allowance: &Allowance) -> Self {
        let Allowance { bytes, frames, digests, work } = *allowance;
        let [bytes, frames, digests, work] = [bytes, frames, digests, work].map(|rate| Rate {
            burst: rate.burst / QUOTA_DIVISOR,
            per_second: rate.per_second / QUOTA_DIVISOR,
        });
        let quota = Allowance { bytes, frames, digests, work };
        Self { gossip: Budget::new(now, &quota), unicast: Budget::new(now, &quota) }
    }

    /// Charges for a packet of `bytes`; returns whether it is within its quota.
    pub(super) fn spend(&mut self, now: Time, traffic: Traffic, bytes: usize) -> bool {
        match traffic {
            Traffic::Gossip { ids } => {
                self.gossip.spend_digests(now, ids) && self.gossip.spend(now, bytes)
            }
            Traffic::Unicast => self.unicast.spend(now, bytes),
        }
    }
}

impl Mesh {
    /// Sets the circuit role that this node advertises to its neighbours.
    pub(crate) const fn take_role(&mut self, role: CircuitRole) {
        self.circuit_role = Some(role);
    }

    /// Whether this node is a relay, or a member whose peer claims to be one. An open network has
    /// no sealed messages to relay, so the claim has no effect there.
    fn is_relay_link(&self, link: LinkId) -> bool {
        let is_relay = |own| own == CircuitRole::Relay || self.has_role(link, CircuitRole::Relay);
        self.circuit_role.is_some_and(is_relay)
    }

    /// Queues a packet, unless it exceeds a relay link's quota.
    pub(super) fn offer(
        &mut self,
        now: Time,
        link: LinkId,
        lane: Lane,
        traffic: Traffic,
        message: Waiting,
    ) {
        if self.is_relay_link(link)
            && let Some(known) = self.links.get_mut(&link)
            && !known.spend_quota(now, &self.config, lane, traffic, message.packet.len())
        {
            return;
        }
        self.push(now, link, lane, message);
    }
}
