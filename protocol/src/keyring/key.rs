//! The symmetric key of a private network, and the envelopes encrypted under it.

use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

use bytes::Bytes;
use chacha20poly1305::aead::{Aead, KeyInit, Payload};
use chacha20poly1305::{ChaCha20Poly1305, Key, Nonce};
use serde::{Deserialize, Serialize};
use zeroize::Zeroize;

use crate::block::Height;
use crate::identity::{Keypair, NetworkId, PeerId};
use crate::rng::Rng;
use crate::wire::{ArmorError, Hash, armor, encode, read_armored};

/// The size overhead of an envelope in bytes: key id, nonce, authentication tag and length prefix.
pub(crate) const SEAL_BYTES: usize = 8 + 12 + 16 + 3;

const PREFIX: &str = "netkey1";
const ENCODED_BYTES: usize = 64;

/// Random bytes of a rotated key: 192 bits. A tag and a 40-bit height follow, so that the height
/// travels in rotations, tickets and key files without changing their formats.
const RANDOM_BYTES: usize = 24;
const HEIGHT_TAG: [u8; 3] = *b"ML1";
/// A further proposal at one height has this tag and its number in place of the last random bytes.
const REVISION_TAG: [u8; 3] = *b"REV";
const REVISION_AT: usize = RANDOM_BYTES - REVISION_TAG.len() - 1;

/// The symmetric key of a private network. Anybody who has it can read and send members' messages,
/// so it must be kept secret. It is displayed as a single token.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkKey {
    version: u32,
    secret: [u8; 32],
}

/// Identifies a key on the wire without revealing anything about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct KeyId([u8; 8]);

impl KeyId {
    /// Marks an envelope under the pairwise key of its sender and recipient.
    pub(crate) const PAIRWISE: Self = Self([0; 8]);
}

/// A message encrypted under a network key, untrusted until it is decrypted.
///
/// The nonce is a keyed hash of the message and its context, so the same message gives the same
/// bytes whoever encrypts it: relays can deduplicate it, and members need not store what they sent.
/// This reveals to a relay that two messages are equal, which gossip reveals anyway.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Envelope {
    /// The key under which it is encrypted.
    pub(crate) key: KeyId,
    nonce: [u8; 12],
    text: Bytes,
}

impl NetworkKey {
    /// Generates the first key of a network. `rng` must be secret.
    pub fn first(rng: &mut Rng) -> Self {
        Self { version: 0, secret: rng.bytes32() }
    }

    /// Generates a successor whose member list is based on the state at `height`.
    pub(super) fn next(&self, rng: &mut Rng, height: Height) -> Self {
        let mut next = Self { version: self.version.saturating_add(1), secret: rng.bytes32() };
        let suffix = &mut next.secret[RANDOM_BYTES..];
        suffix.copy_from_slice(&height.0.to_be_bytes());
        suffix[..HEIGHT_TAG.len()].copy_from_slice(&HEIGHT_TAG);
        next
    }

    /// The height on which its member list is based; `None` for a first key and for keys of earlier
    /// releases.
    pub(crate) fn listed_at(&self) -> Option<Height> {
        let bytes = self.secret[RANDOM_BYTES..].strip_prefix(&HEIGHT_TAG)?;
        let height = bytes.iter().fold(0, |height, byte| (height << 8) | u64::from(*byte));
        // A first key is wholly random, and may have the tag by chance.
        (self.version > 0).then_some(Height(height))
    }

    /// Orders the proposals of one version: the height of the list, and the revision at that
    /// height.
    pub(super) fn date(&self) -> (Option<Height>, u8) {
        let revision = self.secret[REVISION_AT..].strip_prefix(&REVISION_TAG);
        (self.listed_at(), revision.map_or(0, |rest| rest[0]))
    }

    /// Dates a new key after `rival`, if both have the same height.
    pub(super) fn supersede(&mut self, rival: &Self) {
        if self.listed_at() == rival.listed_at() && self.date() <= rival.date() {
            self.secret[REVISION_AT..RANDOM_BYTES - 1].copy_from_slice(&REVISION_TAG);
            let (_, revision) = rival.date();
            self.secret[RANDOM_BYTES - 1] = revision.saturating_add(1);
        }
    }

    pub(super) const fn new(version: u32, secret: [u8; 32]) -> Self {
        Self { version, secret }
    }

    /// The key's version: the number of keys before it.
    pub const fn version(&self) -> u32 {
        self.version
    }

    pub(super) const fn secret(&self) -> &[u8; 32] {
        &self.secret
    }

    /// The key's id in `network`.
    pub fn id(&self, network: NetworkId) -> KeyId {
        let Hash(bytes) = self.derive("bitcraps 2026 network key id", network);
        KeyId(*bytes.first_chunk().expect("eight bytes of thirty-two"))
    }

    /// Returns a value with which a member's page shows its server that it has this key. Unlike the
    /// [id](Self::id), it is never sent to a peer. The key cannot be derived from it.
    pub fn access_token(&self) -> PeerId {
        Keypair::from_seed(self.secret).peer()
    }

    /// Derives a secret for the purpose `label`.
    pub(super) fn derive(&self, label: &'static str, network: NetworkId) -> Hash {
        let mut hasher = Hash::hasher(label);
        hasher.update(&network.0).update(&self.version.to_le_bytes()).update(&self.secret);
        Hash::from(&mut hasher)
    }
}

impl Drop for NetworkKey {
    fn drop(&mut self) {
        self.secret.zeroize();
    }
}

impl fmt::Debug for NetworkKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "NetworkKey(version {})", self.version)
    }
}

impl fmt::Display for NetworkKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&armor(PREFIX, &encode(self)))
    }
}

impl FromStr for NetworkKey {
    type Err = ArmorError;

    fn from_str(text: &str) -> Result<Self, ArmorError> {
        read_armored(PREFIX, text, ENCODED_BYTES)
    }
}

/// A key's cipher state for one network.
#[derive(Clone)]
pub(super) struct Sealer {
    pub(super) id: KeyId,
    cipher: ChaCha20Poly1305,
    nonces: [u8; 32],
}

impl Sealer {
    pub(super) fn new(key: &NetworkKey, network: NetworkId) -> Self {
        let Hash(mut cipher) = key.derive("bitcraps 2026 network key cipher", network);
        let Hash(nonces) = key.derive("bitcraps 2026 network key nonces", network);
        let sealer = Self {
            id: key.id(network),
            cipher: ChaCha20Poly1305::new(Key::cast_from_core(&cipher)),
            nonces,
        };
        cipher.zeroize();
        sealer
    }

    /// Encrypts a message, binding it to the context `place`.
    pub(super) fn seal(&self, place: &[u8], message: &[u8]) -> Envelope {
        let nonce = self.nonce(place, message);
        let payload = Payload { msg: message, aad: place };
        let text = self.cipher.encrypt(&Nonce::from(nonce), payload);
        let text = text.expect("no message is too long for the cipher").into();
        Envelope { key: self.id, nonce, text }
    }

    /// Decrypts an envelope; `None` unless a key holder encrypted it for `place` with the canonical
    /// nonce.
    pub(super) fn open(&self, place: &[u8], envelope: &Envelope) -> Option<Vec<u8>> {
        let payload = Payload { msg: &envelope.text, aad: place };
        let message = self.cipher.decrypt(&Nonce::from(envelope.nonce), payload).ok()?;
        (self.nonce(place, &message) == envelope.nonce).then_some(message)
    }

    fn nonce(&self, place: &[u8], message: &[u8]) -> [u8; 12] {
        let mut hasher = blake3::Hasher::new_keyed(&self.nonces);
        hasher.update(&(place.len() as u64).to_le_bytes()).update(place).update(message);
        *hasher.finalize().as_bytes().first_chunk().expect("twelve bytes of thirty-two")
    }
}

impl fmt::Debug for Sealer {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Sealer({:?})", self.id)
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;
    use alloc::string::ToString;

    use super::*;
    use crate::wire::decode;

    const NETWORK: NetworkId = Hash([1; 32]);

    fn sealer(seed: u8) -> Sealer {
        Sealer::new(&NetworkKey::first(&mut Rng::new([seed; 32])), NETWORK)
    }

    #[test]
    fn envelope_opens_only_with_matching_key_network_and_context() {
        let (member, stranger) = (sealer(1), sealer(2));
        let sealed = member.seal(b"here", b"message");
        assert_eq!(member.open(b"here", &sealed).unwrap(), b"message");
        assert_eq!(member.open(b"there", &sealed), None);
        assert_eq!(stranger.open(b"here", &sealed), None);
        let key = NetworkKey::first(&mut Rng::new([1; 32]));
        let elsewhere = Sealer::new(&key, Hash([2; 32]));
        assert_eq!(elsewhere.open(b"here", &sealed), None, "the same key in another network");
    }

    #[test]
    fn the_same_message_is_the_same_bytes_and_no_changed_bit_opens() {
        let sealed = sealer(1).seal(b"here", b"message");
        assert_eq!(sealer(1).seal(b"here", b"message"), sealed);
        let bytes = encode(&sealed);
        assert!(bytes.len() <= b"message".len() + SEAL_BYTES);
        for bit in 0..bytes.len() * 8 {
            let mut wrong = bytes.clone();
            wrong[bit / 8] ^= 1 << (bit % 8);
            if let Ok(envelope) = decode::<Envelope>(&wrong, 64)
                && envelope.key == sealed.key
            {
                assert_eq!(sealer(1).open(b"here", &envelope), None, "bit {bit}");
            }
        }
    }

    #[test]
    fn envelope_with_a_non_derived_nonce_is_refused() {
        let honest = sealer(1);
        let nonce = [7; 12];
        let payload = Payload { msg: b"message".as_slice(), aad: b"here" };
        let text = honest.cipher.encrypt(&Nonce::from(nonce), payload).unwrap().into();
        let envelope = Envelope { key: honest.id, nonce, text };
        assert_eq!(honest.open(b"here", &envelope), None);
    }

    #[test]
    fn a_key_reads_back_what_it_displays_and_debug_shows_nothing_of_it() {
        let key = NetworkKey::first(&mut Rng::new([1; 32]));
        assert_eq!(key.to_string().parse(), Ok(key.clone()));
        assert_eq!(format!("{key:?}"), "NetworkKey(version 0)");
        assert!("netkey1aaaa".parse::<NetworkKey>().is_err());
    }

    #[test]
    fn a_rotated_key_ends_with_the_height_of_its_member_list() {
        let rng = &mut Rng::new([1; 32]);
        let key = NetworkKey::first(rng).next(rng, Height(0x0102));
        assert_eq!(&key.secret[24..], b"ML1\0\0\0\x01\x02");
        assert_eq!(key.listed_at(), Some(Height(0x0102)));
        assert_eq!(NetworkKey::new(1, rng.bytes32()).listed_at(), None);
    }
}
