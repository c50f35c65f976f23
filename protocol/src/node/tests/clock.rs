//! Nodes whose wall clocks are unknown or wrong.

use super::*;

const HOUR_MS: u64 = 3_600_000;

/// Validators and a player without a wall clock, and a table with bets of two that stays open for
/// 20 seconds.
fn without_clocks(validators: usize) -> Network {
    let mut net = Network::validators(validators).players(1).build();
    net.has_clocks = false;
    net.start_all(0..=validators);
    open_table_with_bets(&mut net, validators);
    net
}

fn open_table_with_bets(net: &mut Network, validators: usize) {
    net.pay(0, validators, 100);
    let name = Text::new("a table with a window").unwrap();
    net.execute(0, Operation::OpenTable { name, rules: Rules::default(), bank: Chips(5_000) });
    for player in [0, validators] {
        net.execute(player, Operation::Sit { table: TABLE });
        net.bet(player, "pass", 10);
    }
}

#[test]
fn a_roll_becomes_final_although_no_node_knows_the_date() {
    for validators in [1, 4] {
        let mut net = without_clocks(validators);
        let before = net.now;
        net.roll(0);
        assert!(net.now.since(before) >= Duration::from_secs(15), "the window stays open");
        net.assert_equal_states();
    }
}

#[test]
fn agreed_time_advances_after_all_nodes_restart() {
    let mut net = without_clocks(4);
    net.run_for(Duration::from_secs(10));
    let time = net.node(0).status().time;
    (0..5).for_each(|index| net.crash(index));
    net.start_all(0..5);
    net.roll(0);
    assert!(net.node(0).status().time > time);
    net.assert_equal_states();
}

#[test]
fn a_supplied_wall_clock_replaces_the_estimate_immediately() {
    let mut net = without_clocks(1);
    assert!(net.node(0).wall_clock() < BlockTime(START_MS + HOUR_MS));
    net.deliver(0, Event::WallClock { unix_ms: START_MS + HOUR_MS });
    assert_eq!(net.node(0).wall_clock(), BlockTime(START_MS + HOUR_MS));
    net.run_for(Duration::from_secs(5));
    net.deliver(0, Event::Tick);
    assert_eq!(net.node(0).wall_clock(), BlockTime(START_MS + HOUR_MS + 5_000));
}

/// All clocks in the network were an hour ahead, as if set to local time.
#[test]
fn betting_time_passes_although_clocks_were_set_back() {
    for is_restarted in [false, true] {
        let mut net = Network::validators(2).players(1).build();
        net.has_clocks = false;
        net.start_all(0..3);
        let tell = |net: &mut Network, error_ms| {
            let unix_ms = START_MS + net.now.as_micros() / 1_000 + error_ms;
            (0..3).for_each(|index| net.deliver(index, Event::WallClock { unix_ms }));
        };
        tell(&mut net, HOUR_MS);
        open_table_with_bets(&mut net, 2);
        let time = net.node(0).status().time;
        assert!(time >= BlockTime(START_MS + HOUR_MS));
        if is_restarted {
            (0..3).for_each(|index| net.crash(index));
            net.start_all(0..3);
        }
        tell(&mut net, 0);
        let before = net.now;
        net.roll(0);
        let waited = net.now.since(before);
        assert!((15..30).contains(&waited.as_secs()), "{waited:?}");
        assert!(net.node(0).status().time > time, "agreed time never goes back");
        net.assert_equal_states();
    }
}
