//! Encryption ("sealing") of shares from a dealer to one validator, so that they can be published
//! without anybody else being able to read them.
//!
//! The scheme is hashed ElGamal. The dealer holds a one-time secret `r` and publishes `R = r·G`;
//! the receiver holds `e` and has published `E = e·G` with a [`Possession`]. Both know `r·E = e·R`,
//! and the share is encrypted with ChaCha20-Poly1305 under a key derived from that and the share's
//! context. `R` is itself a [`SealingKey`], so that one type rejects every degenerate key.

use core::fmt;

use chacha20poly1305::aead::{AeadInOut, KeyInit};
use chacha20poly1305::{ChaCha20Poly1305, Key, Nonce, Tag};
use curve25519_dalek::ristretto::RistrettoPoint;
use curve25519_dalek::scalar::Scalar;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::dleq::{Dleq, Statement};
use super::group::{Element, scalar, scalar_from_hash};
use crate::block::ValidatorIndex;
use crate::identity::{Keypair, PeerId};
use crate::wire::{Digest, Hash, Hasher, encode};

/// A public key to which shares are encrypted: a canonically encoded Ristretto255 element other
/// than the identity.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "[u8; 32]", into = "[u8; 32]")]
pub struct SealingKey([u8; 32]);

/// The error returned for an invalid sealing key: the identity, or a non-canonical encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not a sealing key")]
pub struct SealingKeyError;

/// The secret half of a [`SealingKey`], zeroized on drop.
#[cfg_attr(feature = "simulation", derive(Clone))]
pub struct SealingSecret {
    secret: Zeroizing<Scalar>,
    public: Element,
}

/// A Schnorr proof of possession of a sealing key's secret, bound to an identity: 64 bytes,
/// untrusted until verified.
///
/// Without it a validator could register somebody else's key, or one that depends on others'.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Possession {
    challenge: [u8; 32],
    response: [u8; 32],
}

/// The error returned when a proof of possession is invalid for the key and identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the proof of possession is invalid")]
pub struct PossessionError;

/// The context of an encrypted share. A share cannot be decrypted in any other context.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) struct ShareContext {
    /// The deal.
    pub(super) deal: Hash,
    /// The dealer: a validator, or `None` for the insecure dealer.
    pub(super) dealer: Option<ValidatorIndex>,
    /// The member that receives the share.
    pub(super) receiver: ValidatorIndex,
}

/// A scalar encrypted to one sealing key: 48 bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedShare {
    ciphertext: [u8; 32],
    tag: [u8; 16],
}

/// A decryption error: wrong key or context, tampered ciphertext, or a non-canonical scalar.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct UnsealError;

impl SealingKey {
    /// The 32 bytes that encode it.
    pub const fn to_bytes(self) -> [u8; 32] {
        self.0
    }

    /// The element that it encodes.
    pub(super) fn element(self) -> Element {
        Element::decode(&self.0).expect("checked when the key was made")
    }
}

impl SealingSecret {
    /// Derives the secret that `keypair`'s holder uses in epoch 0. It is stable across restarts.
    pub fn of(keypair: &Keypair) -> Self {
        let seed = keypair.derive("bitcraps 2026 sealing key epoch 0");
        Self::from_hash(Hash::hasher("bitcraps 2026 sealing secret").update(seed.as_slice()))
    }

    /// Derives a secret for one deal from `entropy`, which must be secret and used only once.
    pub(super) fn one_time(entropy: &[u8; 32]) -> Self {
        Self::from_hash(Hash::hasher("bitcraps 2026 one-time sealing secret").update(entropy))
    }

    fn from_hash(hasher: &Hasher) -> Self {
        let secret = Zeroizing::new(scalar_from_hash(hasher));
        let public = Element::of_secret(&secret);
        Self { secret, public }
    }

    /// The public half.
    pub const fn public(&self) -> SealingKey {
        SealingKey(*self.public.bytes())
    }

    /// Creates a deterministic proof of possession of this secret, bound to `peer`.
    pub fn possession(&self, peer: PeerId) -> Possession {
        self.prove(CARD, &peer.0)
    }

    /// Proves possession of this secret for `purpose`, bound to the hash `bound`.
    pub(super) fn prove(&self, purpose: Purpose, bound: &[u8; 32]) -> Possession {
        Possession::prove(&self.secret, &self.public, purpose, bound)
    }

    /// Reveals the Diffie–Hellman secret shared with the one-time key `dealer`, with a proof of
    /// correctness. It decrypts only what was encrypted between these two keys.
    pub(super) fn reveal(&self, dealer: SealingKey) -> (Element, Dleq) {
        let base = dealer.element();
        let image = base.times(&self.secret);
        let proof = Dleq::prove(reveals(&self.public, &base, &image), &self.secret);
        (image, proof)
    }

    /// Encrypts `share` to `receiver`. This must be the dealer's one-time secret, and it must not
    /// be used for two shares with the same `context`.
    pub(super) fn seal(
        &self,
        receiver: SealingKey,
        context: &ShareContext,
        share: &Scalar,
    ) -> SealedShare {
        let shared = Zeroizing::new(receiver.element().times(&self.secret));
        let mut ciphertext = Zeroizing::new(share.to_bytes());
        let tag = cipher(context, self.public(), receiver, &shared)
            .encrypt_inout_detached(&Nonce::from(NONCE), &[], ciphertext.as_mut_slice().into())
            .expect("32 bytes are not too long for the cipher");
        SealedShare { ciphertext: *ciphertext, tag: tag.into() }
    }

    /// Decrypts a share that the dealer with the one-time key `dealer` encrypted to this key.
    pub(super) fn open(
        &self,
        dealer: SealingKey,
        context: &ShareContext,
        sealed: &SealedShare,
    ) -> Result<Zeroizing<Scalar>, UnsealError> {
        let shared = Zeroizing::new(dealer.element().times(&self.secret));
        sealed.open(&shared, dealer, self.public(), context)
    }
}

impl SealedShare {
    /// Decrypts this with the secret that dealer and receiver share, whichever of them revealed it.
    pub(super) fn open(
        &self,
        shared: &Element,
        dealer: SealingKey,
        receiver: SealingKey,
        context: &ShareContext,
    ) -> Result<Zeroizing<Scalar>, UnsealError> {
        let mut share = Zeroizing::new(self.ciphertext);
        cipher(context, dealer, receiver, shared)
            .decrypt_inout_detached(
                &Nonce::from(NONCE),
                &[],
                share.as_mut_slice().into(),
                &Tag::from(self.tag),
            )
            .map_err(|_| UnsealError)?;
        scalar(&share).map(Zeroizing::new).ok_or(UnsealError)
    }
}

/// The statement that `image` is the Diffie–Hellman secret of `receiver` and `dealer`.
pub(super) const fn reveals<'a>(
    receiver: &'a Element,
    dealer: &'a Element,
    image: &'a Element,
) -> Statement<'a> {
    const PURPOSE: Digest = "bitcraps 2026 revealed share";
    Statement { purpose: PURPOSE, public: receiver, base: dealer, image }
}

/// The domain separators of a proof of possession, for its challenge and its nonce.
#[derive(Clone, Copy)]
pub(super) struct Purpose {
    pub(super) challenge: Digest,
    pub(super) nonce: Digest,
}

const CARD: Purpose = Purpose {
    challenge: "bitcraps 2026 sealing key possession",
    nonce: "bitcraps 2026 sealing key possession nonce",
};

impl Possession {
    /// Verifies that the prover knew the secret of `key` and bound the proof to `peer`.
    pub fn verify(&self, key: SealingKey, peer: PeerId) -> Result<(), PossessionError> {
        let right = self.proves(&key.element(), CARD, &peer.0);
        if right { Ok(()) } else { Err(PossessionError) }
    }

    /// Proves possession of `secret`, whose public key is `public`.
    pub(super) fn prove(
        secret: &Scalar,
        public: &Element,
        purpose: Purpose,
        bound: &[u8; 32],
    ) -> Self {
        let nonce = Zeroizing::new(scalar_from_hash(
            Hash::hasher(purpose.nonce).update(secret.as_bytes()).update(bound),
        ));
        let challenge = purpose.challenge(bound, public, &Element::of_secret(&nonce));
        let response = *nonce + challenge * secret;
        Self { challenge: challenge.to_bytes(), response: response.to_bytes() }
    }

    /// Whether the prover knew the secret of `public`.
    pub(super) fn proves(&self, public: &Element, purpose: Purpose, bound: &[u8; 32]) -> bool {
        let (Some(challenge), Some(response)) = (scalar(&self.challenge), scalar(&self.response))
        else {
            return false;
        };
        let commitment = Element::new(RistrettoPoint::vartime_double_scalar_mul_basepoint(
            &-challenge,
            public.point(),
            &response,
        ));
        purpose.challenge(bound, public, &commitment) == challenge
    }
}

impl Purpose {
    fn challenge(self, bound: &[u8; 32], public: &Element, commitment: &Element) -> Scalar {
        scalar_from_hash(
            Hash::hasher(self.challenge)
                .update(bound)
                .update(public.bytes())
                .update(commitment.bytes()),
        )
    }
}

/// Each cipher key encrypts only one message, so the nonce can be constant.
const NONCE: [u8; 12] = *b"sealed share";

fn cipher(
    context: &ShareContext,
    dealer: SealingKey,
    receiver: SealingKey,
    shared: &Element,
) -> ChaCha20Poly1305 {
    let mut hasher = Hash::hasher("bitcraps 2026 sealed share");
    hasher.update(&dealer.0).update(&receiver.0).update(shared.bytes());
    hasher.update(&encode(context));
    let key = Zeroizing::new(*hasher.finalize().as_bytes());
    ChaCha20Poly1305::new(Key::cast_from_core(&key))
}

impl TryFrom<[u8; 32]> for SealingKey {
    type Error = SealingKeyError;

    fn try_from(bytes: [u8; 32]) -> Result<Self, SealingKeyError> {
        Element::decode(&bytes).map(|_| Self(bytes)).ok_or(SealingKeyError)
    }
}

impl From<SealingKey> for [u8; 32] {
    fn from(key: SealingKey) -> Self {
        key.0
    }
}

impl fmt::Debug for SealingKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&Hash(self.0).short())
    }
}

impl fmt::Debug for SealingSecret {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "SealingSecret({:?})", self.public())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::{DecodeError, decode};

    fn secret(seed: u8) -> SealingSecret {
        SealingSecret::of(&Keypair::from_seed([seed; 32]))
    }

    fn context() -> ShareContext {
        ShareContext { deal: Hash([1; 32]), dealer: None, receiver: ValidatorIndex(2) }
    }

    #[test]
    fn seal_opens_only_with_matching_keys_and_context() {
        let (dealer, receiver) = (SealingSecret::one_time(&[7; 32]), secret(1));
        let share = -Scalar::from(12_345u32);
        let sealed = dealer.seal(receiver.public(), &context(), &share);
        let open = |by: &SealingSecret, from: SealingKey, context: ShareContext| {
            by.open(from, &context, &sealed).map(|scalar| *scalar)
        };
        assert_eq!(open(&receiver, dealer.public(), context()), Ok(share));
        assert_eq!(open(&secret(2), dealer.public(), context()), Err(UnsealError));
        assert_eq!(open(&receiver, secret(2).public(), context()), Err(UnsealError));
        for other in [
            ShareContext { deal: Hash([2; 32]), ..context() },
            ShareContext { dealer: Some(ValidatorIndex(0)), ..context() },
            ShareContext { receiver: ValidatorIndex(3), ..context() },
        ] {
            assert_eq!(open(&receiver, dealer.public(), other), Err(UnsealError));
        }
    }

    #[test]
    fn every_changed_bit_of_a_seal_is_noticed() {
        let (dealer, receiver) = (SealingSecret::one_time(&[7; 32]), secret(1));
        let sealed = dealer.seal(receiver.public(), &context(), &Scalar::ONE);
        let bytes = encode(&sealed);
        assert_eq!(bytes.len(), 48);
        for bit in 0..bytes.len() * 8 {
            let mut wrong = bytes.clone();
            wrong[bit / 8] ^= 1 << (bit % 8);
            let wrong: SealedShare = decode(&wrong, 48).unwrap();
            assert_eq!(receiver.open(dealer.public(), &context(), &wrong), Err(UnsealError));
        }
    }

    #[test]
    fn possession_proof_is_bound_to_peer_and_key() {
        let (peer, other) = (PeerId([1; 32]), PeerId([2; 32]));
        let possession = secret(1).possession(peer);
        assert_eq!(possession.verify(secret(1).public(), peer), Ok(()));
        assert_eq!(possession, secret(1).possession(peer));
        assert_eq!(possession.verify(secret(1).public(), other), Err(PossessionError));
        assert_eq!(possession.verify(secret(2).public(), peer), Err(PossessionError));
    }

    #[test]
    fn every_changed_bit_of_a_possession_is_noticed() {
        let peer = PeerId([1; 32]);
        let bytes = encode(&secret(1).possession(peer));
        assert_eq!(bytes.len(), 64);
        for bit in 0..bytes.len() * 8 {
            let mut wrong = bytes.clone();
            wrong[bit / 8] ^= 1 << (bit % 8);
            let wrong: Possession = decode(&wrong, 64).unwrap();
            assert_eq!(wrong.verify(secret(1).public(), peer), Err(PossessionError));
        }
    }

    #[test]
    fn a_degenerate_sealing_key_does_not_decode() {
        let key = secret(1).public();
        assert_eq!(decode(&encode(&key), 32), Ok(key));
        assert_eq!(decode::<SealingKey>(&[0; 32], 32), Err(DecodeError::Undecodable));
        assert_eq!(decode::<SealingKey>(&[0xff; 32], 32), Err(DecodeError::Undecodable));
        assert_eq!(SealingKey::try_from([0; 32]), Err(SealingKeyError));
    }

    #[test]
    fn secrets_are_not_printed() {
        let text = alloc::format!("{:?}", secret(1));
        assert_eq!(text, alloc::format!("SealingSecret({:?})", secret(1).public()));
    }
}
