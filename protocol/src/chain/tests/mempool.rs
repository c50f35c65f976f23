use super::*;
use crate::identity::KeyCache;
use crate::wire::{decode, encode, limits};

#[test]
fn mempool_is_bounded_per_account() {
    let mut net = TestChain::new(1, 2);
    for nonce in (1..=64).rev() {
        assert_eq!(net.chain.submit(net.transfer(0, nonce, 1, 1)), Ok(None));
    }
    let peer = net.players[0].peer();
    assert_eq!(net.chain.next_nonce(&peer), Some(Nonce(65)));
    let far = MempoolError::Rejected(Rejection::NonceTooFar);
    assert_eq!(net.chain.submit(net.transfer(0, 65, 1, 1)), Err(far));
    assert_eq!(net.chain.submit(net.transfer(0, 3, 1, 1)), Err(MempoolError::Known));
    let taken = MempoolError::Rejected(Rejection::NonceUsed { next: Nonce(65) });
    assert_eq!(net.chain.submit(net.transfer(0, 3, 1, 2)), Err(taken));
    assert_eq!(net.chain.mempool_len(), 64);
    assert!(net.chain.contains(&net.transfer(0, 3, 1, 1).id()));
    assert_eq!(net.chain.next_nonce(&Keypair::from_seed([77; 32]).peer()), None);
}

#[test]
fn valid_transaction_replaces_an_invalid_one() {
    let mut net = TestChain::new(1, 2);
    let too_much = net.transfer(0, 1, 1, CHIPS + 1);
    net.chain.submit(too_much.clone()).unwrap();
    let taken = MempoolError::Rejected(Rejection::NonceUsed { next: Nonce(2) });
    let worse = net.chain.submit(net.transfer(0, 1, 1, CHIPS + 2));
    assert_eq!(worse, Err(taken.clone()), "only what could be done displaces");
    let insufficient = Rejection::InsufficientFunds { have: Chips(CHIPS), need: Chips(CHIPS + 1) };
    let possible = net.transfer(0, 1, 1, 1);
    let displaced = (too_much.id(), insufficient);
    assert_eq!(net.chain.submit(possible.clone()), Ok(Some(displaced)));
    assert!(net.chain.contains(&possible.id()) && !net.chain.contains(&too_much.id()));
    assert_eq!(net.chain.submit(net.transfer(0, 1, 1, 2)), Err(taken), "what could be done stays");
    let executed = net.advance(1000).effects.executed;
    assert_eq!(executed.iter().map(|(id, ..)| *id).collect::<Vec<_>>(), [possible.id()]);
}

#[test]
fn signature_cache_rejects_a_changed_signature() {
    let mut net = TestChain::new(1, 2);
    let transaction = net.transfer(0, 1, 1, 1);
    let signed = transaction.signed().clone();
    assert!(!net.chain.vouches_for(&signed));
    net.chain.submit(transaction).unwrap();
    assert!(net.chain.vouches_for(&signed));

    let mut bytes = encode(&signed);
    *bytes.last_mut().unwrap() ^= 1;
    let forged: SignedTransaction = decode(&bytes, limits::TRANSACTION_BYTES).unwrap();
    assert_eq!(forged.id(), signed.id());
    assert!(!net.chain.vouches_for(&forged));
    assert_eq!(net.chain.verify(forged), Err(AuthenticationError::BadSignature));
}

#[test]
fn trial_includes_pending_transactions() {
    let mut net = TestChain::new(1, 2);
    net.chain.submit(net.transfer(0, 1, 1, CHIPS - 10)).unwrap();
    let insufficient = Rejection::InsufficientFunds { have: Chips(10), need: Chips(11) };
    assert_eq!(net.trial(&net.transfer(0, 2, 1, 11)), Err(insufficient));
    assert_eq!(net.trial(&net.transfer(0, 2, 1, 10)), Ok(()));
    assert_eq!(net.chain.mempool_len(), 1, "a trial leaves nothing behind");
    let spent = net.transfer(1, 1, 0, CHIPS + 1);
    let insufficient = Rejection::InsufficientFunds { have: Chips(CHIPS), need: Chips(CHIPS + 1) };
    assert_eq!(net.trial(&spent), Err(insufficient), "what others will pay does not count");
}

#[test]
fn senders_are_served_round_robin() {
    let mut net = TestChain::new(1, 3);
    for (player, count) in [(0, 60), (1, 2), (2, 1)] {
        for nonce in 1..=count {
            net.chain.submit(net.transfer(player, nonce, (player + 1) % 3, 1)).unwrap();
        }
    }
    let order: Vec<PeerId> =
        net.advance(1000).effects.executed.into_iter().map(|(_, sender, _)| sender).collect();
    let places = |player: usize| {
        let peer = net.players[player].peer();
        let places = order.iter().enumerate().filter(|(_, sender)| **sender == peer);
        places.map(|(place, _)| place).collect::<Vec<_>>()
    };
    assert_eq!(order.len(), 63);
    assert!(places(0)[0] < 3 && places(1)[0] < 3 && places(2)[0] < 3);
    assert!(places(1)[1] < 5);
}

#[test]
fn block_fills_to_its_target_size() {
    let mut net = TestChain::new(1, 20);
    for player in 0..20 {
        for nonce in 1..=50 {
            net.chain.submit(net.transfer(player, nonce, (player + 1) % 20, 1)).unwrap();
        }
    }
    let slot = net.tip.next(1000);
    let (_, body) = net.propose(net.tip, slot);
    assert!(body.len() <= limits::BODY_TARGET_BYTES);
    assert!(body.len() > limits::BODY_TARGET_BYTES - 1024);
    let mut executed = 0;
    while executed < 1000 {
        let finalized = net.advance(1000);
        assert_eq!(finalized.dropped, vec![]);
        executed += finalized.effects.executed.len();
    }
    assert_eq!((executed, net.chain.mempool_len()), (1000, 0));
}

#[test]
fn invalidated_transactions_are_dropped() {
    let mut net = TestChain::new(1, 3);
    let overspent = net.transfer(0, 1, 1, CHIPS + 1);
    let possible = net.transfer(0, 2, 1, 1);
    let transfer = Operation::Transfer { to: address(&net.players[0]), amount: Chips(2 * CHIPS) };
    let expires = net.tip.slot.height.next().next();
    let expiring = net.sign_as(&net.players[1], 1, expires.0, transfer);
    for transaction in [&overspent, &possible, &expiring] {
        net.chain.submit(transaction.clone()).unwrap();
    }
    let finalized = net.advance(1000);
    let insufficient =
        Rejection::InsufficientFunds { have: Chips(CHIPS - 1), need: Chips(CHIPS + 1) };
    assert_eq!(finalized.dropped, vec![(overspent.id(), insufficient)]);
    let finalized = net.advance(1000);
    let expired = Rejection::Expired { expires };
    assert_eq!(finalized.dropped, vec![(expiring.id(), expired)]);
    assert_eq!(net.chain.mempool_len(), 0);
}

#[test]
fn has_content_only_with_executable_transactions() {
    let mut net = TestChain::new(1, 2);
    assert!(!net.has_content());
    assert!(!net.chain.is_brisk(&net.tip.hash));
    net.chain.submit(net.transfer(0, 1, 1, CHIPS + 1)).unwrap();
    assert!(!net.has_content(), "it cannot be paid");
    net.chain.submit(net.transfer(1, 1, 0, 1)).unwrap();
    assert!(net.has_content());
    net.advance(1000);
    // The order of senders in that block depends on its parent's hash.
    let waits = net.chain.mempool_len() == 1;
    assert_eq!(net.has_content(), waits, "now it can be paid");
    net.advance(1000);
    assert_eq!(net.chain.mempool_len(), 0);
    assert!(!net.has_content());
    assert!(!net.chain.has_content(&Hash([1; 32]), net.tip.slot.time), "on an unknown block");
    assert!(net.chain.build(&Hash([1; 32]), net.tip.slot, vec![], false).is_none());
}

#[test]
fn offers_cycle_through_all_pending_transactions() {
    let mut net = TestChain::new(1, 2);
    assert!(net.chain.offer(3).is_empty());
    for nonce in 1..=5 {
        net.chain.submit(net.transfer(0, nonce, 1, 1)).unwrap();
    }
    let mut offered: Vec<TransactionId> = Vec::new();
    for _ in 0..5 {
        offered.extend(net.chain.offer(3).iter().map(VerifiedTransaction::id));
    }
    assert_eq!(offered[..5], offered[5..10]);
    assert_eq!(offered[..5], offered[10..]);
    assert_eq!(offered[..5].iter().collect::<SortedSet<_>>().len(), 5);
    assert_eq!(net.chain.offer(100).len(), 5);
}

#[test]
fn outline_is_filled_from_the_mempool() {
    let mut net = TestChain::new(1, 3);
    let mut other = net.follower();
    let (one, two) = (net.transfer(0, 1, 1, 5), net.transfer(1, 1, 2, 7));
    for transaction in [&one, &two] {
        net.chain.submit(transaction.clone()).unwrap();
    }
    let slot = net.tip.next(1000);
    let (header, body) = net.propose(net.tip, slot);
    let outline = Body::decode(&body).unwrap().outline();
    assert_eq!(outline.root(), header.commitments.transactions);
    assert_eq!(outline.transactions().len(), 2);
    assert!(encode(&outline).len() < body.len() / 2);
    assert_eq!(decode::<Outline>(&encode(&outline), limits::BODY_BYTES), Ok(outline.clone()));

    assert_eq!(other.fill(&outline), None);
    other.submit(two).unwrap();
    assert_eq!(other.fill(&outline), None);
    other.submit(one.clone()).unwrap();
    assert_eq!(other.fill(&outline), Some(body.clone()));
    // Until its block is final, a transaction may be included in another one.
    assert_eq!(other.check(&header, &body), Ok(()));
    assert_eq!(other.fill(&outline), Some(body));
    other.finalize(&header.hash());
    assert_eq!(other.fill(&outline), None);
    assert_eq!(other.mempool_len(), 0);
}

#[test]
fn leaf_hash_covers_the_transaction_signature() {
    let mut net = TestChain::new(1, 2);
    net.chain.submit(net.transfer(0, 1, 1, 1)).unwrap();
    let outline = Body::decode(&net.propose(net.tip, net.tip.next(1000)).1).unwrap().outline();
    let mut bytes = encode(net.transfer(0, 1, 1, 1).signed());
    *bytes.last_mut().unwrap() ^= 1;
    let forged: SignedTransaction = decode(&bytes, limits::TRANSACTION_BYTES).unwrap();
    let leaf = |signed: &SignedTransaction| Item::Transaction(signed).leaf();
    assert_eq!(outline.transactions(), [leaf(net.transfer(0, 1, 1, 1).signed())]);
    assert_ne!(outline.transactions(), [leaf(&forged)]);
}

#[test]
fn a_payment_in_skipped_blocks_is_not_reported_as_unaffordable() {
    let mut net = TestChain::new(1, 2);
    let mut behind = Chain::new(&net.genesis);
    let (payment, later) = (net.transfer(0, 1, 1, CHIPS - 1), net.transfer(0, 2, 1, 1));
    net.chain.submit(payment.clone()).unwrap();
    behind.submit(payment.clone()).unwrap();
    behind.submit(later).unwrap();
    net.advance(1000);
    behind.adopt(net.tip.hash, net.tip.slot, net.state().clone());
    assert_eq!(behind.drop_skipped(), [(payment.id(), Rejection::NonceUsed { next: Nonce(3) })]);
}

#[test]
fn a_signature_is_not_verified_again_while_its_failed_check_is_held() {
    let mut net = TestChain::new(1, 2);
    let signed = net.transfer(0, 1, 1, 1).signed().clone();
    // The check fails because it runs for another network. A second one would succeed.
    let network = core::mem::replace(&mut net.chain.terms.network, Hash([4; 32]));
    let check = net.chain.hold_check(&signed);
    let verdicts = net.chain.take_checks(1).unwrap().run(&mut KeyCache::default());
    net.chain.finish_checks(verdicts);
    net.chain.terms.network = network;

    assert_eq!(net.chain.verify_once(&signed), Err(AuthenticationError::BadSignature));
    net.chain.release_check(&check);
    assert!(net.chain.verify_once(&signed).is_ok());
}

#[test]
fn a_block_queues_no_signature_checks_beyond_the_limit() {
    let mut net = TestChain::new(1, 2);
    let body_with = |net: &TestChain, nonce| {
        let signed = net.transfer(1, nonce, 0, 1).signed().clone();
        Body { transactions: List::new(vec![signed]).unwrap(), ..empty_body() }.encode()
    };
    for nonce in 1..=4096 {
        let signed = net.transfer(0, nonce, 1, 1).signed().clone();
        net.chain.hold_check(&signed);
    }
    let (first, second) = (body_with(&net, 1), body_with(&net, 2));
    assert_eq!(net.chain.check_signatures_of(&first).len(), 1);
    assert_eq!(net.chain.check_signatures_of(&second), []);
    assert_eq!(net.chain.unfinished_checks(), 4097);
}
