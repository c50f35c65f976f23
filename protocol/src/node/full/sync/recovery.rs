//! Restores a node from its journal.

use alloc::collections::VecDeque;
use alloc::format;
use alloc::vec::Vec;

use super::slot;
use super::snapshots::MAX_DESCENDANTS;
use crate::block::{BlockHash, Header, Height};
use crate::chain::{Part, State, rules};
use crate::consensus::{Block, Certified, Decided, JournalState};
use crate::event::{Position, Record};
use crate::journal::Entry;
use crate::node::full::Full;
use crate::node::full::StartError;
use crate::time::Time;

/// The maximum size of the block bodies that recovery buffers in case a later snapshot covers them.
pub(super) const MAX_BUFFERED_BYTES: usize = 64 * 1024 * 1024;

/// Journal contents that have been read but not executed.
#[derive(Debug, Default)]
struct Recovered {
    blocks: VecDeque<Decided>,
    bytes: usize,
    parts: Vec<Part>,
    parts_of: BlockHash,
    /// The block of the first checkpoint, until the state after it is restored.
    checkpoint: Option<Header>,
}

impl Full {
    /// Replays the journal, then resends the last votes.
    pub(crate) fn recover(
        &mut self,
        now: Time,
        journal_state: JournalState,
        begins: Position,
        records: impl IntoIterator<Item = Record>,
    ) -> Result<(), StartError> {
        let Position(mut next) = begins;
        let mut recovered = Recovered::default();
        self.privacy.reset_sponsors(&self.chain);
        for record in records {
            let entry = Entry::from_bytes(&record.bytes).map_err(|malformed| {
                StartError(format!("record {next} of the journal {malformed}"))
            })?;
            let misplaced =
                |misplaced| StartError(format!("record {next} of the journal {misplaced}"));
            // Only the first record can set the root. At a later checkpoint, replay has already
            // built the chain below it.
            if Position(next) == begins {
                match &entry {
                    Entry::Base { header, .. } => {
                        self.consensus.begin_at(*header);
                        recovered.checkpoint = Some(*header);
                    }
                    Entry::BaseInEpoch { header, ended, .. } => {
                        let begun = self.consensus.begin_in_epoch(*header, (**ended).clone());
                        begun.map_err(misplaced)?;
                        recovered.checkpoint = Some(*header);
                    }
                    _ => {}
                }
            }
            self.recover_state(&mut recovered, &entry)?;
            if let Some(entry) = entry.into_consensus() {
                self.consensus.restore(entry).map_err(misplaced)?;
            }
            next += 1;
        }
        self.execute_recovered(&mut recovered, 0)?;
        // Replay skipped the blocks before the checkpoint, so only its snapshot gives their state.
        if recovered.checkpoint.is_some() {
            return Err(no_snapshot());
        }
        for end in self.chain.state().ends().cloned().collect::<Vec<_>>() {
            self.consensus.know_end(end);
        }
        if let Some(end) = self.consensus.ended().map(|ended| ended.end.clone()) {
            let closing = end.as_end().expect("consensus stores only valid ends");
            // E6: the state enters an epoch only with the opening block, which has to carry the
            // end.
            if self.chain.state().meta().epoch < closing.epoch {
                self.chain.end_epoch(end);
            }
            self.privacy.replay_epochs(&self.chain, closing.epoch);
            self.enter_epoch(&closing);
        }
        self.consensus.resume(now, next, journal_state);
        if next == 0 {
            // No previous process can have signed transactions.
            self.pending.clear_nonce_gap();
        }
        self.schedule_key_generation();
        self.update_beacons();
        self.run_until_idle();
        // Last, so that a founder proposes only at its first event, when its driver has set it up.
        self.chain.want_start_with(rules::NEWEST);
        Ok(())
    }

    /// Applies a record to the state. Blocks are not executed while a snapshot may still cover
    /// them.
    fn recover_state(
        &mut self,
        recovered: &mut Recovered,
        entry: &Entry,
    ) -> Result<(), StartError> {
        match entry {
            Entry::Decided(decided) => {
                recovered.bytes += decided.block.body.len();
                recovered.blocks.push_back(decided.clone());
                let max_blocks = self.sync.snapshots.interval().saturating_add(MAX_DESCENDANTS);
                self.execute_recovered(recovered, usize::try_from(max_blocks).unwrap_or(usize::MAX))
            }
            Entry::Part { block, part } => {
                if recovered.parts_of != *block {
                    recovered.parts.clear();
                    recovered.parts_of = *block;
                }
                recovered.parts.push(part.clone());
                Ok(())
            }
            Entry::Base { .. } | Entry::BaseInEpoch { .. } => {
                // After a crash in the middle of a snapshot, its parts are written again.
                recovered.parts.clear();
                Ok(())
            }
            Entry::Snapshot(certified) => self.recover_snapshot(recovered, certified),
            Entry::Block(_)
            | Entry::Certificate(_)
            | Entry::Vote(_)
            | Entry::Barred { .. }
            | Entry::Overridden
            | Entry::Promises(_)
            | Entry::Ended(_) => Ok(()),
        }
    }

    fn recover_snapshot(
        &mut self,
        recovered: &mut Recovered,
        certified: &Certified,
    ) -> Result<(), StartError> {
        let header = &certified.header;
        let parts = core::mem::take(&mut recovered.parts);
        if recovered.checkpoint.is_some_and(|checkpoint| header.height < checkpoint.height) {
            // The previous snapshot, which was completed late.
            return Ok(());
        }
        let is_complete = recovered.parts_of == header.hash();
        // Checksums protect single records. Only the state root shows that no part is missing.
        let state = State::of_parts(parts)
            .filter(|state| is_complete && state.root() == header.commitments.state);
        let state = state.ok_or_else(|| {
            let Height(height) = header.height;
            StartError(format!(
                "the journal's snapshot of height {height} does not match its block"
            ))
        })?;
        if recovered.checkpoint.take().is_some_and(|checkpoint| checkpoint.hash() != header.hash())
        {
            return Err(no_snapshot());
        }
        if header.height > self.chain.finalized().1.height {
            recovered.blocks.retain(|decided| decided.block.header.height > header.height);
            recovered.bytes = recovered.blocks.iter().map(|decided| decided.block.body.len()).sum();
            self.chain.adopt(header.hash(), slot(header), state.clone());
            // If no block follows, light nodes would get no proof until the next one.
            let finalization = certified.descendants.is_empty().then_some(&certified.finalization);
            self.sync.proofs.set_tip(header, finalization);
            self.privacy.reset_sponsors(&self.chain);
        }
        self.sync.snapshots.insert(certified.clone(), state);
        Ok(())
    }

    /// Executes the oldest buffered blocks until at most `max_blocks` remain.
    fn execute_recovered(
        &mut self,
        recovered: &mut Recovered,
        max_blocks: usize,
    ) -> Result<(), StartError> {
        if recovered.checkpoint.is_some() && recovered.blocks.len() > max_blocks {
            return Err(no_snapshot());
        }
        while recovered.blocks.len() > max_blocks || recovered.bytes > MAX_BUFFERED_BYTES {
            let Some(Decided { block, finalization, .. }) = recovered.blocks.pop_front() else {
                break;
            };
            self.privacy.index_block(&block);
            let Block { header, body, .. } = block;
            recovered.bytes -= body.len();
            self.chain.replay(&header, &body).map_err(|invalid| {
                let height = header.height;
                StartError(format!(
                    "the journal's block of height {height} is not valid: {invalid}"
                ))
            })?;
            self.chain.finalize(&header.hash());
            self.sync.proofs.add_block(&header, &body, finalization.as_ref(), self.chain.state());
        }
        Ok(())
    }
}

fn no_snapshot() -> StartError {
    StartError("the journal lacks the snapshot of its first checkpoint".into())
}
