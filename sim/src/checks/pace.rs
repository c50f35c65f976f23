//! Checks that accounts with very few chips cannot grow the chain quickly, however many there are.

use bitcraps_protocol::chain::Body;
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::time::Time;

use super::{Check, Verdict};
use crate::adversary::{PAYING_PUPPETS, puppet};

/// The bytes that the puppets may use at once: the shared allowance, what one chip saves, and a block.
const BURST_BYTES: u64 = 256_000 + PAYING_PUPPETS * 14_400 + 64 * 1024;

/// The bytes that they may use each second, with a margin for fast clocks.
const BYTES_PER_SECOND: u64 = 2_000;

/// The bytes of the puppets' final transactions.
#[derive(Clone, Debug)]
pub(super) struct Pace {
    puppets: SortedSet<PeerId>,
    bytes: u64,
    /// Number of times that a node has reset their allowances.
    restarts: u64,
}

impl Pace {
    pub(super) fn new() -> Self {
        let puppets = (0..PAYING_PUPPETS).map(|index| puppet(index).peer()).collect();
        Self { puppets, bytes: 0, restarts: 0 }
    }

    /// Records that a node continues from a snapshot, which refills its allowances.
    pub(super) const fn refilled(&mut self) {
        self.restarts += 1;
    }

    /// Checks a final block.
    pub(super) fn body(&mut self, now: Time, body: &Body) -> Verdict {
        let of_puppets = body
            .transactions
            .iter()
            .filter(|signed| signed.read().is_ok_and(|it| self.puppets.contains(&it.sender.peer)));
        self.bytes += of_puppets.map(|signed| signed.size() as u64).sum::<u64>();
        let allowed =
            (1 + self.restarts) * BURST_BYTES + now.as_micros() * BYTES_PER_SECOND / 1_000_000;
        if self.bytes > allowed {
            let message =
                format!("accounts with one chip have used {} bytes of {allowed}", self.bytes);
            return Err(Check::Bounds.broken(message));
        }
        Ok(())
    }
}
