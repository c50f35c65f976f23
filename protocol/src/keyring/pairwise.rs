//! Encryption between two identities that share no usable network key.
//!
//! The key is derived from the X25519 secret of both identities. Unlike an old network key, which
//! excluded members have too, it authenticates the sender and hides the message from everybody
//! else. It does not prevent replays.

use alloc::vec::Vec;

use curve25519_dalek::edwards::CompressedEdwardsY;

use super::Keyring;
use super::key::{Envelope, KeyId, NetworkKey, Sealer};
use crate::identity::PeerId;
use crate::wire::Hash;

impl Keyring {
    /// Encrypts a message for `peer` alone; `None` if that is not a valid public key.
    pub(crate) fn seal_pairwise(
        &self,
        peer: PeerId,
        place: &[u8],
        message: &[u8],
    ) -> Option<Envelope> {
        Some(self.pairwise_sealer(peer)?.seal(place, message))
    }

    /// Decrypts an envelope; `None` unless `peer` or this node encrypted it for `place`.
    pub(crate) fn open_pairwise(
        &self,
        peer: PeerId,
        place: &[u8],
        envelope: &Envelope,
    ) -> Option<Vec<u8>> {
        self.pairwise_sealer(peer)?.open(place, envelope)
    }

    fn pairwise_sealer(&self, peer: PeerId) -> Option<Sealer> {
        let shared = self.own.agree(CompressedEdwardsY(peer.0).decompress()?.to_montgomery());
        // A key of small order gives this secret, which anybody can compute.
        if *shared == [0; 32] {
            return None;
        }
        let own = self.own.peer();
        let mut hasher = Hash::hasher("bitcraps 2026 pairwise key");
        // The identities are sorted, so that both sides derive the same key.
        hasher.update(&own.min(peer).0).update(&own.max(peer).0).update(shared.as_slice());
        let key = NetworkKey::new(0, Hash::from(&mut hasher).0);
        let mut sealer = Sealer::new(&key, self.present.context.network);
        sealer.id = KeyId::PAIRWISE;
        Some(sealer)
    }
}
