//! Forgeries of final blocks whose content carries proofs that the oracle does not verify.

use bitcraps_protocol::block::Header;
use bitcraps_protocol::chain::{Body, Chain, Genesis, Invalid, Slot, State};
use bitcraps_protocol::consensus::{Block, Decided};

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
    let real = (end_in(block), body.coins.clone(), body.key_generation.clone());
    // Without transactions a forgery has the wrong state root, which is checked last.
    let empty = Body::decode(&[0; 4]).expect("four empty lists");
    let accepts = |(end, coins, records): &(Option<Decided>, _, _)| {
        let (coins, key_generation) = (Clone::clone(coins), Clone::clone(records));
        let forged =
            with_body(block, &Body { coins, key_generation, ..empty.clone() }, end.clone());
        matches!(chain.check(&forged.header, &forged.body), Ok(()) | Err(Invalid::WrongCommitments))
    };
    test("block", &real, Vec::new(), accepts, |(end, coins, records)| {
        let is_end_valid = match (end, &real.0) {
            (Some(end), Some(real)) => is_same_end(end, real, quorum),
            (end, real) => end == real,
        };
        is_end_valid && is_subset(coins, &real.1) && is_subset(records, &real.2)
    })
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
