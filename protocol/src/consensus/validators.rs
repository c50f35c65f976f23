//! The validator set of an epoch: membership, quorum size and leader rotation.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use curve25519_dalek::EdwardsPoint;

use crate::block::{ValidatorIndex, View};
#[cfg(feature = "simulation")]
use crate::hooks::Signatures;
use crate::hooks::{Flaw, Hooks};
use crate::identity::{BadSignature, Context, Domain, Epoch, PeerId, Signature};
use crate::multiples::KnownKeys;
use crate::rng::Rng;
use crate::wire::{Hash, limits};

/// The validators of one epoch, in index order.
#[derive(Clone, Debug)]
pub struct ValidatorSet {
    members: Vec<PeerId>,
    indexes: BTreeMap<PeerId, ValidatorIndex>,
    leaders: Vec<ValidatorIndex>,
    keys: KnownKeys<EdwardsPoint>,
    hooks: Hooks,
}

impl ValidatorSet {
    /// Creates the set. Its leaders rotate in an order derived from the network and epoch.
    ///
    /// # Panics
    ///
    /// If `members` is empty, longer than [`limits::VALIDATORS`] or has duplicates. A checked
    /// genesis has none of these.
    pub fn new(members: Vec<PeerId>, context: &Context) -> Self {
        assert!((1..=limits::VALIDATORS).contains(&members.len()), "1 to 512 validators");
        let index = |position: usize| ValidatorIndex(position as u16);
        let indexes: BTreeMap<_, _> =
            members.iter().enumerate().map(|(position, peer)| (*peer, index(position))).collect();
        assert_eq!(indexes.len(), members.len(), "validators are distinct");
        let seed = Hash::of("bitcraps 2026 leader order", &(context.network, context.epoch));
        let mut rng = Rng::new(seed.0);
        let mut leaders: Vec<_> = (0..members.len()).map(index).collect();
        for last in (1..leaders.len()).rev() {
            leaders.swap(last, rng.below(last as u64 + 1) as usize);
        }
        let keys = KnownKeys::new(members.len());
        Self { members, indexes, leaders, keys, hooks: Hooks::default() }
    }

    pub(crate) fn with_hooks(self, hooks: Hooks) -> Self {
        Self { hooks, ..self }
    }

    /// Makes the set verify votes with a simulation's signature scheme.
    #[cfg(feature = "simulation")]
    #[must_use]
    pub fn checked_by(self, signatures: Signatures) -> Self {
        self.with_hooks(Hooks { signatures, ..Hooks::default() })
    }

    pub(crate) const fn hooks(&self) -> &Hooks {
        &self.hooks
    }

    /// n, the number of validators.
    pub fn len(&self) -> usize {
        self.members.len()
    }

    /// Whether the set is empty; always false.
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// f, the number of validators that may be Byzantine: ⌊(n−1)/3⌋.
    pub fn faults(&self) -> usize {
        (self.len() - 1) / 3
    }

    /// q = n − f, the number of votes in a certificate. Not 2f+1, which is wrong unless n = 3f+1.
    pub fn quorum(&self) -> usize {
        if self.hooks.has(Flaw::QuorumTwoFPlusOne) {
            return 2 * self.faults() + 1;
        }
        if self.hooks.has(Flaw::QuorumTwoF) {
            return 2 * self.faults();
        }
        self.len() - self.faults()
    }

    /// The leader of `view`.
    pub fn leader(&self, view: View) -> ValidatorIndex {
        self.leaders[(view.0 % self.leaders.len() as u64) as usize]
    }

    /// The key of the validator with this index.
    pub fn peer(&self, index: ValidatorIndex) -> Option<PeerId> {
        self.members.get(usize::from(index.0)).copied()
    }

    /// Checks that a validator signed `bytes` as a vote in `context`.
    pub(super) fn verify(
        &self,
        voter: ValidatorIndex,
        context: &Context,
        bytes: &[u8],
        signature: &Signature,
    ) -> Result<(), BadSignature> {
        let peer = self.peer(voter).ok_or(BadSignature)?;
        let context = &self.voting_context(context);
        if !self.hooks.is_strict() {
            return self.hooks.verify(&peer, Domain::Vote, context, bytes, signature);
        }
        peer.verify_known(&self.keys, voter.0.into(), Domain::Vote, context, bytes, signature)
    }

    /// The context that a vote's signature covers.
    pub(super) fn voting_context(&self, context: &Context) -> Context {
        if self.hooks.has(Flaw::NoDomainSeparation) {
            return Context { network: Hash::default(), epoch: Epoch::default() };
        }
        if self.hooks.has(Flaw::EpochUnsigned) {
            return Context { epoch: Epoch::default(), ..*context };
        }
        *context
    }

    /// The index of `peer`, if it is a validator.
    pub fn index(&self, peer: &PeerId) -> Option<ValidatorIndex> {
        self.indexes.get(peer).copied()
    }

    /// All indexes, ascending.
    pub fn indexes(&self) -> impl Iterator<Item = ValidatorIndex> + use<> {
        (0..self.members.len()).map(|position| ValidatorIndex(position as u16))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::Epoch;

    fn set(n: u8) -> ValidatorSet {
        let context = Context { network: Hash([9; 32]), epoch: Epoch(0) };
        ValidatorSet::new((0..n).map(|byte| PeerId([byte; 32])).collect(), &context)
    }

    #[test]
    fn any_two_quorums_share_an_honest_validator() {
        for n in 1..=100 {
            let set = set(n);
            let (n, f, q) = (set.len(), set.faults(), set.quorum());
            assert!(3 * f < n, "n = {n}");
            assert!(2 * q > n + f, "n = {n}: two quorums overlap in more than f");
            assert!(q <= n - f, "n = {n}: the honest alone are a quorum");
        }
    }

    #[test]
    fn every_validator_leads_once_in_n_views() {
        let set = set(7);
        let mut leaders: Vec<_> = (1..=7).map(|view| set.leader(View(view))).collect();
        leaders.sort();
        assert_eq!(leaders, set.indexes().collect::<Vec<_>>());
    }
}
