//! Decides when an idempotency key expires. It reads no clock and no file.
//!
//! Three clocks take part. The wall clock dates a key. Block time confirms its age, but follows the
//! wall clock on a sole validator. The monotonic clock reveals jumps of the wall clock.

use std::time::Duration;

use bitcraps_protocol::time::Time;

/// How long a key is kept after its transaction was signed.
pub(super) const RETENTION_MS: u64 = 24 * 60 * 60 * 1000;
/// The smallest jump of the clock that is kept from ageing the keys.
const MIN_JUMP_MS: u64 = 60_000;
/// How often expired keys are removed while the store is in use.
const SWEEP_INTERVAL_MS: u64 = 60_000;
/// The age beyond which block time is outdated. On an idle network, it reaches about 20 s.
const MAX_BLOCK_AGE_MS: u64 = 60_000;
/// How long a block that the network has just confirmed counts as recent.
const CONFIRMATION_LIFETIME: Duration = Duration::from_millis(MAX_BLOCK_AGE_MS);

/// The rules of expiry, and what they remember of this run of the node.
pub(super) struct Expiry {
    /// The last reading of the monotonic clock and of the wall clock.
    reading: (Time, u64),
    /// The monotonic time at which the node is last known to have had the network's newest block.
    confirmed: Option<Time>,
    /// The time of the last sweep. After a break, block time catches up later than the clock.
    swept: Now,
}

/// The wall clock and block time, in Unix milliseconds.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Now {
    pub(super) clock_ms: u64,
    pub(super) block_ms: u64,
}

/// A step of the wall clock by `step_ms`, forward to `clock_ms`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Jump {
    pub(super) step_ms: u64,
    pub(super) clock_ms: u64,
}

impl Expiry {
    /// Starts at the monotonic time zero, at which the wall clock shows `clock_ms`.
    pub(super) fn new(clock_ms: u64) -> Self {
        Self { reading: (Time::ZERO, clock_ms), confirmed: None, swept: Now::default() }
    }

    /// Takes a new reading of both clocks. Returns the jump since the last one, if any.
    pub(super) fn advance(&mut self, monotonic: Time, clock_ms: u64) -> Option<Jump> {
        let (before, before_ms) = std::mem::replace(&mut self.reading, (monotonic, clock_ms));
        let elapsed_ms = u64::try_from((monotonic - before).as_millis()).unwrap_or(u64::MAX);
        let step_ms = clock_ms.saturating_sub(before_ms).saturating_sub(elapsed_ms);
        (step_ms >= MIN_JUMP_MS).then_some(Jump { step_ms, clock_ms })
    }

    /// Returns the wall clock at the last reading.
    pub(super) const fn clock_ms(&self) -> u64 {
        self.reading.1
    }

    /// Notes that the node has a block that was made after the monotonic time `since`.
    pub(super) const fn confirm_block_time(&mut self, since: Time) {
        self.confirmed = Some(since);
    }

    /// Returns whether only a newer block can tell a retry from a new request that reuses a key of
    /// this date. Otherwise a key is live until a sweep removes it.
    pub(super) fn awaits_block(&self, created_ms: u64, now: Now) -> bool {
        let is_old = now.clock_ms.saturating_sub(created_ms) > RETENTION_MS;
        let looks_outdated = now.clock_ms.saturating_sub(now.block_ms) > MAX_BLOCK_AGE_MS;
        let is_confirmed =
            self.confirmed.is_some_and(|since| self.reading.0 <= since + CONFIRMATION_LIFETIME);
        is_old && looks_outdated && !is_confirmed
    }

    /// Returns whether a request should sweep now, and if so, counts that sweep as done.
    pub(super) fn begin_sweep(&mut self, now: Now) -> bool {
        let by_clock_ms = now.clock_ms.abs_diff(self.swept.clock_ms);
        let by_block_ms = now.block_ms.abs_diff(self.swept.block_ms);
        let is_due = by_clock_ms.max(by_block_ms) >= SWEEP_INTERVAL_MS;
        if is_due {
            self.swept = now;
        }
        is_due
    }
}

impl Now {
    /// Returns the date of a key that is used now. Either clock may be behind.
    pub(super) fn date(self) -> u64 {
        self.clock_ms.max(self.block_ms)
    }

    /// Returns whether a key of this date is old by both the clock and block time.
    pub(super) fn has_expired(self, created_ms: u64) -> bool {
        // The key may be dated by block time, of which a clock far behind says nothing.
        let by_clock_ms = self.clock_ms.abs_diff(created_ms);
        by_clock_ms.min(self.block_ms.saturating_sub(created_ms)) > RETENTION_MS
    }
}

impl Jump {
    /// Returns the date of a key after this jump is discounted from its age.
    pub(super) fn date_after(self, created_ms: u64) -> u64 {
        created_ms + self.step_ms.min(self.clock_ms.saturating_sub(created_ms))
    }
}

#[cfg(test)]
mod tests {
    use self::Step::{Confirms, Jumps, Restarts, Runs};
    use self::Verdict::{AwaitsBlock, Expired, Live};
    use super::*;

    const MINUTE: i64 = 60_000;
    const DAY: i64 = 24 * 60 * MINUTE;
    const WEEK: i64 = 7 * DAY;
    /// The true time at the signing. All times of a case are relative to it.
    const ORIGIN_MS: u64 = 1_800_000_000_000;

    #[derive(Clone, Copy)]
    enum Step {
        /// The node runs or sleeps for this long.
        Runs(i64),
        /// The clock is moved by this much while the node runs.
        Jumps(i64),
        /// The node is stopped, and starts with a clock that has moved by this much.
        Restarts(i64),
        /// A read barrier becomes final.
        Confirms,
    }

    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    enum Verdict {
        Live,
        Expired,
        AwaitsBlock,
    }

    struct Case {
        name: &'static str,
        /// The error of the clock at the signing. Block time is right.
        error: i64,
        steps: &'static [Step],
        /// Block time after the steps.
        block: i64,
        verdict: Verdict,
    }

    const fn case(
        name: &'static str,
        (error, steps, block): (i64, &'static [Step], i64),
        verdict: Verdict,
    ) -> Case {
        Case { name, error, steps, block, verdict }
    }

    const CASES: &[Case] = &[
        case("exactly a day", (0, &[Runs(DAY)], DAY), Live),
        case("just over a day", (0, &[Runs(DAY + 1)], DAY + 1), Expired),
        case("a week switched off", (0, &[Restarts(WEEK)], WEEK), Expired),
        case("block time lags by a minute", (0, &[Runs(DAY + MINUTE)], DAY), Live),
        case("block time lags by more", (0, &[Runs(DAY + MINUTE + 1)], DAY), AwaitsBlock),
        case("an outage", (0, &[Runs(WEEK)], 0), AwaitsBlock),
        case("block time runs ahead", (0, &[Runs(MINUTE)], WEEK), Live),
        case("a restart with a fast clock", (0, &[Restarts(WEEK)], 0), AwaitsBlock),
        case("a new block shows that", (0, &[Restarts(WEEK), Confirms, Runs(MINUTE)], 0), Live),
        case("an outage after that block", (0, &[Confirms, Runs(WEEK)], 0), AwaitsBlock),
        case("a jump", (0, &[Jumps(WEEK), Runs(DAY)], WEEK + DAY), Live),
        case("a restart after a jump", (0, &[Jumps(WEEK), Restarts(0)], WEEK), Live),
        case("a jump after a restart", (0, &[Restarts(0), Jumps(WEEK)], 0), Live),
        case("a day after a jump", (0, &[Jumps(WEEK), Runs(DAY + 1)], WEEK + DAY + 1), Expired),
        case("a step that is no jump", (0, &[Runs(DAY), Jumps(MINUTE - 1)], WEEK), Expired),
        case("the smallest jump", (0, &[Runs(DAY), Jumps(MINUTE)], WEEK), Live),
        case("the clock goes back", (0, &[Restarts(-WEEK)], MINUTE), Live),
        case("a week with that clock", (0, &[Restarts(-WEEK)], WEEK), Expired),
        case("a slow clock", (-WEEK, &[Runs(DAY + 1)], DAY), Live),
        case("a slow clock is corrected", (-WEEK, &[Jumps(WEEK), Restarts(DAY)], DAY), Live),
        case("a day after that", (-WEEK, &[Jumps(WEEK), Restarts(DAY + 1)], DAY + 1), Expired),
        case("it is corrected too far", (-WEEK, &[Jumps(2 * WEEK), Restarts(0)], WEEK), Live),
    ];

    fn at(offset: i64) -> u64 {
        ORIGIN_MS.checked_add_signed(offset).unwrap()
    }

    fn verdict(case: &Case) -> Verdict {
        let (mut monotonic, mut clock) = (Time::ZERO, case.error);
        let mut expiry = Expiry::new(at(clock));
        let mut created_ms = Now { clock_ms: at(clock), block_ms: at(0) }.date();
        for step in case.steps {
            match *step {
                Runs(ms) => {
                    clock += ms;
                    monotonic = monotonic + Duration::from_millis(ms.unsigned_abs());
                }
                Jumps(ms) => clock += ms,
                Restarts(ms) => {
                    clock += ms;
                    (monotonic, expiry) = (Time::ZERO, Expiry::new(at(clock)));
                }
                Confirms => expiry.confirm_block_time(monotonic),
            }
            if let Some(jump) = expiry.advance(monotonic, at(clock)) {
                created_ms = jump.date_after(created_ms);
            }
        }
        let now = Now { clock_ms: at(clock), block_ms: at(case.block) };
        if now.has_expired(created_ms) {
            Expired
        } else if expiry.awaits_block(created_ms, now) {
            AwaitsBlock
        } else {
            Live
        }
    }

    #[test]
    fn key_expires_as_the_table_says() {
        for case in CASES {
            assert_eq!(verdict(case), case.verdict, "{}", case.name);
        }
    }

    #[test]
    fn sweep_is_due_once_either_clock_has_moved_by_a_minute() {
        let mut expiry = Expiry::new(at(0));
        for (clock, block, is_due) in [
            (0, -WEEK, true),
            (MINUTE - 1, -WEEK, false),
            (MINUTE, -WEEK, true),
            (MINUTE, 0, true),
            (MINUTE, MINUTE - 1, false),
            (0, 0, true),
        ] {
            let now = Now { clock_ms: at(clock), block_ms: at(block) };
            assert_eq!(expiry.begin_sweep(now), is_due, "{clock} {block}");
        }
    }
}
