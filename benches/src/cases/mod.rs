//! The cases that are measured: their CPU time by the files in `benches/`, their instructions by
//! `benches/counts.rs`.

pub mod blocks;
pub mod coins;
pub mod network;
pub mod sessions;
pub mod star;
pub mod tables;
pub mod votes;

use bitcraps_protocol::identity::{Address, Keypair, ProofOfWork};

/// Returns the identity with this number.
pub fn keypair(number: u16) -> Keypair {
    let mut seed = [7; 32];
    seed[..2].copy_from_slice(&number.to_le_bytes());
    Keypair::from_seed(seed)
}

/// Returns its address, in a network without proof of work.
pub fn address(keypair: &Keypair) -> Address {
    let peer = keypair.peer();
    Address { peer, proof: ProofOfWork::mine(peer, 0) }
}
