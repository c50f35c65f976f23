//! Validator changes and accusations, in any order.

use proptest::prelude::*;

use super::*;

fn deeds() -> impl Strategy<Value = Deed> {
    let who = || 0..PEOPLE;
    let some =
        |most| prop::collection::btree_set(0..PEOPLE, 0..=most).prop_map(SortedSet::from_iter);
    let listed = |set: SortedSet<usize>| set.into_iter().collect::<Vec<_>>();
    let offences = vec![Offence::TwoVotes, Offence::TwoDeals, Offence::BadDeal];
    prop_oneof![
        4 => (who(), some(3), some(3)).prop_map(move |(who, leave, join)| {
            Deed::Propose { who, leave: listed(leave), join: listed(join) }
        }),
        8 => (who(), who()).prop_map(|(who, proposer)| Deed::Approve { who, proposer }),
        1 => (who(), who()).prop_map(|(who, proposer)| Deed::Withdraw { who, proposer }),
        2 => (who(), prop::sample::select(offences)).prop_map(|(who, how)| Deed::Cheat { who, how }),
        1 => who().prop_map(|who| Deed::Slander { who }),
        6 => (prop::sample::select(vec![1, 3, 8]), some(2), some(1)).prop_map(
            move |(count, asleep, cheats)| {
                Deed::Blocks { count, asleep: listed(asleep), cheats: listed(cheats) }
            }
        ),
        1 => Just(Deed::Blocks { count: 330, asleep: (0..PEOPLE).collect(), cheats: vec![] }),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]
    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn validator_set_invariants_hold_for_any_operations(
        deeds in prop::collection::vec(deeds(), 1..40),
        rules in rules::RECONFIGURATION..=rules::NEWEST,
    ) {
        let mut epochs = Epochs::under(rules);
        for deed in &deeds {
            epochs.execute(deed);
        }
    }
}

#[test]
fn an_end_with_any_byte_changed_is_refused() {
    let mut epochs = Epochs::new();
    epochs.execute(&Deed::Blocks { count: 5, asleep: vec![], cheats: vec![] });
    epochs.execute(&Deed::Cheat { who: 3, how: Offence::TwoVotes });
    epochs.execute(&Deed::Propose { who: 0, leave: vec![], join: vec![] });
    while !epochs.net.chain.must_close(&epochs.net.tip.hash) {
        epochs.execute(&Deed::Blocks { count: 1, asleep: vec![], cheats: vec![] });
    }
    epochs.end_epoch();
    let (last, end) = epochs.opened_by.clone().unwrap();
    let bytes = encode(&end);
    let verify = |chain: &Chain, bytes: &[u8]| {
        let end: Decided = decode(bytes, limits::MESSAGE_BYTES).ok()?;
        chain.check_end(&last, &end).ok()
    };
    assert!(verify(&epochs.net.chain, &bytes).is_some());
    // Nor does it help not to have seen the end oneself.
    epochs.net.chain.end = None;
    assert!(verify(&epochs.net.chain, &bytes).is_some());
    for position in 0..bytes.len() {
        let mut changed = bytes.clone();
        changed[position] ^= 1 << (position % 8);
        assert_eq!(verify(&epochs.net.chain, &changed), None, "byte {position}");
    }
}

#[test]
fn marked_validators_leave_without_approval() {
    let mut epochs = Epochs::new();
    epochs.execute(&Deed::Blocks { count: 5, asleep: vec![], cheats: vec![] });
    for (who, how) in [(1, Offence::TwoVotes), (2, Offence::BadDeal)] {
        epochs.execute(&Deed::Cheat { who, how });
        assert_eq!(epochs.reconfiguration().mark(&epochs.peer(who)), Some(how));
    }
    // A joining validator still needs approval.
    epochs.execute(&Deed::Propose { who: 0, leave: vec![1], join: vec![5] });
    assert_eq!(epochs.reconfiguration().preparing, None);
    epochs.execute(&Deed::Propose { who: 0, leave: vec![1], join: vec![] });
    epochs.settle();
    let left = |epochs: &Epochs| epochs.reconfiguration().peers().collect::<Vec<_>>();
    assert_eq!(left(&epochs), [epochs.peer(0), epochs.peer(3)]);
    assert!(epochs.reconfiguration().marks.is_empty());
    // A validator that left rejoins unmarked, and old evidence no longer counts.
    epochs.execute(&Deed::Propose { who: 0, leave: vec![], join: vec![1] });
    epochs.execute(&Deed::Approve { who: 3, proposer: 0 });
    epochs.execute(&Deed::Approve { who: 1, proposer: 0 });
    epochs.settle();
    assert_eq!(left(&epochs), [epochs.peer(0), epochs.peer(3), epochs.peer(1)]);
    assert!(epochs.reconfiguration().marks.is_empty());
    // Three validators may have gone back in time.
    for how in [Offence::TwoVotes, Offence::TwoDeals] {
        epochs.execute(&Deed::Cheat { who: 0, how });
    }
    assert!(epochs.reconfiguration().marks.is_empty());
    // The last validator stays, whatever it did.
    for who in [0, 1, 3] {
        epochs.execute(&Deed::Cheat { who, how: Offence::BadDeal });
    }
    epochs.execute(&Deed::Propose { who: 3, leave: vec![], join: vec![] });
    epochs.settle();
    assert_eq!(left(&epochs), [epochs.peer(0)]);
    assert_eq!(epochs.reconfiguration().mark(&epochs.peer(0)), Some(Offence::BadDeal));
}

#[test]
fn valid_complaint_marks_the_dealer() {
    let mut epochs = Epochs::new();
    epochs.execute(&Deed::Blocks { count: 5, asleep: vec![], cheats: vec![2] });
    assert_eq!(epochs.reconfiguration().mark(&epochs.peer(2)), Some(Offence::WrongShare));
    assert_eq!(epochs.reconfiguration().marks.len(), 1);
}

/// Its members had other indexes and were more, so that an honest deal looks forged or invalid.
#[test]
fn deal_for_an_abandoned_change_is_no_offence() {
    let mut epochs = Epochs::new();
    epochs.execute(&Deed::Blocks { count: 5, asleep: vec![], cheats: vec![] });
    let prepare = |epochs: &mut Epochs, who, leave, join: Vec<usize>| {
        epochs.execute(&Deed::Propose { who, leave, join: join.clone() });
        for other in (0..4).filter(|other| *other != who).chain(join) {
            epochs.execute(&Deed::Approve { who: other, proposer: who });
        }
        assert_eq!(epochs.reconfiguration().preparing.as_ref().unwrap().proposer, epochs.peer(who));
    };
    prepare(&mut epochs, 0, vec![0], vec![4, 5]);
    let deals: Vec<_> = [1, 2, 4, 5].into_iter().filter_map(|who| epochs.step(who)).collect();
    assert_eq!(deals.len(), 4);
    prepare(&mut epochs, 1, vec![2], vec![]);
    for deal in deals {
        let refused = epochs.net.chain.submit_record(deal).unwrap_err();
        let is_nobodys_fault = matches!(
            refused,
            RecordPoolError::InvalidRecord(RecordError::Epoch) | RecordPoolError::Bad(_)
        );
        assert!(is_nobodys_fault, "{refused:?}");
    }
}

#[test]
fn proof_of_two_deals_among_128_fits_into_a_transaction() {
    let (key, network) = (validator(0), Hash([1; 32]));
    let receivers = vec![card(0).sealing; 128];
    let run = RunId { network, epoch: Epoch(9), version: 3 };
    let author = ValidatorIndex(127);
    let deal = Box::new(Deal::make(&run, author, &receivers, 86, &key));
    let record = Record { epoch: run.epoch, version: 3, author, statement: Said::Deal(deal) };
    let (first, second) = (record.clone().sign(&key, network), record.sign(&key, network));
    let accusation = Box::new(Accusation::TwoDeals { first, second });
    let transaction = |operation| Transaction {
        sender: address(&key),
        nonce: Nonce(u64::MAX),
        expires: Height(u64::MAX),
        operation,
    };
    let operation = Operation::Accuse { validator: key.peer(), accusation };
    let signed = transaction(operation).sign(&key, network);
    assert_eq!(signed.signed().read().as_ref(), Ok(signed.transaction()));
    // Nothing else may be so long.
    let leave = List::new(vec![key.peer(); 128]).unwrap();
    let join = List::new(vec![card(0); JOINING]).unwrap();
    let change = Box::new(Change { leave, join, rules: None });
    let signed = transaction(Operation::Propose { change }).sign(&key, network);
    assert!(signed.signed().size() > limits::TRANSACTION_BYTES);
    assert_eq!(signed.signed().read(), Err(crate::wire::DecodeError::TooLarge));
}

/// Validator 0's change was approved, and then replaced by validator 1's, which removes validator
/// 3.
fn with_replaced_preparation() -> (Epochs, Generation) {
    let mut epochs = Epochs::new();
    let [replaced, _] = [(0, vec![]), (1, vec![3])].map(|(proposer, leave)| {
        epochs.execute(&Deed::Propose { who: proposer, leave, join: vec![] });
        epochs.block();
        (0..3).for_each(|who| epochs.execute(&Deed::Approve { who, proposer }));
        epochs.block();
        epochs.net.state().next_generation().unwrap().clone()
    });
    assert_eq!(epochs.preparing_for(), epochs.peer(1));
    (epochs, replaced)
}

#[test]
fn a_pending_record_for_other_members_is_not_proposed() {
    let (mut epochs, replaced) = with_replaced_preparation();
    let (network, key) = (epochs.net.chain.network(), &epochs.net.players[3]);
    let (epoch, version, author) = (replaced.epoch, replaced.version + 1, ValidatorIndex(3));
    let run = replaced.run_of(network, version);
    let deal = Deal::make(&run, author, &replaced.sealing_keys(), replaced.threshold(), key);
    let record = Record { epoch, version, author, statement: Said::Deal(Box::new(deal)) };
    let verified = record.sign(key, network).verify(network, &replaced).unwrap();
    epochs.net.chain.next_records.insert(verified.into(), Ok(())).unwrap();
    epochs.block();
    assert_eq!(epochs.net.state().next_generation().unwrap().deals.len(), 0);
}

#[test]
fn reviving_a_superseded_change_stays_valid_but_gets_no_vote() {
    let (mut epochs, _) = with_replaced_preparation();
    epochs.execute(&Deed::Approve { who: 3, proposer: 0 });
    let approval = epochs.net.chain.waiting_of(&epochs.peer(3)).next().unwrap().signed().clone();
    let (slot, tip, epoch) = (epochs.slot(), epochs.net.tip, epochs.epoch());
    let (_, honest) = epochs.net.propose(tip, slot);
    let honest = Body::decode(&honest).unwrap();
    assert!(honest.transactions.is_empty());

    // A faulty leader, or one of an earlier release, includes it.
    let body = Body { transactions: List::new(vec![approval]).unwrap(), ..honest };
    let Chain { terms, blocks, mempool, memo, .. } = &mut epochs.net.chain;
    let execution = Execution::new(terms, slot, blocks.overlay(&tip.hash).unwrap());
    let commitments = execution.run(&body, body.root(), mempool, memo).unwrap().commitments;
    let header = Header { epoch, ..epochs.net.header(tip, slot, commitments) };
    let block = Block { header, body: body.encode(), justification: Justification::default() };
    assert_eq!(epochs.net.chain.check(&header, &block.body), Ok(()));
    assert!(epochs.net.chain.objection(&block).is_some());
    epochs.net.tip = Tip { hash: block.hash(), slot };
    epochs.net.chain.finalize(&block.hash());
    assert_eq!(epochs.preparing_for(), epochs.peer(0));

    // One approval restores the newer change.
    epochs.execute(&Deed::Approve { who: 2, proposer: 1 });
    epochs.block();
    assert_eq!(epochs.preparing_for(), epochs.peer(1));
}
