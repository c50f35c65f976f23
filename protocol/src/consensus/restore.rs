//! Journal replay at startup. Records were verified before they were written and are protected by
//! checksums, so they are not verified again. A journal that lacks records or belongs to another
//! node is rejected.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::amnesia::{JournalState, Memory};
use super::jump::Doubt;
use super::pacemaker::Pacemaker;
use super::tree::Verdict;
use super::{
    Block, Certificate, Consensus, Decided, Ended, Entry, Notarization, Output, Promises,
    Statement, Verified, Vote,
};
use crate::block::{Height, View};
use crate::record::Journal;
use crate::time::Time;

/// The error returned when a journal record is inconsistent with the preceding ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplayError {
    /// The record is another validator's vote.
    #[error("is a vote of another validator")]
    Vote,
    /// The finalized block at this height does not extend the previous finalized block.
    #[error("is a block at height {0} that does not extend the previous block")]
    Block(Height),
    /// The record ends an epoch whose last block is not the previous finalized block.
    #[error("ends an epoch that is not over")]
    End,
}

/// A checkpoint in a later epoch than the records before it: its state was fetched.
#[derive(Clone, Debug)]
pub(super) struct Skip {
    ended: Box<Ended>,
    promises: Option<Promises>,
}

impl Consensus {
    /// Replays one journal record. Records must be replayed oldest first, before any input is
    /// handled.
    ///
    /// # Errors
    ///
    /// If the record is inconsistent with the preceding ones or belongs to another node. The state
    /// machine must not be used afterwards.
    pub fn restore(&mut self, entry: Entry) -> Result<(), ReplayError> {
        let entry = match (self.skips.take(), entry) {
            // A snapshot of a later epoch counts once it is complete.
            (None, Entry::BaseInEpoch { header, ended, .. }) if header.epoch > self.epoch() => {
                self.skips = Some(Skip { ended, promises: None });
                return Ok(());
            }
            (Some(skip), Entry::Promises(promises)) => {
                self.skips = Some(Skip { promises: Some(promises), ..skip });
                return Ok(());
            }
            (skip @ Some(_), Entry::Part(_)) => {
                self.skips = skip;
                return Ok(());
            }
            (Some(Skip { ended, promises }), Entry::Snapshot(certified))
                if certified.header.epoch > self.epoch() =>
            {
                let closing = ended.end.as_end().ok_or(ReplayError::End)?;
                let root = *self.tree.root();
                self.begin_epoch(*ended, &closing, root);
                if let Some(promises) = promises {
                    self.restore_promises(promises)?;
                }
                Entry::Snapshot(certified)
            }
            (_, entry) => entry,
        };
        match entry {
            Entry::Block(block) => self.restore_block(block),
            Entry::Certificate(certificate) => self.restore_certificate(certificate),
            Entry::Vote(vote) => self.restore_vote(vote)?,
            Entry::Decided(decided) => self.restore_decided(decided)?,
            // `begin_at` has handled the checkpoint at which replay began.
            Entry::Part(_) | Entry::Base { .. } | Entry::BaseInEpoch { .. } => {}
            Entry::Ended(ended) => self.restore_end(*ended)?,
            Entry::Promises(promises) => self.restore_promises(promises)?,
            Entry::Snapshot(certified) => {
                if certified.header.height >= self.tree.root().height {
                    self.jump.final_notarization = Some(certified.notarization.clone());
                }
                if certified.header.height > self.tree.root().height {
                    let by = self.adopt(certified);
                    self.restore_view(by.view().next(), Some(by));
                } else if certified.header.height == self.tree.root().height {
                    self.restore_certificate(Certificate::Notarization(certified.notarization));
                }
            }
            Entry::Barred { maximum } => {
                self.memory = Memory::Barred { maximum };
                self.jump.end_doubt();
                self.overridden = false;
            }
            Entry::Overridden => {
                self.memory = Memory::Intact;
                self.overridden = true;
                self.jump.require(Doubt::Loss);
                self.is_unsure = false;
            }
        }
        Ok(())
    }

    /// Ends replay of a journal with `records` records, and re-sends this validator's latest votes.
    pub fn resume(&mut self, now: Time, records: u64, journal_state: JournalState) {
        self.now = now;
        // A snapshot of a later epoch that a crash interrupted never took effect.
        self.skips = None;
        self.journal = Journal::holding(records);
        self.pacemaker = Pacemaker::new(self.config, &self.validators, self.epoch(), now);
        if records > 0 {
            // An old copy looks like the real journal, so any restart may have gone back in time.
            self.jump.require(Doubt::Restart);
        }
        self.apply_past(journal_state);
        self.jump.resume(now);
        self.drop_lost_tip();
        self.outputs.push_back(Output::Entered(self.view));
        // A sole validator finds its quorum in the journal, and receives no vote that would trigger
        // counting.
        let views: Vec<View> = self.rounds.keys().copied().collect();
        for view in views {
            self.tally(view);
        }
        if records > 0 {
            // S5: a crash may have come between the sync of a vote and its transmission. S1 forbids
            // casting it anew.
            self.resend();
        }
        self.advance();
    }

    fn restore_block(&mut self, block: Block) {
        self.insert(block);
    }

    pub(super) fn restore_certificate(&mut self, certificate: Certificate) {
        match &certificate {
            Certificate::Notarization(notarization) => self.restore_notarization(notarization),
            Certificate::Nullification(nullification, highest) => {
                let round = self.rounds.entry(nullification.view).or_default();
                round.nullification = Some(nullification.clone());
                if let Some(highest) = highest {
                    self.restore_notarization(highest);
                }
            }
        }
        self.restore_view(certificate.view().next(), Some(certificate));
    }

    fn restore_notarization(&mut self, notarization: &Notarization) {
        // A sole validator lacks only blocks of a lost branch, which nobody need ever send it.
        if self.is_only_validator() && self.tree.header(&notarization.block).is_none() {
            return;
        }
        self.tree.certify(notarization);
        if notarization.view > self.highest_view() {
            self.highest = Some(notarization.clone());
        }
        if notarization.view > self.tree.root().view {
            let round = self.rounds.entry(notarization.view).or_default();
            round.notarization = Some(notarization.clone());
        }
    }

    pub(super) fn restore_vote(&mut self, vote: Vote) -> Result<(), ReplayError> {
        let is_own = self.signer.as_ref().is_some_and(|signer| signer.index == vote.voter);
        if !is_own {
            return Err(ReplayError::Vote);
        }
        self.ballot.record(&vote);
        self.replay_own_vote(&vote.statement);
        let view = vote.view();
        self.rounds.entry(view).or_default().keep(Verified::from_journal(vote));
        match vote.statement {
            Statement::Finalize { .. } => {
                self.unfinalized.insert(view, vote);
            }
            // A vote for a view shows that the node had entered it.
            Statement::Notarize { .. } | Statement::Nullify { .. } => self.restore_view(view, None),
        }
        Ok(())
    }

    fn restore_decided(&mut self, decided: Decided) -> Result<(), ReplayError> {
        let Decided { block, notarization, .. } = decided;
        let hash = block.hash();
        let (height, last) = (block.header.height, self.tree.root().height);
        if block.header.parent.hash != self.tree.root_hash() || height != last.next() {
            return Err(ReplayError::Block(height));
        }
        self.restore_view(block.header.view.next(), None);
        if self.tree.block(&hash).is_none() {
            self.tree.insert(Arc::new(block));
        }
        self.tree.set_verdict(&hash, Verdict::Valid);
        let header = self.tree.finalize(&hash).header;
        let view = header.view;
        self.leaders.on_block(&header, &self.validators);
        self.restore_notarization(&notarization);
        self.jump.final_notarization = Some(notarization);
        self.ballot.settle(view);
        self.rounds = self.rounds.split_off(&self.oldest_kept_view());
        self.unfinalized = self.unfinalized.split_off(&view.next());
        Ok(())
    }

    pub(super) fn restore_view(&mut self, view: View, by: Option<Certificate>) {
        if view > self.view {
            self.view = view;
            self.entered_by = by;
            let oldest = self.oldest_kept_view();
            self.rounds = self.rounds.split_off(&oldest);
            self.tree.prune(oldest, self.ballot.last_notarized());
        }
    }
}
