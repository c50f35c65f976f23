//! Checks a header against its parent and its certificates, and computes the leader of each view
//! (`protocol/docs/consensus.md`, S4 and "Block time").

use bitcraps_protocol::block::{Header, Parent, ValidatorIndex};
use bitcraps_protocol::chain::Slot;
use bitcraps_protocol::consensus::{Block, Notarization, Nullification, Statement};
use bitcraps_protocol::identity::{Epoch, NetworkId};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::BlockTime;

use super::crypto::hash;
use super::{Finding, same};
use crate::checks::Check;

/// Checks a final block against its parent. `is_first` is true for an epoch's first block.
pub(super) fn check(
    block: &Block,
    parent: Parent,
    before: Slot,
    is_first: bool,
) -> Result<(), Finding> {
    let Header { height, view, time, .. } = block.header;
    let found = |check: Check| {
        move |why| check.broken(format!("the final block of height {height}: {why}"))
    };
    check_justification(block, parent, is_first).map_err(found(Check::Linkage))?;
    if view <= before.view {
        return Err(found(Check::Linkage)(format!("view {view} follows view {}", before.view)));
    }
    let mut stated: Vec<BlockTime> =
        block.justification.parent.iter().flat_map(stated_times).collect();
    stated.sort_unstable();
    let median = stated.get(stated.len().saturating_sub(1) / 2).map_or(0, |time| time.0);
    same("its time", &time.0, &median.max(before.time.0 + 1)).map_err(found(Check::BlockTime))
}

fn check_justification(block: &Block, parent: Parent, is_first: bool) -> Result<(), String> {
    let (header, justification) = (&block.header, &block.justification);
    same("its parent", &header.parent, &parent)?;
    same("its justification's hash", &header.justification, &hash("justification", justification))?;
    let notarized =
        justification.parent.as_ref().map(|it| Parent { view: it.view, hash: it.block });
    if notarized != Some(parent) && !(is_first && notarized.is_none()) {
        return Err("it does not carry the notarization of its parent".into());
    }
    let previous = header.view.0.saturating_sub(1);
    let skipped = justification.skipped.as_ref();
    same(
        "the nullified view",
        &skipped.map(|it| it.view.0),
        &(parent.view.0 < previous).then_some(previous),
    )?;
    if skipped.is_some_and(|it| highest(it) > parent.view.0) {
        return Err("a voter of its nullification held a notarization above its parent".into());
    }
    Ok(())
}

/// The clocks that the voters of a notarization stated.
pub(crate) fn stated_times(notarization: &Notarization) -> impl Iterator<Item = BlockTime> + '_ {
    notarization.votes().filter_map(|vote| match vote.statement {
        Statement::Notarize { time, .. } => Some(time),
        Statement::Nullify { .. } | Statement::Finalize { .. } => None,
    })
}

/// The view of the highest notarization that a voter of a nullification held.
pub(crate) fn highest(nullification: &Nullification) -> u64 {
    let held = nullification.votes().filter_map(|vote| match vote.statement {
        Statement::Nullify { highest, .. } => Some(highest.0),
        Statement::Notarize { .. } | Statement::Finalize { .. } => None,
    });
    held.max().unwrap_or(0)
}

/// The leaders of an epoch; view v is led by entry v mod n.
pub(crate) fn leaders(network: NetworkId, epoch: Epoch, validators: usize) -> Vec<ValidatorIndex> {
    let mut rng = Rng::new(hash("leader order", &(network, epoch)).0);
    let mut order: Vec<ValidatorIndex> = (0..validators as u16).map(ValidatorIndex).collect();
    for count in (2..=validators).rev() {
        order.swap(count - 1, rng.below(count as u64) as usize);
    }
    order
}
