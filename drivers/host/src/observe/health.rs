//! Whether a node is well, for supervisors that restart it and balancers that send it players. All of
//! it may be public: it tells no secret, and changes nothing.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::runtime::Handle;
use crate::sys::clock::unix_ms;

/// How long the node's thread may be busy with one thing, such as a snapshot, before it counts as
/// stuck.
const STUCK: Duration = Duration::from_secs(60);
/// How old the newest final block of a node may be that is caught up. A quiet network makes one every
/// ten seconds, and a change of leader takes less than that.
const BEHIND: Duration = Duration::from_secs(60);

/// What a supervisor asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Probe {
    /// Whether a restart would not help.
    Live,
    /// Whether it is caught up, so that players can use it.
    Ready,
    /// Whether its start is over.
    Startup,
}

/// The answer to a [`Probe`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct HealthView {
    /// Whether all checks have passed.
    pub ok: bool,
    /// The checks.
    pub checks: Vec<CheckView>,
}

/// One check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct CheckView {
    /// What was checked, such as `node` or `blocks`.
    pub name: String,
    /// Whether it has passed.
    pub ok: bool,
    /// What was found.
    pub state: String,
    /// Since when it fails, if it does and this is known, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since_ms: Option<u64>,
    /// What to do, if it fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

impl Probe {
    /// The probe that is called so in paths and commands.
    pub fn named(name: &str) -> Option<Self> {
        match name {
            "live" => Some(Self::Live),
            "ready" => Some(Self::Ready),
            "startup" => Some(Self::Startup),
            _ => None,
        }
    }

    /// Examines the node behind `handle`, or one that is still starting.
    pub fn examine(self, handle: Option<&Handle>) -> HealthView {
        self.examine_at(handle, "starting")
    }

    /// The same with a name for what a node does that has no handle yet.
    pub(crate) fn examine_at(self, handle: Option<&Handle>, begins: &str) -> HealthView {
        let checks = match (self, handle) {
            (Self::Live, None) => vec![CheckView::passed("node", begins)],
            (Self::Ready | Self::Startup, None) => {
                let next = "wait: a long journal takes minutes to read. `bitcraps store snapshot` \
                            shortens the next start";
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
    /// All is well with this, which is in this state.
    pub fn passed(name: &str, state: &str) -> Self {
        Self { name: name.into(), ok: true, state: state.into(), since_ms: None, next: None }
    }

    /// This is wrong since then, and that is what to do about it.
    pub fn failed(name: &str, state: String, since_ms: Option<u64>, next: &str) -> Self {
        Self { name: name.into(), ok: false, state, since_ms, next: Some(next.into()) }
    }
}

/// Whether the node's thread runs.
fn node(handle: &Handle) -> CheckView {
    let silence = handle.silence();
    let since = unix_ms().saturating_sub(silence.as_millis().try_into().unwrap_or(u64::MAX));
    if handle.has_stopped() {
        return CheckView::failed("node", "stopped".into(), Some(since), "start it again");
    }
    if silence < STUCK {
        return CheckView::passed("node", "running");
    }
    let next = "restart it, and check the disk: it may wait for a write";
    CheckView::failed("node", "stuck".into(), Some(since), next)
}

/// Whether the node is caught up. A relay follows no blocks: it needs neighbours.
fn blocks(handle: &Handle) -> CheckView {
    let status = handle.status();
    if status.relay.is_some() {
        return match status.peers.len() {
            0 => {
                let next = "`bitcraps status` names the peers that cannot be reached, and why";
                CheckView::failed("blocks", "no peer is connected".into(), None, next)
            }
            _ => CheckView::passed("blocks", "relaying"),
        };
    }
    age(status.height.0, status.time.as_millis(), unix_ms(), &status.waiting_for)
}

fn age(height: u64, made_ms: u64, now_ms: u64, waiting_for: &str) -> CheckView {
    let age = Duration::from_millis(now_ms.saturating_sub(made_ms));
    if height > 0 && age < BEHIND {
        return CheckView::passed("blocks", &format!("caught up at block {height}"));
    }
    let mut state = match height {
        0 => "no block is final yet".to_owned(),
        _ => format!("the newest final block, {height}, is {} s old", age.as_secs()),
    };
    if !waiting_for.is_empty() {
        state = format!("{state}; {waiting_for}");
    }
    let next = "wait if the height in `bitcraps status` grows; otherwise it names whom the network \
                misses. Check this machine's clock, too";
    let since = (height > 0).then_some(made_ms);
    CheckView::failed("blocks", state, since, next)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_caught_up_while_blocks_are_fresh() {
        let now = 1_800_000_000_000;
        assert!(age(7, now - 59_000, now, "the next leader").ok);
        assert!(age(7, now + 5_000, now, "").ok, "clocks differ");
        assert!(!age(0, now, now, "").ok);
        let behind = age(7, now - 61_000, now, "two validators are missing");
        assert_eq!(
            (behind.ok, behind.state.as_str(), behind.since_ms),
            (
                false,
                "the newest final block, 7, is 61 s old; two validators are missing",
                Some(now - 61_000)
            )
        );
    }
}
