//! Checks a network whose validators go back in time, so that its final blocks form a tree.

use std::iter::successors;

use bitcraps_protocol::block::{BlockHash, Header, View};
use bitcraps_protocol::chain::State;
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::consensus::{Decided, Evidence, Statement, ValidatorSet, Vote};
use bitcraps_protocol::identity::{Context, Epoch, PeerId};
use bitcraps_protocol::time::Time;

use super::{Check, Verdict};
use crate::oracle::{Oracle, contradict};

/// Whether a jump lies between two views.
pub(crate) const fn is_jump(from: View, to: View) -> bool {
    to.0.saturating_sub(from.0) >= 1 << 20
}

/// The final blocks and the votes of all branches.
#[derive(Debug, Default)]
pub(crate) struct Branches {
    blocks: SortedMap<BlockHash, Decided>,
    /// When each block first became final.
    times: SortedMap<BlockHash, Time>,
    newest: Option<BlockHash>,
    /// The views whose coins have decided rolls, and the blocks of those.
    coins: SortedMap<(Epoch, View), BlockHash>,
    /// The votes in each node's journals.
    votes: SortedMap<usize, SortedMap<Statement, Vote>>,
    /// The lost votes that each node may contradict.
    excused: SortedMap<usize, Vec<Statement>>,
    /// The nodes that have contradicted one. Peers that saw both votes rightly accuse them.
    equivocators: SortedSet<usize>,
}

impl Branches {
    /// Adds a final block, and checks that no other branch has used its coin.
    pub(crate) fn add(&mut self, now: Time, decided: Decided) -> Verdict {
        let Header { epoch, view, commitments, .. } = decided.block.header;
        let hash = decided.block.hash();
        if self.blocks.insert(hash, decided).is_some() {
            return Ok(());
        }
        self.times.insert(hash, now);
        self.newest = Some(hash);
        if commitments.has_rolls
            && let Some(other) = self.coins.insert((epoch, view), hash)
        {
            let [old, new] = [other, hash].map(|block| self.describe(block));
            let message = format!("the dice repeat: two branches have rolls in {old} and {new}");
            return Err(Check::Dice.broken(message));
        }
        Ok(())
    }

    /// Adds a vote that a node has cast. Returns whether it is new.
    pub(crate) fn add_vote(&mut self, node: usize, vote: Vote) -> bool {
        let mut excused = self.excused.get(&node).into_iter().flatten();
        if excused.any(|lost| contradict(lost, &vote.statement)) {
            self.equivocators.insert(node);
        }
        self.votes.entry(node).or_default().insert(vote.statement, vote).is_none()
    }

    /// Keeps the votes that a node has cast from this view on out of the [`evidence`](Self::evidence).
    pub(crate) fn excuse_votes(&mut self, node: usize, from: View) {
        let lost = self.votes.entry(node).or_default().take_if(|it, _| it.view() >= from);
        self.excused.entry(node).or_default().extend(lost.into_keys());
    }

    pub(crate) fn has(&self, block: BlockHash) -> bool {
        self.blocks.contains_key(&block)
    }

    /// Returns the block that was finalized last.
    pub(crate) const fn newest(&self) -> Option<BlockHash> {
        self.newest
    }

    /// Names a block, and says when it was made.
    pub(crate) fn describe(&self, block: BlockHash) -> String {
        let name = format!("block {}", block.short());
        let Some((decided, time)) = self.blocks.get(&block).zip(self.times.get(&block)) else {
            return name;
        };
        let Header { height, view, .. } = decided.block.header;
        let seconds = time.as_micros() as f64 / 1e6;
        format!("{name} (height {height}, view {view}, final at {seconds:.3} s)")
    }

    /// Returns the first view with a block after the last jump on the branch of `tip`.
    pub(crate) fn last_jump(&self, tip: BlockHash) -> View {
        let mut headers = self.branch(tip).map(|it| &it.block.header);
        headers.find(|it| is_jump(it.parent.view, it.view)).map_or(View(0), |it| it.view)
    }

    /// Whether `block` is `tip` or one of its ancestors, including the genesis.
    pub(crate) fn contains(&self, tip: BlockHash, block: BlockHash) -> bool {
        tip == block || self.branch(tip).any(|it| it.block.header.parent.hash == block)
    }

    /// Lets a new `oracle` execute the branch of `tip`, and checks the state after it.
    pub(crate) fn check_state(
        &self,
        mut oracle: Oracle,
        tip: &Header,
        state: &State,
        peer_of: impl Fn(usize) -> PeerId,
    ) -> Verdict {
        self.branch(tip.hash()).for_each(|decided| oracle.candidate(&decided.block));
        oracle.finalized(tip);
        while oracle.advance().map_err(|(_, finding)| finding)?.is_some() {}
        if !oracle.state(0, tip.height, state, true)? {
            return Err(
                Check::Durability.broken("no node has stored some blocks of the branch".into())
            );
        }
        let mut marked = state.reconfiguration().into_iter().flat_map(|it| it.marks.keys());
        match marked.find(|peer| self.equivocators.iter().all(|node| peer_of(*node) != **peer)) {
            Some(peer) => {
                Err(Check::Accountability.broken(format!("honest validator {peer:?} is marked")))
            }
            None => Ok(()),
        }
    }

    /// Returns two contradicting votes of each of these validators that has some. Where faults are
    /// tolerated, it prefers a pair without a jump, which no rule excuses.
    pub(crate) fn evidence(&self, validators: &ValidatorSet, context: &Context) -> Vec<Evidence> {
        let jumps = |vote: &Vote| matches!(vote.statement, Statement::Nullify { view, highest } if is_jump(highest, view));
        let is_valid = |vote: &Vote| vote.verify(validators, context).is_some();
        let of_node = |votes: &SortedMap<Statement, Vote>| {
            let mut pairs = Vec::new();
            for (nth, second) in votes.values().enumerate() {
                let mut earlier = votes.values().take(nth);
                let first = earlier.rfind(|it| contradict(&it.statement, &second.statement));
                pairs.extend(first.map(|first| [*first, *second]));
            }
            pairs.sort_by_key(|pair| pair.iter().any(jumps) == (validators.faults() == 0));
            let [first, second] = pairs.into_iter().rfind(|pair| pair.iter().all(is_valid))?;
            Some(Evidence { first, second })
        };
        self.votes.values().filter_map(of_node).collect()
    }

    /// Returns the blocks from `tip` down to height 1.
    fn branch(&self, tip: BlockHash) -> impl Iterator<Item = &Decided> {
        successors(self.blocks.get(&tip), |it| self.blocks.get(&it.block.header.parent.hash))
    }
}
