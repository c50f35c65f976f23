//! Tracks unreachable peers, and validators that are away or silent, for the status and the log.
//! The node does not use this to decide whom to dial.

use std::time::Duration;

use bitcraps_protocol::block::View;
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::event::{CloseReason, Endpoint, Fault};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::node::{Status, ValidatorReport};

use crate::sys::clock::unix_ms;
use crate::sys::sync::{Mutex, lock};

/// The maximum number of tracked endpoints. Only peers from the settings, tickets and local
/// discovery are tracked.
const MAX_ENDPOINTS: usize = 64;

/// The time for which a peer must be unreachable before a warning. Nodes that start together
/// connect within it.
const WARN_AFTER: Duration = Duration::from_secs(2);

/// The maximum age of the latest block at which a node expects to receive current votes.
const CAUGHT_UP_MS: u64 = 60_000;

/// The reachability of suggested peers and of validators.
#[derive(Debug, Default)]
pub(crate) struct Contacts(Mutex<Known>);

#[derive(Debug, Default)]
struct Known {
    /// The endpoints suggested to the node, each with its current failure.
    wanted: SortedMap<Endpoint, Option<Trouble>>,
    /// For `wanted` endpoints, the transport's explanation of a link that is about to end.
    wrong_protocols: SortedMap<Endpoint, &'static str>,
    /// The endpoints that come from a ticket or an earlier run.
    remembered: SortedSet<Endpoint>,
    /// The node last known at each of the `wanted` endpoints.
    owners: SortedMap<Endpoint, PeerId>,
    /// The owners that have been validators.
    validator_owners: SortedSet<PeerId>,
    /// The validators of the current epoch.
    validators: SortedMap<PeerId, Attendance>,
    /// The view at the last call of [`Contacts::see`].
    view: View,
    started_ms: u64,
}

#[derive(Clone, Copy, Debug)]
struct Attendance {
    /// When it was last connected, in Unix milliseconds.
    connected_ms: u64,
    /// When `missed` was last 0, in Unix milliseconds.
    active_ms: u64,
    /// The number of consecutive new views in which it was connected but inactive.
    missed: usize,
}

/// The current validators, as the node sees them at one moment.
pub(crate) struct Roster<'a> {
    validators: &'a [PeerId],
    /// The indexes of those that are connected, and this node's own.
    present: Vec<u16>,
    /// The indexes of other validators without recent votes; empty while this node catches up.
    inactive: Vec<u16>,
    view: View,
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

/// A validator that is reachable neither directly nor through a relay, or that does not vote.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Away {
    /// The validator's index.
    pub validator: u16,
    /// The validator's key.
    pub peer: PeerId,
    /// When it was last seen, in Unix milliseconds, or else when this node started.
    pub since_ms: u64,
}

impl<'a> Roster<'a> {
    pub(crate) fn of(status: &Status, standing: &'a ValidatorReport) -> Self {
        let is_caught_up = unix_ms().saturating_sub(status.time.as_millis()) < CAUGHT_UP_MS;
        let inactive = standing.inactive.iter().copied();
        Self {
            validators: &standing.validators,
            present: present(status).chain(status.validator).collect(),
            inactive: inactive.filter(|it| is_caught_up && Some(*it) != status.validator).collect(),
            view: status.view,
        }
    }

    fn all(&self) -> impl Iterator<Item = (u16, PeerId)> {
        (0u16..).zip(self.validators.iter().copied())
    }
}

impl Contacts {
    pub(crate) fn start(&self) {
        lock(&self.0).started_ms = unix_ms();
    }

    /// Marks an endpoint as coming from a ticket or an earlier run.
    pub(crate) fn remember(&self, endpoint: Endpoint) {
        let mut known = lock(&self.0);
        if known.remembered.len() < MAX_ENDPOINTS {
            known.remembered.insert(endpoint);
        }
    }

    /// Records that `peer` is the node at `endpoint`, if that is tracked.
    pub(crate) fn owns(&self, peer: PeerId, endpoint: &Endpoint) {
        let mut known = lock(&self.0);
        if known.wanted.contains_key(endpoint) {
            known.owners.insert(endpoint.clone(), peer);
        }
    }

    /// Starts tracking an endpoint.
    pub(crate) fn want(&self, endpoint: &Endpoint) {
        let mut known = lock(&self.0);
        if known.wanted.len() < MAX_ENDPOINTS && !known.wanted.contains_key(endpoint) {
            known.wanted.insert(endpoint.clone(), None);
        }
    }

    /// Records that an endpoint speaks another protocol. `reason` replaces that of the next failure,
    /// for which the node only sees the link go down.
    pub(crate) fn wrong_protocol(&self, endpoint: &Endpoint, reason: &'static str) {
        let mut known = lock(&self.0);
        if known.wanted.contains_key(endpoint) {
            known.wrong_protocols.insert(endpoint.clone(), reason);
        }
    }

    /// Records a connection failure. Warns once per outage.
    pub(crate) fn fails(&self, endpoint: &Endpoint, reason: &str) {
        let mut known = lock(&self.0);
        let reason = known.wrong_protocols.remove(endpoint).unwrap_or(reason);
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
        let mut known = lock(&self.0);
        known.wrong_protocols.remove(endpoint);
        if let Some(trouble) = known.wanted.get_mut(endpoint) {
            *trouble = None;
        }
    }

    /// Records which validators are connected, and which of them vote.
    pub(crate) fn see(&self, roster: &Roster<'_>) {
        let now = unix_ms();
        let known = &mut *lock(&self.0);
        let is_new_view = std::mem::replace(&mut known.view, roster.view) != roster.view;
        let before = std::mem::take(&mut known.validators);
        let unseen = Attendance { connected_ms: known.started_ms, active_ms: now, missed: 0 };
        for (index, peer) in roster.all() {
            let mut attendance = before.get(&peer).copied().unwrap_or(unseen);
            let is_present = roster.present.contains(&index);
            if is_present {
                attendance.connected_ms = now;
            }
            if is_present && roster.inactive.contains(&index) {
                attendance.missed += usize::from(is_new_view);
            } else {
                (attendance.active_ms, attendance.missed) = (now, 0);
            }
            known.validators.insert(peer, attendance);
        }
        let were_validators = known.owners.values().copied().filter(|peer| {
            known.validators.contains_key(peer) || known.validator_owners.contains(peer)
        });
        known.validator_owners = were_validators.collect();
    }

    /// Returns the failing endpoints, except those of former validators. Remembered ones are also
    /// left out while every validator is connected.
    pub(crate) fn unreachable(&self, roster: &Roster<'_>) -> Vec<Unreachable> {
        let is_complete = !roster.validators.is_empty()
            && roster.all().all(|(index, _)| roster.present.contains(&index));
        let known = lock(&self.0);
        let has_left =
            |peer| known.validator_owners.contains(peer) && !roster.validators.contains(peer);
        let troubles = known.wanted.iter().filter_map(|(endpoint, trouble)| {
            let is_obsolete = known.owners.get(endpoint).is_some_and(has_left)
                || is_complete && known.remembered.contains(endpoint);
            let trouble = trouble.as_ref().filter(|_| !is_obsolete)?;
            Some(Unreachable {
                endpoint: endpoint.to_string(),
                reason: trouble.reason.clone(),
                since_ms: trouble.since_ms,
            })
        });
        troubles.collect()
    }

    /// Returns the validators that are not connected.
    pub(crate) fn away(&self, roster: &Roster<'_>) -> Vec<Away> {
        let known = lock(&self.0);
        let away = roster.all().filter(|(validator, _)| !roster.present.contains(validator));
        let away = away.map(|(validator, peer)| Away {
            validator,
            peer,
            since_ms: known.validators.get(&peer).map_or(known.started_ms, |it| it.connected_ms),
        });
        away.collect()
    }

    /// Returns the validators that have been connected but inactive for more than a round of
    /// leaders. With vote aggregation, most nodes see a validator's vote only once per round.
    pub(crate) fn silent(&self, roster: &Roster<'_>) -> Vec<Away> {
        let known = lock(&self.0);
        let present = roster.all().filter(|(validator, _)| roster.present.contains(validator));
        let silent = present.filter_map(|(validator, peer)| {
            let Attendance { active_ms, missed, .. } = *known.validators.get(&peer)?;
            let away = Away { validator, peer, since_ms: active_ms };
            (missed > roster.validators.len()).then_some(away)
        });
        silent.collect()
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
        assert_eq!(contacts.unreachable(&roster(&[], &[])), []);
        contacts.fails(&wanted, "no answer");
        let first = contacts.unreachable(&roster(&[], &[]));
        assert_eq!(
            (first[0].endpoint.as_str(), first[0].reason.as_str()),
            ("a.example:1", "no answer")
        );
        contacts.fails(&wanted, "connection refused");
        let second = contacts.unreachable(&roster(&[], &[]));
        assert_eq!(second[0].reason, "connection refused");
        assert_eq!((second.len(), second[0].since_ms), (1, first[0].since_ms));
        contacts.reaches(&wanted);
        assert_eq!(contacts.unreachable(&roster(&[], &[])), []);
    }

    const ANNA: PeerId = PeerId([1; 32]);
    const BERT: PeerId = PeerId([2; 32]);
    const CLEO: PeerId = PeerId([3; 32]);

    fn roster<'a>(validators: &'a [PeerId], present: &[u16]) -> Roster<'a> {
        Roster { validators, present: present.to_vec(), inactive: Vec::new(), view: View(1) }
    }

    fn keys(validators: Vec<Away>) -> Vec<(u16, PeerId)> {
        validators.into_iter().map(|it| (it.validator, it.peer)).collect()
    }

    #[test]
    fn only_current_validators_are_away() {
        let contacts = Contacts::default();
        contacts.see(&roster(&[ANNA, BERT], &[0, 1]));
        assert_eq!(keys(contacts.away(&roster(&[CLEO], &[]))), [(0, CLEO)]);
    }

    #[test]
    fn addresses_that_are_no_longer_needed_are_not_listed() {
        let contacts = Contacts::default();
        let endpoints = ["bert:1", "configured:1", "remembered:1"].map(endpoint_of);
        for endpoint in &endpoints {
            contacts.want(endpoint);
            contacts.fails(endpoint, "no answer");
        }
        contacts.owns(BERT, &endpoints[0]);
        contacts.remember(endpoints[2].clone());
        let listed = |roster: Roster<'_>| {
            contacts.see(&roster);
            contacts.unreachable(&roster).into_iter().map(|it| it.endpoint).collect::<Vec<_>>()
        };
        assert_eq!(listed(roster(&[ANNA, BERT], &[0])), ["bert:1", "configured:1", "remembered:1"]);
        assert_eq!(listed(roster(&[ANNA, CLEO], &[0])), ["configured:1", "remembered:1"]);
        assert_eq!(listed(roster(&[ANNA, CLEO], &[0, 1])), ["configured:1"]);
    }

    #[test]
    fn a_connected_validator_is_silent_after_a_round_of_views_without_its_votes() {
        let contacts = Contacts::default();
        let silent_in = |view, inactive: &[u16]| {
            let (view, inactive) = (View(view), inactive.to_vec());
            let roster = Roster { view, inactive, ..roster(&[ANNA, BERT, CLEO], &[0, 1]) };
            contacts.see(&roster);
            keys(contacts.silent(&roster))
        };
        for view in [1, 2, 3, 3, 3] {
            assert_eq!(silent_in(view, &[1, 2]), []);
        }
        assert_eq!(silent_in(4, &[1, 2]), [(1, BERT)], "the third is away, not silent");
        assert_eq!(silent_in(4, &[2]), []);
    }
}
