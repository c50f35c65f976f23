//! Tells a node that waits for its disk from one that waits for a core.
//!
//! A call to the disk also lasts long if its thread gets no CPU time, so the disk counts only while
//! that thread sleeps. Threads are known by their names, which the nodes of one process share.

use bitcraps_store::journal::Background;

use super::DiskCalls;
use crate::sys::threads::Runnable;

/// The threads that make the calls which [`DiskCalls`] marks.
pub(super) const JOURNAL_THREADS: [&str; 2] = ["bitcraps-node", SYNC_THREAD];
const SYNC_THREAD: &str = "bitcraps-journal";
/// The threads that write the history. The node's thread closes it.
const HISTORY_THREADS: [&str; 2] = ["bitcraps-node", "bitcraps-history"];

/// What a node's process does at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// A thread waits for the disk.
    Blocked,
    /// A thread runs or waits for a core, as far as the system tells.
    Busy,
    /// All threads wait for something else.
    Idle,
}

/// The calls to the disk that are in progress.
#[derive(Clone, Copy)]
pub(crate) struct Writes {
    pub(crate) journal: bool,
    pub(crate) history: bool,
}

impl Activity {
    /// Decides from the writes in progress and, if they are known, the runnable threads.
    pub(crate) fn of(writes: Writes, runnable: Option<&Runnable>) -> Self {
        let sleep = |names: &[&str]| runnable.is_none_or(|runnable| !runnable.has_any(names));
        if (writes.journal && sleep(&JOURNAL_THREADS))
            || (writes.history && sleep(&HISTORY_THREADS))
        {
            Self::Blocked
        } else if runnable.is_some_and(Runnable::is_empty) {
            Self::Idle
        } else {
            Self::Busy
        }
    }
}

/// Returns whether the disk is to blame for an overdue sync. It is, unless the system shows that
/// neither the journal's thread sleeps in the sync nor the node's has just slept in a write.
pub(crate) fn is_sync_blocked(journal: &Background, calls: &DiskCalls) -> bool {
    let Some(runnable) = Runnable::now() else { return true };
    calls.was_slow() || (journal.is_using_disk() && !runnable.has_any(&[SYNC_THREAD]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn write_is_blocked_only_while_its_thread_sleeps() {
        use Activity::{Blocked, Busy, Idle};
        let none = Writes { journal: false, history: false };
        let (journal, history) =
            (Writes { journal: true, ..none }, Writes { history: true, ..none });
        for (writes, stat, expected) in [
            (history, Some("7 (bitcraps-histor) R 1"), Busy),
            (history, Some("7 (bitcraps-histor) D 1"), Blocked),
            (history, Some("7 (tokio-rt-worker) R 1"), Blocked),
            (journal, Some("7 (bitcraps-journa) R 1"), Busy),
            (journal, Some("7 (bitcraps-node) R 1"), Busy),
            (journal, Some("7 (bitcraps-histor) R 1"), Blocked),
            (journal, None, Blocked),
            (none, Some("7 (a) R (b) S 1"), Idle),
            (none, Some("7 (tokio-rt-worker) R 1"), Busy),
            (none, None, Busy),
        ] {
            let runnable = stat.map(|stat| Runnable::parse([stat.to_owned()].into_iter()));
            assert_eq!(Activity::of(writes, runnable.as_ref()), expected, "{stat:?}");
        }
    }
}
