//! Identities and signatures. An identity is an Ed25519 key with a proof of work that makes it
//! costly to create.
//!
//! Every signature covers a [`Domain`] tag, the network, the epoch and the exact bytes that were
//! sent. All code verifies as [`PeerId::verify`] does (Ed25519 `verify_strict`, one signature at a
//! time). Batch verification can give a different result for crafted signatures, which would let
//! honest nodes disagree about a block.

use alloc::string::String;
#[cfg(feature = "simulation")]
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::fmt;
use core::str::FromStr;

use curve25519_dalek::edwards::CompressedEdwardsY;
use curve25519_dalek::montgomery::MontgomeryPoint;
use curve25519_dalek::{EdwardsPoint, Scalar};
use ed25519_dalek::{Signer, SigningKey, Verifier as _, VerifyingKey};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use sha2::{Digest as _, Sha512};
use zeroize::Zeroizing;

use crate::collections::SortedMap;
use crate::multiples::KnownKeys;
use crate::wire::{ArmorError, DecodeError, Hash, armor, compare_keys, encode, read_armored};

/// The public Ed25519 key of a node, account or player. As text and in JSON, it has 64 hexadecimal
/// digits.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(with = "String", inline))]
pub struct PeerId(pub [u8; 32]);

impl Serialize for PeerId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.collect_str(self)
        } else {
            serializer.serialize_newtype_struct("PeerId", &self.0)
        }
    }
}

impl<'de> Deserialize<'de> for PeerId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            let invalid = |_| serde::de::Error::custom("a key has 64 hexadecimal digits");
            String::deserialize(deserializer)?.parse().map_err(invalid)
        } else {
            Deserialize::deserialize(deserializer).map(Self)
        }
    }
}

impl FromStr for PeerId {
    type Err = DecodeError;

    fn from_str(text: &str) -> Result<Self, DecodeError> {
        text.parse().map(|Hash(bytes)| Self(bytes))
    }
}

impl Ord for PeerId {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        compare_keys(&self.0, &other.0)
    }
}

impl PartialOrd for PeerId {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// A network's id: the hash of its genesis.
pub type NetworkId = Hash;

/// A period with a fixed validator set, numbered from 0.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Epoch(pub u64);

/// The network and epoch that a signature is bound to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Context {
    /// The only network on which it is valid.
    pub network: NetworkId,
    /// The only epoch in which it is valid. Transactions, which outlive epochs, use epoch 0.
    pub epoch: Epoch,
}

/// A domain separation tag. A signature made in one domain is invalid in all others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Domain {
    /// A consensus vote.
    Vote,
    /// A transaction.
    Transaction,
    /// A session's static Noise key.
    Session,
    /// A validator card.
    Card,
    /// A validator's response to a validator that is recovering from a lost journal.
    Recovery,
    /// A deal or an attestation of the dice key generation.
    KeyGeneration,
    /// A line of a node's audit log.
    Audit,
    /// A direct message, relayed by other nodes.
    #[doc(alias = "DirectMessage")]
    Letter,
    /// A chat message at a table.
    Chat,
    /// A validator's approval of a new network key.
    Rotation,
    /// A player's claim of a group invitation, signed by the invitation's key.
    Invitation,
    /// A host's record of a night.
    NightRecord,
}

impl Domain {
    /// Whether simulations may replace signatures with keyed hashes: in high-volume domains only.
    #[cfg(feature = "simulation")]
    pub(crate) const fn has_stand_in(self) -> bool {
        matches!(self, Self::Vote | Self::Transaction)
    }

    const fn tag(self) -> &'static [u8] {
        match self {
            Self::Vote => b"bitcraps/1/vote",
            Self::Transaction => b"bitcraps/1/transaction",
            Self::Session => b"bitcraps/1/session",
            Self::Card => b"bitcraps/1/card",
            Self::Recovery => b"bitcraps/1/recovery",
            Self::KeyGeneration => b"bitcraps/1/key-generation",
            Self::Audit => b"bitcraps/1/audit",
            Self::Letter => b"bitcraps/1/letter",
            Self::Chat => b"bitcraps/1/chat",
            Self::Rotation => b"bitcraps/1/rotation",
            Self::Invitation => b"bitcraps/1/invitation",
            Self::NightRecord => b"bitcraps/1/night-record",
        }
    }

    /// The bytes that a signature over `bytes` covers.
    #[cfg(any(test, feature = "simulation"))]
    pub(crate) fn covers(self, context: &Context, bytes: &[u8]) -> Vec<u8> {
        signed_bytes(self, context, bytes)
    }
}

/// An Ed25519 signature.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Signature(pub [u8; 64]);

/// The signature does not verify.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the signature is invalid")]
pub struct SignatureError;

impl PeerId {
    /// Verifies that this key signed `bytes` in `domain` and `context`.
    pub fn verify(
        &self,
        domain: Domain,
        context: &Context,
        bytes: &[u8],
        signature: &Signature,
    ) -> Result<(), SignatureError> {
        verify_strict(&self.decompress()?, &signed_bytes(domain, context, bytes), signature)
    }

    /// The challenge of a signature by this key (RFC 8032, 5.1.7).
    fn challenge(&self, commitment: &[u8; 32], signed: &[u8]) -> Scalar {
        let hash = Sha512::new().chain_update(commitment).chain_update(self.0).chain_update(signed);
        Scalar::from_bytes_mod_order_wide(&hash.finalize().into())
    }

    /// Fails for a key of small order.
    fn decompress(&self) -> Result<VerifyingKey, SignatureError> {
        let key = VerifyingKey::from_bytes(&self.0).map_err(|_| SignatureError)?;
        if key.is_weak() { Err(SignatureError) } else { Ok(key) }
    }

    /// The first eight hexadecimal digits, for display.
    pub fn short(&self) -> String {
        Hash(self.0).short()
    }
}

/// The encodings of the eight points of small order, without the sign of x, as big-endian halves.
const SMALL_ORDER_Y: [[u128; 2]; 5] = [
    [0x00000000000000000000000000000000, 0x00000000000000000000000000000000],
    [0x01000000000000000000000000000000, 0x00000000000000000000000000000000],
    [0xecffffffffffffffffffffffffffffff, 0xffffffffffffffffffffffffffffff7f],
    [0x26e8958fc2b227b045c3f489f2ef98f0, 0xd5dfac05d3c63339b13802886d53fc05],
    [0xc7176a703d4dd84fba3c0b760d10670f, 0x2a2053fa2c39ccc64ec7fd7792ac037a],
];

/// Whether a canonical encoding is that of a point of small order.
fn has_small_order(mut point: [u8; 32]) -> bool {
    point[31] &= 0x7f;
    SMALL_ORDER_Y.iter().any(|y| *y.map(u128::to_be_bytes).as_flattened() == point)
}

/// Returns the verdict of [`VerifyingKey::verify_strict`] for a key from [`PeerId::decompress`].
///
/// That function decompresses R to test its order, which is a twelfth of its work. The plain check
/// accepts only a canonical R, so looking at the encoding is equivalent.
fn verify_strict(
    key: &VerifyingKey,
    signed: &[u8],
    signature: &Signature,
) -> Result<(), SignatureError> {
    let signature = ed25519_dalek::Signature::from_bytes(&signature.0);
    if has_small_order(*signature.r_bytes()) {
        return Err(SignatureError);
    }
    key.verify(signed, &signature).map_err(|_| SignatureError)
}

/// Checks of votes by keys that may have tables, with the verdicts of [`PeerId::verify`].
///
/// A table halves the time of a check. A sixth of the rest is the field inversion that encodes the
/// result, which these checks share. Unlike in batch verification, each equation must hold.
pub(crate) struct VoteChecks<'a> {
    keys: &'a KnownKeys<EdwardsPoint>,
    context: &'a Context,
    /// For each unfinished check, the commitment that its signature needs and the one that it has.
    needed: Vec<EdwardsPoint>,
    claimed: Vec<CompressedEdwardsY>,
}

impl<'a> VoteChecks<'a> {
    pub(crate) const fn new(keys: &'a KnownKeys<EdwardsPoint>, context: &'a Context) -> Self {
        Self { keys, context, needed: Vec::new(), claimed: Vec::new() }
    }

    /// Starts to check that `peer`, which has this `index` among the keys, signed `bytes`. Success
    /// means nothing until [`finish`](Self::finish) succeeds too.
    pub(crate) fn start(
        &mut self,
        peer: &PeerId,
        index: usize,
        bytes: &[u8],
        signature: &Signature,
    ) -> Result<(), SignatureError> {
        let Some(key) = self.keys.get(index, || Some(peer.decompress().ok()?.to_edwards())) else {
            return peer.verify(Domain::Vote, self.context, bytes, signature);
        };
        let signature = ed25519_dalek::Signature::from_bytes(&signature.0);
        let commitment = *signature.r_bytes();
        if has_small_order(commitment) {
            return Err(SignatureError);
        }
        let response = Scalar::from_canonical_bytes(*signature.s_bytes());
        let response = response.into_option().ok_or(SignatureError)?;
        let signed = signed_bytes(Domain::Vote, self.context, bytes);
        self.needed.push(key.commitment(&response, &peer.challenge(&commitment, &signed)));
        self.claimed.push(CompressedEdwardsY(commitment));
        Ok(())
    }

    /// Succeeds if all signatures are valid whose check was started successfully.
    pub(crate) fn finish(self) -> Result<(), SignatureError> {
        let is_valid = match &self.needed[..] {
            [] => true,
            [needed] => needed.compress().0 == self.claimed[0].0,
            needed => EdwardsPoint::compress_batch_alloc(needed) == self.claimed,
        };
        if is_valid { Ok(()) } else { Err(SignatureError) }
    }
}

/// A cache of decompressed public keys, which saves about a tenth of a signature check. It holds at
/// most 16,384 keys (about 5 MB), and never changes a verdict.
#[derive(Debug, Default)]
pub struct KeyCache(SortedMap<PeerId, VerifyingKey>);

impl KeyCache {
    const KEYS: usize = if cfg!(test) { 4 } else { 16_384 };

    /// Like [`PeerId::verify`].
    pub(crate) fn verify(
        &mut self,
        peer: &PeerId,
        domain: Domain,
        context: &Context,
        bytes: &[u8],
        signature: &Signature,
    ) -> Result<(), SignatureError> {
        let signed = signed_bytes(domain, context, bytes);
        if let Some(key) = self.0.get(peer) {
            return verify_strict(key, &signed, signature);
        }
        let key = peer.decompress()?;
        verify_strict(&key, &signed, signature)?;
        if self.0.len() >= Self::KEYS {
            // Keys are uniformly distributed, so evicting the next one is random eviction.
            if let Some((&victim, _)) = self.0.range(peer..).chain(&self.0).next() {
                self.0.remove(&victim);
            }
        }
        self.0.insert(*peer, key);
        Ok(())
    }
}

/// The secret key of an identity.
#[derive(Clone)]
pub struct Keypair {
    secret: SigningKey,
    peer: PeerId,
    #[cfg(feature = "simulation")]
    simulated: Simulated,
}

/// A simulation's override of how a keypair signs.
#[cfg(feature = "simulation")]
#[derive(Clone, Default)]
pub(crate) enum Simulated {
    /// No override.
    #[default]
    Not,
    /// Votes and transactions get a keyed hash of this secret instead of a signature.
    StandIn([u8; 32]),
    /// Every signature is reported to this callback, so that verification can be skipped.
    Witnessed(Arc<Witness>),
}

/// A callback that receives every signature with its signer and message.
#[cfg(feature = "simulation")]
pub(crate) type Witness = dyn Fn(&PeerId, Domain, &Context, &[u8], &Signature) + Send + Sync;

impl Keypair {
    /// Creates a keypair from an Ed25519 seed.
    pub fn from_seed(seed: [u8; 32]) -> Self {
        let secret = SigningKey::from_bytes(&seed);
        let peer = PeerId(secret.verifying_key().to_bytes());
        Self {
            secret,
            peer,
            #[cfg(feature = "simulation")]
            simulated: Simulated::Not,
        }
    }

    /// Returns the same identity with a simulation's signing override.
    #[cfg(feature = "simulation")]
    pub(crate) fn simulated(&self, simulated: Simulated) -> Self {
        Self { simulated, ..self.clone() }
    }

    /// The public key.
    pub const fn peer(&self) -> PeerId {
        self.peer
    }

    /// The Ed25519 seed, for the keystore.
    pub fn seed(&self) -> Zeroizing<[u8; 32]> {
        Zeroizing::new(self.secret.to_bytes())
    }

    /// Signs `bytes` in `domain` and `context`.
    pub fn sign(&self, domain: Domain, context: &Context, bytes: &[u8]) -> Signature {
        #[cfg(feature = "simulation")]
        if let Simulated::StandIn(secret) = &self.simulated
            && domain.has_stand_in()
        {
            return stand_in(secret, &self.peer, &signed_bytes(domain, context, bytes));
        }
        let signature =
            Signature(self.secret.sign(&signed_bytes(domain, context, bytes)).to_bytes());
        #[cfg(feature = "simulation")]
        if let Simulated::Witnessed(witness) = &self.simulated {
            witness(&self.peer, domain, context, bytes, &signature);
        }
        signature
    }

    /// Like [`sign`](Self::sign), with a chosen nonce. This reveals the secret key.
    #[cfg(any(test, feature = "simulation"))]
    pub(crate) fn sign_with_nonce(
        &self,
        domain: Domain,
        context: &Context,
        bytes: &[u8],
        nonce: u64,
    ) -> Signature {
        let nonce = Scalar::from(nonce) + Scalar::ONE;
        let point = EdwardsPoint::mul_base(&nonce).compress().0;
        let challenge = self.peer.challenge(&point, &signed_bytes(domain, context, bytes));
        let proof = nonce + challenge * self.secret.to_scalar();
        Signature(ed25519_dalek::Signature::from_components(point, proof.to_bytes()).to_bytes())
    }

    /// The X25519 shared secret of this key and `other`; zeros if `other` is a low-order point.
    pub(crate) fn agree(&self, other: MontgomeryPoint) -> Zeroizing<[u8; 32]> {
        let scalar = Zeroizing::new(self.secret.to_scalar_bytes());
        Zeroizing::new(other.mul_clamped(*scalar).to_bytes())
    }

    /// Derives a secret for the purpose named by `label`. It is stable across restarts.
    pub fn derive(&self, label: &'static str) -> Zeroizing<[u8; 32]> {
        let mut hasher = Hash::hasher(label);
        hasher.update(self.secret.as_bytes());
        Zeroizing::new(Hash::from(&mut hasher).0)
    }
}

impl fmt::Debug for Keypair {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Keypair({})", self.peer.short())
    }
}

fn signed_bytes(domain: Domain, context: &Context, bytes: &[u8]) -> Vec<u8> {
    let tag = domain.tag();
    let mut signed = Vec::with_capacity(tag.len() + 41 + bytes.len());
    signed.extend_from_slice(tag);
    signed.push(0);
    signed.extend_from_slice(&context.network.0);
    signed.extend_from_slice(&context.epoch.0.to_le_bytes());
    signed.extend_from_slice(bytes);
    signed
}

#[cfg(feature = "simulation")]
/// The keyed hash that replaces the signature of `peer` over `signed`.
pub(crate) fn stand_in(secret: &[u8; 32], peer: &PeerId, signed: &[u8]) -> Signature {
    let mut hasher = Hash::hasher("bitcraps 2026 simulated signature");
    hasher.update(secret).update(&peer.0).update(signed);
    let mut signature = [0; 64];
    hasher.finalize_xof().fill(&mut signature);
    Signature(signature)
}

/// A nonce that makes an identity costly to create: the BLAKE3 hash of the key and the nonce must
/// begin with as many zero bits as the network requires.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct ProofOfWork(pub u64);

impl ProofOfWork {
    /// The default number of leading zero bits: about 65,000 hashes.
    pub const DEFAULT_BITS: u8 = 16;

    /// Finds the lowest nonce with at least `bits` zero bits, in about 2^`bits` hashes.
    pub fn mine(peer: PeerId, bits: u8) -> Self {
        (0..=u64::MAX)
            .map(Self)
            .find(|proof| proof.bits(peer) >= u32::from(bits))
            .expect("2^64 nonces suffice for any valid difficulty")
    }

    /// The number of leading zero bits that this nonce gives for `peer`.
    pub fn bits(self, peer: PeerId) -> u32 {
        let mut hasher = Hash::hasher("bitcraps 2026 identity proof of work");
        hasher.update(&peer.0).update(&self.0.to_le_bytes());
        let Hash(bytes) = Hash::from(&mut hasher);
        u128::from_be_bytes(bytes[..16].try_into().expect("sixteen bytes")).leading_zeros()
    }
}

/// An identity with its proof of work, as required to receive chips or to connect. Displays as a
/// single string without spaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Address {
    /// The public key.
    pub peer: PeerId,
    /// The proof of work.
    pub proof: ProofOfWork,
}

impl Address {
    const PREFIX: &'static str = "craps1";

    /// Returns the address of `peer`, with a proof of work of `bits` from [`ProofOfWork::mine`].
    pub fn mine(peer: PeerId, bits: u8) -> Self {
        Self { peer, proof: ProofOfWork::mine(peer, bits) }
    }

    /// Whether the proof has at least `bits` leading zero bits.
    pub fn is_worth(&self, bits: u8) -> bool {
        self.proof.bits(self.peer) >= u32::from(bits)
    }
}

impl fmt::Display for Address {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&armor(Self::PREFIX, &encode(self)))
    }
}

impl FromStr for Address {
    type Err = ArmorError;

    fn from_str(text: &str) -> Result<Self, ArmorError> {
        read_armored(Self::PREFIX, text, 64)
    }
}

impl fmt::Display for PeerId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        Hash(self.0).fmt(formatter)
    }
}

impl fmt::Debug for PeerId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.short())
    }
}

impl fmt::Debug for Signature {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Signature")
    }
}

impl Serialize for Signature {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        // Serde implements its traits only for arrays of up to 32 elements.
        let (first, second) = self.0.split_at(32);
        (half(first), half(second)).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Signature {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (first, second) = <([u8; 32], [u8; 32])>::deserialize(deserializer)?;
        let mut bytes = [0; 64];
        bytes[..32].copy_from_slice(&first);
        bytes[32..].copy_from_slice(&second);
        Ok(Self(bytes))
    }
}

fn half(bytes: &[u8]) -> [u8; 32] {
    bytes.try_into().expect("half a signature is 32 bytes")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn context(network: u8, epoch: u64) -> Context {
        Context { network: Hash([network; 32]), epoch: Epoch(epoch) }
    }

    #[test]
    fn a_signature_is_valid_in_its_own_domain_network_and_epoch_only() {
        let key = Keypair::from_seed([1; 32]);
        let signature = key.sign(Domain::Vote, &context(1, 1), b"bytes");
        let check =
            |domain, context, bytes: &[u8]| key.peer().verify(domain, &context, bytes, &signature);
        assert_eq!(check(Domain::Vote, context(1, 1), b"bytes"), Ok(()));
        assert_eq!(check(Domain::Card, context(1, 1), b"bytes"), Err(SignatureError));
        assert_eq!(check(Domain::Vote, context(2, 1), b"bytes"), Err(SignatureError));
        assert_eq!(check(Domain::Vote, context(1, 2), b"bytes"), Err(SignatureError));
        assert_eq!(check(Domain::Vote, context(1, 1), b"byte"), Err(SignatureError));
    }

    /// Keys and nonces with every small-order component, alone and added to a point of prime order.
    #[test]
    fn crafted_signatures_get_the_verdict_of_verify_strict() {
        use curve25519_dalek::constants::EIGHT_TORSION;

        let points = |scalar: Scalar| {
            EIGHT_TORSION.map(|it| (scalar, (EdwardsPoint::mul_base(&scalar) + it).compress().0))
        };
        let all = |scalar: u8| [Scalar::ZERO, scalar.into()].into_iter().flat_map(points);
        let (mut accepted, mut only_plain) = (0, SortedMap::new());
        for ((secret, key), (nonce, r)) in all(5).flat_map(|key| all(7).map(move |r| (key, r))) {
            let tables = KnownKeys::new(1);
            (0..crate::multiples::PLAIN_USES)
                .for_each(|_| assert!(tables.get(0, || None).is_none()));
            for message in 0..6 {
                let signed = signed_bytes(Domain::Vote, &context(1, 1), &[message]);
                let hash = Sha512::digest([&r[..], &key, &signed].concat());
                let s = nonce + Scalar::from_bytes_mod_order_wide(&hash.into()) * secret;
                let theirs = ed25519_dalek::Signature::from_components(r, s.to_bytes());
                let reference = VerifyingKey::from_bytes(&key).unwrap();
                let is_valid = reference.verify_strict(&signed, &theirs).is_ok();
                let signature = Signature(theirs.to_bytes());
                let ours = PeerId(key).verify(Domain::Vote, &context(1, 1), &[message], &signature);
                assert_eq!(ours.is_ok(), is_valid, "key {key:?}, R {r:?}");
                let context = context(1, 1);
                let mut checks = VoteChecks::new(&tables, &context);
                let known = checks.start(&PeerId(key), 0, &[message], &signature);
                assert_eq!(known.and(checks.finish()), ours, "key {key:?}, R {r:?}");
                accepted += usize::from(is_valid);
                if !is_valid && !reference.is_weak() && reference.verify(&signed, &theirs).is_ok() {
                    only_plain.insert(r, key);
                }
            }
        }
        assert!(accepted > 0);
        assert_eq!(only_plain.len(), 8, "each R of small order is tried in a valid equation");
    }

    #[test]
    fn an_address_carries_its_proof_of_work() {
        let peer = Keypair::from_seed([2; 32]).peer();
        let address = Address { peer, proof: ProofOfWork::mine(peer, 8) };
        assert!(address.is_worth(8));
        assert_eq!(alloc::format!("{address}").parse(), Ok(address));
        assert!(!Address { peer, proof: ProofOfWork(u64::MAX) }.is_worth(24));
    }

    #[test]
    fn derived_secrets_differ_by_label() {
        let key = Keypair::from_seed([3; 32]);
        assert_ne!(*key.derive("bitcraps test a"), *key.derive("bitcraps test b"));
    }

    #[test]
    fn the_key_cache_is_bounded_and_changes_no_verdict() {
        let context = Context { network: Hash([7; 32]), epoch: Epoch(0) };
        let mut cache = KeyCache::default();
        for seed in 0..12 {
            let keypair = Keypair::from_seed([seed; 32]);
            let signature = keypair.sign(Domain::Vote, &context, b"yes");
            let verdicts = [&b"no"[..], b"yes", b"no", b"yes"].map(|bytes| {
                cache.verify(&keypair.peer(), Domain::Vote, &context, bytes, &signature).is_ok()
            });
            assert_eq!(verdicts, [false, true, false, true]);
            assert!(cache.0.contains_key(&keypair.peer()));
        }
        assert_eq!(cache.0.len(), KeyCache::KEYS);
    }
}
