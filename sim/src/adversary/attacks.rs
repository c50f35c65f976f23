//! Executes [`Attack`]s: chooses the recipients and the rate of forgeries.
//!
//! A neighbour closes the link for every forgery that it can prove. So these go to one neighbour at
//! a time, with pauses, and the node stays connected well enough to lead its views.

use std::time::Duration;

use bitcraps_protocol::block::Header;
use bitcraps_protocol::consensus::{Block, Message, Proposal, Statement};
use bitcraps_protocol::event::{Action, LinkId};
use bitcraps_protocol::identity::Epoch;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::{Outgoing, Packet, To};
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::encode;
use bytes::Bytes;

use super::bodies::OPENING;
use super::rules::{Act, Attack, Mutation, On, Rule};
use super::{Hostile, pick};
use crate::decision::Decisions;

/// Time between two unsolicited forgeries.
const PAUSE: Duration = Duration::from_millis(200);

/// Maximum number of forgeries and stuffed blocks per process, which keeps long runs cheap.
const FORGERIES: u32 = 200;
const STUFFED_BLOCKS: u32 = 60;

/// Votes for one view in a burst. A quarter of them are proposals.
const VOTE_BURST: u64 = 16;

/// Costly requests in a burst.
pub(super) const REQUEST_BURST: usize = 128;

/// The pending corruption of a frame.
#[derive(Debug)]
pub(super) struct Damage {
    rng: Rng,
    /// Whether it waits for a frame of a handshake.
    in_handshake: bool,
    /// The previous frame, for replay.
    previous: Option<(LinkId, Bytes)>,
}

impl Hostile {
    /// Proposes the block that the node has built, or one with borderline entries.
    pub(super) fn lead(&mut self, now: Time, block: Block, decisions: &mut Decisions) {
        let may_stuff = self.stuffed_blocks < STUFFED_BLOCKS;
        let chosen = self.chance(|on| may_stuff && on == On::Block, decisions);
        let stuffed = chosen.and_then(|(_, mut rng)| self.stuffed(&block, &mut rng));
        if stuffed.is_some() {
            self.stuffed_blocks += 1;
            self.followed("stuffed a block");
        }
        self.inner[0].propose(now, stuffed.unwrap_or(block));
    }

    /// Follows the rules for the beginning of a view.
    pub(super) fn enter_view(&mut self, now: Time, decisions: &mut Decisions) {
        if !self.may_forge(now) {
            return;
        }
        let Some((Rule { act: Act::Attack(attack), .. }, mut rng)) =
            self.chance(|on| on == On::View, decisions)
        else {
            return;
        };
        let (rng, mut epoch) = (&mut rng, self.forger.context.epoch);
        let Some(link) = self.any_link(rng) else { return };
        let packets = match attack {
            Attack::Mutate if self.is_private && rng.below(4) == 0 => {
                let version = self.inner[0].status().private.map_or(0, |it| it.version);
                Vec::from_iter(self.forger.rotation(version + 1, rng).map(Packet::Rotation))
            }
            Attack::Mutate => {
                Vec::from_iter(self.samples.draw(rng).and_then(|it| self.mutant(&it, rng)))
            }
            Attack::Replay if self.is_private && rng.below(3) == 0 => {
                self.inner[0].send_unsealed(now, link, Packet::AskSnapshot.encode());
                return self.note_forgery(now, attack);
            }
            Attack::Burst => vec![Packet::AskGenesis; REQUEST_BURST],
            Attack::Replay => {
                epoch = Epoch((epoch.0 + rng.below(3)).saturating_sub(1));
                Vec::from_iter(self.samples.draw(rng))
            }
            Attack::WeakCertificate => Vec::from_iter(self.early_certificate(rng)),
            Attack::Fork => self.lure(rng).into_iter().flatten().collect(),
            Attack::Usurp => {
                let Some(proposal) = self.usurped(rng) else { return };
                let packet = Packet::Consensus(Message::Proposal(proposal));
                if rng.below(2) == 0 {
                    self.note_forgery(now, attack);
                    return self.send_to_all(now, &packet, epoch);
                }
                vec![packet]
            }
            Attack::DamageFrame => {
                let in_handshake = rng.below(3) == 0;
                self.damage = Some(Damage { rng: rng.clone(), in_handshake, previous: None });
                return self.note_forgery(now, attack);
            }
            Attack::Stuff | Attack::IllegalEntry => return,
        };
        if !packets.is_empty() {
            self.note_forgery(now, attack);
        }
        // Occasionally uses the wrong route: gossip instead of direct, or the reverse.
        let is_misrouted = rng.below(24) == 0;
        for packet in packets {
            let as_gossip = packet.is_gossip() != is_misrouted;
            self.send_to(now, link, encode_in(&packet, epoch), as_gossip);
        }
    }

    /// Sends a forgery of `packet`, instead of it or before it.
    pub(super) fn attack(
        &mut self,
        now: Time,
        attack: Attack,
        outgoing: Outgoing,
        packet: &Packet,
        rng: &mut Rng,
    ) {
        let proposal = match packet {
            Packet::Consensus(Message::Proposal(proposal)) => Some(proposal),
            _ => None,
        };
        let opens_epoch = proposal.is_some_and(|it| it.block.body.starts_with(&OPENING));
        let is_answer = matches!(outgoing.to, To::Link(_));
        let forged = match attack {
            _ if self.forgeries >= FORGERIES => None,
            _ if proposal.is_none() && !is_answer && !self.may_forge(now) => None,
            Attack::Mutate => self.mutant(packet, rng),
            Attack::WeakCertificate => self.weakened(packet, rng),
            Attack::Fork => self.forked(packet, rng),
            Attack::Burst => {
                proposal.into_iter().for_each(|proposal| self.burst(now, proposal, rng));
                None
            }
            Attack::IllegalEntry if rng.below(if opens_epoch { 2 } else { 8 }) == 0 => {
                let misplaced = self.mutate(packet, Mutation::BodyKind, rng);
                misplaced.and_then(|bytes| Packet::decode(&bytes).ok()).map(super::forge::plain)
            }
            Attack::IllegalEntry => proposal
                .and_then(|proposal| self.with_illegal_entry(&proposal.block, rng))
                .map(|proposal| Packet::Consensus(Message::Proposal(proposal))),
            Attack::Replay | Attack::Usurp | Attack::DamageFrame | Attack::Stuff => None,
        };
        let Some(forged) = forged else { return self.inner[0].release(now, outgoing) };
        // An answer may be for a neighbour in an earlier epoch.
        let sent = outgoing.packet().ok().and_then(|it| it.into_agreement().ok());
        let epoch = sent.map_or(self.forger.context.epoch, |(epoch, _)| epoch);
        self.note_forgery(now, attack);
        if is_answer {
            let message = encode_in(&forged, epoch);
            return self.inner[0].release(now, Outgoing { to: outgoing.to, message });
        }
        if proposal.is_some() && attack != Attack::WeakCertificate {
            return self.send_to_all(now, &forged, epoch);
        }
        if let Some(link) = self.any_link(rng) {
            self.send_to(now, link, encode_in(&forged, epoch), true);
        }
        self.inner[0].release(now, outgoing);
    }

    /// Sends one peer the same block with many different votes.
    fn burst(&mut self, now: Time, proposal: &Proposal, rng: &mut Rng) {
        let Some(link) = self.any_link(rng) else { return };
        let Header { view, time, .. } = proposal.block.header;
        for nth in 0..VOTE_BURST {
            let (block, time) = (proposal.block.hash(), time.plus_millis(nth));
            let vote = self.forger.sign(Statement::Notarize { view, block, time });
            let message = match nth < VOTE_BURST / 4 {
                true => Message::Proposal(Proposal { vote, ..proposal.clone() }),
                false => Message::Vote(vote),
            };
            self.whisper(now, link, self.forger.encode(Packet::Consensus(message)));
        }
        self.note_forgery(now, Attack::Burst);
    }

    /// Damages a frame if an attack waits for one: flips a bit, cuts it short, or replays the frame
    /// before it.
    pub(super) fn damage_frame(&mut self, action: &mut Action) {
        let (Action::Send { link, frame }, Some(damage)) = (action, &mut self.damage) else {
            return;
        };
        if damage.in_handshake && self.links.contains_key(link) || frame.is_empty() {
            return;
        }
        let (rng, mut bytes) = (&mut damage.rng, frame.to_vec());
        // Headers come first, and most of the rest is covered by signatures.
        let reach = if rng.below(2) == 0 { bytes.len().min(8) } else { bytes.len() };
        let at = rng.below(reach as u64) as usize;
        match (damage.previous.take(), rng.below(4)) {
            (Some((to, previous)), _) if to == *link => bytes = previous.to_vec(),
            (Some(other), _) => {
                damage.previous = Some(other).filter(|(link, _)| self.links.contains_key(link));
                return;
            }
            (None, 0) => return damage.previous = Some((*link, frame.clone())),
            (None, 1) => bytes.truncate(at + 1),
            (None, _) => bytes[at] ^= 1 << rng.below(8),
        }
        (*frame, self.damage) = (bytes.into(), None);
    }

    pub(super) fn any_link(&self, rng: &mut Rng) -> Option<LinkId> {
        pick(&self.links.keys().copied().collect::<Vec<_>>(), rng).copied()
    }

    pub(super) fn send_to(&mut self, now: Time, link: LinkId, message: Bytes, as_gossip: bool) {
        match as_gossip {
            true => self.whisper(now, link, message),
            false => self.inner[0].release(now, Outgoing { to: To::Link(link), message }),
        }
    }

    /// Sends a proposal with its whole body: the node inside could not serve it on request.
    fn send_to_all(&mut self, now: Time, packet: &Packet, epoch: Epoch) {
        let message = encode_in(packet, epoch);
        for link in self.links.keys().copied().collect::<Vec<_>>() {
            self.whisper(now, link, message.clone());
        }
    }

    fn may_forge(&self, now: Time) -> bool {
        now >= self.forges_at && self.forgeries < FORGERIES
    }

    fn note_forgery(&mut self, now: Time, attack: Attack) {
        self.forgeries += u32::from(now >= self.forges_at);
        self.forges_at = now + PAUSE;
        self.followed(match attack {
            Attack::Mutate => "changed a field",
            Attack::Replay => "replayed",
            Attack::WeakCertificate => "weakened a certificate",
            Attack::Fork => "forged an answer",
            Attack::Usurp => "proposed out of turn",
            Attack::Stuff => "stuffed a block",
            Attack::IllegalEntry => "proposed an illegal block",
            Attack::DamageFrame => "damaged a frame",
            Attack::Burst => "sent a burst",
        });
    }
}

/// Encodes a packet in the form of `epoch`, however long it is.
pub(super) fn encode_in(packet: &Packet, epoch: Epoch) -> Bytes {
    let packet = match packet.clone().into_agreement() {
        Ok((_, agreement)) => Packet::of_agreement(epoch, agreement),
        Err(other) => other,
    };
    encode(&packet).into()
}
