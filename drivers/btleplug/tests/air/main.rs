//! Real nodes over a scripted radio, in simulated time. They agree and use bounded memory under all
//! faults of the medium.

mod air;
mod cluster;
#[path = "../../../host/tests/shared/deadline.rs"]
mod deadline;
mod discovery;
mod game;
mod joining;
mod status;
mod thread;

use std::time::Duration;

use air::Faults;
use cluster::RadioCluster;

const CALM: Faults =
    Faults { lost_percent: 0, repeated_percent: 0, cut_percent: 0, delay_ms: (15, 20) };
const ROUGH: Faults =
    Faults { lost_percent: 15, repeated_percent: 10, cut_percent: 5, delay_ms: (5, 80) };

#[test]
fn four_nodes_find_one_another_and_settle_rolls() {
    let mut cluster = RadioCluster::new(4, CALM, &[517]);
    cluster.gather();
    cluster.play(3);
    cluster.assert_agreement();
}

#[test]
fn play_survives_frame_faults() {
    for seed in 1..4 {
        let mut cluster = RadioCluster::seeded(seed, 4, ROUGH, &[517]);
        cluster.gather();
        cluster.play(3);
        cluster.assert_agreement();
        let air = &cluster.air;
        for happened in [air.lost, air.repeated, air.overtaken, air.cut] {
            assert!(happened > 0);
        }
    }
}

#[test]
fn play_works_at_the_minimum_mtu() {
    let mut cluster = RadioCluster::new(3, CALM, &[23]);
    cluster.gather();
    cluster.play(1);
    cluster.assert_agreement();
    assert_eq!(cluster.air.longest, 18);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn reconnect_adopts_the_new_mtu() {
    let mut cluster = RadioCluster::new(4, CALM, &[517, 23, 188, 60]);
    cluster.gather();
    for _ in 0..4 {
        cluster.play(1);
        cluster.drop_connections();
        cluster.gather();
    }
    cluster.assert_agreement();
    // The medium panics if a frame exceeds its connection's MTU.
    assert!(cluster.air.mtus.len() == 4, "{:?}", cluster.air.mtus);
}

#[test]
fn duplicate_links_merge_without_a_gap() {
    let mut cluster = RadioCluster::new(4, CALM, &[517]);
    // A device has another address as a central, so its two connections look unrelated.
    cluster.air.hides_centrals = true;
    cluster.gather();
    cluster.play(2);
    cluster.finish_the_hand();
    cluster.run_linked_for(Duration::from_secs(60));
    assert!(cluster.air.connections_made > cluster.pairs(), "there were double links");
    assert_eq!(cluster.links(), cluster.pairs());
    cluster.play(1);
    cluster.assert_agreement();
}

#[test]
fn unresponsive_peer_is_dropped() {
    let mut cluster = RadioCluster::new(4, CALM, &[517]);
    cluster.gather();
    // Node 3 receives frames, but those that it sends are dropped.
    cluster.air.mutes.push(3);
    cluster.play(2);
    cluster.run_for(Duration::from_secs(120));
    assert_eq!(cluster.links_of(3), 0, "given up");
    cluster.air.mutes.clear();
    cluster.gather();
    cluster.play(1);
    cluster.assert_agreement();
}

#[test]
fn a_radio_that_is_lost_comes_back() {
    let mut cluster = RadioCluster::new(4, CALM, &[517]);
    cluster.gather();
    cluster.play(1);
    for index in [0, 2] {
        cluster.lose_radio(index);
        assert_eq!(cluster.links_of(index), 0);
    }
    cluster.run_for(Duration::from_secs(20));
    cluster.return_radio(0);
    cluster.return_radio(2);
    cluster.gather();
    cluster.play(1);
    cluster.assert_agreement();
}

#[test]
fn middle_node_relays_for_the_ends() {
    let mut cluster = RadioCluster::new(3, CALM, &[517]);
    cluster.air.out_of_range.push((0, 2));
    cluster.run_for(Duration::from_secs(30));
    assert_eq!(cluster.links(), 2);
    cluster.play(2);
    cluster.assert_agreement();
}

/// `cargo test -p bitcraps-btleplug --test air bytes -- --nocapture` prints them.
#[test]
#[expect(clippy::print_stdout, reason = "figures for people")]
fn bytes_on_the_air() {
    let mut cluster = RadioCluster::new(4, CALM, &[517]);
    cluster.air.shares_notifications = false;
    cluster.gather();
    cluster.play(1);
    cluster.finish_the_hand();
    cluster.run_for(Duration::from_secs(30));
    let before = cluster.air.bytes;
    cluster.run_for(Duration::from_secs(60));
    let idle = cluster.air.bytes - before;
    let before = cluster.air.bytes;
    cluster.play(10);
    let settled = (cluster.air.bytes - before) / 10;
    println!("four validators on rules 1, one adapter each, 510-byte frames:");
    println!("  {settled} bytes on the air per settled roll, its bet included");
    println!("  {idle} bytes on the air in an idle minute");
    assert!(settled > 0 && idle < 100_000, "a quiet table is quiet");
}
