//! Several validators go back in time together.

use super::*;
use crate::block::Header;
use crate::identity::Context;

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
    let offer = Message::Request(crate::consensus::Request::Certificate { above: View(u64::MAX) });
    let epoch = net.node(0).status().epoch;
    send_from(&mut net, 0, &Packet::of_agreement(epoch, Agreement::Consensus(offer)));
    wait(&mut net);
    assert!((1..4).all(|index| status(&net, index).view < View(1_000)));
}

#[test]
fn one_of_four_validators_cannot_lure_another_into_a_jump() {
    let mut net = playing(4);
    let Header { network, epoch, .. } = *net.node(0).header();
    let context = Context { network, epoch };
    let statement = crate::consensus::Statement::Nullify { view: View(1 << 40), highest: View(0) };
    let vote =
        statement.sign(net.node(0).consensus.index().unwrap(), &net.hosts[0].keypair, &context);
    let vote = Agreement::Consensus(Message::Vote(vote.into_inner()));
    send_from(&mut net, 0, &Packet::of_agreement(context.epoch, vote));
    wait(&mut net);
    assert!((1..4).all(|index| status(&net, index).view < View(1_000)));
}
