//! The messages of subscriptions, with which a full node pushes proved changes to a light node.
//!
//! Each push proves every subscribed entry at its header, so a peer cannot hide a change behind
//! newer headers. It omits only what the previous push of the subscription already proved.

use alloc::boxed::Box;
use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::HeaderChain;
use crate::block::Height;
use crate::chain::{Part, StateEntry, StateKey, StateProof, TableId};
use crate::craps::Round;
use crate::identity::PeerId;
use crate::link::Endpoint;
use crate::mesh::PAYLOAD_BYTES;
use crate::receipt::Receipt;
use crate::wire::{DecodeError, Hash, List, decode, encode};

/// The maximum number of state keys in a subscription.
pub const SUBSCRIBED_KEYS: usize = 4;
/// The maximum number of receipts in a push. Further ones follow in the next push.
pub(crate) const PUSHED_RECEIPTS: usize = 4;
/// The maximum number of entries in a [`PushMessage::Directory`].
pub const DIRECTORY_ENTRIES: usize = 32;
/// The transport number of the endpoints at which pages reach a node.
const PAGE_TRANSPORT: u8 = 3;
/// The maximum size of such an endpoint, in bytes.
const PAGE_ENDPOINT_BYTES: usize = 128;
/// The first byte of a [`PushMessage`]. No other packet starts with it.
const TAG: u8 = 127;

/// A message of the subscription protocol.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum PushMessage {
    /// A full node accepts subscriptions. Sent in response to a light node's probe.
    Offer,
    /// Replaces the link's subscription. One without keys and table ends it.
    Subscribe(Subscription),
    /// The subscribed data after a final block.
    Push(Box<Push>),
    /// The endpoints at which pages reach the sender and its neighbours. Sent in response to a
    /// probe, and again after changes.
    Directory(List<(PeerId, Endpoint), DIRECTORY_ENTRIES>),
}

/// Whether an endpoint belongs in a [`PushMessage::Directory`].
pub(crate) fn is_page_endpoint(endpoint: &Endpoint) -> bool {
    endpoint.transport == PAGE_TRANSPORT && endpoint.bytes.len() <= PAGE_ENDPOINT_BYTES
}

/// The data that a light node wants pushed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subscription {
    /// The number of this subscription on its link, counted from 1.
    pub id: u64,
    /// The height of the subscriber's latest header.
    pub above: Height,
    /// The keys of the state entries.
    pub keys: List<StateKey, SUBSCRIBED_KEYS>,
    /// The table whose receipts are wanted.
    pub table: Option<TableId>,
    /// The first round whose receipt is wanted; `None` for the latest settled one.
    pub from: Option<Round>,
}

/// The subscribed data after a final block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Push {
    /// The subscription's ID.
    pub id: u64,
    /// The number of earlier pushes of the subscription.
    pub sequence: u64,
    /// The headers, ending with that of the block.
    // The simulator draws fields in the order of their serde names, so saved runs depend on it.
    #[serde(rename = "trail")]
    pub header_chain: HeaderChain,
    /// One proof for each subscribed key, in the subscription's order.
    pub entries: List<EntryProof, SUBSCRIBED_KEYS>,
    /// The receipts of newly settled rolls, oldest first.
    pub receipts: List<Receipt, PUSHED_RECEIPTS>,
}

/// The proof of a subscribed key's entry at the header of a push.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EntryProof {
    /// The state root is that of the previous push.
    SameState,
    /// The entry is that of the previous push.
    SameEntry(StateProof),
    /// The entry with its Merkle proof.
    Entry(Box<StateEntry>, StateProof),
    /// The key is absent from this part of its bucket.
    Absent(Box<Part>),
}

impl PushMessage {
    /// Encodes the message.
    pub fn encode(&self) -> Bytes {
        encode(&(TAG, self)).into()
    }

    /// Decodes a message from a peer. Returns `None` if it is another kind of packet.
    pub fn decode(bytes: &[u8]) -> Option<Result<Self, DecodeError>> {
        bytes.strip_prefix(&[TAG]).map(|rest| decode(rest, PAYLOAD_BYTES))
    }

    /// Encodes a [`Push`] from its encoded fields, which many subscribers share.
    pub(crate) fn assemble(
        (id, sequence): (u64, u64),
        header_chain: &[u8],
        entries: &[Bytes],
        receipts: &[Bytes],
    ) -> Bytes {
        const PUSH_VARIANT: u8 = 2;
        let head = encode(&(TAG, PUSH_VARIANT, id, sequence));
        let counts = [entries, receipts].map(|list| encode(&list.len()));
        let mut pieces: Vec<&[u8]> = Vec::from([&head[..], header_chain]);
        for (count, list) in counts.iter().zip([entries, receipts]) {
            pieces.push(count);
            pieces.extend(list.iter().map(|piece| &piece[..]));
        }
        pieces.concat().into()
    }
}

impl EntryProof {
    /// Verifies the proof against the state `root`, and returns the key's entry, if it has one.
    /// `previous` is the root and the entry of the previous push. Returns `None` if it is invalid.
    pub(crate) fn verify(
        self,
        key: &StateKey,
        root: &Hash,
        previous: Option<(Hash, Option<Box<StateEntry>>)>,
    ) -> Option<Option<Box<StateEntry>>> {
        match self {
            Self::SameState => {
                let (previous_root, entry) = previous?;
                (previous_root == *root).then_some(entry)
            }
            Self::SameEntry(proof) => {
                let Some((_, Some(entry))) = previous else { return None };
                proof.verify(root, key, &entry).then_some(Some(entry))
            }
            Self::Entry(entry, proof) => proof.verify(root, key, &entry).then_some(Some(entry)),
            Self::Absent(part) => part.lacks(key, root).then_some(None),
        }
    }
}
