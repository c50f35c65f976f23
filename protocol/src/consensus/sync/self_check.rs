//! Checks the requests for blocks, and the summaries of what neighbours claim.

use super::Sync;
use crate::consensus::tree::Tree;
use crate::self_check::{Checked, OpenLinks, at_most, ensure};

impl Sync {
    pub(crate) fn self_check(&self, tree: &Tree) -> Checked {
        let open = OpenLinks::new(self.links());
        open.include("a delayed response", self.delayed.keys().copied())?;
        open.include("a request for final blocks", self.fetch.as_ref().map(|fetch| fetch.link))?;
        at_most("blocks that are fetched by hash", self.wanted.len(), 16)?;
        for (hash, wanted) in &self.wanted {
            ensure!(tree.header(hash).is_none(), "a block is requested although it has arrived");
            open.include("a neighbour's wait for a block", wanted.asked_by.iter().copied())?;
        }
        let claimed = self.links.values().filter_map(|link| Some(link.status?.finalized)).max();
        ensure!(
            self.claimed == claimed,
            "the highest height that a neighbour claims is {claimed:?}, not {:?}",
            self.claimed
        );
        for link in self.links.values() {
            ensure!(link.view <= self.claimed_view, "a neighbour's higher view is overlooked");
            ensure!(link.rank <= self.last_rank, "a demoted neighbour would not come last");
            at_most("doublings of a block request's timeout", link.backoff as usize, 2)?;
        }
        Ok(())
    }
}
