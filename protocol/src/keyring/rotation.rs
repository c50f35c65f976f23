//! Key rotation: a new key for a private network, encrypted to each of its members.
//!
//! The one-time secret for the encryption is derived from the new key itself, so a member that
//! decrypts one copy can recompute and verify all the others (the transform of Fujisaki and
//! Okamoto, "Secure Integration of Asymmetric and Symmetric Encryption Schemes", 1999). Validators
//! only endorse a rotation that they have verified in this way, and nodes only accept one with f +
//! 1 endorsements. One of these is honest, so every member has a valid copy, and no single
//! validator can exclude anybody.
//!
//! A copy is encrypted to the member's identity: its Ed25519 key is converted to an X25519 key, as
//! both are points on the same curve.
//!
//! A member that joined after the proposal is sent the rotation with a *supplement*: one more copy,
//! which the endorsements do not cover. The one-time key proves that it holds the endorsed key.

use alloc::vec::Vec;

use chacha20poly1305::aead::{AeadInOut, KeyInit};
use chacha20poly1305::{ChaCha20Poly1305, Key, Nonce, Tag};
use curve25519_dalek::edwards::CompressedEdwardsY;
use curve25519_dalek::montgomery::MontgomeryPoint;
use serde::{Deserialize, Serialize};
use zeroize::{Zeroize, Zeroizing};

use super::key::NetworkKey;
use crate::block::ValidatorIndex;
use crate::collections::{SortedMap, SortedSet};
use crate::identity::{Context, Domain, Keypair, NetworkId, PeerId, Signature};
use crate::wire::limits::VALIDATORS;
use crate::wire::{Hash, List, encode};

/// Maximum number of members in a rotation: twice the maximum number of validators. Such a rotation
/// takes 82 kB.
pub const MEMBERS: usize = 1024;

/// A new key, encrypted to each member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Rotation {
    pub(super) version: u32,
    one_time: [u8; 32],
    /// Sorted by member.
    copies: List<Copy, MEMBERS>,
}

/// The new key for one member: ciphertext and tag.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Copy {
    member: PeerId,
    sealed: [u8; 32],
    tag: [u8; 16],
}

/// The error for a member whose identity is not a valid Ed25519 key, or has small order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("member {0} does not have a valid Ed25519 key")]
pub struct MemberKeyError(pub PeerId);

impl Rotation {
    /// Encrypts `key` to `members`, of which there may be at most [`MEMBERS`].
    pub(super) fn make(
        key: &NetworkKey,
        network: NetworkId,
        members: &SortedSet<PeerId>,
    ) -> Result<Self, MemberKeyError> {
        let Hash(bytes) = key.derive("bitcraps 2026 network key rotation", network);
        let secret = Zeroizing::new(bytes);
        let one_time = MontgomeryPoint::mul_base_clamped(*secret).to_bytes();
        let copies = members.iter().map(|member| {
            let point = CompressedEdwardsY(member.0).decompress().ok_or(MemberKeyError(*member))?;
            let shared = point.to_montgomery().mul_clamped(*secret).to_bytes();
            let shared = Zeroizing::new(shared);
            let cipher = cipher(&shared, key.version(), &one_time, network, member);
            let mut sealed = *key.secret();
            let tag = cipher
                .ok_or(MemberKeyError(*member))?
                .encrypt_inout_detached(&Nonce::default(), &[], sealed.as_mut_slice().into())
                .expect("thirty-two bytes are not too long for the cipher");
            Ok(Copy { member: *member, sealed, tag: tag.into() })
        });
        let copies = copies.collect::<Result<Vec<Copy>, MemberKeyError>>()?;
        let copies = List::new(copies).expect("the caller limits the members");
        Ok(Self { version: key.version(), one_time, copies })
    }

    /// Decrypts the key, if there is a copy for the holder of `keypair`.
    pub(super) fn open(&self, keypair: &Keypair, network: NetworkId) -> Option<NetworkKey> {
        let me = keypair.peer();
        let position = self.copies.binary_search_by_key(&me, |copy| copy.member).ok()?;
        let copy = self.copies.get(position)?;
        let shared = keypair.agree(MontgomeryPoint(self.one_time));
        let cipher = cipher(&shared, self.version, &self.one_time, network, &me)?;
        let mut secret = Zeroizing::new(copy.sealed);
        let tag = Tag::from(copy.tag);
        let buffer = secret.as_mut_slice().into();
        cipher.decrypt_inout_detached(&Nonce::default(), &[], buffer, &tag).ok()?;
        Some(NetworkKey::new(self.version, *secret))
    }

    /// Whether every copy is a valid encryption of `key`.
    pub(super) fn is_of(&self, key: &NetworkKey, network: NetworkId) -> bool {
        let members = self.members().collect();
        self.is_in_order() && Self::make(key, network, &members).as_ref() == Ok(self)
    }

    /// Whether the members are sorted and unique.
    pub(super) fn is_in_order(&self) -> bool {
        self.copies.is_sorted_by(|one, next| one.member < next.member)
    }

    /// The members that receive the key.
    pub(super) fn members(&self) -> impl Iterator<Item = PeerId> {
        self.copies.iter().map(|copy| copy.member)
    }

    pub(super) fn has(&self, member: &PeerId) -> bool {
        self.copies.binary_search_by_key(member, |copy| copy.member).is_ok()
    }
}

/// The cipher for one copy; `None` if the shared secret is all zeros.
fn cipher(
    shared: &[u8; 32],
    version: u32,
    one_time: &[u8; 32],
    network: NetworkId,
    member: &PeerId,
) -> Option<ChaCha20Poly1305> {
    if *shared == [0; 32] {
        return None;
    }
    let mut hasher = Hash::hasher("bitcraps 2026 network key copy");
    hasher.update(&network.0).update(&version.to_le_bytes());
    hasher.update(one_time).update(&member.0).update(shared);
    let Hash(mut key) = Hash::from(&mut hasher);
    let cipher = ChaCha20Poly1305::new(Key::cast_from_core(&key));
    key.zeroize();
    Some(cipher)
}

/// A key rotation with its validators' endorsements, which are untrusted until verified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endorsed {
    pub(super) rotation: Rotation,
    /// Sorted by validator index.
    endorsements: List<(ValidatorIndex, Signature), VALIDATORS>,
}

/// The error for an endorsement that is not signed by a validator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct EndorsementError;

impl Endorsed {
    /// Wraps a rotation without any endorsements.
    pub(super) fn new(rotation: Rotation) -> Self {
        Self { rotation, endorsements: List::new(Vec::new()).expect("an empty list fits") }
    }

    /// The rotation's id, which endorsements sign.
    pub(crate) fn id(&self) -> Hash {
        Hash::of("bitcraps 2026 network key rotation id", &self.rotation)
    }

    /// The same rotation without its endorsements.
    #[cfg(any(test, feature = "fuzzing"))]
    pub(crate) fn unsigned(self) -> Self {
        Self::new(self.rotation)
    }

    /// The validators that have endorsed it.
    pub(super) fn by(&self) -> impl Iterator<Item = ValidatorIndex> {
        self.endorsements.iter().map(|(index, _)| *index)
    }

    /// The members that receive the key.
    pub(crate) fn members(&self) -> impl Iterator<Item = PeerId> {
        self.rotation.members()
    }

    /// Whether `member` receives the key.
    pub(crate) fn is_for(&self, member: &PeerId) -> bool {
        self.rotation.has(member)
    }

    /// Adds a supplement with `key` for `member`. It is appended twice, which no valid list has.
    pub(super) fn with_supplement(
        &self,
        key: &NetworkKey,
        network: NetworkId,
        member: PeerId,
    ) -> Option<Self> {
        let single = Rotation::make(key, network, &[member].into()).ok()?;
        let copies = [&self.rotation.copies[..], &single.copies[..], &single.copies[..]].concat();
        let rotation = Rotation { copies: List::new(copies).ok()?, ..self.rotation };
        // The one-time key is derived from `key`, so it differs if that is not this rotation's key.
        if single.one_time != rotation.one_time {
            return None;
        }
        Some(Self { rotation, endorsements: self.endorsements.clone() })
    }

    pub(crate) fn has_supplement(&self) -> bool {
        matches!(&self.rotation.copies[..], [.., one, other] if one == other)
    }

    /// Removes the supplement, if any. Also returns its key, if that is valid and for `keypair`.
    pub(super) fn split_supplement(
        &self,
        keypair: &Keypair,
        network: NetworkId,
    ) -> Option<(Self, Option<NetworkKey>)> {
        if !self.has_supplement() {
            return None;
        }
        let (listed, [copy, _]) = self.rotation.copies.split_last_chunk::<2>()?;
        let single = Rotation { copies: List::new([*copy].into()).ok()?, ..self.rotation };
        let key = single.open(keypair, network).filter(|key| single.is_of(key, network));
        let rotation = Rotation { copies: List::new(listed.to_vec()).ok()?, ..self.rotation };
        Some((Self { rotation, endorsements: self.endorsements.clone() }, key))
    }

    /// Whether members and endorsers are sorted and unique, so that nobody counts twice.
    pub(super) fn is_in_order(&self) -> bool {
        self.rotation.is_in_order() && self.by().is_sorted_by(|one, next| one < next)
    }

    pub(super) fn count(&self) -> usize {
        self.endorsements.len()
    }

    pub(crate) fn endorse(&mut self, index: ValidatorIndex, keypair: &Keypair, context: &Context) {
        let signature = keypair.sign(Domain::Rotation, context, &encode(&self.id()));
        self.merge([(index, signature)]);
    }

    /// Verifies and merges the endorsements of another copy. Returns whether any were new.
    pub(super) fn learn(
        &mut self,
        other: &Self,
        validators: &[PeerId],
        context: &Context,
    ) -> Result<bool, EndorsementError> {
        let known: SortedMap<ValidatorIndex, Signature> =
            self.endorsements.iter().copied().collect();
        // The copy is relayed as it is, so another signature of a known endorser must be valid too.
        let mut news = other.endorsements.to_vec();
        news.retain(|(index, signature)| known.get(index) != Some(signature));
        let signed = encode(&self.id());
        for (index, signature) in &news {
            let validator = validators.get(usize::from(index.0)).ok_or(EndorsementError)?;
            validator
                .verify(Domain::Rotation, context, &signed, signature)
                .map_err(|_| EndorsementError)?;
        }
        news.retain(|(index, _)| !known.contains_key(index));
        let is_news = !news.is_empty();
        self.merge(news);
        Ok(is_news)
    }

    fn merge(&mut self, news: impl IntoIterator<Item = (ValidatorIndex, Signature)>) {
        let all: SortedMap<_, _> = self.endorsements.iter().copied().chain(news).collect();
        let all = List::new(all.into_iter().collect());
        self.endorsements = all.expect("one for each validator");
    }
}
