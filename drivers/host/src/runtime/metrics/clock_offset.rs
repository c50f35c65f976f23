//! Estimates the offset of the local clock from the times of final blocks.
//!
//! A block that arrives late, as during sync, looks like a clock that is ahead. A wrong clock gives
//! the same offset for later blocks, and late blocks do not.

/// The largest difference between two offsets that count as the same, in milliseconds.
const TOLERANCE_MS: i128 = 2_000;
/// The time for which a larger offset must hold, in milliseconds.
const CONFIRMATION_MS: u64 = 5_000;

/// The offset that awaits confirmation, and the local time of its first sample.
#[derive(Debug, Default)]
pub(super) struct ClockOffset(Option<(i128, u64)>);

impl ClockOffset {
    /// Adds the local and the agreed time of one event, in Unix milliseconds. Returns the offset
    /// in seconds, unless a delay may explain it.
    pub(super) fn sample(&mut self, local_ms: u64, agreed_ms: u64) -> Option<f64> {
        let offset = i128::from(local_ms) - i128::from(agreed_ms);
        let same = self.0.filter(|(earlier, _)| (offset - earlier).abs() <= TOLERANCE_MS);
        let (_, since_ms) = *self.0.insert(same.unwrap_or((offset, local_ms)));
        let is_confirmed = local_ms.saturating_sub(since_ms) >= CONFIRMATION_MS;
        (offset <= TOLERANCE_MS || is_confirmed).then_some(offset as f64 / 1000.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn late_blocks_are_not_a_clock_offset() {
        let offsets = |samples: [(u64, u64); 3]| {
            let mut offset = ClockOffset::default();
            samples.map(|(local, agreed)| offset.sample(local * 1000, agreed * 1000))
        };
        assert_eq!(offsets([(125, 99), (125, 100), (160, 160)]), [None, None, Some(0.0)]);
        assert_eq!(offsets([(130, 100), (131, 101), (140, 110)]), [None, None, Some(30.0)]);
        assert_eq!(offsets([(70, 100), (80, 110), (90, 120)]), [Some(-30.0); 3]);
    }
}
