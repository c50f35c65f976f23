//! Numbered identities.

use alloc::vec::Vec;

use crate::chain::ValidatorCard;
use crate::identity::{Address, Keypair, PeerId, ProofOfWork};

/// The default proof-of-work difficulty of a test network.
pub const WORK_BITS: u8 = 4;

/// The key pair of identity `index`, which is below 255.
pub fn keypair(index: usize) -> Keypair {
    Keypair::from_seed([u8::try_from(index + 1).unwrap(); 32])
}

/// The key pairs of the first `count` identities.
pub fn keypairs(count: usize) -> Vec<Keypair> {
    (0..count).map(keypair).collect()
}

/// The public key of identity `index`.
pub fn peer(index: usize) -> PeerId {
    keypair(index).peer()
}

/// The address of a key pair, with a proof of [`WORK_BITS`].
pub fn address(keypair: &Keypair) -> Address {
    mine(keypair, WORK_BITS)
}

/// The validator card of a key pair, with a proof of [`WORK_BITS`].
pub fn card(keypair: &Keypair) -> ValidatorCard {
    ValidatorCard::new(keypair, address(keypair).proof)
}

pub(super) fn mine(keypair: &Keypair, bits: u8) -> Address {
    let peer = keypair.peer();
    Address { peer, proof: ProofOfWork::mine(peer, bits) }
}
