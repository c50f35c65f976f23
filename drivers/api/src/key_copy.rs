//! The encrypted messages by which a web page leaves a copy of its key with a node, and gets it
//! back (`drivers/docs/play/browser.md`).
//!
//! A message is a one-time X25519 public key, followed by the ChaCha20-Poly1305 encryption of its
//! contents. It needs no signature: a [`Deposit`] contains the secret key that would sign it.

use alloc::vec::Vec;

use bitcraps_protocol::wire::Hash;
use chacha20poly1305::aead::{Aead as _, KeyInit as _};
use chacha20poly1305::{ChaCha20Poly1305, Key, Nonce};
use curve25519_dalek::MontgomeryPoint;
use zeroize::Zeroizing;

const DEPOSIT: &str = "bitcraps 2026 key copy deposit";
const RETURN: &str = "bitcraps 2026 key copy return";

/// The X25519 secret key of a message's recipient.
pub struct Recipient(Zeroizing<[u8; 32]>);

/// A player's request to store or remove the copy of its key.
pub struct Deposit {
    /// Whether to store the copy, or else to remove it.
    pub is_wanted: bool,
    /// The node's current challenge, which prevents replays.
    pub challenge: [u8; 16],
    /// The seed of the player's key.
    pub seed: Zeroizing<[u8; 32]>,
}

impl Recipient {
    /// Creates a recipient from 32 secret random bytes.
    pub fn new(secret: [u8; 32]) -> Self {
        Self(Zeroizing::new(secret))
    }

    /// Returns the public key to which messages are encrypted.
    pub fn public(&self) -> [u8; 32] {
        MontgomeryPoint::mul_base_clamped(*self.0).to_bytes()
    }

    /// Decrypts a message from [`Deposit::seal`].
    pub fn open_deposit(&self, message: &[u8]) -> Option<Deposit> {
        let plain = self.open(DEPOSIT, message)?;
        let (&flag @ (0 | 1), rest) = plain.split_first()? else { return None };
        let (challenge, seed) = rest.split_first_chunk()?;
        let seed = Zeroizing::new(seed.try_into().ok()?);
        Some(Deposit { is_wanted: flag == 1, challenge: *challenge, seed })
    }

    /// Decrypts a message from [`seal_return`], and returns the seed.
    pub fn open_return(&self, message: &[u8]) -> Option<Zeroizing<[u8; 32]>> {
        self.open(RETURN, message)?.as_slice().try_into().ok().map(Zeroizing::new)
    }

    fn open(&self, purpose: &'static str, message: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        let (one_time, sealed) = message.split_first_chunk()?;
        let cipher = self.cipher(purpose, one_time, [one_time, &self.public()])?;
        cipher.decrypt(&Nonce::default(), sealed).ok().map(Zeroizing::new)
    }

    /// Returns the cipher of one message, or `None` if `other` is a low-order point. `parties` are
    /// the one-time key and the recipient's.
    fn cipher(
        &self,
        purpose: &'static str,
        other: &[u8; 32],
        parties: [&[u8; 32]; 2],
    ) -> Option<ChaCha20Poly1305> {
        let shared = Zeroizing::new(MontgomeryPoint(*other).mul_clamped(*self.0).to_bytes());
        if *shared == [0; 32] {
            return None;
        }
        let mut hasher = Hash::hasher(purpose);
        hasher.update(parties[0]).update(parties[1]).update(&*shared);
        let key = Zeroizing::new(Hash::from(&mut hasher).0);
        Some(ChaCha20Poly1305::new(Key::cast_from_core(&key)))
    }
}

impl Deposit {
    /// Encrypts the request to the public key `to`, or returns `None` if that is invalid. `entropy`
    /// must be new for each message.
    pub fn seal(&self, to: &[u8; 32], entropy: [u8; 32]) -> Option<Vec<u8>> {
        let plain = [&[u8::from(self.is_wanted)][..], &self.challenge, &*self.seed].concat();
        seal(DEPOSIT, to, entropy, &Zeroizing::new(plain))
    }
}

/// Encrypts a seed for the page with the public key `to`, or returns `None` if that is invalid.
/// `entropy` must be new for each message.
pub fn seal_return(seed: &[u8; 32], to: &[u8; 32], entropy: [u8; 32]) -> Option<Vec<u8>> {
    seal(RETURN, to, entropy, seed)
}

fn seal(purpose: &'static str, to: &[u8; 32], entropy: [u8; 32], plain: &[u8]) -> Option<Vec<u8>> {
    let sender = Recipient::new(entropy);
    let one_time = sender.public();
    // Each key encrypts one message, so the nonce is constant.
    let sealed = sender.cipher(purpose, to, [&one_time, to])?.encrypt(&Nonce::default(), plain);
    Some([&one_time[..], &sealed.ok()?].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_recipient_opens_an_unchanged_message_of_the_right_kind() {
        let (node, other) = (Recipient::new([1; 32]), Recipient::new([2; 32]));
        let deposit = Deposit { is_wanted: true, challenge: [3; 16], seed: [4; 32].into() };
        let message = deposit.seal(&node.public(), [5; 32]).unwrap();
        let opened = node.open_deposit(&message).unwrap();
        assert_eq!((opened.is_wanted, opened.challenge, *opened.seed), (true, [3; 16], [4; 32]));
        assert!(other.open_deposit(&message).is_none() && node.open_return(&message).is_none());
        for index in 0..message.len() {
            let mut changed = message.clone();
            changed[index] ^= 1;
            assert!(node.open_deposit(&changed).is_none(), "{index}");
            assert!(node.open_deposit(&message[..index]).is_none(), "{index}");
        }
        let returned = seal_return(&[4; 32], &other.public(), [6; 32]).unwrap();
        assert_eq!(other.open_return(&returned).as_deref(), Some(&[4; 32]));
        assert_eq!(seal_return(&[4; 32], &[0; 32], [6; 32]), None);
    }
}
