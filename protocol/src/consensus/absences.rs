//! Since when validators have been absent, for the wait of F6 (`docs/epochs.md`).
//!
//! An absence begins when the final chain skips a validator's view, so a node that has just joined
//! or restarted knows it too. Every later vote or link that this node sees moves its start forward.
//! The start is therefore never earlier than the validator's last sign of life here.

use alloc::collections::BTreeMap;
use core::mem;

use super::branches::is_jump;
use super::{Consensus, ValidatorSet};
use crate::block::{Header, View};
use crate::identity::PeerId;
use crate::time::BlockTime;

/// The validators of this epoch whose latest turn as leader has no final block.
#[derive(Clone, Debug, Default)]
pub(super) struct Absences {
    entries: BTreeMap<PeerId, Absence>,
    is_changed: bool,
}

#[derive(Clone, Debug, Default)]
struct Absence {
    /// The time of the second block after the first missed turn. That of the first comes from its
    /// parent's votes, which may be much older.
    missed: Option<BlockTime>,
    /// The time of the last vote or link since then.
    heard: BlockTime,
}

impl Absences {
    /// Records the next final block.
    pub(super) fn on_block(&mut self, header: &Header, validators: &ValidatorSet) {
        let leader = |view| validators.peer(validators.leader(View(view)));
        for absence in self.entries.values_mut().filter(|absence| absence.missed.is_none()) {
            absence.missed = Some(header.time);
            self.is_changed = true;
        }
        // The views of a jump were never led, so they show no absence.
        if !is_jump(header.parent.view, header.view) {
            let skipped = (header.parent.view.0 + 1..header.view.0).take(validators.len());
            for peer in skipped.filter_map(leader) {
                self.entries.entry(peer).or_default();
            }
        }
        let returned = leader(header.view.0).and_then(|peer| self.entries.remove(&peer));
        self.is_changed |= returned.is_some();
    }

    /// Forgets the validators that a new epoch lacks.
    pub(super) fn renewed(mut self, validators: &ValidatorSet) -> Self {
        self.entries.retain(|peer, _| validators.index(peer).is_some());
        Self { is_changed: true, ..self }
    }

    /// Forgets all, because a snapshot replaces blocks that they may have led.
    pub(super) fn clear(&mut self) {
        self.entries.clear();
        self.is_changed = true;
    }
}

impl Consensus {
    /// Notes a peer's new vote, or that a link to it has opened or closed.
    pub(super) fn note_contact(&mut self, peer: PeerId) {
        if let Some(absence) = self.absences.entries.get_mut(&peer) {
            absence.heard = absence.heard.max(self.clock.read(self.now));
            self.absences.is_changed = true;
        }
    }

    /// Returns the start of each absence, if any has changed since the last call.
    pub(crate) fn take_absences(&mut self) -> Option<BTreeMap<PeerId, BlockTime>> {
        if !mem::take(&mut self.absences.is_changed) {
            return None;
        }
        let entries = self.absences.entries.iter();
        let mut starts: BTreeMap<_, _> = entries
            .filter_map(|(peer, absence)| Some((*peer, absence.missed?.max(absence.heard))))
            .collect();
        // This node and its current neighbours are present, even if they do not vote.
        for peer in self.sync.peers().chain(self.key.as_ref().map(|key| key.peer())) {
            starts.remove(&peer);
        }
        Some(starts)
    }
}
