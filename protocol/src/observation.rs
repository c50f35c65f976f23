//! Node activity that is exposed to simulations.

use crate::beacon::CoinShare;
use crate::block::{BlockHash, View};
use crate::consensus::{self, Finalization, Notarization, Nullification, Vote};
use crate::wire::Hash;

/// A step that a node took, reported to the simulator's checkers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Observation {
    /// The node sent or resent one of its own votes.
    Vote(Vote),
    /// The node assembled or accepted a new notarization.
    Notarization(Notarization),
    /// The node assembled or accepted a new nullification.
    Nullification(Nullification),
    /// The node assembled or accepted a new finalization.
    Finalization(Finalization),
    /// The node released its own coin share.
    Share {
        /// The coin's view.
        view: View,
        /// The block of the finalize vote that carries the share; `None` if the share is sent
        /// separately.
        with: Option<BlockHash>,
        /// The share.
        share: CoinShare,
    },
    /// The node received a vote and has not validated it yet.
    Heard {
        /// The vote.
        vote: Vote,
        /// For a proposal, the hash of the accompanying block's justification.
        justification: Option<Hash>,
        /// The first and last view for which the node stores votes.
        window: (View, View),
    },
}

impl From<consensus::Observation> for Observation {
    fn from(observation: consensus::Observation) -> Self {
        match observation {
            consensus::Observation::Vote(vote) => Self::Vote(vote),
            consensus::Observation::Notarization(certificate) => Self::Notarization(certificate),
            consensus::Observation::Nullification(certificate) => Self::Nullification(certificate),
            consensus::Observation::Finalization(certificate) => Self::Finalization(certificate),
        }
    }
}
