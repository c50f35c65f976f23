//! Nodes whose wall clocks are unknown or wrong.

use super::*;

const HOUR_MS: u64 = 3_600_000;

/// Validators and a player without a wall clock, and a table with bets of two that stays open for
/// 20 seconds.
fn without_clocks(validators: usize) -> World {
    let mut world = World::stopped(validators, 1, |_, _| true, true);
    world.has_clocks = false;
    (0..=validators).for_each(|index| world.start(index));
    open_table_with_bets(&mut world, validators);
    world
}

fn open_table_with_bets(world: &mut World, validators: usize) {
    let to = world.address(validators);
    world.execute(0, Operation::Transfer { to, amount: Chips(100) });
    let name = Text::new("a table with a window").unwrap();
    world.execute(0, Operation::OpenTable { name, rules: Rules::default(), bank: Chips(5_000) });
    for player in [0, validators] {
        world.execute(player, Operation::Sit { table: TABLE });
        world.bet(player, "pass", 10);
    }
}

#[test]
fn a_roll_becomes_final_although_no_node_knows_the_date() {
    for validators in [1, 4] {
        let mut world = without_clocks(validators);
        let before = world.now;
        world.roll(0);
        assert!(world.now.since(before) >= Duration::from_secs(15), "the window stays open");
        world.assert_equal_states();
    }
}

#[test]
fn agreed_time_advances_after_all_nodes_restart() {
    let mut world = without_clocks(4);
    world.run_until(Duration::from_secs(10), |_| false);
    let time = world.node(0).status().time;
    (0..5).for_each(|index| world.kill(index));
    (0..5).for_each(|index| world.start(index));
    world.roll(0);
    assert!(world.node(0).status().time > time);
    world.assert_equal_states();
}

#[test]
fn a_supplied_wall_clock_replaces_the_estimate_immediately() {
    let mut world = without_clocks(1);
    assert!(world.node(0).wall_clock() < BlockTime(START_MS + HOUR_MS));
    world.deliver(0, Event::WallClock { unix_ms: START_MS + HOUR_MS });
    assert_eq!(world.node(0).wall_clock(), BlockTime(START_MS + HOUR_MS));
    world.run_until(Duration::from_secs(5), |_| false);
    world.deliver(0, Event::Tick);
    assert_eq!(world.node(0).wall_clock(), BlockTime(START_MS + HOUR_MS + 5_000));
}

/// All clocks in the network were an hour ahead, as if set to local time.
#[test]
fn betting_time_passes_although_clocks_were_set_back() {
    for is_restarted in [false, true] {
        let mut world = World::stopped(2, 1, |_, _| true, true);
        world.has_clocks = false;
        (0..3).for_each(|index| world.start(index));
        let tell = |world: &mut World, error_ms| {
            let unix_ms = START_MS + world.now.as_micros() / 1_000 + error_ms;
            (0..3).for_each(|index| world.deliver(index, Event::WallClock { unix_ms }));
        };
        tell(&mut world, HOUR_MS);
        open_table_with_bets(&mut world, 2);
        let time = world.node(0).status().time;
        assert!(time >= BlockTime(START_MS + HOUR_MS));
        if is_restarted {
            (0..3).for_each(|index| world.kill(index));
            (0..3).for_each(|index| world.start(index));
        }
        tell(&mut world, 0);
        let before = world.now;
        world.roll(0);
        let waited = world.now.since(before);
        assert!((15..30).contains(&waited.as_secs()), "{waited:?}");
        assert!(world.node(0).status().time > time, "agreed time never goes back");
        world.assert_equal_states();
    }
}
