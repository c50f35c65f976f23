//! The envelope of a direct message, which its author signs, and the fields that relays may change.

use serde::{Deserialize, Serialize};

use super::conversation::{ConversationId, PublicKey};
use crate::identity::{Address, Context, Domain, Keypair, PeerId, Signature, SignatureError};
use crate::wire::{List, encode};

/// Maximum size of a direct message, in bytes.
pub const TEXT_BYTES: usize = 1024;
/// Overhead of the encrypted content, in bytes: a variant, an id, a length and a tag.
const SEALING_BYTES: usize = 64;
/// Maximum size of the encrypted content, in bytes.
pub(super) const SEALED_BYTES: usize = TEXT_BYTES + SEALING_BYTES;

/// A message's remaining hop limit, as claimed by the relays. It only stops accidental loops.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct HopsLeft(pub(super) u8);

impl HopsLeft {
    /// The initial value. 32: twice the diameter of a network of 300 radios.
    pub(super) const MOST: Self = Self(32);

    /// The value after one more relay, at most [`Self::MOST`] − 1; `None` after the last one.
    pub(super) fn next(self) -> Option<Self> {
        self.0.min(Self::MOST.0).checked_sub(1).map(Self)
    }
}

/// How relays forward a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Spread {
    /// Over the link on which the receiver was last heard; over all links if there is none.
    Path,
    /// Over all links.
    Flood,
}

/// The content of a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Content {
    /// A call: the author starts a conversation with this key.
    Call { key: PublicKey },
    /// The answer to the call with that key. Both sides then share secrets.
    Answer { call: PublicKey, key: PublicKey },
    /// A message encrypted with those secrets.
    Sealed { conversation: ConversationId, nonce: u64, text: List<u8, SEALED_BYTES> },
}

/// The signed part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Envelope {
    pub(super) from: Address,
    pub(super) to: PeerId,
    /// A per-author sequence number, which also increases across restarts.
    pub(super) number: u64,
    pub(super) spread: Spread,
    pub(super) content: Content,
}

/// A message as neighbours relay it; not yet verified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DirectMessage {
    pub(super) hops: HopsLeft,
    pub(super) envelope: Envelope,
    pub(super) signature: Signature,
}

impl DirectMessage {
    pub(super) fn new(envelope: Envelope, keypair: &Keypair, context: &Context) -> Self {
        let signature = keypair.sign(Domain::Letter, context, &encode(&envelope));
        Self { hops: HopsLeft::MOST, envelope, signature }
    }

    /// Checks the author's signature. A value has only one encoding, so encoding it again gives the
    /// received bytes.
    pub(super) fn check(&self, context: &Context) -> Result<(), SignatureError> {
        let peer = self.envelope.from.peer;
        peer.verify(Domain::Letter, context, &encode(&self.envelope), &self.signature)
    }
}
