//! A founder's policy for the first rules of a network (`docs/epochs.md`, G1 to G5).
//!
//! It applies only to blocks on the genesis, so it never changes an existing network, and it stores
//! nothing. An ordinary block on the genesis counts as a proposal of rules 1.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::rules;
use crate::block::ValidatorIndex;

/// The proposals for the sake of at most f older founders after which leaders try without them.
const OLDER_ATTEMPTS: u32 = 2;

/// The ordinary blocks in a row that show that a founder wants rules 1. Releases 0.2.0 to 0.6.0
/// also propose them after one failed view, although they still vote for later rules.
const ORDINARY_TURNS: u32 = 3;

/// The first rules that this node requests, and the evidence about the other founders' releases.
#[derive(Clone, Debug)]
pub(crate) struct Founding {
    wanted: u32,
    /// Whether the operator has named these rules, so that no older ones are accepted.
    is_required: bool,
    faults: usize,
    founders: BTreeMap<ValidatorIndex, Founder>,
    /// The number of acceptable proposals that were older than a quorum needs.
    older_attempts: u32,
    /// The rules of this node's latest proposal.
    proposed: Option<u32>,
}

/// Another founder, since its latest greeting.
#[derive(Clone, Copy, Debug, Default)]
struct Founder {
    announced: Option<u32>,
    /// The rules of its latest closing block.
    closing: Option<u32>,
    /// The number of its ordinary blocks since.
    ordinary: u32,
}

impl Founding {
    pub(super) const fn new(founders: usize) -> Self {
        Self {
            wanted: rules::FIRST,
            is_required: false,
            faults: founders.saturating_sub(1) / 3,
            founders: BTreeMap::new(),
            older_attempts: 0,
            proposed: None,
        }
    }

    pub(crate) const fn want(&mut self, version: u32, is_required: bool) {
        self.wanted = if version < rules::NEWEST { version } else { rules::NEWEST };
        self.is_required = is_required;
    }

    pub(crate) const fn wanted(&self) -> u32 {
        self.wanted
    }

    /// Records a founder's greeting. It may have restarted, so its proposals no longer count.
    pub(crate) fn on_greeting(&mut self, founder: ValidatorIndex, version: u32) {
        self.founders.insert(founder, Founder { announced: Some(version), ..Founder::default() });
    }

    /// Records another founder's proposal in the current view.
    pub(crate) fn on_proposal(&mut self, leader: ValidatorIndex, version: u32, is_linked: bool) {
        self.count_attempt(version);
        let founder = self.founders.entry(leader).or_default();
        if version > rules::FIRST {
            (founder.closing, founder.ordinary) = (Some(version), 0);
        } else if is_linked && founder.announced.is_none() {
            // Only release 0.1.0 does not greet.
            founder.ordinary = founder.ordinary.saturating_add(1).max(ORDINARY_TURNS);
        } else {
            founder.ordinary = founder.ordinary.saturating_add(1);
        }
    }

    /// The rules that a founder without a greeting is taken to announce (G3): its proposals have
    /// shown them for a whole rotation, and the founders that have shown more make no `quorum`.
    pub(crate) fn implied_greeting(&self, index: ValidatorIndex, quorum: usize) -> Option<u32> {
        let founder = self.founders.get(&index)?;
        let version = founder.closing.unwrap_or(rules::FIRST);
        let newer = self
            .founders
            .values()
            .filter(|other| other.announced.or(other.closing) > Some(version));
        let is_needed = 1 + newer.count() < quorum;
        let insists = founder.announced.is_none() && founder.ordinary > ORDINARY_TURNS;
        (insists && is_needed && version < self.wanted).then_some(version)
    }

    pub(crate) fn on_own_proposal(&mut self, version: u32) {
        self.count_attempt(version);
        self.proposed = Some(version);
    }

    fn count_attempt(&mut self, version: u32) {
        let is_older = (self.oldest()..self.newest_for_quorum()).contains(&version);
        self.older_attempts = self.older_attempts.saturating_add(is_older.into());
    }

    /// The oldest rules for which this node votes (G2).
    pub(crate) fn oldest(&self) -> u32 {
        let announced = self.others().filter_map(|founder| founder.announced);
        announced.fold(self.newest_for_quorum(), u32::min)
    }

    /// The rules that this node proposes (G4). Others may not have had the same greetings, and yet
    /// the quorum may need an older founder, so it alternates once the first attempts have failed.
    pub(super) fn proposal(&self) -> u32 {
        let newest = self.newest_for_quorum();
        let tries_older = self.older_attempts < OLDER_ATTEMPTS || self.proposed == Some(newest);
        if tries_older { self.oldest() } else { newest }
    }

    /// The newest rules that at most f founders are known to refuse (G3).
    fn newest_for_quorum(&self) -> u32 {
        let limits = self.others().filter_map(Founder::limit);
        let mut limits: Vec<u32> = limits.filter(|limit| *limit < self.wanted).collect();
        limits.sort_unstable();
        limits.get(self.faults).copied().unwrap_or(self.wanted)
    }

    /// The founders to which this node adapts: none if its rules are required (G5).
    fn others(&self) -> impl Iterator<Item = &Founder> {
        if self.is_required { Default::default() } else { self.founders.values() }
    }

    /// The founders that have announced older rules than this node wants, or proposed other ones,
    /// with those rules.
    pub(crate) fn dissenters(&self) -> impl Iterator<Item = (ValidatorIndex, u32)> {
        self.founders.iter().filter_map(|(index, founder)| {
            let older = founder.limit().filter(|limit| *limit < self.wanted);
            let proposed = match founder.closing {
                None if founder.ordinary > 0 => Some(rules::FIRST),
                closing => closing,
            };
            let version = older.or(proposed)?;
            (version != self.wanted).then_some((*index, version))
        })
    }
}

impl Founder {
    /// The newest rules for which it seems to vote.
    fn limit(&self) -> Option<u32> {
        let proposed = match self.closing {
            None if self.ordinary >= ORDINARY_TURNS => Some(rules::FIRST),
            closing => closing,
        };
        [self.announced, proposed].into_iter().flatten().min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: ValidatorIndex = ValidatorIndex(1);
    const TWO: ValidatorIndex = ValidatorIndex(2);

    fn among(founders: usize) -> Founding {
        let mut founding = Founding::new(founders);
        founding.want(5, false);
        founding
    }

    #[test]
    fn proposals_lower_the_rules_only_if_more_than_f_founders_make_them() {
        let mut founding = among(4);
        (0..100).for_each(|turn| founding.on_proposal(ONE, 4 - turn % 4, true));
        assert_eq!((founding.oldest(), founding.proposal()), (5, 5));
        founding.on_proposal(TWO, 3, false);
        assert_eq!((founding.oldest(), founding.proposal()), (3, 3));
        founding.on_greeting(TWO, 5);
        assert_eq!((founding.oldest(), founding.proposal()), (5, 5));
    }

    #[test]
    fn an_ordinary_block_counts_at_once_only_on_a_link_without_a_greeting() {
        for (greets, is_linked, expected) in
            [(false, true, [1, 1, 1]), (true, true, [5, 5, 1]), (false, false, [5, 5, 1])]
        {
            let mut founding = among(2);
            if greets {
                founding.on_greeting(ONE, 5);
            }
            let oldest = [(); 3].map(|()| {
                founding.on_proposal(ONE, rules::FIRST, is_linked);
                founding.oldest()
            });
            assert_eq!(oldest, expected);
        }
    }

    #[test]
    fn ordinary_blocks_after_a_closing_block_do_not_lower_the_rules() {
        let mut founding = among(2);
        founding.on_proposal(ONE, 5, false);
        (0..10).for_each(|_| founding.on_proposal(ONE, rules::FIRST, false));
        assert_eq!((founding.oldest(), founding.implied_greeting(ONE, 2)), (5, None));
    }

    #[test]
    fn a_founder_without_a_greeting_counts_as_older_only_if_the_quorum_needs_it() {
        let mut founding = among(4);
        founding.on_greeting(TWO, 5);
        let implied = [(); 2].map(|()| {
            founding.on_proposal(ONE, rules::FIRST, true);
            founding.implied_greeting(ONE, 3)
        });
        assert_eq!(implied, [None, Some(rules::FIRST)]);
        founding.on_proposal(ValidatorIndex(3), 5, false);
        assert_eq!(founding.implied_greeting(ONE, 3), None);
    }

    #[test]
    fn a_leader_alternates_after_two_attempts_for_an_older_founder() {
        let mut founding = among(4);
        founding.on_greeting(ONE, 3);
        founding.on_proposal(ONE, 3, true);
        let proposals = [(); 4].map(|()| {
            let version = founding.proposal();
            founding.on_own_proposal(version);
            version
        });
        assert_eq!((founding.oldest(), proposals), (3, [3, 5, 3, 5]));
    }
}
