use super::*;

/// Checks a block with these transactions on the tip, and returns why the last one is rejected.
fn verdict(net: &mut TestChain, transactions: &[VerifiedTransaction]) -> Option<Rejection> {
    let slot = net.tip.next(1000);
    let signed = transactions.iter().map(|one| one.signed().clone()).collect();
    let body = Body { transactions: List::new(signed).unwrap(), ..empty_body() };
    let (_, commitments) = net.chain.build(&net.tip.hash, slot, vec![], true).unwrap();
    let header =
        net.header(net.tip, slot, Commitments { transactions: body.root(), ..commitments });
    match net.chain.check(&header, &body.encode()) {
        // The state root in the header is the parent's: acceptable means only that is wrong.
        Err(BlockError::WrongCommitments) => None,
        Err(BlockError::Rejected { index, why }) => {
            assert_eq!(index, transactions.len() - 1, "the last transaction is the bad one");
            Some(why)
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_transfer_moves_chips_and_uses_its_nonce() {
    let mut net = TestChain::new(1, 2);
    let transfer = net.transfer(0, 1, 1, 250);
    assert_eq!(net.chain.submit(transfer.clone()), Ok(None));
    let finalized = net.advance(1000);
    let executed = vec![(transfer.id(), net.players[0].peer(), None)];
    let balances = vec![Chips(CHIPS - 250)];
    assert_eq!(finalized.effects, Effects { executed, balances, ..Effects::default() });
    assert_eq!(finalized.dropped, vec![]);
    assert_eq!((net.balance(0), net.balance(1)), (CHIPS - 250, CHIPS + 250));
    assert_eq!(net.chain.mempool_len(), 0);
    assert_eq!(net.chain.next_nonce(&net.players[0].peer()), Some(Nonce(2)));
}

#[test]
fn a_transaction_is_executed_once_and_never_again() {
    let mut net = TestChain::new(1, 2);
    let transfer = net.transfer(0, 1, 1, 250);
    net.chain.submit(transfer.clone()).unwrap();
    net.advance(1000);

    let used = Rejection::NonceUsed { next: Nonce(2) };
    assert_eq!(verdict(&mut net, core::slice::from_ref(&transfer)), Some(used.clone()));
    assert_eq!(net.trial(&transfer), Err(used.clone()));
    assert_eq!(net.chain.submit(transfer), Err(MempoolError::Rejected(used)));
    let twice = [net.transfer(0, 2, 1, 1), net.transfer(0, 2, 1, 1)];
    let used = Rejection::NonceUsed { next: Nonce(3) };
    assert_eq!(verdict(&mut net, &twice), Some(used));
}

#[test]
fn rejected_transaction_invalidates_the_block() {
    let net = TestChain::new(1, 2);
    let stranger = Keypair::from_seed([99; 32]);
    let mut follower = TestChain::new(1, 2);
    let mut check = |transaction: VerifiedTransaction| verdict(&mut follower, &[transaction]);

    assert_eq!(check(net.transfer(0, 1, 1, CHIPS)), None);
    let insufficient = Rejection::InsufficientFunds { have: Chips(CHIPS), need: Chips(CHIPS + 1) };
    assert_eq!(check(net.transfer(0, 1, 1, CHIPS + 1)), Some(insufficient.clone()));
    assert_eq!(check(net.transfer(0, 1, 0, CHIPS + 1)), Some(insufficient.clone()), "to oneself");
    assert_eq!(check(net.transfer(0, 1, 0, CHIPS)), None, "to oneself");
    assert_eq!(check(net.sign(0, 1, open(CHIPS + 1))), Some(insufficient));
    assert_eq!(check(net.transfer(0, 1, 1, 0)), Some(Rejection::NothingToTransfer));
    assert_eq!(check(net.transfer(0, 64, 1, 1)), None, "a gap of 64");
    assert_eq!(check(net.transfer(0, 65, 1, 1)), Some(Rejection::NonceTooFar));
    let nonce = Some(Rejection::NonceUsed { next: Nonce(1) });
    assert_eq!(check(net.transfer(0, 0, 1, 1)), nonce);

    let expiring = |expires| {
        let to = address(&net.players[1]);
        net.sign_as(&net.players[0], 1, expires, Operation::Transfer { to, amount: Chips(1) })
    };
    let tip = net.tip.slot.height;
    assert_eq!(check(expiring(tip.0 + 1)), None);
    assert_eq!(check(expiring(tip.0)), Some(Rejection::Expired { expires: tip }));
    assert_eq!(check(expiring(tip.0 + 100_001)), None);
    assert_eq!(check(expiring(tip.0 + 100_002)), Some(Rejection::ExpiryTooFar));

    let unpaid = net.sign_as(&stranger, 1, 9, Operation::Sit { table: TABLE });
    assert_eq!(check(unpaid), Some(Rejection::NoAccount));
    let peer = stranger.peer();
    let proof = (0..).map(ProofOfWork).find(|p| p.bits(peer) < u32::from(WORK_BITS)).unwrap();
    let to = Address { peer, proof };
    let cheap = net.sign(0, 1, Operation::Transfer { to, amount: Chips(1) });
    assert_eq!(check(cheap), Some(Rejection::TooLittleWork { bits: WORK_BITS }));
    let worthy = Operation::Transfer { to: address(&stranger), amount: Chips(1) };
    assert_eq!(check(net.sign(0, 1, worthy)), None);

    let table = TableId(1);
    let missing = Some(Rejection::NoSuchTable { table });
    for operation in [
        Operation::CloseTable { table },
        Operation::Sit { table },
        Operation::Stand { table },
        Operation::Ready { table, round: Round(1) },
        Operation::Roll { table, round: Round(1) },
    ] {
        assert_eq!(check(net.sign(0, 1, operation)), missing);
    }
}

#[test]
fn a_block_creates_no_more_accounts_than_it_may() {
    let mut net = TestChain::new(1, 2);
    let payments: Vec<VerifiedTransaction> = (0..65u8)
        .map(|seed| {
            let stranger = address(&Keypair::from_seed([seed, 200].repeat(16).try_into().unwrap()));
            let operation = Operation::Transfer { to: stranger, amount: Chips(1) };
            let (player, nonce) = (usize::from(seed % 2), u64::from(seed / 2) + 1);
            net.sign(player, nonce, operation)
        })
        .collect();
    assert_eq!(verdict(&mut net, &payments[..64]), None);
    assert_eq!(verdict(&mut net, &payments), Some(Rejection::NoRoom));
}

#[test]
fn block_limits_transactions_per_account() {
    let mut net = TestChain::new(1, 2);
    let many: Vec<VerifiedTransaction> =
        (1..=65).map(|nonce| net.transfer(0, nonce, 1, 1)).collect();
    assert_eq!(verdict(&mut net, &many[..64]), None);
    assert_eq!(verdict(&mut net, &many), Some(Rejection::NoRoom));
}

#[test]
fn header_must_match_its_body() {
    let mut net = TestChain::new(1, 2);
    net.chain.submit(net.transfer(0, 1, 1, 5)).unwrap();
    let (header, body) = net.propose(net.tip, net.tip.next(1000));
    let mut other = net.follower();
    let mut check = |change: &dyn Fn(&mut Header)| {
        let mut header = header;
        change(&mut header);
        other.check(&header, &body)
    };
    let wrong = Hash([1; 32]);
    let commitments = Err(BlockError::WrongCommitments);
    assert_eq!(check(&|header| header.commitments.state = wrong), commitments);
    assert_eq!(check(&|header| header.commitments.validators = wrong), commitments);
    assert_eq!(check(&|header| header.commitments.dice_key = wrong), commitments);
    assert_eq!(check(&|header| header.commitments.has_rolls = true), commitments);
    let transactions = check(&|header| header.commitments.transactions = wrong);
    assert_eq!(transactions, Err(BlockError::WrongBody));
    assert_eq!(check(&|header| header.parent.hash = wrong), Err(BlockError::UnknownParent));
    assert_eq!(check(&|header| header.network = wrong), Err(BlockError::WrongNetwork));
    assert_eq!(check(&|header| header.epoch = Epoch(2)), Err(BlockError::WrongNetwork));
    assert_eq!(check(&|header| header.height = header.height.next()), Err(BlockError::OutOfOrder));
    assert_eq!(check(&|header| header.view = header.parent.view), Err(BlockError::OutOfOrder));
    assert_eq!(check(&|header| header.parent.view = header.view), Err(BlockError::OutOfOrder));
    assert_eq!(check(&|header| header.time = net.tip.slot.time), Err(BlockError::OutOfOrder));
    assert_eq!(check(&|_| {}), Ok(()));
    assert_eq!(check(&|_| {}), Ok(()), "again");
    let garbage = other.check(&Header { view: View(9), ..header }, &Bytes::from_static(b"?"));
    assert_eq!(garbage, Err(BlockError::WrongBody));
}

#[test]
fn signature_is_verified_even_for_a_known_id() {
    let mut net = TestChain::new(1, 2);
    let good = net.transfer(0, 1, 1, 5);
    net.chain.submit(good.clone()).unwrap();
    let mut bytes = crate::wire::encode(good.signed());
    *bytes.last_mut().unwrap() ^= 1;
    let forged: SignedTransaction = crate::wire::decode(&bytes, 1000).unwrap();
    assert_eq!(forged.id(), good.id());
    let body = Body { transactions: List::new(vec![forged]).unwrap(), ..empty_body() };
    let slot = net.tip.next(1);
    let commitments = Commitments { transactions: body.root(), ..Commitments::default() };
    let header = net.header(net.tip, slot, commitments);
    // A replay gets past the signature, but must not make a later check accept it.
    assert_eq!(net.chain.replay(&header, &body.encode()), Err(BlockError::WrongCommitments));
    let verdict = net.chain.check(&header, &body.encode());
    let why = AuthenticationError::BadSignature;
    assert_eq!(verdict, Err(BlockError::NotAuthentic { index: 0, why }));
}

#[test]
fn finalizing_a_block_prunes_its_sibling_branch() {
    let mut net = TestChain::new(1, 3);
    let (left, right) = (net.transfer(0, 1, 1, CHIPS), net.transfer(0, 1, 2, CHIPS));
    let mut block = |transaction, view| {
        // The proposer is a chain of its own, which knows of this transaction only.
        let mut proposer = TestChain::new(1, 3);
        proposer.chain.submit(transaction).unwrap();
        let slot = Slot { view: View(net.tip.slot.view.0 + view), ..net.tip.next(1000) };
        let (header, body) = proposer.propose(net.tip, slot);
        assert_eq!(net.chain.check(&header, &body), Ok(()));
        Tip::of(&header)
    };
    let first = block(left, 1);
    let second = block(right, 2);
    let mut empty_on = |parent: Tip| {
        let (header, body) = net.propose(parent, parent.next(1000));
        assert_eq!(net.chain.check(&header, &body), Ok(()));
        (Tip::of(&header), header, body)
    };
    let (above_first, orphan, orphan_body) = empty_on(first);
    let (above_second, ..) = empty_on(second);

    net.chain.finalize(&second.hash);
    assert_eq!((net.balance(1), net.balance(2)), (CHIPS, 2 * CHIPS));
    assert!(!net.chain.knows(&first.hash) && !net.chain.knows(&above_first.hash));
    assert_eq!(net.chain.check(&orphan, &orphan_body), Err(BlockError::UnknownParent));
    net.chain.finalize(&above_second.hash);
    assert_eq!(net.chain.finalized(), (above_second.hash, above_second.slot));
    assert!(net.state().conserved());
}

#[test]
#[should_panic(expected = "only executed blocks are finalized")]
fn a_block_that_was_not_executed_does_not_become_final() {
    TestChain::new(1, 1).chain.finalize(&Hash([3; 32]));
}

#[test]
fn abandoned_blocks_use_bounded_memory() {
    let mut net = TestChain::new(1, 2);
    net.chain.submit(net.transfer(0, 1, 1, 5)).unwrap();
    let mut last = net.tip;
    for view in 1..=1000 {
        let slot = Slot { view: View(net.tip.slot.view.0 + view), ..net.tip.next(1000) };
        let (header, body) = net.propose(net.tip, slot);
        assert_eq!(net.chain.check(&header, &body), Ok(()));
        last = Tip::of(&header);
    }
    assert_eq!(net.chain.blocks.unfinalized(), 256);
    net.chain.finalize(&last.hash);
    assert_eq!(net.chain.blocks.unfinalized(), 0);
    assert_eq!(net.balance(1), CHIPS + 5);
}

#[test]
fn every_entry_of_a_body_is_proved_under_its_header() {
    let mut net = TestChain::new(1, 2);
    for nonce in 1..=5 {
        net.chain.submit(net.transfer(0, nonce, 1, 1)).unwrap();
    }
    let (header, bytes) = net.propose(net.tip, net.tip.next(1000));
    let body = Body::of(&header, &bytes).unwrap();
    let root = header.commitments.transactions;
    assert_eq!(body.items().count(), 5);
    for (index, item) in body.items().enumerate() {
        let proof = body.prove(index).unwrap();
        assert!(item.is_in(&root, &proof));
        assert!(!Item::Roll(TableId(1)).is_in(&root, &proof));
        assert!(!item.is_in(&header.commitments.state, &proof));
    }
    assert_eq!(body.prove(5), None);
    assert_eq!(Body::of(&header, &bytes[1..]), None);
}
