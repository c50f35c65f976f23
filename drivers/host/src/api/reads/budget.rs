//! Limits read barriers to a part of the account's allowance (`protocol/docs/mempool.md`), so that
//! polling leaves the rest for bets.

use std::time::{Duration, Instant};

use bitcraps_protocol::craps::Chips;

/// The cost of a barrier that is alone in its block.
const BARRIER_BYTES: u64 = 1400;
/// Half of the bytes per second that a chip earns.
const CHIP_RATE: u64 = 2;
/// A quarter of the bytes that a chip can save.
const CHIP_BURST: u64 = 3600;
/// The rate and burst of an account with few chips, which draws on the shared allowance.
const MIN_RATE: u64 = BARRIER_BYTES / 10;
const MIN_BURST: u64 = 64_000;
/// The age at which the balance is read again.
const BALANCE_LIFETIME: Duration = Duration::from_secs(10);

/// A leaky bucket. It needs the balance only beyond [`MIN_BURST`], so occasional reads cost no query.
#[derive(Default)]
pub(super) struct Budget {
    spent: u64,
    spent_at: Option<Instant>,
    chips: u64,
    chips_at: Option<Instant>,
}

impl Budget {
    pub(super) const fn set_balance(&mut self, now: Instant, balance: Chips) {
        (self.chips, self.chips_at) = (balance.0, Some(now));
    }

    /// Charges for a barrier, if there is room for one.
    pub(super) fn try_spend(&mut self, now: Instant) -> bool {
        let has_room = self.has_room(now);
        if has_room {
            (self.spent, self.spent_at) = (self.level(now) + BARRIER_BYTES, Some(now));
        }
        has_room
    }

    pub(super) fn has_room(&self, now: Instant) -> bool {
        // After a loss of chips, one barrier's worth of waiting is still enough.
        let burst = self.chips.saturating_mul(CHIP_BURST).max(self.spent);
        let burst = if self.knows_balance(now) { burst } else { 0 };
        self.level(now) + BARRIER_BYTES <= burst.max(MIN_BURST)
    }

    pub(super) fn knows_balance(&self, now: Instant) -> bool {
        self.chips_at.is_some_and(|at| now < at + BALANCE_LIFETIME)
    }

    fn level(&self, now: Instant) -> u64 {
        let rate = self.chips.saturating_mul(CHIP_RATE).max(MIN_RATE);
        let elapsed_ms = self.spent_at.map_or(0, |at| (now - at).as_millis());
        let earned = u64::try_from(elapsed_ms * u128::from(rate) / 1000).unwrap_or(u64::MAX);
        self.spent.saturating_sub(earned)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn polling_gets_a_burst_and_then_half_of_the_income() {
        let (mut budget, start) = (Budget::default(), Instant::now());
        let mut poll = |seconds, chips: Option<u64>| {
            let now = start + Duration::from_secs(seconds);
            if let Some(chips) = chips {
                budget.set_balance(now, Chips(chips));
            }
            (0..10_000).take_while(|_| budget.try_spend(now)).count()
        };
        assert_eq!([poll(0, None), poll(0, Some(700)), poll(5, None)], [45, 1755, 5]);
        assert_eq!([poll(10, None), poll(10, Some(700))], [0, 5], "the balance has expired");
        assert_eq!([poll(19, Some(1)), poll(20, Some(1))], [0, 1]);
        assert_eq!(poll(21, Some(u64::MAX)), 10_000);
    }
}
