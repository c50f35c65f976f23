//! The fuzz target `recovery`: a node that starts on a damaged or forged journal.

use std::sync::OnceLock;
use std::time::Duration;

use bitcraps_protocol::block::{ValidatorIndex, View};
use bitcraps_protocol::chain::{BlockError, rules};
use bitcraps_protocol::consensus::Statement;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::event::{Command, Event, Label, Record};
use bitcraps_protocol::fuzzing::{Choices, Decisions};
use bitcraps_protocol::identity::{Context, Epoch};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::time::{BlockTime, Time};
use bitcraps_protocol::wire::Hash;
use bytes::Bytes;

use super::driver::{Driver, Founded, SIGNATURES, START_MS, Shape};
use super::explanation::run_explained;
use super::hostile::open_table;
use super::node::Net;
use super::{rules_of, with_rules};
use crate::report::transcript;

/// Maximum number of changes to a journal.
const CHANGES: usize = 24;

/// The networks whose journals are changed. Rules 1 have only the first two.
const SHAPES: [Shape; 3] = [Shape::Alone, Shape::Four, Shape::FaultyDealer];

/// Returns the genuine journal of the first validator, for an index into [`SHAPES`].
fn genuine(which: usize, version: u32) -> &'static [Record] {
    const VERSIONS: usize = rules::NEWEST as usize;
    static JOURNALS: [[OnceLock<Vec<Record>>; SHAPES.len()]; VERSIONS] =
        [const { [const { OnceLock::new() }; SHAPES.len()] }; VERSIONS];
    let journal = &JOURNALS[(version - rules::FIRST) as usize][which];
    journal.get_or_init(|| written(SHAPES[which], version))
}

fn written(shape: Shape, version: u32) -> Vec<Record> {
    let mut net = Net::new(Founded::get(shape, version), START_MS);
    if version == rules::FIRST {
        net.ordinary(20);
        net.submit(Command::Operate(open_table(Chips(5_000))));
    } else if shape == Shape::FaultyDealer {
        net.strand_roll();
        net.redraw_roll();
    } else {
        net.await_dice_key();
        net.open_table_with_bet();
        net.start_night();
        net.roll();
        net.change_epoch();
    }
    net.ordinary(20);
    // A view that fails, and what follows.
    net.pass(Duration::from_secs(20));
    net.ordinary(20);
    net.victim().journal().to_vec()
}

/// Fuzzes the start of a node on its journal.
///
/// The input chooses how a genuine journal is changed: records are removed, repeated, swapped, cut
/// off, changed, taken from another node, or forged with a valid signature. The node must start or
/// return an error. If it starts, it must obey its interface contract, and be able to start again
/// on what it writes. Under later rules than 1, the journals have a game night, a new epoch, or a
/// frozen roll and its redraw.
///
/// There is one exception. A node does not verify the signatures of its own journalled votes and
/// certificates, which a driver protects with checksums. It may therefore put a forged one into the
/// end of an epoch, and refuse that end when it starts again.
pub fn recovery(bytes: &[u8]) {
    run_explained(check, bytes);
}

fn check(bytes: &[u8]) {
    let mut choices = Choices::new(bytes);
    let version = rules_of(bytes);
    let which = choices.index(if version == rules::FIRST { 2 } else { SHAPES.len() });
    transcript::situation(|| {
        format!("rules {version}, {}, the journal of node 0", SHAPES[which].name())
    });
    let founded = Founded::get(SHAPES[which], version);
    let foreign = genuine(usize::from(which == 0), version);
    let mut records = genuine(which, version).to_vec();
    for _ in 0..CHANGES {
        if choices.is_over() {
            break;
        }
        change(&mut records, founded, foreign, &mut choices);
    }
    transcript::step(|| format!("start on {} records", records.len()));
    let started = Driver::start(founded, 0, true, Time::ZERO, records.clone());
    let Ok(mut driver) = started else { return };
    let mut now = Time::ZERO;
    driver.give(now, Event::WallClock { unix_ms: START_MS + 60_000 });
    for millis in [0, 1, 10, 1_500, 40_000] {
        transcript::step(|| format!("{millis} ms pass"));
        now = now + Duration::from_millis(millis);
        driver.persist(now, usize::MAX);
        while !driver.loads.is_empty() {
            driver.load(now, true);
        }
        driver.give(now, Event::Tick);
    }
    driver.persist(now, usize::MAX);
    transcript::step(|| "restart".into());
    if let Err(error) = driver.restart(now) {
        let is_forged = records.iter().any(|record| !genuine(which, version).contains(record));
        let is_bad_end = error.0.ends_with(&BlockError::BadEnd.to_string());
        assert!(is_forged && is_bad_end, "its own journal is refused: {error}");
    }
}

fn change(
    records: &mut Vec<Record>,
    founded: &Founded,
    other: &[Record],
    choices: &mut Choices<'_>,
) {
    let at = choices.below(1 << 16) as usize % (records.len() + 1);
    let kind = choices.below(KINDS);
    if at == records.len() && kind < 6 {
        return;
    }
    match kind {
        0 => {
            transcript::step(|| format!("remove record {at}: {}", describe(&records[at])));
            records.remove(at);
        }
        1 => {
            transcript::step(|| format!("keep the first {at} records"));
            records.truncate(at);
        }
        2 => {
            let end = (at + 1 + choices.index(16)).min(records.len());
            transcript::step(|| format!("remove the records {at}..{end}"));
            records.drain(at..end);
        }
        3 => {
            let to = choices.below(1 << 16) as usize % records.len();
            transcript::step(|| {
                format!("swap record {to} with record {at}: {}", describe(&records[at]))
            });
            records.swap(at, to);
        }
        4 => {
            let mut bytes = records[at].bytes.to_vec();
            if !bytes.is_empty() {
                let node = choices.below(1 << 16) as usize % bytes.len();
                bytes[node] ^= 1 << choices.below(8);
                transcript::step(|| {
                    format!("flip a bit in byte {node} of record {at}: {}", describe(&records[at]))
                });
                records[at].bytes = Bytes::from(bytes);
            }
        }
        5 => {
            let record = records[at].clone();
            let to = choices.below(1 << 16) as usize % (records.len() + 1);
            transcript::step(|| format!("copy record {at} to {to}: {}", describe(&record)));
            records.insert(to, record);
        }
        6 => {
            let record = other[choices.below(1 << 16) as usize % other.len()].clone();
            transcript::step(|| format!("insert a foreign record at {at}: {}", describe(&record)));
            records.insert(at, record);
        }
        7 => {
            let entry = made_up(records, founded, choices);
            transcript::step(|| format!("insert a forged record at {at}: {entry:?}"));
            records.insert(at, entry.to_record());
        }
        _ => {
            let record = Record { label: Label::Plain, bytes: Bytes::from(choices.bytes(255)) };
            transcript::step(|| format!("insert raw bytes at {at}: {}", describe(&record)));
            records.insert(at, record);
        }
    }
}

fn describe(record: &Record) -> String {
    Entry::from_bytes(&record.bytes)
        .map_or_else(|_| format!("{:?}", record.bytes), |entry| format!("{entry:?}"))
}

const KINDS: u64 = 9;

/// Returns a vote or another entry that this node never wrote.
fn made_up(records: &[Record], founded: &Founded, choices: &mut Choices<'_>) -> Entry {
    let entries = records.iter().filter_map(|record| Entry::from_bytes(&record.bytes).ok());
    let blocks = entries.filter_map(|entry| match entry {
        Entry::Block(block) => Some(block.hash()),
        _ => None,
    });
    let blocks: Vec<Hash> = blocks.collect();
    let block = match choices.below(2) {
        0 if !blocks.is_empty() => choices.pick(&blocks),
        _ => Hash([choices.byte(); 32]),
    };
    let view = View(choices.below(32));
    let statement = match choices.below(5) {
        0 => Statement::Notarize { view, block, time: BlockTime(START_MS) },
        1 => Statement::Finalize { view, block },
        2 => Statement::Nullify { view, highest: View(choices.below(32)) },
        3 => return Entry::Barred { maximum: view },
        _ => return Entry::Overridden,
    };
    let epoch = Epoch(if founded.rules == rules::FIRST { 0 } else { choices.below(3) });
    let key = SIGNATURES.equip(&founded.identities[0].0);
    let context = Context { network: founded.genesis.network(), epoch };
    Entry::Vote(statement.sign(ValidatorIndex(0), &key, &context).into_inner())
}

/// Inputs for unchanged journals, for one change of each kind, and for journals that end early, so that
/// the node starts from each of their checkpoints.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for (which, version) in [(0, rules::FIRST), (1, rules::FIRST), (1, rules::NEWEST)] {
        seeds.push(with_rules(vec![which as u8], version));
        for kind in 0..KINDS {
            let mut decisions = Decisions::default();
            decisions.put(which, 2).put(5 + 3 * kind, 1 << 16).put(kind, KINDS).put(7, 1 << 16);
            seeds.push(with_rules(decisions.into_bytes(), version));
        }
    }
    for which in 0..SHAPES.len() {
        let records = genuine(which, rules::NEWEST);
        let checkpoints = (0..).zip(records).filter(|(_, record)| {
            matches!(Entry::from_bytes(&record.bytes), Ok(Entry::BaseInEpoch { .. }))
        });
        for end in checkpoints.map(|(position, _)| position).chain([records.len() as u64]) {
            let mut decisions = Decisions::default();
            decisions.put(which as u64, 3).put(end, 1 << 16).put(1, KINDS);
            seeds.push(with_rules(decisions.into_bytes(), rules::NEWEST));
        }
    }
    seeds
}
