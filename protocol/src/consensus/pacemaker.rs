//! The pacemaker: view timeouts and retransmission intervals. The timeout follows the measured view
//! duration within bounds, doubles while views fail, and shrinks again as they succeed.

use alloc::collections::VecDeque;
use core::time::Duration;

use super::{Config, ValidatorSet};
use crate::time::Time;

/// The timers of the current view.
#[derive(Clone, Debug)]
pub(super) struct Pacemaker {
    config: Config,
    entered_at: Time,
    /// When this view first had something to order, which starts its timeout.
    busy_since: Option<Time>,
    /// Smoothed length of successful views, counted from `busy_since`.
    typical: Duration,
    /// Failed views minus later successful ones.
    failures: u32,
    /// Whether the timeout has doubled since the last successful view.
    has_doubled: bool,
    rotation: Rotation,
    /// When the short idle time last became applicable.
    brisk_from: Time,
    /// Successful views since the last failed one.
    successes: u32,
    /// Views since the last one that was notarized after its timeout.
    since_late: u32,
    /// The length of the last successful view, counted from `busy_since`.
    latest: Duration,
    /// The time of the next retransmission, and the interval after that.
    resend_at: Time,
    resend_after: Duration,
    /// When this process last broadcast votes, if it has.
    last_broadcast: Option<Time>,
}

/// How a view ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    Notarized,
    /// Nullified long before the timeout, which therefore was not too short.
    Skipped,
    /// Nullified at about the timeout, so votes travel quickly.
    TimedOut,
    /// Nullified well after the timeout.
    Nullified,
}

/// The last n views.
#[derive(Clone, Debug, Default)]
struct Rotation {
    validators: usize,
    faults: usize,
    /// Oldest first.
    views: VecDeque<Outcome>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Quick,
    /// Successful, after more than half of the base timeout.
    Slow,
    Failed,
}

impl Rotation {
    fn push(&mut self, outcome: Outcome) {
        self.views.push_back(outcome);
        if self.views.len() > self.validators {
            self.views.pop_front();
        }
    }

    fn count(&self, outcome: Outcome) -> usize {
        self.views.iter().filter(|it| **it == outcome).count()
    }
}

impl Pacemaker {
    pub(super) fn new(config: Config, now: Time) -> Self {
        let typical = config.timeout_initial / TIMEOUT_PER_TYPICAL_VIEW;
        let mut pacemaker = Self {
            config,
            entered_at: now,
            busy_since: None,
            typical,
            failures: 0,
            has_doubled: false,
            rotation: Rotation { validators: 1, ..Rotation::default() },
            brisk_from: now,
            successes: 0,
            since_late: u32::MAX,
            latest: typical,
            resend_at: now,
            resend_after: Duration::ZERO,
            last_broadcast: None,
        };
        pacemaker.rearm(now);
        pacemaker
    }

    /// Sets the validators whose views it times.
    pub(super) fn among(mut self, validators: &ValidatorSet) -> Self {
        self.rotation.validators = validators.len();
        self.rotation.faults = validators.faults();
        self
    }

    /// Whether at most 2f of the last n views have failed, so that honest leaders succeed.
    pub(super) fn has_few_failures(&self) -> bool {
        self.rotation.count(Outcome::Failed) <= 2 * self.rotation.faults
    }

    /// How the view ends if its nullification arrives `now`.
    pub(super) fn nullified_at(&self, now: Time, brisk: bool) -> Ending {
        let start = self.starts_at(brisk);
        // An overdue proposal restarts the timer, but does not undo the wait for it.
        if now < start.min(self.idle_until(brisk)) + self.timeout() / 2 {
            Ending::Skipped
        } else if now < start + self.timeout() * 5 / 4 {
            Ending::TimedOut
        } else {
            Ending::Nullified
        }
    }

    /// Resets the timers when the node enters a new view.
    pub(super) fn enter(&mut self, now: Time, ending: Ending) {
        // A view that outlasted its timeout may span an outage, so its length is no sample. It
        // counts as failed, which still lets the timeout grow on slow links (Karn's algorithm).
        let is_late = self.busy_since.is_some_and(|since| now.since(since) > self.timeout());
        self.since_late = self.since_late.saturating_add(1);
        if is_late && ending == Ending::Notarized {
            // Late views that recur are no outage. Quick ones between them undo the doubling, so
            // without this lower bound of their length, no block might ever be finalized.
            if self.since_late <= STEADY_VIEWS {
                self.typical = (self.typical * 7 + self.base_timeout()) / 8;
            }
            self.since_late = 0;
        }
        let slow = self.base_timeout() / 2;
        self.rotation.push(match self.busy_since {
            _ if is_late || ending != Ending::Notarized => Outcome::Failed,
            Some(since) if now.since(since) > slow => Outcome::Slow,
            Some(_) | None => Outcome::Quick,
        });
        match ending {
            Ending::Notarized if !is_late => {
                self.has_doubled = false;
                self.failures = self.failures.saturating_sub(1);
                self.successes = self.successes.saturating_add(1);
                if let Some(since) = self.busy_since {
                    self.latest = now.since(since);
                    // Otherwise f leaders that just beat the timeout would raise it without end.
                    let is_rare = self.rotation.count(Outcome::Slow) <= self.rotation.faults;
                    let sample = if is_rare { self.latest.min(slow) } else { self.latest };
                    // 7/8 old and 1/8 new, so that a single slow view hardly matters.
                    self.typical = (self.typical * 7 + sample) / 8;
                }
            }
            Ending::Skipped => {}
            // Otherwise f faulty leaders in a row would cost 2^f timeouts.
            Ending::TimedOut if self.has_doubled && self.has_few_failures() => {}
            Ending::Notarized | Ending::TimedOut | Ending::Nullified => {
                self.has_doubled = true;
                // Liveness needs a timeout above the real delay, which a failed view does not
                // reveal.
                self.failures = (self.failures + 1).min(MAX_DOUBLINGS);
                self.successes = 0;
            }
        }
        self.busy_since = None;
        self.rearm(now);
    }

    /// Starts the view timeout, unless it is running, because there is something to order.
    pub(super) fn busy(&mut self, now: Time) {
        self.busy_since.get_or_insert(now);
    }

    /// The time at which an idle leader proposes an empty block.
    pub(super) fn idle_until(&self, brisk: bool) -> Time {
        let quiet = self.entered_at + self.config.idle_quiet;
        let soon = (self.entered_at + self.config.idle_brisk).max(self.brisk_from.min(quiet));
        if brisk { soon } else { quiet }
    }

    /// Notes that the short idle time applies from now on. If it has already passed, the leader
    /// still gets a whole timeout.
    pub(super) const fn turn_brisk(&mut self, now: Time) {
        self.brisk_from = now;
    }

    /// Until when a leader may collect transactions without putting the view at risk.
    pub(super) fn batch_until(&self) -> Time {
        self.entered_at + BATCH_DELAY.min(self.config.timeout_min / 16)
    }

    /// Whether views succeed so quickly that one with twice the work would, too.
    pub(super) fn has_headroom(&self) -> bool {
        self.successes >= STEADY_VIEWS
            && self.latest <= SLOW_VIEW
            && self.latest * 3 <= self.timeout()
    }

    /// When the view's timer has started, or will.
    pub(super) fn starts_at(&self, brisk: bool) -> Time {
        self.busy_since.unwrap_or_else(|| self.idle_until(brisk))
    }

    /// When the view times out.
    pub(super) fn times_out_at(&self, brisk: bool) -> Time {
        self.starts_at(brisk) + self.timeout()
    }

    /// Δ: how long a view may take once there is something to agree on.
    pub(super) fn timeout(&self) -> Duration {
        (self.base_timeout() * (1 << self.failures)).min(self.config.timeout_max)
    }

    /// Δ without the doublings for failed views.
    pub(super) fn base_timeout(&self) -> Duration {
        (self.typical * TIMEOUT_PER_TYPICAL_VIEW)
            .clamp(self.config.timeout_min, self.config.timeout_max)
    }

    /// The timeout of a request to a neighbour: Δ/2, but at least the configured value and at most
    /// [`REPLY_TIMEOUT_FACTOR`] times that. Where certificates take seconds to cross a link, an
    /// earlier retry only fetches duplicates.
    pub(super) fn reply_timeout(&self) -> Duration {
        let configured = self.config.answer_timeout;
        (self.timeout() / 2).clamp(configured, configured * REPLY_TIMEOUT_FACTOR)
    }

    /// The timeout of a certificate request, after which the next neighbour is tried. Also the
    /// minimum interval between sending a neighbour the same certificate.
    pub(super) fn certificate_timeout(&self) -> Duration {
        (self.timeout() / 8).max(self.config.answer_timeout / 4)
    }

    pub(super) const fn resend_at(&self) -> Time {
        self.resend_at
    }

    /// Records that this validator broadcast a message.
    pub(super) const fn broadcast(&mut self, now: Time) {
        self.last_broadcast = Some(now);
    }

    /// Postpones retransmission after a new vote.
    pub(super) fn sent(&mut self, now: Time) {
        self.resend_at = self.resend_at.max(now + self.resend_after);
    }

    /// Brings the next retransmission forward. The delay lets a new link finish its greeting, and
    /// combines links that come up together.
    pub(super) fn hurry(&mut self, now: Time) {
        self.resend_at = self.resend_at.min(now + self.config.answer_timeout);
    }

    /// Backs off after a retransmission.
    pub(super) fn resent(&mut self, now: Time) {
        self.resend_after = (self.resend_after * 3 / 2).min(self.config.resend_max);
        self.resend_at = now + self.resend_after;
    }

    /// Whether this validator may rebroadcast its votes now, in a set of `validators`. If so,
    /// records the broadcast.
    pub(super) fn may_rebroadcast(&mut self, now: Time, validators: usize) -> bool {
        let pause = REPEAT_EACH * u32::try_from(validators).unwrap_or(u32::MAX);
        let may_rebroadcast = self.last_broadcast.is_none_or(|at| now.since(at) >= pause);
        if may_rebroadcast {
            self.last_broadcast = Some(now);
        }
        may_rebroadcast
    }

    fn rearm(&mut self, now: Time) {
        self.entered_at = now;
        self.resend_after = self.timeout().min(self.config.resend_max);
        self.resend_at = now + self.resend_after;
    }
}

/// Maximum time for which a leader under load collects transactions.
const BATCH_DELAY: Duration = Duration::from_millis(10);

/// The number of consecutive successful views from which blocks may grow.
const STEADY_VIEWS: u32 = 8;

/// The view length above which blocks do not grow, because links or validators are slow.
const SLOW_VIEW: Duration = Duration::from_millis(500);

/// Maximum reply timeout, as a multiple of the configured value.
const REPLY_TIMEOUT_FACTOR: u32 = 8;

/// Minimum interval between a validator's rebroadcasts, per validator in the set. Together they
/// therefore rebroadcast at most ten times a second, however many there are. Vote sync between
/// neighbours runs more often.
const REPEAT_EACH: Duration = Duration::from_millis(100);

/// Δ as a multiple of the typical length of a view.
const TIMEOUT_PER_TYPICAL_VIEW: u32 = 4;

/// Maximum number of doublings of the timeout.
const MAX_DOUBLINGS: u32 = 6;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeout_doubles_on_failure_and_recovers_on_success() {
        let config = Config::default();
        let mut pacemaker = Pacemaker::new(config, Time::ZERO);
        let first = pacemaker.timeout();
        pacemaker.enter(Time::ZERO, Ending::Nullified);
        assert_eq!(pacemaker.timeout(), first * 2);
        pacemaker.enter(Time::ZERO, Ending::Notarized);
        assert_eq!(pacemaker.timeout(), first);
        for _ in 0..100 {
            pacemaker.enter(Time::ZERO, Ending::Nullified);
        }
        assert_eq!(pacemaker.timeout(), config.timeout_max);
    }

    /// The timeouts in seconds after views of ten validators that were nullified after these
    /// percentages of their timeouts.
    fn timeouts_after<const N: usize>(percentages: [u32; N]) -> [u64; N] {
        let validators = super::super::cluster::validators(10);
        let mut now = Time::ZERO;
        let mut pacemaker = Pacemaker::new(Config::default(), now).among(&validators);
        percentages.map(|percent| {
            pacemaker.busy(now);
            now = now + pacemaker.timeout() * percent / 100;
            pacemaker.enter(now, pacemaker.nullified_at(now, false));
            pacemaker.timeout().as_secs()
        })
    }

    #[test]
    fn a_skipped_view_does_not_double_the_timeout() {
        assert_eq!(timeouts_after([0, 49, 0, 0, 50]), [1, 1, 1, 1, 2]);
    }

    #[test]
    fn up_to_2f_failures_in_a_row_double_the_timeout_once_unless_votes_are_slow() {
        assert_eq!(timeouts_after([124; 8]), [2, 2, 2, 2, 2, 2, 4, 8]);
        assert_eq!(timeouts_after([125; 3]), [2, 4, 8]);
        assert_eq!(timeouts_after([0, 0, 0, 0, 0, 101, 101])[5..], [2, 4], "skipped views count");
    }

    #[test]
    fn only_more_than_f_slow_leaders_keep_raising_the_timeout() {
        let longest = [3, 4].map(|slow_leaders| {
            let validators = super::super::cluster::validators(10);
            let mut now = Time::ZERO;
            let mut pacemaker = Pacemaker::new(Config::default(), now).among(&validators);
            let timeouts = (0..1_000).map(|view| {
                let is_slow = view % 10 < slow_leaders;
                pacemaker.busy(now);
                now = now + if is_slow { pacemaker.timeout() } else { Duration::from_millis(10) };
                pacemaker.enter(now, Ending::Notarized);
                pacemaker.timeout().as_millis()
            });
            timeouts.skip(500).max().unwrap()
        });
        assert_eq!(longest, [250, 30_000]);
    }

    #[test]
    fn an_overdue_proposal_does_not_hide_a_timeout() {
        let mut pacemaker = Pacemaker::new(Config::default(), Time::ZERO);
        let now = pacemaker.times_out_at(true);
        pacemaker.busy(now);
        assert_eq!(pacemaker.nullified_at(now, true), Ending::TimedOut);
    }

    #[test]
    fn a_view_that_spans_an_outage_only_doubles_the_timeout() {
        let mut pacemaker = Pacemaker::new(Config::default(), Time::ZERO);
        let first = pacemaker.timeout();
        pacemaker.busy(Time::ZERO);
        pacemaker.enter(Time::ZERO + Duration::from_secs(120), Ending::Notarized);
        assert_eq!((pacemaker.base_timeout(), pacemaker.timeout()), (first, first * 2));
    }

    #[test]
    fn the_timeout_outgrows_slow_views_after_three_of_them() {
        let mut pacemaker = Pacemaker::new(Config::default(), Time::ZERO);
        let length = Duration::from_secs(6);
        let late = (0..50).filter(|view| {
            let is_late = pacemaker.timeout() < length;
            pacemaker.busy(Time::ZERO + length * *view);
            pacemaker.enter(Time::ZERO + length * (view + 1), Ending::Notarized);
            is_late
        });
        assert_eq!(late.collect::<alloc::vec::Vec<_>>(), [0, 1, 2]);
    }

    #[test]
    fn the_timeout_outgrows_slow_views_that_alternate_with_instant_ones() {
        // One of two validators waits a round trip as the leader, and not at all as the voter.
        let mut pacemaker = Pacemaker::new(Config::default(), Time::ZERO);
        let round_trip = Duration::from_millis(1_600);
        let late = (0..50).filter(|turn| {
            let is_late = pacemaker.timeout() < round_trip;
            let end = Time::ZERO + round_trip * (turn + 1);
            for start in [Time::ZERO + round_trip * *turn, end] {
                pacemaker.busy(start);
                pacemaker.enter(end, Ending::Notarized);
            }
            is_late
        });
        assert_eq!(late.collect::<alloc::vec::Vec<_>>(), [0, 1, 2, 3, 4]);
    }

    #[test]
    fn headroom_needs_a_run_of_successful_views_and_a_quick_last_one() {
        let mut pacemaker = Pacemaker::new(Config::default(), Time::ZERO);
        let mut now = Time::ZERO;
        let mut after = |views: u32, millis, ending| {
            for _ in 0..views {
                pacemaker.busy(now);
                now = now + Duration::from_millis(millis);
                pacemaker.enter(now, ending);
            }
            pacemaker.has_headroom()
        };
        assert!(!after(STEADY_VIEWS - 1, 10, Ending::Notarized));
        assert!(after(1, 10, Ending::Notarized));
        assert!(!after(1, 10, Ending::Nullified));
        assert!(!after(STEADY_VIEWS - 1, 10, Ending::Notarized));
        assert!(after(50, 10, Ending::Notarized));
        assert!(!after(1, 150, Ending::Notarized), "twice as long would time out");
        assert!(after(50, 150, Ending::Notarized), "the timeout has adapted");
        assert!(!after(50, 600, Ending::Notarized));
    }

    #[test]
    fn the_timeout_for_neighbours_grows_with_the_views_within_bounds() {
        let config = Config::default();
        let mut pacemaker = Pacemaker::new(config, Time::ZERO);
        assert_eq!(pacemaker.reply_timeout(), config.answer_timeout);
        pacemaker.enter(Time::ZERO, Ending::Nullified);
        assert_eq!(pacemaker.reply_timeout(), config.answer_timeout * 2);
        (0..10).for_each(|_| pacemaker.enter(Time::ZERO, Ending::Nullified));
        assert_eq!(pacemaker.reply_timeout(), config.answer_timeout * REPLY_TIMEOUT_FACTOR);
        assert_eq!(pacemaker.certificate_timeout(), config.timeout_max / 8);
    }

    #[test]
    fn rebroadcast_interval_grows_with_validator_count() {
        let mut pacemaker = Pacemaker::new(Config::default(), Time::ZERO);
        let at = |millis| Time::ZERO + Duration::from_millis(millis);
        assert!(pacemaker.may_rebroadcast(at(0), 300), "it may have been restarted");
        assert!(!pacemaker.may_rebroadcast(at(29_999), 300));
        assert!(pacemaker.may_rebroadcast(at(29_999), 100));
        pacemaker.broadcast(at(30_000));
        assert!(!pacemaker.may_rebroadcast(at(59_999), 300));
        assert!(pacemaker.may_rebroadcast(at(60_000), 300));
        assert!(pacemaker.may_rebroadcast(at(60_400), 4));
    }

    #[test]
    fn idle_view_times_out_after_its_idle_interval() {
        let config = Config::default();
        let mut pacemaker = Pacemaker::new(config, Time::ZERO);
        let timeout = pacemaker.timeout();
        assert_eq!(pacemaker.times_out_at(false), Time::ZERO + config.idle_quiet + timeout);
        pacemaker.busy(Time::ZERO + Duration::from_millis(3));
        assert_eq!(pacemaker.times_out_at(false), Time::ZERO + Duration::from_millis(3) + timeout);
    }

    #[test]
    fn new_link_cuts_the_retransmission_backoff_short_and_never_extends_it() {
        let config = Config::default();
        let mut pacemaker = Pacemaker::new(config, Time::ZERO);
        (0..10).for_each(|_| pacemaker.resent(Time::ZERO));
        assert_eq!(pacemaker.resend_at(), Time::ZERO + config.resend_max);
        pacemaker.hurry(Time::ZERO);
        pacemaker.hurry(Time::ZERO + Duration::from_millis(100));
        assert_eq!(pacemaker.resend_at(), Time::ZERO + config.answer_timeout);
    }
}
