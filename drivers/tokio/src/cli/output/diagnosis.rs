//! Describes why play waits, and the node's recent faults.

use bitcraps_api::{ConditionView, DiagnosticView, UndecidedView};
use bitcraps_protocol::collections::SortedSet;
use jiff::ZonedDateTime;

use super::absence::local_time;
use super::quantity;
use super::words::line;

/// The number of different faults that `status` lists.
const MAX_FAULTS: usize = 5;

/// Formats the current waits, except for what `waiting_for` already says.
pub(crate) fn waits(view: &ConditionView, waiting_for: &str) -> String {
    let mut text = String::new();
    if let Some(stale) = &view.stale {
        line(&mut text, "stale", stale);
    }
    if let Some(stall) = &view.stall {
        line(&mut text, "stalled", &stall.description);
        line(&mut text, "", &stall.next);
    }
    if let Some(wait) = view.dice_wait.as_ref().filter(|it| !waiting_for.contains(&it.description))
    {
        line(&mut text, "no dice", &wait.description);
    }
    for (nth, leader) in view.skipped_leaders.iter().enumerate() {
        line(&mut text, if nth == 0 { "skipped" } else { "" }, &leader.description);
    }
    if let Some(ahead) = &view.block_time_ahead {
        line(&mut text, "time", &ahead.description);
        line(&mut text, "", &ahead.next);
    }
    if let Some([state, next]) = view.undecided.as_ref().map(undecided) {
        line(&mut text, "sent", &state);
        line(&mut text, "", &next);
    }
    text
}

/// Describes the transactions without an outcome, and how to follow one.
pub(crate) fn undecided(view: &UndecidedView) -> [String; 2] {
    let (count, since) =
        (quantity(view.count, "transaction"), local_time(view.since_ms, &ZonedDateTime::now()));
    let which = if view.count == 1 { "it" } else { "the oldest" };
    [
        format!("the outcome of {count} is not known yet; {which} was sent at {since}"),
        format!("before you repeat it, check: bitcraps transaction {}", view.oldest),
    ]
}

/// Formats the latest fault of each kind, reason and leader, newest first.
pub(crate) fn faults(recent: &[DiagnosticView], now: &ZonedDateTime) -> String {
    let mut seen = SortedSet::new();
    let faults = recent.iter().rev().filter(|it| it.fault);
    let latest = faults.filter(|it| seen.insert((&it.kind, &it.reason, it.leader)));
    let mut text = String::new();
    for fault in latest.take(MAX_FAULTS) {
        let label = if text.is_empty() { "recently" } else { "" };
        let time = local_time(fault.time_ms, now);
        line(&mut text, label, &format!("{time}: {}", fault.description));
    }
    text
}
