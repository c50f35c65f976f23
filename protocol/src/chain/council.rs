//! Who validates, by which rules, and how both change (`docs/epochs.md`, C1 to C5, P1 to P4, V3).
//!
//! Validators approve a change by transactions. While play goes on, the next set makes its dice key on
//! the chain, and so shows that it is there. Then the epoch ends; see `epochs`.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};

use super::card::{BadCard, ValidatorCard};
use super::execute::Execution;
use super::state::{StateEntry, StateKey};
use super::{Offence, Rejection, rules};
use crate::beacon::generation::{Generation, MEMBERS, Member};
use crate::beacon::threshold;
use crate::block::{Height, ValidatorIndex};
use crate::hooks::Flaw;
use crate::identity::{Epoch, PeerId};
use crate::time::BlockTime;
use crate::wire::{Hash, List};

/// Validators that can join in one change, so that it fits into a transaction.
pub const JOINING: usize = 32;

/// How long a proposal can be approved: 14 days of block time.
pub const PROPOSAL_MS: u64 = 14 * 24 * 3_600_000;

/// A change of the validators or the rules, to be approved by the validators.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// Validators that leave.
    pub leave: List<PeerId, MEMBERS>,
    /// Cards of those who join. They take the places of those who leave, in order; further ones
    /// follow at the end.
    pub join: List<ValidatorCard, JOINING>,
    /// The number of the new rules, if they change.
    pub rules: Option<u32>,
}

/// Who validates and by which rules. In the state from rules 2 on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Council {
    /// The rules by which the epoch's blocks are executed.
    pub rules: u32,
    /// The cards of the epoch's validators, in the order of their indexes.
    pub cards: List<ValidatorCard, MEMBERS>,
    /// The change that is being prepared.
    pub preparing: Option<Preparation>,
    /// The first version of the next epoch's dice key that no preparation has used.
    pub next_version: u32,
    /// Validators that provably broke the rules, and how. The next change leaves them out.
    pub marks: BTreeMap<PeerId, Offence>,
}

/// An approved change, whose validators are making their dice key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Preparation {
    /// Who proposed it.
    pub proposer: PeerId,
    /// The change's hash.
    pub change: Hash,
    /// The rules of the next epoch.
    pub rules: u32,
    /// The cards of its validators.
    pub cards: List<ValidatorCard, MEMBERS>,
    /// The height at which it began.
    pub since: Height,
}

/// A validator's newest proposal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal {
    /// What is proposed.
    pub change: Change,
    /// Who has approved it, its proposer included.
    pub approvals: BTreeSet<PeerId>,
    /// When it was made.
    pub made: BlockTime,
}

/// Why a change cannot be proposed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BadChange {
    /// Who is to leave is no validator.
    NotThere(PeerId),
    /// Who is to join is a validator and does not leave, or is named twice.
    There(PeerId),
    /// The card of who is to join is invalid.
    Card(PeerId, BadCard),
    /// There would be no validators left, or more than [`MEMBERS`].
    Count(u16),
    /// The network has these rules already, or later ones.
    OldRules(u32),
}

/// The handling of an approval that revives a superseded change (`docs/epochs.md`, C6). The rules
/// allow it, but honest validators neither propose it nor vote for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Revival {
    /// It is rejected, because this node is choosing the transactions.
    Refused,
    /// It would be executed, because a complete block is being checked.
    Allowed,
    /// The block that is being checked contains one.
    Executed,
}

impl Change {
    /// The change's hash, by which it is approved.
    pub fn hash(&self) -> Hash {
        Hash::of("bitcraps 2026 change", self)
    }

    /// The validators after this change.
    ///
    /// # Errors
    ///
    /// If the change does not fit the present ones. Cards are not checked.
    pub fn apply(&self, present: &[ValidatorCard]) -> Result<Vec<ValidatorCard>, BadChange> {
        let leaving: BTreeSet<PeerId> = self.leave.iter().copied().collect();
        let is_present = |peer: &PeerId| present.iter().any(|card| card.address.peer == *peer);
        if let Some(peer) = leaving.iter().find(|peer| !is_present(peer)) {
            return Err(BadChange::NotThere(*peer));
        }
        let mut joining = self.join.iter();
        let mut cards: Vec<ValidatorCard> = Vec::new();
        for card in present {
            let leaves = leaving.contains(&card.address.peer);
            cards.extend(if leaves { joining.next() } else { Some(card) });
        }
        cards.extend(joining);
        let mut seen = BTreeSet::new();
        if let Some(card) = cards.iter().find(|card| !seen.insert(card.address.peer)) {
            return Err(BadChange::There(card.address.peer));
        }
        if !(1..=MEMBERS).contains(&cards.len()) {
            return Err(BadChange::Count(u16::try_from(cards.len()).unwrap_or(u16::MAX)));
        }
        Ok(cards)
    }
}

impl Council {
    /// The epoch's validators, in the order of their indexes.
    pub fn peers(&self) -> impl Iterator<Item = PeerId> + '_ {
        self.cards.iter().map(|card| card.address.peer)
    }

    /// Whether this identity validates.
    pub fn has(&self, peer: &PeerId) -> bool {
        self.peers().any(|validator| validator == *peer)
    }

    /// The validators after a change. Marked ones leave with it, but never the last validator.
    ///
    /// # Errors
    ///
    /// If the change does not fit the present ones.
    pub fn after(&self, change: &Change) -> Result<Vec<ValidatorCard>, BadChange> {
        let mut cards = change.apply(&self.cards)?;
        let is_marked = |card: &ValidatorCard| self.marks.contains_key(&card.address.peer);
        if cards.iter().all(is_marked) {
            cards.truncate(1);
        } else {
            cards.retain(|card| !is_marked(card));
        }
        Ok(cards)
    }

    /// Whether a change does nothing but leave out marked validators, while no other is prepared. Nobody
    /// need approve that: it never makes a quorum larger.
    fn only_leaves_out(&self, change: &Change) -> bool {
        let hash = change.hash();
        change.join.is_empty()
            && change.rules.is_none()
            && change.leave.iter().all(|peer| self.marks.contains_key(peer))
            && self.preparing.as_ref().is_none_or(|other| other.change == hash)
            && self.after(change).is_ok_and(|cards| cards.len() < self.cards.len())
    }

    /// Whose approval a proposal still lacks: the number of validators, and those who would join.
    pub fn lacks(&self, proposal: &Proposal) -> (usize, Vec<PeerId>) {
        let is_free = self.only_leaves_out(&proposal.change);
        let quorum = if is_free { 1 } else { usize::from(threshold(self.cards.len())) };
        let approved = self.peers().filter(|peer| proposal.approvals.contains(peer)).count();
        let joining = proposal.change.join.iter().map(|card| card.address.peer);
        let silent = joining.filter(|peer| !proposal.approvals.contains(peer));
        (quorum.saturating_sub(approved), silent.collect())
    }

    /// Whether the next epoch can begin: its dice key is made, a quorum of its validators has its
    /// shares, and so has everybody who joins.
    pub fn is_ready(&self, next: Option<&Generation>) -> bool {
        let (Some(preparation), Some(next)) = (&self.preparing, next) else { return false };
        let cards = preparation.cards.iter().zip(0..).map(|(card, at)| (card, ValidatorIndex(at)));
        let mut joining = cards.filter(|(card, _)| !self.has(&card.address.peer));
        next.is_active()
            && next.attested.len() >= usize::from(next.threshold())
            && joining.all(|(_, at)| next.attested.contains(&at) && !next.excluded.contains(&at))
    }
}

impl Preparation {
    /// The last height at which the next epoch may become ready.
    pub fn until(&self) -> Height {
        Height(self.since.0 + 8 * (32 + self.cards.len() as u64))
    }
}

impl Execution<'_> {
    pub(super) fn propose(&mut self, sender: PeerId, change: &Change) -> Result<(), Rejection> {
        let council = self.writes.council().ok_or(Rejection::OldRules)?;
        if !council.has(&sender) {
            return Err(Rejection::NotAValidator);
        }
        council.after(change)?;
        if let Some(rules) = change.rules.filter(|rules| *rules <= council.rules) {
            return Err(BadChange::OldRules(rules).into());
        }
        for card in change.join.iter() {
            let bits = self.terms.proof_of_work_bits;
            card.check(bits).map_err(|bad| BadChange::Card(card.address.peer, bad))?;
        }
        let approvals = [sender].into();
        let proposal = Proposal { change: change.clone(), approvals, made: self.slot.time };
        self.set_proposal(sender, proposal);
        Ok(())
    }

    pub(super) fn approve(
        &mut self,
        sender: PeerId,
        proposer: PeerId,
        change: Hash,
    ) -> Result<(), Rejection> {
        let council = self.writes.council().ok_or(Rejection::OldRules)?;
        let proposal = self.writes.proposal(&proposer).ok_or(Rejection::NoSuchProposal)?;
        let is_over = self.slot.time > proposal.made.plus_millis(PROPOSAL_MS);
        if is_over || proposal.change.hash() != change {
            return Err(Rejection::NoSuchProposal);
        }
        let joins = proposal.change.join.iter().any(|card| card.address.peer == sender);
        if !joins && !council.has(&sender) {
            return Err(Rejection::NotAValidator);
        }
        if self.is_superseded(council, proposal, &sender) {
            if self.revival == Revival::Refused {
                return Err(Rejection::NoSuchProposal);
            }
            self.revival = Revival::Executed;
        }
        let mut proposal = proposal.clone();
        proposal.approvals.insert(sender);
        self.set_proposal(proposer, proposal);
        Ok(())
    }

    /// Whether a proposal already has all its approvals while a change that is no older is being
    /// prepared. Any single approver could then cancel that change by approving again.
    ///
    /// If the prepared change's proposer has since replaced that proposal, its age is unknown. Then
    /// only the validators that it removes are kept from cancelling it.
    fn is_superseded(&self, council: &Council, proposal: &Proposal, approver: &PeerId) -> bool {
        let Some(preparing) = &council.preparing else { return false };
        let is_approved = |proposal: &Proposal| council.lacks(proposal) == (0, Vec::new());
        if !is_approved(proposal) || preparing.change == proposal.change.hash() {
            return false;
        }
        let latest = self.writes.proposal(&preparing.proposer);
        match latest.filter(|it| it.change.hash() == preparing.change && is_approved(it)) {
            Some(prepared) => prepared.made >= proposal.made,
            None => {
                council.has(approver)
                    && preparing.cards.iter().all(|card| card.address.peer != *approver)
            }
        }
    }

    /// Writes a proposal, and begins its preparation if it has enough approvals.
    fn set_proposal(&mut self, proposer: PeerId, proposal: Proposal) {
        let mut council = self.writes.council().expect("checked by the caller").clone();
        let (lacking, silent) = council.lacks(&proposal);
        let (change, rules) = (proposal.change.hash(), proposal.change.rules);
        let cards = council.after(&proposal.change).expect("checked when it was proposed");
        self.writes.set(StateKey::Proposal(proposer), StateEntry::Proposal(Box::new(proposal)));
        let is_prepared = council.preparing.as_ref().is_some_and(|it| it.change == change);
        if lacking > 0 || !silent.is_empty() || is_prepared {
            return;
        }
        self.drop_preparation(&mut council);
        let member =
            |card: &ValidatorCard| Member { peer: card.address.peer, sealing: card.sealing };
        let members = List::new(cards.iter().map(member).collect()).expect("counted above");
        let (epoch, since) = (Epoch(self.writes.meta().epoch.0 + 1), self.slot.height);
        let is_flawed = self.terms.hooks.has(Flaw::VersionReused);
        let version = if is_flawed { 0 } else { council.next_version };
        let next = Generation::open_from(epoch, version, members, since);
        council.next_version += 1;
        council.preparing = Some(Preparation {
            proposer,
            change,
            rules: rules.unwrap_or(council.rules),
            cards: List::new(cards).expect("as many as there are members"),
            since,
        });
        self.writes.set(StateKey::NextGeneration, StateEntry::Generation(Box::new(next)));
        self.writes.set(StateKey::Council, StateEntry::Council(Box::new(council)));
    }

    /// At the end of a block: a preparation that takes too long lapses, and nothing has changed.
    pub(super) fn advance_preparation(&mut self) {
        let Some(council) = self.writes.council() else { return };
        let Some(preparation) = &council.preparing else { return };
        let next = self.writes.next_generation();
        if self.slot.height <= preparation.until() || council.is_ready(next) {
            return;
        }
        let mut council = council.clone();
        self.drop_preparation(&mut council);
        self.writes.set(StateKey::Council, StateEntry::Council(Box::new(council)));
    }

    /// Ends a preparation. Its versions are never used again: two sets that were dealt the same
    /// secrets could open them together.
    fn drop_preparation(&mut self, council: &mut Council) {
        council.preparing = None;
        if let Some(next) = self.writes.next_generation().cloned() {
            council.next_version = council.next_version.max(next.version + 1);
            self.forget_generation(&next);
            self.writes.remove(StateKey::DiceKey(next.epoch, next.version));
            self.writes.remove(StateKey::NextGeneration);
        }
    }

    /// Whether the next epoch is ready. Then dice rest until all coins are recorded and the epoch ends,
    /// so that each roll is settled by those under whose key it was thrown.
    pub(super) fn dice_rest(&self) -> bool {
        let council = self.writes.council();
        council.is_some_and(|council| council.is_ready(self.writes.next_generation()))
    }
}

impl From<BadChange> for Rejection {
    fn from(bad: BadChange) -> Self {
        Self::BadChange(bad)
    }
}

impl fmt::Display for BadChange {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotThere(peer) => {
                write!(formatter, "{} is not a validator, so it cannot leave", peer.short())
            }
            Self::There(peer) => write!(formatter, "{} is a validator already", peer.short()),
            Self::Card(peer, bad) => write!(formatter, "the card of {}: {bad}", peer.short()),
            Self::Count(0) => formatter.write_str("no validator would be left"),
            Self::Count(count) => {
                write!(formatter, "{count} validators are more than the {MEMBERS} there can be")
            }
            Self::OldRules(asked) => write!(
                formatter,
                "the network has rules {asked} already, or later ones; this program knows up to \
                 rules {}",
                rules::NEWEST
            ),
        }
    }
}

impl core::error::Error for BadChange {}
