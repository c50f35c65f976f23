//! When an adapter advertises and scans. Scans take radio time from links and from audio, so a node
//! that reaches its game scans at the full rate only while it expects a peer.

use std::time::Duration;

use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::node::Status;
use bitcraps_protocol::time::Time;

use super::{On, Output, Transport};
use crate::radio::{Adapter, Command, Role};

/// Time for which an adapter expects a peer after its start, a guest's request or a lost link. A
/// peer with a higher key waits to be dialled, so it has to be discovered soon.
pub(super) const EXPECT_PEER: Duration = Duration::from_secs(30);
/// The minimum time between two renewals for accepted links. A renewal briefly withdraws the
/// advertisement, so a stranger could otherwise hide it by repeating hellos.
const RESUME_INTERVAL: Duration = Duration::from_secs(2);

/// Returns whether a node reaches a quorum of validators: itself, its peers on any transport, and
/// for a full node their peers. A relay knows no validators, and never does.
pub fn reaches_game(status: &Status) -> bool {
    let linked = status.peers.iter().filter_map(|peer| peer.validator);
    let relayed = status.relayed.iter().map(|peer| peer.validator);
    let reached: SortedSet<u16> = linked.chain(relayed).chain(status.validator).collect();
    reached.len() >= usize::from(status.quorum.max(1))
}

impl On {
    /// Schedules a renewal of the advertisement, as early as [`RESUME_INTERVAL`] allows.
    pub(super) fn resume_advertising(&mut self, now: Time) {
        let at = match self.resumes_at {
            Some(pending) if pending > now => pending,
            Some(last) => now.max(last + RESUME_INTERVAL),
            None => now,
        };
        self.resumes_at = Some(at);
        self.advertise_at = self.advertise_at.min(at);
    }
}

impl Transport {
    /// Sets whether the node [reaches its game](reaches_game), from the next input on.
    #[doc(hidden)]
    pub fn set_reaches_game(&mut self, reaches_game: bool) {
        self.reaches_game = reaches_game;
    }

    /// Returns the state of an adapter that is on.
    pub(super) fn powered(&mut self, adapter: &Adapter) -> Option<&mut On> {
        self.adapters.get_mut(adapter)?.on.as_mut()
    }

    pub(super) fn turn_adapter(&mut self, now: Time, adapter: Adapter) {
        let inbound = self.count(&adapter, Role::Peripheral);
        let links = inbound + self.count(&adapter, Role::Central);
        let connecting = self.dials.connects(&adapter);
        let Some(on) = self.adapters.get_mut(&adapter).and_then(|it| it.on.as_mut()) else {
            return;
        };
        if on.advertises && on.advertise_at <= now {
            on.advertise_at = now + self.policy.advertise_every;
            // A guest needs no link here to get the ticket, which no other node may have.
            let wanted = inbound < self.policy.inbound || self.guests.is_inviting();
            if wanted || on.is_advertising {
                on.is_advertising = wanted;
                let data = wanted.then(|| self.beacon.encode());
                let adapter = adapter.clone();
                self.outputs.push_back(Output::Radio(Command::Advertise { adapter, data }));
            }
        }
        if links < std::mem::replace(&mut on.links, links) {
            on.expects_peer_until = now + EXPECT_PEER;
        }
        let seeks = links <= self.policy.few && (!self.reaches_game || now < on.expects_peer_until);
        let cycle = if seeks { self.policy.seeking } else { self.policy.settled };
        if let Some(is_on) = on.duty.turn(now, cycle, connecting) {
            self.outputs.push_back(Output::Radio(Command::Scan { adapter, on: is_on }));
        }
    }
}
