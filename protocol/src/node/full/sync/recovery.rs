//! How a node resumes where its journal ends.

use alloc::collections::VecDeque;
use alloc::format;
use alloc::vec::Vec;

use crate::block::{BlockHash, Header, Height};
use crate::chain::{Part, State};
use crate::consensus::{Block, Certified, Decided, Past};
use crate::event::{Position, Record};
use crate::journal::Entry;
use crate::node::full::sync::snapshots::{DESCENDANTS, slot};
use crate::node::{CannotStart, Node};
use crate::time::Time;

/// Bytes of block bodies that a start keeps in memory at most, in the hope of a snapshot above them.
const HELD_BYTES: usize = 64 * 1024 * 1024;

/// What was read of the journal and not yet executed.
#[derive(Debug, Default)]
struct Recovered {
    blocks: VecDeque<Decided>,
    bytes: usize,
    parts: Vec<Part>,
    parts_of: BlockHash,
    /// The block of the checkpoint that reading began at, until the state after it is restored.
    checkpoint: Option<Header>,
}

impl Node {
    /// Reads the journal record by record, and then sends the last votes again.
    pub(crate) fn recover(
        &mut self,
        now: Time,
        past: Past,
        begins: Position,
        records: impl IntoIterator<Item = Record>,
    ) -> Result<(), CannotStart> {
        let Position(mut next) = begins;
        let mut recovered = Recovered::default();
        self.reset_sponsors();
        for record in records {
            let entry = Entry::from_bytes(&record.bytes).map_err(|malformed| {
                CannotStart(format!("record {next} of the journal {malformed}"))
            })?;
            let misplaced =
                |misplaced| CannotStart(format!("record {next} of the journal {misplaced}"));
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
        if recovered.checkpoint.is_some() {
            return Err(no_snapshot());
        }
        for end in self.chain.state().ends().cloned().collect::<Vec<_>>() {
            self.consensus.know_end(end);
        }
        if let Some(end) = self.consensus.ended().map(|ended| ended.end.clone()) {
            let closing = end.as_end().expect("consensus keeps ends");
            if self.chain.state().meta().epoch < closing.epoch {
                self.chain.end_epoch(end);
            }
            self.enter_epoch(&closing);
        }
        self.consensus.resume(now, next, past);
        if next == 0 {
            // There was no process before.
            self.nonce_gap = 0;
        }
        self.expect_work();
        self.follow_keys();
        self.settle_down();
        Ok(())
    }

    /// Takes what a record says of the state. Blocks are not executed as long as a snapshot may still
    /// make that unnecessary.
    fn recover_state(
        &mut self,
        recovered: &mut Recovered,
        entry: &Entry,
    ) -> Result<(), CannotStart> {
        match entry {
            Entry::Decided(decided) => {
                recovered.bytes += decided.block.body.len();
                recovered.blocks.push_back(decided.clone());
                let most = self.snapshots.interval().saturating_add(DESCENDANTS);
                self.execute_recovered(recovered, usize::try_from(most).unwrap_or(usize::MAX))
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
    ) -> Result<(), CannotStart> {
        let header = &certified.header;
        let parts = core::mem::take(&mut recovered.parts);
        if recovered.checkpoint.is_some_and(|checkpoint| header.height < checkpoint.height) {
            // The previous snapshot, which was completed late.
            return Ok(());
        }
        let is_whole = recovered.parts_of == header.hash();
        let state = State::of_parts(parts)
            .filter(|state| is_whole && state.root() == header.commitments.state);
        let state = state.ok_or_else(|| {
            let Height(height) = header.height;
            CannotStart(format!(
                "the journal's snapshot of height {height} does not match its block"
            ))
        })?;
        if recovered.checkpoint.take().is_some_and(|it| it.hash() != header.hash()) {
            return Err(no_snapshot());
        }
        if header.height > self.chain.finalized().1.height {
            recovered.blocks.retain(|it| it.block.header.height > header.height);
            recovered.bytes = recovered.blocks.iter().map(|it| it.block.body.len()).sum();
            self.chain.adopt(header.hash(), slot(header), state.clone());
            self.reset_sponsors();
        }
        self.snapshots.keep(certified.clone(), state);
        Ok(())
    }

    /// Executes the oldest blocks until at most so many are left.
    fn execute_recovered(
        &mut self,
        recovered: &mut Recovered,
        most: usize,
    ) -> Result<(), CannotStart> {
        if recovered.checkpoint.is_some() && recovered.blocks.len() > most {
            return Err(no_snapshot());
        }
        while recovered.blocks.len() > most || recovered.bytes > HELD_BYTES {
            let Some(Decided { block, finalization, .. }) = recovered.blocks.pop_front() else {
                break;
            };
            self.note_sponsors(&block);
            let Block { header, body, .. } = block;
            recovered.bytes -= body.len();
            self.chain.check(&header, &body).map_err(|invalid| {
                let height = header.height;
                CannotStart(format!(
                    "the journal's block of height {height} is not valid: {invalid}"
                ))
            })?;
            self.chain.finalize(&header.hash());
            self.rolls.note(&header, &body, finalization.as_ref(), self.chain.state());
            self.recent.note(&header, finalization.as_ref());
        }
        Ok(())
    }
}

fn no_snapshot() -> CannotStart {
    CannotStart("the journal lacks the snapshot of the block that it begins with".into())
}
