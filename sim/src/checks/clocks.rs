//! Checks block times against the true time: the time of a block lies between the clocks of two
//! honest validators (`protocol/docs/consensus.md`, "Block time").

use bitcraps_protocol::block::{BlockHash, Header, Height};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::consensus::Block;
use bitcraps_protocol::time::Time;

use super::{Check, Verdict};
use crate::oracle::stated_times;
use crate::world::SimNode;
use bitcraps_protocol::cluster::START_UNIX_MS;

/// Allows for clocks that round to milliseconds.
const ROUNDING_MS: i64 = 5;

/// The clock errors so far, and the times at which blocks were proposed.
#[derive(Clone, Debug)]
pub(super) struct Clocks {
    /// The largest drift of a clock, in either direction.
    drift_ppm: i64,
    /// The lowest and the highest error of a wall clock so far, in milliseconds.
    errors: Option<(i64, i64)>,
    /// When a sound node first stored each block that may still get a final child.
    stored: SortedMap<(Height, BlockHash), Time>,
}

impl Clocks {
    pub(super) fn new(nodes: &[SimNode]) -> Self {
        let drift_ppm = nodes.iter().map(|it| it.clock.drift_ppm.abs()).max().unwrap_or(0);
        Self { drift_ppm, errors: None, stored: SortedMap::new() }
    }

    /// Records that a node's wall clock reads `unix_ms`.
    pub(super) fn read(&mut self, now: Time, unix_ms: u64) {
        let error = unix_ms as i64 - true_ms(now);
        let (lowest, highest) = self.errors.unwrap_or((error, error));
        self.errors = Some((lowest.min(error), highest.max(error)));
    }

    /// Records that a sound node stores a block, which it does before it votes for it.
    pub(super) fn stored(&mut self, now: Time, header: &Header) {
        self.stored.entry((header.height, header.hash())).or_insert(now);
    }

    /// Checks the next final block.
    pub(super) fn decided(&mut self, now: Time, block: &Block) -> Verdict {
        let header = &block.header;
        let voted = self.stored.get(&(Height(header.height.0 - 1), header.parent.hash)).copied();
        self.stored = self.stored.split_off(&(header.height, BlockHash::default()));
        let Some((lowest, highest)) = self.errors else { return Ok(()) };
        let slack = ROUNDING_MS + (now.as_micros() / 1_000) as i64 * self.drift_ppm / 1_000_000;
        // Each block is at least 1 ms after its parent, and the first one after the genesis.
        let latest = true_ms(now) + highest.max(0) + slack + header.height.0 as i64;
        // A validator that does not know the time yet states zero.
        let parent = block.justification.parent.as_ref();
        let voted =
            voted.filter(|_| parent.is_some_and(|it| stated_times(it).all(|time| time.0 > 0)));
        let earliest = voted.map_or(0, |voted| true_ms(voted) + lowest - slack);
        if !i64::try_from(header.time.0).is_ok_and(|time| (earliest..=latest).contains(&time)) {
            let message = format!(
                "the final block of height {} has the time {}, but honest clocks showed {earliest} \
                 to {latest}",
                header.height, header.time.0
            );
            return Err(Check::BlockTime.broken(message));
        }
        Ok(())
    }
}

const fn true_ms(now: Time) -> i64 {
    (START_UNIX_MS + now.as_micros() / 1_000) as i64
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::identity::Epoch;
    use bitcraps_protocol::time::BlockTime;

    use super::*;
    use crate::oracle::testing::Network;

    #[test]
    fn a_block_time_lies_between_the_votes_for_its_parent_and_now() {
        let mut network = Network::new(1);
        network.open_table();
        let (parent, mut block) =
            (*network.oracle.header(Height(1)).unwrap(), network.build(Epoch(0)));
        let second = |count: u64| Time::from_micros(count * 1_000_000);
        for (millis, is_valid) in [(900, false), (1_000, true), (2_500, true), (2_600, false)] {
            let mut clocks = Clocks::new(&[]);
            clocks.read(Time::ZERO, START_UNIX_MS);
            clocks.read(Time::ZERO, START_UNIX_MS + 500);
            clocks.stored(second(1), &parent);
            block.header.time = BlockTime(START_UNIX_MS + millis);
            assert_eq!(clocks.decided(second(2), &block).is_ok(), is_valid, "at {millis} ms");
        }
    }
}
