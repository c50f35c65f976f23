//! The cryptography of an exchange: SPAKE2, the guest's proof, and the node's encrypted answer.

use bitcraps_host::api::RadioCode;
use bitcraps_protocol::identity::NetworkId;
use bitcraps_protocol::keyring::NetworkKey;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::wire::{Hash, decode, encode, limits};
use chacha20poly1305::aead::Aead as _;
use chacha20poly1305::{ChaCha20Poly1305, KeyInit as _};
use rand_core::{CryptoRng, RngCore, impls};
use spake2::{Ed25519Group, Identity, Password, Spake2};

use super::frame::{PART_BYTES, PARTS, SHARE_PARTS};

/// The first byte of a request with a code.
pub(super) const BY_CODE: u8 = 1;
/// The first byte of a request with a ticket.
pub(super) const BY_TICKET: u8 = 2;
pub(super) const SHARE_BYTES: usize = 32;
/// The size limit of an encrypted answer: the largest genesis, and room for any ticket.
pub(super) const MAX_ANSWER_BYTES: usize = limits::GENESIS_BYTES + 8 * 1024;
const PROOF_BYTES: usize = (PARTS - SHARE_PARTS) * PART_BYTES;
/// Each key encrypts a single message.
const NONCE: [u8; 12] = [0; 12];

/// The ticket, which is empty if the guest has one, and the genesis; `None` for an expired code.
pub(super) type Answer = Option<(String, Vec<u8>)>;

pub(super) fn code_password(code: &RadioCode) -> Password {
    Password::new(code.to_string())
}

/// Leaves out a ticket's chips and pass, so that any node of the network can answer.
pub(super) fn ticket_password(network: NetworkId, key: Option<&NetworkKey>) -> Password {
    Password::new(Hash::of("bitcraps 2026 bluetooth ticket", &(network, key)).0)
}

#[derive(Clone, Copy)]
pub(super) enum Side {
    Guest,
    Node,
}

/// One side of a key exchange, until it has the other's share.
pub(super) struct Handshake {
    spake: Spake2<Ed25519Group>,
    side: Side,
}

impl Handshake {
    /// Returns the handshake and the share to send.
    pub(super) fn start(side: Side, password: &Password, rng: &mut Rng) -> (Self, Vec<u8>) {
        let guest = Identity::new(b"bitcraps guest");
        let node = Identity::new(b"bitcraps node");
        let (spake, message) = match side {
            Side::Guest => Spake2::start_a_with_rng(password, &guest, &node, Entropy(rng)),
            Side::Node => Spake2::start_b_with_rng(password, &guest, &node, Entropy(rng)),
        };
        // The first byte names the side, which the direction implies.
        (Self { spake, side }, message[1..].to_vec())
    }

    /// Returns `None` if `share` is not a point of the curve.
    pub(super) fn finish(self, share: &[u8]) -> Option<SessionKey> {
        let sender: &[u8] = match self.side {
            Side::Guest => b"B",
            Side::Node => b"A",
        };
        self.spake.finish(&[sender, share].concat()).ok().map(SessionKey)
    }
}

/// The result of a key exchange. Both sides have the same only if their passwords are equal.
pub(super) struct SessionKey(Vec<u8>);

impl SessionKey {
    pub(super) fn proof(&self) -> Vec<u8> {
        Hash::of_bytes("bitcraps 2026 bluetooth proof", &self.0).0[..PROOF_BYTES].to_vec()
    }

    pub(super) fn seal(self, answer: &Answer) -> Vec<u8> {
        self.cipher().encrypt(&NONCE.into(), &encode(answer)[..]).expect("an answer is small")
    }

    pub(super) fn open(&self, sealed: &[u8]) -> Option<Answer> {
        decode(&self.cipher().decrypt(&NONCE.into(), sealed).ok()?, MAX_ANSWER_BYTES).ok()
    }

    fn cipher(&self) -> ChaCha20Poly1305 {
        ChaCha20Poly1305::new(&Hash::of_bytes("bitcraps 2026 bluetooth answer", &self.0).0.into())
    }
}

/// Adapts the driver's ChaCha stream, which the operating system seeds at each start.
struct Entropy<'a>(&'a mut Rng);

impl CryptoRng for Entropy<'_> {}

impl RngCore for Entropy<'_> {
    fn next_u32(&mut self) -> u32 {
        impls::next_u32_via_fill(self)
    }

    fn next_u64(&mut self) -> u64 {
        impls::next_u64_via_fill(self)
    }

    fn fill_bytes(&mut self, destination: &mut [u8]) {
        self.0.fill(destination);
    }

    fn try_fill_bytes(&mut self, destination: &mut [u8]) -> Result<(), rand_core::Error> {
        self.fill_bytes(destination);
        Ok(())
    }
}
