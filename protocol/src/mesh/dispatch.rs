//! Dispatches received frames to the broadcast, the membership and the upper layers, and executes
//! the outputs of the first two.

use bytes::Bytes;

use super::broadcast::{self, MessageId};
use super::lanes::{Lane, Waiting};
use super::neighbours::Neighbourhood;
use super::packet::{self, Packet, Shorthand};
use super::relays::Traffic;
use super::reputation::Host;
use super::{Mesh, Output, membership};
use crate::hooks::{self, Hint};
use crate::link::{CloseReason, Fault, LinkId};
use crate::session::Outcome;
use crate::time::Time;
use crate::wire::List;
use crate::wire::signal::LinkSignal;

impl Mesh {
    pub(super) fn received(&mut self, now: Time, link: LinkId, frame: &Bytes) {
        let Some(known) = self.links.get_mut(&link) else { return };
        let was_stalled = known.liveness.is_stalled();
        match known.receive(now, frame) {
            Ok(outcomes) => {
                if was_stalled {
                    self.recovered(now, link);
                }
                for outcome in outcomes {
                    match outcome {
                        Outcome::Reply(frame) => {
                            if let Some(known) = self.links.get_mut(&link) {
                                known.answers(now);
                            }
                            self.send(now, link, frame);
                        }
                        Outcome::Established(address) => self.established(now, link, address),
                        Outcome::Message(bytes) => {
                            // The rest of an earlier batch, if the outputs were not polled.
                            while self.unpack() {}
                            self.packet(now, link, &bytes);
                        }
                    }
                }
                self.heard(now, link);
                self.flush(now, link);
            }
            Err(fault) => self.fail_frame(now, link, fault),
        }
    }

    pub(super) fn packet(&mut self, now: Time, link: LinkId, bytes: &Bytes) {
        let decode = || hooks::once_per_bytes(bytes, |bytes| Packet::decode(bytes));
        let packet = match Packet::slice(bytes).map_or_else(decode, Ok) {
            Ok(packet) => packet,
            Err(malformed) => return self.fail(now, link, malformed.into()),
        };
        let Some(known) = self.links.get_mut(&link) else { return };
        let Some(peer) = known.peer().map(|peer| peer.address.peer) else { return };
        if Packet::needs_answer(bytes) && !known.has_datagrams() {
            known.liveness.received(now);
        }
        match packet.signal() {
            Some(LinkSignal::Acknowledgement) => return known.liveness.acknowledged(),
            Some(LinkSignal::LargeFollows) => return known.liveness.receiving(now),
            Some(LinkSignal::ReadsBatches) => return self.on_reads_batches(now, link),
            None => {}
        }
        let input = match packet {
            Packet::Ping => return,
            Packet::Batch(packets) => return self.on_batch(now, link, packets.into_vec()),
            Packet::Neighbours(named) if !self.affords(now, link, named.len()) => {
                return self.fail(now, link, Fault::Flooding);
            }
            Packet::Neighbours(neighbours) => {
                let sender = Shorthand::of(peer);
                let hint = Hint { checksum: sender.number(), bytes: 0 };
                let hears = hooks::once(
                    &(neighbours, sender),
                    |_| hint.and(Some(Hint::of(bytes))),
                    |(peers, sender)| Neighbourhood::of(peers.iter().copied().chain([*sender])),
                );
                // The link is muted, and its peer will not repeat the list when it is unmuted.
                if self.plumtree.neighbourhood_at(link).is_none() {
                    return self.park_neighbours(link, hears);
                }
                broadcast::Input::Neighbours { link, hears }
            }
            Packet::Payload(message) => {
                let deliver = Output::Deliver { link, peer, message, gossip: None };
                return self.outputs.push_back(deliver);
            }
            Packet::Gossip { attempt, hops, tree, body } => {
                broadcast::Input::Received { link, attempt, hops, tree, body }
            }
            Packet::Announce(ids) | Packet::Graft(ids) if !self.affords(now, link, ids.len()) => {
                return self.fail(now, link, Fault::Flooding);
            }
            Packet::Announce(ids) => broadcast::Input::Announced { link, ids: ids.into_vec() },
            Packet::Graft(ids) => broadcast::Input::Grafted { link, ids: ids.into_vec() },
            Packet::Prune(tree) => broadcast::Input::Pruned { link, tree },
            Packet::Membership(message) => {
                return self.tell_membership(now, membership::Input::Told { link, message });
            }
        };
        self.tell_plumtree(now, input);
    }

    /// Excludes a link from broadcasts.
    pub(super) fn mute(&mut self, now: Time, link: LinkId) {
        if let Some(hears) = self.plumtree.neighbourhood_at(link).cloned() {
            self.park_neighbours(link, hears);
        }
        self.tell_plumtree(now, broadcast::Input::LinkDown { link });
    }

    /// Includes a link in broadcasts again, with the last neighbour list of its peer.
    pub(super) fn unmute(&mut self, now: Time, link: LinkId) {
        let Some(peer) = self.links.get_mut(&link).and_then(|known| known.peer_mut()) else {
            return;
        };
        let Some(hears) = peer.parked_neighbours.take() else { return };
        let peer = peer.address.peer;
        self.tell_plumtree(now, broadcast::Input::LinkUp { link, peer, is_extra: false });
        self.tell_plumtree(now, broadcast::Input::Neighbours { link, hears });
    }

    fn park_neighbours(&mut self, link: LinkId, hears: Neighbourhood) {
        if let Some(peer) = self.links.get_mut(&link).and_then(|known| known.peer_mut()) {
            peer.parked_neighbours = Some(hears);
        }
    }

    /// Charges a link for announcing or requesting this many messages; returns whether it is
    /// within its rate limit.
    fn affords(&mut self, now: Time, link: LinkId, digests: usize) -> bool {
        self.links.get_mut(&link).is_some_and(|known| known.spend_digests(now, digests))
    }

    /// Passes an input to the broadcast and executes its outputs.
    pub(super) fn tell_plumtree(&mut self, now: Time, input: broadcast::Input) {
        self.plumtree.handle(now, input);
        while let Some(output) = self.plumtree.poll() {
            match output {
                broadcast::Output::Deliver { link, attempt, body } => {
                    let Some(peer) = self.links.get(&link).and_then(|known| known.peer()) else {
                        continue;
                    };
                    let (peer, gossip) = (peer.address.peer, Some(attempt));
                    let deliver = Output::Deliver { link, peer, message: body, gossip };
                    self.outputs.push_back(deliver);
                }
                broadcast::Output::Push { link, id, lane, serial, packet } => {
                    let message = Waiting { packet, id: Some(id), serial };
                    self.offer(now, link, lane, Traffic::Gossip { ids: 0 }, message);
                }
                // Queue it behind the pushed messages. Otherwise the peer on a slow link would
                // request messages that are about to be sent.
                broadcast::Output::Announce { link, ids } => {
                    self.push_ids(now, link, Lane::Votes, &ids, Packet::Announce);
                }
                broadcast::Output::Graft { link, ids } => {
                    self.push_ids(now, link, Lane::Control, &ids, Packet::Graft);
                }
                broadcast::Output::Prune { link, tree } => {
                    let packet = Packet::Prune(tree).encode();
                    self.offer(now, link, Lane::Control, Traffic::Gossip { ids: 0 }, packet.into());
                }
                broadcast::Output::Withdraw { link, id } => {
                    if let Some(known) = self.links.get_mut(&link) {
                        known.withdraw(id);
                    }
                }
            }
        }
    }

    /// Passes an input to the membership and executes its outputs.
    pub(super) fn tell_membership(&mut self, now: Time, input: membership::Input) {
        self.membership.handle(now, input);
        while let Some(output) = self.membership.poll() {
            match output {
                membership::Output::Dial { endpoint } => {
                    if self.reputation.refuses_host(now, &Host::of(&endpoint)) {
                        self.membership.handle(now, membership::Input::DialFailed { endpoint });
                    } else {
                        self.outputs.push_back(Output::Dial { endpoint });
                    }
                }
                membership::Output::Tell { link, message } => {
                    let packet = Packet::Membership(message).encode();
                    self.push(now, link, Lane::Control, packet.into());
                }
                membership::Output::Close { link } => self.close(now, link, CloseReason::Full),
            }
        }
    }

    fn push_ids(
        &mut self,
        now: Time,
        link: LinkId,
        lane: Lane,
        ids: &[MessageId],
        packet: impl Fn(List<MessageId, { packet::IDS }>) -> Packet,
    ) {
        let Some(per_packet) = self.links.get(&link).map(|known| known.ids_per_packet()) else {
            return;
        };
        for some in ids.chunks(per_packet) {
            let traffic = Traffic::Gossip { ids: some.len() };
            let some = List::new(some.to_vec()).expect("a chunk fits in a packet");
            self.offer(now, link, lane, traffic, packet(some).encode().into());
        }
    }
}
