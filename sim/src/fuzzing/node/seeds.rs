//! The seed inputs of `node`.

use bitcraps_protocol::chain::rules;
use bitcraps_protocol::fuzzing::Decisions;

use super::steps::KINDS;
use super::{BEFORE_UPGRADE, FROZEN, NIGHT, NO_DICE_KEY, SITUATIONS, STRANDED};
use crate::fuzzing::later_steps::{APPROVE, LATER_KINDS, RUN};
use crate::fuzzing::{random_inputs, with_rules};

/// Inputs for all rules.
pub(in crate::fuzzing) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = seeds_for_first_rules();
    for (version, situation) in [
        (rules::NEWEST, NIGHT),
        (rules::NEWEST, NO_DICE_KEY),
        (rules::NEWEST, BEFORE_UPGRADE),
        (rules::NEWEST, STRANDED),
        (rules::NEWEST, FROZEN),
        (rules::HOSTED, STRANDED),
        (rules::RECONFIGURATION, NIGHT),
    ] {
        seeds.push(with_rules(empty_change_in(situation), version));
    }
    for (mut input, shape) in random_inputs("node", 128).into_iter().zip([0, 1, 2, 0]) {
        input[..2].copy_from_slice(&[shape, NIGHT as u8]);
        seeds.push(with_rules(input, rules::NEWEST));
    }
    seeds
}

/// Returns an input in which four validators approve an empty change, and carry on.
fn empty_change_in(situation: u64) -> Vec<u8> {
    let mut decisions = Decisions::default();
    decisions.put(0, 3).put(situation, SITUATIONS);
    for kind in [RUN, RUN, APPROVE, RUN, RUN, RUN, RUN] {
        decisions.put(KINDS + kind, KINDS + LATER_KINDS).put(0, 4);
        match kind {
            APPROVE => decisions.zeros(4),
            _ => decisions.put(3, 4),
        };
    }
    decisions.into_bytes()
}

/// Inputs for networks in which all goes well, players play, chat and change keys, or a peer
/// misbehaves.
fn seeds_for_first_rules() -> Vec<Vec<u8>> {
    const FOUR: u64 = 0;
    const PRIVATE: u64 = 1;
    const ALONE: u64 = 2;
    let mut seeds = Vec::new();
    for (network, disturbed) in [
        (FOUR, None),
        (ALONE, None),
        (FOUR, Some(9)),
        (FOUR, Some(11)),
        (ALONE, Some(15)),
        (FOUR, Some(16)),
        (FOUR, Some(18)),
        (PRIVATE, None),
        (PRIVATE, Some(11)),
        (PRIVATE, Some(15)),
        (PRIVATE, Some(16)),
        (PRIVATE, Some(17)),
        (PRIVATE, Some(18)),
    ] {
        let others = if network == ALONE { 1 } else { 4 };
        let mut decisions = Decisions::default();
        let aggregates = disturbed.is_some_and(|kind| kind > 15);
        decisions.put(network, 3).put(u64::from(aggregates), 2);
        for step in 0..24_u64 {
            let kind = [0, 0, 3, 12, 0, 5][step as usize % 6];
            let kind = disturbed.filter(|_| step % 5 == 2).unwrap_or(kind);
            decisions.put(kind, KINDS);
            if others > 1 {
                decisions.put(step % others, others);
            }
            match kind {
                0 => decisions.put(3, 4),
                3 => decisions.put(step % 5, 7),
                12 if step == 3 && !aggregates => decisions.put(0, 2).put(0, 8).put(5_000, 1 << 14),
                12 => decisions.put(0, 2).put(2, 8).put(step % 4, 4).put(5, 256),
                5 => decisions.put(1, 4),
                15 => &mut decisions,
                16 => {
                    let (who, to) = [(1, 0), (0, 2), (0, 5), (3, 5), (2, 5)][step as usize / 5];
                    decisions.put(who, others + 1).put(to, others + 2);
                    match step {
                        // Repeated by another peer with one bit changed.
                        17 => {
                            decisions.put(3, 4).put(0, 3).put(100, 1 << 16).put(2, 5).put(0, 8);
                            decisions.put(0, 3).put(1, 256)
                        }
                        _ => decisions.put(0, 4),
                    }
                }
                17 => decisions.put(step % 4, others + 1).zeros(if step == 2 { 10 } else { 1 }),
                18 => decisions.put(step % 8, 8).put(1, 2),
                _ => decisions.put(4, 8).put(2, 4).put(step % 8, 8),
            };
        }
        seeds.push(decisions.into_bytes());
    }
    seeds
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fuzzing::node::{Net, VICTIM, run};

    /// Runs the steps of a seed, and returns the network.
    fn after_empty_change(situation: u64) -> Net {
        run(&with_rules(empty_change_in(situation), rules::NEWEST))
    }

    #[test]
    fn a_seed_carries_a_game_night_into_the_next_epoch() {
        let net = after_empty_change(NIGHT);
        assert_eq!((net.state().meta().epoch.0, net.state().games().count()), (2, 1));
    }

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn a_seed_redraws_a_frozen_roll() {
        let net = after_empty_change(FROZEN);
        assert_eq!((net.node(VICTIM).validators().0.len(), net.round().0), (3, 2));
    }
}
