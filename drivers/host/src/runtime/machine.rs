//! The three kinds of node behind one interface, so that one loop can run them all.

use std::collections::BTreeMap;
use std::time::Duration;

use bitcraps_protocol::block::Milestone;
use bitcraps_protocol::diagnostic::StallCause;
use bitcraps_protocol::event::{Endpoint, Event};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::light::Query;
use bitcraps_protocol::node::{
    Halt, LightEvent, LightNode, LightOutput, Node, QueryError, Relay, RequestId, Status,
    ValidatorReport,
};
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::DecodeError;
use bitcraps_store::role::Role;

use crate::runtime::currency::{Observation, Position};
use crate::sys::clock::unix_ms;

/// How long a block must be overdue before absent validators count as a lost quorum. A busy machine
/// causes shorter waits.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(5);

/// The state machine that the loop drives.
pub(crate) enum Machine {
    /// Executes every block; the only one with a journal.
    Full(Box<Node>),
    /// Follows headers, and requests proofs for everything else.
    Light(Box<LightNode>),
    /// Relays sealed messages and follows nothing.
    Relay(Box<Relay>),
}

impl Machine {
    pub(crate) fn status(&self) -> Status {
        match self {
            Self::Full(node) => node.status(),
            Self::Light(node) => node.status(),
            Self::Relay(relay) => relay.status(),
        }
    }

    pub(crate) fn halted(&self) -> Option<&Halt> {
        match self {
            Self::Full(node) => node.halted(),
            Self::Light(node) => node.halted(),
            Self::Relay(_) => None,
        }
    }

    pub(crate) const fn role(&self) -> Role {
        match self {
            Self::Full(_) => Role::Full,
            Self::Light(_) => Role::Light,
            Self::Relay(_) => Role::Relay,
        }
    }

    /// Returns the validators' standing. A light node knows only their keys.
    pub(crate) fn standing(&self) -> ValidatorReport {
        match self {
            Self::Full(node) => node.standing(),
            Self::Light(node) => {
                let (set, mut standing) =
                    (node.follower().validators(), ValidatorReport::default());
                standing.validators = set.indexes().filter_map(|index| set.peer(index)).collect();
                standing
            }
            Self::Relay(_) => ValidatorReport::default(),
        }
    }

    /// Returns what shows whether the node is current, given its `status`.
    pub(super) fn observation(&self, now: Time, status: &Status) -> Observation {
        let block_age = Duration::from_millis(unix_ms().saturating_sub(status.time.as_millis()));
        let seen = Observation { height: status.height, block_age, ..Observation::default() };
        match self {
            Self::Full(node) => {
                let position = if status.validators > 1 || status.validator.is_none() {
                    Position::Follows
                } else if status.abstains.is_some() || node.awaits_lost_blocks() {
                    Position::Restored
                } else {
                    Position::SoleValidator
                };
                let lacks_quorum = node.stall(now).is_some_and(|stall| {
                    stall.cause == StallCause::AbsentValidators && stall.waited >= QUORUM_TIMEOUT
                });
                Observation { position, lacks_quorum, neighbours: node.neighbour_heights(), ..seen }
            }
            Self::Light(node) => Observation { neighbours: node.neighbour_heights(), ..seen },
            Self::Relay(_) => seen,
        }
    }

    /// Sets the expected start of the epoch in which the node's owner was invited.
    pub(crate) fn expect_milestone(&mut self, milestone: Milestone) {
        match self {
            Self::Full(node) => node.expect_milestone(milestone),
            Self::Light(node) => node.expect_milestone(milestone),
            Self::Relay(_) => {}
        }
    }

    /// Returns the suggested endpoints whose node is connected, in either direction.
    pub(crate) fn reached(&self) -> Vec<Endpoint> {
        match self {
            Self::Full(node) => node.reached().cloned().collect(),
            Self::Light(node) => node.reached().cloned().collect(),
            Self::Relay(relay) => relay.reached().cloned().collect(),
        }
    }

    /// Returns the other validators with the endpoints that they announce. A relay knows none.
    pub(crate) fn validator_endpoints(&self) -> Option<BTreeMap<PeerId, Vec<Endpoint>>> {
        match self {
            Self::Full(node) => Some(node.validator_endpoints()),
            Self::Light(node) => Some(node.validator_endpoints()),
            Self::Relay(_) => None,
        }
    }

    pub(crate) fn handle(&mut self, now: Time, event: Event) {
        match self {
            Self::Full(node) => node.handle(now, event),
            Self::Light(node) => node.handle(now, event),
            Self::Relay(relay) => relay.handle(now, event),
        }
    }

    pub(crate) fn poll(&mut self) -> Option<LightEvent> {
        match self {
            Self::Full(node) => node.poll().map(LightOutput::Action).map(LightEvent::Output),
            Self::Light(node) => node.poll_event(),
            Self::Relay(relay) => relay.poll_output().map(LightEvent::Output),
        }
    }

    pub(crate) fn deadline(&self) -> Option<Time> {
        match self {
            Self::Full(node) => node.deadline(),
            Self::Light(node) => node.deadline(),
            Self::Relay(relay) => relay.deadline(),
        }
    }

    pub(crate) fn faults(&self) -> Vec<u8> {
        match self {
            Self::Full(node) => node.faults(),
            Self::Light(node) => node.faults(),
            Self::Relay(relay) => relay.faults(),
        }
    }

    /// Restores the penalties that [`faults`](Self::faults) returned `elapsed` ago.
    pub(crate) fn recall_faults(
        &mut self,
        now: Time,
        faults: &[u8],
        elapsed: Duration,
    ) -> Result<(), DecodeError> {
        match self {
            Self::Full(node) => node.recall_faults(now, faults, elapsed),
            Self::Light(node) => node.recall_faults(now, faults, elapsed),
            Self::Relay(relay) => relay.recall_faults(now, faults, elapsed),
        }
    }

    pub(crate) fn light(&mut self) -> Option<&mut LightNode> {
        match self {
            Self::Light(node) => Some(node),
            Self::Full(_) | Self::Relay(_) => None,
        }
    }

    /// The full node, if it is one. Only a full node has state to query.
    pub(crate) fn full(&mut self) -> Option<&mut Node> {
        match self {
            Self::Full(node) => Some(node),
            Self::Light(_) | Self::Relay(_) => None,
        }
    }

    /// Requests a proof from peers. Returns `None` for a full node, which needs none.
    pub(crate) fn ask(&mut self, now: Time, query: Query) -> Option<Result<RequestId, QueryError>> {
        match self {
            Self::Full(_) => None,
            Self::Light(node) => Some(node.ask(now, query)),
            Self::Relay(_) => Some(Err(QueryError::NoNeighbour)),
        }
    }
}
