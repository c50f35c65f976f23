//! Tracks unreachable peers and the reasons, for the status and the log. The node does not use
//! this to decide whom to dial.

use std::collections::BTreeMap;
use std::time::Duration;

use bitcraps_protocol::event::{CloseReason, Endpoint, Fault};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::node::Status;

use crate::sys::clock::unix_ms;
use crate::sys::sync::{Mutex, lock};

/// The maximum number of tracked endpoints. Only peers from the settings, tickets and local
/// discovery are tracked.
const MAX_ENDPOINTS: usize = 64;

/// The time for which a peer must be unreachable before a warning. Nodes that start together
/// connect within it.
const WARN_AFTER: Duration = Duration::from_secs(2);

/// The reachability of suggested peers and of validators.
#[derive(Debug, Default)]
pub(crate) struct Contacts(Mutex<Known>);

#[derive(Debug, Default)]
struct Known {
    /// The endpoints suggested to the node, each with its current failure.
    wanted: BTreeMap<Endpoint, Option<Trouble>>,
    validators: Vec<PeerId>,
    /// When each validator was last connected, in Unix milliseconds.
    seen: BTreeMap<u16, u64>,
    started_ms: u64,
}

#[derive(Clone, Debug)]
struct Trouble {
    reason: String,
    since_ms: u64,
    is_logged: bool,
}

/// A peer that cannot be reached.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unreachable {
    /// The peer's address.
    pub endpoint: String,
    /// A short description of the failure.
    pub reason: String,
    /// The time of the first failure, in Unix milliseconds.
    pub since_ms: u64,
}

/// A validator that is reachable neither directly nor through a relay.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Away {
    /// The validator's index.
    pub validator: u16,
    /// The validator's key.
    pub peer: PeerId,
    /// When it was last connected, in Unix milliseconds, or else when this node started.
    pub since_ms: u64,
}

impl Contacts {
    pub(crate) fn watch(&self, validators: Vec<PeerId>) {
        let mut known = lock(&self.0);
        known.validators = validators;
        known.started_ms = unix_ms();
    }

    /// Starts tracking an endpoint.
    pub(crate) fn want(&self, endpoint: &Endpoint) {
        let mut known = lock(&self.0);
        if known.wanted.len() < MAX_ENDPOINTS && !known.wanted.contains_key(endpoint) {
            known.wanted.insert(endpoint.clone(), None);
        }
    }

    /// Records a connection failure. Warns once per outage.
    pub(crate) fn fails(&self, endpoint: &Endpoint, reason: &str) {
        let mut known = lock(&self.0);
        let Some(trouble) = known.wanted.get_mut(endpoint) else { return };
        let now = unix_ms();
        let trouble = trouble.get_or_insert_with(|| Trouble {
            reason: String::new(),
            since_ms: now,
            is_logged: false,
        });
        reason.clone_into(&mut trouble.reason);
        let lasts = Duration::from_millis(now.saturating_sub(trouble.since_ms)) >= WARN_AFTER;
        if !lasts || std::mem::replace(&mut trouble.is_logged, true) {
            return;
        }
        drop(known);
        tracing::warn!(
            peer = %endpoint, reason,
            "cannot reach a peer; retrying. Check its address and that it is running"
        );
    }

    /// Clears the failure of an endpoint that was reached or is this node itself.
    pub(crate) fn reaches(&self, endpoint: &Endpoint) {
        if let Some(trouble) = lock(&self.0).wanted.get_mut(endpoint) {
            *trouble = None;
        }
    }

    /// Records which validators are connected.
    pub(crate) fn see(&self, status: &Status) {
        let now = unix_ms();
        let mut known = lock(&self.0);
        known.seen.extend(present(status).map(|index| (index, now)));
    }

    pub(crate) fn unreachable(&self) -> Vec<Unreachable> {
        let known = lock(&self.0);
        let troubles =
            known.wanted.iter().filter_map(|(endpoint, it)| Some((endpoint, it.as_ref()?)));
        let troubles = troubles.map(|(endpoint, trouble)| Unreachable {
            endpoint: endpoint.to_string(),
            reason: trouble.reason.clone(),
            since_ms: trouble.since_ms,
        });
        troubles.collect()
    }

    /// The validators that are not connected according to `status`.
    pub(crate) fn away(&self, status: &Status) -> Vec<Away> {
        let present: Vec<u16> = present(status).chain(status.validator).collect();
        let known = lock(&self.0);
        let all = (0u16..).zip(&known.validators);
        let away = all.filter(|(validator, _)| !present.contains(validator));
        let away = away.map(|(validator, peer)| Away {
            validator,
            peer: *peer,
            since_ms: known.seen.get(&validator).copied().unwrap_or(known.started_ms),
        });
        away.collect()
    }
}

/// Returns the validators connected directly or through a relay.
pub(super) fn present(status: &Status) -> impl Iterator<Item = u16> {
    let linked = status.peers.iter().filter_map(|peer| peer.validator);
    linked.chain(status.relayed.iter().map(|peer| peer.validator))
}

/// Describes why an outbound link ended during the handshake, or returns `None` if the endpoint is
/// not at fault. `closed` is the node's reason, if it closed the link.
pub(crate) const fn refusal(closed: Option<CloseReason>) -> Option<&'static str> {
    Some(match closed {
        None => {
            "it closed the connection: it may belong to another network, be full, or deny this \
             node"
        }
        Some(CloseReason::Fault(Fault::WrongNetwork)) => "it belongs to another network",
        Some(CloseReason::Fault(_)) => "it is not a compatible BitCraps node",
        Some(CloseReason::TimedOut) => "it accepts connections, but the handshake timed out",
        Some(CloseReason::Banned) => "it is banned or on the deny list",
        Some(CloseReason::Duplicate | CloseReason::Oneself | CloseReason::Full) => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runtime::endpoint::endpoint_of;

    #[test]
    fn a_peer_is_unreachable_from_its_first_failure_until_it_is_reached() {
        let contacts = Contacts::default();
        let (wanted, other) = (endpoint_of("a.example:1"), endpoint_of("b.example:1"));
        contacts.want(&wanted);
        contacts.fails(&other, "nobody asked for it");
        assert_eq!(contacts.unreachable(), []);
        contacts.fails(&wanted, "no answer");
        let first = contacts.unreachable();
        assert_eq!(
            (first[0].endpoint.as_str(), first[0].reason.as_str()),
            ("a.example:1", "no answer")
        );
        contacts.fails(&wanted, "connection refused");
        let second = contacts.unreachable();
        assert_eq!(second[0].reason, "connection refused");
        assert_eq!((second.len(), second[0].since_ms), (1, first[0].since_ms));
        contacts.reaches(&wanted);
        assert_eq!(contacts.unreachable(), []);
    }
}
