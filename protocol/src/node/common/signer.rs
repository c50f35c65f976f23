//! Signs the transactions of a node's own account. The caller chooses the nonces.

use crate::block::Height;
use crate::chain::{
    Nonce, Operation, SignedTransaction, Transaction, TransactionId, VerifiedTransaction,
};
use crate::craps::Chips;
use crate::identity::{Address, Keypair, NetworkId, PeerId, ProofOfWork};
use crate::rng::Rng;
use crate::wire::limits;

/// The lifetime, in blocks, of a transaction that a node signs: almost three hours at one block per
/// second, but only seconds when bots play.
pub const EXPIRES_AFTER_BLOCKS: u64 = 10_000;

/// The minimum number of nonces that the first transaction after a restart skips. Peers may still
/// hold this many transactions from the previous process. They wait for the skipped nonces for only
/// a few blocks.
const MIN_NONCE_GAP: u64 = limits::NONCE_GAP / 4;

/// Returns a random nonce gap, so that transactions from consecutive restarts rarely collide.
pub(crate) fn nonce_gap(rng: &mut Rng) -> u64 {
    MIN_NONCE_GAP + rng.below(MIN_NONCE_GAP)
}

/// A node's identity in one network.
#[derive(Clone, Debug)]
pub(crate) struct Signer {
    keypair: Keypair,
    address: Address,
    network: NetworkId,
}

impl Signer {
    pub(crate) fn new(keypair: Keypair, proof: ProofOfWork, network: NetworkId) -> Self {
        Self { address: Address { peer: keypair.peer(), proof }, keypair, network }
    }

    pub(crate) const fn keypair(&self) -> &Keypair {
        &self.keypair
    }

    pub(crate) const fn address(&self) -> Address {
        self.address
    }

    pub(crate) const fn peer(&self) -> PeerId {
        self.address.peer
    }

    pub(crate) const fn network(&self) -> NetworkId {
        self.network
    }

    /// Signs a transaction that expires `lifetime` blocks after `height`.
    pub(crate) fn sign(
        &self,
        operation: Operation,
        nonce: Nonce,
        height: Height,
        lifetime: u64,
    ) -> VerifiedTransaction {
        let (sender, expires) = (self.address, Height(height.0.saturating_add(lifetime)));
        Transaction { sender, nonce, expires, operation }.sign(&self.keypair, self.network)
    }

    /// Returns the ID of `pending` and a no-op with the same nonce, which cancels it. Returns
    /// `None` for another account's transaction or a no-op.
    pub(crate) fn withdrawal(
        &self,
        pending: &VerifiedTransaction,
    ) -> Option<(TransactionId, SignedTransaction)> {
        Some((pending.id(), self.no_op_for(pending)?.signed().clone()))
    }

    /// Signs the no-op of [`withdrawal`](Self::withdrawal).
    pub(crate) fn no_op_for(&self, pending: &VerifiedTransaction) -> Option<VerifiedTransaction> {
        let original = pending.transaction();
        if original.sender.peer != self.peer() || original.does_nothing() {
            return None;
        }
        let operation = Operation::Transfer { to: self.address, amount: Chips(1) };
        Some(Transaction { operation, ..original.clone() }.sign(&self.keypair, self.network))
    }
}
