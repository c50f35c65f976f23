//! The wait for the attestations of a new dice key.

use super::epochs::pass;
use super::*;
use crate::identity::Epoch;

const ABSENT: usize = 3;
/// Refused blocks make views fail. The last of them and the next may take the longest timeout.
const FAILED_VIEWS: Duration = Duration::from_secs(2 * 30);

/// Four validators with a bet up, of which one has missed the generation of the new key. It has
/// just been linked for a moment, so the whole wait remains.
fn with_unconfirmed_key() -> Network {
    let mut net = after_change_without_one(Duration::ZERO);
    link_briefly(&mut net);
    net
}

/// Links the absent validator, too briefly for it to catch up.
fn link_briefly(net: &mut Network) {
    net.start(ABSENT);
    let peer = net.peer(ABSENT);
    net.wait_until(SECOND, |net| (0..3).all(|index| net.node(index).mesh.is_linked(peer)));
    net.crash(ABSENT);
}

/// Four validators in a new epoch. One crashed `absence` before the change was proposed.
fn after_change_without_one(absence: Duration) -> Network {
    let mut net = Network::validators(4).start();
    net.crash(ABSENT);
    net.run_for(absence);
    net.open_table_with_pass_bet(10);
    pass(&mut net, &[0, 1, 2], &[], &[]);
    net.wait_until(MINUTE, |net| net.running().all(|it| it.state().meta().epoch == Epoch(2)));
    net
}

/// Submits the first roll, which must be accepted.
fn submit_roll(net: &mut Network) {
    net.submit(1, Operation::Roll { table: TABLE, round: Round(1) }).unwrap();
}

fn has_rolled(net: &Network) -> bool {
    net.round() > Round(1) || !net.node(0).state().meta().pending.is_empty()
}

#[test]
fn dice_wait_for_a_validator_that_restarts() {
    let mut net = with_unconfirmed_key();
    submit_roll(&mut net);
    assert!(!net.run_until(30 * SECOND, has_rolled));
    let expected =
        "the dice wait up to a minute for validator 3 to confirm the new dice key (30 s left)";
    net.deliver(1, Event::Tick);
    net.wait_until(SECOND, |net| net.node(1).waiting_for() == expected);
    net.start(ABSENT);
    net.wait_until(3 * SECOND, |net| net.round() > Round(1));
    assert_eq!(net.node(0).status().dice.usable_shares, 4);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn dice_roll_after_a_minute_if_a_validator_stays_silent() {
    for is_house_roll in [false, true] {
        let mut net = with_unconfirmed_key();
        if !is_house_roll {
            submit_roll(&mut net);
        }
        let height = net.height();
        assert!(!net.run_until(58 * SECOND, has_rolled));
        assert!(net.height() - height <= 12, "the network rests meanwhile");
        net.wait_until(5 * SECOND, has_rolled);
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_minute_counts_from_the_crash_even_across_a_restart() {
    for restarts in [false, true] {
        // The crash is in the network's first second.
        let mut net = after_change_without_one(Duration::ZERO);
        net.run_for(20 * SECOND);
        if restarts {
            (0..3).for_each(|index| net.crash(index));
            net.start_all(0..3);
        }
        submit_roll(&mut net);
        net.wait_until(MINUTE, has_rolled);
        assert!((MINUTE..63 * SECOND).contains(&net.now.since(Time::ZERO)), "{:?}", net.now);
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_validator_that_returns_before_the_first_roll_gets_its_minute() {
    let mut net = after_change_without_one(10 * MINUTE);
    assert_eq!(net.node(0).dice_wait(net.now), None);
    link_briefly(&mut net);
    submit_roll(&mut net);
    assert!(!net.run_until(58 * SECOND, has_rolled));
    net.wait_until(3 * SECOND, has_rolled);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_validator_that_returns_after_the_first_roll_cannot_stop_the_dice() {
    let mut net = after_change_without_one(10 * MINUTE);
    net.roll(1);
    link_briefly(&mut net);
    assert!(net.running().all(|node| node.dice_wait(net.now).is_none()));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_wrong_clock_does_not_end_or_extend_the_wait() {
    for error_ms in [-3_600_000, 3_600_000] {
        let mut net = with_unconfirmed_key();
        let unix_ms = net.unix_ms().saturating_add_signed(error_ms);
        net.deliver(1, Event::WallClock { unix_ms });
        submit_roll(&mut net);
        assert!(!net.run_until(45 * SECOND, has_rolled), "{error_ms}");
        net.wait_until(15 * SECOND + FAILED_VIEWS, |net| net.round() > Round(1));
    }
}
