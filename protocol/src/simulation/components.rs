//! Access to the parts of a node that are private to this crate, so that a simulator can test each
//! one alone.

use alloc::vec::Vec;

use bytes::Bytes;

use crate::block::{BlockHash, Height};
use crate::chain::{Chain, Evicted, MempoolError, Rejection, TransactionId, VerifiedTransaction};
use crate::collections::SortedSet;
use crate::consensus::ValidatorSet;
use crate::identity::{Context, Keypair, PeerId};
use crate::keyring::{Endorsed, Envelope, Keyring, Opened, Pending, RotationError, StoredKeys};
use crate::rng::Rng;
use crate::time::{BlockTime, Time};
use crate::wire::Hash;

/// The operations on a chain's mempool that only its node uses.
#[derive(Debug)]
pub struct MempoolAccess<'a>(pub &'a mut Chain);

impl MempoolAccess<'_> {
    /// Like [`Chain::submit`], for a neighbour's transaction.
    pub fn submit_relayed(
        self,
        transaction: VerifiedTransaction,
    ) -> Result<Option<(TransactionId, Rejection)>, MempoolError> {
        self.0.submit_relayed(transaction)
    }

    /// Exempts a pending transaction from eviction.
    pub fn pin(self, id: &TransactionId) {
        self.0.pin(id);
    }

    /// Evicts transactions until the mempool is within its limits, and returns them in order.
    pub fn evict_excess(self) -> Vec<TransactionId> {
        ids(&self.0.evict_excess())
    }

    /// Evicts the transactions that have been invalid for too long, and returns them.
    pub fn evict_stuck(self) -> Vec<TransactionId> {
        ids(&self.0.evict_stuck())
    }

    /// The total weight of a sender's pending transactions.
    pub fn weight_of(self, peer: &PeerId) -> u64 {
        self.0.pending_weight(peer)
    }

    /// Whether the network counts as congested.
    pub const fn is_congested(self) -> bool {
        self.0.is_congested()
    }

    /// Whether a sender had a transaction for the next block when it was last checked.
    pub fn is_ready(self, peer: &PeerId) -> bool {
        self.0.is_ready(peer)
    }

    /// Whether a sender waits for its allowance.
    pub fn is_paced(self, peer: &PeerId) -> bool {
        self.0.is_paced(peer)
    }

    /// When the result of [`Chain::has_content`] may next change through time alone.
    pub fn next_check(self, parent: &BlockHash) -> Option<BlockTime> {
        self.0.next_check(parent)
    }
}

fn ids(evicted: &[Evicted]) -> Vec<TransactionId> {
    evicted.iter().map(|entry| entry.transaction.id()).collect()
}

/// The keys of one member of a private network.
#[derive(Debug)]
pub struct MemberKeys(Keyring);

impl MemberKeys {
    /// Starts from the persisted state, in the epoch of `context`.
    pub fn new(stored: StoredKeys, own: Keypair, context: Context, validators: &[PeerId]) -> Self {
        let faults = ValidatorSet::new(validators.to_vec(), &context).faults();
        Self(Keyring::new(stored, own, context, validators.to_vec(), faults))
    }

    /// Switches to the validators of the epoch of `context`, which begins now.
    pub fn enter_epoch(&mut self, now: Time, context: Context, validators: &[PeerId]) {
        let faults = ValidatorSet::new(validators.to_vec(), &context).faults();
        self.0.enter_epoch(context.epoch, validators.to_vec(), faults);
        self.0.begin_handover(now);
    }

    /// Proposes and endorses a new key for `members`.
    pub fn propose(
        &mut self,
        now: Time,
        rng: &mut Rng,
        members: &SortedSet<PeerId>,
    ) -> Result<Endorsed, RotationError> {
        self.propose_at(now, rng, members, Height(0))
    }

    /// Like [`propose`](Self::propose), for a list that is based on the state at `height`.
    pub fn propose_at(
        &mut self,
        now: Time,
        rng: &mut Rng,
        members: &SortedSet<PeerId>,
        height: Height,
    ) -> Result<Endorsed, RotationError> {
        Ok(self.0.propose(now, rng, members, height)?.0)
    }

    /// Endorses a pending rotation.
    pub fn endorse(&mut self, now: Time, id: Hash) -> Result<Endorsed, RotationError> {
        Ok(self.0.endorse(now, id)?.0)
    }

    /// Handles a received rotation. Returns whether it was free of faults.
    pub fn receive(&mut self, now: Time, endorsed: &Endorsed) -> bool {
        self.0.hear(now, endorsed).is_ok()
    }

    /// The rotations that await endorsements.
    pub fn pending(&self) -> Vec<Pending> {
        self.0.pending().collect()
    }

    /// The state to persist.
    pub fn stored(&self) -> StoredKeys {
        self.0.kept()
    }

    /// Encrypts a message under the newest key, if there is one, and binds it to `scope`.
    pub fn seal(&self, scope: &[u8], message: &[u8]) -> Option<Envelope> {
        self.0.seal(None, scope, message)
    }

    /// Decrypts an envelope; `None` unless it is accepted as a member's message.
    pub fn open(&self, now: Time, scope: &[u8], envelope: &Envelope) -> Option<Bytes> {
        match self.0.open(now, scope, envelope) {
            Opened::Message(message) => Some(message),
            Opened::Late(_) | Opened::Foreign | Opened::Forged => None,
        }
    }
}
