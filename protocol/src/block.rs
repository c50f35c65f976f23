//! Types shared by consensus and the chain: views, heights, validator indexes and headers.
//! Consensus orders headers and treats bodies as opaque; the chain executes bodies without knowing
//! how they were ordered.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::collections::SortedSet;
use crate::identity::{Epoch, NetworkId, PeerId};
use crate::time::BlockTime;
use crate::wire::{DecodeError, Hash, List, decode, encode, limits};

/// A consensus round with one leader. Numbering continues across epochs; genesis has view 0.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct View(pub u64);

/// A block's distance from genesis, which has height 0.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Height(pub u64);

/// A validator's zero-based index in its epoch's validator set.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct ValidatorIndex(pub u16);

/// The hash of a [`Header`], which commits to everything in its block and before it.
pub type BlockHash = Hash;

impl View {
    /// Returns the next view.
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl Height {
    /// Returns the next height.
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl fmt::Display for View {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

impl fmt::Display for Height {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

impl fmt::Display for ValidatorIndex {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// A reference to a block's parent.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Parent {
    /// The view in which it was notarized; 0 for genesis.
    pub view: View,
    /// Its hash; for genesis, the network id.
    pub hash: BlockHash,
}

/// The contents of a closing block, whose finalization ends the epoch (`docs/epochs.md`). Closing
/// blocks are not part of the chain: the next epoch builds on this epoch's last ordinary block.
///
/// All closing blocks above that block have the same contents. This format never changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Closing {
    /// The epoch's last block.
    pub last: Parent,
    /// The height of that block.
    pub height: Height,
    /// The next epoch.
    pub epoch: Epoch,
    /// The version of the execution rules for the next epoch.
    pub rules: u32,
    /// The next epoch's validators, in index order.
    pub validators: List<PeerId, { limits::VALIDATORS }>,
}

/// A compact commitment to the start of an epoch. A node with a different one is on a fork.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Milestone {
    /// The epoch.
    pub epoch: Epoch,
    /// The body hash of the [closing block](Closing) that started it.
    pub closing: Hash,
}

/// The chain's commitments to a block's body and to the resulting state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Commitments {
    /// Merkle root over the body's entries.
    pub transactions: Hash,
    /// State root after this block.
    pub state: Hash,
    /// Hash of the validator set that decides this block.
    pub validators: Hash,
    /// Hash of the dice key in force after this block.
    pub dice_key: Hash,
    /// Whether the body rolls dice, in which case this view's coin is released.
    pub has_rolls: bool,
}

/// A block header: everything that a vote for the block commits to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    /// The network this block belongs to.
    pub network: NetworkId,
    /// The epoch whose validators decide it.
    pub epoch: Epoch,
    /// The view in which its leader proposed it.
    pub view: View,
    /// Its distance from genesis.
    pub height: Height,
    /// The parent block.
    pub parent: Parent,
    /// The agreed time: the median of the parent's vote timestamps, but later than the parent's.
    pub time: BlockTime,
    /// Hash of the encoded body, so that a peer cannot substitute another body.
    pub body: Hash,
    /// The chain's commitments to the body and state.
    pub commitments: Commitments,
    /// Hash of the certificates that justify the parent, which are sent with the block.
    pub justification: Hash,
}

impl Commitments {
    /// Computes the [`validators`](Self::validators) commitment for `peers`.
    pub fn hash_of_validators(peers: &[PeerId]) -> Hash {
        Hash::of("bitcraps 2026 validators", &peers)
    }
}

impl Milestone {
    /// Whether `closing` starts the same epoch with different contents.
    pub fn contradicts(&self, closing: &Closing) -> bool {
        closing.epoch == self.epoch && closing.milestone() != *self
    }

    /// The error message for a closing block that contradicts this milestone.
    pub(crate) fn contradiction(&self) -> String {
        format!(
            "the start of epoch {} contradicts the ticket: somebody holds the keys of former \
             validators, so this chain cannot be trusted. Ask a friend in the network for a new \
             ticket, and join with another --data-dir",
            self.epoch.0
        )
    }
}

impl Closing {
    /// The body prefix of a closing block. An ordinary body with this prefix would hold 127 coins.
    const MARK: [u8; 2] = [127, 0];

    /// Encodes this as the body of a closing block.
    pub fn to_body(&self) -> Bytes {
        [&Self::MARK[..], &encode(self)].concat().into()
    }

    /// Returns the milestone that identifies this closing block.
    pub fn milestone(&self) -> Milestone {
        Milestone { epoch: self.epoch, closing: Header::body_hash(&self.to_body()) }
    }

    /// Decodes a closing body; `None` for other bodies, or if the validator set is invalid.
    pub fn of_body(body: &[u8]) -> Option<Self> {
        let bytes = body.strip_prefix(&Self::MARK)?;
        let closing: Self = decode(bytes, limits::BODY_BYTES).ok()?;
        let distinct: SortedSet<&PeerId> = closing.validators.iter().collect();
        let is_a_set = !distinct.is_empty() && distinct.len() == closing.validators.len();
        is_a_set.then_some(closing)
    }

    /// Whether `body` has the prefix of a closing block. The rest is not validated.
    pub fn is_body(body: &[u8]) -> bool {
        body.starts_with(&Self::MARK)
    }
}

impl Header {
    /// Maximum encoded size: eight hashes, five varints of up to ten bytes, and a flag.
    const MAX_BYTES: usize = 8 * 32 + 5 * 10 + 1;

    /// Returns the encoded header, which its [hash](Self::hash) covers.
    pub fn encode(&self) -> Vec<u8> {
        encode(self)
    }

    /// Decodes a header. This does not verify that a quorum signed it.
    ///
    /// # Errors
    ///
    /// If the bytes are not the canonical encoding of a header.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        decode(bytes, Self::MAX_BYTES)
    }

    /// Computes [`Header::body`] for an encoded body.
    pub fn body_hash(body: &[u8]) -> Hash {
        Hash::of_bytes("bitcraps 2026 block body", body)
    }

    /// The block's hash.
    pub fn hash(&self) -> BlockHash {
        Hash::of("bitcraps 2026 block header", self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn longest() -> Header {
        Header {
            network: Hash([1; 32]),
            epoch: Epoch(u64::MAX),
            view: View(u64::MAX),
            height: Height(u64::MAX),
            parent: Parent { view: View(u64::MAX), hash: Hash([2; 32]) },
            time: BlockTime(u64::MAX),
            body: Hash([3; 32]),
            commitments: Commitments { has_rolls: true, ..Commitments::default() },
            justification: Hash([4; 32]),
        }
    }

    #[test]
    fn any_header_reads_back_from_its_bytes() {
        let short = Header { epoch: Epoch(0), view: View(1), height: Height(1), ..longest() };
        for header in [longest(), short] {
            assert_eq!(Header::decode(&header.encode()), Ok(header));
        }
        assert_eq!(longest().encode().len(), Header::MAX_BYTES);
    }

    #[test]
    fn the_body_of_a_closing_block_never_changes() {
        let closing = |validators: &[PeerId]| Closing {
            last: Parent { view: View(300), hash: Hash([1; 32]) },
            height: Height(299),
            epoch: Epoch(1),
            rules: 2,
            validators: List::new(validators.to_vec()).unwrap(),
        };
        let peer = PeerId([7; 32]);
        let body = closing(&[peer]).to_body();
        let fields = [&[127, 0, 0xac, 2][..], &[1; 32], &[0xab, 2, 1, 2, 1], &[7; 32]];
        assert_eq!(body, fields.concat());
        assert_eq!(Closing::of_body(&body), Some(closing(&[peer])));
        let longer = [&body[..], &[0]].concat();
        assert!(Closing::is_body(&longer) && Closing::of_body(&longer).is_none());
        for no_set in [&[][..], &[peer, peer]] {
            assert_eq!(Closing::of_body(&closing(no_set).to_body()), None);
        }
    }

    #[test]
    fn bytes_that_are_not_exactly_a_header_are_refused() {
        let bytes = longest().encode();
        assert_eq!(Header::decode(&bytes[..bytes.len() - 1]), Err(DecodeError::Undecodable));
        assert_eq!(Header::decode(&[&bytes[..], &[0]].concat()), Err(DecodeError::TooLarge));
        let short = Header { view: View(1), ..longest() }.encode();
        assert_eq!(Header::decode(&[&short[..], &[0]].concat()), Err(DecodeError::NotCanonical));
    }
}
