//! Explains why play waits on a full node.
//!
//! The [`Recorder`] runs on the node's thread, where it logs and counts the core's diagnostics. The
//! [`Watchdog`] logs stalls from a thread of its own, because a hung disk can block the node's.
//! Both publish to the [`Diagnosis`], which any thread can read without waiting for either.

mod activity;
mod block_time;
mod disk;
mod recent;
mod recorder;
mod stall;
#[cfg(test)]
mod tests;
mod throttle;
mod watchdog;

use std::sync::atomic::{AtomicBool, Ordering};

use bitcraps_api::{DiagnosticView, DiceWaitView, SkippedLeaderView, StallView};

use crate::sys::sync::{Mutex, lock};
pub use activity::Activity;
pub(crate) use activity::{Writes, is_sync_blocked};
pub(crate) use block_time::TimeAhead;
pub(crate) use disk::DiskCalls;
use recent::Recent;
pub(crate) use recorder::Recorder;
pub(crate) use stall::{SHORT_OF_CPU, STALL_CAUSES};
pub(crate) use watchdog::Watchdog;

/// The current findings and the recent diagnostics of one node.
#[derive(Default)]
pub(crate) struct Diagnosis {
    findings: Mutex<Findings>,
    /// Set while the node's thread is blocked on the disk, and so cannot update `findings`.
    blocked: Mutex<Option<StallView>>,
    /// The node's thread marks each use of the disk here.
    pub(crate) disk: DiskCalls,
    recent: Mutex<Recent>,
    is_muted: AtomicBool,
}

/// A node's current stall, dice wait, skipped leaders and clock lead.
#[derive(Clone, Default)]
pub(crate) struct Findings {
    pub(crate) stall: Option<StallView>,
    /// Whether the stall blocks the node's thread.
    pub(crate) is_blocked: bool,
    pub(crate) dice_wait: Option<DiceWaitView>,
    pub(crate) skipped_leaders: Vec<SkippedLeaderView>,
    pub(crate) time_ahead: Option<TimeAhead>,
}

impl Diagnosis {
    pub(crate) fn findings(&self) -> Findings {
        let mut findings = lock(&self.findings).clone();
        let blocked = lock(&self.blocked).clone();
        findings.is_blocked = blocked.is_some();
        findings.stall = blocked.or(findings.stall);
        // The dice then wait for the disk, not for other validators.
        findings.dice_wait.take_if(|_| findings.stall.as_ref().is_some_and(StallView::is_disk));
        findings
    }

    /// Returns the recent diagnostics, oldest first.
    pub(crate) fn recent(&self) -> Vec<DiagnosticView> {
        lock(&self.recent).to_vec()
    }

    /// Stops the warnings about faults and stalls.
    pub(crate) fn mute(&self) {
        self.is_muted.store(true, Ordering::Relaxed);
    }

    fn is_muted(&self) -> bool {
        self.is_muted.load(Ordering::Relaxed)
    }
}
