//! Health checks for supervisors and load balancers. They are read-only and reveal no secrets, so
//! they may be public.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::runtime::Handle;
use crate::runtime::currency::{Lag, Stale};
use crate::sys::clock::unix_ms;

/// The time for which the node's thread may block, for example on a snapshot, before it counts as
/// stuck.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// A kind of health probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Probe {
    /// Liveness: fails only if a restart may help.
    Live,
    /// Readiness: the node is current and can serve players.
    Ready,
    /// Startup has completed.
    Startup,
}

/// The result of a [`Probe`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct HealthView {
    /// Whether all checks have passed.
    pub ok: bool,
    /// The checks.
    pub checks: Vec<CheckView>,
}

/// The result of one health check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct CheckView {
    /// The name of the check, such as `node` or `blocks`.
    pub name: String,
    /// Whether it has passed.
    pub ok: bool,
    /// A description of the observed state.
    pub state: String,
    /// The start of the failure in Unix milliseconds, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since_ms: Option<u64>,
    /// The suggested fix, if the check failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

impl Probe {
    /// Looks up a probe by its name in URL paths and commands.
    pub fn named(name: &str) -> Option<Self> {
        match name {
            "live" => Some(Self::Live),
            "ready" => Some(Self::Ready),
            "startup" => Some(Self::Startup),
            _ => None,
        }
    }

    /// Runs the probe on the node behind `handle`; `None` means that the node is still starting.
    pub fn examine(self, handle: Option<&Handle>) -> HealthView {
        self.examine_at(handle, "starting")
    }

    /// Like [`examine`](Self::examine), with `begins` as the state of a node without a handle.
    pub(crate) fn examine_at(self, handle: Option<&Handle>, begins: &str) -> HealthView {
        let checks = match (self, handle) {
            (Self::Live, None) => vec![CheckView::passed("node", begins)],
            (Self::Ready | Self::Startup, None) => {
                let next = "wait: replaying a long journal takes minutes. `bitcraps store \
                    snapshot` shortens the next start";
                vec![CheckView::failed("node", begins.into(), None, next)]
            }
            (Self::Startup, Some(_)) => vec![CheckView::passed("node", "started")],
            (Self::Live, Some(handle)) => vec![node(handle)],
            (Self::Ready, Some(handle)) => vec![node(handle), blocks(handle)],
        };
        HealthView { ok: checks.iter().all(|check| check.ok), checks }
    }
}

impl CheckView {
    /// Creates a passed check.
    pub fn passed(name: &str, state: &str) -> Self {
        Self { name: name.into(), ok: true, state: state.into(), since_ms: None, next: None }
    }

    /// Creates a check that has failed since `since_ms`, with the suggested fix `next`.
    pub fn failed(name: &str, state: String, since_ms: Option<u64>, next: &str) -> Self {
        Self { name: name.into(), ok: false, state, since_ms, next: Some(next.into()) }
    }
}

fn node(handle: &Handle) -> CheckView {
    let since_heartbeat = handle.since_heartbeat();
    let since =
        unix_ms().saturating_sub(since_heartbeat.as_millis().try_into().unwrap_or(u64::MAX));
    if handle.has_stopped() {
        return CheckView::failed("node", "stopped".into(), Some(since), "start it again");
    }
    if since_heartbeat < STALL_TIMEOUT {
        return CheckView::passed("node", "running");
    }
    let next = if handle.diagnosis().findings().is_blocked {
        "restart it, and check the disk: it is blocked on a write"
    } else {
        "check the machine's CPU load and memory, and restart the node"
    };
    CheckView::failed("node", "stuck".into(), Some(since), next)
}

/// Checks that the node is current. A relay follows no blocks, so it only needs a peer.
fn blocks(handle: &Handle) -> CheckView {
    let status = handle.status();
    let failed = |state, duration: Duration, next: &str| {
        let since_ms = unix_ms().saturating_sub(duration.as_millis() as u64);
        CheckView::failed("blocks", state, Some(since_ms), next)
    };
    if status.relay.is_some() {
        return match status.peers.len() {
            0 => {
                let next = Lag::NoPeer.advice();
                CheckView::failed("blocks", "no peer is connected".into(), None, next)
            }
            _ => CheckView::passed("blocks", "relaying"),
        };
    }
    let stall = handle.diagnosis().findings().stall;
    if let Some(Stale { lag, duration, .. }) = handle.currency().stale() {
        let waiting_for = stall.as_ref().map_or(&status.waiting_for, |stall| &stall.description);
        let mut state = lag.describe(handle);
        if !waiting_for.is_empty() {
            state = format!("{state}; {waiting_for}");
        }
        return failed(state, duration, stall.as_ref().map_or(lag.advice(), |stall| &stall.next));
    }
    // In the remaining cases its figures are right, but it cannot serve players.
    if let Some(stall) = stall.filter(|stall| stall.is_disk())
        && let waited = Duration::from_millis(stall.waited_ms)
        && waited >= STALL_TIMEOUT
    {
        return failed(stall.description, waited, &stall.next);
    }
    if status.height.0 == 0 {
        let next = Lag::CatchingUp.advice();
        return CheckView::failed("blocks", "no block is final yet".into(), None, next);
    }
    CheckView::passed("blocks", &format!("caught up at block {}", status.height))
}
