//! One machine of a network: its identity, its storage and the node that runs on it.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use crate::event::{Action, CommandId, Event, LinkId, Notice, Position, Record};
use crate::identity::{Keypair, ProofOfWork};
use crate::journal::Beginnings;
use crate::keyring::StoredKeys;
use crate::light::Proven;
use crate::node::{
    JournalState, LightEvent, LightNode, LightOutput, Node, QueryError, Relay, RequestId,
    SubmissionId, SubmitError,
};
use crate::self_check::{Checked, SelfCheckSchedule};
use crate::time::Time;

/// The fewest events between two self-checks. A prime, so that it keeps step with no cycle.
const SELF_CHECK_INTERVAL: u64 = 11;

/// A machine that runs a full node, a relay, a light node or nothing.
#[derive(Debug)]
pub struct Host {
    /// The node's key pair.
    pub keypair: Keypair,
    /// The seed of a full node or relay.
    pub seed: [u8; 32],
    /// The stored network keys.
    pub keys: StoredKeys,
    /// All records, including those that are not durable yet.
    pub journal: Vec<Record>,
    /// All notices, across restarts.
    pub notices: Vec<Notice>,
    /// How long its disk takes to sync a record that is written from now on.
    pub sync_time: Duration,
    pub(crate) proof: ProofOfWork,
    pub(crate) node: Option<Node>,
    pub(crate) relay: Option<Relay>,
    pub(crate) light: Option<LightNode>,
    /// The results of a light node's submissions.
    pub(crate) submitted: BTreeMap<SubmissionId, Result<CommandId, SubmitError>>,
    /// The transactions whose refusal a light node has reported as unconfirmed.
    pub(crate) unconfirmed: Vec<CommandId>,
    /// The results of a light node's queries.
    pub(crate) answers: BTreeMap<RequestId, Result<Proven, QueryError>>,
    /// The number of records that survive a crash.
    pub(crate) durable: usize,
    pub(crate) journal_state: JournalState,
    /// The open link to each other host.
    pub(crate) links: BTreeMap<usize, LinkId>,
    self_checks: SelfCheckSchedule,
}

impl Host {
    pub(super) fn new(index: usize, work_bits: u8) -> Self {
        let keypair = crate::testing::keypair(index);
        Self {
            proof: ProofOfWork::mine(keypair.peer(), work_bits),
            keypair,
            seed: [index as u8; 32],
            keys: StoredKeys::nothing(),
            journal: Vec::new(),
            notices: Vec::new(),
            sync_time: Duration::from_millis(1),
            node: None,
            relay: None,
            light: None,
            submitted: BTreeMap::new(),
            unconfirmed: Vec::new(),
            answers: BTreeMap::new(),
            durable: 0,
            journal_state: JournalState::Known,
            links: BTreeMap::new(),
            self_checks: SelfCheckSchedule::new(SELF_CHECK_INTERVAL),
        }
    }

    /// The journal position of the newest checkpoint.
    pub fn checkpoint(&self) -> Position {
        let mut beginnings = Beginnings::default();
        for (position, record) in (0..).map(Position).zip(&self.journal) {
            beginnings.note(position, record.label);
        }
        beginnings.newest().unwrap_or_default()
    }

    pub(super) const fn is_running(&self) -> bool {
        self.node.is_some() || self.relay.is_some() || self.light.is_some()
    }

    /// The host at the other end of an open link.
    pub(super) fn neighbour(&self, link: LinkId) -> Option<usize> {
        self.links.iter().find(|(_, id)| **id == link).map(|(other, _)| *other)
    }

    pub(super) fn handle(&mut self, now: Time, event: Event) {
        if let Some(node) = &mut self.node {
            node.handle(now, event);
        } else if let Some(relay) = &mut self.relay {
            relay.handle(now, event);
        } else if let Some(light) = &mut self.light {
            light.handle(now, event);
        }
        if self.self_checks.tick() {
            assert_eq!(self.self_check(), Ok(()), "at {now:?}");
        }
    }

    /// Runs the self-check of its node, if it has one.
    pub(crate) fn self_check(&self) -> Checked {
        self.node.as_ref().map_or(Ok(()), Node::self_check)?;
        self.relay.as_ref().map_or(Ok(()), Relay::self_check)?;
        self.light.as_ref().map_or(Ok(()), LightNode::self_check)
    }

    /// Returns the next action, and records a light node's other outputs.
    pub(super) fn poll(&mut self) -> Option<Action> {
        if let Some(node) = &mut self.node {
            return node.poll();
        }
        if let Some(relay) = &mut self.relay {
            let output = relay.poll_output()?;
            let LightOutput::Action(action) = output else { panic!("a relay outputs {output:?}") };
            return Some(action);
        }
        loop {
            let event = self.light.as_mut()?.poll_event()?;
            if let LightEvent::Resolved(notice) = event {
                return Some(Action::Notify(notice));
            }
            if let LightEvent::Refused { submission, id, is_confirmed: false, .. } = event {
                self.unconfirmed.push(id);
                if submission.is_none() {
                    continue;
                }
            }
            match event.into_output()? {
                LightOutput::Action(action) => return Some(action),
                LightOutput::Submitted { submission, answer } => {
                    let earlier = self.submitted.insert(submission, answer);
                    assert_eq!(earlier, None, "{submission:?} is answered once");
                }
                LightOutput::Response { request, answer } => {
                    self.answers.insert(request, answer);
                }
                LightOutput::Keep(_) => {}
            }
        }
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        match (&self.node, &self.relay) {
            (Some(node), _) => node.deadline(),
            (None, Some(relay)) => relay.deadline(),
            (None, None) => self.light.as_ref()?.deadline(),
        }
    }
}
