//! Several validators go back in time together.

use super::*;

/// Starts validators with a table at which validator 1 sits. One more node has no links.
fn playing(validators: usize) -> Network {
    let mut net = Network::validators(validators).players(1).build();
    net.start_all(0..validators);
    net.open_table();
    net.execute(1, Operation::Sit { table: TABLE });
    wait(&mut net);
    net
}

fn go_back(net: &mut Network, journals: &[Vec<Record>], journal_state: JournalState) {
    (0..journals.len()).for_each(|index| net.crash(index));
    wait(net);
    for (host, journal) in net.hosts.iter_mut().zip(journals) {
        host.journal.clone_from(journal);
        host.durable = journal.len();
        host.journal_state = journal_state;
        host.notices.clear();
    }
    net.start_all(0..journals.len());
    wait(net);
}

fn copies(net: &Network, validators: usize) -> Vec<Vec<Record>> {
    net.hosts[..validators].iter().map(|host| host.journal.clone()).collect()
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn restoring_all_validators_does_not_repeat_the_dice() {
    for validators in [2, 3, 4] {
        let mut net = playing(validators);
        let backups = vec![back_up(&net); validators];
        let nights = [(); 2].map(|()| {
            go_back(&mut net, &backups, JournalState::Overridden);
            four_rolls(&mut net, 1)
        });
        assert_ne!(nights[0], nights[1], "{validators}");
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn old_copies_of_all_validators_do_not_repeat_the_dice() {
    for validators in [2, 3] {
        let mut net = playing(validators);
        let copies = copies(&net, validators);
        let nights = [(); 2].map(|()| {
            go_back(&mut net, &copies, JournalState::Known);
            four_rolls(&mut net, 1)
        });
        assert_ne!(nights[0], nights[1], "{validators}");
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn accepted_copies_of_four_validators_do_not_repeat_the_dice() {
    let mut net = playing(4);
    // The later copies record an earlier override. After a restore, the driver reports a loss.
    for (with_option, without) in [
        (JournalState::Accepted, JournalState::Known),
        (JournalState::Overridden, JournalState::Lost),
    ] {
        let copies = copies(&net, 4);
        let seen = four_rolls(&mut net, 1);
        let used = status(&net, 1).view;
        (0..4).for_each(|index| net.crash(index));
        for (index, copy) in copies.iter().enumerate() {
            start_from(&mut net, index, copy, with_option);
            net.run_for(SECOND);
            net.crash(index);
            net.hosts[index].journal_state = without;
        }
        net.start_all(0..4);
        net.run_for(3 * SECOND);
        assert!(net.node(1).header().view > used, "{with_option:?}");
        assert_ne!(four_rolls(&mut net, 1), seen, "{with_option:?}");
        net.run_for(SECOND);
    }
}

#[test]
fn a_needless_override_of_each_validator_in_turn_causes_no_jump() {
    let mut net = seated(4);
    for index in 0..4 {
        net.crash(index);
        net.hosts[index].journal_state = JournalState::Accepted;
        net.start(index);
        net.run_for(SECOND);
        assert!(pays_within(&mut net, index, 2 * SECOND), "{index}");
    }
    wait(&mut net);
    assert_eq!(jumped(&net), [false; 4]);
}

#[test]
fn player_on_the_lost_branch_halts() {
    let mut net = playing(2);
    net.any_may_close = true;
    let copies = copies(&net, 2);
    net.start(2);
    four_rolls(&mut net, 1);
    wait(&mut net);
    net.crash(2);
    go_back(&mut net, &copies, JournalState::Known);
    net.start(2);
    wait(&mut net);
    assert_eq!(status(&net, 2).halted.as_deref(), Some(RESTORED_GAME));
    net.crash(2);
    four_rolls(&mut net, 1);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn validators_jump_only_if_a_whole_quorum_may_have_gone_back() {
    for (validators, restarted) in [(2, 1), (3, 2), (4, 4)] {
        let mut net = playing(validators);
        let copies = copies(&net, restarted);
        go_back(&mut net, &copies, JournalState::Known);
        four_rolls(&mut net, 1);
        assert!(status(&net, 0).view < View(1_000), "{restarted} of {validators}");
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn old_overrides_and_false_offers_cause_no_view_jump() {
    let mut net = playing(4);
    for index in [1, 2] {
        let backup = back_up(&net);
        for journal_state in [JournalState::Overridden, JournalState::Lost] {
            net.crash(index);
            if journal_state == JournalState::Overridden {
                net.hosts[index].durable = backup.len();
                net.hosts[index].journal.clone_from(&backup);
            }
            net.hosts[index].journal_state = journal_state;
            net.start(index);
            net.run_for(MINUTE);
        }
    }
    for message in [OPEN_OFFER, offer(&net, 0, TARGET)] {
        send_message(&mut net, 0, message);
    }
    wait(&mut net);
    assert!((1..4).all(|index| status(&net, index).view < View(1_000)));
}

#[test]
fn one_of_four_validators_cannot_lure_another_into_a_jump() {
    let mut net = playing(4);
    for message in [offer(&net, 0, TARGET), Message::Vote(nullify(&net, 0, TARGET))] {
        send_message(&mut net, 0, message);
    }
    wait(&mut net);
    assert!((1..4).all(|index| status(&net, index).view < View(1_000)));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn offers_count_together_only_while_they_are_fresh() {
    for (seconds, blocks, jumps) in [(29, 0, true), (31, 0, false), (0, 65, false)] {
        let mut net = playing(4);
        let first = offer(&net, 0, TARGET);
        grow(&mut net, blocks);
        net.run_for(SECOND);
        send_message(&mut net, 0, first);
        net.run_for(seconds * SECOND);
        let second = offer(&net, 1, TARGET);
        send_message(&mut net, 1, second);
        net.run_for(SECOND);
        assert_eq!(jumped(&net), [jumps; 4], "{seconds} s, {blocks} blocks");
    }
}

#[test]
fn a_change_after_a_lost_one_deals_other_secrets() {
    let mut net = Network::validators(1).players(2).build();
    net.start(HOST);
    net.await_dice_key();
    wait(&mut net);
    let copy = net.hosts[HOST].journal.clone();
    let commitments = [FULL, NEWCOMER].map(|friend| {
        net.start(friend);
        net.pay(HOST, friend, 100);
        wait(&mut net);
        epochs::pass(&mut net, &[HOST], &[], &[friend]);
        await_epoch(&mut net, 2);
        let state = net.node(HOST).state();
        let version = state.generation().unwrap().version;
        let deal = state.deal_in(Epoch(2), version, voter(&net, HOST).0).unwrap().clone();
        [HOST, friend].into_iter().for_each(|index| net.crash(index));
        start_from(&mut net, HOST, &copy, JournalState::Known);
        (version, deal.commitments[0])
    });
    assert_eq!(commitments[0].0, commitments[1].0);
    assert_ne!(commitments[0].1, commitments[1].1);
}

#[test]
fn a_restarted_validator_refuses_rolls_until_another_responds() {
    let mut net = playing(2);
    net.crash(HOST);
    net.start(HOST);
    assert!(net.node(HOST).consensus.refuses_rolls());
    net.wait_until(SECOND / 10, |net| !net.node(HOST).consensus.refuses_rolls());
    (0..2).for_each(|index| net.crash(index));
    net.start(HOST);
    for (seconds, refuses) in [(9, true), (1, false)] {
        net.run_for(seconds * SECOND);
        net.deliver(HOST, Event::Tick);
        assert_eq!(net.node(HOST).consensus.refuses_rolls(), refuses);
    }
}
