//! The mesh's inputs, outputs and link statistics.

use core::time::Duration;

use bytes::Bytes;

use super::{Attempt, Lane, Serial};
use crate::collections::SortedSet;
use crate::identity::{Address, PeerId};
use crate::link::{CloseReason, Direction, Endpoint, Fault, LinkId, LinkKind, Response};

/// An input: an event, or a request from an upper layer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// A link came up; see [`Event::LinkUp`](crate::event::Event::LinkUp).
    LinkUp {
        /// Its id, never used before.
        link: LinkId,
        /// Its delivery guarantees.
        kind: LinkKind,
        /// The maximum frame size, in bytes.
        mtu: u32,
        /// Which side opened it.
        direction: Direction,
        /// The remote endpoint.
        endpoint: Endpoint,
    },
    /// A link went down.
    LinkDown {
        /// The link.
        link: LinkId,
    },
    /// A frame arrived.
    Received {
        /// The link.
        link: LinkId,
        /// The frame.
        frame: Bytes,
    },
    /// The oldest outstanding [`Output::Send`] on this link has completed.
    Sent {
        /// The link.
        link: LinkId,
    },
    /// Broadcast a message, or relay one that was delivered.
    Broadcast {
        /// Its priority.
        lane: Lane,
        /// The author, if known. The message is not relayed to the author's neighbours.
        author: Option<PeerId>,
        /// Its position in a series, if any; see [`Input::Obsolete`].
        serial: Option<Serial>,
        /// The attempt counter, set by the originator. A relay passes it on unchanged.
        attempt: Attempt,
        /// At most [`PAYLOAD_BYTES`](super::PAYLOAD_BYTES).
        message: Bytes,
        /// The link that delivered it, or `None` for this node's own message, which goes to all
        /// neighbours.
        from: Option<LinkId>,
    },
    /// Announce an earlier broadcast again, so that neighbours without it can request it.
    Remind {
        /// Its priority.
        lane: Lane,
        /// The author, if known.
        author: Option<PeerId>,
        /// At most [`PAYLOAD_BYTES`](super::PAYLOAD_BYTES).
        message: Bytes,
    },
    /// A delivered message could not be verified yet: deliver it again when it is announced again.
    Forget {
        /// The message.
        message: Bytes,
    },
    /// Send a message to one neighbour. It is dropped if the link is down.
    Unicast {
        /// The link.
        link: LinkId,
        /// Its priority.
        lane: Lane,
        /// At most [`PAYLOAD_BYTES`](super::PAYLOAD_BYTES).
        message: Bytes,
    },
    /// Broadcasts of a series before this number are obsolete: queued ones are dropped.
    Obsolete {
        /// The series.
        series: u8,
        /// The lowest number that is not obsolete.
        below: u64,
    },
    /// This link's peer does not take part in gossip: exclude the link from broadcasts.
    Quiet {
        /// The link.
        link: LinkId,
    },
    /// Reverses [`Input::Quiet`]: include the link in broadcasts again.
    Loud {
        /// The link.
        link: LinkId,
    },
    /// Charge a link for work that its peer alone caused. Exceeding the limit is a fault.
    Spent {
        /// The link.
        link: LinkId,
        /// See [`Allowance::work`](super::Allowance::work).
        work: u64,
    },
    /// A message on this link violated the protocol: penalize the peer and close the link.
    Penalise {
        /// The link.
        link: LinkId,
        /// The fault.
        fault: Fault,
    },
    /// This node's driver discovered a possible peer.
    Discovered {
        /// The endpoint.
        endpoint: Endpoint,
    },
    /// Others can reach this node at this endpoint.
    Reachable {
        /// The endpoint.
        endpoint: Endpoint,
    },
    /// An [`Output::Dial`] failed.
    DialFailed {
        /// The endpoint that was dialled.
        endpoint: Endpoint,
    },
    /// The current validators, which link with one another.
    Validators {
        /// Their keys.
        peers: SortedSet<PeerId>,
    },
    /// The deadline has passed.
    Tick,
}

/// An output: an action to execute or a notification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send a frame; completes as [`Input::Sent`].
    Send {
        /// The link.
        link: LinkId,
        /// Not longer than the link's MTU.
        frame: Bytes,
    },
    /// Open a link; completes as [`Input::LinkUp`] or [`Input::DialFailed`].
    Dial {
        /// The endpoint to dial.
        endpoint: Endpoint,
    },
    /// Close a link; no `LinkDown` follows.
    Close {
        /// The link.
        link: LinkId,
        /// The reason.
        reason: CloseReason,
    },
    /// The handshake on a link succeeded, and its peer was admitted. Also emitted for further links
    /// to the same peer.
    PeerUp {
        /// The link.
        link: LinkId,
        /// The peer.
        peer: Address,
    },
    /// An established link went down. [`Mesh::is_linked`](super::Mesh::is_linked) reports whether
    /// another leads to the same peer.
    PeerDown {
        /// The link.
        link: LinkId,
        /// The peer.
        peer: PeerId,
    },
    /// A message arrived.
    Deliver {
        /// The link.
        link: LinkId,
        /// The neighbour that delivered it, which need not be the author.
        peer: PeerId,
        /// The message.
        message: Bytes,
        /// The attempt of a broadcast, which is to be relayed once it is verified; `None` for a
        /// unicast message.
        gossip: Option<Attempt>,
    },
    /// A peer violated the protocol; its link is closed.
    Misbehaved {
        /// The link.
        link: LinkId,
        /// The peer, if the handshake had identified it.
        peer: Option<PeerId>,
        /// The fault.
        fault: Fault,
        /// The response.
        response: Response,
    },
}

/// Statistics of received broadcasts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Tally {
    /// New messages.
    pub new: u64,
    /// Duplicates.
    pub repeated: u64,
    /// The total hop count of the new messages, as claimed by the relays.
    pub hops: u64,
    /// The highest hop count of any message.
    pub most_hops: u16,
    /// Messages requested because they were announced but did not arrive.
    pub asked_for: u64,
    /// Bytes that a flood would have sent: every message over all links except the one that it came
    /// from.
    #[serde(default)]
    pub flood_bytes: u64,
}

impl Tally {
    /// Adds the statistics of another node.
    pub fn add(&mut self, other: &Self) {
        let Self { new, repeated, hops, most_hops, asked_for, flood_bytes } = *other;
        self.new += new;
        self.repeated += repeated;
        self.hops += hops;
        self.most_hops = self.most_hops.max(most_hops);
        self.asked_for += asked_for;
        self.flood_bytes += flood_bytes;
    }

    /// Duplicates per thousand new messages.
    pub const fn redundancy_permille(&self) -> u64 {
        let new = if self.new == 0 { 1 } else { self.new };
        self.repeated * 1_000 / new
    }
}

/// An established link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerLink<'a> {
    /// The link.
    pub link: LinkId,
    /// The peer.
    pub address: Address,
    /// The peer's endpoint.
    pub endpoint: &'a Endpoint,
    /// Which side opened the link.
    pub direction: Direction,
    /// The round-trip time: the current estimate on a datagram link, otherwise the handshake's.
    pub round_trip: Option<Duration>,
    /// The peer's current penalty points; see [`BANNED_AT`](super::BANNED_AT).
    pub points: u32,
}
