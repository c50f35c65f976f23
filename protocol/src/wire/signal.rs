//! Signals: messages that are encoded as special values of others (`docs/formats.md`).
//!
//! This module translates them for the layers that own the carriers. The list is closed: a new
//! message is an extension (`node/common/extension.rs`).

use super::Hash;

/// A signal about a link, sent as a list of gossip ids that are all zeros.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LinkSignal {
    /// The sender has received a message.
    Acknowledgement,
    /// A large message follows.
    LargeFollows,
    /// The sender reads batches.
    ReadsBatches,
}

/// The mesh packet that carries a [`LinkSignal`], with its number of ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ZeroIds {
    Announce(usize),
    Graft(usize),
}

impl LinkSignal {
    pub(crate) const fn ids(self) -> ZeroIds {
        match self {
            Self::Acknowledgement => ZeroIds::Announce(0),
            Self::LargeFollows => ZeroIds::Graft(0),
            Self::ReadsBatches => ZeroIds::Graft(1),
        }
    }

    pub(crate) fn of_ids(ids: ZeroIds) -> Option<Self> {
        let all = [Self::Acknowledgement, Self::LargeFollows, Self::ReadsBatches];
        all.into_iter().find(|signal| signal.ids() == ids)
    }
}

/// A node's role in relayed circuits, sent as an entry of its neighbour list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CircuitRole {
    /// It sends and receives circuit messages.
    End = 0,
    /// It forwards them. This cannot be inferred from its not having shown a network key: a
    /// member's key may be late or outdated.
    Relay = 1,
}

impl CircuitRole {
    /// The entry. It sorts first, so it is never truncated.
    pub(crate) const fn neighbour(self) -> [u8; 8] {
        [0, 0, 0, 0, 0, 0, 0, self as u8]
    }
}

/// A signal sent as a request for the whole snapshot of a block that does not exist. A full node
/// that does not know it responds with `Gone`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Probe {
    /// The sender reads bucket slices.
    Slices = 0,
    /// Asks whether the receiver accepts subscriptions.
    Subscriptions = 1,
    /// Requests the receiver's directory and its later changes.
    Directory = 2,
    /// The sender reads extensions, and requests the receiver's capabilities.
    Capabilities = 3,
}

impl Probe {
    pub(crate) const fn block(self) -> Hash {
        Hash([self as u8; 32])
    }

    pub(crate) fn of_block(block: Hash) -> Option<Self> {
        let all = [Self::Slices, Self::Subscriptions, Self::Directory, Self::Capabilities];
        all.into_iter().find(|probe| probe.block() == block)
    }
}

/// The newest rules that the sender supports, from 1 to 256. Sent as a request for the notarization
/// of a view that is never reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SupportedRules(pub(crate) u32);

impl SupportedRules {
    pub(crate) const fn view(self) -> u64 {
        u64::MAX - (self.0 as u64 - 1)
    }

    pub(crate) fn of_view(view: u64) -> Option<Self> {
        u8::try_from(u64::MAX - view).ok().map(|below| Self(u32::from(below) + 1))
    }
}

/// A signed offer to jump, sent as a validator's view response to itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct JumpOffer {
    /// The view of its final block, which takes the place of the nonce.
    pub(crate) finalized: u64,
}

impl JumpOffer {
    pub(crate) fn nonce(self) -> Hash {
        let mut nonce = Hash([0; 32]);
        nonce.0[..8].copy_from_slice(&self.finalized.to_le_bytes());
        nonce
    }

    pub(crate) fn of_nonce(nonce: Hash) -> Self {
        let bytes = nonce.0.first_chunk().expect("eight bytes of thirty-two");
        Self { finalized: u64::from_le_bytes(*bytes) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signals_keep_their_released_values() {
        use LinkSignal::{Acknowledgement, LargeFollows, ReadsBatches};
        let announced = [0, 1].map(ZeroIds::Announce).map(LinkSignal::of_ids);
        assert_eq!(announced, [Some(Acknowledgement), None]);
        let grafted = [0, 1, 2].map(ZeroIds::Graft).map(LinkSignal::of_ids);
        assert_eq!(grafted, [Some(LargeFollows), Some(ReadsBatches), None]);

        let roles = [CircuitRole::End, CircuitRole::Relay].map(CircuitRole::neighbour);
        assert_eq!(roles.map(u64::from_be_bytes), [0, 1]);

        let probes = [0, 1, 2].map(|byte| Probe::of_block(Hash([byte; 32])));
        assert_eq!(probes, [Probe::Slices, Probe::Subscriptions, Probe::Directory].map(Some));

        assert_eq!(SupportedRules(5).view(), u64::MAX - 4);
        let rules = [0, 255, 256].map(|below| SupportedRules::of_view(u64::MAX - below));
        assert_eq!(rules, [Some(SupportedRules(1)), Some(SupportedRules(256)), None]);

        let (offer, mut nonce) = (JumpOffer { finalized: 0x0201 }, Hash([0; 32]));
        nonce.0[..2].copy_from_slice(&[1, 2]);
        assert_eq!((offer.nonce(), JumpOffer::of_nonce(nonce)), (nonce, offer));
    }
}
