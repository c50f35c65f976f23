//! The fuzz target `keygen`: key generation with absent members, cheating dealers and modified
//! records.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::beacon::generation::ceremony::{Ceremony, Cheat, NETWORK, index};
use crate::beacon::generation::{RECORD_BYTES, SignedRecord};
use crate::choices::{Choices, Decisions};
use crate::wire::{decode, encode};

/// More steps make inputs slower and find nothing that fewer do not.
const STEPS: usize = 40;
/// The number of blocks within which there must be a key once all honest validators are online.
const TIMEOUT_BLOCKS: usize = 200;

/// Fuzzes key generation. The input chooses the number of members, up to f cheating dealers and
/// their victims, which members are online in each block, and how records are modified in transit.
///
/// A modified record is rejected unless it equals the original. Once all members are online, the
/// honest ones agree on a key for which every choice of shares gives the same coin. Only cheating
/// dealers are excluded.
pub fn keygen(bytes: &[u8]) {
    let mut choices = Choices::new(bytes);
    let n = choices.pick(&[4, 1, 2, 3, 5, 7]);
    let mut ceremony = Ceremony::new(n);
    for _ in 0..choices.below((n as u64 - 1) / 3 + 1) {
        let (dealer, victim) = (choices.index(n), choices.index(n));
        let cheat = if choices.rarely(2) { Cheat::Garbage } else { Cheat::WrongShare };
        if dealer != victim {
            ceremony.cheats.insert(index(dealer), (index(victim), cheat));
        }
    }
    for _ in 0..STEPS {
        if choices.is_over() {
            break;
        }
        match choices.below(6) {
            0..=2 => {
                let asleep = choices.below(1 << n);
                ceremony.asleep =
                    (0..n).filter(|member| asleep >> member & 1 == 1).map(index).collect();
                ceremony.work();
            }
            3 => _ = ceremony.block(),
            4 => (0..choices.below(40)).for_each(|_| _ = ceremony.block()),
            _ => interfere(&mut ceremony, &mut choices),
        }
    }
    ceremony.asleep.clear();
    for _ in 0..TIMEOUT_BLOCKS {
        let before = (ceremony.generation.clone(), ceremony.shares.len());
        ceremony.work();
        let is_quiet = ceremony.waiting.is_empty();
        ceremony.block();
        ceremony.work();
        let after = (ceremony.generation.clone(), ceremony.shares.len());
        if is_quiet && ceremony.generation.is_active() && before == after {
            break;
        }
    }
    check(&ceremony, n);
}

fn check(ceremony: &Ceremony, n: usize) {
    let generation = &ceremony.generation;
    assert!(generation.is_active(), "{:?}", generation.stage);
    assert_eq!(generation.attested.len(), n, "all share the key in the end");
    let cheaters: BTreeSet<_> = ceremony.cheats.keys().copied().collect();
    assert!(generation.excluded.is_subset(&cheaters));
    assert!(generation.counted.is_disjoint(&cheaters));
    ceremony.assert_one_coin(generation.version);
    let bytes = encode(generation);
    assert_eq!(decode(&bytes, bytes.len()).as_ref(), Ok(generation));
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

/// Inputs without faults, with a late member, with a cheating dealer, and with a modified record.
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
    seeds
}
