//! The validator set of an epoch: membership, quorum size and leader rotation.

use alloc::sync::Arc;
use alloc::vec::Vec;

use curve25519_dalek::EdwardsPoint;

use super::Vote;
use crate::block::{ValidatorIndex, View};
use crate::collections::SortedMap;
use crate::hooks::{self, flaw};
use crate::identity::{Context, Domain, Epoch, PeerId, SignatureError, VoteChecks};
use crate::multiples::KnownKeys;
use crate::rng::Rng;
use crate::wire::{Hash, encode, limits};

/// The votes that share an inversion. It limits the checks that follow a forged vote.
pub(super) const VOTES_AT_ONCE: usize = 16;

/// The validators of one epoch, in index order.
#[derive(Clone, Debug)]
pub struct ValidatorSet {
    roster: Arc<Roster>,
    keys: KnownKeys<EdwardsPoint>,
}

/// The members and their order as leaders. Simulated nodes share it.
#[derive(Debug, PartialEq, Eq)]
struct Roster {
    members: Vec<PeerId>,
    indexes: SortedMap<PeerId, ValidatorIndex>,
    leaders: Vec<ValidatorIndex>,
}

/// A validator set as part of a cache key. Equal ones have the same members and leaders.
#[derive(Clone)]
pub(super) struct Verifier(pub(super) ValidatorSet);

impl PartialEq for Verifier {
    fn eq(&self, Self(other): &Self) -> bool {
        self.0.roster == other.roster
    }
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
        let indexes: SortedMap<_, _> =
            members.iter().enumerate().map(|(position, peer)| (*peer, index(position))).collect();
        assert_eq!(indexes.len(), members.len(), "validators are distinct");
        let seed = Hash::of("bitcraps 2026 leader order", &(context.network, context.epoch));
        let mut rng = Rng::new(seed.0);
        let mut leaders: Vec<_> = (0..members.len()).map(index).collect();
        for last in (1..leaders.len()).rev() {
            leaders.swap(last, rng.below(last as u64 + 1) as usize);
        }
        let keys = KnownKeys::new(members.len());
        let roster = Arc::new(Roster { members, indexes, leaders });
        let name =
            || Hash::of("bitcraps 2026 shared validators", &(&roster.members, &roster.leaders));
        Self { roster: hooks::same(name, || roster.clone()), keys }
    }

    /// n, the number of validators.
    pub fn len(&self) -> usize {
        self.roster.members.len()
    }

    /// Whether the set is empty; always false.
    pub fn is_empty(&self) -> bool {
        self.roster.members.is_empty()
    }

    /// f, the number of validators that may be Byzantine: ⌊(n−1)/3⌋.
    pub fn faults(&self) -> usize {
        (self.len() - 1) / 3
    }

    /// q = n − f, the number of votes in a certificate. Not 2f+1, which is wrong unless n = 3f+1.
    pub fn quorum(&self) -> usize {
        if flaw!(QuorumTwoFPlusOne) {
            return 2 * self.faults() + 1;
        }
        if flaw!(QuorumTwoF) {
            return 2 * self.faults();
        }
        self.len() - self.faults()
    }

    /// The leader of `view`.
    pub fn leader(&self, view: View) -> ValidatorIndex {
        self.roster.leaders[(view.0 % self.roster.leaders.len() as u64) as usize]
    }

    /// The key of the validator with this index.
    pub fn peer(&self, index: ValidatorIndex) -> Option<PeerId> {
        self.roster.members.get(usize::from(index.0)).copied()
    }

    /// Checks that validators signed all these votes in `context`.
    pub(super) fn verify(&self, votes: &[Vote], context: &Context) -> Result<(), SignatureError> {
        let context = &self.voting_context(context);
        votes.chunks(VOTES_AT_ONCE).try_for_each(|votes| {
            let mut checks = VoteChecks::new(&self.keys, context);
            for Vote { voter, statement, signature } in votes {
                let peer = self.peer(*voter).ok_or(SignatureError)?;
                let bytes = encode(statement);
                if hooks::is_strict() {
                    checks.start(&peer, voter.0.into(), &bytes, signature)?;
                } else {
                    hooks::verify(&peer, Domain::Vote, context, &bytes, signature)?;
                }
            }
            checks.finish()
        })
    }

    /// The context that a vote's signature covers.
    pub(super) fn voting_context(&self, context: &Context) -> Context {
        if flaw!(NoDomainSeparation) {
            return Context { network: Hash::default(), epoch: Epoch::default() };
        }
        if flaw!(EpochUnsigned) {
            return Context { epoch: Epoch::default(), ..*context };
        }
        *context
    }

    /// The index of `peer`, if it is a validator.
    pub fn index(&self, peer: &PeerId) -> Option<ValidatorIndex> {
        self.roster.indexes.get(peer).copied()
    }

    /// All indexes, ascending.
    pub fn indexes(&self) -> impl Iterator<Item = ValidatorIndex> + use<> {
        (0..self.roster.members.len()).map(|position| ValidatorIndex(position as u16))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::Statement;
    use crate::identity::Keypair;
    use crate::multiples::PLAIN_USES;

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
    fn a_forged_vote_is_found_at_every_position() {
        let context = Context { network: Hash([9; 32]), epoch: Epoch(0) };
        let keys: Vec<_> = (0..20).map(|seed| Keypair::from_seed([seed; 32])).collect();
        let set = ValidatorSet::new(keys.iter().map(Keypair::peer).collect(), &context);
        let votes = |view| -> Vec<Vote> {
            let statement = Statement::Nullify { view: View(view), highest: View(0) };
            let sign = |(voter, key)| statement.sign(voter, key, &context).into_inner();
            set.indexes().zip(&keys).map(sign).collect()
        };
        let [valid, others] = [1, 2].map(votes);
        // The first keys have tables from the start; the others get them during the test.
        (0..PLAIN_USES).for_each(|_| assert_eq!(set.verify(&valid[..10], &context), Ok(())));
        for position in (0..20).chain(0..20) {
            let mut forged = valid.clone();
            forged[position].signature = others[position].signature;
            assert_eq!(set.verify(&forged, &context), Err(SignatureError), "{position}");
            assert_eq!(forged[position].verify(&set, &context), None, "{position}");
            assert_eq!(set.verify(&valid, &context), Ok(()));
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
