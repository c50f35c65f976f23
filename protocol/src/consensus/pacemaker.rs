//! The pacemaker: view timeouts and retransmission intervals. The timeout follows the measured
//! views of honest leaders within bounds, and doubles until such a leader's block is final.

use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use super::{Config, ValidatorSet};
use crate::block::ValidatorIndex;
use crate::collections::SortedSet;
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
    backoff: Backoff,
    /// The doublings of the current view's timeout.
    doublings: u32,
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
    /// Nullified at about the timeout.
    TimedOut,
    /// Nullified well after the timeout, which shows that votes travel slowly.
    Overdue,
}

/// The views since f + 1 leaders have had final blocks. Fewer may all be faulty.
#[derive(Clone, Debug, Default)]
struct Backoff {
    /// The leaders that have had a final block since.
    leaders: SortedSet<ValidatorIndex>,
    /// The views that have no final block, except skipped ones.
    unfinalized: u32,
    /// The views that were nullified well after their timeout.
    overdue: u32,
    /// The number of views whose finalization is normally still on its way.
    in_flight: u32,
}

impl Backoff {
    /// Any f + 1 views include an honest leader's. Overdue views are quicker to show slow links,
    /// but a faulty leader can fake one by starting this validator's timer early.
    fn doublings(&self, faults: usize) -> u32 {
        let faults = faults as u32;
        let failed = self.unfinalized.saturating_sub(self.in_flight);
        let doubtful = self.overdue.min(faults).saturating_sub(TRUSTED_OVERDUE_VIEWS);
        (failed / (faults + 1)).max(self.overdue - doubtful)
    }

    fn end(&mut self, unfinalized: u32) {
        *self = Self { unfinalized, in_flight: self.in_flight, ..Self::default() };
    }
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
        // A faulty gatherer can also delay the certificate of the leader before it. A finalization
        // comes from the leader after the next.
        let (untrusted, in_flight) =
            if config.gathers(count, epoch) { (2 * faults, 3) } else { (faults, 1) };
        let by_leader = vec![None; count];
        let mut pacemaker = Self {
            config,
            entered_at: now,
            busy_since: None,
            lengths: ViewLengths { by_leader, initial, untrusted, typical: initial },
            backoff: Backoff { in_flight, ..Backoff::default() },
            doublings: 0,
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
        } else if now < start + self.timeout() * 3 / 2 {
            // Otherwise the nullify votes took half of Δ, and so would each hop of a notarization.
            Ending::TimedOut
        } else {
            Ending::Overdue
        }
    }

    /// Resets the timers when the node enters a new view. `leader` has led the one that it leaves.
    /// A node that `lags` has yet to fetch or execute blocks, and cannot tell which are final.
    pub(super) fn enter(&mut self, now: Time, leader: ValidatorIndex, ending: Ending, lags: bool) {
        let length = self.busy_since.map(|since| now.since(since));
        let is_late = length.is_some_and(|length| length > self.timeout());
        if let (Some(length), Ending::Notarized) = (length, ending) {
            // A late view may span an outage, so only a lower bound of its length is known (Karn's
            // algorithm). Without even that, quick views in between could undo every doubling.
            self.lengths.record(leader, if is_late { self.base_timeout() } else { length });
        }
        self.rotation.push(is_late || ending != Ending::Notarized);
        let is_in_time = ending == Ending::Notarized && !is_late;
        if is_in_time {
            self.successes = self.successes.saturating_add(1);
            self.latest = length.unwrap_or(self.latest);
        } else if ending != Ending::Skipped {
            self.successes = 0;
        }
        let Backoff { unfinalized, overdue, .. } = &mut self.backoff;
        let is_exempt = ending == Ending::Skipped || is_in_time && lags;
        *unfinalized = unfinalized.saturating_add((!is_exempt).into());
        *overdue = overdue.saturating_add((ending == Ending::Overdue).into());
        self.doublings = self.backoff.doublings(self.rotation.faults);
        self.busy_since = None;
        self.rearm(now);
    }

    /// Records a final block of `leader`, since whose view this node has left `later_views`.
    pub(super) fn on_final(&mut self, leader: ValidatorIndex, later_views: u64) {
        let backoff = &mut self.backoff;
        backoff.unfinalized = backoff.unfinalized.saturating_sub(1);
        backoff.leaders.insert(leader);
        if backoff.leaders.len() > self.rotation.faults {
            backoff.end(backoff.unfinalized.min(later_views.try_into().unwrap_or(u32::MAX)));
        }
    }

    /// Ends the backoff without any final block, which is a planted flaw.
    pub(super) fn end_backoff(&mut self) {
        self.backoff.end(0);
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
        let factor = 2_u32.saturating_pow(self.doublings);
        self.base_timeout().saturating_mul(factor).min(self.config.timeout_max)
    }

    /// When a voter starts to suspect that the leader lacks what it wants to see ordered.
    pub(super) fn proposal_due_at(&self) -> Option<Time> {
        Some(self.busy_since? + (self.base_timeout() / 6).min(MAX_PROPOSAL_WAIT))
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

/// How many of the first f overdue views double the timeout.
const TRUSTED_OVERDUE_VIEWS: u32 = 2;

/// The longest wait for a proposal before a voter sends the leader a transaction. The wait is part
/// of the view's length, and so must not keep growing with Δ.
const MAX_PROPOSAL_WAIT: Duration = Duration::from_millis(150);

#[cfg(test)]
mod tests;
