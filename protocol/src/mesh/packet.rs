//! The messages that neighbours exchange in a session.

use alloc::vec;
use core::cmp::Ordering;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::broadcast::{Hops, ID_BYTES, MessageId, Tree};
use super::membership::MembershipMessage;
use super::{Attempt, PAYLOAD_BYTES};
use crate::identity::PeerId;
use crate::wire::limits::{MESSAGE_BYTES, NEIGHBOURS};
use crate::wire::signal::{CircuitRole, LinkSignal, ZeroIds};
use crate::wire::{DecodeError, List, decode, decode_slice, encode_exact};

/// Packet overhead for a message, in bytes: the variant, an attempt and a length.
pub(super) const OVERHEAD_BYTES: usize = 8;
/// Packet overhead for a list, in bytes: the variant and a length.
pub(super) const LIST_OVERHEAD_BYTES: usize = 3;

/// Maximum message ids that one packet can announce or request.
pub(super) const IDS: usize = 64;

/// Maximum messages in a batch.
pub(super) const BATCHED: usize = 32;

/// A short peer id for announcements: the first eight bytes of its key. Finding another key with
/// the same prefix takes 2^64 tries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Shorthand([u8; 8]);

/// The order of the bytes, without a call of `memcmp`.
impl Ord for Shorthand {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        self.number().cmp(&other.number())
    }
}

impl PartialOrd for Shorthand {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Shorthand {
    pub(super) const BYTES: usize = 8;

    /// The reserved id with which a node advertises its circuit role.
    pub(super) const fn of_role(role: CircuitRole) -> Self {
        Self(role.neighbour())
    }

    #[inline]
    pub(super) const fn number(self) -> u64 {
        u64::from_be_bytes(self.0)
    }

    pub(super) fn of(peer: PeerId) -> Self {
        Self(*peer.0.first_chunk().expect("eight bytes of thirty-two"))
    }
}

/// One message of a session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Packet {
    /// A keep-alive.
    Ping,
    /// The sender's neighbours; replaces its last announcement.
    Neighbours(List<Shorthand, NEIGHBOURS>),
    /// A unicast message.
    Payload(Bytes),
    /// A gossip message.
    Gossip {
        /// The number of earlier broadcasts of it by the originator.
        attempt: Attempt,
        /// The hop count, as claimed by the relays.
        hops: Hops,
        /// The broadcast tree, as claimed by the relays.
        tree: Tree,
        /// The message.
        body: Bytes,
    },
    /// The sender has these gossip messages.
    Announce(List<MessageId, IDS>),
    /// The sender requests these messages, and wants messages of the same trees pushed.
    Graft(List<MessageId, IDS>),
    /// The sender wants messages of this tree announced only.
    Prune(Tree),
    /// A message of the membership protocol.
    Membership(MembershipMessage),
    /// Encoded `Payload` and `Gossip` packets. Sent only to a peer that
    /// [reads batches](LinkSignal::ReadsBatches).
    Batch(List<Bytes, BATCHED>),
}

impl Packet {
    /// The packet that carries a signal.
    pub(super) fn of_signal(signal: LinkSignal) -> Self {
        let zeros = |count: usize| List::new(vec![MessageId::ZERO; count]).expect("one id fits");
        match signal.ids() {
            ZeroIds::Announce(count) => Self::Announce(zeros(count)),
            ZeroIds::Graft(count) => Self::Graft(zeros(count)),
        }
    }

    /// The signal that this packet carries, if any.
    pub(super) fn signal(&self) -> Option<LinkSignal> {
        let (carrier, ids) = match self {
            Self::Announce(ids) => (ZeroIds::Announce(ids.len()), ids),
            Self::Graft(ids) => (ZeroIds::Graft(ids.len()), ids),
            Self::Ping
            | Self::Neighbours(_)
            | Self::Payload(_)
            | Self::Gossip { .. }
            | Self::Prune(_)
            | Self::Membership(_)
            | Self::Batch(_) => return None,
        };
        let signal = LinkSignal::of_ids(carrier)?;
        // With any other id, it is an ordinary announcement or request.
        if ids.iter().all(|id| *id == MessageId::ZERO) { Some(signal) } else { None }
    }

    /// Whether an encoded packet is a `Payload` or `Gossip`.
    pub(super) const fn is_message(bytes: &[u8]) -> bool {
        matches!(bytes, [2 | 3, ..])
    }

    /// Whether an encoded packet is a message or a `Batch`, which its receiver must answer.
    pub(super) const fn needs_answer(bytes: &[u8]) -> bool {
        Self::is_message(bytes) || matches!(bytes, [8, ..])
    }

    /// The number of entries in an encoded `Neighbours`, `Announce` or `Graft`; otherwise 0.
    pub(super) const fn digest_count(bytes: &[u8]) -> usize {
        match bytes {
            [1, ..] => bytes.len() / Shorthand::BYTES,
            [4 | 5, ..] => bytes.len() / ID_BYTES,
            _ => 0,
        }
    }

    /// The number of messages in an encoded `Batch`; otherwise 0.
    pub(super) const fn batched_count(bytes: &[u8]) -> usize {
        if let [8, count, ..] = bytes { *count as usize } else { 0 }
    }

    pub(super) fn encode(&self) -> Bytes {
        encode_exact(self)
    }

    /// Decodes a valid `Payload` or `Gossip` without copying its message; `None` for other bytes.
    pub(super) fn slice(bytes: &Bytes) -> Option<Self> {
        let message = |field: &[u8]| {
            let message = decode_slice(field)?;
            if message.len() > PAYLOAD_BYTES {
                return None;
            }
            Some(bytes.slice(bytes.len() - message.len()..))
        };
        match bytes[..] {
            [2, ref field @ ..] => message(field).map(Self::Payload),
            [3, attempt, hops, tree, ref field @ ..] => Some(Self::Gossip {
                attempt: Attempt(attempt),
                hops: Hops(hops),
                tree: Tree(tree),
                body: message(field)?,
            }),
            _ => None,
        }
    }

    /// Decodes a packet, and checks that its message, if any, is short enough to be relayed.
    pub(super) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let packet = decode(bytes, MESSAGE_BYTES)?;
        let message_bytes = match &packet {
            Self::Batch(packets) if !packets.iter().all(|packet| Self::is_message(packet)) => {
                return Err(DecodeError::Undecodable);
            }
            Self::Ping
            | Self::Batch(_)
            | Self::Neighbours(_)
            | Self::Announce(_)
            | Self::Graft(_)
            | Self::Prune(_)
            | Self::Membership(_) => 0,
            Self::Payload(message) => message.len(),
            Self::Gossip { body, .. } => body.len(),
        };
        if message_bytes > PAYLOAD_BYTES { Err(DecodeError::TooLarge) } else { Ok(packet) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_payload_fits_a_message_and_a_longer_one_is_refused() {
        let body = Bytes::from(vec![0; PAYLOAD_BYTES]);
        let (attempt, hops, tree) = (Attempt(255), Hops(255), Tree::of(None));
        let gossip = Packet::Gossip { attempt, hops, tree, body: body.clone() };
        assert_eq!(Packet::decode(&gossip.encode()), Ok(gossip));
        let payload = Packet::Payload(body);
        assert_eq!(Packet::decode(&payload.encode()), Ok(payload));
        let longer = Packet::Payload(Bytes::from(vec![0; PAYLOAD_BYTES + 1]));
        assert_eq!(Packet::decode(&longer.encode()), Err(DecodeError::TooLarge));
        let everybody = List::new(vec![Shorthand([1; 8]); NEIGHBOURS]).unwrap();
        let bytes = Packet::Neighbours(everybody).encode();
        assert!(bytes.len() <= NEIGHBOURS * Shorthand::BYTES + LIST_OVERHEAD_BYTES);
    }

    #[test]
    fn slicing_accepts_the_same_messages_as_decoding() {
        for header in [&[2][..], &[3, 200, 7, 130]] {
            for length in [0, 1, 127, 128, 16_383, 16_384, PAYLOAD_BYTES, PAYLOAD_BYTES + 1] {
                let canonical = crate::wire::encode(&length);
                let overlong = canonical.iter().map(|byte| byte | 0x80).chain([0]).collect();
                for prefix in [canonical, overlong] {
                    let longer = Bytes::from([header, &prefix, &vec![9; length + 1]].concat());
                    for bytes in (0..3).map(|cut| longer.slice(..longer.len() - cut)) {
                        assert_eq!(Packet::slice(&bytes), Packet::decode(&bytes).ok());
                    }
                }
            }
        }
    }
}
