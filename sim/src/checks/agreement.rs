//! Checks that there is one chain: all sound nodes finalize the same block at each height, also
//! after restarts; each block has the previous one as its parent; and no block is final that a
//! quorum has promised not to finalize.

use bitcraps_protocol::block::{BlockHash, Closing, Header, Height, View};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::identity::{Epoch, NetworkId};

use super::{Check, Known, Verdict};

/// The chain, put together from the reports of all sound nodes.
#[derive(Clone, Debug)]
pub(super) struct Agreement {
    blocks: Known<Height, (View, BlockHash)>,
    /// Newest final height of each node.
    newest: Vec<Height>,
    /// Nodes that have just restarted and have not reported a block yet.
    resumed: SortedSet<usize>,
    /// Nodes that skipped blocks, and have not yet written that they fetched the state after them.
    leaps: Known<usize, (Height, Height)>,
    /// Blocks with a finalization of their own. Closing blocks use the next epoch's first views.
    certified: Known<(Epoch, View), BlockHash>,
    /// Nullified views, each with the view of the highest notarization that its voters held.
    nullified: Known<(Epoch, View), View>,
}

impl Agreement {
    pub(super) fn new(network: NetworkId, nodes: usize) -> Self {
        Self {
            blocks: [(Height(0), (View(0), network))].into(),
            newest: vec![Height(0); nodes],
            resumed: SortedSet::new(),
            leaps: Known::new(),
            certified: Known::new(),
            nullified: Known::new(),
        }
    }

    /// Checks a final block that a node reports. It must report all heights in order, except when
    /// it fetches a state. A single validator may find while it starts that the votes in its
    /// journal make blocks final, and may then report its newest height again.
    pub(super) fn finalized(
        &mut self,
        node: usize,
        height: Height,
        view: View,
        hash: BlockHash,
    ) -> Verdict {
        let newest = core::mem::replace(&mut self.newest[node], height);
        let begins = self.resumed.remove(&node);
        if height <= newest && !begins {
            return Err(out_of_order(height, newest));
        }
        if height > newest.next() {
            self.leaps.insert(node, (newest, height));
        }
        self.agree(height, view, hash)
    }

    /// Records that a node starts to write a fetched state, after the block of this height.
    pub(super) fn fetched(&mut self, node: usize, height: Height) {
        if self.leaps.get(&node).is_some_and(|(_, to)| *to == height) {
            self.leaps.remove(&node);
        }
    }

    /// Checks a node once it has executed all actions of an event.
    pub(super) fn came_to_rest(&mut self, node: usize) -> Verdict {
        self.resumed.remove(&node);
        self.leaps.get(&node).map_or(Ok(()), |(from, to)| Err(out_of_order(*to, *from)))
    }

    /// Records a restart at this height, which may be lower than the node has reported.
    pub(super) fn restarted(&mut self, node: usize, height: Height) {
        self.newest[node] = height;
        self.resumed.insert(node);
        self.leaps.remove(&node);
    }

    /// Checks a final block that a node writes.
    pub(super) fn decided(&mut self, header: &Header) -> Verdict {
        self.agree(header.height, header.view, header.hash())?;
        let before = Height(header.height.0.saturating_sub(1));
        let Some((view, hash)) = self.blocks.get(&before).copied() else { return Ok(()) };
        if header.parent.hash != hash {
            let message = format!(
                "the parent of the block of height {} is not the block of height {before}",
                header.height
            );
            return Err(Check::Linkage.broken(message));
        }
        if header.view <= view || header.parent.view != view {
            let message = format!("view {} follows view {view} on the chain", header.view);
            return Err(Check::Linkage.broken(message));
        }
        Ok(())
    }

    /// Records that a block has a finalization of its own.
    pub(super) fn certified(&mut self, epoch: Epoch, view: View, block: BlockHash) -> Verdict {
        let known = *self.certified.entry((epoch, view)).or_insert(block);
        if known != block {
            return Err((
                Check::Agreement,
                format!("two blocks of view {view} have finalizations"),
            ));
        }
        let mut later = self.nullified.range((epoch, view)..=(epoch, View(u64::MAX)));
        match later.find(|(_, highest)| **highest < view) {
            Some(((_, nullified), highest)) => Err(broken_promise(view, *nullified, *highest)),
            None => Ok(()),
        }
    }

    /// A quorum has nullified a view, and so promised to finalize no view after `highest` up to it.
    pub(super) fn nullified(&mut self, epoch: Epoch, view: View, highest: View) -> Verdict {
        let known = self.nullified.entry((epoch, view)).or_insert(highest);
        *known = highest.min(*known);
        match self.certified.range((epoch, highest.next())..=(epoch, view)).next() {
            Some(((_, certified), _)) => Err(broken_promise(*certified, view, highest)),
            None => Ok(()),
        }
    }

    /// Records the block that an epoch's end names as final.
    pub(super) fn ended(&mut self, closing: &Closing) -> Verdict {
        self.agree(closing.height, closing.last.view, closing.last.hash)
    }

    /// Checks a block that some node considers final.
    pub(super) fn agree(&mut self, height: Height, view: View, hash: BlockHash) -> Verdict {
        let known = *self.blocks.entry(height).or_insert((view, hash));
        if known != (view, hash) {
            let message = format!(
                "two blocks of height {height}: {} of view {} and {} of view {view}",
                known.1.short(),
                known.0,
                hash.short()
            );
            return Err(Check::Agreement.broken(message));
        }
        Ok(())
    }
}

fn out_of_order(height: Height, after: Height) -> (Check, String) {
    Check::Linkage.broken(format!("height {height} is reported as final after height {after}"))
}

fn broken_promise(certified: View, nullified: View, highest: View) -> (Check, String) {
    let message = format!(
        "view {certified} is finalized, although all views after {highest} up to {nullified} are \
         nullified"
    );
    Check::Linkage.broken(message)
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::block::Parent;
    use bitcraps_protocol::time::BlockTime;
    use bitcraps_protocol::wire::Hash;

    use super::*;

    const A: BlockHash = Hash([1; 32]);
    const B: BlockHash = Hash([2; 32]);

    fn agreement() -> Agreement {
        Agreement::new(Hash([9; 32]), 2)
    }

    fn check(verdict: Verdict) -> Option<Check> {
        verdict.err().map(|(check, _)| check)
    }

    #[test]
    fn two_nodes_with_two_blocks_of_one_height_disagree() {
        let mut agreement = agreement();
        assert_eq!(check(agreement.finalized(0, Height(1), View(1), A)), None);
        assert_eq!(check(agreement.finalized(1, Height(1), View(1), A)), None);
        assert_eq!(check(agreement.finalized(0, Height(2), View(2), A)), None);
        assert_eq!(check(agreement.finalized(1, Height(2), View(2), B)), Some(Check::Agreement));
    }

    #[test]
    fn conflicting_finalization_after_a_crash_is_caught() {
        let mut agreement = agreement();
        assert_eq!(check(agreement.finalized(0, Height(1), View(1), A)), None);
        agreement.restarted(0, Height(0));
        assert_eq!(check(agreement.finalized(0, Height(1), View(3), B)), Some(Check::Agreement));
    }

    #[test]
    fn newest_block_may_be_repeated_only_on_restart() {
        let mut agreement = agreement();
        assert_eq!(check(agreement.finalized(0, Height(1), View(1), A)), None);
        agreement.restarted(0, Height(1));
        assert_eq!(check(agreement.finalized(0, Height(1), View(1), A)), None);
        assert_eq!(check(agreement.finalized(0, Height(1), View(1), A)), Some(Check::Linkage));
        agreement.restarted(0, Height(1));
        assert_eq!(check(agreement.came_to_rest(0)), None);
        assert_eq!(check(agreement.finalized(0, Height(1), View(1), A)), Some(Check::Linkage));
        agreement.restarted(0, Height(1));
        assert_eq!(check(agreement.finalized(0, Height(2), View(2), A)), None);
        assert_eq!(check(agreement.finalized(0, Height(2), View(2), A)), Some(Check::Linkage));
    }

    #[test]
    fn heights_are_consecutive_except_after_state_sync() {
        let mut agreement = agreement();
        assert_eq!(check(agreement.finalized(0, Height(2), View(2), A)), None);
        assert_eq!(check(agreement.came_to_rest(1)), None);
        assert_eq!(check(agreement.came_to_rest(0)), Some(Check::Linkage));
        agreement.fetched(0, Height(3));
        assert_eq!(check(agreement.came_to_rest(0)), Some(Check::Linkage), "another state");
        agreement.fetched(0, Height(2));
        assert_eq!(check(agreement.came_to_rest(0)), None);
        assert_eq!(check(agreement.finalized(0, Height(2), View(2), A)), Some(Check::Linkage));
    }

    #[test]
    fn block_must_extend_its_parent_in_a_later_view() {
        let header = |view: u64, parent: Parent| Header {
            network: Hash([9; 32]),
            epoch: Epoch(0),
            view: View(view),
            height: Height(1),
            parent,
            time: BlockTime(0),
            body: Hash::default(),
            commitments: Default::default(),
            justification: Hash::default(),
        };
        let genesis = Parent { view: View(0), hash: Hash([9; 32]) };
        assert_eq!(check(agreement().decided(&header(3, genesis))), None);
        let stranger = Parent { view: View(0), hash: A };
        assert_eq!(check(agreement().decided(&header(3, stranger))), Some(Check::Linkage));
        assert_eq!(check(agreement().decided(&header(0, genesis))), Some(Check::Linkage));
    }

    #[test]
    fn nothing_is_finalized_inside_a_nullified_range_in_either_order() {
        let mut agreement = agreement();
        assert_eq!(check(agreement.nullified(Epoch(0), View(9), View(4))), None);
        assert_eq!(check(agreement.certified(Epoch(0), View(4), A)), None);
        assert_eq!(check(agreement.certified(Epoch(0), View(10), A)), None);
        assert_eq!(check(agreement.certified(Epoch(0), View(5), A)), Some(Check::Linkage));
        assert_eq!(check(agreement.nullified(Epoch(0), View(12), View(9))), Some(Check::Linkage));
        assert_eq!(check(agreement.certified(Epoch(0), View(4), B)), Some(Check::Agreement));
        assert_eq!(check(agreement.certified(Epoch(1), View(5), B)), None, "another epoch");
    }
}
