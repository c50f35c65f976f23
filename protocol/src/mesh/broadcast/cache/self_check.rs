//! Checks the size and the indexes of the message cache.

use super::{Cache, MESSAGE_COST_BYTES};
use crate::self_check::{Checked, at_most, counted, ensure};

impl Cache {
    pub(crate) fn self_check(&self, max_bytes: usize) -> Checked {
        let (mut bytes, mut serials) = (0, 0);
        for (turn, cached) in self.messages.values() {
            bytes += cached.packet.len() + MESSAGE_COST_BYTES;
            if let Some(serial) = cached.serial {
                let is_indexed = self.serials.contains(&(serial.series, serial.number, *turn));
                ensure!(is_indexed, "a cached message cannot become obsolete");
                serials += 1;
            }
        }
        counted("bytes of cached gossip", self.bytes, bytes)?;
        counted("cached messages in the eviction order", self.turns.len(), self.messages.len())?;
        counted("cached messages with a serial number", self.serials.len(), serials)?;
        if self.messages.len() > 1 {
            at_most("bytes of cached gossip", bytes, max_bytes)?;
        }
        Ok(())
    }
}
