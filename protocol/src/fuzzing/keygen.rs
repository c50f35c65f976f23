//! The fuzz target `keygen`: key generation with absent members, cheating dealers and modified
//! records.

mod model;

use alloc::vec::Vec;

use self::model::Model;
use crate::beacon::generation::ceremony::{Ceremony, Cheat, NETWORK, index};
use crate::beacon::generation::{RECORD_BYTES, SignedRecord, Statement, VerifiedRecord};
use crate::choices::{Choices, Decisions};
use crate::collections::SortedSet;
use crate::time::BlockTime;
use crate::wire::{decode, encode};

/// More steps make inputs slower and find nothing that fewer do not.
const STEPS: usize = 40;
/// The number of blocks within which there must be a key once all honest validators are online.
const TIMEOUT_BLOCKS: usize = 200;
/// The prefix of the inputs whose steps have the timer of rules 5.
const TIMED: &[u8] = b"timed:";
/// Advances of block time, in milliseconds. Some end just before or at the timer's expiry.
const PAUSES_MS: [u64; 5] = [5_000, 4_999, 4_998, 1_000, 60_000];

/// A ceremony whose every block is compared with the model.
struct Chain {
    ceremony: Ceremony,
    model: Model,
    /// The time of the last block, if the rules have the timer.
    time: Option<BlockTime>,
    /// The records that earlier blocks have accepted or rejected.
    past: Vec<VerifiedRecord>,
}

/// Fuzzes key generation. The input chooses the number of members, up to f cheating dealers and
/// their victims, which members are online in each block, and how records are modified in transit.
/// After the prefix `timed:`, it also chooses the blocks' times, and replays old records.
///
/// A modified record is rejected unless it equals the original. After every block, the state is the
/// one that `docs/dice.md` specifies. Once all members are online, the honest ones agree on a key
/// for which every choice of shares gives the same coin. Only cheating dealers are excluded.
pub fn keygen(bytes: &[u8]) {
    let timed = bytes.strip_prefix(TIMED);
    let mut choices = Choices::new(timed.unwrap_or(bytes));
    let n = choices.pick(&[4, 1, 2, 3, 5, 7]);
    let mut ceremony = Ceremony::new(n);
    for _ in 0..choices.below((n as u64 - 1) / 3 + 1) {
        let (dealer, victim) = (choices.index(n), choices.index(n));
        let cheat = if choices.rarely(2) { Cheat::Garbage } else { Cheat::WrongShare };
        if dealer != victim {
            ceremony.cheats.insert(index(dealer), (index(victim), cheat));
        }
    }
    let victims = ceremony.cheats.iter().map(|(dealer, (victim, _))| (*dealer, *victim));
    let model = Model::new(n, victims.collect());
    let time = timed.is_some().then_some(BlockTime(1_000_000));
    let mut chain = Chain { ceremony, model, time, past: Vec::new() };
    for _ in 0..STEPS {
        if choices.is_over() {
            break;
        }
        chain.step(&mut choices, n);
    }
    chain.settle();
    check(&chain.ceremony, n);
}

impl Chain {
    fn step(&mut self, choices: &mut Choices<'_>, n: usize) {
        match choices.below(if self.time.is_some() { 9 } else { 6 }) {
            0..=2 => {
                let asleep = choices.below(1 << n);
                self.ceremony.asleep =
                    (0..n).filter(|member| asleep >> member & 1 == 1).map(index).collect();
                self.work();
            }
            3 => self.block(1),
            4 => (0..choices.below(40)).for_each(|_| self.block(1)),
            5 => interfere(&mut self.ceremony, choices),
            6 if !self.past.is_empty() => self.ceremony.waiting.push(choices.pick(&self.past)),
            _ => self.block(choices.pick(&PAUSES_MS)),
        }
    }

    /// Runs the members that are online. Each then has its share, unless a dealer has cheated it.
    fn work(&mut self) {
        self.ceremony.work();
        let Ceremony { generation, participants, asleep, shares, .. } = &self.ceremony;
        for member in (0..participants.len()).map(index).filter(|member| !asleep.contains(member)) {
            assert_eq!(
                shares.contains_key(&(generation.version, member)),
                self.model.has_share(member),
                "whether member {member} has a share at height {}",
                self.ceremony.height
            );
        }
    }

    /// Makes a block of the waiting records, `pause_ms` after the previous one.
    fn block(&mut self, pause_ms: u64) {
        let before = self.ceremony.generation.clone();
        let height = self.ceremony.height.next();
        self.time = self.time.map(|time| time.plus_millis(pause_ms));
        // The ceremony would apply the records too, but the timer comes between them and its step.
        let mut has_record = false;
        for record in core::mem::take(&mut self.ceremony.waiting) {
            has_record |= self.include(&record);
            self.past.push(record);
        }
        if let Some(time) = self.time {
            self.ceremony.generation.update_timer(height, time, has_record);
        }
        self.ceremony.block();
        self.model.end_block(height, self.time, has_record);
        let generation = &self.ceremony.generation;
        self.model.assert_matches(generation, height);
        if *generation != before {
            let bytes = encode(generation);
            assert_eq!(decode(&bytes, bytes.len()).as_ref(), Ok(generation));
        }
    }

    /// Applies a record, and returns whether it was accepted.
    fn include(&mut self, verified: &VerifiedRecord) -> bool {
        let Ceremony { generation, deals, .. } = &mut self.ceremony;
        let record = verified.record();
        let result =
            generation.apply(NETWORK, verified, &|version, dealer| deals.get(&(version, dealer)));
        assert_eq!(
            result.is_ok(),
            self.model.include(record),
            "the {:?} of member {} for run {} gives {result:?}",
            record.statement.kind(),
            record.author,
            record.version
        );
        if let (Ok(()), Statement::Deal(deal)) = (result, &record.statement) {
            deals.insert((record.version, record.author), (**deal).clone());
        }
        result.is_ok()
    }

    /// Brings all members online, and makes blocks until nothing changes.
    fn settle(&mut self) {
        let progress = |ceremony: &Ceremony| (ceremony.generation.clone(), ceremony.shares.len());
        self.ceremony.asleep.clear();
        for _ in 0..TIMEOUT_BLOCKS {
            let before = progress(&self.ceremony);
            self.work();
            let is_quiet = self.ceremony.waiting.is_empty();
            self.block(1);
            self.work();
            let is_active = self.ceremony.generation.is_active();
            if is_quiet && is_active && before == progress(&self.ceremony) {
                break;
            }
        }
    }
}

fn check(ceremony: &Ceremony, n: usize) {
    let generation = &ceremony.generation;
    assert!(generation.is_active(), "{:?}", generation.stage);
    assert_eq!(generation.attested.len(), n, "all share the key in the end");
    let cheaters: SortedSet<_> = ceremony.cheats.keys().copied().collect();
    assert!(generation.excluded.is_subset(&cheaters));
    assert!(generation.counted.is_disjoint(&cheaters));
    ceremony.assert_one_coin(generation.version);
}

/// Modifies, repeats or withholds a record.
fn interfere(ceremony: &mut Ceremony, choices: &mut Choices<'_>) {
    if ceremony.waiting.is_empty() {
        return;
    }
    let which = choices.index(ceremony.waiting.len());
    match choices.below(4) {
        0 => {
            let repeated = ceremony.waiting[which].clone();
            ceremony.waiting.push(repeated);
        }
        1 => _ = ceremony.waiting.remove(which),
        _ => {
            let genuine = ceremony.waiting[which].signed().clone();
            let mut bytes = encode(&genuine);
            for _ in 0..=choices.below(3) {
                let at = choices.below(1 << 16) as usize % bytes.len();
                bytes[at] ^= choices.byte();
            }
            let Ok(changed) = decode::<SignedRecord>(&bytes, RECORD_BYTES) else { return };
            let verified = changed.clone().verify(NETWORK, &ceremony.generation);
            assert!(verified.is_err() || changed == genuine, "{changed:?} is accepted");
        }
    }
}

/// Inputs without faults, with a late member, with a cheating dealer, with a modified record, and
/// with a timer.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for (size, asleep, cheats) in [(0, 0, 0), (0, 1, 0), (0, 0, 1), (5, 3, 1), (1, 0, 0)] {
        let n = [4, 1, 2, 3, 5, 7][size as usize];
        let mut decisions = Decisions::default();
        decisions.put(size, 6);
        if n > 3 {
            decisions.put(cheats, (n - 1) / 3 + 1);
        }
        for _ in 0..cheats {
            decisions.put(2, n).put(0, n).put(1, 2);
        }
        for _ in 0..3 {
            decisions.put(0, 6).put(asleep, 1 << n);
            decisions.put(5, 6).put(0, n).put(3, 4).put(0, 3).put(77, 1 << 16).put(8, 256);
            decisions.put(4, 6).put(39, 40).put(3, 6);
        }
        seeds.push(decisions.into_bytes());
    }
    seeds.extend([0, 1].map(timed_seed));
    seeds
}

/// Member 0 of four misses both timers, and then attests. It may be the victim of a dealer.
fn timed_seed(cheats: u64) -> Vec<u8> {
    let mut decisions = Decisions::default();
    decisions.put(0, 6).put(cheats, 2);
    for _ in 0..cheats {
        decisions.put(2, 4).put(0, 4).put(1, 2);
    }
    for _ in 0..2 {
        // The records, the timer's start, a replayed record, and blocks just before and at the expiry.
        decisions.put(0, 9).put(1, 16).put(3, 9).put(3, 9);
        decisions.put(6, 9).put(0, 3).put(7, 9).put(1, 5).put(3, 9);
    }
    [TIMED, &decisions.into_bytes()].concat()
}
