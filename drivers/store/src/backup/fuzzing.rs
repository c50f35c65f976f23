//! The fuzz target `backup`: sets of validly encrypted backups with arbitrary content.

use std::io::{self, Read, Write};
use std::sync::{LazyLock, Mutex, MutexGuard};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Genesis, Operation, ValidatorCard};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::event::{Action, Command, Event, Label, Record};
use bitcraps_protocol::fuzzing::{self, Choices, Decisions, assert_printable};
use bitcraps_protocol::identity::{Address, Keypair, ProofOfWork};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::node::{Node, Setup};
use bitcraps_protocol::time::{BlockTime, Time};
use bitcraps_protocol::wire::{Hash, Text};

use super::file::{GENESIS, RECORD, Writer};
use super::{
    Backup, BackupError, EXTENSION, Found, Header, Records, Target, Unfinished, chain, gaps, list,
};
use crate::journal::Origin;

const MAX_BACKUPS: u64 = 4;
const MAX_STEPS: u64 = 8;
const STEP_KINDS: u64 = 8;
/// Heights and times are small, so that backups often form chains.
const HEIGHTS: u64 = 12;
const TIMES: u64 = 4;

static KEYPAIR: LazyLock<Keypair> = LazyLock::new(|| Keypair::from_seed([3; 32]));
/// The records of a single validator's full backup: 10 blocks, and a snapshot at height 8.
static GENUINE: LazyLock<Vec<Record>> = LazyLock::new(genuine_records);

/// The fuzz target `backup`.
pub const TARGET: fuzzing::Target = fuzzing::Target { name: "backup", body: backup, seeds };

/// Fuzzes the listing and reading of backups.
///
/// The input selects up to four backups: their names, headers, frames, and genuine, modified or
/// arbitrary items. They are encrypted with the right key and may then be corrupted.
///
/// Every file is listed or reported, and a chain has no file twice. Reading one without gaps matches a
/// reference model: it fails if a file is damaged or malformed, and otherwise yields the genesis and
/// records that were written. Reading one with gaps yields no block before a snapshot.
pub fn backup(bytes: &[u8]) {
    let mut choices = Choices::new(bytes);
    // Also for the empty input, which the fuzzer runs first to fill caches.
    LazyLock::force(&GENUINE);
    let store = Memory::default();
    let count = 1 + choices.below(MAX_BACKUPS);
    let written: SortedMap<String, Written> =
        (0..count).map(|index| write(&store, index as u8, &mut choices)).collect();
    let listing = list(&store).expect("memory does not fail");
    assert_eq!(listing.backups.len() + listing.unreadable.len(), written.len());
    for last in &listing.backups {
        let chain = chain(&listing.backups, last);
        assert_eq!(chain.last(), Some(last));
        assert!(chain.windows(2).all(|pair| pair[0].newest <= pair[1].after), "{chain:?}");
        assert_eq!(chain.iter().map(|it| &it.name).collect::<SortedSet<_>>().len(), chain.len());
        if gaps(&chain).is_empty() {
            check_reading(&store, &chain, &written);
            continue;
        }
        let mut records = Records::open(&store, &chain, &KEYPAIR);
        let first = records.next().map(|record| record.label);
        let is_checkpoint = |label| matches!(label, Label::Base { follows: false, .. });
        assert!(chain[0].after == Height(0) || first.is_none_or(is_checkpoint), "{chain:?}");
        records.finish().err().iter().for_each(|error| assert_printable(&error.to_string()));
    }
}

#[derive(Default)]
struct Written {
    items: Vec<(u8, Vec<u8>)>,
    /// Whether a frame ends within an item, or the file was changed afterwards.
    is_damaged: bool,
}

fn write(store: &Memory, index: u8, choices: &mut Choices<'_>) -> (String, Written) {
    let origin = Origin { network: Hash([1; 32]), peer: KEYPAIR.peer() };
    let created = choices.below(TIMES);
    let (after, newest) = (choices.below(HEIGHTS), choices.below(HEIGHTS));
    let header = Header { version: 1, origin, created, after: Height(after), salt: [index; 16] };
    let file = store.begin(&header).expect("memory does not fail");
    let mut writer = Writer::begin(file, header, &KEYPAIR).expect("memory does not fail");
    let mut written = Written::default();
    for _ in 0..choices.below(MAX_STEPS) {
        let items = match choices.below(STEP_KINDS) {
            0 => vec![(GENESIS, b"genesis".to_vec())],
            1 | 2 => {
                let records = GENUINE.iter().skip(choices.index(64)).take(choices.index(64));
                records.map(|record| (RECORD, record.bytes.to_vec())).collect()
            }
            3 | 4 => {
                let mut bytes = GENUINE[choices.index(GENUINE.len())].bytes.to_vec();
                change(&mut bytes, choices);
                vec![(RECORD, bytes)]
            }
            5 => vec![(choices.below(3) as u8, choices.bytes(255))],
            _ => {
                let cut_item = &[RECORD, 9, 0, 0, 0, 1][..choices.index(7)];
                written.is_damaged |= !cut_item.is_empty();
                writer.end_frame_with(cut_item).expect("memory does not fail");
                continue;
            }
        };
        for (kind, bytes) in items {
            writer.item(kind, &bytes).expect("memory does not fail");
            written.items.push((kind, bytes));
        }
    }
    let name = format!("{created}-{index}-{after}-{newest}{EXTENSION}");
    writer.end().and_then(|_| writer.commit(&name)).expect("memory does not fail");
    if choices.rarely(4) {
        let mut files = store.files();
        let file = files.get_mut(&name).expect("it was just written");
        change(file, choices);
        written.is_damaged = true;
    }
    (name, written)
}

/// Truncates `bytes`, inserts a byte or changes one. The result always differs.
fn change(bytes: &mut Vec<u8>, choices: &mut Choices<'_>) {
    let at = choices.index(1 << 16) % (bytes.len() + 1);
    match choices.below(4) {
        kind if kind == 0 || at == bytes.len() => bytes.insert(at, choices.byte()),
        1 => bytes.truncate(at),
        _ => bytes[at] ^= choices.byte().max(1),
    }
}

fn check_reading(store: &Memory, chain: &[Backup], written: &SortedMap<String, Written>) {
    let mut records = Records::open(store, chain, &KEYPAIR);
    let read = records.genesis().and_then(|genesis| {
        let entries = records
            .by_ref()
            .filter(|record| matches!(record.label, Label::Plain | Label::Block(_)));
        let entries = entries.collect();
        Ok((genesis, entries, records.finish()?))
    });
    let read = read.inspect_err(|error| assert_printable(&error.to_string()));
    assert_eq!(read.ok(), expected(chain, written), "{chain:?}");
}

/// The reference model: the genesis, records and height of a chain, or `None` if it must be
/// rejected. Omits the records that begin and complete a snapshot, which depend on their neighbours.
fn expected(
    chain: &[Backup],
    written: &SortedMap<String, Written>,
) -> Option<(Vec<u8>, Vec<Record>, Height)> {
    let (mut genesis, mut records, mut newest) = (None, Vec::new(), Height(0));
    for backup in chain {
        let file = Some(&written[&backup.name]).filter(|file| !file.is_damaged)?;
        for (kind, bytes) in &file.items {
            match *kind {
                GENESIS if *genesis.get_or_insert(bytes) == bytes => {}
                RECORD if genesis.is_some() => {
                    let record = Entry::from_bytes(bytes).ok()?.without_votes().to_record();
                    match record.label {
                        Label::Whole(_) | Label::Base { .. } => continue,
                        Label::Block(height) => newest = newest.max(height),
                        Label::Plain => {}
                    }
                    records.push(record);
                }
                _ => return None,
            }
        }
        if newest != backup.newest {
            return None;
        }
    }
    Some((genesis?.clone(), records, newest))
}

fn genuine_records() -> Vec<Record> {
    let address = Address { peer: KEYPAIR.peer(), proof: ProofOfWork(0) };
    let cards = vec![ValidatorCard::new(&KEYPAIR, address.proof)];
    let name = Text::new("alone").expect("a short name");
    let genesis = Genesis::new(name, cards, vec![(address, Chips(100))], BlockTime(1_000), 0);
    let genesis = genesis.expect("one validator is a network");
    let mut setup = Setup::new(genesis, KEYPAIR.clone(), address.proof, [1; 32]);
    setup.config.snapshots.interval = 8;
    let mut now = Time::ZERO;
    let mut records = Vec::new();
    let mut node = Node::new(setup, now, []).expect("there is no journal");
    // The corpus selects among the records of these rules.
    node.begin_with_rules(bitcraps_protocol::chain::rules::FIRST);
    while node.status().height < Height(10) {
        let transfer = Operation::Transfer { to: address, amount: Chips(1) };
        node.submit(now, Command::Operate(transfer)).expect("it has chips");
        while let Some(action) = node.poll() {
            if let Action::Persist { position, record } = action {
                records.push(record);
                node.handle(now, Event::Persisted { position });
            }
        }
        now = node.deadline().expect("a validator has timers");
        node.handle(now, Event::Tick);
    }
    records
        .retain(|record| Entry::from_bytes(&record.bytes).is_ok_and(|entry| entry.proves_itself()));
    records
}

#[derive(Debug, Default)]
struct Memory(Mutex<SortedMap<String, Vec<u8>>>);

struct MemoryFile<'a>(&'a Memory, Vec<u8>);

impl Memory {
    fn files(&self) -> MutexGuard<'_, SortedMap<String, Vec<u8>>> {
        self.0.lock().expect("only one thread uses it")
    }
}

impl Target for Memory {
    fn place(&self) -> String {
        "memory".into()
    }

    fn list(&self) -> Result<Vec<Result<Found, BackupError>>, BackupError> {
        let found = |(name, file): (&String, &Vec<u8>)| {
            let (header, bytes) = (file.first_chunk().copied(), file.len() as u64);
            Ok(Found { name: name.clone(), header, bytes })
        };
        Ok(self.files().iter().map(found).collect())
    }

    fn begin(&self, _: &Header) -> Result<Box<dyn Unfinished + '_>, BackupError> {
        Ok(Box::new(MemoryFile(self, Vec::new())))
    }

    fn open(&self, name: &str) -> Result<Box<dyn Read + '_>, BackupError> {
        Ok(Box::new(io::Cursor::new(self.files()[name].clone())))
    }

    fn remove(&self, name: &str) -> Result<(), BackupError> {
        self.files().remove(name);
        Ok(())
    }

    fn leftovers(&self, _: u64) -> Result<Vec<String>, BackupError> {
        Ok(Vec::new())
    }

    fn remove_leftover(&self, _: &str) -> Result<(), BackupError> {
        Ok(())
    }
}

impl Write for MemoryFile<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.1.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Unfinished for MemoryFile<'_> {
    fn place(&self) -> String {
        self.0.place()
    }

    fn finish(self: Box<Self>, name: &str) -> io::Result<()> {
        self.0.files().insert(name.into(), self.1);
        Ok(())
    }
}

/// A full backup, and a full one followed by an incremental one. Each has two frames.
fn seeds() -> Vec<Vec<u8>> {
    let end_of = |height| {
        let block = GENUINE.iter().position(|it| it.label == Label::Block(Height(height)));
        block.map_or(0, |index| index as u64 + 1)
    };
    let seed = |spans: &[(u64, u64)]| {
        let mut decisions = Decisions::default();
        decisions.put(spans.len() as u64 - 1, MAX_BACKUPS);
        for (created, &(after, newest)) in (0..).zip(spans) {
            decisions.put(created, TIMES).put(after, HEIGHTS).put(newest, HEIGHTS);
            decisions.put(3, MAX_STEPS).put(0, STEP_KINDS).put(6, STEP_KINDS).put(0, 7);
            decisions.put(1, STEP_KINDS).put(end_of(after), 64);
            decisions.put(end_of(newest) - end_of(after), 64).put(0, 4);
        }
        decisions.into_bytes()
    };
    vec![seed(&[(0, 10)]), seed(&[(0, 4), (4, 10)])]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seeds_are_chains_that_can_be_restored() {
        for seed in seeds() {
            let (store, mut choices) = (Memory::default(), Choices::new(&seed));
            for index in 0..=choices.below(MAX_BACKUPS) {
                write(&store, index as u8, &mut choices);
            }
            let chain = list(&store).unwrap().backups;
            assert_eq!(Records::open(&store, &chain, &KEYPAIR).finish().unwrap(), Height(10));
        }
    }

    #[test]
    fn backups_of_the_corpus_are_read_as_written_or_refused() {
        assert!(TARGET.replay() > 0);
    }
}
