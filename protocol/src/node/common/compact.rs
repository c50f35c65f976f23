//! Compact proposals: they name their transactions, which most nodes have received before.
//!
//! Consensus sends and receives whole proposals. They are shortened on the way to the mesh, and on
//! the way back they get their transactions from the mempool. Shortening is a pure function of the
//! proposal, so that all relays send the same bytes. Transactions are named by the leaves of the
//! block's Merkle tree, so that a relay can check a compact proposal against the header that the
//! leader signed without having them. A node that lacks some takes the header and the leader's vote
//! from it, and requests the block by its hash.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::chain::{Body, Outline};
use crate::consensus::{self, Block, Headline, Message, Proposal};
use crate::event::{Fault, LinkId};
use crate::node::Node;
use crate::node::common::packet::{Agreement, Packet};

/// The first bytes of every encoded proposal in epoch 0.
pub(crate) const PROPOSAL: [u8; 2] = [0, 0];
/// The first byte of every encoded compact proposal in epoch 0.
pub(crate) const COMPACT: u8 = 16;
/// The first byte of what is said about blocks in later epochs. The epoch follows, whose encoding
/// ends with its first byte below 128.
pub(crate) const IN_EPOCH: u8 = 22;
/// The first byte of a compact proposal after that.
pub(crate) const COMPACT_IN_EPOCH: u8 = 2;

/// A proposal that names its transactions, of which there is at least one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(not(feature = "simulation"), expect(unreachable_pub, reason = "for simulations"))]
pub struct Compact {
    /// Everything but the body.
    pub headline: Headline,
    outline: Outline,
}

/// A message as it travels. A proposal is shortened if it has transactions, which always take more
/// room than their names, and its header matches them.
pub(crate) fn shorten(message: Bytes) -> Bytes {
    if !message.starts_with(&PROPOSAL)
        && !in_epoch(&message).is_some_and(|it| it.starts_with(&PROPOSAL))
    {
        return message;
    }
    let agreement = Packet::decode(&message).ok().and_then(|packet| packet.into_agreement().ok());
    let compact = match agreement {
        Some((epoch, Agreement::Consensus(Message::Proposal(proposal)))) => {
            Compact::of(proposal).map(|compact| (epoch, Agreement::Compact(compact)))
        }
        Some(_) | None => None,
    };
    compact.map_or(message, |(epoch, compact)| Packet::of_agreement(epoch, compact).encode())
}

/// What an encoded message says in a later epoch than 0; `None` if it is another one.
fn in_epoch(message: &[u8]) -> Option<&[u8]> {
    let rest = message.strip_prefix(&[IN_EPOCH])?;
    let epoch = rest.iter().position(|byte| *byte < 128)?;
    Some(&rest[epoch + 1..])
}

impl Compact {
    fn of(proposal: Proposal) -> Option<Self> {
        let Proposal { block: Block { header, body, justification }, vote } = proposal;
        if !Body::is_ordinary(&body) {
            return None;
        }
        let outline = Body::decode(&body).ok()?.outline();
        let compact = Self { headline: Headline { header, justification, vote }, outline };
        compact.is_consistent().then_some(compact)
    }

    /// Whether it names transactions, and its header commits to all that it names and contains.
    fn is_consistent(&self) -> bool {
        let root = self.headline.header.commitments.transactions;
        !self.outline.transactions().is_empty() && self.outline.root() == root
    }
}

impl Node {
    /// The whole proposal for a compact one, if this node has all its transactions and the result
    /// is what the header commits to. `None` for any other message.
    pub(crate) fn whole(&self, message: &Bytes) -> Option<Packet> {
        if message.first() != Some(&COMPACT)
            && in_epoch(message).and_then(<[u8]>::first) != Some(&COMPACT_IN_EPOCH)
        {
            return None;
        }
        let Ok((epoch, Agreement::Compact(compact))) =
            Packet::decode(message).ok()?.into_agreement()
        else {
            return None;
        };
        if !compact.is_consistent() {
            return None;
        }
        let body = self.chain.fill(&compact.outline)?;
        let Headline { header, justification, vote } = compact.headline;
        let block = Block { header, body, justification };
        let is_intact = block.is_intact();
        let proposal = || Message::Proposal(Proposal { block, vote });
        is_intact.then(|| Packet::of_agreement(epoch, Agreement::Consensus(proposal())))
    }

    /// A compact proposal arrived of which this node lacks transactions.
    pub(crate) fn on_compact(&mut self, link: LinkId, compact: Compact) {
        if !compact.is_consistent() {
            return self.penalise(link, Fault::BadBlock);
        }
        let headline = compact.headline;
        self.consensus.handle(self.now, consensus::Input::Proposed { link, headline });
    }
}
