//! Forgeries of final blocks whose content carries proofs that the oracle does not verify.

use bitcraps_protocol::beacon::{CoinId, CoinProof, DiceKeyId};
use bitcraps_protocol::block::Header;
use bitcraps_protocol::chain::{BlockError, Body, Chain, Genesis, Slot, State};
use bitcraps_protocol::consensus::{Block, Decided};
use bitcraps_protocol::wire::List;

use super::{is_quorum_of, test};
use crate::adversary::{end_in, with_body};
use crate::checks::Verdict;

/// Content that is tested in one block of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Content {
    End,
    Coin,
    Record,
}

/// Returns the first kind of proved content in a block.
pub(super) fn content(block: &Block, body: &Body) -> Option<Content> {
    let kinds = [
        (end_in(block).is_some(), Content::End),
        (!body.coins.is_empty(), Content::Coin),
        (!body.key_generation.is_empty(), Content::Record),
    ];
    kinds.into_iter().find_map(|(is_there, kind)| is_there.then_some(kind))
}

/// Tests a block on a chain that starts from the state after its parent.
pub(super) fn block(
    genesis: &Genesis,
    (parent, state): (&Header, &State),
    block: &Block,
    body: &Body,
    quorum: usize,
) -> Verdict {
    let mut chain = Chain::new(genesis);
    let Header { view, height, time, .. } = *parent;
    chain.adopt(parent.hash(), Slot { view, height, time }, state.clone());
    // Half of the chains know the coins already, as that of a validator does.
    if block.hash().0[0].is_multiple_of(2) {
        body.coins.iter().for_each(|proof| _ = learn(&mut chain, state, proof));
    }
    let real = (end_in(block), body.coins.clone(), body.key_generation.clone());
    // Without transactions a forgery has the wrong state root, which is checked last.
    let empty = Body::decode(&[0; 4]).expect("four empty lists");
    let accepts = |(end, coins, records): &(Option<Decided>, _, _)| {
        let (coins, key_generation) = (Clone::clone(coins), Clone::clone(records));
        let forged =
            with_body(block, &Body { coins, key_generation, ..empty.clone() }, end.clone());
        matches!(
            chain.check(&forged.header, &forged.body),
            Ok(()) | Err(BlockError::WrongCommitments)
        )
    };
    let spliced = body.coins.iter().filter_map(with_repeated_share).map(|proof| {
        (real.0.clone(), List::new(vec![proof]).expect("one coin fits"), real.2.clone())
    });
    test("block", &real, spliced.collect(), accepts, |(end, coins, records)| {
        let is_end_valid = match (end, &real.0) {
            (Some(end), Some(real)) => is_same_end(end, real, quorum),
            (end, real) => end == real,
        };
        is_end_valid && is_subset(coins, &real.1) && is_subset(records, &real.2)
    })
}

/// Tells a chain that a coin and its shares have been verified.
fn learn(chain: &mut Chain, state: &State, proof: &CoinProof) -> Option<()> {
    let view = proof.view;
    let roll = state.meta().pending.iter().find(|roll| roll.view == view)?;
    let (epoch, version) = (roll.epoch, roll.key_version);
    let (id, key) = (DiceKeyId { epoch, version }, state.dice_key(epoch, version)?);
    for (index, share) in proof.shares.iter() {
        chain.vouch(id, view, *key.members.get(usize::from(index.0))?, *share);
    }
    let coin = CoinId { network: chain.network(), epoch, key_version: version, view };
    chain.learn_coin(id, view, proof.combine(&coin)?);
    Some(())
}

/// Replaces the second share of a proof by the first.
fn with_repeated_share(proof: &CoinProof) -> Option<CoinProof> {
    let mut shares = proof.shares.to_vec();
    shares.get_mut(1)?.1 = proof.shares[0].1;
    Some(CoinProof { shares: List::new(shares).ok()?, ..proof.clone() })
}

fn is_same_end(end: &Decided, real: &Decided, quorum: usize) -> bool {
    let finalization = end.finalization.as_ref().zip(real.finalization.as_ref());
    end.block == real.block
        && is_quorum_of(end.notarization.votes(), real.notarization.votes(), quorum)
        && finalization.is_some_and(|(it, real)| is_quorum_of(it.votes(), real.votes(), quorum))
}

/// Whether each of `items` is in `real`, and none is repeated.
fn is_subset<T: PartialEq>(items: &[T], real: &[T]) -> bool {
    items.iter().enumerate().all(|(at, item)| real.contains(item) && !items[..at].contains(item))
}
