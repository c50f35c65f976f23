//! The benchmark's accounts and their transactions. All keys derive from public seeds.

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Nonce, Operation, Transaction, TransactionId};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::{Address, Keypair, NetworkId, ProofOfWork};
use bitcraps_protocol::simulation::Packet;
use bitcraps_protocol::wire::{Hash, limits};
use bytes::Bytes;

pub(crate) const SENDERS: usize = 1000;

/// The genesis requires no proof of work, so any value is valid.
pub(crate) const NO_WORK: ProofOfWork = ProofOfWork(0);

const RICH: Chips = Chips(1 << 40);
const ORDINARY: Chips = Chips(1000);

pub(crate) struct Wallet(Keypair);

/// A signed transaction, encoded for a link. Retries send the same bytes.
#[derive(Clone)]
pub(crate) struct Submission {
    pub(crate) id: TransactionId,
    pub(crate) packet: Bytes,
}

impl Wallet {
    /// The genesis funds those below [`SENDERS`].
    pub(crate) fn sender(index: usize) -> Self {
        Self(keypair("sender", index))
    }

    /// The other player, whose bets are timed.
    pub(crate) fn player() -> Self {
        Self(keypair("player", 0))
    }

    /// The owner of the other player's table.
    pub(crate) fn house() -> Self {
        Self(keypair("house", 0))
    }

    pub(crate) fn address(&self) -> Address {
        Address { peer: self.0.peer(), proof: NO_WORK }
    }

    pub(crate) fn sign(
        &self,
        network: NetworkId,
        nonce: Nonce,
        operation: Operation,
    ) -> Submission {
        // The latest expiry that is valid from genesis on.
        self.sign_until(network, nonce, Height(limits::EXPIRY_BLOCKS), operation)
    }

    pub(crate) fn sign_until(
        &self,
        network: NetworkId,
        nonce: Nonce,
        expires: Height,
        operation: Operation,
    ) -> Submission {
        let transaction = Transaction { sender: self.address(), nonce, expires, operation };
        let verified = transaction.sign(&self.0, network);
        let packet = Packet::Transaction(verified.signed().clone()).encode();
        Submission { id: verified.id(), packet }
    }
}

pub(crate) fn allocations() -> Vec<(Address, Chips)> {
    let rich = (0..SENDERS).map(Wallet::sender).chain([Wallet::house()]);
    let wallets = rich.map(|wallet| (wallet, RICH)).chain([(Wallet::player(), ORDINARY)]);
    wallets.map(|(wallet, chips)| (wallet.address(), chips)).collect()
}

pub(crate) fn keypair(role: &str, index: usize) -> Keypair {
    Keypair::from_seed(seed(role, index))
}

pub(crate) fn seed(role: &str, index: usize) -> [u8; 32] {
    Hash::of("bitcraps load benchmark", &(role, index as u64)).0
}
