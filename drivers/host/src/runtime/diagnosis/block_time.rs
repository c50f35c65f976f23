//! Finds out why block time is ahead of this machine's clock.
//!
//! Block time runs at 90 % speed while it is ahead of the validators' clocks. If it runs at full
//! speed, it follows their clocks, and this one is behind. A sole validator has no other clock to
//! compare with: it only knows that its own once showed a later time.

use std::time::Duration;

use bitcraps_api::TimeAheadView;
use bitcraps_protocol::block::Height;
use bitcraps_protocol::node::Status;
use bitcraps_protocol::time::Time;

use crate::sys::clock::MIN_CLOCK_MS;

/// The largest difference that is not reported.
const TOLERANCE_MS: u64 = 10_000;
/// The length of the first measurement of block time's speed.
const FIRST_WINDOW: Duration = Duration::from_secs(30);
/// The length of later measurements, so that one late block does not change the result.
const WINDOW: Duration = Duration::from_secs(180);

/// How far block time is ahead of this machine's clock, and why.
#[derive(Clone, Copy)]
pub(crate) struct TimeAhead {
    millis: u64,
    cause: Cause,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Cause {
    #[default]
    Unknown,
    ClockWasAhead,
    ClockBehind,
}

impl TimeAhead {
    /// Returns the difference in seconds, if block time is ahead of the validators' clocks too.
    pub(crate) fn of_validators(self) -> Option<f64> {
        (self.cause == Cause::ClockWasAhead).then_some(self.millis as f64 / 1000.0)
    }

    pub(crate) fn view(self) -> TimeAheadView {
        let seconds = self.millis / 1000;
        let ahead = format!("block time is {seconds} s ahead of this machine's clock");
        let (cause, description, next) = match self.cause {
            Cause::Unknown => (
                "unknown",
                format!(
                    "{ahead}: either validators' clocks once were ahead, or this one is behind"
                ),
                "check again after a minute of blocks, from whose times the node can tell",
            ),
            Cause::ClockWasAhead => (
                "clock_was_ahead",
                format!("{ahead}, because a validator's clock once showed a later time"),
                "if this machine's date and time are right, leave them: play continues, and block \
                 time runs 10 % slower until they agree. Otherwise correct them",
            ),
            Cause::ClockBehind => (
                "clock_behind",
                format!("this machine's clock is {seconds} s behind the validators' clocks"),
                "enable time synchronisation: `timedatectl set-ntp true`",
            ),
        };
        let mut view = TimeAheadView::default();
        view.cause = cause.into();
        view.ahead_ms = self.millis;
        view.description = description;
        view.next = next.into();
        view
    }
}

/// Compares the times of final blocks with this machine's clocks.
#[derive(Default)]
pub(super) struct BlockTimes {
    /// The newest final block, and when the node first had it.
    newest: Option<(Height, Time)>,
    /// Whether that block arrived after the start.
    has_advanced: bool,
    /// The local time and the block time at the start of the current measurement.
    window: Option<(Time, u64)>,
    ahead_ms: u64,
    cause: Cause,
}

impl BlockTimes {
    /// Follows the node's status, and logs each new explanation.
    pub(super) fn update(&mut self, now: Time, unix_ms: u64, status: &Status) {
        if self.newest.is_some_and(|(height, _)| height == status.height) {
            return;
        }
        let previous = self.newest.replace((status.height, now));
        // A block's time is when the validators voted for its parent.
        let parent = previous.filter(|(height, _)| height.next() == status.height);
        let voted = parent.map_or(now, |(_, at)| at);
        let voted_ms = unix_ms.saturating_sub(now.since(voted).as_millis() as u64);
        self.ahead_ms = status.time.as_millis().saturating_sub(voted_ms);
        let before = self.cause;
        if self.ahead_ms <= TOLERANCE_MS / 2 {
            // Only well below the tolerance, so that a difference close to it is logged once.
            self.window = None;
            self.cause = Cause::Unknown;
        } else if self.ahead_ms > TOLERANCE_MS {
            if unix_ms < MIN_CLOCK_MS && status.time.as_millis() >= MIN_CLOCK_MS {
                self.cause = Cause::ClockBehind;
            } else if status.validators == 1 && status.validator.is_some() {
                self.cause = Cause::ClockWasAhead;
            } else if self.has_advanced {
                self.measure(voted, status.time.as_millis());
            }
        }
        self.has_advanced = previous.is_some();
        if self.cause != before {
            self.log(&status.peer.short());
        }
    }

    pub(super) fn ahead(&self) -> Option<TimeAhead> {
        let ahead = TimeAhead { millis: self.ahead_ms, cause: self.cause };
        (self.ahead_ms > TOLERANCE_MS).then_some(ahead)
    }

    fn measure(&mut self, at: Time, block_ms: u64) {
        let (start, start_ms) = *self.window.get_or_insert((at, block_ms));
        let elapsed = at.since(start);
        if elapsed < if self.cause == Cause::Unknown { FIRST_WINDOW } else { WINDOW } {
            return;
        }
        self.window = Some((at, block_ms));
        match u128::from(block_ms.saturating_sub(start_ms)) * 100 / elapsed.as_millis() {
            87..93 => self.cause = Cause::ClockWasAhead,
            97..103 => self.cause = Cause::ClockBehind,
            // An outage or catch-up has distorted the measurement.
            _ => {}
        }
    }

    fn log(&self, node: &str) {
        match self.ahead().map(TimeAhead::view) {
            Some(TimeAheadView { cause, description, next, .. }) => {
                tracing::warn!(node, cause, next, "{description}");
            }
            None => tracing::info!(node, "block time is no longer ahead of this machine's clock"),
        }
    }
}
