//! What this node can prove against validators. If it validates itself, it says so on the chain
//! (`docs/epochs.md`, V1).

use crate::block::ValidatorIndex;
use crate::chain::{Accusation, Evidence, Offence, Operation, Rejection};
use crate::consensus;
use crate::event::Notice;
use crate::identity::{Epoch, PeerId};
use crate::node::Node;

impl Node {
    /// The validator with this index in the epoch of what consensus puts out; `None` if consensus is
    /// ahead of that.
    pub(crate) fn validator(&self, index: ValidatorIndex) -> Option<PeerId> {
        let is_present = self.consensus.epoch() == self.epoch();
        is_present.then(|| self.consensus.validators().peer(index)).flatten()
    }

    /// A validator signed two votes that contradict each other.
    pub(crate) fn on_equivocation(&mut self, votes: consensus::Evidence) {
        let (validator, what) = (votes.validator(), votes.what());
        self.notify(Notice::Evidence { validator, what });
        if let Some(peer) = self.validator(validator) {
            self.hold_proof(peer, Accusation::Votes { epoch: self.epoch(), votes: votes.into() });
        }
    }

    /// A member dealt badly. Of a false complaint only the present state could tell that it is one.
    pub(crate) fn on_bad_deal(&mut self, Evidence { author, offence, records }: Evidence) {
        let epoch = records.first().and_then(|record| record.read().ok()).map(|it| it.epoch);
        let Some(dealer) = epoch.and_then(|epoch| self.dealer(epoch, author)) else { return };
        // It may have another index among the present validators, or none.
        if let Some(validator) = self.consensus.validators().index(&dealer) {
            self.accuse(validator, offence.what());
        }
        let accusation = match (offence, &records[..]) {
            (Offence::BadDeal, [deal]) => Accusation::BadDeal { deal: deal.clone() },
            (Offence::TwoDeals, [first, second]) => {
                Accusation::TwoDeals { first: first.clone(), second: second.clone() }
            }
            _ => return,
        };
        self.hold_proof(dealer, accusation);
    }

    /// Who has this index among those who make the dice key of an epoch, this one or the next.
    fn dealer(&self, epoch: Epoch, index: ValidatorIndex) -> Option<PeerId> {
        let state = self.chain.state();
        let mut generations = [state.generation(), state.next_generation()].into_iter().flatten();
        Some(generations.find(|it| it.epoch == epoch)?.member(index)?.peer)
    }

    fn hold_proof(&mut self, guilty: PeerId, accusation: Accusation) {
        if self.consensus.index().is_some() {
            self.proofs.entry(guilty).or_insert(accusation);
            self.submit_proofs();
        }
    }

    /// Submits each proof once. Those wait that the chain cannot judge yet: of votes under the first
    /// rules, and of deals for the next epoch.
    pub(crate) fn submit_proofs(&mut self) {
        let present = self.chain.state().meta().epoch;
        for (validator, accusation) in core::mem::take(&mut self.proofs) {
            let is_early = accusation.epoch().is_some_and(|epoch| epoch > present);
            let is_submitted = match self.chain.judge(&validator, &accusation) {
                Ok(_) => self.accuse_on_chain(validator, accusation.clone()),
                Err(Rejection::OldRules) => false,
                Err(_) => !is_early,
            };
            if !is_submitted {
                self.proofs.insert(validator, accusation);
            }
        }
    }

    /// Returns whether it is pending.
    fn accuse_on_chain(&mut self, validator: PeerId, accusation: Accusation) -> bool {
        let operation = Operation::Accuse { validator, accusation: accusation.into() };
        let submitted = self.sign(operation).and_then(|signed| self.submit_transaction(signed));
        // Others prove the same, and only one of them will be first: nothing to tell the player.
        submitted.is_ok_and(|id| self.commands.remove(&id))
    }
}
