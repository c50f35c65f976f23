//! Checks the size of the parked transactions, and that each link's queue will move.

use super::Parked;
use crate::chain::Chain;
use crate::self_check::{Checked, OpenLinks, at_most, counted, ensure};
use crate::wire::limits::MESSAGE_BYTES;

impl Parked {
    pub(crate) fn self_check(&self, chain: &Chain, open: &OpenLinks) -> Checked {
        open.include("a parked transaction", self.queues.keys().copied())?;
        let (mut bytes, mut indexed, mut checks) = (0, 0, 0);
        for (link, queue) in &self.queues {
            at_most("parked transactions of one link", queue.len(), 512)?;
            let first = queue.front().and_then(|entry| entry.check);
            let will_move = first.is_some_and(|check| chain.is_checking(&check));
            ensure!(
                will_move,
                "the parked transactions of link {link} wait for no signature check"
            );
            for entry in queue {
                bytes += entry.bytes();
                indexed += usize::from(self.contains(*link, entry.id));
                checks += usize::from(entry.check.is_some());
            }
        }
        // Copies share an id.
        ensure!(self.ids.len() <= indexed, "an id outlives its parked transaction");
        // Unit tests hold further checks, to congest a node.
        if !cfg!(test) {
            counted("held signature checks", chain.held_checks(), checks)?;
        }
        counted("bytes of parked transactions", self.bytes, bytes)?;
        // The last one may cross the limit.
        at_most("bytes of parked transactions", bytes, (3 << 20) + MESSAGE_BYTES)
    }
}
