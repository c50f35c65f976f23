//! Describes stalls, and logs each at its start, rarely while it lasts, and at its end.

use std::time::Duration;

use bitcraps_api::StallView;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::diagnostic::{Stall, StallCause};
use bitcraps_protocol::time::Time;

use super::disk::SyncTimes;
use super::throttle::Throttle;

/// The labels of the metric `stalled`. Deployed alerts list them, so later causes count as `other`.
pub(crate) const STALL_CAUSES: [StallCause; 4] =
    [StallCause::Disk, StallCause::AbsentValidators, StallCause::InvalidBlock, StallCause::Other];

/// The description of an overdue sync that the disk does not block.
pub(crate) const SHORT_OF_CPU: &str =
    "the node is short of CPU time: a sync of the journal waits for a thread";

/// The shortest wait without a known cause that is reported. A busy machine causes shorter ones.
const UNEXPLAINED_WAIT: Duration = Duration::from_secs(10);
/// The number of stalls with one cause that are logged before the rate limit applies.
const BURST: usize = 5;

/// Returns the stall to report, given the core's. A hung disk explains any other.
/// `is_sync_blocked` is called only if a sync is overdue.
pub(super) fn select(
    now: Time,
    core: Option<Stall>,
    syncs: &SyncTimes,
    is_sync_blocked: impl FnOnce() -> bool,
) -> Option<StallView> {
    let on_disk = core.as_ref().filter(|stall| stall.cause == StallCause::Disk);
    if let Some(waited) = on_disk.map(|stall| stall.waited).or(syncs.hung(now))
        && syncs.slow().is_none()
        && !is_sync_blocked()
    {
        return (waited >= UNEXPLAINED_WAIT).then(|| short_of_cpu(waited));
    }
    let blames_disk = on_disk.is_some();
    if let Some(waited) = syncs.hung(now).filter(|_| !blames_disk) {
        let description = "the disk is slow or hung: a sync of the journal has not returned";
        return Some(describe(StallCause::Disk, waited, description.into()));
    }
    let is_explained = core.as_ref().is_some_and(|stall| stall.cause != StallCause::Other);
    if let Some(took) = syncs.slow().filter(|_| !is_explained) {
        let description = format!("the disk is slow: a journal sync takes {} ms", took.as_millis());
        return Some(describe(StallCause::Disk, took, description));
    }
    let stall = core.filter(|stall| is_explained || stall.waited >= UNEXPLAINED_WAIT)?;
    let mut view = describe(stall.cause, stall.waited, stall.to_string());
    view.validators = stall.validators.iter().map(|index| index.0).collect();
    Some(view)
}

/// Returns the stall of a node whose sync is overdue although the disk does not block it.
fn short_of_cpu(waited: Duration) -> StallView {
    let mut view = describe(StallCause::Other, waited, SHORT_OF_CPU.into());
    view.next = "check the machine's CPU load, and the node's CPU limit".into();
    view
}

/// Returns the stall of a node whose thread is blocked on the disk.
pub(super) fn blocked(waited: Duration) -> StallView {
    let seconds = waited.as_secs();
    let description = format!("the disk is slow or hung: it has blocked the node for {seconds} s");
    describe(StallCause::Disk, waited, description)
}

fn describe(cause: StallCause, waited: Duration, description: String) -> StallView {
    let next = match cause {
        StallCause::Disk => "check the data directory's disk, and what else writes to it",
        StallCause::AbsentValidators => {
            "if this machine is online, start them or run `bitcraps doctor` on their machines"
        }
        StallCause::InvalidBlock => {
            "compare the validators' releases, and report this with `bitcraps bugreport`"
        }
        StallCause::FirstRules => {
            "have the founders that ask for older rules install the latest release, and restart"
        }
        StallCause::FailedViews => {
            "timeouts adapt to slow links; if this lasts, run `bitcraps doctor` on the validators"
        }
        _ => "`bitcraps status` shows what the node is waiting for",
    };
    let mut view = StallView::default();
    view.cause = cause.name().into();
    view.waited_ms = waited.as_millis() as u64;
    view.description = description;
    view.next = next.into();
    view
}

/// Logs the stalls of one node.
pub(super) struct StallLog {
    node: String,
    /// The rate limit for new stalls, by cause.
    starts: SortedMap<String, Throttle>,
    current: Option<Episode>,
}

/// A stall, whose cause may change while it lasts.
struct Episode {
    noticed: Time,
    waited_before: Duration,
    /// The rate limit for reminders, for each cause so far.
    reminders: SortedMap<String, Throttle>,
    /// The cause that was logged last.
    logged: Option<String>,
}

impl StallLog {
    pub(super) const fn new(node: String) -> Self {
        Self { node, starts: SortedMap::new(), current: None }
    }

    /// Takes a periodic sample. A stall must last for two, because a machine that wakes up from
    /// sleep seems stalled for an instant.
    pub(super) fn sample(&mut self, now: Time, stall: Option<&StallView>) {
        let Some(StallView { cause, waited_ms, description, next, .. }) = stall else {
            return self.end(now);
        };
        let Some(episode) = &mut self.current else {
            self.current = Some(Episode {
                noticed: now,
                waited_before: Duration::from_millis(*waited_ms),
                reminders: SortedMap::new(),
                logged: None,
            });
            return;
        };
        let is_new = !episode.reminders.contains_key(cause);
        if episode.reminders.entry(cause.clone()).or_insert(Throttle::new(1)).admit(now).is_none() {
            return;
        }
        // A few views fail at the end of any outage. If that lasts, a reminder says so.
        if is_new && episode.logged.is_some() && cause == StallCause::FailedViews.name() {
            return;
        }
        let node = &self.node;
        if is_new {
            let starts = self.starts.entry(cause.clone()).or_insert(Throttle::new(BURST));
            let Some(suppressed) = starts.admit(now) else { return };
            tracing::warn!(node, cause, suppressed, next, "stalled: {description}");
        } else {
            tracing::warn!(node, cause, waited_ms, next, "still stalled: {description}");
        }
        episode.logged = Some(cause.clone());
    }

    fn end(&mut self, now: Time) {
        if let Some(episode) = self.current.take()
            && let Some(cause) = episode.logged
        {
            let seconds = (episode.waited_before + now.since(episode.noticed)).as_secs();
            tracing::info!(node = self.node, cause, "the stall has ended after {seconds} s");
        }
    }
}
