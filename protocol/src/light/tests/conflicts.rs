//! Validly signed responses that conflict with the request, or with the follower's headers.

use super::*;
use crate::block::{Closing, Parent, View};
use crate::chain::rules;
use crate::consensus::{Block, Decided, Justification};
use crate::identity::{Context, Epoch, Keypair};
use crate::node::RESTORED_GAME;
use crate::testing::notarization;

/// A valid end of epoch 0 after the block `last`, which keeps the validators.
pub(super) fn end_after(net: &Net, last: &Header) -> Decided {
    let parent = Parent { view: last.view, hash: last.hash() };
    let validators = List::new(net.ledger.validators.iter().map(Keypair::peer).collect()).unwrap();
    let (epoch, rules) = (Epoch(1), rules::RECONFIGURATION);
    let body = Closing { last: parent, height: last.height, epoch, rules, validators }.to_body();
    let justification = Justification::default();
    let header = Header {
        view: last.view.next(),
        height: last.height.next(),
        parent,
        body: Header::body_hash(&body),
        justification: justification.hash(),
        ..*last
    };
    let context = Context { network: last.network, epoch: Epoch(0) };
    let quorum = &net.ledger.validators[..net.ledger.genesis.dice_threshold().into()];
    Decided {
        block: Block { header, body, justification },
        notarization: notarization(&header, &context, quorum),
        finalization: Some(net.sign(&header)),
    }
}

/// A follower that has all headers of `net`, and the last of them.
fn follower_of(net: &Net) -> (Follower, Header) {
    let mut follower = Follower::new(net.ledger.genesis.clone());
    proven(verify(&mut follower, net, Query::Headers));
    let tip = *follower.tip().unwrap();
    (follower, tip)
}

fn show_end(follower: &mut Follower, net: &Net, last: &Header) -> Result<Verified, VerifyError> {
    // An end certifies itself, so any Merkle proof will do.
    let (_, proof) = net.ledger.state().prove(&StateKey::Meta).unwrap();
    let found = Found::Entry(StateEntry::End(end_after(net, last).into()).into(), proof);
    let query = Query::Entry(StateKey::End(Epoch(0)));
    follower.verify(&query, Height(0), Response { query, header_chain: None, found })
}

/// Another header at the same height.
fn rival_of(header: &Header) -> Header {
    Header { time: header.time.plus_millis(1), ..*header }
}

fn finalized(net: &Net, header: Header) -> HeaderChain {
    HeaderChain { headers: List::new(vec![header]).unwrap(), finalization: net.sign(&header) }
}

#[test]
fn epoch_end_below_the_tip_or_on_another_branch_is_a_contradiction() {
    let net = Net::new(4, "light");
    let (follower, tip) = follower_of(&net);
    let (older, _) = net.headers[net.headers.len() - 2];
    for (last, conflicts) in [(tip, false), (older, true), (rival_of(&tip), true)] {
        let mut follower = follower.clone();
        let result = show_end(&mut follower, &net, &last);
        assert_eq!(matches!(result, Err(VerifyError::Contradiction(_))), conflicts, "{result:?}");
        assert_eq!(follower.epoch(), if conflicts { Epoch(0) } else { Epoch(1) });
    }
}

#[test]
fn jump_in_an_earlier_epoch_shows_that_the_game_was_restored() {
    let net = Net::new(3, "light");
    let (mut follower, tip) = follower_of(&net);
    show_end(&mut follower, &net, &tip).unwrap();
    let header_chain = Some(finalized(&net, Header { view: View(1 << 40), ..tip }));
    let response = Response { query: Query::Headers, header_chain, found: Found::Headers };
    let restored = Err(VerifyError::Contradiction(RESTORED_GAME.into()));
    assert_eq!(follower.verify(&Query::Headers, Height(0), response), restored);
}

#[test]
fn valid_proof_under_another_subject_is_rejected() {
    let net = Net::new(4, "light");
    let honest = answer(&net, Request { above: Height(0), query: account(1) });
    let mut follower = Follower::new(net.ledger.genesis.clone());
    let response = Response { query: account(2), ..honest };
    assert_eq!(follower.verify(&account(1), Height(0), response), UNPROVEN);
}

#[test]
fn receipt_for_a_player_does_not_answer_a_query_for_none() {
    let mut net = Net::new(4, "light");
    let round = net.roll();
    let query = Query::Receipt { table: TABLE, round, player: None };
    let found = Found::Receipt(net.receipt(round, Some(2)).into());
    let mut follower = Follower::new(net.ledger.genesis.clone());
    let response = Response { query, header_chain: None, found };
    assert_eq!(follower.verify(&query, Height(0), response), UNPROVEN);
}

#[test]
fn receipt_of_a_conflicting_block_is_a_contradiction() {
    let mut net = Net::new(4, "light");
    let round = net.roll();
    let receipt = net.receipt(round, None);
    let mut follower = Follower::new(net.ledger.genesis.clone());
    follower.follow(&finalized(&net, rival_of(&receipt.header))).unwrap();
    let query = Query::Receipt { table: TABLE, round, player: None };
    let response = Response { query, header_chain: None, found: Found::Receipt(receipt.into()) };
    let result = follower.verify(&query, Height(0), response);
    assert!(matches!(result, Err(VerifyError::Contradiction(_))), "{result:?}");
}
