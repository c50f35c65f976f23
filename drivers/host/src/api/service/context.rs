//! The idempotency key of a request in progress, and what its response reports besides the answer:
//! warnings, and whether it is a replay.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use bitcraps_protocol::time::Time;
use serde::Serialize;

use crate::api::idempotency::KeyedRequest;
use crate::api::warnings::{Subject, Warning, quoted};
use crate::api::{Call, IdempotencyKey};
use crate::runtime::Throttle;
use crate::sys::clock::Clock;
use crate::sys::sync::{Mutex, StdArc, lock};

/// The most warnings in a response. Later ones are dropped.
const MAX_WARNINGS: usize = 8;
/// The lines about one subject that are logged at once. All subjects fit the log's own burst.
const BURST: usize = 2;

/// The state of one request.
pub(super) struct Context<'a> {
    key: Option<&'a IdempotencyKey>,
    path: &'a str,
    log: &'a WarningLog,
    is_key_used: AtomicBool,
    is_replay: StdArc<AtomicBool>,
    warnings: Mutex<Vec<String>>,
}

/// Logs warnings at growing intervals, because a program repeats its mistake with every request.
pub(super) struct WarningLog {
    clock: Clock,
    throttles: Mutex<BTreeMap<Subject, Throttle>>,
}

impl<'a> Context<'a> {
    pub(super) fn new(call: &Call<'a>, log: &'a WarningLog) -> Self {
        Self {
            key: call.key,
            path: call.target.split('?').next().unwrap_or_default(),
            log,
            is_key_used: AtomicBool::new(false),
            is_replay: StdArc::default(),
            warnings: Mutex::default(),
        }
    }

    /// Applies the key, if there is one, to `request` of the owner or of a plugin.
    pub(super) fn keyed(
        &self,
        plugin: Option<&str>,
        request: &impl Serialize,
    ) -> Option<KeyedRequest> {
        self.note_key_used();
        Some(self.key?.of(plugin, request).reporting_to(self.is_replay.clone()))
    }

    /// Prevents the warning that a retry would repeat the request.
    pub(super) fn note_key_used(&self) {
        self.is_key_used.store(true, Ordering::Relaxed);
    }

    pub(super) fn has_unused_key(&self) -> bool {
        self.key.is_some() && !self.is_key_used.load(Ordering::Relaxed)
    }

    pub(super) fn is_replay(&self) -> bool {
        self.is_replay.load(Ordering::Acquire)
    }

    /// Adds warnings to the response. They are logged at once, because the client may not wait.
    pub(super) fn warn(&self, warnings: impl IntoIterator<Item = Warning>) {
        let mut all = lock(&self.warnings);
        for warning in warnings {
            if all.len() < MAX_WARNINGS && !all.contains(&warning.text) {
                self.log.write(&warning, self.path);
                all.push(warning.text);
            }
        }
    }

    pub(super) fn take_warnings(&self) -> Vec<String> {
        std::mem::take(&mut lock(&self.warnings))
    }
}

impl WarningLog {
    pub(super) fn new() -> Self {
        Self { clock: Clock::start(), throttles: Mutex::default() }
    }

    fn write(&self, Warning { subject, text }: &Warning, path: &str) {
        // These differ from request to request, so only the log's own limit applies.
        if *subject == Subject::Value {
            return tracing::warn!("{text}");
        }
        if let Some(suppressed) = self.admit(*subject, self.clock.now()) {
            let suppressed = (suppressed > 0).then_some(suppressed);
            tracing::warn!(path = %quoted(path), suppressed, "in an API request, {text}");
        }
    }

    fn admit(&self, subject: Subject, now: Time) -> Option<u64> {
        lock(&self.throttles).entry(subject).or_insert(Throttle::new(BURST)).admit(now)
    }
}
