//! Fair sharing of the mempool and of blocks under overload.

use alloc::string::ToString;

use super::super::admission::{STUCK_BLOCKS, weight};
use super::super::mempool::{DEFERRED_WEIGHT, TRANSACTIONS};
use super::super::propose::HEAVY_WEIGHT;
use super::*;
use crate::craps::Bet;
use crate::wire::limits;

/// Submits as a node does, and returns whose transactions were evicted.
fn submit(
    transaction: VerifiedTransaction,
    net: &mut TestChain,
) -> Result<Vec<PeerId>, MempoolError> {
    net.chain.submit(transaction)?;
    Ok(net.chain.evict_excess().iter().map(|it| it.transaction.transaction().sender.peer).collect())
}

/// A chain whose mempool the first 64 players have filled with valid transfers.
fn full() -> TestChain {
    let mut net = TestChain::new(1, 65);
    for (player, nonce) in (0..64).flat_map(|player| (1..=64).map(move |nonce| (player, nonce))) {
        assert_eq!(submit(net.transfer(player, nonce, 0, 1), &mut net), Ok(vec![]));
    }
    assert_eq!(net.chain.mempool_len(), TRANSACTIONS);
    net
}

#[test]
fn a_full_mempool_makes_room_until_senders_have_equal_shares() {
    let mut net = full();
    let outcomes: Vec<_> =
        (1..=64).map(|it| submit(net.transfer(64, it, 0, 1), &mut net)).collect();
    let evicted: SortedSet<PeerId> = outcomes.iter().flatten().flatten().copied().collect();
    assert_eq!((evicted.len(), outcomes.last()), (63, Some(&Err(MempoolError::Full))));
    assert_eq!(net.chain.mempool_len(), TRANSACTIONS);
    for peer in evicted {
        let nonces: Vec<u64> =
            net.chain.waiting_of(&peer).map(|it| it.transaction().nonce.0).collect();
        assert_eq!(nonces, (1..=63).collect::<Vec<_>>(), "eviction leaves no gap");
    }
}

#[test]
fn transactions_that_cannot_execute_are_evicted_but_pinned_ones_stay() {
    let mut net = TestChain::new(1, 21);
    let own = net.transfer(20, 1, 0, CHIPS + 1);
    net.chain.submit(own.clone()).unwrap();
    net.chain.pin(&own.id());
    for (player, nonce) in (0..20).flat_map(|player| (1..=64).map(move |nonce| (player, nonce))) {
        net.chain.submit(net.transfer(player, nonce, 20, CHIPS + 1)).unwrap();
    }
    assert!(!net.has_content() && !net.chain.is_congested());
    net.chain.evict_excess();
    assert_eq!(net.chain.mempool_len() as u64, DEFERRED_WEIGHT);
    assert_eq!(net.chain.offer(64), core::slice::from_ref(&own), "the others are not spread");
    for _ in 1..STUCK_BLOCKS {
        net.advance(1000);
        assert_eq!(net.chain.evict_stuck(), []);
    }
    net.advance(1000);
    let rejection = Rejection::InsufficientFunds { have: Chips(CHIPS), need: Chips(CHIPS + 1) };
    let reasons: Vec<_> = net.chain.evict_stuck().into_iter().map(|it| it.rejection).collect();
    assert_eq!(reasons, vec![Some(rejection); DEFERRED_WEIGHT as usize - 1]);
    assert!(net.chain.mempool_len() == 1 && net.chain.contains(&own.id()));
}

#[test]
fn an_invalid_transaction_behind_a_gap_causes_no_blocks() {
    let mut net = TestChain::new(1, 2);
    net.chain.submit(net.transfer(0, 9, 1, CHIPS + 1)).unwrap();
    assert!(!net.has_content());
}

#[test]
fn a_relay_that_is_a_block_behind_leaves_no_gap() {
    let mut net = TestChain::new(1, 2);
    for nonce in 1..=100 {
        assert_eq!(net.chain.submit_relayed(net.transfer(0, nonce, 1, 1)), Ok(None));
    }
    let too_far = MempoolError::Rejected(Rejection::NonceTooFar);
    assert_eq!(net.chain.submit_relayed(net.transfer(0, 102, 1, 1)), Err(too_far));
    let executed = [0; 2].map(|_| net.advance(1000).effects.executed.len());
    assert_eq!(executed, [64, 36]);
}

#[test]
fn a_crowded_table_gets_a_limited_part_of_each_block() {
    let mut net = TestChain::new(1, 22);
    let table = TABLE;
    let mut nonces = [0; 22];
    let mut sign = |net: &TestChain, player: usize, operation| {
        nonces[player] += 1;
        net.sign(player, nonces[player], operation)
    };
    let bet = |bet, amount| Operation::Bet { table, round: Round(1), bet, amount: Chips(amount) };
    let rules = craps::Rules { max_seats: 20, ..quick_rules() };
    let opening =
        Operation::OpenTable { name: Text::new("crowded").unwrap(), rules, bank: Chips(CHIPS) };
    net.chain.submit(sign(&net, 20, opening)).unwrap();
    net.advance(1000);
    let hops: Vec<Bet> =
        Bet::all().filter(|bet| bet.to_string().starts_with("hop:")).take(15).collect();
    for player in 0..20 {
        net.chain.submit(sign(&net, player, Operation::Sit { table })).unwrap();
        hops.iter().for_each(|hop| {
            assert_eq!(net.chain.submit(sign(&net, player, bet(*hop, 1))), Ok(None))
        });
    }
    assert_eq!(net.advance(1000).effects.executed.len(), 20 * (1 + hops.len()));

    let more: Vec<_> = (0..400).map(|turn| sign(&net, turn % 20, bet(Bet::Field, 1))).collect();
    let each = weight(net.state(), &more[0]);
    more.into_iter().for_each(|it| assert_eq!(net.chain.submit(it), Ok(None)));
    for nonce in 1..=limits::NONCE_GAP {
        net.chain.submit(net.transfer(21, nonce, 0, 1)).unwrap();
    }
    let executed = net.advance(1000).effects.executed;
    let transfers =
        executed.iter().filter(|(_, sender, _)| *sender == net.players[21].peer()).count();
    assert_eq!((executed.len() - transfers, transfers), (HEAVY_WEIGHT.div_ceil(each) as usize, 64));
}
