//! The generic adversary: any message with one field changed. Hashes and the node's own signatures
//! are then computed again, so that only the guard for that field can reject the message.

use std::mem::{Discriminant, discriminant};

use bitcraps_protocol::beacon::generation::{Record, SignedRecord};
use bitcraps_protocol::block::{ValidatorIndex, View};
use bitcraps_protocol::chain::{PartAnswer, SignedTransaction};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::consensus::{Message, Vote};
use bitcraps_protocol::identity::{Context, Domain, Epoch, Keypair, NetworkId, PeerId, Signature};
use bitcraps_protocol::keyring::Endorsed;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::Packet;
use bitcraps_protocol::wire::{Hash, decode, encode};
use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::fields::{Path, mutate, mutate_where};
use super::forge::Forger;
use super::{Hostile, cheats, pick};

/// Two messages of every kind that a node has sent or received: the newest one and an old one.
#[derive(Debug, Default)]
pub(super) struct Samples(Vec<Sample>);

#[derive(Debug)]
struct Sample {
    kind: (Discriminant<Packet>, Option<Discriminant<Message>>),
    count: u64,
    newest: Packet,
    old: Packet,
}

impl Samples {
    pub(super) fn add(&mut self, packet: &Packet) {
        let message = if let Packet::Consensus(it) = packet { Some(it) } else { None };
        let kind = (discriminant(packet), message.map(discriminant));
        let Some(sample) = self.0.iter_mut().find(|sample| sample.kind == kind) else {
            let (newest, old) = (packet.clone(), packet.clone());
            return self.0.push(Sample { kind, count: 1, newest, old });
        };
        sample.count += 1;
        let previous = std::mem::replace(&mut sample.newest, packet.clone());
        if sample.count.is_power_of_two() {
            sample.old = previous;
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Packet> {
        self.0.iter().flat_map(|sample| [&sample.newest, &sample.old])
    }

    /// Returns a message of a random kind.
    pub(super) fn draw(&self, rng: &mut Rng) -> Option<Packet> {
        let sample = pick(&self.0, rng)?;
        Some(if rng.below(4) == 0 { &sample.old } else { &sample.newest }.clone())
    }
}

impl Hostile {
    /// Returns `packet` with one field changed.
    pub(super) fn mutant(&mut self, packet: &Packet, rng: &mut Rng) -> Option<Packet> {
        let forger = &self.forger;
        Some(match packet {
            Packet::Consensus(Message::Proposal(proposal)) => {
                Packet::Consensus(Message::Proposal(self.mutant_proposal(proposal, rng)?))
            }
            Packet::Transaction(signed) => Packet::Transaction(forger.transaction(signed, rng)?),
            Packet::KeyGeneration(signed) => Packet::KeyGeneration(forger.record(signed, rng)?),
            // Most parts of a small state are empty, and the first bad one ends the download.
            Packet::Part { answer: PartAnswer::Part(part), .. } if part.is_empty() => return None,
            _ => {
                let (mutant, path) = mutate(packet, rng)?;
                let is_own = packet_voter(packet).is_some_and(|it| Some(it) == forger.member);
                let signs = !path.contains(&"signature") && (is_own || rng.below(2) == 0);
                if signs { forger.sign_again(mutant, &path)? } else { mutant }
            }
        })
    }

    /// Returns `packet` with a changed certificate: a vote is missing, repeated, out of order or
    /// wrongly signed. `None` if it has no certificate.
    pub(super) fn weakened(&mut self, packet: &Packet, rng: &mut Rng) -> Option<Packet> {
        if let Packet::Consensus(Message::Proposal(proposal)) = packet {
            let proposal = self.weakened_proposal(proposal, rng)?;
            return Some(Packet::Consensus(Message::Proposal(proposal)));
        }
        weaken(packet, rng)
    }
}

/// Changes the votes of one certificate in `value`; half of the time, the list itself.
pub(super) fn weaken<T: Serialize + DeserializeOwned>(value: &T, rng: &mut Rng) -> Option<T> {
    let whole_votes = rng.below(2) == 0;
    let wanted = |path: &Path| match whole_votes {
        true => path.last() == Some(&"votes"),
        false => path.contains(&"votes"),
    };
    mutate_where(value, wanted, rng).map(|(value, _)| value)
}

/// Converts between two types with the same encoding, to reach private fields.
pub(super) fn recast<T: Serialize + DeserializeOwned>(value: &impl Serialize) -> Option<T> {
    let bytes = encode(value);
    decode(&bytes, bytes.len()).ok()
}

fn packet_voter(packet: &Packet) -> Option<ValidatorIndex> {
    match packet {
        Packet::Consensus(message) => message.author(),
        _ => super::forge::vote_of(packet).map(|vote| vote.voter),
    }
}

/// Signs the bytes of a transaction with any key, whoever they name as the sender.
pub(super) fn sign_bytes(
    bytes: Vec<u8>,
    keypair: &Keypair,
    network: NetworkId,
) -> Option<SignedTransaction> {
    let context = Context { network, epoch: Epoch(0) };
    let signature = keypair.sign(Domain::Transaction, &context, &bytes);
    recast(&(Bytes::from(bytes), signature))
}

impl Forger {
    /// Replaces the signature in a message with this node's, under its own index unless that is the
    /// changed field.
    fn sign_again(&self, packet: Packet, changed: &Path) -> Option<Packet> {
        let keeps_author = changed.contains(&"voter") || changed.contains(&"requester");
        let author = |claimed| if keeps_author { claimed } else { self.index() };
        let vote = |vote: Vote| Vote { voter: author(vote.voter), ..self.sign(vote.statement) };
        let recovery = |bytes: Vec<u8>| self.keypair.sign(Domain::Recovery, &self.context, &bytes);
        let view_response = |view_response| {
            let (requester, nonce, voter, view, _): (u16, Hash, _, View, Signature) =
                recast(&view_response)?;
            let signature = recovery(encode(&(1_u32, requester, nonce, view)));
            recast(&(requester, nonce, author(voter), view, signature))
        };
        Some(match packet {
            Packet::Finalize { vote: old, key, share } => {
                Packet::Finalize { vote: vote(old), key, share }
            }
            Packet::Consensus(message) => Packet::Consensus(match message {
                Message::Vote(old) => Message::Vote(vote(old)),
                Message::ViewRequest(view_request) => {
                    let (requester, nonce, _): (_, Hash, Signature) = recast(&view_request)?;
                    let requester = author(requester);
                    let signature = recovery(encode(&(0_u32, requester, nonce)));
                    Message::ViewRequest(recast(&(requester, nonce, signature))?)
                }
                Message::BroadcastViewResponse(old) => {
                    Message::BroadcastViewResponse(view_response(old)?)
                }
                Message::ViewResponse(old) => Message::ViewResponse(view_response(old)?),
                other => other,
            }),
            other => other,
        })
    }

    /// Changes a field of a transaction. It keeps its signature, or gets this node's.
    fn transaction(&self, signed: &SignedTransaction, rng: &mut Rng) -> Option<SignedTransaction> {
        let transaction = signed.read().ok().filter(|it| cheats::may_mutate(&it.operation));
        match transaction.filter(|_| rng.below(3) > 0) {
            None => mutate(signed, rng).map(|(signed, _)| signed),
            Some(transaction) => {
                let bytes = encode(&mutate(&transaction, rng)?.0);
                sign_bytes(bytes, &self.keypair, self.context.network)
            }
        }
    }

    /// Changes a field of a key generation record. It keeps its signature, or gets this node's.
    pub(super) fn record(&self, signed: &SignedRecord, rng: &mut Rng) -> Option<SignedRecord> {
        if rng.below(4) == 0 {
            return mutate(signed, rng).map(|(signed, _)| signed);
        }
        let (record, _): (Record, _) = mutate(&signed.read().ok()?, rng)?;
        Some(record.sign(&self.keypair, self.context.network))
    }

    /// Returns a rotation to a network key of this version that nobody can decrypt. Only this node
    /// endorses it: once, repeatedly, or under every validator's index.
    pub(super) fn rotation(&self, version: u32, rng: &mut Rng) -> Option<Endorsed> {
        let members = self.validators.indexes().filter_map(|index| self.validators.peer(index));
        let members: SortedSet<PeerId> = members.collect();
        let copies: Vec<_> = members.into_iter().map(|it| (it, [0_u8; 32], [0_u8; 16])).collect();
        let rotation = (version, rng.bytes32(), copies);
        let id = Hash::of("bitcraps 2026 network key rotation id", &rotation);
        let signature = self.keypair.sign(Domain::Rotation, &self.context, &encode(&id));
        let signers: Vec<ValidatorIndex> = match rng.below(4) {
            0 => vec![self.index()],
            1 => vec![self.index(); self.validators.len()],
            _ => self.validators.indexes().collect(),
        };
        let endorsements: Vec<_> = signers.into_iter().map(|index| (index, signature)).collect();
        recast(&(rotation, endorsements))
    }
}
