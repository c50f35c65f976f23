//! Checks a network whose validators go back in time, so that its final blocks form a tree.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;

use bitcraps_protocol::block::{BlockHash, Header, View};
use bitcraps_protocol::chain::{Accusation, State};
use bitcraps_protocol::consensus::{Decided, Evidence, Vote};
use bitcraps_protocol::identity::Epoch;

use super::{Check, Verdict};
use crate::oracle::{Oracle, contradict};

/// The final blocks of all branches.
#[derive(Debug, Default)]
pub(crate) struct Branches {
    blocks: BTreeMap<BlockHash, Decided>,
    /// The views whose coins have decided rolls.
    coins: BTreeSet<(Epoch, View)>,
}

impl Branches {
    /// Adds a final block, and checks that no other branch has used its coin.
    pub(crate) fn add(&mut self, decided: Decided) -> Verdict {
        let Header { epoch, view, commitments, .. } = decided.block.header;
        let is_new = self.blocks.insert(decided.block.hash(), decided).is_none();
        if is_new && commitments.has_rolls && !self.coins.insert((epoch, view)) {
            let message = format!("the dice repeat: two branches have rolls in view {view}");
            return Err((Check::Dice, message));
        }
        Ok(())
    }

    /// Whether `block` is `tip` or one of its ancestors, including the genesis.
    pub(crate) fn contains(&self, tip: BlockHash, block: BlockHash) -> bool {
        tip == block || self.branch(tip).any(|it| it.block.header.parent.hash == block)
    }

    /// Lets a new `oracle` execute the branch of `tip`, and checks the state after it.
    pub(crate) fn check_state(&self, mut oracle: Oracle, tip: &Header, state: &State) -> Verdict {
        self.branch(tip.hash()).for_each(|decided| oracle.candidate(&decided.block));
        oracle.finalized(tip);
        while oracle.advance().map_err(|(_, finding)| finding)?.is_some() {}
        if !oracle.state(0, tip.height, state, true)? {
            return Err((Check::Durability, "no node has stored some blocks of the branch".into()));
        }
        match state
            .reconfiguration()
            .and_then(|reconfiguration| reconfiguration.marks.keys().next())
        {
            Some(peer) => {
                Err((Check::Accountability, format!("honest validator {peer:?} is marked")))
            }
            None => Ok(()),
        }
    }

    /// Returns a proof that a validator's jump in the epoch of `tip` contradicts a lost vote.
    pub(crate) fn accusation(&self, tip: &Header) -> Option<(Vote, Accusation)> {
        let is_current = |decided: &&Decided| decided.block.header.epoch == tip.epoch;
        let finalized = || self.blocks.values().filter(is_current).flat_map(|it| &it.finalization);
        let skipped = self.branch(tip.hash()).take_while(is_current);
        let mut jumps =
            skipped.filter_map(|it| it.block.justification.skipped.as_ref()?.votes().next());
        jumps.find_map(|second| {
            let mut votes = finalized().filter_map(|it| it.votes().next());
            let first = votes.find(|first| contradict(&first.statement, &second.statement))?;
            let votes = Box::new(Evidence { first, second });
            Some((second, Accusation::Votes { epoch: tip.epoch, votes }))
        })
    }

    /// Returns the blocks from `tip` down to height 1.
    fn branch(&self, tip: BlockHash) -> impl Iterator<Item = &Decided> {
        successors(self.blocks.get(&tip), |it| self.blocks.get(&it.block.header.parent.hash))
    }
}
