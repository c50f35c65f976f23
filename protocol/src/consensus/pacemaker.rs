//! The pacemaker: view timeouts and retransmission intervals. The timeout follows the measured
//! views of honest leaders within bounds, doubles while views fail, and shrinks again as they succeed.

use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use super::{Config, ValidatorSet};
use crate::block::ValidatorIndex;
use crate::identity::Epoch;
use crate::time::Time;

/// The timers of the current view.
#[derive(Clone, Debug)]
pub(super) struct Pacemaker {
    config: Config,
    entered_at: Time,
    /// When this view first had something to order, which starts its timeout.
    busy_since: Option<Time>,
    lengths: ViewLengths,
    /// Failed views minus later successful ones.
    failures: u32,
    /// Whether the timeout has doubled since the last successful view.
    has_doubled: bool,
    rotation: Rotation,
    /// When the short idle time last became applicable.
    brisk_from: Time,
    /// Successful views since the last failed one.
    successes: u32,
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

/// The length of each leader's notarized views, counted from [`Pacemaker::busy_since`].
#[derive(Clone, Debug)]
struct ViewLengths {
    /// Smoothed, by validator index.
    by_leader: Vec<Option<Duration>>,
    /// The length of a leader that has not been measured.
    initial: Duration,
    /// The number of leaders whose views faulty validators can prolong.
    untrusted: usize,
    /// The longest length after discarding that many, so an honest leader needs at least this long.
    typical: Duration,
}

impl ViewLengths {
    fn record(&mut self, leader: ValidatorIndex, sample: Duration) {
        let length = &mut self.by_leader[usize::from(leader.0)];
        // A leader is measured only once per rotation, so a smaller weight would adapt too slowly.
        *length = Some(length.map_or(sample, |before| (before + sample) / 2));
        let mut lengths: Vec<Duration> =
            self.by_leader.iter().map(|length| length.unwrap_or(self.initial)).collect();
        let rank = lengths.len() - 1 - self.untrusted;
        self.typical = *lengths.select_nth_unstable(rank).1;
    }
}

/// The last n views.
#[derive(Clone, Debug)]
struct Rotation {
    validators: usize,
    faults: usize,
    /// Whether each has failed, oldest first.
    views: VecDeque<bool>,
}

impl Rotation {
    fn push(&mut self, has_failed: bool) {
        self.views.push_back(has_failed);
        if self.views.len() > self.validators {
            self.views.pop_front();
        }
    }
}

impl Pacemaker {
    pub(super) fn new(config: Config, validators: &ValidatorSet, epoch: Epoch, now: Time) -> Self {
        let (count, faults) = (validators.len(), validators.faults());
        let initial = config.timeout_initial / TIMEOUT_PER_TYPICAL_VIEW;
        // A faulty gatherer can also delay the certificate of the leader before it.
        let untrusted = if config.gathers(count, epoch) { 2 * faults } else { faults };
        let by_leader = vec![None; count];
        let mut pacemaker = Self {
            config,
            entered_at: now,
            busy_since: None,
            lengths: ViewLengths { by_leader, initial, untrusted, typical: initial },
            failures: 0,
            has_doubled: false,
            rotation: Rotation { validators: count, faults, views: VecDeque::new() },
            brisk_from: now,
            successes: 0,
            latest: initial,
            resend_at: now,
            resend_after: Duration::ZERO,
            last_broadcast: None,
        };
        pacemaker.rearm(now);
        pacemaker
    }

    /// Whether at most 2f of the last n views have failed, so that honest leaders succeed.
    pub(super) fn has_few_failures(&self) -> bool {
        let Rotation { views, faults, .. } = &self.rotation;
        views.iter().filter(|has_failed| **has_failed).count() <= 2 * faults
    }

    /// How the view ends if its nullification arrives `now`.
    pub(super) fn nullified_at(&self, now: Time, brisk: bool) -> Ending {
        let start = self.starts_at(brisk);
        // An overdue proposal restarts the timer, but does not undo the wait for it.
        if now < start.min(self.idle_until(brisk)) + self.timeout() / 2 {
            Ending::Skipped
        } else if now < start + self.grace() {
            Ending::TimedOut
        } else {
            Ending::Nullified
        }
    }

    /// Resets the timers when the node enters a new view. `leader` has led the one that it leaves.
    pub(super) fn enter(&mut self, now: Time, leader: ValidatorIndex, ending: Ending) {
        let length = self.busy_since.map(|since| now.since(since));
        let is_late = length.is_some_and(|length| length > self.timeout());
        let is_prompt = length.is_some_and(|length| length < self.grace());
        if let (Some(length), Ending::Notarized) = (length, ending) {
            // A late view may span an outage, so only a lower bound of its length is known (Karn's
            // algorithm). Without even that, quick views in between could undo every doubling.
            self.lengths.record(leader, if is_late { self.base_timeout() } else { length });
        }
        self.rotation.push(is_late || ending != Ending::Notarized);
        match ending {
            Ending::Notarized if !is_late => {
                self.has_doubled = false;
                self.failures = self.failures.saturating_sub(1);
                self.successes = self.successes.saturating_add(1);
                self.latest = length.unwrap_or(self.latest);
            }
            Ending::Skipped => {}
            // A faulty leader can get this late without losing its turn. If honest ones are too,
            // their lengths raise the timeout.
            Ending::Notarized if is_prompt && self.has_few_failures() => {
                self.successes = 0;
            }
            // Otherwise f faulty leaders in a row would cost 2^f timeouts.
            Ending::Notarized | Ending::TimedOut if self.has_doubled && self.has_few_failures() => {
            }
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

    /// The time within which a view that has failed must end to show that votes travel quickly.
    fn grace(&self) -> Duration {
        self.timeout() * 5 / 4
    }

    /// Δ without the doublings for failed views.
    pub(super) fn base_timeout(&self) -> Duration {
        (self.lengths.typical * TIMEOUT_PER_TYPICAL_VIEW)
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
    use super::super::cluster::validators;
    use super::*;

    const FIRST: ValidatorIndex = ValidatorIndex(0);

    /// A new pacemaker for this many validators.
    fn among(count: usize) -> Pacemaker {
        Pacemaker::new(Config::default(), &validators(count), Epoch(1), Time::ZERO)
    }

    #[test]
    fn timeout_doubles_on_failure_and_recovers_on_success() {
        let config = Config::default();
        let mut pacemaker = among(1);
        let first = pacemaker.timeout();
        pacemaker.enter(Time::ZERO, FIRST, Ending::Nullified);
        assert_eq!(pacemaker.timeout(), first * 2);
        pacemaker.enter(Time::ZERO, FIRST, Ending::Notarized);
        assert_eq!(pacemaker.timeout(), first);
        for _ in 0..100 {
            pacemaker.enter(Time::ZERO, FIRST, Ending::Nullified);
        }
        assert_eq!(pacemaker.timeout(), config.timeout_max);
    }

    /// The timeouts in seconds after views of ten validators that were nullified after these
    /// percentages of their timeouts.
    fn timeouts_after<const N: usize>(percentages: [u32; N]) -> [u64; N] {
        let mut now = Time::ZERO;
        let mut pacemaker = among(10);
        percentages.map(|percent| {
            pacemaker.busy(now);
            now = now + pacemaker.timeout() * percent / 100;
            pacemaker.enter(now, FIRST, pacemaker.nullified_at(now, false));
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

    /// The longest timeout in milliseconds, from the third of twenty rotations on. The views of slow
    /// leaders are notarized `overdue_ms` after the timeout, and the others take 100 ms.
    fn longest_timeout(count: usize, is_slow: impl Fn(usize) -> bool, overdue_ms: u64) -> u128 {
        let (mut pacemaker, mut now) = (among(count), Time::ZERO);
        let timeouts = (0..count).cycle().take(20 * count).map(|leader| {
            let slow = pacemaker.timeout() + Duration::from_millis(overdue_ms);
            pacemaker.busy(now);
            now = now + if is_slow(leader) { slow } else { Duration::from_millis(100) };
            pacemaker.enter(now, ValidatorIndex(leader as u16), Ending::Notarized);
            pacemaker.timeout().as_millis()
        });
        timeouts.skip(2 * count).max().unwrap()
    }

    #[test]
    fn only_more_than_f_slow_leaders_keep_raising_the_timeout() {
        for count in [4, 7, 10, 31, 100] {
            let faults = (count - 1) / 3;
            for (overdue_ms, expected) in [(0, 400), (1, 400), (300, 800)] {
                let spread = longest_timeout(count, |leader| leader % 3 == 1, overdue_ms);
                let adjacent = longest_timeout(count, |leader| leader < faults, overdue_ms);
                assert_eq!([spread, adjacent], [expected; 2], "{count}, {overdue_ms} ms");
                if count < Config::default().gathers_from {
                    assert_eq!(
                        longest_timeout(count, |leader| leader <= faults, overdue_ms),
                        30_000
                    );
                }
            }
        }
    }

    #[test]
    fn f_slow_leaders_that_are_also_slow_gatherers_do_not_raise_the_timeout() {
        let longest = [66, 67].map(|slow| longest_timeout(100, |leader| leader < slow, 0));
        assert_eq!(longest, [400, 30_000]);
    }

    #[test]
    fn an_overdue_proposal_does_not_hide_a_timeout() {
        let mut pacemaker = among(1);
        let now = pacemaker.times_out_at(true);
        pacemaker.busy(now);
        assert_eq!(pacemaker.nullified_at(now, true), Ending::TimedOut);
    }

    #[test]
    fn a_view_that_spans_an_outage_only_doubles_the_timeout() {
        let mut pacemaker = among(4);
        let first = pacemaker.timeout();
        pacemaker.busy(Time::ZERO);
        pacemaker.enter(Time::ZERO + Duration::from_secs(120), FIRST, Ending::Notarized);
        assert_eq!((pacemaker.base_timeout(), pacemaker.timeout()), (first, first * 2));
    }

    #[test]
    fn the_timeout_outgrows_slow_views_within_a_rotation() {
        let length = Duration::from_secs(6);
        let late_views = |count: u32| {
            let mut pacemaker = among(count as usize);
            let late = (0..200).filter(|view| {
                let is_late = pacemaker.timeout() < length;
                let leader = ValidatorIndex((view % count) as u16);
                pacemaker.busy(Time::ZERO + length * *view);
                pacemaker.enter(Time::ZERO + length * (view + 1), leader, Ending::Notarized);
                is_late
            });
            late.last()
        };
        assert_eq!([1, 4, 10, 31].map(late_views), [0, 3, 7, 20].map(Some));
    }

    #[test]
    fn the_timeout_outgrows_slow_views_that_alternate_with_instant_ones() {
        // One of two validators waits a round trip as the leader, and not at all as the voter.
        let mut pacemaker = among(2);
        let round_trip = Duration::from_millis(1_600);
        let late = (0..50).filter(|turn| {
            let is_late = pacemaker.timeout() < round_trip;
            let end = Time::ZERO + round_trip * (turn + 1);
            for (leader, start) in [(0, Time::ZERO + round_trip * *turn), (1, end)] {
                pacemaker.busy(start);
                pacemaker.enter(end, ValidatorIndex(leader), Ending::Notarized);
            }
            is_late
        });
        assert_eq!(late.collect::<Vec<_>>(), [0]);
    }

    #[test]
    fn headroom_needs_a_run_of_successful_views_and_a_quick_last_one() {
        let mut pacemaker = among(1);
        let mut now = Time::ZERO;
        let mut after = |views: u32, millis, ending| {
            for _ in 0..views {
                pacemaker.busy(now);
                now = now + Duration::from_millis(millis);
                pacemaker.enter(now, FIRST, ending);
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
        let mut pacemaker = among(1);
        assert_eq!(pacemaker.reply_timeout(), config.answer_timeout);
        pacemaker.enter(Time::ZERO, FIRST, Ending::Nullified);
        assert_eq!(pacemaker.reply_timeout(), config.answer_timeout * 2);
        (0..10).for_each(|_| pacemaker.enter(Time::ZERO, FIRST, Ending::Nullified));
        assert_eq!(pacemaker.reply_timeout(), config.answer_timeout * REPLY_TIMEOUT_FACTOR);
        assert_eq!(pacemaker.certificate_timeout(), config.timeout_max / 8);
    }

    #[test]
    fn rebroadcast_interval_grows_with_validator_count() {
        let mut pacemaker = among(1);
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
        let mut pacemaker = among(1);
        let timeout = pacemaker.timeout();
        assert_eq!(pacemaker.times_out_at(false), Time::ZERO + config.idle_quiet + timeout);
        pacemaker.busy(Time::ZERO + Duration::from_millis(3));
        assert_eq!(pacemaker.times_out_at(false), Time::ZERO + Duration::from_millis(3) + timeout);
    }

    #[test]
    fn new_link_cuts_the_retransmission_backoff_short_and_never_extends_it() {
        let config = Config::default();
        let mut pacemaker = among(1);
        (0..10).for_each(|_| pacemaker.resent(Time::ZERO));
        assert_eq!(pacemaker.resend_at(), Time::ZERO + config.resend_max);
        pacemaker.hurry(Time::ZERO);
        pacemaker.hurry(Time::ZERO + Duration::from_millis(100));
        assert_eq!(pacemaker.resend_at(), Time::ZERO + config.answer_timeout);
    }
}
