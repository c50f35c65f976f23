//! Epoch changes (`docs/epochs.md`), and communication between nodes of different epochs and
//! releases.
//!
//! Releases without epochs close a link on a packet that they cannot decode. So a node starts with
//! [`GREETING`], a request that they can decode and that nobody answers. Only peers that have sent
//! it get messages of epochs after 0; the others are served up to the end of epoch 0.

mod accusations;
mod founding;
pub(super) mod removal;
pub(crate) mod standing;
pub(crate) mod tracker;
mod upgrade;

use alloc::vec::Vec;

use super::Full;
use crate::block::{Closing, Milestone, View};
use crate::chain::rules;
use crate::collections::SortedSet;
use crate::consensus::{self, Decided, Message, Request};
use crate::event::{Fault, LinkId};
use crate::identity::{Epoch, PeerId};
use crate::mesh;
use crate::node::common::packet::{Agreement, Packet};
use crate::wire::signal::SupportedRules;
pub(super) use tracker::Epochs;

/// This release's greeting: it understands [`Packet::InEpoch`] and [`rules::NEWEST`].
const GREETING: Message = greeting(rules::NEWEST);

/// The greeting of a release that supports rules up to `version`.
pub(crate) const fn greeting(version: u32) -> Message {
    Message::Request(Request::Notarization { at_least: View(SupportedRules(version).view()) })
}

impl Full {
    /// Applies [`Setup::milestone`](crate::node::Setup::milestone).
    pub(in crate::node) fn expect_milestone(&mut self, milestone: Milestone) {
        let newest = self.consensus.ended().map(|ended| &ended.end);
        let closings = self.chain.state().ends().chain(newest).filter_map(Decided::as_end);
        if let Err(halt) = self.epochs.expect(milestone, closings) {
            self.actions.halt(halt);
        }
    }

    /// Handles a new link or circuit to a member.
    pub(super) fn on_member_up(&mut self, link: LinkId, peer: PeerId) {
        self.unicast(link, &Packet::Consensus(GREETING));
        // Until its greeting arrives, the peer may be unable to decode this epoch's gossip.
        if self.epochs.current() > Epoch(0) {
            self.mesh.handle(self.now, mesh::Input::Quiet { link });
        }
        self.add_consensus_link(link, peer);
        self.check_release(link);
        if self.consensus.validators().index(&peer).is_none() {
            return;
        }
        // Shares and transactions may have been lost with the validator's previous link.
        self.dice.hurry(self.now);
        if self.offer_deadline().is_some() {
            self.pending.hurry(self.now, self.mesh.peers().count());
        }
    }

    fn add_consensus_link(&mut self, link: LinkId, peer: PeerId) {
        self.consensus.set_radio(self.mesh.has_radio());
        match self.circuits.route(link) {
            Some(_) => self.consensus.handle_circuit_up(self.now, link, peer),
            None => self.consensus.handle(self.now, consensus::Input::LinkUp { link, peer }),
        }
    }

    pub(super) fn on_member_down(&mut self, link: LinkId) {
        self.unpark(link);
        self.consensus.set_radio(self.mesh.has_radio());
        self.consensus.handle(self.now, consensus::Input::LinkDown { link });
        self.remove_sync_peer(link);
        self.epochs.remove_link(link);
    }

    fn on_greeting(&mut self, link: LinkId, version: u32) {
        if self.circuits.route(link).is_some() {
            // A circuit can outlast its peer's restart with another release.
            self.forget_capabilities(link);
        }
        // A circuit's greeting is only a hint, for a validator that has no link.
        let is_best = |peer: &PeerId| self.mesh.peer(link).is_some() || !self.mesh.is_linked(*peer);
        if let Some(peer) = self.peer_at(link).filter(is_best) {
            self.on_supported_rules(peer, version);
        }
        // A client link does not count against the link limit, so it must not become a peer again.
        if self.epochs.on_greeting(link)
            && !self.sync.is_light_link(link)
            && let Some(peer) = self.peer_at(link)
        {
            self.mesh.handle(self.now, mesh::Input::Loud { link });
            // Makes consensus resend what was withheld.
            self.add_consensus_link(link, peer);
        }
    }

    /// Repeats the greeting until it is confirmed. Some links lose messages, and a peer that missed
    /// it exchanges nothing of later epochs with this node.
    pub(super) fn repeat_greeting(&mut self, link: LinkId) {
        if self.epochs.needs_greeting(link) {
            self.unicast(link, &Packet::Consensus(GREETING));
        }
    }

    /// Handles a peer's consensus packet for `epoch`.
    pub(super) fn on_agreement(&mut self, link: LinkId, epoch: Epoch, agreement: Agreement) {
        if let Agreement::Consensus(message) = &agreement {
            if let Message::Request(Request::Notarization { at_least }) = message
                && let Some(SupportedRules(version)) = SupportedRules::of_view(at_least.0)
            {
                return self.on_greeting(link, version);
            }
            if let Message::Status(_) = message {
                self.epochs.on_status(link, epoch);
            }
        }
        let input = if epoch == self.consensus.epoch() {
            match agreement {
                Agreement::Consensus(Message::Vote(vote)) => return self.on_vote(link, vote),
                Agreement::Consensus(message) => consensus::Input::Received { link, message },
                // It could not be expanded, so the mempool lacks some of its transactions.
                Agreement::Compact(compact) if compact.is_consistent() => {
                    consensus::Input::Proposed { link, compact_proposal: compact.compact_proposal }
                }
                Agreement::Compact(_) => return self.penalise(link, Fault::BadBlock),
                Agreement::Finalize { vote, key, share } => {
                    return self.on_finalize(link, vote, key, share);
                }
            }
        } else {
            // Gossip of another epoch is relayed by the nodes in that epoch.
            self.gossip = None;
            let message = match agreement {
                Agreement::Consensus(message) => message,
                Agreement::Finalize { vote, .. } => Message::Vote(vote),
                Agreement::Compact(compact) => Message::Vote(compact.compact_proposal.vote),
            };
            consensus::Input::ReceivedIn { link, epoch, message }
        };
        self.consensus.handle(self.now, input);
    }

    /// Sends a consensus message to a peer, if the peer can read it.
    pub(super) fn send_in_epoch(&mut self, link: LinkId, epoch: Epoch, message: Message) {
        if matches!(message, Message::Status(_)) {
            self.repeat_greeting(link);
        }
        if self.epochs.is_supported_by(link, epoch) {
            self.unicast(link, &Packet::of_agreement(epoch, Agreement::Consensus(message)));
        }
    }

    pub(super) fn on_ended(&mut self, end: Decided) {
        let closing = end.as_end().expect("consensus has verified the end");
        self.sync.end_epoch();
        self.chain.end_epoch(end);
        self.enter_epoch(&closing);
        self.begin_key_handover();
    }

    /// Switches the components to the validators of a new epoch.
    pub(super) fn enter_epoch(&mut self, closing: &Closing) {
        if let Err(halt) = self.epochs.enter(closing) {
            return self.actions.halt(halt);
        }
        self.actions.diagnostics_mut().settle(View(u64::MAX));
        self.privacy.enter_epoch(closing, self.consensus.validators().faults());
        self.update_mesh_validators();
        // A non-member of a private network only gets sealed messages, which it does not decode.
        let must_mute = |link: &LinkId| {
            self.epochs.greeting(*link).is_none() && !self.privacy.is_stranger(*link)
        };
        for link in self.mesh.peers().map(|peer| peer.link).filter(must_mute).collect::<Vec<_>>() {
            self.mesh.handle(self.now, mesh::Input::Quiet { link });
        }
        self.schedule_key_generation();
    }

    /// Makes the mesh stay connected to the current validators and, during a change, the next ones.
    pub(super) fn update_mesh_validators(&mut self) {
        let peers = self.current_and_next_validators();
        self.mesh.handle(self.now, mesh::Input::Validators { peers });
    }

    pub(super) fn current_and_next_validators(&self) -> SortedSet<PeerId> {
        let next = self.chain.state().next_generation();
        let members = next.into_iter().flat_map(|generation| generation.members.iter());
        self.validator_peers().chain(members.map(|member| member.peer)).collect()
    }
}

#[cfg(test)]
mod tests {
    use crate::chain::Operation;
    use crate::craps::Chips;
    use crate::testing::{Network, SECOND};

    #[test]
    fn only_a_link_to_a_validator_brings_the_next_offer_forward() {
        let mut net = Network::validators(4).players(1).build();
        net.start(0);
        net.submit(0, Operation::Transfer { to: net.address(1), amount: Chips(1) }).unwrap();
        net.run_for(10 * SECOND);
        let backed_off = net.node(0).offer_deadline().unwrap();
        let [after_player, after_validator] = [4, 1].map(|index| {
            net.start(index);
            net.run_for(SECOND / 10);
            net.node(0).offer_deadline().unwrap()
        });
        assert_eq!(after_player, backed_off);
        assert!(after_validator < backed_off);
    }
}
