//! Checks that messages are held for at most 4 ms, in batches of at most 32.

use alloc::boxed::Box;
use core::time::Duration;

use super::Batching;
use crate::link_map::LinkMap;
use crate::mesh::Rate;
use crate::mesh::link::Link;
use crate::self_check::{Checked, at_most, due_within, ensure};
use crate::time::Time;

impl Batching {
    pub(crate) fn self_check(&self, now: Time, links: &LinkMap<Box<Link>>) -> Checked {
        self.unheld.self_check("unbatched messages", Rate { burst: 8, per_second: 1_000 })?;
        for (id, link) in links.iter().filter(|(_, link)| link.batching.is_holding()) {
            ensure!(self.holding.contains(id), "the held messages of link {id} are not listed");
            ensure!(!link.has_datagrams(), "a datagram link holds messages for a batch");
            ensure!(link.batching.is_supported, "messages are held for a peer without batches");
            at_most("held messages", link.batching.held, 31)?;
        }
        if !self.holding.is_empty() {
            due_within("a batch", self.due, now, Duration::from_millis(4))?;
        }
        Ok(())
    }
}
