//! A model of the view timeout (`protocol/docs/consensus.md`, "Pacemaker").

use std::time::Duration;

use bitcraps_protocol::consensus::Demand;
use bitcraps_protocol::time::Time;

const FIRST_TIMEOUT: Duration = Duration::from_secs(1);
const SHORTEST_TIMEOUT: Duration = Duration::from_millis(250);
const LONGEST_TIMEOUT: Duration = Duration::from_secs(30);
const MOST_DOUBLINGS: u32 = 6;
const QUIET: Duration = Duration::from_secs(10);
const BRISK: Duration = Duration::from_millis(200);

/// The timers of the current view.
#[derive(Debug)]
pub(super) struct Timers {
    pub(super) demand: Demand,
    entered: Time,
    started: Option<Time>,
    /// The smoothed duration of successful views, in which the newest has a weight of an eighth.
    smoothed: Duration,
    doublings: u32,
    /// One bit for each of the last eight views, set if it was notarized after its timeout.
    late: u8,
    validators: usize,
    /// For each view, whether it has failed.
    failed: Vec<bool>,
    /// For each view, whether it has succeeded after more than half of the undoubled timeout.
    slow: Vec<bool>,
    has_doubled: bool,
}

impl Timers {
    pub(super) fn new(now: Time, validators: usize) -> Self {
        let (demand, smoothed) = (Demand::default(), FIRST_TIMEOUT / 4);
        Self {
            demand,
            entered: now,
            started: None,
            smoothed,
            doublings: 0,
            late: 0,
            validators,
            failed: Vec::new(),
            slow: Vec::new(),
            has_doubled: false,
        }
    }

    /// Starts the view timer, unless it is running.
    pub(super) fn start(&mut self, now: Time) {
        self.started.get_or_insert(now);
    }

    /// Whether a view that is nullified `now` counts as timed out.
    pub(super) fn is_half_over(&self, now: Time) -> bool {
        now + self.timeout() / 2 >= self.view_end().min(self.idle_end() + self.timeout())
    }

    pub(super) fn end_view(&mut self, now: Time, is_notarized: bool) {
        let is_skipped = !is_notarized && !self.is_half_over(now);
        let is_prompt = !is_notarized && now < self.view_end() + self.timeout() / 4;
        // Karn's algorithm.
        let is_late = self.started.is_some_and(|started| now.since(started) > self.timeout());
        let undoubled = (self.smoothed * 4).clamp(SHORTEST_TIMEOUT, LONGEST_TIMEOUT);
        if is_notarized && is_late && self.late != 0 {
            self.smoothed = (self.smoothed * 7 + undoubled) / 8;
        }
        self.late = self.late << 1 | u8::from(is_notarized && is_late);
        let has_succeeded = is_notarized && !is_late;
        let faults = (self.validators - 1) / 3;
        let length = self.started.take().filter(|_| has_succeeded).map(|it| now.since(it));
        self.slow.push(length > Some(undoubled / 2));
        if let Some(length) = length {
            let most = if self.recent(&self.slow) > faults { length } else { undoubled / 2 };
            self.smoothed = (self.smoothed * 7 + length.min(most)) / 8;
        }
        self.entered = now;
        self.failed.push(!has_succeeded);
        if is_skipped || is_prompt && self.has_doubled && self.recent(&self.failed) <= 2 * faults {
            return;
        }
        self.has_doubled = !has_succeeded;
        self.doublings = match has_succeeded {
            true => self.doublings.saturating_sub(1),
            false => MOST_DOUBLINGS.min(self.doublings + 1),
        };
    }

    /// Counts the marked views among the last n.
    fn recent(&self, marks: &[bool]) -> usize {
        marks.iter().rev().take(self.validators).filter(|it| **it).count()
    }

    /// When a leader with nothing to order proposes.
    pub(super) fn idle_end(&self) -> Time {
        self.entered + if self.demand.brisk { BRISK } else { QUIET }
    }

    /// When the view times out.
    pub(super) fn view_end(&self) -> Time {
        self.started.unwrap_or(self.idle_end()) + self.timeout()
    }

    fn timeout(&self) -> Duration {
        let timeout = (self.smoothed * 4).max(SHORTEST_TIMEOUT) * 2_u32.pow(self.doublings);
        timeout.min(LONGEST_TIMEOUT)
    }
}
