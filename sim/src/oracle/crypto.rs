//! Hashes, signatures, dice keys and coins, computed from the primitives as
//! `protocol/docs/formats.md` and `protocol/docs/dice.md` describe them.

use std::cell::RefCell;

use bitcraps_protocol::beacon::generation::Deal;
use bitcraps_protocol::beacon::{CoinProof, DiceKey};
use bitcraps_protocol::chain::PendingRoll;
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::consensus::Vote;
use bitcraps_protocol::craps::Dice;
use bitcraps_protocol::identity::{Address, Epoch, NetworkId, PeerId};
use bitcraps_protocol::wire::{Hash, List, encode};
use curve25519_dalek::ristretto::CompressedRistretto;
use curve25519_dalek::traits::VartimeMultiscalarMul;
use curve25519_dalek::{RistrettoPoint, Scalar};
use ed25519_dalek::{Signature, VerifyingKey};
use serde::Serialize;

/// Verifies the signatures of one network.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Verifier {
    pub(crate) network: NetworkId,
    /// The secret of the keyed hashes that replace the signatures of votes and transactions.
    pub(crate) stand_in: Option<[u8; 32]>,
}

impl Verifier {
    /// Whether `peer` signed a statement under the tag `bitcraps/1/{kind}`.
    pub(super) fn verify(
        &self,
        peer: &PeerId,
        kind: &str,
        epoch: Epoch,
        statement: &[u8],
        signature: &[u8; 64],
    ) -> bool {
        let (tag, epoch) = (kind.as_bytes(), epoch.0.to_le_bytes());
        let message = [b"bitcraps/1/", tag, &[0], &self.network.0, &epoch, statement].concat();
        if let Some(secret) = self.stand_in.filter(|_| matches!(kind, "vote" | "transaction")) {
            let mut expected = [0; 64];
            let mut hasher = hasher("simulated signature");
            hasher
                .update(&secret)
                .update(&peer.0)
                .update(&message)
                .finalize_xof()
                .fill(&mut expected);
            return expected == *signature;
        }
        is_valid_once(&[&peer.0, signature, &message], || {
            let signature = Signature::from_bytes(signature);
            VerifyingKey::from_bytes(&peer.0)
                .is_ok_and(|key| key.verify_strict(&message, &signature).is_ok())
        })
    }

    /// Whether `peer` signed a vote in this epoch.
    pub(crate) fn is_vote_of(&self, peer: &PeerId, epoch: Epoch, vote: &Vote) -> bool {
        self.verify(peer, "vote", epoch, &encode(&vote.statement), &vote.signature.0)
    }

    /// Whether these are valid votes of a quorum of `validators`.
    pub(super) fn is_quorum(
        &self,
        validators: &[PeerId],
        epoch: Epoch,
        votes: impl Iterator<Item = Vote>,
    ) -> bool {
        let is_valid = |vote: &Vote| {
            let peer = validators.get(usize::from(vote.voter.0));
            peer.is_some_and(|peer| self.is_vote_of(peer, epoch, vote))
        };
        let voters: SortedSet<_> = votes.filter(is_valid).map(|vote| vote.voter).collect();
        voters.len() >= quorum(validators.len())
    }
}

/// Verifies a signature or a proof with these inputs, unless this thread has recently found it
/// valid. Fuzz inputs repeat most of them.
pub(super) fn is_valid_once(inputs: &[&[u8]], verify: impl FnOnce() -> bool) -> bool {
    const SLOTS: usize = 1 << 15;
    thread_local! {
        static VALID: RefCell<Vec<u128>> = RefCell::new(vec![0; SLOTS]);
    }
    let mut hasher = blake3::Hasher::new();
    inputs.iter().for_each(|input| _ = hasher.update(input));
    let digest = *hasher.finalize().as_bytes().first_chunk().expect("a hash has 32 bytes");
    let digest = u128::from_le_bytes(digest);
    VALID.with_borrow_mut(|valid| {
        let slot = &mut valid[digest as usize % SLOTS];
        if *slot != digest && verify() {
            *slot = digest;
        }
        *slot == digest
    })
}

/// q = K = n − f.
pub(crate) const fn quorum(validators: usize) -> usize {
    validators - validators.saturating_sub(1) / 3
}

/// Splits a signed transaction or record into its signed bytes and their signature.
pub(super) fn unwrap_signed(signed: &impl Serialize) -> (Vec<u8>, [u8; 64]) {
    let (mut bytes, signature) = split_signature(signed);
    let length_bytes = 1 + bytes.iter().take_while(|byte| **byte >= 0x80).count();
    bytes.drain(..length_bytes);
    (bytes, signature)
}

/// Splits the encoding of a value whose last field is a signature.
pub(super) fn split_signature(signed: &impl Serialize) -> (Vec<u8>, [u8; 64]) {
    let bytes = encode(signed);
    let (rest, signature) = bytes.split_last_chunk().expect("it ends with a signature");
    (rest.to_vec(), *signature)
}

pub(super) fn hasher(context: &str) -> blake3::Hasher {
    blake3::Hasher::new_derive_key(&["bitcraps 2026 ", context].concat())
}

pub(super) fn hash_bytes(context: &str, bytes: &[u8]) -> Hash {
    Hash(hasher(context).update(bytes).finalize().into())
}

pub(super) fn hash(context: &str, value: &impl Serialize) -> Hash {
    hash_bytes(context, &encode(value))
}

/// Whether an address has this many bits of proof of work.
pub(super) fn has_work(address: &Address, bits: u8) -> bool {
    let input = [&address.peer.0[..], &address.proof.0.to_le_bytes()].concat();
    let Hash(bytes) = hash_bytes("identity proof of work", &input);
    (0..usize::from(bits)).all(|bit| bytes[bit / 8] & 0x80 >> (bit % 8) == 0)
}

pub(super) fn merkle_node(left: Hash, right: Hash) -> Hash {
    hash_bytes("merkle node", [left.0, right.0].as_flattened())
}

pub(super) fn merkle_seal(leaves: usize, top: Hash) -> Hash {
    hash_bytes("merkle root", &[&(leaves as u32).to_le_bytes()[..], &top.0].concat())
}

/// Returns the level above these nodes.
pub(super) fn merkle_level(nodes: &[Hash]) -> Vec<Hash> {
    let join = |pair: &[Hash]| pair.get(1).map_or(pair[0], |right| merkle_node(pair[0], *right));
    nodes.chunks(2).map(join).collect()
}

pub(super) fn merkle_root(mut level: Vec<Hash>) -> Hash {
    let leaves = level.len();
    while level.len() > 1 {
        level = merkle_level(&level);
    }
    merkle_seal(leaves, level.first().copied().unwrap_or_default())
}

/// Adds up deals to the dice key of `members` validators; `None` if a commitment is no point.
pub(super) fn dice_key<'a>(
    version: u32,
    members: usize,
    deals: impl Iterator<Item = &'a Deal>,
) -> Option<DiceKey> {
    let mut sums = vec![RistrettoPoint::default(); quorum(members)];
    for deal in deals {
        for (sum, commitment) in sums.iter_mut().zip(deal.commitments.iter()) {
            *sum += CompressedRistretto(*commitment).decompress()?;
        }
    }
    let public = |x: u64| {
        let powers = std::iter::successors(Some(Scalar::ONE), |it| Some(it * Scalar::from(x)));
        let powers: Vec<Scalar> = powers.take(sums.len()).collect();
        RistrettoPoint::vartime_multiscalar_mul(powers, &sums).compress().to_bytes()
    };
    let members = List::new((1..=members as u64).map(public).collect()).ok()?;
    Some(DiceKey { version, threshold: sums.len() as u16, members })
}

/// Interpolates the coin of a roll from distinct shares; `None` if one is no point.
pub(super) fn coin(network: NetworkId, roll: &PendingRoll, proof: &CoinProof) -> Option<Hash> {
    let xs: Vec<Scalar> =
        proof.shares.iter().map(|(index, _)| Scalar::from(u32::from(index.0) + 1)).collect();
    let product: Scalar = xs.iter().product();
    let weight = |x: &Scalar| {
        let differences =
            xs.iter().filter(|other| other.as_bytes() != x.as_bytes()).map(|other| other - x);
        product * (x * differences.product::<Scalar>()).invert()
    };
    let points = proof
        .shares
        .iter()
        .map(|(_, share)| CompressedRistretto(*encode(share).first_chunk()?).decompress());
    let secret = RistrettoPoint::optional_multiscalar_mul(xs.iter().map(weight), points)?;
    Some(hash("coin", &(network, roll.epoch, roll.key_version, roll.view, secret.compress().0)))
}

/// The dice that a coin gives for a roll.
pub(super) fn dice(coin: Hash, roll: &PendingRoll) -> Dice {
    let mut stream = hasher("dice").update(&encode(&(coin, roll.table, roll.round))).finalize_xof();
    let mut byte = [u8::MAX];
    while byte[0] >= 252 {
        stream.fill(&mut byte);
    }
    let outcome = byte[0] % 36;
    Dice::new(outcome / 6 + 1, outcome % 6 + 1).expect("both faces are 1 to 6")
}
