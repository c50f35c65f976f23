//! The first rules of a network whose founders are slow, older or hostile.

use super::*;
use crate::block::View;
use crate::diagnostic::StallCause;

/// Starts founders whose disks hold back all votes for 2 s, in which a test can prepare them.
fn founders(count: usize) -> Network {
    let mut net = Network::validators(count).build();
    net.hosts.iter_mut().for_each(|host| host.sync_time = 2 * SECOND);
    net.start_all(0..count);
    (0..count).for_each(|index| net.node_mut(index).enable_diagnostics());
    net
}

fn leader_of(net: &Network, view: u64) -> usize {
    net.node(0).consensus.validators().leader(View(view)).0.into()
}

fn speed_up(net: &mut Network) {
    net.hosts.iter_mut().for_each(|host| host.sync_time = Duration::from_millis(1));
}

fn first_rules(net: &mut Network, timeout: Duration) -> u32 {
    speed_up(net);
    net.wait_until(timeout, |net| net.running().all(|node| node.header().height > Height(0)));
    net.node(0).state().rules()
}

#[test]
fn failed_views_and_restarts_do_not_lower_the_first_rules() {
    for (count, restarts) in [(1, false), (1, true), (2, false), (2, true), (4, true)] {
        let mut net = founders(count);
        net.hosts.iter_mut().for_each(|host| host.sync_time = 9 * SECOND);
        net.run_for(14 * SECOND);
        if restarts {
            net.crash(0);
            net.start(0);
        }
        net.run_for(MINUTE);
        assert_eq!(first_rules(&mut net, 2 * MINUTE), rules::NEWEST, "{count} {restarts}");
    }
}

#[test]
fn a_leader_cannot_choose_older_first_rules() {
    for version in rules::FIRST..rules::NEWEST {
        let mut net = founders(4);
        let hostile = leader_of(&net, 2);
        net.node_mut(hostile).begin_with_rules(version);
        net.run_for(SECOND);
        assert_eq!(first_rules(&mut net, 10 * SECOND), rules::NEWEST);
    }
}

#[test]
fn an_older_founder_is_named_and_gets_its_rules_unless_others_are_required() {
    for (is_required, expected) in [(false, rules::HOSTED), (true, rules::NEWEST)] {
        let mut net = founders(4);
        let [honest, older] = [2, 3].map(|view| leader_of(&net, view));
        if is_required {
            (0..4).for_each(|index| net.node_mut(index).require_first_rules(rules::NEWEST));
        }
        net.node_mut(older).begin_with_rules(rules::HOSTED);
        net.run_for(SECOND / 2);
        upgrades::greet(&mut net, older, rules::HOSTED);
        let named = net.node(honest).standing().older_validators;
        assert_eq!(named, [(net.address(older).peer, rules::HOSTED)]);
        assert_eq!(first_rules(&mut net, 10 * SECOND), expected);
        let said = core::iter::from_fn(|| net.node_mut(honest).poll_diagnostic());
        let said: Vec<_> = said.filter(|it| it.kind() == "rules").map(|it| it.reason()).collect();
        assert_eq!(said, ["older_release", "other_first_rules"][..2 - usize::from(is_required)]);
    }
}

#[test]
fn a_needed_founder_gets_older_rules_once_the_other_stops_requiring_newer_ones() {
    for version in [rules::FIRST, rules::REDRAW] {
        let mut net = founders(2);
        net.node_mut(0).require_first_rules(rules::NEWEST);
        net.node_mut(1).begin_with_rules(version);
        speed_up(&mut net);
        net.run_for(100 * SECOND);
        let stall = net.node(0).stall(net.now).unwrap();
        let expected = alloc::format!(
            "the founders disagree about the first rules: this one asks for rules 5, validator 1 \
             for {version}"
        );
        assert_eq!((stall.cause, stall.to_string()), (StallCause::FirstRules, expected));
        net.node_mut(0).begin_with_newest_rules();
        assert_eq!(first_rules(&mut net, MINUTE), version);
    }
}

#[test]
fn a_lasting_disagreement_uses_few_views() {
    let mut net = founders(4);
    for (index, version) in [4, 4, 5, 5].into_iter().enumerate() {
        net.node_mut(index).require_first_rules(version);
    }
    speed_up(&mut net);
    assert!(!net.run_until(MINUTE, |net| net.node(0).consensus.view() > View(30)));
    assert_eq!(net.node(0).header().height, Height(0));
}

#[test]
fn an_existing_network_keeps_its_rules() {
    let mut net = Network::validators(2).rules(rules::FIRST).start();
    net.pay(0, 1, 1);
    (0..2).for_each(|index| net.node_mut(index).require_first_rules(rules::NEWEST));
    net.run_for(MINUTE);
    net.pay(0, 1, 1);
    assert_eq!(net.node(0).state().rules(), rules::FIRST);
}
