//! Checks the sizes of a link's lanes, and its index of queued broadcasts.

use super::{Lanes, MESSAGE_COST_BYTES, Queue, Waiting};
use crate::self_check::{Checked, at_most, counted, ensure};

impl Lanes {
    pub(crate) fn self_check(&self, configured_bytes: usize, is_client: bool) -> Checked {
        let limit = if is_client { configured_bytes / 4 } else { configured_bytes };
        ensure!(self.lane_bytes == limit, "a lane takes {} bytes, not {limit}", self.lane_bytes);
        for Queue { messages, bytes } in self.queues() {
            let sizes = messages.iter().map(|message| message.packet.len() + MESSAGE_COST_BYTES);
            counted("bytes in a lane", *bytes, sizes.sum())?;
            // A lane may have been filled before its peer turned out to be a light node.
            if messages.len() > 1 {
                at_most("bytes in a lane", *bytes, configured_bytes)?;
            }
        }
        let mut queued = 0;
        for id in self.messages().filter_map(|message| message.id) {
            ensure!(self.broadcasts.contains_key(&id), "a queued broadcast is not indexed");
            queued += 1;
        }
        counted("queued broadcasts", self.broadcasts.len(), queued)?;
        at_most("messages that have overtaken the sync lane", self.overtakes, 16)
    }

    /// Whether a queued message still has to be sent.
    pub(crate) fn has_unsent(&self) -> bool {
        let is_needed = |id| self.broadcasts.get(&id) == Some(&true);
        self.messages().any(|message| message.id.is_none_or(is_needed))
    }

    fn queues(&self) -> impl Iterator<Item = &Queue> {
        self.lanes.iter().flat_map(|lanes| lanes.iter())
    }

    fn messages(&self) -> impl Iterator<Item = &Waiting> {
        self.queues().flat_map(|queue| &queue.messages)
    }
}
