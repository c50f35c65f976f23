//! A journal's last final state with its proof of finality. The journal is only read, so its node
//! may be running.

use std::path::Path;

use bitcraps_protocol::block::{BlockHash, Header, Height};
use bitcraps_protocol::chain::{Finality, Genesis, State};
use bitcraps_protocol::event::{Label, Position};
use bitcraps_protocol::journal::Entry;

use super::HistoryError;
use super::replay::{Next, Replay};
use crate::journal::{Follower, newest_before};

/// The latest block that a journal proves final.
#[derive(Debug)]
pub struct LastFinal {
    /// The block's header.
    pub header: Header,
    /// The proof that it is final.
    pub finality: Finality,
    /// The state after it.
    pub state: State,
}

/// Replays the journal at `directory` from its newest checkpoint. Returns `None` if it has no final
/// block.
pub fn last_final(directory: &Path, genesis: &Genesis) -> Result<Option<LastFinal>, HistoryError> {
    let start = newest_before(directory, &|_| true)?;
    let Some((header, finality)) = last_proof(directory, start)? else { return Ok(None) };
    let mut replay = Replay::new(directory, genesis, start);
    while let Some(next) = replay.next_unchecked()? {
        let height = match next {
            Next::State { slot, .. } => slot.height,
            Next::Block(executed) => executed.decided.block.header.height,
            Next::Checkpoint(..) => continue,
        };
        if height != header.height {
            continue;
        }
        replay.check()?;
        if replay.state().root() == header.commitments.state {
            return Ok(Some(LastFinal { header, finality, state: replay.state().clone() }));
        }
    }
    Err(HistoryError::Journal(format!("the journal lacks the state of block {}", header.height)))
}

/// Returns the hash of the final block at `height`, if the journal still has it.
pub fn final_hash(directory: &Path, height: Height) -> Result<Option<BlockHash>, HistoryError> {
    let start = newest_before(directory, &|block| block.height < height)?;
    let mut follower = Follower::new(directory, start);
    while let Some((_, record)) = follower.next()? {
        if record.label == Label::Block(height)
            && let Ok(Entry::Decided(decided)) = Entry::from_bytes(&record.bytes)
        {
            return Ok(Some(decided.block.hash()));
        }
    }
    Ok(None)
}

/// Finds the highest block from `start` on whose finality the journal can prove.
fn last_proof(
    directory: &Path,
    start: Position,
) -> Result<Option<(Header, Finality)>, HistoryError> {
    let mut follower = Follower::new(directory, start);
    let (mut tip, mut best) = (None::<Header>, None::<(Header, Finality)>);
    while let Some((_, record)) = follower.next()? {
        let entry = Entry::from_bytes(&record.bytes).map_err(|_| {
            HistoryError::Journal("a record in the journal cannot be decoded".into())
        })?;
        let proof = match entry {
            Entry::Decided(decided) => {
                let header = *tip.insert(decided.block.header);
                decided.finalization.map(|it| (header, Finality::Finalized(Vec::new(), it)))
            }
            Entry::Snapshot(it) => {
                Some((it.header, Finality::Finalized(it.descendants.into_vec(), it.finalization)))
            }
            // An epoch's last block may be final only through its end.
            Entry::Ended(ended) => {
                let last = ended.end.as_end().map(|closing| closing.last.hash);
                let header = tip.filter(|tip| Some(tip.hash()) == last);
                header.map(|header| (header, Finality::Ended(Box::new(ended.end))))
            }
            Entry::Base { .. }
            | Entry::BaseInEpoch { .. }
            | Entry::Block(_)
            | Entry::Certificate(_)
            | Entry::Vote(_)
            | Entry::Barred { .. }
            | Entry::Overridden
            | Entry::Part { .. }
            | Entry::Promises(_) => None,
        };
        let height = |proof: &Option<(Header, Finality)>| proof.as_ref().map(|it| it.0.height);
        if height(&proof) > height(&best) {
            best = proof;
        }
    }
    Ok(best)
}
