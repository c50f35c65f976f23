//! Fills one bucket of the state with accounts, as a player who grinds keys can.

use bitcraps_protocol::chain::Operation;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::{Address, PeerId, ProofOfWork};
use bitcraps_protocol::wire::limits;

use super::ask;
use crate::world::World;

/// The differences between consecutive numbers whose [`peer`] is in one bucket, as little-endian
/// `u16`. Finding them takes 50 million hashes; the test `regenerate_gaps` does it.
const GAPS: &[u8] = include_bytes!("crowd.bin");

/// The most accounts that a crowd can have. They do not fit into one message.
pub const MAX_CROWD: u32 = 13_000;

/// The accounts of the crowd that have been paid.
#[derive(Debug, Default)]
pub(super) struct Crowd {
    paid: usize,
    number: u64,
}

impl Crowd {
    /// Lets a node's player pay for as many new accounts as a block may create, unless it waits
    /// for commands.
    pub(super) fn grow(&mut self, world: &mut World, node: usize, size: u32) {
        if world.node(node).is_none() || world.is_waiting(node) {
            return;
        }
        let bits = world.genesis().proof_of_work_bits;
        for gap in gaps().take(size as usize).skip(self.paid).take(limits::BLOCK_NEW_ACCOUNTS) {
            self.paid += 1;
            self.number += gap;
            let peer = peer(self.number);
            let to = Address { peer, proof: ProofOfWork::mine(peer, bits) };
            ask(world, node, Operation::Transfer { to, amount: Chips(1) });
        }
    }

    /// Whether all accounts have been paid.
    pub(super) fn is_complete(&self, size: u32) -> bool {
        self.paid >= size.min(MAX_CROWD) as usize
    }
}

fn gaps() -> impl Iterator<Item = u64> {
    GAPS.as_chunks::<2>().0.iter().map(|gap| u64::from(u16::from_le_bytes(*gap)))
}

fn peer(number: u64) -> PeerId {
    let mut bytes = [0xc0; 32];
    bytes[24..].copy_from_slice(&number.to_be_bytes());
    PeerId(bytes)
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::chain::{PartId, StateKey};

    use super::*;

    fn is_in_bucket(number: u64) -> bool {
        let bucket = |number| PartId::holding(&StateKey::Account(peer(number)));
        bucket(number) == bucket(0)
    }

    #[test]
    fn the_whole_crowd_is_in_one_bucket() {
        let mut number = 0;
        for gap in gaps() {
            number += gap;
            assert!(gap > 0 && is_in_bucket(number), "{number}");
        }
        assert_eq!(gaps().count(), MAX_CROWD as usize);
    }

    #[test]
    #[ignore = "rewrites crowd.bin; needed only if the hash of state keys changes"]
    fn regenerate_gaps() {
        let (mut bytes, mut last) = (Vec::new(), 0);
        for number in (1..).filter(|number| is_in_bucket(*number)).take(MAX_CROWD as usize) {
            bytes.extend(u16::try_from(number - last).unwrap().to_le_bytes());
            last = number;
        }
        std::fs::write(concat!(env!("CARGO_MANIFEST_DIR"), "/src/workload/crowd.bin"), bytes)
            .unwrap();
    }
}
