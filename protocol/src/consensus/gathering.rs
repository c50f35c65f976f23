//! Vote aggregation ("gathering"). In a large network, votes go only to an upcoming leader, which
//! broadcasts the certificate: n messages instead of n², at the cost of two more hops to finality.
//!
//! Signed and stored data are unaffected. A silent, slow or Byzantine gatherer costs one view
//! timeout: nullify votes and all retransmitted votes are broadcast.

use serde::{Deserialize, Serialize};

use super::pacemaker::is_active;
use super::{Consensus, Finalization, Message, Notarization, Output, Statement, Vote};
use crate::block::{ValidatorIndex, View};
use crate::hooks::Flaw;
use crate::identity::Epoch;
use crate::link::{Fault, LinkId};

/// A certificate that a validator has aggregated from votes. Broadcast.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gathered {
    /// The claimed gatherer, which matters only for relaying.
    pub by: ValidatorIndex,
    /// The certificate.
    pub quorum: Quorum,
}

/// A certificate that all nodes need without delay.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Quorum {
    /// Ends a view.
    Notarization(Notarization),
    /// Finalizes a block.
    Finalization(Finalization),
}

/// Selects which of the leaders after a view gathers its votes.
#[derive(Clone, Copy, Debug)]
pub(super) enum Turn {
    /// The next leader, for notarize votes.
    First,
    /// The leader after that, for finalize votes, which are cast one view later.
    Second,
}

impl Quorum {
    /// The view of its votes.
    pub const fn view(&self) -> View {
        match self {
            Self::Notarization(notarization) => notarization.view,
            Self::Finalization(finalization) => finalization.view,
        }
    }
}

/// A validator broadcasts its vote this many views before it leads. Certificates contain only the
/// earliest votes, and a validator that is not seen for
/// [`INACTIVE_AFTER`](super::pacemaker::INACTIVE_AFTER) views is skipped as leader.
const SHOWS_BEFORE: u64 = 5;

impl Consensus {
    pub(super) fn gathers(&self) -> bool {
        // Releases without vote aggregation may take part in epoch 0.
        self.validators.len() >= self.config.gathers_from
            && (self.config.gathers_early || self.epoch() > Epoch(0))
    }

    /// The gatherer for `view`: the first or second active leader after it.
    fn gatherer(&self, view: View, turn: Turn) -> Option<ValidatorIndex> {
        let later = (1..=self.validators.len() as u64).map(|turn| View(view.0 + turn));
        let leaders = later.map(|view| (view, self.validators.leader(view)));
        let present = |(_, leader): &(View, ValidatorIndex)| {
            self.index() == Some(*leader) || is_active(self.seen[usize::from(leader.0)], view)
        };
        leaders.filter(present).nth(turn as usize).map(|(_, leader)| leader)
    }

    /// The link to the gatherer of `vote`; `None` if the vote is to be broadcast.
    pub(super) fn gathering_link(&self, vote: &Vote) -> Option<LinkId> {
        let shows = self.validators.leader(View(vote.view().0 + SHOWS_BEFORE)) == vote.voter;
        if !self.gathers() || shows {
            return None;
        }
        let turn = match vote.statement {
            Statement::Notarize { .. } => Turn::First,
            Statement::Finalize { .. } => Turn::Second,
            Statement::Nullify { .. } => return None,
        };
        let gatherer = self.gatherer(vote.view(), turn)?;
        self.sync.link_to(self.validators.peer(gatherer)?)
    }

    /// Broadcasts the certificate of `view` if this node is its gatherer.
    pub(super) fn tell_gathered(
        &mut self,
        view: View,
        turn: Turn,
        quorum: impl FnOnce() -> Quorum,
    ) {
        let Some(by) = self.index().filter(|_| self.gathers()) else { return };
        if self.gatherer(view, turn) == Some(by) {
            let message = Message::Gathered(Gathered { by, quorum: quorum() });
            self.outputs.push_back(Output::Broadcast { message, attempt: 0 });
        }
    }

    /// Handles a gathered certificate. Only the first of its kind is relayed: a view has many valid
    /// certificates, and one is enough.
    pub(super) fn on_gathered(&mut self, link: LinkId, quorum: &Quorum) {
        let round = self.rounds.get(&quorum.view());
        let is_known = round.is_some_and(|round| match quorum {
            Quorum::Notarization(_) => round.notarization.is_some(),
            Quorum::Finalization(_) => round.finalization.is_some(),
        });
        if is_known || quorum.view() <= self.tree.root().view {
            return;
        }
        let is_good = match quorum {
            _ if self.has(Flaw::GatheredUnchecked) => self.believe(quorum),
            Quorum::Notarization(it) => self.take_notarization(it),
            Quorum::Finalization(it) => self.take_finalization(it),
        };
        if is_good {
            self.outputs.push_back(Output::Relay);
        } else {
            self.blame(link, Fault::BadCertificate);
        }
    }

    /// Implements [`Flaw::GatheredUnchecked`].
    fn believe(&mut self, quorum: &Quorum) -> bool {
        match quorum.clone() {
            Quorum::Notarization(it) => self.accept_notarization(it),
            Quorum::Finalization(it) => self.accept_finalization(it),
        }
        true
    }
}
