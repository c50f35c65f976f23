//! A model of the view timeout (`protocol/docs/timeouts.md`).

use std::cmp::Reverse;
use std::time::Duration;

use bitcraps_protocol::block::ValidatorIndex;
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::consensus::Demand;
use bitcraps_protocol::time::Time;

const FIRST_TIMEOUT: Duration = Duration::from_secs(1);
const SHORTEST_TIMEOUT: Duration = Duration::from_millis(250);
const LONGEST_TIMEOUT: Duration = Duration::from_secs(30);
const QUIET: Duration = Duration::from_secs(10);
const BRISK: Duration = Duration::from_millis(200);

/// The timers of the current view.
#[derive(Debug)]
pub(super) struct Timers {
    pub(super) demand: Demand,
    entered: Time,
    started: Option<Time>,
    /// The smoothed duration of each leader's notarized views, in which the newest counts half.
    smoothed: SortedMap<ValidatorIndex, Duration>,
    doublings: u32,
    validators: usize,
    gathers: bool,
    /// The leaders with a final block since the timeout was last reset, the views without one, and
    /// those that were nullified after 1.5 timeouts.
    leaders: SortedSet<ValidatorIndex>,
    unfinalized: u32,
    overdue: u32,
}

impl Timers {
    pub(super) fn new(now: Time, validators: usize, gathers: bool) -> Self {
        Self {
            demand: Demand::default(),
            entered: now,
            started: None,
            smoothed: SortedMap::new(),
            doublings: 0,
            validators,
            gathers,
            leaders: SortedSet::new(),
            unfinalized: 0,
            overdue: 0,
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

    /// Ends a view. A validator `lags` while it lacks the notarized block, or holds a finalization
    /// above its final block.
    pub(super) fn end_view(
        &mut self,
        now: Time,
        leader: ValidatorIndex,
        is_notarized: bool,
        lags: bool,
    ) {
        let is_skipped = !is_notarized && !self.is_half_over(now);
        let is_overdue = !is_notarized && now >= self.view_end() + self.timeout() / 2;
        let length = self.started.take().map(|started| now.since(started));
        // Karn's algorithm.
        let is_late = length > Some(self.timeout());
        if is_notarized && let Some(length) = length {
            let sample = if is_late { self.undoubled() } else { length };
            let smoothed = self.smoothed.entry(leader).or_insert(sample);
            *smoothed = (*smoothed + sample) / 2;
        }
        self.entered = now;
        self.unfinalized += u32::from(!is_skipped && (is_late || !is_notarized || !lags));
        self.overdue += u32::from(is_overdue);
        let failed = self.unfinalized.saturating_sub(if self.gathers { 3 } else { 1 });
        let faults = self.faults() as u32;
        let overdue = (1..=self.overdue).filter(|nth| *nth <= 2 || *nth > faults).count() as u32;
        self.doublings = overdue.max(failed / (faults + 1));
    }

    /// Records a final block, after whose view so many others have ended.
    pub(super) fn finalize(&mut self, leader: ValidatorIndex, later_views: u32) {
        self.unfinalized = self.unfinalized.saturating_sub(1);
        self.leaders.insert(leader);
        if self.leaders.len() > self.faults() {
            self.leaders.clear();
            (self.unfinalized, self.overdue) = (self.unfinalized.min(later_views), 0);
        }
    }

    const fn faults(&self) -> usize {
        (self.validators - 1) / 3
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
        (self.undoubled() * 2_u32.pow(self.doublings.min(16))).min(LONGEST_TIMEOUT)
    }

    fn undoubled(&self) -> Duration {
        let mut timeouts: Vec<Duration> =
            self.smoothed.values().map(|length| *length * 4).collect();
        timeouts.resize(self.validators, FIRST_TIMEOUT);
        timeouts.sort_unstable_by_key(|timeout| Reverse(*timeout));
        let ignored = if self.gathers { 2 * self.faults() } else { self.faults() };
        timeouts[ignored].clamp(SHORTEST_TIMEOUT, LONGEST_TIMEOUT)
    }
}
