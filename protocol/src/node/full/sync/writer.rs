//! Writes a snapshot to the journal in the background: a job encodes it, and its records are
//! appended in slices, one per journal sync, so that neither the node nor its votes wait for long.
//!
//! Recovery discards the parts that precede a checkpoint, so a snapshot is abandoned when the next
//! checkpoint is written. Its last record, which marks it as complete, is then never written.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::recovery::MAX_BUFFERED_BYTES;
use crate::block::BlockHash;
use crate::chain::State;
use crate::consensus::Certified;
use crate::event::Record;

/// A slice ends with the record that brings it to this size.
const SLICE_BYTES: usize = 256 * 1024;

/// The size of the blocks that may be journalled while a snapshot is being written. Recovery must
/// buffer them, together with those that proved the snapshot's block final.
const MAX_INTERLEAVED_BYTES: usize = MAX_BUFFERED_BYTES / 2;

/// The snapshot that is being written, if any.
#[derive(Clone, Debug, Default)]
pub(crate) struct SnapshotWriter(Option<Writing>);

#[derive(Clone, Debug)]
struct Writing {
    certified: Certified,
    stage: Stage,
    interleaved_bytes: usize,
}

#[derive(Clone, Debug)]
enum Stage {
    /// The driver has not taken the job yet.
    Queued(State),
    Encoding,
    Appending {
        records: VecDeque<Record>,
        is_syncing: bool,
    },
}

/// The next records to append.
#[derive(Debug)]
pub(super) enum Slice {
    Parts(Vec<Record>),
    /// All parts are appended.
    End(Box<Certified>),
}

impl SnapshotWriter {
    /// Starts a snapshot, in place of an unfinished one.
    pub(super) fn start(&mut self, certified: Certified, state: State) {
        self.0 = Some(Writing { certified, stage: Stage::Queued(state), interleaved_bytes: 0 });
    }

    pub(super) const fn is_busy(&self) -> bool {
        self.0.is_some()
    }

    /// Abandons the unfinished snapshot. Returns whether there was one.
    pub(crate) fn abandon(&mut self) -> bool {
        self.0.take().is_some()
    }

    /// Counts a journalled block. Returns whether the snapshot had to be abandoned for it.
    pub(super) fn on_block(&mut self, bytes: usize) -> bool {
        let Some(writing) = &mut self.0 else { return false };
        writing.interleaved_bytes += bytes;
        writing.interleaved_bytes > MAX_INTERLEAVED_BYTES && self.abandon()
    }

    /// Takes the state to encode, with the hash of its block.
    pub(crate) fn take_state(&mut self) -> Option<(BlockHash, State)> {
        let writing = self.0.as_mut()?;
        let Stage::Queued(state) = &writing.stage else { return None };
        let state = state.clone();
        writing.stage = Stage::Encoding;
        Some((writing.certified.header.hash(), state))
    }

    /// Accepts the records of the state after `block`, unless that snapshot was abandoned.
    pub(crate) fn on_encoded(&mut self, block: BlockHash, records: Vec<Record>) {
        if let Some(Writing { certified, stage: stage @ Stage::Encoding, .. }) = &mut self.0
            && certified.header.hash() == block
        {
            *stage = Stage::Appending { records: records.into(), is_syncing: false };
        }
    }

    /// Allows the next slice.
    pub(crate) const fn on_synced(&mut self) {
        if let Some(Writing { stage: Stage::Appending { is_syncing, .. }, .. }) = &mut self.0 {
            *is_syncing = false;
        }
    }

    pub(super) fn next_slice(&mut self) -> Option<Slice> {
        let Stage::Appending { records, is_syncing: is_syncing @ false } =
            &mut self.0.as_mut()?.stage
        else {
            return None;
        };
        *is_syncing = true;
        let (mut slice, mut bytes) = (Vec::new(), 0);
        while bytes < SLICE_BYTES
            && let Some(record) = records.pop_front()
        {
            bytes += record.bytes.len();
            slice.push(record);
        }
        if slice.is_empty() {
            return self.0.take().map(|writing| Slice::End(writing.certified.into()));
        }
        Some(Slice::Parts(slice))
    }
}
