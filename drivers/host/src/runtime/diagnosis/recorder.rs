//! Collects the core's diagnostics on the node's thread: logs, counts and publishes them.

use std::sync::Arc;
use std::time::Duration;

use bitcraps_api::{DiagnosticView, DiceWaitView, SkippedLeaderView};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::diagnostic::Diagnostic;
use bitcraps_protocol::event::Position;
use bitcraps_protocol::node::{Node, Status};
use bitcraps_protocol::time::Time;

use super::block_time::BlockTimes;
use super::disk::SyncTimes;
use super::throttle::Throttle;
use super::{Diagnosis, Findings, stall};
use crate::runtime::metrics::Metrics;
use crate::sys::sync::lock;

/// Keeps a [`Diagnosis`] up to date.
pub(crate) struct Recorder {
    diagnosis: Arc<Diagnosis>,
    metrics: Arc<Metrics>,
    /// The rate limits by kind, reason and subject, which are all bounded.
    throttles: SortedMap<(&'static str, &'static str, Option<u16>), Throttle>,
    syncs: SyncTimes,
    blocks: BlockTimes,
}

impl Recorder {
    pub(crate) fn new(diagnosis: Arc<Diagnosis>, metrics: Arc<Metrics>) -> Self {
        Self {
            diagnosis,
            metrics,
            throttles: SortedMap::new(),
            syncs: SyncTimes::default(),
            blocks: BlockTimes::default(),
        }
    }

    /// Records that the journal has a new record.
    pub(crate) fn appended(&mut self, now: Time, position: Position) {
        self.syncs.appended(now, position);
    }

    /// Records that the journal is durable up to `position`, and how long the sync took.
    pub(crate) fn synced(&mut self, now: Time, position: Position, took: Duration) {
        self.metrics.counted.synced(took);
        self.syncs.synced(now, position, took);
    }

    /// Logs, counts and publishes a diagnostic of the node whose status is `status`.
    pub(crate) fn record(
        &mut self,
        now: Time,
        unix_ms: u64,
        status: &Status,
        diagnostic: &Diagnostic,
    ) {
        let mut view = DiagnosticView::of(diagnostic, unix_ms);
        view.fault = is_fault(diagnostic, status);
        self.metrics.counted.diagnosed(diagnostic);
        self.log(now, status, diagnostic, view.leader);
        lock(&self.diagnosis.recent).push(view);
    }

    /// Publishes what `node`, whose status is `status`, waits for.
    pub(crate) fn update(
        &mut self,
        now: Time,
        unix_ms: u64,
        node: &Node,
        status: &Status,
        is_sync_blocked: impl FnOnce() -> bool,
    ) {
        self.blocks.update(now, unix_ms, status);
        let findings = Findings {
            stall: stall::select(now, node.stall(now), &self.syncs, is_sync_blocked),
            is_blocked: false,
            dice_wait: node.dice_wait(now).as_ref().map(DiceWaitView::of),
            skipped_leaders: node.skipped_leaders().iter().map(SkippedLeaderView::of).collect(),
            time_ahead: self.blocks.ahead(),
        };
        *lock(&self.diagnosis.findings) = findings;
    }

    fn log(&mut self, now: Time, status: &Status, diagnostic: &Diagnostic, leader: Option<u16>) {
        let node = status.peer.short();
        let kind = diagnostic.kind();
        let reason = diagnostic.reason();
        let is_failed_view = matches!(diagnostic, Diagnostic::ViewFailed { .. });
        let warns = is_fault(diagnostic, status) && !self.diagnosis.is_muted();
        let subject = match diagnostic {
            Diagnostic::OlderRelease { validator, .. } => Some(validator.0),
            // One byte tells most peers apart, and keeps the number of throttles bounded.
            Diagnostic::UnsupportedPeer { peer, .. } => Some(peer.0[0].into()),
            _ => leader,
        };
        let throttle = self.throttles.entry((kind, reason, subject)).or_insert(Throttle::new(1));
        match warns.then(|| throttle.admit(now)).flatten() {
            // The logger also limits each call site, and failed views must not crowd out the rest.
            Some(suppressed) if is_failed_view => {
                tracing::warn!(node, kind, reason, leader, suppressed, "{diagnostic}");
            }
            Some(suppressed) => {
                tracing::warn!(node, kind, reason, leader, suppressed, "{diagnostic}");
            }
            None => tracing::debug!(node, kind, reason, leader, "{diagnostic}"),
        }
    }
}

/// A sole validator's view fails whenever its laptop sleeps, which is no fault. A slow disk and an
/// invalid block have warnings of their own.
const fn is_fault(diagnostic: &Diagnostic, status: &Status) -> bool {
    let is_sole = status.validators == 1 && status.validator.is_some();
    diagnostic.is_fault() && !(is_sole && matches!(diagnostic, Diagnostic::ViewFailed { .. }))
}
