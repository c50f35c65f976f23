//! One record per validator of the epoch: when it has voted, and how its turns as leader have gone.
//!
//! An absent leader's view is skipped without a timeout (`docs/timeouts.md`, L1), and so is that of
//! one on [probation](super::probation). Rolls wait for an attestation by how long its validator
//! has been absent (`docs/epochs.md`, F6).

use alloc::vec;
use alloc::vec::Vec;
use core::mem;
use core::ops::{Index, IndexMut};

use super::branches::is_jump;
use super::probation::Timeouts;
use super::{Certificate, Consensus, ValidatorSet, Vote};
use crate::block::{Header, ValidatorIndex, View};
use crate::collections::SortedMap;
use crate::identity::PeerId;
use crate::link::{Fault, LinkId};
use crate::time::BlockTime;

/// After this many views without a vote a validator counts as inactive.
pub(super) const INACTIVE_AFTER: u64 = 10;

/// The records of an epoch's validators, by index.
#[derive(Clone, Debug)]
pub(super) struct Leaders {
    records: Vec<Leader>,
    has_changed_absences: bool,
    /// The last view that this node has left while its leader was on probation.
    pub(super) last_skipped: Option<View>,
    /// Set only in simulations.
    pub(super) keeps_all_turns: bool,
}

/// One validator's record. The views start as the epoch's base.
#[derive(Clone, Copy, Debug)]
pub(super) struct Leader {
    /// The newest view in which it has voted.
    voted: View,
    /// Like `voted`, but includes votes that arrived after their view was final.
    heard: View,
    /// The newest view that it led and that was nullified.
    failed: View,
    pub(super) timeouts: Timeouts,
    /// Set while its latest turn has no final block, so a node that has just started knows it too.
    absence: Option<Absence>,
}

/// An absence never starts before the validator's last sign of life at this node.
#[derive(Clone, Copy, Debug, Default)]
struct Absence {
    /// The time of the second block after the first missed turn. That of the first comes from its
    /// parent's votes, which may be much older.
    missed: Option<BlockTime>,
    /// The time of the last vote or link since then.
    heard: BlockTime,
}

impl Leaders {
    pub(super) fn new(count: usize, base: View) -> Self {
        let timeouts = Timeouts::default();
        let leader = Leader { voted: base, heard: base, failed: base, timeouts, absence: None };
        Self {
            records: vec![leader; count],
            has_changed_absences: false,
            last_skipped: None,
            keeps_all_turns: false,
        }
    }

    /// Records the next final block.
    pub(super) fn on_block(&mut self, header: &Header, validators: &ValidatorSet) {
        for (index, leader) in validators.indexes().zip(&mut self.records) {
            leader.timeouts.on_block(header, index, validators);
            if let Some(absence @ Absence { missed: None, .. }) = &mut leader.absence {
                absence.missed = Some(header.time);
                self.has_changed_absences = true;
            }
        }
        // The views of a jump were never led, so they show no absence.
        if !is_jump(header.parent.view, header.view) {
            for view in (header.parent.view.0 + 1..header.view.0).take(validators.len()) {
                self[validators.leader(View(view))].absence.get_or_insert_default();
            }
        }
        self.has_changed_absences |= self[validators.leader(header.view)].absence.take().is_some();
    }

    /// Takes over the absences of the `previous` epoch's validators that are still `validators`.
    pub(super) fn continue_from(
        &mut self,
        before: &Self,
        previous: &ValidatorSet,
        validators: &ValidatorSet,
    ) {
        for (index, leader) in validators.indexes().zip(&mut self.records) {
            let earlier = validators.peer(index).and_then(|peer| previous.index(&peer));
            leader.absence = earlier.and_then(|earlier| before[earlier].absence);
        }
        self.has_changed_absences = true;
        self.keeps_all_turns = before.keeps_all_turns;
    }

    /// Forgets all absences, because a snapshot replaces blocks that their validators may have led.
    pub(super) fn forget_absences(&mut self) {
        self.records.iter_mut().for_each(|leader| leader.absence = None);
        self.has_changed_absences = true;
    }
}

impl Index<ValidatorIndex> for Leaders {
    type Output = Leader;

    fn index(&self, index: ValidatorIndex) -> &Leader {
        &self.records[usize::from(index.0)]
    }
}

impl IndexMut<ValidatorIndex> for Leaders {
    fn index_mut(&mut self, index: ValidatorIndex) -> &mut Leader {
        &mut self.records[usize::from(index.0)]
    }
}

impl Leader {
    /// Whether it has voted shortly before `view`.
    pub(super) const fn is_active(&self, view: View) -> bool {
        self.voted.0 + INACTIVE_AFTER >= view.0
    }

    /// Whether it is active, and has voted in or after its last failed view.
    fn is_present(&self, view: View) -> bool {
        self.is_active(view) && self.heard >= self.failed
    }
}

impl Consensus {
    pub(super) fn note_activity(&mut self, vote: &Vote) {
        let record = &mut self.leaders[vote.voter];
        record.voted = record.voted.max(vote.view());
        self.note_heard(vote);
    }

    /// Handles a vote that is too late to be stored. A distant validator may send no others, so it
    /// is verified if its author is thought to be absent.
    pub(super) fn on_late_vote(&mut self, link: LinkId, vote: Vote) {
        let Leader { heard, failed, .. } = self.leaders[vote.voter];
        if heard >= failed || vote.view() <= heard {
            return;
        }
        match vote.verify(&self.validators, &self.context) {
            Some(verified) => self.note_heard(verified.get()),
            None => self.blame(link, Fault::BadSignature),
        }
    }

    fn note_heard(&mut self, vote: &Vote) {
        let record = &mut self.leaders[vote.voter];
        if vote.view() > record.heard {
            record.heard = vote.view();
            self.note_contact(vote.voter);
        }
    }

    /// Notes a validator's new vote, or that a link to it has opened or closed.
    pub(super) fn note_contact(&mut self, validator: ValidatorIndex) {
        if let Some(absence) = &mut self.leaders[validator].absence {
            absence.heard = absence.heard.max(self.clock.read(self.now));
            self.leaders.has_changed_absences = true;
        }
    }

    /// F6: returns the start of each absence, if any has changed since the last call.
    pub(crate) fn take_absences(&mut self) -> Option<SortedMap<PeerId, BlockTime>> {
        if !mem::take(&mut self.leaders.has_changed_absences) {
            return None;
        }
        let start = |index| {
            let absence = self.leaders[index].absence?;
            Some((self.validators.peer(index)?, absence.missed?.max(absence.heard)))
        };
        let mut starts: SortedMap<_, _> = self.validators.indexes().filter_map(start).collect();
        // This node and its current neighbours are present, even if they do not vote.
        for peer in self.sync.peers().chain(self.key.as_ref().map(|key| key.peer())) {
            starts.remove(&peer);
        }
        Some(starts)
    }

    /// Notes that this node leaves `view` by its nullification.
    pub(super) fn note_failed_leader(&mut self, view: View) {
        self.leaders[self.validators.leader(view)].failed = view;
    }

    /// Returns the validators from which no vote for a recent view has arrived.
    pub(crate) fn inactive(&self) -> impl Iterator<Item = ValidatorIndex> {
        let all = self.validators.indexes().zip(&self.leaders.records);
        all.filter(|(_, record)| !record.is_active(self.view)).map(|(index, _)| index)
    }

    /// Whether this view's leader is absent, while a quorum is present.
    pub(super) fn leader_is_absent(&self) -> bool {
        self.is_absent(self.validators.leader(self.view))
    }

    /// Whether a validator has not voted since the start of its last failed view.
    pub(super) fn is_down(&self, validator: ValidatorIndex) -> bool {
        let Leader { heard, failed, .. } = self.leaders[validator];
        heard < failed
    }

    /// L1: whether another validator is absent, while a quorum is present.
    pub(super) fn is_absent(&self, leader: ValidatorIndex) -> bool {
        let present =
            || self.leaders.records.iter().filter(|record| record.is_present(self.view)).count();
        self.index() != Some(leader)
            && !self.leaders[leader].is_present(self.view)
            && present() >= self.validators.quorum()
    }

    /// The previous view, if it failed although its leader voted in it or just before, and the
    /// header of its proposal. A view that was skipped is no dispute.
    pub(crate) fn disputed_view(&self) -> Option<(View, Option<&Header>)> {
        let Some(Certificate::Nullification(failed, _)) = &self.entered_by else { return None };
        if self.leaders.last_skipped == Some(failed.view) {
            return None;
        }
        let voted = self.leaders[self.validators.leader(failed.view)].voted;
        let proposal =
            self.rounds.get(&failed.view).and_then(|round| self.header(&round.proposal?));
        (voted > self.base.view && voted.next() >= failed.view).then_some((failed.view, proposal))
    }
}
