//! Decides when an idempotency key expires. It reads no clock and no file.
//!
//! Three clocks take part. The wall clock dates a key. Block time confirms its age, but follows the
//! wall clock on a sole validator. The monotonic clock reveals jumps of the wall clock.

use std::collections::BTreeMap;
use std::time::Duration;

use bitcraps_protocol::chain::TransactionId;
use bitcraps_protocol::time::Time;

/// How long a key is kept after its transaction was signed.
pub(super) const RETENTION_MS: u64 = 24 * 60 * 60 * 1000;
/// The running time after a signing in which the key survives any jump of the clock. It is short,
/// because a week in a paused virtual machine looks like a jump, and a script may reuse its key then.
const RETRY_WINDOW: Duration = Duration::from_secs(10 * 60);
/// The smallest jump of the clock that is kept from ageing the keys.
const MIN_JUMP_MS: u64 = 60_000;
/// How often expired keys are removed while the store is in use.
const SWEEP_INTERVAL_MS: u64 = 60_000;
/// The age beyond which block time is outdated. On an idle network, it reaches about 20 s.
const MAX_BLOCK_AGE_MS: u64 = 60_000;

/// The rules of expiry, and what they remember of this run of the node.
pub(super) struct Expiry {
    mode: Mode,
    /// The last reading of the monotonic clock and of the wall clock.
    reading: (Time, u64),
    /// The transactions of the [`RETRY_WINDOW`], with the monotonic time and block time of signing.
    recent: BTreeMap<TransactionId, (Time, u64)>,
    /// The time of the last sweep. After a break, block time catches up later than the clock.
    swept: Now,
}

/// The setting `strict_idempotency`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    /// The clock suffices, so that a script can reuse its key during an outage, and whatever the
    /// validators' clocks show.
    Lenient,
    /// A key also needs block time to expire.
    Strict,
}

/// The wall clock and block time, in Unix milliseconds.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Now {
    pub(super) clock_ms: u64,
    pub(super) block_ms: u64,
}

/// What the rules need to know of a stored key.
#[derive(Clone, Copy)]
pub(super) struct Stamp {
    pub(super) id: TransactionId,
    pub(super) created_ms: u64,
}

/// What a request that has a stored key is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// A retry.
    Live,
    /// A new request.
    Expired,
    /// A new request, unless the clock is wrong. Block time is too far behind to tell.
    ExpiredByClockAlone,
    /// Only a newer block can tell.
    AwaitsBlock,
}

/// A step of the wall clock by `step_ms`, forward to `clock_ms`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Jump {
    pub(super) step_ms: u64,
    pub(super) clock_ms: u64,
}

impl Expiry {
    /// Starts at the monotonic time zero, at which the wall clock shows `clock_ms`.
    pub(super) fn new(mode: Mode, clock_ms: u64) -> Self {
        let reading = (Time::ZERO, clock_ms);
        Self { mode, reading, recent: BTreeMap::new(), swept: Now::default() }
    }

    /// Takes a new reading of both clocks. Returns the jump since the last one, if any.
    pub(super) fn advance(&mut self, monotonic: Time, clock_ms: u64) -> Option<Jump> {
        let (before, before_ms) = std::mem::replace(&mut self.reading, (monotonic, clock_ms));
        self.recent.retain(|_, (signed, _)| monotonic - *signed < RETRY_WINDOW);
        let elapsed_ms = u64::try_from((monotonic - before).as_millis()).unwrap_or(u64::MAX);
        let step_ms = clock_ms.saturating_sub(before_ms).saturating_sub(elapsed_ms);
        (step_ms >= MIN_JUMP_MS).then_some(Jump { step_ms, clock_ms })
    }

    /// Returns the wall clock at the last reading.
    pub(super) const fn clock_ms(&self) -> u64 {
        self.reading.1
    }

    /// Opens the retry window of a transaction that is being signed, and returns its key's date.
    pub(super) fn sign(&mut self, id: TransactionId, monotonic: Time, now: Now) -> u64 {
        self.recent.insert(id, (monotonic, now.block_ms));
        match self.mode {
            Mode::Lenient => now.clock_ms,
            Mode::Strict => now.clock_ms.max(now.block_ms),
        }
    }

    /// Judges a key that no sweep has removed.
    pub(super) fn verdict(&self, key: Stamp, now: Now) -> Verdict {
        let is_old = self.is_old(key, now.clock_ms.saturating_sub(key.created_ms));
        let is_block_outdated = now.clock_ms.saturating_sub(now.block_ms) > MAX_BLOCK_AGE_MS;
        match (self.mode, is_old, is_block_outdated) {
            (Mode::Lenient, true, false) => Verdict::Expired,
            (Mode::Lenient, true, true) => Verdict::ExpiredByClockAlone,
            (Mode::Strict, true, true) => Verdict::AwaitsBlock,
            // A strict key ends only when a sweep removes it.
            (Mode::Strict, true, false) | (Mode::Lenient | Mode::Strict, false, _) => Verdict::Live,
        }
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

    /// Returns whether a sweep removes `key`, which must be old by both the clock and block time.
    pub(super) fn is_removable(&self, key: Stamp, now: Now) -> bool {
        let by_clock_ms = match self.mode {
            Mode::Lenient => now.clock_ms.saturating_sub(key.created_ms),
            // The key may be dated by block time, of which a clock far behind says nothing.
            Mode::Strict => now.clock_ms.abs_diff(key.created_ms),
        };
        self.is_old(key, by_clock_ms.min(now.block_ms.saturating_sub(key.created_ms)))
    }

    /// Returns whether keys are also swept between requests. Otherwise, a clock that is wrong
    /// between two requests loses none.
    pub(super) fn sweeps_while_idle(&self) -> bool {
        self.mode == Mode::Strict
    }

    /// Returns the date of `key` after `jump` is discounted from its age.
    pub(super) fn date_after(&self, key: Stamp, jump: Jump) -> u64 {
        let latest_ms = match (self.mode, self.recent.get(&key.id)) {
            (Mode::Strict, _) => jump.clock_ms,
            // Only as far as block time shows that the clock was slow.
            (Mode::Lenient, Some((_, block_ms))) => jump.clock_ms.min(*block_ms),
            (Mode::Lenient, None) => key.created_ms,
        };
        key.created_ms + jump.step_ms.min(latest_ms.saturating_sub(key.created_ms))
    }

    fn is_old(&self, key: Stamp, age_ms: u64) -> bool {
        age_ms > RETENTION_MS && !self.recent.contains_key(&key.id)
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::wire::Hash;

    use self::Step::{Jumps, Restarts, Runs};
    use super::Verdict::{AwaitsBlock, Expired, ExpiredByClockAlone, Live};
    use super::*;

    const MINUTE: i64 = 60_000;
    const DAY: i64 = 24 * 60 * MINUTE;
    const WEEK: i64 = 7 * DAY;
    /// The true time at the signing. All times of a case are relative to it.
    const ORIGIN_MS: u64 = 1_800_000_000_000;
    const ID: TransactionId = Hash([1; 32]);

    #[derive(Clone, Copy)]
    enum Step {
        /// The node runs or sleeps for this long.
        Runs(i64),
        /// The clock is moved by this much while the node runs.
        Jumps(i64),
        /// The node is stopped, and starts with a clock that has moved by this much.
        Restarts(i64),
    }

    struct Case {
        name: &'static str,
        /// The error of the clock at the signing. Block time is right.
        error: i64,
        steps: &'static [Step],
        /// Block time after the steps.
        block: i64,
        /// The verdict, or `None` if a sweep removes the key.
        lenient: Option<Verdict>,
        strict: Option<Verdict>,
    }

    const fn case(
        name: &'static str,
        (error, steps, block): (i64, &'static [Step], i64),
        [lenient, strict]: [Option<Verdict>; 2],
    ) -> Case {
        Case { name, error, steps, block, lenient, strict }
    }

    const LIVE: [Option<Verdict>; 2] = [Some(Live); 2];
    const REMOVED: [Option<Verdict>; 2] = [None; 2];
    const ONLY_STRICT_LIVES: [Option<Verdict>; 2] = [None, Some(Live)];
    const UNCONFIRMED: [Option<Verdict>; 2] = [Some(ExpiredByClockAlone), Some(AwaitsBlock)];

    const CASES: &[Case] = &[
        case("exactly a day", (0, &[Runs(DAY)], DAY), LIVE),
        case("just over a day", (0, &[Runs(DAY + 1)], DAY + 1), REMOVED),
        case("a week switched off", (0, &[Restarts(WEEK)], WEEK), REMOVED),
        case(
            "block time lags by a minute",
            (0, &[Runs(DAY + MINUTE)], DAY),
            [Some(Expired), Some(Live)],
        ),
        case("block time lags by more", (0, &[Runs(DAY + MINUTE + 1)], DAY), UNCONFIRMED),
        case("an outage", (0, &[Runs(WEEK)], 0), UNCONFIRMED),
        case("block time runs ahead", (0, &[Runs(MINUTE)], WEEK), LIVE),
        case("a restart with a fast clock", (0, &[Restarts(WEEK)], 0), UNCONFIRMED),
        case("a jump in the retry window", (0, &[Jumps(WEEK), Runs(10 * MINUTE - 1)], WEEK), LIVE),
        case(
            "the end of that window",
            (0, &[Jumps(WEEK), Runs(10 * MINUTE)], WEEK),
            ONLY_STRICT_LIVES,
        ),
        case(
            "a restart ends that window",
            (0, &[Jumps(WEEK), Restarts(0)], WEEK),
            ONLY_STRICT_LIVES,
        ),
        case(
            "a jump after a restart",
            (0, &[Restarts(0), Jumps(WEEK)], 0),
            [Some(ExpiredByClockAlone), Some(Live)],
        ),
        case("a day after a jump", (0, &[Jumps(WEEK), Runs(DAY + 1)], WEEK + DAY + 1), REMOVED),
        case("a step that is no jump", (0, &[Runs(DAY), Jumps(MINUTE - 1)], WEEK), REMOVED),
        case("the smallest jump", (0, &[Runs(DAY), Jumps(MINUTE)], WEEK), ONLY_STRICT_LIVES),
        case("the clock goes back", (0, &[Restarts(-WEEK)], WEEK), [Some(Live), None]),
        case("a slow clock", (-WEEK, &[Runs(DAY + 1)], DAY), ONLY_STRICT_LIVES),
        case("a slow clock is corrected", (-WEEK, &[Jumps(WEEK), Restarts(DAY)], DAY), LIVE),
        case("a day after that", (-WEEK, &[Jumps(WEEK), Restarts(DAY + 1)], DAY + 1), REMOVED),
        case(
            "it is corrected too far",
            (-WEEK, &[Jumps(2 * WEEK), Restarts(0)], WEEK),
            ONLY_STRICT_LIVES,
        ),
        case(
            "it is corrected too late",
            (-WEEK, &[Runs(10 * MINUTE), Jumps(WEEK)], 10 * MINUTE),
            ONLY_STRICT_LIVES,
        ),
    ];

    fn at(offset: i64) -> u64 {
        ORIGIN_MS.checked_add_signed(offset).unwrap()
    }

    fn outcome(case: &Case, mode: Mode) -> Option<Verdict> {
        let (mut monotonic, mut clock) = (Time::ZERO, case.error);
        let mut expiry = Expiry::new(mode, at(clock));
        let created_ms = expiry.sign(ID, monotonic, Now { clock_ms: at(clock), block_ms: at(0) });
        let mut key = Stamp { id: ID, created_ms };
        for step in case.steps {
            let (Runs(ms) | Jumps(ms) | Restarts(ms)) = *step;
            clock += ms;
            match step {
                Runs(_) => monotonic = monotonic + Duration::from_millis(ms.unsigned_abs()),
                Jumps(_) => {}
                Restarts(_) => (monotonic, expiry) = (Time::ZERO, Expiry::new(mode, at(clock))),
            }
            if let Some(jump) = expiry.advance(monotonic, at(clock)) {
                key.created_ms = expiry.date_after(key, jump);
            }
        }
        let now = Now { clock_ms: at(clock), block_ms: at(case.block) };
        (!expiry.is_removable(key, now)).then(|| expiry.verdict(key, now))
    }

    #[test]
    fn key_expires_as_the_table_says() {
        for case in CASES {
            let outcomes = [Mode::Lenient, Mode::Strict].map(|mode| outcome(case, mode));
            assert_eq!(outcomes, [case.lenient, case.strict], "{}", case.name);
        }
    }

    #[test]
    fn sweep_is_due_once_either_clock_has_moved_by_a_minute() {
        let mut expiry = Expiry::new(Mode::Lenient, at(0));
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
