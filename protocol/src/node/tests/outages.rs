//! House rolls after a time in which nobody could act (`docs/mempool.md`, "Outages").

use super::*;

const WEEK: Duration = Duration::from_secs(7 * 24 * 3600);

/// A network whose last node is a shooter with a bet up, and has 60 seconds to roll.
fn with_bet(validators: usize) -> Network {
    let mut net = Network::validators(validators).players(1).start();
    net.open_table();
    net.pay(0, validators, 100);
    net.execute(validators, Operation::Sit { table: TABLE });
    net.bet(validators, "pass", 10);
    net
}

/// Stops a sole validator for `span`, and starts it again from its journal.
fn restart_after(net: &mut Network, span: Duration) {
    (0..2).for_each(|index| net.crash(index));
    net.now = net.now + span;
    net.start_all(0..2);
}

fn seconds_until_house_roll(net: &mut Network) -> u64 {
    let start = net.now;
    net.wait_until(5 * MINUTE, |net| net.round() > Round(1));
    net.now.since(start).as_secs_f64().round() as u64
}

#[test]
fn the_shooter_gets_the_full_time_after_the_machine_slept() {
    let mut net = with_bet(1);
    net.run_for(45 * SECOND);
    // Its link would time out.
    net.crash(1);
    net.run_for(SECOND);
    net.now = net.now + 75 * SECOND;
    net.deliver(0, Event::Tick);
    assert_eq!(seconds_until_house_roll(&mut net), 60);
}

#[test]
fn the_shooter_gets_the_full_time_after_a_restart_next_week() {
    let mut net = with_bet(1);
    restart_after(&mut net, WEEK);
    net.run_for(20 * SECOND);
    // The journal restores the grace period, and a quick restart does not extend it.
    restart_after(&mut net, Duration::ZERO);
    assert_eq!(seconds_until_house_roll(&mut net), 40);
}

#[test]
fn the_shooter_rolls_and_stays_present_after_a_restart_next_week() {
    let mut net = with_bet(1);
    restart_after(&mut net, WEEK);
    net.run_for(30 * SECOND);
    assert_eq!(net.round(), Round(1));
    net.roll(1);
    assert!(!net.table(0).is_away(craps::Player(net.peer(1).0)));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn no_view_times_out_in_the_grace_period_after_the_quorum_returns() {
    let mut net = with_bet(4);
    (2..4).for_each(|index| net.crash(index));
    net.run_for(3 * MINUTE);
    net.start_all(2..4);
    let skipped_views = |net: &Network| net.node(0).header().view.0 - net.node(0).header().height.0;
    net.run_for(20 * SECOND);
    let skipped = skipped_views(&net);
    let seconds = 20 + seconds_until_house_roll(&mut net);
    assert!((60..=65).contains(&seconds), "{seconds} s");
    assert_eq!(skipped_views(&net), skipped);
}

#[test]
fn an_absent_validator_does_not_postpone_the_house_roll() {
    let mut net = with_bet(4);
    net.crash(3);
    let seconds = seconds_until_house_roll(&mut net);
    assert!((60..=62).contains(&seconds), "{seconds} s");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_needed_validator_with_a_fast_clock_does_not_postpone_the_house_roll() {
    for lead_ms in [30_000, 120_000] {
        let mut net = with_bet(4);
        net.crash(3);
        net.deliver(1, Event::WallClock { unix_ms: net.unix_ms() + lead_ms });
        let bet_at = net.now;
        // In these views, the validators learn of the crash and of the clock.
        (0..4).for_each(|_| net.pay(4, 0, 1));
        for _ in 0..8 {
            net.run_for(5 * SECOND);
            let start = net.now;
            net.pay(4, 0, 1);
            assert!(net.now.since(start) < SECOND / 4, "{:?}", net.now.since(start));
        }
        let seconds = net.now.since(bet_at).as_secs() + seconds_until_house_roll(&mut net);
        assert!((59..=62).contains(&seconds), "{seconds} s with a lead of {lead_ms} ms");
    }
}

#[test]
fn only_three_outages_in_a_round_restart_the_shooters_time() {
    let mut net = with_bet(1);
    for round in [Round(1), Round(1), Round(1), Round(2)] {
        restart_after(&mut net, 2 * MINUTE);
        net.run_for(15 * SECOND);
        assert_eq!(net.round(), round);
    }
}
