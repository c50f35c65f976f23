//! A node's way from one epoch to the next (`docs/epochs.md`), and how nodes of different epochs and
//! releases understand one another.
//!
//! Releases that know no epochs drop a link that says what they cannot read. So a node begins with a
//! request that they can read and that nobody answers: [`GREETING`]. Only who has said it is sent what
//! concerns later epochs than 0; the others are helped to the end of theirs.

pub(crate) mod accusations;
pub(crate) mod standing;

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::beacon::generation::{self, Generation, Participant};
use crate::block::{Closing, Milestone, ValidatorIndex, View};
use crate::chain::{BadChange, Rejection, rules};
use crate::consensus::{self, Decided, Message, Request};
use crate::event::{CommandId, LinkId, Refusal};
use crate::identity::{Epoch, PeerId};
use crate::mesh;
use crate::node::Node;
use crate::node::common::packet::{Agreement, Packet};
use crate::wire::Hash;

/// Views from here on are never reached. A request for a notarization of one says what its sender
/// understands: 1 less for each step.
const GREETINGS: u64 = u64::MAX - 255;

/// What this program says: it understands [`Packet::InEpoch`].
pub(crate) const GREETING: Message =
    Message::Request(Request::Notarization { at_least: View(u64::MAX - 1) });

/// How far a neighbour and this node have come with their greetings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Greeting {
    /// The neighbour's has arrived.
    Received,
    /// So has this node's: the neighbour has since sent its status in a later epoch.
    Mutual,
}

const fn is_greeting(message: &Message) -> bool {
    matches!(message, Message::Request(Request::Notarization { at_least }) if at_least.0 >= GREETINGS)
}

impl Node {
    /// The epoch in which this node is.
    pub(crate) const fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// The owner wants the network to leave the first rules.
    pub(crate) fn want_upgrade(&mut self) -> Result<CommandId, Refusal> {
        let refuse = |rejection| Err(Refusal::Rejected(rejection));
        if self.chain.state().council().is_some() {
            return refuse(Rejection::BadChange(BadChange::OldRules(rules::COUNCIL)));
        }
        if self.consensus.index().is_none() {
            return refuse(Rejection::NotAValidator);
        }
        if self.consensus.validators().len() > generation::MEMBERS {
            let count = u16::try_from(self.consensus.validators().len()).unwrap_or(u16::MAX);
            return refuse(Rejection::BadChange(BadChange::Count(count)));
        }
        self.chain.want_upgrade();
        Ok(Hash::of("bitcraps 2026 upgrade", &self.chain.network()))
    }

    /// Has a network without blocks begin with the newest rules, if a quorum of its validators does the
    /// same. One that has blocks goes on as it is.
    pub const fn begin_with_newest_rules(&mut self) {
        self.chain.want_newest_start();
    }

    /// A link to another full node is up.
    pub(crate) fn meet_node(&mut self, link: LinkId, peer: PeerId) {
        self.unicast(link, &Packet::Consensus(GREETING));
        if self.epoch > Epoch(0) {
            self.mesh.handle(self.now, mesh::Input::Quiet { link });
        }
        self.consensus.handle(self.now, consensus::Input::LinkUp { link, peer });
    }

    /// The neighbour understands what concerns later epochs.
    fn on_greeting(&mut self, link: LinkId) {
        if self.greeted.insert(link, Greeting::Received).is_some() || self.epoch == Epoch(0) {
            return;
        }
        if let Some(peer) = self.peer_at(link) {
            self.mesh.handle(self.now, mesh::Input::Loud { link });
            // What was said to it before was held back.
            self.consensus.handle(self.now, consensus::Input::LinkUp { link, peer });
        }
    }

    /// Greets a neighbour once more. On some links what is said once can be lost, and whoever does not know
    /// that this node understands later epochs takes nothing of them from it.
    pub(crate) fn greet_again(&mut self, link: LinkId) {
        if self.epoch > Epoch(0) && self.greeted.get(&link) != Some(&Greeting::Mutual) {
            self.unicast(link, &Packet::Consensus(GREETING));
        }
    }

    /// A neighbour said something about agreement on blocks in this epoch.
    pub(crate) fn on_agreement(&mut self, link: LinkId, epoch: Epoch, agreement: Agreement) {
        if let Agreement::Consensus(message) = &agreement
            && is_greeting(message)
        {
            return self.on_greeting(link);
        }
        if epoch > Epoch(0)
            && matches!(agreement, Agreement::Consensus(Message::Status(_)))
            && let Some(greeting) = self.greeted.get_mut(&link)
        {
            *greeting = Greeting::Mutual;
        }
        if epoch == self.consensus.epoch() {
            return match agreement {
                Agreement::Consensus(message) => {
                    self.consensus.handle(self.now, consensus::Input::Received { link, message });
                }
                Agreement::Compact(compact) => self.on_compact(link, compact),
                Agreement::Finalize { vote, key, share } => {
                    self.on_finalize(link, vote, key, share)
                }
            };
        }
        // Gossip of another epoch is not relayed: whoever needs it hears it from others in there.
        self.gossip = None;
        let message = match agreement {
            Agreement::Consensus(message) => message,
            Agreement::Finalize { vote, .. } => Message::Vote(vote),
            Agreement::Compact(compact) => Message::Vote(compact.headline.vote),
        };
        self.consensus.handle(self.now, consensus::Input::ReceivedIn { link, epoch, message });
    }

    /// Sends a neighbour a message of consensus, if it understands it.
    pub(crate) fn tell_in_epoch(&mut self, link: LinkId, epoch: Epoch, message: Message) {
        if matches!(message, Message::Status(_)) {
            self.greet_again(link);
        }
        if epoch == Epoch(0) || self.greeted.contains_key(&link) {
            self.unicast(link, &Packet::of_agreement(epoch, Agreement::Consensus(message)));
        }
    }

    /// Whoever invited this node's owner is in an epoch that began like this. If the node comes to that
    /// epoch in another way, or has done so, it halts: then somebody holds the keys of former validators.
    pub fn expect_milestone(&mut self, milestone: Milestone) {
        let newest = self.consensus.ended().map(|ended| &ended.end);
        let known = self.chain.state().ends().chain(newest).filter_map(Decided::as_end);
        if { known }.any(|closing| milestone.contradicts(&closing)) {
            return self.halt(milestone.contradiction());
        }
        self.milestone = Some(milestone);
    }

    /// What to tell people while this node has not come to the epoch in which it was invited.
    pub(crate) fn is_on_its_way(&self) -> Option<String> {
        let (Epoch(wanted), Epoch(present)) = (self.milestone?.epoch, self.epoch());
        (present < wanted).then(|| {
            format!(
                "this node is in epoch {present}, and on its way to epoch {wanted} of its ticket"
            )
        })
    }

    /// The epoch is over.
    pub(crate) fn on_ended(&mut self, end: Decided) {
        let closing = end.as_end().expect("consensus has checked it");
        self.snapshots.end_epoch();
        self.chain.end_epoch(end);
        self.enter_epoch(&closing);
        self.hand_over_keys();
    }

    /// Takes up the validators of an epoch.
    pub(crate) fn enter_epoch(&mut self, closing: &Closing) {
        if closing.rules > rules::NEWEST {
            return self.halt(format!(
                "epoch {} has rules {}, and this program knows up to rules {}: install a newer one, \
                 which goes on from here",
                closing.epoch.0,
                closing.rules,
                rules::NEWEST
            ));
        }
        if let Some(milestone) = self.milestone.filter(|it| it.contradicts(closing)) {
            return self.halt(milestone.contradiction());
        }
        self.epoch = closing.epoch;
        self.accused.clear();
        let validators = self.consensus.validators();
        let (peers, faults): (Vec<PeerId>, _) = (closing.validators.to_vec(), validators.faults());
        self.privacy.enter_epoch(closing.epoch, peers, faults);
        self.tell_validators();
        let links: Vec<LinkId> = self.mesh.peers().map(|known| known.link).collect();
        // A stranger hears nothing of a private network that is not sealed.
        let may_hear =
            |link: &LinkId| self.greeted.contains_key(link) || self.privacy.is_stranger(*link);
        let silent: Vec<LinkId> = links.into_iter().filter(|link| !may_hear(link)).collect();
        for link in silent {
            self.mesh.handle(self.now, mesh::Input::Quiet { link });
        }
        self.expect_work();
    }

    /// Tells the mesh whom to stay linked with: this epoch's validators, and the next one's while they
    /// prepare.
    pub(crate) fn tell_validators(&mut self) {
        let present = self.consensus.validators();
        let mut peers: BTreeSet<PeerId> =
            present.indexes().filter_map(|index| present.peer(index)).collect();
        let next = self.chain.state().next_generation();
        peers.extend(next.iter().flat_map(|next| next.members.iter().map(|member| member.peer)));
        self.mesh.handle(self.now, mesh::Input::Validators { peers });
    }

    /// This node's part in making the dice key of a generation, if it is a member and knows the rules
    /// of its epoch.
    pub(crate) fn part_in(&self, generation: &Generation) -> Option<ValidatorIndex> {
        let state = self.chain.state();
        let preparing = state.council().and_then(|council| council.preparing.as_ref());
        let is_next = generation.epoch > state.meta().epoch;
        if is_next && preparing.is_none_or(|next| next.rules > rules::NEWEST) {
            return None;
        }
        let own = self.address.peer;
        let at = generation.members.iter().position(|member| member.peer == own)?;
        u16::try_from(at).ok().map(ValidatorIndex)
    }

    /// Begins to take part in what generations there are, and forgets those that are over.
    pub(crate) fn follow_generations(&mut self) {
        if !self.makes_keys {
            return;
        }
        let state = self.chain.state();
        let generations = [state.generation(), state.next_generation()].into_iter().flatten();
        let parts: Vec<(Epoch, ValidatorIndex)> =
            generations.filter_map(|it| Some((it.epoch, self.part_in(it)?))).collect();
        let (network, keypair) = (self.chain.network(), &self.keypair);
        self.participants.retain(|epoch, _| parts.iter().any(|(of, _)| of == epoch));
        for (epoch, index) in parts {
            let join = || Participant::new(network, index, keypair);
            let participant = self.participants.entry(epoch).or_insert_with(join);
            if participant.index() != index {
                // Another change is being prepared.
                *participant = join();
            }
        }
    }
}
