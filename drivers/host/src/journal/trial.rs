//! Checks a journal by starting a node from it, so that `store check`, `store repair` and `doctor`
//! agree with a real start. Checksums alone do not show that the core accepts the records.
//!
//! The trial node has a throwaway key, since the identity may be sealed. It decodes the owner's votes
//! but does not replay them, and it writes and sends nothing.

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

/// Like [`check`] for the journal of `data_dir`, and also reports records that a start would refuse.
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
        let mut recovery = Recovery::open(&directory, origin)?;
        let mut unreadable = None;
        let records =
            (recovery.begins().0..).zip(recovery.by_ref()).filter(|(position, record)| {
                let entry = Entry::from_bytes(&record.bytes).inspect_err(|malformed| {
                    unreadable
                        .get_or_insert(CannotStart(format!("record {position} is {malformed}")));
                });
                entry.is_ok_and(|entry| entry.proves_itself())
            });
        let started = start(&genesis, records.map(|(_, record)| record));
        let started = unreadable.map_or(started, Err);
        if let Some(failure) = recovery.into_failure() {
            return Err(failure);
        }
        let Err(reason) = started else { return Ok(findings) };
        let source = io::Error::new(io::ErrorKind::InvalidData, reason);
        findings.damage = Some(JournalError::io(&directory, "start from")(source));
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

/// Like [`repair`](super::repair), for everything that [`check_start`] finds.
pub fn repair_start(data_dir: &DataDir, dry_run: bool) -> Result<Option<Repaired>, JournalError> {
    rebuild(&super::directory(data_dir.directory()), check_start(data_dir, |_| {})?, dry_run)
}

/// Finds how many of the first `count` records a repair can use. Blocks are executed some time after
/// they are read, so a refusal does not locate the bad record; bisection does.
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

/// Drops the closing record of each snapshot whose parts do not match its block, so that a start falls
/// back to the snapshot before. Earlier releases left oversized parts out of backups and repairs.
#[derive(Debug, Default)]
pub(crate) struct SnapshotFilter {
    block: BlockHash,
    parts: Vec<Part>,
}

impl SnapshotFilter {
    /// Whether to keep `entry`. Must be called for every part and snapshot entry, in order.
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

#[cfg(test)]
mod tests {
    use bitcraps_protocol::chain::{Operation, ValidatorCard};
    use bitcraps_protocol::craps::Chips;
    use bitcraps_protocol::event::{Action, Command, Event};
    use bitcraps_protocol::time::BlockTime;
    use bitcraps_protocol::wire::Text;
    use bytes::Bytes;

    use super::*;
    use crate::journal::{Origin, begin_after_loss, directory};
    use crate::{Host, Identity, Options};

    /// The journal of a lone validator with at least 10 blocks and a snapshot at height 8.
    fn records(genesis: &Genesis, identity: &Identity) -> Vec<Record> {
        let mut setup =
            Setup::new(genesis.clone(), identity.keypair.clone(), identity.proof, [1; 32]);
        setup.config.snapshots.interval = 8;
        let (mut now, mut records) = (Time::ZERO, Vec::new());
        let mut node = Node::new(setup, now, []).unwrap();
        while node.status().height.0 < 10 {
            let transfer = Operation::Transfer { to: identity.address(), amount: Chips(1) };
            node.submit(now, Command::Operate(transfer)).unwrap();
            while let Some(action) = node.poll() {
                if let Action::Persist { position, record } = action {
                    records.push(record);
                    node.handle(now, Event::Persisted { position });
                }
            }
            now = node.deadline().unwrap();
            node.handle(now, Event::Tick);
        }
        records
    }

    #[test]
    fn check_and_repair_agree_with_a_start() {
        let identity = Identity::generate(0).unwrap();
        let cards = vec![ValidatorCard::new(&identity.keypair, identity.proof)];
        let (name, chips) = (Text::new("alone").unwrap(), vec![(identity.address(), Chips(100))]);
        let genesis = Genesis::new(name, cards, chips, BlockTime(1_700_000_000_000), 0).unwrap();
        let intact = records(&genesis, &identity);
        let blocks = intact.iter().filter(|it| matches!(it.label, Label::Block(_))).count() as u64;
        let mut without_parts = intact.clone();
        without_parts.retain(|it| !matches!(Entry::from_bytes(&it.bytes), Ok(Entry::Part { .. })));
        let mut unreadable = intact.clone();
        let last = unreadable.iter_mut().rfind(|it| matches!(it.label, Label::Block(_)));
        last.unwrap().bytes = Bytes::from_static(&[3]);

        for (records, is_sound, height) in [
            (intact, true, blocks),
            (without_parts, false, blocks),
            (unreadable, false, blocks - 1),
        ] {
            let home = tempfile::tempdir().unwrap();
            let data_dir = DataDir::new(home.path());
            data_dir.adopt(&genesis).unwrap();
            let origin = Origin { network: genesis.network(), peer: identity.keypair.peer() };
            let mut journal = begin_after_loss(&directory(home.path()), origin).unwrap();
            for record in &records {
                journal.append(journal.next(), record).unwrap();
            }
            journal.sync().unwrap();
            drop(journal);
            let start =
                || Host::start(Options::new(home.path(), genesis.clone(), identity.clone()));
            let findings = check_start(&data_dir, |_| {}).unwrap();
            assert_eq!((findings.damage.is_none(), findings.blocks), (is_sound, height));
            assert_eq!(start().is_ok(), is_sound);
            assert_eq!(repair_start(&data_dir, false).unwrap().is_none(), is_sound);
            assert!(start().unwrap().handle().status().height.0 >= height);
        }
    }
}
