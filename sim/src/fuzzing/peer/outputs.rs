//! Checks that everything which an honest node stores, sends or counts as progress is
//! [valid](Validity), and that its traffic is within the budgets.

use std::sync::Arc;

use bitcraps_protocol::block::View;
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::consensus::{self, Decided, Request, Statement, Vote};
use bitcraps_protocol::event::{Event, LinkId};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::keyring::StoredKeys;
use bitcraps_protocol::light::PushMessage;
use bitcraps_protocol::node::tap::{Content, Message};
use bitcraps_protocol::simulation::{Agreement, Packet};
use bitcraps_protocol::wire::{Hash, decode, encode};
use bytes::Bytes;

use super::inject::needs_seal;
use super::kinds::Role;
use super::net::Net;
use crate::checks::{Check, is_jump};
use crate::oracle::{Illegal, Validity, quorum};

/// The nodes that have voted in each view.
pub(super) type Voters = SortedMap<View, SortedSet<usize>>;

/// A frame that a node has sent.
pub(super) struct Sent {
    pub(super) link: LinkId,
    pub(super) peer: usize,
    pub(super) frame: Bytes,
}

impl Net {
    pub(super) fn validity(&mut self) -> &mut Validity {
        Arc::make_mut(&mut self.validity)
    }

    /// Checks the records of one event. A checkpoint among them may precede its block.
    pub(super) fn check_journal(&mut self, node: usize, entries: &[Entry]) {
        for entry in entries {
            self.validity().learn_record(entry);
            if let Entry::Vote(vote) = entry {
                self.watch().voters.entry(vote.view()).or_default().insert(node);
            }
        }
        for (position, entry) in entries.iter().enumerate() {
            self.check_stored(node, "record", |validity| validity.record(entry));
            self.check_order(node, &entries[..position], entry);
        }
    }

    /// S5: a sync may end after any record, so a block must precede the vote for it.
    fn check_order(&self, node: usize, earlier: &[Entry], entry: &Entry) {
        if let Entry::Vote(Vote { statement: Statement::Notarize { block, .. }, .. }) = entry {
            let is_block =
                |entry: &Entry| matches!(entry, Entry::Block(stored) if stored.hash() == *block);
            self.require(earlier.iter().any(is_block), Check::Durability, node, || {
                "it journals a notarize vote before its block".into()
            });
        }
    }

    #[track_caller]
    pub(super) fn check_stored(
        &self,
        node: usize,
        what: &str,
        verify: impl FnOnce(&Validity) -> Result<(), Illegal>,
    ) {
        if node != self.plan.neighbour
            && let Err(why) = verify(&self.validity)
        {
            self.fail(Check::Signature, node, &format!("it stores an invalid {what}: {why}"));
        }
    }

    /// Checks that the honest votes of the previous view can be part of a certificate.
    pub(super) fn check_view(&self, node: usize) {
        let Some(full) = self.nodes[node].node().filter(|full| full.current_view() > View(1))
        else {
            return;
        };
        let (view, neighbour) = (full.current_view(), self.plan.neighbour);
        let validators = self.validity.validators(full.validators().1.epoch);
        // A validator that may have been restored jumps to a view that its clock gives.
        if self.watch.has_branches || validators == [self.plan.peer(node)] {
            return;
        }
        // J3: so do the others with it, if too few can vouch for one that has restarted.
        let has_voted = self.watch.voters.get(&view).is_some_and(|voters| voters.contains(&node));
        let has_restart = self.plan.honest().any(|honest| self.nodes[honest].life > 1);
        if has_restart && has_voted && is_jump(full.header().view, view) {
            return;
        }
        let voters = self.watch.voters.get(&View(view.0 - 1)).into_iter().flatten();
        let possible = voters.filter(|voter| **voter != neighbour).count()
            + usize::from(validators.contains(&self.plan.peer(neighbour)));
        self.require(possible >= quorum(validators.len()), Check::Certificate, node, || {
            format!("it enters view {view}, but at most {possible} have voted in the one before")
        });
    }

    /// Checks the frames that one event has caused. `cause` is what the neighbour sent in it.
    pub(super) fn check_frames(&mut self, node: usize, frames: &[Sent], cause: &[Message]) {
        let (plan, now) = (self.plan.clone(), self.now);
        let (mut previous, mut messages) = (None, Vec::new());
        for Sent { link, peer, frame } in frames {
            // The copies of a broadcast follow each other.
            if previous.replace(frame) != Some(frame) {
                messages = self.nodes[node].tap.read(frame, plan.peer(node), plan.peer(*peer));
                messages.iter().for_each(|message| self.check_message(node, message));
            }
            if *peer == plan.neighbour {
                messages.iter().for_each(|reply| self.check_end_is_next(node, reply, cause));
            }
            let traffic = &mut self.host(node).traffic;
            let verdict = if *peer == plan.neighbour {
                traffic.sent_to_neighbour(now, *link, frame, &messages)
            } else {
                traffic.sent_to_other(now, *link, frame, &messages, cause)
            };
            if let Err(excess) = verdict {
                self.fail(Check::Bounds, node, &excess);
            }
        }
    }

    /// E9: the end of an epoch is of use only to a neighbour that has all blocks before it.
    fn check_end_is_next(&self, node: usize, reply: &Message, cause: &[Message]) {
        if let [request] = cause
            && let Some(consensus::Message::Request(Request::Decided { from })) =
                of_consensus(request)
            && let Some(consensus::Message::Decided(blocks)) = of_consensus(reply)
            && let Some(closing) = blocks.first().and_then(Decided::as_end)
        {
            self.require(closing.height < *from, Check::Liveness, node, || {
                format!(
                    "asked for block {from}, it skips to the end after block {}",
                    closing.height
                )
            });
        }
    }

    fn check_message(&mut self, node: usize, message: &Message) {
        self.learn_subscription(message);
        self.host(node).requests.note_sent(message);
        let kind = message.kind();
        if let Err(why) = self.validity.message(&message.content) {
            self.fail(Check::Signature, node, &format!("it sends an invalid {kind}: {why}"));
        }
        let is_member = self.plan.is_private && self.plan.roles[node] != Role::Relay;
        let is_exposed = is_member && needs_seal(message) && message.sealed.is_none();
        self.require(!is_exposed, Check::Exclusion, node, || format!("it sends {kind} unsealed"));
    }

    /// Delivers invalid gossip to a copy of a node, one of whose peers depends on it for gossip.
    /// In a full mesh, a node that wrongly accepts a message has nobody to relay it to.
    pub(super) fn check_relaying(&self, node: usize, message: &Message) -> Option<()> {
        const NEIGHBOURS: u8 = 1;
        const GRAFT: u8 = 5;
        let (plan, header) = (&self.plan, message.gossip?);
        let other = plan.honest().find(|peer| self.link(node, *peer).is_some())?;
        if !self.is_live(node) || self.validity.message(&message.content).is_ok() {
            return None;
        }
        let (from, to) = (plan.peer(plan.neighbour), plan.peer(node));
        let frame = self.tap.write(message, from, to)?;
        // Its id covers the message as it travels, with its seal.
        let outer = plan.tap(node, &StoredKeys::nothing()).read(&frame, from, to).pop()?;
        let Content::Packet(packet) = outer.content else { return None };
        let (Hash(id), attempt) =
            (Hash::of("bitcraps 2026 gossip message", &packet), encode(&header)[0]);
        let from_other = |bytes: &[u8]| {
            let content = Content::Mesh(decode(bytes, bytes.len()).expect("it is a mesh packet"));
            let frame = self.tap.write(&Message::unicast(content), plan.peer(other), to)?;
            Some(Event::Received { link: self.link(node, other)?, frame })
        };
        let mut copy = self.clone();
        copy.run_only(node);
        copy.give(node, from_other(&[NEIGHBOURS, 0])?);
        copy.inject(message, node);
        // The node may only have announced the message.
        copy.give(node, from_other(&[&[GRAFT, 1], &id[..16], &[attempt]].concat())?);
        Some(())
    }

    /// Returns the messages in a frame from the neighbour, as far as their receiver can read them.
    pub(super) fn read_from_neighbour(&mut self, node: usize, frame: &Bytes) -> Vec<Message> {
        let (from, to) = (self.plan.peer(self.plan.neighbour), self.plan.peer(node));
        let messages = self.nodes[node].tap.read(frame, from, to);
        messages.iter().for_each(|message| self.learn_subscription(message));
        self.host(node).traffic.received(&messages);
        messages
    }

    fn learn_subscription(&mut self, message: &Message) {
        if let Content::Push(PushMessage::Subscribe(subscription)) = &message.content {
            self.validity().learn_subscription(&subscription.keys);
        }
    }
}

pub(super) fn of_consensus(message: &Message) -> Option<&consensus::Message> {
    match &message.content {
        Content::Packet(
            Packet::Consensus(message)
            | Packet::InEpoch { agreement: Agreement::Consensus(message), .. },
        ) => Some(message),
        _ => None,
    }
}
