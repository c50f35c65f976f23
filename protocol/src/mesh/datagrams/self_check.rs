//! Checks the windows and the timers of a datagram link.

use super::Datagrams;
use crate::self_check::{Checked, at_most, counted, ensure};

const MAX_WINDOW: usize = 256;
const FRAME_BYTES: usize = 65_544;

impl Datagrams {
    /// The driver holds `unsent` datagrams of this link.
    pub(crate) fn self_check(&self, unsent: usize) -> Checked {
        counted("datagrams at the driver", self.handed.len(), unsent)?;
        ensure!((2..=16).contains(&self.window), "the window has {} datagrams", self.window);
        at_most("unacknowledged datagrams", self.under_way.len(), MAX_WINDOW)?;
        for (age, datagram) in (1..).zip(self.under_way.iter().rev()) {
            let number = datagram.number;
            ensure!(number.wrapping_add(age) == self.next, "datagram {number} is out of sequence");
            let has_timer = datagram.left.is_some() || self.handed.contains(&Some(number));
            ensure!(has_timer || datagram.has_come, "datagram {number} has no timer");
        }
        for number in self.early.keys() {
            let ahead = usize::from(number.wrapping_sub(self.expected));
            ensure!((1..MAX_WINDOW).contains(&ahead), "a buffered datagram is {ahead} ahead");
        }
        let is_scheduled = self.unacknowledged == 0 || self.acknowledge_at.is_some();
        ensure!(is_scheduled, "a datagram's acknowledgement has no timer");
        at_most("bytes of an arriving frame", self.frame.len(), FRAME_BYTES)
    }
}
