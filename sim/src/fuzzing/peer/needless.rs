//! Recognises the valid messages that must have no effect: replayed, stale and unrequested ones.
//! `unchanged` compares their receiver with a copy.

use std::time::Duration;

use bitcraps_protocol::block::View;
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::consensus::{self, Quorum, Request};
use bitcraps_protocol::event::{Action, Event, Notice};
use bitcraps_protocol::node::tap::{Content, Message};
use bitcraps_protocol::simulation::{Agreement, Packet};
use bitcraps_protocol::wire::encode;

use super::net::Net;
use super::outputs::of_consensus;

/// The time between a message and its replay, so that a restarted timer shows.
const REPLAY_DELAY: Duration = Duration::from_millis(1);

/// The responses that count only after a request, with that request.
const RESPONSES: [(&str, &str); 7] = [
    ("Block", "AskBlock"),
    ("Decided", "AskDecided"),
    ("Snapshot", "AskSnapshot"),
    ("Entry", "AskEntry"),
    ("Receipt", "AskReceipt"),
    ("Leaves", "AskLeaves"),
    ("DryRun", "AskDryRun"),
];

/// The kinds whose every copy may have an effect, beside requests named `Ask…` and the mesh's own.
const REPEATABLE: [&str; 11] = [
    // These can be requests too, and are answered each time.
    "Subscribe",
    "VoteSummary",
    "ViewRequest",
    "Hello",
    "Night",
    // These state or offer something that holds now.
    "Status",
    "Directory",
    "ViewResponse",
    "BroadcastViewResponse",
    // These can contain any other kind.
    "Relayed",
    "Sealed",
];

/// The reason why a valid message must have no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Needless {
    /// Its receiver has just got it.
    Replayed,
    /// It is about a view that is final, or has a nonce that is used.
    Stale,
    /// It responds to a request that the process has never sent.
    Unrequested,
}

/// The requests that a process has sent to anybody: their kinds and their subjects.
#[derive(Clone, Debug, Default)]
pub(super) struct Requests(SortedSet<(&'static str, Vec<u8>)>);

impl Needless {
    pub(super) const fn description(self) -> &'static str {
        match self {
            Self::Replayed => "the message is a replay",
            Self::Stale => "the message is stale",
            Self::Unrequested => "the message was not requested",
        }
    }
}

impl Requests {
    pub(super) fn note_sent(&mut self, message: &Message) {
        if RESPONSES.iter().any(|(_, request)| *request == message.kind()) {
            self.0.insert((message.kind(), subject_of(message)));
        }
    }

    fn lacks_request_for(&self, message: &Message) -> bool {
        let pair = RESPONSES.iter().find(|(response, _)| *response == message.kind());
        pair.is_some_and(|(_, request)| !self.0.contains(&(*request, subject_of(message))))
    }
}

impl Net {
    /// Returns why a valid message that a node is about to get must have no effect.
    pub(super) fn why_needless(&self, message: &Message, node: usize) -> Option<Needless> {
        // After a restore, an old message may show another branch.
        if self.watch.has_branches {
            return None;
        }
        if self.nodes[node].requests.lacks_request_for(message) {
            return Some(Needless::Unrequested);
        }
        self.is_stale(message, node)?.then_some(Needless::Stale)
    }

    fn is_stale(&self, message: &Message, node: usize) -> Option<bool> {
        let (Content::Packet(packet), full) = (&message.content, self.nodes[node].node()?) else {
            return None;
        };
        if let Packet::Transaction(signed) = packet {
            let transaction = signed.read().ok()?;
            let account = full.state().account(&transaction.sender.peer)?;
            return Some(transaction.nonce <= account.nonce);
        }
        let (epoch, agreement) = packet.clone().into_agreement().ok()?;
        Some(view_of(&agreement)? <= full.header().view && epoch <= full.validators().1.epoch)
    }

    /// Delivers a message to a copy of a node, and checks that a replay of it changes nothing.
    pub(super) fn check_replay(&self, message: &Message, node: usize) -> Option<()> {
        // The mesh would drop repeated gossip before the node sees it.
        let message = &Message { gossip: None, ..message.clone() };
        if matches!(message.content, Content::Mesh(_))
            || is_repeatable(message.kind())
            || self.validity.message(&message.content).is_err()
        {
            return None;
        }
        let mut copy = self.clone();
        copy.run_only(node);
        copy.give(node, Event::Tick);
        // A node defers the verification of a vote, until it gets that vote again.
        for _ in 0..2 {
            copy.inject(message, node)?;
        }
        if copy.plan.offloads {
            copy.finish_work(node);
        }
        copy.now = copy.now + REPLAY_DELAY;
        // A timer may end a pause or repeat a request, after which the message is of use.
        if copy.nodes[node].deadline().is_some_and(|due| due <= copy.now) {
            return None;
        }
        let control = copy.control_for(message, node, Some(Needless::Replayed))?;
        let actions = copy.inject(message, node)?;
        let is_penalty = |action| matches!(action, &Action::Notify(Notice::Misbehaved { .. }));
        if !actions.iter().any(is_penalty) {
            copy.check_unchanged(node, control, message, &actions);
        }
        Some(())
    }
}

pub(super) fn is_repeatable(kind: &str) -> bool {
    kind.starts_with("Ask") || REPEATABLE.contains(&kind)
}

/// Returns what a request and its response have in common, beside their kinds.
fn subject_of(message: &Message) -> Vec<u8> {
    match (of_consensus(message), &message.content) {
        (Some(consensus::Message::Request(Request::Block { hash })), _) => encode(hash),
        (Some(consensus::Message::Block(block)), _) => encode(&block.hash()),
        (_, Content::Packet(Packet::AskLight(request))) => encode(&request.query),
        (_, Content::Packet(Packet::Light(response))) => encode(&response.query),
        _ => Vec::new(),
    }
}

/// Returns the view after whose finality a message is of no use.
fn view_of(agreement: &Agreement) -> Option<View> {
    use consensus::Message::{Aggregate, Certificate, Proposal, Vote};
    match agreement {
        Agreement::Compact(compact) => Some(compact.compact_proposal.header.view),
        Agreement::Consensus(Proposal(proposal)) => Some(proposal.block.header.view),
        Agreement::Consensus(Vote(vote)) => Some(vote.view()),
        Agreement::Consensus(Certificate(certificate)) => Some(certificate.view()),
        Agreement::Consensus(Aggregate(aggregate)) => match &aggregate.quorum {
            Quorum::Notarization(notarization) => Some(notarization.view),
            Quorum::Finalization(finalization) => Some(finalization.view),
        },
        // A coin is still needed after its view.
        Agreement::Finalize { .. } | Agreement::Consensus(_) => None,
    }
}
