//! Restores beside validators of older releases, and the journals that those have left.

use super::*;
use crate::chain::rules::{NEWEST, REDRAW};
use crate::node::tests::upgrades::greet;

/// Stops all validators but the host, and restores `restored` of them. The host echoes no offers,
/// and has greeted them with the `supported` rules a second ago. Also returns the backup.
fn restore_beside_host(
    validators: usize,
    restored: usize,
    rules: u32,
    supported: u32,
) -> (Network, Vec<Record>) {
    let mut net = Network::validators(validators).rules(rules).start();
    net.any_may_close = true;
    grow(&mut net, 1);
    let backup = back_up(&net);
    grow(&mut net, 2);
    net.run_for(SECOND);
    (1..validators).for_each(|index| net.crash(index));
    net.node_mut(HOST).consensus.suspend_echoes(60 * MINUTE);
    (1..=restored).for_each(|index| start_from(&mut net, index, &backup, JournalState::Overridden));
    wait(&mut net);
    greet(&mut net, HOST, supported);
    (net, backup)
}

fn has_voted(net: &Network, index: usize) -> bool {
    entries(net, index).any(|it| matches!(it, Entry::Vote(_)))
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_quorum_with_an_intact_older_validator_plays_after_ten_seconds() {
    for (validators, restored) in [(4, 2), (7, 4)] {
        let (mut net, _) = restore_beside_host(validators, restored, REDRAW, REDRAW);
        let is_waiting = |net: &Network, index| status(net, index).waiting_for.contains("to 10 s");
        net.run_for(8 * SECOND);
        assert!((1..=restored).all(|index| is_waiting(&net, index) && !has_voted(&net, index)));
        net.run_for(2 * SECOND);
        assert!((1..=restored).all(|index| net.node(index).consensus.jump_wait().is_none()));
        assert!(pays_within(&mut net, HOST, MINUTE), "{validators}");

        // Offers that were still repeated would now reach a quorum.
        net.run_for(2 * MINUTE);
        net.start(validators - 1);
        wait(&mut net);
        assert_eq!(jumped(&net), vec![false; restored + 2]);
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn one_response_is_too_few_without_older_rules_an_older_greeting_and_a_quorum() {
    for case in [(2, NEWEST, REDRAW), (2, REDRAW, NEWEST), (1, REDRAW, REDRAW)] {
        let (restored, rules, supported) = case;
        let (mut net, _) = restore_beside_host(4, restored, rules, supported);
        net.run_for(MINUTE);
        assert!(!has_voted(&net, 1), "{case:?}");
        assert!(status(&net, 1).waiting_for.contains("votes once 3 validators"), "{case:?}");
    }
}

#[test]
fn a_quorum_that_is_restored_during_the_wait_for_the_fallback_jumps() {
    let (mut net, backup) = restore_beside_host(4, 2, REDRAW, REDRAW);
    start_from(&mut net, 3, &backup, JournalState::Overridden);
    wait(&mut net);
    assert_eq!(jumped(&net), [true; 4]);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn an_offer_that_disagrees_delays_the_fallback_to_one_minute() {
    for has_other_blocks in [false, true] {
        let (mut net, _) = restore_beside_host(4, 2, REDRAW, REDRAW);
        let author = net.node(HOST).consensus.validators().index(&net.peer(3)).unwrap();
        let context = voter(&net, HOST).1;
        let finalized = View(net.node(1).header().view.0 - u64::from(has_other_blocks));
        let target = if has_other_blocks { TARGET } else { View(START_MS) };
        let offer = ViewResponse::offer(author, &net.hosts[3].keypair, &context, finalized, target);
        for round in 1..=8 {
            send_message(&mut net, HOST, Message::Testimony(offer));
            net.run_for(8 * SECOND);
            let waits = [1, 2].map(|index| net.node(index).consensus.jump_wait().is_some());
            assert_eq!(waits, [round < 8; 2], "{has_other_blocks}, {round}");
        }
        assert_eq!(jumped(&net), [false; 3]);
    }
}

/// Restarts all four validators, each with these entries added to its journal.
fn restart_with(net: &mut Network, added: [Vec<Entry>; 4]) {
    (0..4).for_each(|index| net.crash(index));
    for (index, entries) in added.into_iter().enumerate() {
        let mut records = net.hosts[index].journal.clone();
        records.extend(entries.iter().map(Entry::to_record));
        start_from(net, index, &records, JournalState::Known);
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_split_after_a_restore_heals_by_itself() {
    for jumpers in [1, 2] {
        let mut net = seated(4);
        let added = [0, 1, 2, 3].map(|index| {
            let view = if index < jumpers { TARGET } else { status(&net, index).view };
            vec![Entry::Overridden, Entry::Vote(nullify(&net, index, view))]
        });
        restart_with(&mut net, added);
        net.crash(3);
        assert!(pays_within(&mut net, HOST, 5 * SECOND), "{jumpers}");
        assert_eq!(jumped(&net), [true; 3]);
    }
}

#[test]
fn a_validator_that_has_jumped_alone_names_a_step_that_helps() {
    let mut net = seated(4);
    let jump = Entry::Vote(nullify(&net, 3, TARGET));
    restart_with(&mut net, [vec![], vec![], vec![], vec![jump]]);
    grow(&mut net, 3);
    net.run_for(14 * SECOND);
    assert_eq!(jumped(&net), [false, false, false, true]);
    let advice = status(&net, 3).waiting_for;
    assert!(advice.contains("has jumped") && advice.ends_with("--accept-lost-journal"), "{advice}");
    assert_eq!(net.node(3).stall(net.now).unwrap().to_string(), advice);
    [1, 2].into_iter().for_each(|index| net.crash(index));
    net.hosts[1].journal_state = JournalState::Accepted;
    net.start(1);
    assert!(pays_within(&mut net, HOST, 5 * SECOND));
    assert_eq!(jumped(&net), [true; 3]);
}

#[test]
fn a_sole_validator_jumps_past_its_finalize_vote_for_a_lost_block() {
    let mut net = game();
    net.crash(FULL);
    let mut backup = back_up(&net);
    grow(&mut net, 2);
    let lost = final_blocks(&net).pop().unwrap();
    let certificate = crate::consensus::Certificate::Notarization(lost.notarization);
    let vote = lost.finalization.unwrap().votes().next().unwrap();
    let added = [Entry::Overridden, Entry::Certificate(certificate), Entry::Vote(vote)];
    backup.extend(added.iter().map(Entry::to_record));
    net.crash(HOST);
    start_from(&mut net, HOST, &backup, JournalState::Lost);
    grow(&mut net, 1);
}
