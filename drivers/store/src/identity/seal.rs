//! Encrypts the secret key under a passphrase. Argon2id derives an encryption key from the
//! passphrase; XChaCha20-Poly1305 encrypts the secret and authenticates the rest of the file.
//!
//! A short check value, derived together with the key, distinguishes a wrong passphrase from
//! tampering. It helps a brute-force attack no more than the ciphertext does.

use std::fmt;

use argon2::{Algorithm, Argon2, Params, Version};
use bitcraps_protocol::wire::Hash;
use chacha20poly1305::aead::{Aead as _, Payload};
use chacha20poly1305::{KeyInit as _, XChaCha20Poly1305};
use subtle::ConstantTimeEq as _;
use zeroize::Zeroizing;

/// The maximum length of a passphrase.
const PASSPHRASE_BYTES: usize = 1024;
/// The memory limit for Argon2id (1 GiB), so that a malicious file cannot exhaust memory.
const MAX_MEMORY_KIB: u32 = 1024 * 1024;
/// The limits on Argon2id passes and lanes.
const MAX_PASSES: u32 = 16;
const MAX_LANES: u32 = 16;

pub(super) const SALT_BYTES: usize = 16;
pub(super) const NONCE_BYTES: usize = 24;
pub(super) const CHECK_BYTES: usize = 16;
/// The size of an encrypted seed and its tag.
pub(super) const BOX_BYTES: usize = 32 + 16;

/// A passphrase, zeroized on drop.
#[derive(Clone)]
pub struct Passphrase {
    text: Zeroizing<String>,
    /// The undecoded line of its file, if that differs. Earlier releases sealed identities with it,
    /// byte order mark included.
    undecoded: Option<Zeroizing<String>>,
}

/// An invalid passphrase.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadPassphrase {
    /// It is empty.
    #[error("the passphrase must not be empty")]
    Empty,
    /// It is too long.
    #[error("the passphrase must be at most {PASSPHRASE_BYTES} bytes long")]
    TooLong,
}

/// The Argon2id parameters, which set the cost of guessing a passphrase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cost {
    /// Memory in KiB.
    pub memory_kib: u32,
    /// Passes over the memory.
    pub passes: u32,
    /// Parallel lanes.
    pub lanes: u32,
}

/// An encrypted seed and its decryption parameters, except the passphrase.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Sealed {
    pub(super) cost: Cost,
    pub(super) salt: [u8; SALT_BYTES],
    pub(super) check: [u8; CHECK_BYTES],
    pub(super) nonce: [u8; NONCE_BYTES],
    pub(super) sealed: [u8; BOX_BYTES],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DecryptError {
    WrongPassphrase,
    /// The passphrase is correct, but the file was modified.
    Tampered,
}

impl Passphrase {
    /// Creates a passphrase from `text`, which must be 1 to 1024 bytes long.
    pub fn new(text: Zeroizing<String>) -> Result<Self, BadPassphrase> {
        match text.len() {
            0 => Err(BadPassphrase::Empty),
            length if length > PASSPHRASE_BYTES => Err(BadPassphrase::TooLong),
            _ => Ok(Self { text, undecoded: None }),
        }
    }

    /// Also lets the undecoded `line` of the passphrase's file open an identity.
    pub(super) fn or_undecoded(self, line: &str) -> Self {
        let undecoded = (line != *self.text).then(|| Zeroizing::new(line.to_owned()));
        Self { undecoded, ..self }
    }

    #[cfg(test)]
    pub(super) fn is(&self, text: &str) -> bool {
        *self.text == text
    }
}

impl fmt::Debug for Passphrase {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Passphrase")
    }
}

impl Cost {
    /// The second recommendation of RFC 9106, section 4: 64 MiB, 3 passes, 4 lanes.
    pub const RECOMMENDED: Self = Self { memory_kib: 64 * 1024, passes: 3, lanes: 4 };

    /// Returns whether the parameters are valid and within the limits for a file.
    pub(super) fn is_supported(&self) -> bool {
        self.memory_kib <= MAX_MEMORY_KIB
            && self.passes <= MAX_PASSES
            && self.lanes <= MAX_LANES
            && self.params().is_some()
    }

    fn params(&self) -> Option<Params> {
        Params::new(self.memory_kib, self.passes, self.lanes, Some(64)).ok()
    }
}

impl Sealed {
    /// Encrypts `seed` and authenticates the plaintext `public`. Salt and nonce must be random.
    pub(super) fn seal(
        passphrase: &Passphrase,
        cost: Cost,
        (salt, nonce): ([u8; SALT_BYTES], [u8; NONCE_BYTES]),
        seed: &[u8; 32],
        public: &[u8],
    ) -> Self {
        let keys = Keys::derive(&passphrase.text, cost, &salt);
        let aad = associated(cost, &salt, public);
        let sealed = keys.cipher().encrypt(&nonce.into(), Payload { msg: seed, aad: &aad });
        let sealed = sealed.expect("a seed is short enough to be sealed");
        let sealed = sealed.try_into().expect("a sealed seed has its length");
        Self { cost, salt, check: keys.check(), nonce, sealed }
    }

    /// Decrypts the seed; `passphrase` and `public` must be those of [`seal`](Self::seal).
    pub(super) fn open(
        &self,
        passphrase: &Passphrase,
        public: &[u8],
    ) -> Result<Zeroizing<[u8; 32]>, DecryptError> {
        let texts = [&passphrase.text].into_iter().chain(&passphrase.undecoded);
        let mut keys = texts.map(|text| Keys::derive(text, self.cost, &self.salt));
        let keys = keys.find(|keys| keys.check().ct_eq(&self.check).into());
        let keys = keys.ok_or(DecryptError::WrongPassphrase)?;
        let aad = associated(self.cost, &self.salt, public);
        let payload = Payload { msg: &self.sealed, aad: &aad };
        let opened = keys.cipher().decrypt(&self.nonce.into(), payload);
        let opened = Zeroizing::new(opened.map_err(|_| DecryptError::Tampered)?);
        let mut seed = Zeroizing::new([0; 32]);
        seed.copy_from_slice(&opened);
        Ok(seed)
    }
}

/// The output of Argon2id: the encryption key, followed by the source of the check value.
struct Keys(Zeroizing<[u8; 64]>);

impl Keys {
    fn derive(passphrase: &str, cost: Cost, salt: &[u8; SALT_BYTES]) -> Self {
        let params = cost.params().expect("costs are checked when they are read");
        let argon2 = Argon2::new(Algorithm::Argon2id, Version::V0x13, params);
        let mut keys = Zeroizing::new([0; 64]);
        argon2
            .hash_password_into(passphrase.as_bytes(), salt, &mut *keys)
            .expect("passphrase, salt and output have lengths that Argon2 takes");
        Self(keys)
    }

    fn cipher(&self) -> XChaCha20Poly1305 {
        XChaCha20Poly1305::new_from_slice(&self.0[..32]).expect("a key has 32 bytes")
    }

    fn check(&self) -> [u8; CHECK_BYTES] {
        let Hash(hash) = Hash::of_bytes("bitcraps 2026 passphrase check", &self.0[32..]);
        hash[..CHECK_BYTES].try_into().expect("a hash is longer than that")
    }
}

fn associated(cost: Cost, salt: &[u8; SALT_BYTES], public: &[u8]) -> Vec<u8> {
    let mut bytes = b"bitcraps 2026 sealed identity".to_vec();
    for number in [cost.memory_kib, cost.passes, cost.lanes] {
        bytes.extend_from_slice(&number.to_le_bytes());
    }
    bytes.extend_from_slice(salt);
    bytes.extend_from_slice(public);
    bytes
}
