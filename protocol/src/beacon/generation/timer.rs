//! The timer of a stage under rules 5 (`docs/dice.md`, D1 to D3).
//!
//! The state's encoding is fixed, so a running timer is packed into the stage's
//! `until` (`docs/formats.md`, "The chain"). Read as a height, that value is never reached.

use super::{Generation, MEMBERS, STAGE_TIMEOUT_BLOCKS, Stage};
use crate::block::Height;
use crate::time::BlockTime;

/// The block time without a record after which a stage with enough records ends.
const STAGE_TIMEOUT_MS: u64 = 5_000;

/// The bit of `until` that marks a running timer.
const RUNNING: u64 = 1 << 63;

/// The number of low bits that keep the stage's last height. The time is above them.
const HEIGHT_BITS: u32 = 8;
const HEIGHT_MASK: u64 = (1 << HEIGHT_BITS) - 1;
const MAX_TIME_MS: u64 = !RUNNING >> HEIGHT_BITS;

// A timer runs only before the last height, which these bits therefore identify.
const _: () = assert!(STAGE_TIMEOUT_BLOCKS + MEMBERS as u64 <= HEIGHT_MASK);

impl Stage {
    /// Returns the block time at which the stage ends unless another record arrives. `None` while
    /// no timer runs, and so always before rules 5.
    pub const fn ends_at(self) -> Option<BlockTime> {
        match self {
            Self::Dealing { until } | Self::Attesting { until } if until.0 & RUNNING != 0 => {
                Some(BlockTime((until.0 & !RUNNING) >> HEIGHT_BITS))
            }
            Self::Dealing { .. } | Self::Attesting { .. } | Self::Active | Self::Exhausted => None,
        }
    }
}

impl Generation {
    /// Starts, stops or expires the stage's timer in the block at `height` and `time`. Under rules
    /// 5, this precedes [`advance`](Self::advance) in every block.
    #[doc(hidden)]
    pub fn update_timer(&mut self, height: Height, time: BlockTime, has_record: bool) {
        if !self.awaits_deadline() {
            return;
        }
        let ends_at = self.stage.ends_at();
        let (Stage::Dealing { until } | Stage::Attesting { until }) = &mut self.stage else {
            return;
        };
        let last = match ends_at {
            // Only its low bits are stored. It is the next height that ends in them.
            Some(_) => Height(height.0 + (until.0.wrapping_sub(height.0) & HEIGHT_MASK)),
            None => *until,
        };
        *until = match ends_at {
            // A block's time is that of its parent's votes, which may be long before its records.
            // The timer therefore starts only in the next block.
            _ if has_record || height >= last => last,
            // With this height as the deadline, `advance` ends the stage in this block.
            Some(end) if time >= end => height,
            Some(end) => pack(end, last),
            None => pack(time.plus_millis(STAGE_TIMEOUT_MS), last),
        };
    }
}

fn pack(end: BlockTime, last: Height) -> Height {
    Height(RUNNING | (end.0.min(MAX_TIME_MS) << HEIGHT_BITS) | (last.0 & HEIGHT_MASK))
}
