//! A model of the view timeout (`protocol/docs/consensus.md`, "Pacemaker").

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use bitcraps_protocol::block::ValidatorIndex;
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
    /// The smoothed duration of each leader's notarized views, in which the newest counts half.
    smoothed: BTreeMap<ValidatorIndex, Duration>,
    doublings: u32,
    validators: usize,
    gathers: bool,
    /// For each view, whether it has failed.
    failed: Vec<bool>,
    has_doubled: bool,
}

impl Timers {
    pub(super) fn new(now: Time, validators: usize, gathers: bool) -> Self {
        Self {
            demand: Demand::default(),
            entered: now,
            started: None,
            smoothed: BTreeMap::new(),
            doublings: 0,
            validators,
            gathers,
            failed: Vec::new(),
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

    pub(super) fn end_view(&mut self, now: Time, leader: ValidatorIndex, is_notarized: bool) {
        let is_skipped = !is_notarized && !self.is_half_over(now);
        let is_prompt = now < self.view_end() + self.timeout() / 4;
        let length = self.started.take().map(|started| now.since(started));
        // Karn's algorithm.
        let is_late = length > Some(self.timeout());
        if is_notarized && let Some(length) = length {
            let sample = if is_late { self.undoubled() } else { length };
            let smoothed = self.smoothed.entry(leader).or_insert(sample);
            *smoothed = (*smoothed + sample) / 2;
        }
        let has_succeeded = is_notarized && !is_late;
        self.entered = now;
        self.failed.push(!has_succeeded);
        let recent = self.failed.iter().rev().take(self.validators).filter(|failed| **failed);
        let has_few_failures = recent.count() <= 2 * self.faults();
        let is_repeated = self.has_doubled && (is_prompt || is_notarized);
        let is_excused = is_repeated || is_prompt && is_notarized;
        if is_skipped || !has_succeeded && is_excused && has_few_failures {
            return;
        }
        self.has_doubled = !has_succeeded;
        self.doublings = match has_succeeded {
            true => self.doublings.saturating_sub(1),
            false => MOST_DOUBLINGS.min(self.doublings + 1),
        };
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
        (self.undoubled() * 2_u32.pow(self.doublings)).min(LONGEST_TIMEOUT)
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
