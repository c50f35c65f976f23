//! Checks a journal by starting a node from it, so that `store check`, `store repair` and `doctor`
//! agree with a real start. Checksums alone do not prove that the core accepts the records.
//!
//! The trial node has a throwaway key, since the identity may be sealed. It decodes the owner's
//! votes but does not replay them, and it writes and sends nothing.

use std::io;
use std::path::Path;

use bitcraps_protocol::block::BlockHash;
use bitcraps_protocol::chain::{Genesis, Part, State};
use bitcraps_protocol::event::{Label, Record};
use bitcraps_protocol::identity::{Keypair, ProofOfWork};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::node::{CannotStart, Node, Setup};
use bitcraps_protocol::time::Time;

use super::check::{begin, rebuild, salvage};
use super::{Findings, JournalError, Recovery, Repaired, check};
use crate::data_dir::DataDir;

/// Like [`check`] for the journal of `data_dir`, but also reports records that a start rejects.
///
/// The findings then describe the part of the journal that a repair keeps.
pub fn check_start(
    data_dir: &DataDir,
    visit: impl FnMut(&Record),
) -> Result<Findings, JournalError> {
    let directory = super::directory(data_dir.directory());
    let mut findings = check(&directory, visit)?;
    // A missing genesis is not the journal's fault.
    let (Some(origin), Ok(genesis)) = (findings.origin, data_dir.genesis()) else {
        return Ok(findings);
    };
    if origin.network != genesis.network() {
        return Err(JournalError::Foreign { path: directory, origin });
    }
    if findings.damage.is_none() {
        let Err(reason) = try_start(&genesis, Recovery::open(&directory, origin)?)? else {
            return Ok(findings);
        };
        findings.damage = Some(refusal(&directory, reason));
    }
    findings.records = usable_records(&directory, &genesis, findings.records)?;
    (findings.blocks, findings.newest_block) = (0, None);
    for (_, record) in (0..findings.records).zip(begin(&directory)?) {
        if let Label::Block(height) = record.label {
            findings.blocks += 1;
            findings.newest_block = findings.newest_block.max(Some(height));
        }
    }
    Ok(findings)
}

/// Starts a trial node from the records of `recovery`, and fails if it rejects them.
pub fn replay(genesis: &Genesis, recovery: Recovery) -> Result<(), JournalError> {
    let directory = recovery.directory.clone();
    try_start(genesis, recovery)?.map_err(|reason| refusal(&directory, reason))
}

/// Returns the trial node's verdict on the records, unless they cannot be read.
fn try_start(
    genesis: &Genesis,
    mut recovery: Recovery,
) -> Result<Result<(), CannotStart>, JournalError> {
    let mut unreadable = None;
    let records = (recovery.begins().0..).zip(recovery.by_ref()).filter(|(position, record)| {
        let entry = Entry::from_bytes(&record.bytes).inspect_err(|malformed| {
            unreadable.get_or_insert(CannotStart(format!("record {position} is {malformed}")));
        });
        entry.is_ok_and(|entry| entry.proves_itself())
    });
    let started = start(genesis, records.map(|(_, record)| record));
    recovery.into_failure().map_or(Ok(unreadable.map_or(started, Err)), Err)
}

fn refusal(directory: &Path, reason: CannotStart) -> JournalError {
    JournalError::io(directory, "start from")(io::Error::new(io::ErrorKind::InvalidData, reason))
}

/// Like [`repair`](super::repair), for everything that [`check_start`] finds.
pub fn repair_start(data_dir: &DataDir, dry_run: bool) -> Result<Option<Repaired>, JournalError> {
    rebuild(&super::directory(data_dir.directory()), check_start(data_dir, |_| {})?, dry_run)
}

/// Finds how many of the first `count` records a repair can use. Blocks are executed some time
/// after they are read, so a failure does not locate the bad record; bisection does.
fn usable_records(directory: &Path, genesis: &Genesis, count: u64) -> Result<u64, JournalError> {
    let (mut good, mut bad, mut next) = (0, count + 1, count);
    while good < next {
        match start(genesis, salvage(begin(directory)?, next)) {
            Ok(()) => good = next,
            Err(_) => bad = next,
        }
        next = good.midpoint(bad);
    }
    Ok(good)
}

fn start(genesis: &Genesis, records: impl Iterator<Item = Record>) -> Result<(), CannotStart> {
    let setup = Setup::new(genesis.clone(), Keypair::from_seed([0; 32]), ProofOfWork(0), [0; 32]);
    Node::new(setup, Time::ZERO, records).map(drop)
}

/// Drops the closing record of each snapshot whose parts do not match its block, so that a start
/// falls back to the previous one. Earlier releases left oversized parts out of backups and
/// repairs.
#[derive(Debug, Default)]
pub(crate) struct SnapshotFilter {
    block: BlockHash,
    parts: Vec<Part>,
}

impl SnapshotFilter {
    /// Returns whether to keep `entry`. Call it for every part and snapshot entry, in order.
    pub(crate) fn keeps(&mut self, entry: &Entry) -> bool {
        if let Entry::Part { block, part } = entry {
            if std::mem::replace(&mut self.block, *block) != *block {
                self.parts.clear();
            }
            self.parts.push(part.clone());
        }
        let Entry::Snapshot(certified) = entry else { return true };
        let state = State::of_parts(std::mem::take(&mut self.parts));
        state.is_some_and(|state| state.root() == certified.header.commitments.state)
    }
}
