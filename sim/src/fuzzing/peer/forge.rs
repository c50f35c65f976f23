//! Makes a changed message consistent again, so that only the guard for the changed field can reject
//! it. The neighbour has no key but its own.

use bitcraps_protocol::beacon::generation::Record;
use bitcraps_protocol::block::{Closing, Header, ValidatorIndex};
use bitcraps_protocol::chain::{Body, Genesis, Nonce, Outline, Transaction};
use bitcraps_protocol::consensus::{Block, Decided, Justification};
use bitcraps_protocol::identity::{Address, Context, Domain, Epoch, Keypair, Signature};
use bitcraps_protocol::light::Reason;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::node::tap::Message;
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::{Hash, decode, encode};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::adversary::fields::{Kind, Value};

/// The treatment of a message's hashes and signatures.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Signing {
    /// Hashes are repaired, and the neighbour signs whatever names it as the author.
    #[default]
    Valid,
    /// The neighbour also becomes the author of the changed parts, or of all if none is changed. A
    /// certificate then has only its vote.
    AsAuthor,
    /// The same, but a certificate keeps its length and repeats that vote.
    Repeated,
    /// The neighbour signs those parts in the name of their authors.
    Impersonated,
    /// Hashes are repaired, but every signature is invalid.
    Invalid,
    /// Nothing is repaired.
    Stale,
}

impl Signing {
    pub(super) const ALL: [Self; 6] = [
        Self::Valid,
        Self::AsAuthor,
        Self::Repeated,
        Self::Impersonated,
        Self::Invalid,
        Self::Stale,
    ];

    pub(super) const fn description(self) -> &'static str {
        match self {
            Self::Valid => "",
            Self::AsAuthor => ", signed by itself alone",
            Self::Repeated => ", with its own signature in every place",
            Self::Impersonated => ", signed with its own key in the name of others",
            Self::Invalid => ", with invalid signatures",
            Self::Stale => ", without new hashes or signatures",
        }
    }
}

/// Returns the fields of a message, including those inside its bodies, transactions, records and
/// reasons.
pub(super) fn unpack(message: &Message) -> Value {
    try_unpack(message).expect("its numbers fit 64 bits")
}

pub(super) fn try_unpack(message: &Message) -> Option<Value> {
    let mut value = Value::of(message)?;
    unpack_parts(&mut value);
    Some(value)
}

fn unpack_parts(value: &mut Value) {
    fn read<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> Option<Value> {
        Value::of(&decode::<T>(bytes, usize::MAX).ok()?)
    }
    if value.type_name == "Reason"
        && let Some(reason) = value.decode().and_then(|it: Reason| Value::of(&it.read()?))
    {
        (value.kind, value.parts) = (Kind::Bytes(Vec::new()), vec![reason]);
    }
    for part in &mut value.parts {
        if let Kind::Bytes(bytes) = &mut part.kind {
            let (prefix, inner) = match (value.type_name, &value.kind, &bytes[..]) {
                ("SignedTransaction", ..) => (0, read::<Transaction>(bytes)),
                ("SignedRecord", ..) => (0, read::<Record>(bytes)),
                ("Block", _, [127, 0, rest @ ..]) => (2, read::<Closing>(rest)),
                ("Block", _, [127, 1, rest @ ..]) => (2, read::<(Decided, Body)>(rest)),
                ("Block", ..) => (0, read::<Body>(bytes)),
                (_, Kind::Variant(_, "Genesis"), _) => (0, read::<Genesis>(bytes)),
                _ => (0, None),
            };
            if let Some(inner) = inner {
                bytes.truncate(prefix);
                part.parts.push(inner);
            }
        }
        unpack_parts(part);
    }
}

/// The neighbour's identity and knowledge.
#[derive(Clone, Copy)]
pub(super) struct Forger<'a> {
    pub(super) keypair: &'a Keypair,
    pub(super) address: Address,
    pub(super) index: Option<ValidatorIndex>,
    pub(super) nonce: Nonce,
    pub(super) context: Context,
    /// Its node, which executes changed blocks.
    pub(super) node: Option<&'a Node>,
}

/// One pass over a message, from the inside out.
struct Repair<'a> {
    forger: Forger<'a>,
    signing: Signing,
    is_unchanged: bool,
    /// The previous header, if it has changed. Votes for it and its child follow it.
    header: Option<Header>,
    signatures: usize,
    /// The epoch of a consensus packet, for which its vote is signed whatever its header says.
    packet_epoch: Option<Epoch>,
}

impl Forger<'_> {
    /// Returns the message and the number of its signatures, unless it cannot be decoded.
    pub(super) fn finish(self, mut value: Value, signing: Signing) -> Option<(Message, usize)> {
        let is_unchanged = !has_edits(&value);
        let mut repair = Repair {
            forger: self,
            signing,
            is_unchanged,
            header: None,
            signatures: 0,
            packet_epoch: None,
        };
        if signing != Signing::Stale {
            repair.walk(&mut value);
        }
        Some((value.decode()?, repair.signatures))
    }
}

impl Repair<'_> {
    fn walk(&mut self, value: &mut Value) -> Option<()> {
        if value.type_name == "Block" {
            return self.block(value);
        }
        match (value.type_name, &value.kind) {
            ("Packet", Kind::Variant(_, "InEpoch")) => self.enter(value.parts.first()?.decode()?),
            ("Packet", Kind::Variant(_, "Consensus" | "Finalize" | "Compact")) => {
                self.enter(Epoch(0))
            }
            ("Compact", _) if has_edits(value) => _ = self.compact(value),
            _ => {}
        }
        for part in &mut value.parts {
            let is_about_parent = part.type_name == "Justification";
            let header = self.header.take_if(|_| is_about_parent);
            self.walk(part);
            self.header = self.header.or(header);
        }
        let is_target = self.is_unchanged || has_edits(value);
        match (value.type_name, &mut value.parts[..]) {
            ("Header", _) => self.header(value),
            ("Vote", [voter, statement, signature]) => {
                let is_target = self.follow_header(statement) || is_target;
                let is_own = self.claim_index(voter, is_target);
                self.sign(signature, is_own, Domain::Vote, self.packet_epoch, &statement.encode())
            }
            ("Notarization", _) => self.certificate(value, 0),
            ("Nullification", _) => self.certificate(value, 1),
            ("Finalization", _) => self.certificate(value, 2),
            ("ViewRequest", [requester, nonce, signature]) => {
                let is_own = self.claim_index(requester, is_target);
                let bytes = [vec![0], requester.encode(), nonce.encode()].concat();
                self.sign(signature, is_own, Domain::Recovery, None, &bytes)
            }
            ("ViewResponse", [requester, nonce, voter, view, signature]) => {
                // An offer to jump is a response to its own author.
                if requester.kind == voter.kind {
                    self.claim_index(requester, is_target);
                }
                let is_own = self.claim_index(voter, is_target);
                let bytes = [vec![1], requester.encode(), nonce.encode(), view.encode()].concat();
                self.sign(signature, is_own, Domain::Recovery, None, &bytes)
            }
            ("SignedTransaction", [bytes, signature]) => {
                let is_own = bytes.parts.first_mut().is_none_or(|transaction| {
                    if self.adopts(is_target) {
                        set(transaction, &["nonce"], &self.forger.nonce);
                    }
                    self.claim_address(transaction, "sender", is_target)
                });
                self.sign(signature, is_own, Domain::Transaction, Some(Epoch(0)), &bytes.content())
            }
            // Only a night's host signs its record, and the target `night` plays a hostile one.
            ("SignedRecord", [record, _]) if is_night_record(record) => None,
            ("SignedRecord", [bytes, signature]) => {
                let epoch = part(bytes, &["", "epoch"]).and_then(|it| it.decode());
                let author = part(bytes, &["", "author"]);
                let is_own = author.is_none_or(|author| self.claim_index(author, is_target));
                self.sign(signature, is_own, Domain::KeyGeneration, epoch, &bytes.content())
            }
            ("SignedLine", [line, signature]) => {
                let is_own = self.claim_address(line, "from", is_target);
                self.sign(signature, is_own, Domain::Chat, Some(Epoch(0)), &line.encode())
            }
            ("DirectMessage", [_, envelope, signature]) => {
                let is_own = self.claim_address(envelope, "from", is_target);
                self.sign(signature, is_own, Domain::Letter, Some(Epoch(0)), &envelope.encode())
            }
            ("Endorsed", [rotation, endorsements]) => {
                let id =
                    Hash::of_bytes("bitcraps 2026 network key rotation id", &rotation.encode());
                self.sign_list(endorsements, is_target, Domain::Rotation, |_| encode(&id))
            }
            _ => None,
        }
    }

    const fn enter(&mut self, epoch: Epoch) {
        (self.forger.context.epoch, self.packet_epoch) = (epoch, Some(epoch));
    }

    fn compact(&mut self, value: &mut Value) -> Option<()> {
        let [proposal, outline] = &mut value.parts[..] else { return None };
        let [header, justification, _] = &mut proposal.parts[..] else { return None };
        if self.signing != Signing::Invalid {
            self.walk(justification);
        }
        follow_justification(header, justification);
        set(header, &["commitments", "transactions"], &outline.decode::<Outline>()?.root())
    }

    fn block(&mut self, value: &mut Value) -> Option<()> {
        let [header, body, justification] = &mut value.parts[..] else { return None };
        let parent = self.header.take();
        self.walk(body);
        (self.header, self.forger.context.epoch) = (parent, part(header, &["epoch"])?.decode()?);
        self.walk(justification);
        follow_justification(header, justification);
        if has_edits(value) {
            let mut block: Block = value.decode()?;
            let header = &mut value.parts[0];
            block.header.body = Header::body_hash(&block.body);
            set(header, &["body"], &block.header.body);

            if let Some(commitments) =
                self.forger.node.and_then(|it| it.clone().commitments(&block))
            {
                set(header, &["commitments"], &commitments);
            } else if let Ok(body) = Body::decode(&block.body) {
                set(header, &["commitments", "transactions"], &body.root());
            }
        }
        self.header(&mut value.parts[0])
    }

    fn header(&mut self, value: &mut Value) -> Option<()> {
        if let Some(parent) = self.header.take() {
            set(value, &["parent"], &(parent.view, parent.hash()));
        }
        self.forger.context.epoch = part(value, &["epoch"])?.decode()?;
        self.header = has_edits(value).then(|| value.decode())?;
        Some(())
    }

    /// Points a statement or certificate at the changed header, if there is one.
    fn follow_header(&self, value: &mut Value) -> bool {
        let Some(header) = self.header.filter(|_| part(value, &["block"]).is_some()) else {
            return false;
        };
        set(value, &["view"], &header.view);
        set(value, &["block"], &header.hash());
        true
    }

    /// A vote's statement is the index of its `variant`, the certificate's fields, and its own.
    fn certificate(&mut self, value: &mut Value, variant: u8) -> Option<()> {
        let is_target = self.follow_header(value) || self.is_unchanged || has_edits(value);
        let (votes, common) = value.parts.split_last_mut()?;
        self.sign_list(votes, is_target, Domain::Vote, |own| {
            [variant].into_iter().chain(common.iter().chain(own).flat_map(Value::encode)).collect()
        })
    }

    fn sign_list(
        &mut self,
        list: &mut Value,
        is_target: bool,
        domain: Domain,
        signed: impl Fn(&[Value]) -> Vec<u8>,
    ) -> Option<()> {
        if is_target && self.signing == Signing::AsAuthor {
            list.parts.truncate(1);
        }
        for entry in &mut list.parts {
            let [signer, fields @ .., signature] = &mut entry.parts[..] else { return None };
            let is_own = self.claim_index(signer, is_target);
            self.sign(signature, is_own, domain, None, &signed(fields));
        }
        Some(())
    }

    const fn adopts(&self, is_target: bool) -> bool {
        is_target && matches!(self.signing, Signing::AsAuthor | Signing::Repeated)
    }

    /// Names the neighbour as the `author` if the signing asks for that. Returns whether it signs.
    fn claim(&self, author: &mut Value, own: &impl Serialize, is_target: bool) -> bool {
        if self.adopts(is_target) {
            set(author, &[], own);
        }
        let is_own = author.is_edited || author.encode() == encode(own);
        is_target && (is_own || self.signing == Signing::Impersonated)
    }

    fn claim_index(&self, author: &mut Value, is_target: bool) -> bool {
        self.claim(author, &self.forger.index.unwrap_or(ValidatorIndex(u16::MAX)), is_target)
    }

    fn claim_address(&self, value: &mut Value, name: &str, is_target: bool) -> bool {
        let Address { peer, proof } = self.forger.address;
        if self.adopts(is_target) {
            set(value, &[name, "proof"], &proof);
        }
        part(value, &[name, "peer"]).is_some_and(|author| self.claim(author, &peer, is_target))
    }

    fn sign(
        &mut self,
        signature: &mut Value,
        is_own: bool,
        domain: Domain,
        epoch: Option<Epoch>,
        bytes: &[u8],
    ) -> Option<()> {
        let Forger { keypair, mut context, .. } = self.forger;
        context.epoch = epoch.unwrap_or(context.epoch);
        self.signatures += 1;
        if self.signing == Signing::Invalid {
            // Two bits, so that it cannot undo an edit.
            let mut damaged: Signature = signature.decode()?;
            damaged.0[40] ^= 3;
            *signature = Value { is_edited: true, ..Value::of(&damaged)? };
        } else if is_own {
            set(signature, &[], &keypair.sign(domain, &context, bytes));
        }
        Some(())
    }
}

/// Derives a header's parent and time from its changed justification.
fn follow_justification(header: &mut Value, justification: &Value) -> Option<()> {
    let justification: Justification =
        has_edits(justification).then(|| justification.decode())??;
    set(header, &["justification"], &justification.hash());
    let parent = justification.parent.as_ref().filter(|it| it.votes().next().is_some())?;
    set(header, &["parent"], &(parent.view, parent.block));
    set(header, &["time"], &justification.block_time(BlockTime(0)))
}

fn has_edits(value: &Value) -> bool {
    value.is_edited || value.parts.iter().any(has_edits)
}

fn part<'a>(value: &'a mut Value, path: &[&str]) -> Option<&'a mut Value> {
    path.iter().try_fold(value, |value, name| value.parts.iter_mut().find(|it| it.name == *name))
}

/// Sets a part, unless the input has chosen its value.
fn set(value: &mut Value, path: &[&str], new: &impl Serialize) -> Option<()> {
    let old = part(value, path).filter(|old| !has_edits(old) && old.encode() != encode(new))?;
    *old = Value { name: old.name, is_edited: true, ..Value::of(new)? };
    Some(())
}

/// A night's record is encoded as a tuple, which has no name.
fn is_night_record(record: &Value) -> bool {
    let night = record.parts.first().and_then(|head| head.parts.first());
    night.is_some_and(|night| night.type_name == "NightId")
}
