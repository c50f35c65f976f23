//! The blocks that a jump has overtaken (`docs/going-back.md`, J6).
//!
//! A jump may build on blocks that a validator lacks. Any peer may have them, but also the final
//! blocks of a lost branch, whose certificates are just as valid. From a peer that is no validator,
//! it therefore takes only what is provably on the branch of its tip.

use crate::consensus::branches::{is_certified, is_jump};
use crate::consensus::{Consensus, Decided};
use crate::link::LinkId;

impl Consensus {
    /// Whether this validator has jumped, and lacks blocks up to its tip.
    pub(in crate::consensus) fn lacks_ancestors(&self) -> bool {
        self.is_between_branches() && self.tree.path(&self.tip().hash).is_err()
    }

    /// Whether it takes only a [`proven_prefix`](Self::proven_prefix) of the blocks on this link.
    pub(in crate::consensus) fn needs_proof_from(&self, link: LinkId) -> bool {
        self.lacks_ancestors()
            && self.sync.peer(link).is_none_or(|peer| self.validators.index(&peer).is_none())
    }

    /// The number of leading blocks that are on the branch of the tip. Verifies at most one
    /// certificate.
    pub(in crate::consensus) fn proven_prefix(&self, blocks: &[Decided]) -> usize {
        let tip = self.tip();
        let missing = self.tree.path(&tip.hash).err();
        let is_missing = |decided: &Decided| Some(decided.block.hash()) == missing;
        // Between two jumps there is one chain. The last jump may have cut it off above the tip.
        let shares_chain = |decided: &Decided| {
            let view = decided.block.header.view;
            let is_kept = view <= tip.view || !is_jump(tip.view, self.view);
            decided.finalization.is_some()
                && is_kept
                && !is_jump(view, tip.view)
                && !is_jump(tip.view, view)
        };
        let is_link = |pair: &&[Decided]| pair[1].block.header.parent.hash == pair[0].block.hash();
        let linked = 1 + blocks.windows(2).take_while(is_link).count();
        let is_on_branch = |decided: &Decided| is_missing(decided) || shares_chain(decided);
        let Some(last) = blocks.iter().take(linked).rposition(is_on_branch) else { return 0 };
        // Hashes link the earlier blocks to this one, so its proof covers them too.
        let decided = &blocks[last];
        let is_proven =
            is_missing(decided) || is_certified(decided, &self.validators, &self.context);
        if is_proven { last + 1 } else { 0 }
    }
}
