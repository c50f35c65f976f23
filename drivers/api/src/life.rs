//! The node's lifecycle state.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

/// A node's lifecycle state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum LifeState {
    /// Loading settings and keys.
    Initializing,
    /// Replaying the journal and opening sockets.
    Starting,
    /// All components are healthy.
    Running,
    /// Running, but at least one component is failing.
    Degraded,
    /// Shutting down on request.
    Stopping,
    /// Stopped on request.
    Stopped,
    /// Stopped by a fatal error.
    Error,
}

/// A node's lifecycle state and its failing components.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct LifeView {
    /// The state.
    pub state: LifeState,
    /// The failing components.
    #[serde(default)]
    pub reasons: Vec<ReasonView>,
}

/// A failing component.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ReasonView {
    /// The component's name, as in the `bitcraps_service_health` metric.
    pub part: String,
    /// The cause of the failure.
    pub reason: String,
    /// The suggested fix.
    pub next: String,
    /// The start of the failure in Unix milliseconds, if known.
    pub since_ms: Option<u64>,
}

impl LifeView {
    /// Creates a view of `state` with its failing components.
    pub fn new(state: LifeState, reasons: Vec<ReasonView>) -> Self {
        Self { state, reasons }
    }
}

impl ReasonView {
    /// Creates a view of a failing component.
    pub fn new(part: String, reason: String, next: String, since_ms: Option<u64>) -> Self {
        Self { part, reason, next, since_ms }
    }
}
