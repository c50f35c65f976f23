//! Decides whether a message or a journal record is valid: every signature is its author's, and
//! every hash and proof holds (`protocol/docs/formats.md`).
//!
//! It does not know whether a message is timely, was asked for or can be executed, and it takes
//! unsigned claims and requests as valid. `consensus` has votes, certificates and blocks, `proofs`
//! the responses about the state, `dice` shares and deals, and `signed` the other signed values.
//! `receiver` has the exceptions for a node that needs only a part of a message.

mod consensus;
mod dice;
mod proofs;
mod receiver;
mod signed;

use std::sync::Arc;

use bitcraps_protocol::beacon::DiceKey;
use bitcraps_protocol::block::{BlockHash, Header, Height, ValidatorIndex};
use bitcraps_protocol::chain::{Body, Genesis, PartAnswer, State, StateKey, TransactionId};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::consensus::{Certificate, Decided, Notarization, Vote};
use bitcraps_protocol::identity::{Epoch, PeerId};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::light::{HeaderChain, PushMessage, SubmitStatus};
use bitcraps_protocol::node::tap::{Content, ExtensionMessage};
use bitcraps_protocol::simulation::{Agreement, Packet};
use bitcraps_protocol::wire::{Hash, encode};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::crypto::{Verifier, hash, hash_bytes, unwrap_signed};
use super::{Illegal, require};
use crate::adversary::fields::Value;

/// The first byte of a light node's saved headers if the ends of epochs precede them.
const SAVED_WITH_ENDS: u8 = 127;

type Verdict = Result<(), Illegal>;

/// The keys and final blocks of a network. After a restore, it has those of every branch.
#[derive(Clone, Debug)]
pub(crate) struct Validity {
    verifier: Verifier,
    work_bits: u8,
    validators: SortedMap<Epoch, Vec<PeerId>>,
    /// The members of each key generation.
    members: SortedSet<(Epoch, Vec<PeerId>)>,
    dice_keys: Vec<(Epoch, DiceKey)>,
    blocks: SortedMap<BlockHash, Arc<FinalBlock>>,
    /// The keys of all subscriptions. A push does not name them.
    subscribed: SortedSet<StateKey>,
    /// A header that needs no finalization at the end of a chain.
    held: Option<Header>,
    /// The height up to which it may hold any final header.
    held_up_to: Option<Height>,
}

#[derive(Debug)]
struct FinalBlock {
    header: Header,
    /// The Merkle leaf of each transaction.
    leaves: SortedMap<TransactionId, Hash>,
}

impl Validity {
    pub(crate) fn new(genesis: &Genesis) -> Self {
        let founders = Vec::from_iter(genesis.validators.iter().map(|card| card.address.peer));
        Self {
            verifier: Verifier { network: hash("genesis", genesis), stand_in: None },
            work_bits: genesis.proof_of_work_bits,
            validators: [(Epoch(0), founders.clone())].into(),
            members: [(Epoch(0), founders)].into(),
            dice_keys: Vec::new(),
            blocks: SortedMap::new(),
            subscribed: SortedSet::new(),
            held: None,
            held_up_to: None,
        }
    }

    /// Learns the dice keys of a final state, and who generates the next ones.
    pub(crate) fn learn_state(&mut self, state: &State) {
        for generation in state.generation().into_iter().chain(state.next_generation()) {
            let members = generation.members.iter().map(|member| member.peer);
            self.members.insert((generation.epoch, members.collect()));
        }
        for (epoch, key) in state.dice_keys() {
            if !self.dice_keys.iter().any(|(of, known)| (*of, known) == (epoch, key)) {
                self.dice_keys.push((epoch, key.clone()));
            }
        }
    }

    /// Learns the final block or the next validators in a record.
    pub(crate) fn learn_record(&mut self, entry: &Entry) {
        if let Entry::Decided(Decided { block, .. }) = entry {
            self.blocks.entry(hash("block header", &block.header)).or_insert_with(|| {
                let body = Body::decode(&block.body);
                let leaves = body.iter().flat_map(|body| body.transactions.iter()).map(|signed| {
                    let id = hash_bytes("transaction", &unwrap_signed(signed).0);
                    (id, proofs::transaction_leaf(signed))
                });
                Arc::new(FinalBlock { header: block.header, leaves: leaves.collect() })
            });
        } else if let Entry::Ended(ended) = entry
            && let Some(closing) = ended.end.as_end()
        {
            self.validators.insert(closing.epoch, closing.validators.to_vec());
        }
    }

    /// Learns the keys of a subscription.
    pub(crate) fn learn_subscription(&mut self, keys: &[StateKey]) {
        self.subscribed.extend(keys);
    }

    /// Returns the validators of an epoch, which are none until it has begun.
    pub(crate) fn validators(&self, epoch: Epoch) -> &[PeerId] {
        self.validators.get(&epoch).map_or(&[], Vec::as_slice)
    }

    /// Checks a journal record.
    pub(crate) fn record(&self, entry: &Entry) -> Verdict {
        match entry {
            Entry::Block(block) => self.in_any_epoch(|epoch| self.block(epoch, block)),
            Entry::Certificate(certificate) => {
                self.in_any_epoch(|epoch| self.certificate(epoch, certificate))
            }
            Entry::Vote(vote) => self.in_any_epoch(|epoch| self.vote(epoch, vote)),
            Entry::Decided(decided) => {
                self.decided(decided).and_then(|()| self.final_body(&decided.block))
            }
            Entry::Part { block, part } => self.part(block, part),
            Entry::Snapshot(certified) => self.certified(certified),
            Entry::Base { header, .. } => self.base(header),
            Entry::BaseInEpoch { header, ended, .. } => {
                self.base(header).and_then(|()| self.end(&ended.end))
            }
            Entry::Ended(ended) => self.end(&ended.end),
            Entry::Promises(promises) => self.in_any_epoch(|epoch| {
                let promises = Value::of(promises).expect("its numbers fit 64 bits");
                each(&promises, "Vote", &|vote: Vote| self.vote(epoch, &vote))?;
                each(&promises, "Certificate", &|certificate: Certificate| {
                    self.certificate(epoch, &certificate)
                })?;
                each(&promises, "Notarization", &|notarization: Notarization| {
                    self.notarization(epoch, &notarization)
                })
            }),
            Entry::Barred { .. } | Entry::Overridden => Ok(()),
        }
    }

    /// Checks the bytes that a light node saves.
    pub(crate) fn saved_headers(&self, bytes: &[u8]) -> Verdict {
        let saved = match bytes.strip_prefix(&[SAVED_WITH_ENDS]) {
            Some(rest) => postcard::from_bytes::<(Vec<Decided>, HeaderChain)>(rest),
            None => postcard::from_bytes(bytes).map(|headers| (Vec::new(), headers)),
        };
        let (ends, headers) = saved.map_err(|_| "the headers cannot be decoded")?;
        ends.iter().try_for_each(|end| self.end(end))?;
        self.header_chain(&headers).map(drop)
    }

    /// Checks a message. It cannot see into one that is sealed.
    pub(crate) fn message(&self, content: &Content) -> Verdict {
        match content {
            Content::Mesh(_) => Ok(()),
            Content::Packet(packet) => self.packet(packet),
            Content::Push(PushMessage::Push(push)) => self.push(push),
            Content::Push(_) => Ok(()),
            Content::Extension(extension) => self.extension(extension),
        }
    }

    fn packet(&self, packet: &Packet) -> Verdict {
        match packet {
            Packet::Consensus(message) => self.consensus(Epoch(0), message),
            Packet::Finalize { vote, key, share } => self.finalize(Epoch(0), vote, *key, share),
            Packet::Compact(compact) => self.compact(Epoch(0), recode(compact)),
            Packet::InEpoch { epoch, agreement } => match agreement {
                Agreement::Consensus(message) => self.consensus(*epoch, message),
                Agreement::Finalize { vote, key, share } => {
                    self.finalize(*epoch, vote, *key, share)
                }
                Agreement::Compact(compact) => self.compact(*epoch, recode(compact)),
            },
            Packet::Share { view, key, index, share } => self.share(*key, *view, *index, share),
            Packet::Transaction(signed) => self.transaction(signed),
            Packet::Genesis(bytes) => require(
                hash_bytes("genesis", bytes) == self.verifier.network,
                "the genesis is another network's",
            ),
            Packet::KeyGeneration(signed) => self.key_record(signed),
            Packet::Snapshot(certified) => self.certified(certified),
            Packet::Part { block, answer: PartAnswer::Part(part) } => self.part(block, part),
            Packet::Light(response) => self.response(response),
            Packet::Letter(letter) => self.letter(letter),
            Packet::Chat(line) => self.line(line),
            Packet::Rotation(endorsed) => self.rotation(endorsed, |_| 1),
            Packet::Reaction { id, status: SubmitStatus::Final { height, proof } } => {
                self.inclusion(id, *height, proof)
            }
            Packet::Ends(ends) => ends.iter().try_for_each(|end| self.end(end)),
            Packet::Part { answer: PartAnswer::Split(_) | PartAnswer::Gone, .. }
            | Packet::Reaction { status: SubmitStatus::Taken | SubmitStatus::Refused(_), .. }
            | Packet::AskShares { .. }
            | Packet::AskGenesis
            | Packet::AskSnapshot
            | Packet::AskPart { .. }
            | Packet::AskLight(_)
            | Packet::AskRotation
            | Packet::AskEnds(_)
            | Packet::Hello
            | Packet::Sealed { .. }
            | Packet::Relayed { .. } => Ok(()),
        }
    }

    fn extension(&self, extension: &ExtensionMessage) -> Verdict {
        let Some(extension) = Value::of(extension) else { return Ok(()) };
        each(&extension, "BlockLeaves", &|(headers, leaves)| self.leaves(&headers, leaves))?;
        each(&extension, "Dossier", &|dossier| self.dossier(&dossier))
    }

    fn base(&self, header: &Header) -> Verdict {
        let is_final = self.blocks.contains_key(&hash("block header", header));
        require(is_final, "a checkpoint's block is not final")
    }

    /// Checks a value that does not name its epoch. The error is that for the newest.
    fn in_any_epoch(&self, check: impl Fn(Epoch) -> Verdict) -> Verdict {
        any(self.validators.keys().rev().map(|epoch| check(*epoch)), "there is no epoch")
    }

    fn validator(&self, epoch: Epoch, index: ValidatorIndex) -> Result<&PeerId, Illegal> {
        self.validators(epoch).get(usize::from(index.0)).ok_or("a signer is no validator")
    }
}

/// Passes if any of the alternatives does. Otherwise returns the first error, or `if_none`.
fn any(mut alternatives: impl Iterator<Item = Verdict>, if_none: Illegal) -> Verdict {
    let first = alternatives.next().ok_or(if_none)?;
    first.or_else(|error| alternatives.find(Result::is_ok).unwrap_or(Err(error)))
}

/// Reads the private fields of a value, as a type with the same encoding.
fn recode<T: DeserializeOwned>(value: &impl Serialize) -> T {
    postcard::from_bytes(&encode(value)).expect("the types have the same encoding")
}

/// Checks each part of a private type that has this name.
fn each<T: DeserializeOwned>(value: &Value, name: &str, check: &impl Fn(T) -> Verdict) -> Verdict {
    if value.type_name == name {
        return check(postcard::from_bytes(&value.encode()).expect("the name is that of the type"));
    }
    value.parts.iter().try_for_each(|part| each(part, name, check))
}
