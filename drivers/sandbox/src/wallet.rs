//! The keys and transactions of the house and the bots. They have no nodes, and act on the
//! finalized state of any reachable validator, so no crash removes them from the game.

use alloc::vec::Vec;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Nonce, Operation, SignedTransaction, Transaction};
use bitcraps_protocol::identity::{Address, Keypair, ProofOfWork};
use bitcraps_protocol::node::Node;
use bitcraps_protocol::rng::Rng;

/// The proof-of-work difficulty of an identity: 2^8 hashes.
pub(crate) const WORK_BITS: u8 = 8;
/// A transaction's lifetime in blocks. One that was refused is then replaced.
const LIFETIME: u64 = 8;

#[derive(Clone)]
pub(crate) struct Identity {
    pub(crate) keypair: Keypair,
    pub(crate) address: Address,
}

/// An account that has one batch of transactions pending at a time.
pub(crate) struct Wallet {
    identity: Identity,
    /// The last nonce of the latest batch, and the height at which that expires.
    pending: Option<(Nonce, Height)>,
    latest: Vec<SignedTransaction>,
}

impl Identity {
    pub(crate) fn new(rng: &mut Rng) -> Self {
        let keypair = Keypair::from_seed(rng.bytes32());
        let peer = keypair.peer();
        Self { keypair, address: Address { peer, proof: ProofOfWork::mine(peer, WORK_BITS) } }
    }
}

impl Wallet {
    pub(crate) fn new(rng: &mut Rng) -> Self {
        Self { identity: Identity::new(rng), pending: None, latest: Vec::new() }
    }

    pub(crate) const fn address(&self) -> Address {
        self.identity.address
    }

    pub(crate) const fn keypair(&self) -> &Keypair {
        &self.identity.keypair
    }

    /// Whether the latest batch is neither final nor expired.
    pub(crate) fn is_pending(&self, node: &Node) -> bool {
        let nonce = node.state().account(&self.address().peer).unwrap_or_default().nonce;
        self.pending.is_some_and(|(last, until)| nonce < last && node.header().height < until)
    }

    /// Returns the latest batch, which may be final already.
    pub(crate) fn latest_transactions(&self) -> &[SignedTransaction] {
        &self.latest
    }

    /// Signs the operations, unless the account does not exist or its last batch is pending.
    pub(crate) fn sign(
        &mut self,
        node: &Node,
        operations: Vec<Operation>,
    ) -> Vec<SignedTransaction> {
        let Identity { keypair, address: sender } = &self.identity;
        let header = node.header();
        let Some(account) = node.state().account(&sender.peer) else { return Vec::new() };
        if self.is_pending(node) {
            return Vec::new();
        }
        let expires = Height(header.height.0 + LIFETIME);
        self.pending = Some((Nonce(account.nonce.0 + operations.len() as u64), expires));
        let nonces = (account.nonce.0 + 1..).map(Nonce);
        let sign = |(operation, nonce)| {
            let transaction = Transaction { sender: *sender, nonce, expires, operation };
            transaction.sign(keypair, header.network).signed().clone()
        };
        self.latest = operations.into_iter().zip(nonces).map(sign).collect();
        self.latest.clone()
    }
}
