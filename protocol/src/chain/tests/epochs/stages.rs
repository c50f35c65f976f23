//! The deadlines of key generation under rules 5, while one member is silent.

use super::*;
use crate::beacon::generation::Stage;

const SILENT: [usize; 1] = [3];
const DAY_MS: u64 = 24 * 3_600_000;

/// A chain whose last block, at height 2, has three of four deals.
fn dealt(version: u32) -> Epochs {
    let mut epochs = Epochs::under(version);
    epochs.work(&SILENT, &[]);
    epochs.block();
    epochs
}

fn stage(net: &TestChain) -> Stage {
    net.state().generation().unwrap().stage
}

#[test]
fn a_stage_ends_five_seconds_after_the_votes_for_its_last_record() {
    let mut net = dealt(rules::TIMED_STAGES).net;
    // The record's own block time was a day old.
    net.advance(DAY_MS);
    let end = net.tip.slot.time.plus_millis(5_000);
    assert_eq!(stage(&net), Stage::Dealing { until: Height((1 << 63) + 256 * end.0 + 37) });
    net.advance(4_999);
    assert_eq!(stage(&net).ends_at(), Some(end));
    net.advance(1);
    assert_eq!(stage(&net), Stage::Attesting { until: Height(5 + 36) });
}

#[test]
fn a_node_that_starts_from_a_snapshot_sleeps_until_the_deadline() {
    let mut net = dealt(rules::TIMED_STAGES).net;
    assert!(net.chain.is_brisk(&net.tip.hash));
    net.advance(1);
    let end = net.tip.slot.time.plus_millis(5_000);
    let mut chain = net.follower();
    assert!(!chain.is_brisk(&net.tip.hash));
    assert!(!chain.has_content(&net.tip.hash, BlockTime(end.0 - 1)));
    assert_eq!(chain.next_check(&net.tip.hash), Some(end));
    assert!(chain.has_content(&net.tip.hash, end));
}

#[test]
fn no_timer_runs_without_a_quorum_of_records() {
    let mut epochs = Epochs::under(rules::TIMED_STAGES);
    epochs.work(&[2, 3], &[]);
    (0..3).for_each(|_| drop(epochs.net.advance(DAY_MS)));
    assert_eq!(stage(&epochs.net), Stage::Dealing { until: Height(37) });
}

#[test]
fn blocks_end_a_stage_under_rules_4_and_while_time_stands_still() {
    for (version, gap_ms) in [(rules::REDRAW, DAY_MS), (rules::TIMED_STAGES, 1)] {
        let mut net = dealt(version).net;
        (3..=37).for_each(|_| drop(net.advance(gap_ms)));
        assert_eq!(stage(&net), Stage::Attesting { until: Height(37 + 36) }, "rules {version}");
    }
}

#[test]
fn a_busy_chain_prepares_a_change_before_it_expires() {
    let mut epochs = Epochs::under(rules::TIMED_STAGES);
    epochs.execute(&Deed::Propose { who: 0, leave: vec![], join: vec![] });
    (1..3).for_each(|who| epochs.execute(&Deed::Approve { who, proposer: 0 }));
    for _ in 0..2 * 36 {
        epochs.work(&SILENT, &[]);
        epochs.net.advance(1);
    }
    assert!(epochs.net.chain.must_close(&epochs.net.tip.hash));
}
