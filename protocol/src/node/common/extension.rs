//! Extensions: the messages that can be added without closing a peer's link (`docs/formats.md`).
//!
//! They are unicast and sealed. An unknown kind is charged and ignored, so a node sends an extension
//! only as a response, or to a peer that has listed the capability for it. A full node probes for
//! that list on every new link, and any node when it first needs a capability.

use alloc::boxed::Box;
use core::time::Duration;

use bytes::Bytes;

use super::nights::NightMessage;
use super::packet::PACKET_BYTES;
use crate::block::Height;
use crate::chain::Transaction;
use crate::light::{BlockLeaves, Reason};
use crate::time::Time;
use crate::wire::{DecodeError, List, Text, decode, encode_exact, limits};

/// The first byte of an extension. No other message starts with it.
const TAG: u8 = 126;
// The kinds.
const CAPABILITIES: u16 = 0;
const ASK_LEAVES: u16 = 1;
const LEAVES: u16 = 2;
const ASK_DRY_RUN: u16 = 4;
const DRY_RUN: u16 = 5;
/// Release 0.8.0 uses kind 3, and cannot decode a record with a plan.
const NIGHT: u16 = 6;

/// The capability of responding to [`Extension::AskLeaves`].
pub(crate) const BLOCK_LEAVES: &str = "block-leaves";
/// The capability of responding to [`Extension::AskDryRun`].
pub(crate) const DRY_RUNS: &str = "dry-runs";
/// The capability of responding to [`NightMessage::Ask`].
pub(crate) const NIGHT_RECORDS: &str = "night-plans";

const MAX_NAMES: usize = 64;
const NAME_BYTES: usize = 32;
/// The maximum size of encoded [`Names`].
const NAMES_BYTES: usize = 1 + MAX_NAMES * (1 + NAME_BYTES);
/// The maximum size of a request's number and a transaction.
const ASK_DRY_RUN_BYTES: usize = 10 + limits::TRANSACTION_BYTES;
/// The number of bytes that cost the sender's link a further unit of work.
const BYTES_PER_WORK: usize = 4096;
/// The minimum interval between probes. A throttled peer or a relay may drop one.
const PROBE_INTERVAL: Duration = Duration::from_secs(2);

/// The names of capabilities, which may include unknown ones.
pub(crate) type Names = List<Text<NAME_BYTES>, MAX_NAMES>;

/// A message with a numbered kind.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "fuzzing", derive(serde::Serialize, serde::Deserialize))]
pub(crate) enum Extension {
    /// The capabilities of the sender on this link; the response to a probe.
    Capabilities(Names),
    /// Requests the leaves of the final blocks from this height on.
    AskLeaves(Height),
    /// The response. It has no page if the sender cannot prove the first block.
    Leaves { from: Height, page: Option<Box<BlockLeaves>> },
    /// A message about a night's records.
    Night(NightMessage),
    /// A message of a later release.
    Unknown { kind: u16, body: Bytes },
    /// Asks whether a transaction would be refused. It is unsigned, so nobody can submit it.
    AskDryRun { request: u64, transaction: Box<Transaction> },
    /// The response.
    DryRun { request: u64, refusal: Option<Reason> },
}

impl Extension {
    /// The list of this node's capabilities.
    pub(crate) fn listing(names: &[&str]) -> Self {
        let names = names.iter().map(|name| Text::new(*name).expect("our names are short"));
        Self::Capabilities(List::new(names.collect()).expect("our names are few"))
    }

    pub(crate) fn encode(&self) -> Bytes {
        let (kind, body) = match self {
            Self::Capabilities(names) => (CAPABILITIES, encode_exact(names)),
            Self::AskLeaves(from) => (ASK_LEAVES, encode_exact(from)),
            Self::Leaves { from, page } => (LEAVES, encode_exact(&(from, page))),
            Self::Night(message) => (NIGHT, encode_exact(message)),
            Self::AskDryRun { request, transaction } => {
                (ASK_DRY_RUN, encode_exact(&(request, transaction)))
            }
            Self::DryRun { request, refusal } => (DRY_RUN, encode_exact(&(request, refusal))),
            Self::Unknown { kind, body } => (*kind, body.clone()),
        };
        encode_exact(&(TAG, kind, body))
    }

    /// Decodes a message from a peer.
    pub(crate) fn decode(message: &[u8]) -> Result<Self, DecodeError> {
        match decode::<(u8, u16, Bytes)>(message, PACKET_BYTES)? {
            (TAG, CAPABILITIES, body) => decode(&body, NAMES_BYTES).map(Self::Capabilities),
            (TAG, ASK_LEAVES, body) => decode(&body, PACKET_BYTES).map(Self::AskLeaves),
            (TAG, LEAVES, body) => {
                decode(&body, PACKET_BYTES).map(|(from, page)| Self::Leaves { from, page })
            }
            (TAG, NIGHT, body) => decode(&body, PACKET_BYTES).map(Self::Night),
            (TAG, ASK_DRY_RUN, body) => decode(&body, ASK_DRY_RUN_BYTES)
                .map(|(request, transaction)| Self::AskDryRun { request, transaction }),
            (TAG, DRY_RUN, body) => decode(&body, PACKET_BYTES)
                .map(|(request, refusal)| Self::DryRun { request, refusal }),
            (TAG, kind, body) => Ok(Self::Unknown { kind, body }),
            _ => Err(DecodeError::Undecodable),
        }
    }
}

/// Whether a message claims to be an extension.
pub(crate) const fn is_extension(message: &[u8]) -> bool {
    matches!(message, [TAG, ..])
}

/// The work charged for an extension of any kind. Handlers charge for what they do besides.
pub(crate) const fn base_cost(message: &[u8]) -> u64 {
    1 + (message.len() / BYTES_PER_WORK) as u64
}

/// The known capabilities of the peer at one link.
#[derive(Clone, Debug, Default)]
pub(crate) struct PeerCapabilities {
    names: Option<Names>,
    next_probe: Time,
}

impl PeerCapabilities {
    /// Whether the peer has a capability; `None` until it has responded.
    pub(crate) fn has(&self, name: &str) -> Option<bool> {
        self.names.as_ref().map(|names| names.iter().any(|listed| **listed == *name))
    }

    pub(crate) fn is_probe_due(&self, now: Time) -> bool {
        self.names.is_none() && self.next_probe <= now
    }

    /// Whether a probe is due. If so, records it as sent.
    pub(crate) fn take_probe(&mut self, now: Time) -> bool {
        let is_due = self.is_probe_due(now);
        if is_due {
            self.next_probe = now + PROBE_INTERVAL;
        }
        is_due
    }

    pub(crate) fn set(&mut self, names: Names) {
        self.names = Some(names);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chain::{Nonce, Operation, TableId};
    use crate::identity::{Address, PeerId, ProofOfWork};
    use crate::light::RejectReason;

    #[test]
    fn extension_encodings_are_unchanged() {
        let unknown = Extension::Unknown { kind: 300, body: Bytes::from_static(&[7, 8]) };
        let transaction = Box::new(Transaction {
            sender: Address { peer: PeerId([9; 32]), proof: ProofOfWork(1) },
            nonce: Nonce(2),
            expires: Height(3),
            operation: Operation::Sit { table: TableId(4) },
        });
        let ask_dry_run = [&[0x7e, 4, 38, 7][..], &[9; 32], &[1, 2, 3, 3, 4]].concat();
        let refusal = Some(Reason::of(&RejectReason::TooManyTables));
        let golden: [(Extension, &[u8]); 8] = [
            (Extension::AskDryRun { request: 7, transaction }, &ask_dry_run),
            (Extension::DryRun { request: 7, refusal: None }, &[0x7e, 5, 2, 7, 0]),
            (Extension::DryRun { request: 7, refusal }, &[0x7e, 5, 4, 7, 1, 1, 2]),
            (Extension::AskLeaves(Height(5)), &[0x7e, 1, 1, 5]),
            (Extension::Leaves { from: Height(5), page: None }, &[0x7e, 2, 2, 5, 0]),
            (Extension::listing(&[]), &[0x7e, 0, 1, 0]),
            (Extension::listing(&["a", "bc"]), &[0x7e, 0, 6, 2, 1, 0x61, 2, 0x62, 0x63]),
            (unknown, &[0x7e, 0xac, 2, 2, 7, 8]),
        ];
        for (extension, bytes) in golden {
            assert_eq!(extension.encode().to_vec(), bytes.to_vec());
            assert_eq!(Extension::decode(bytes), Ok(extension));
        }
    }

    #[test]
    fn the_longest_list_decodes_and_a_longer_one_does_not() {
        for (count, bytes, is_valid) in [(64, 32, true), (65, 1, false), (1, 33, false)] {
            let body = encode_exact(&alloc::vec!["x".repeat(bytes); count]);
            let message = Extension::Unknown { kind: CAPABILITIES, body }.encode();
            assert_eq!(Extension::decode(&message).is_ok(), is_valid);
        }
    }
}
