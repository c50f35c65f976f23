//! The idempotency key of a request in progress, and whether its response is a replay.

use std::sync::atomic::{AtomicBool, Ordering};

use serde::Serialize;

use crate::api::IdempotencyKey;
use crate::api::idempotency::KeyedRequest;
use crate::sys::sync::StdArc;

/// The state of one request.
pub(super) struct Context<'a> {
    key: Option<&'a IdempotencyKey>,
    is_replay: StdArc<AtomicBool>,
}

impl<'a> Context<'a> {
    pub(super) fn new(key: Option<&'a IdempotencyKey>) -> Self {
        Self { key, is_replay: StdArc::default() }
    }

    /// Applies the key, if there is one, to `request` of the owner or of a plugin.
    pub(super) fn keyed(
        &self,
        plugin: Option<&str>,
        request: &impl Serialize,
    ) -> Option<KeyedRequest> {
        Some(self.key?.of(plugin, request).reporting_to(self.is_replay.clone()))
    }

    pub(super) fn is_replay(&self) -> bool {
        self.is_replay.load(Ordering::Acquire)
    }
}
