//! Coin shares and the records of key generation, with their zero-knowledge proofs
//! (`protocol/docs/hashes.md`).

use bitcraps_protocol::beacon::generation::{Deal, Record, SignedRecord, Statement};
use bitcraps_protocol::beacon::{CoinProof, CoinShare, DiceKeyId};
use bitcraps_protocol::block::{ValidatorIndex, View};
use bitcraps_protocol::chain::Body;
use bitcraps_protocol::consensus::Block;
use bitcraps_protocol::wire::{Hash, decode, encode};
use curve25519_dalek::ristretto::CompressedRistretto;
use curve25519_dalek::traits::{IsIdentity, VartimeMultiscalarMul};
use curve25519_dalek::{RistrettoPoint, Scalar};

use super::{Validity, Verdict, any, recode};
use crate::oracle::crypto::{hash, hash_bytes, hasher, is_valid_once, quorum, unwrap_signed};
use crate::oracle::keygen::RECORD_BYTES;
use crate::oracle::require;

/// A challenge and a response.
type Proof = [[u8; 32]; 2];

impl Validity {
    pub(super) fn share(
        &self,
        id: DiceKeyId,
        view: View,
        index: ValidatorIndex,
        share: &CoinShare,
    ) -> Verdict {
        let coin = encode(&(self.verifier.network, id.epoch, id.version, view));
        let (image, proof): ([u8; 32], Proof) = recode(share);
        let keys = self.dice_keys.iter();
        let keys = keys.filter(|(epoch, key)| (*epoch, key.version) == (id.epoch, id.version));
        let verdicts = keys.map(|(_, key)| {
            let public = key.members.get(usize::from(index.0)).ok_or("a share is by no member")?;
            let is_valid = is_valid_once(&[public, &image, proof.as_flattened(), &coin], || {
                proves_share(public, &coin, &image, proof) == Some(true)
            });
            require(is_valid, "a share's proof is invalid")
        });
        any(verdicts, "a share is of no final dice key")
    }

    pub(super) fn coin(&self, id: DiceKeyId, coin: &CoinProof) -> Verdict {
        let is_ordered = coin.shares.is_sorted_by(|(one, _), (next, _)| one < next);
        require(is_ordered, "the shares of a coin repeat or are out of order")?;
        coin.shares.iter().try_for_each(|(index, share)| self.share(id, coin.view, *index, share))
    }

    /// Checks the proofs that the oracle takes as valid when it executes a block.
    pub(super) fn final_body(&self, block: &Block) -> Verdict {
        let body = Body::decode(&block.body).map_err(|_| "a final body cannot be decoded")?;
        for coin in body.coins.iter() {
            let keys = self.dice_keys.iter().rev();
            let ids = keys.map(|(epoch, key)| DiceKeyId { epoch: *epoch, version: key.version });
            any(ids.map(|id| self.coin(id, coin)), "a coin is of no final dice key")?;
        }
        body.key_generation.iter().try_for_each(|signed| self.key_record(signed))
    }

    /// A complaint's proof is not checked: a node that has excluded the dealer relays it as it is.
    pub(super) fn key_record(&self, signed: &SignedRecord) -> Verdict {
        let (bytes, signature) = unwrap_signed(signed);
        let record: Record = decode(&bytes, RECORD_BYTES).map_err(|_| "a record is malformed")?;
        let generations = self.members.iter().filter(|(epoch, _)| *epoch == record.epoch);
        let verdicts = generations.map(|(epoch, members)| {
            let author = members.get(usize::from(record.author.0));
            let author = author.ok_or("a record is by no member")?;
            let is_signed =
                self.verifier.verify(author, "key-generation", *epoch, &bytes, &signature);
            require(is_signed, "a record's signature is invalid")?;
            match &record.statement {
                Statement::Deal(deal) => self.deal(&record, deal, members.len()),
                Statement::Attest(attest) => require(
                    attest.complaints.is_sorted_by(|one, next| one.dealer < next.dealer),
                    "complaints repeat or are out of order",
                ),
            }
        });
        any(verdicts, "a record is for no key generation")
    }

    fn deal(&self, record: &Record, deal: &Deal, members: usize) -> Verdict {
        let sizes = (deal.commitments.len(), deal.sealed.len());
        require(sizes == (quorum(members), members), "a deal is for other members")?;
        let dealer = (self.verifier.network, record.epoch, record.version, record.author);
        let Hash(binding) = hash("deal of a run", &dealer);
        let proves = |context: &str, key: [u8; 32], proof: Proof| {
            is_valid_once(&[&binding, &key, proof.as_flattened(), context.as_bytes()], || {
                proves_possession(context, &binding, &key, proof) == Some(true)
            })
        };
        let (one_time, proof) = (recode(&deal.one_time), recode(&deal.knows_one_time));
        let knows_key = proves("deal one-time key possession", one_time, proof);
        require(knows_key, "a dealer does not prove its one-time key")?;
        let knows_secret =
            proves("deal secret possession", deal.commitments[0], recode(&deal.knows_secret));
        require(knows_secret, "a dealer does not prove its secret")
    }
}

/// Verifies a Chaum–Pedersen proof. Returns `None` if a point or a scalar is invalid.
fn proves_share(public: &[u8; 32], coin: &[u8], image: &[u8; 32], proof: Proof) -> Option<bool> {
    let base = RistrettoPoint::from_uniform_bytes(&wide_hash("coin input", coin));
    let (challenge, response) = (scalar(proof[0])?, scalar(proof[1])?);
    let statement = hash_bytes("coin share", [*public, base.compress().0, *image].as_flattened());
    let of_base =
        RistrettoPoint::vartime_multiscalar_mul([response, -challenge], [base, point(image)?]);
    let input = [statement.0, commitment(public, challenge, response)?, of_base.compress().0];
    Some(challenge == challenge_of("equality proof challenge", input))
}

/// Verifies a Schnorr proof. Returns `None` if a point or a scalar is invalid.
fn proves_possession(
    context: &str,
    binding: &[u8; 32],
    key: &[u8; 32],
    proof: Proof,
) -> Option<bool> {
    let (challenge, response) = (scalar(proof[0])?, scalar(proof[1])?);
    let input = [*binding, *key, commitment(key, challenge, response)?];
    Some(challenge == challenge_of(context, input))
}

/// Returns z·G − c·X.
fn commitment(key: &[u8; 32], challenge: Scalar, response: Scalar) -> Option<[u8; 32]> {
    let key = point(key)?;
    Some(
        RistrettoPoint::vartime_double_scalar_mul_basepoint(&-challenge, &key, &response)
            .compress()
            .0,
    )
}

fn challenge_of(context: &str, input: [[u8; 32]; 3]) -> Scalar {
    Scalar::from_bytes_mod_order_wide(&wide_hash(context, input.as_flattened()))
}

fn wide_hash(context: &str, input: &[u8]) -> [u8; 64] {
    let mut output = [0; 64];
    hasher(context).update(input).finalize_xof().fill(&mut output);
    output
}

fn point(bytes: &[u8; 32]) -> Option<RistrettoPoint> {
    CompressedRistretto(*bytes).decompress().filter(|point| !point.is_identity())
}

fn scalar(bytes: [u8; 32]) -> Option<Scalar> {
    Scalar::from_canonical_bytes(bytes).into()
}
