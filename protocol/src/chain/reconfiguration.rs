//! Governance of the validator set and the rules (`docs/epochs.md`, C1 to C8, P1 to P4, V3).
//!
//! Validators approve a change with transactions. While play continues, the next set generates its
//! dice key on chain, which also shows that it is online. Then the epoch ends; see `epochs`.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};

use super::card::{CardError, ValidatorCard};
use super::execute::Execution;
use super::rules::{self, Features};
use super::state::{StateEntry, StateKey};
use super::{Offence, Rejection};
use crate::beacon::generation::{Generation, MEMBERS, Member};
use crate::beacon::threshold;
use crate::block::{Height, ValidatorIndex};
use crate::collections::{SortedMap, SortedSet};
use crate::hooks::flaw;
use crate::identity::{Epoch, PeerId};
use crate::time::BlockTime;
use crate::wire::{Hash, List};

/// Maximum number of validators that join in one change, so that it fits in a transaction.
pub const JOINING: usize = 32;

/// The lifetime of a proposal: 14 days of block time.
pub const PROPOSAL_MS: u64 = 14 * 24 * 3_600_000;

/// A change of the validators or the rules, to be approved by the validators.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// Validators that leave.
    pub leave: List<PeerId, MEMBERS>,
    /// The cards of joining validators. They take the indexes of leaving ones, in order; any
    /// further ones are appended.
    pub join: List<ValidatorCard, JOINING>,
    /// The new rules version, if it changes.
    pub rules: Option<u32>,
}

/// The current validators and rules. Part of the state from rules 2 on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reconfiguration {
    /// The version of the rules by which the epoch's blocks are executed.
    pub rules: u32,
    /// The cards of the epoch's validators, in index order.
    pub cards: List<ValidatorCard, MEMBERS>,
    /// The change that is being prepared.
    pub preparing: Option<Preparation>,
    /// The first version of the next epoch's dice key that no preparation has used.
    pub next_version: u32,
    /// Validators with a proven offence. The next change removes them.
    pub marks: SortedMap<PeerId, Offence>,
}

/// An approved change whose validators are generating their dice key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Preparation {
    /// The validator that proposed it.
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

/// A validator's latest proposal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal {
    /// The proposed change.
    pub change: Change,
    /// The identities whose approvals count. Proposing is the proposer's approval.
    pub approvals: SortedSet<PeerId>,
    /// When it was proposed.
    pub made: BlockTime,
}

/// The reason why a change cannot be proposed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChangeError {
    /// A leaving identity is not a validator.
    NotThere(PeerId),
    /// A joining identity is already a validator and does not leave, or is listed twice.
    There(PeerId),
    /// A joining identity's card is invalid.
    Card(PeerId, CardError),
    /// There would be no validators left, or more than [`MEMBERS`].
    Count(u16),
    /// The network already has this rules version or a later one.
    OldRules(u32),
}

/// The handling of an approval that revives a superseded change (`docs/epochs.md`, C6), or of an
/// accusation that may stem from a restore (V5). The rules allow it, but honest validators neither
/// propose it nor vote for it.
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
    /// If the change does not apply to the `present` validators. Cards are not verified.
    pub fn apply(&self, present: &[ValidatorCard]) -> Result<Vec<ValidatorCard>, ChangeError> {
        let leaving: SortedSet<PeerId> = self.leave.iter().copied().collect();
        let is_present = |peer: &PeerId| present.iter().any(|card| card.address.peer == *peer);
        if let Some(peer) = leaving.iter().find(|peer| !is_present(peer)) {
            return Err(ChangeError::NotThere(*peer));
        }
        let mut joining = self.join.iter();
        let mut cards: Vec<ValidatorCard> = Vec::new();
        for card in present {
            let leaves = leaving.contains(&card.address.peer);
            cards.extend(if leaves { joining.next() } else { Some(card) });
        }
        cards.extend(joining);
        let mut seen = SortedSet::new();
        if let Some(card) = cards.iter().find(|card| !seen.insert(card.address.peer)) {
            return Err(ChangeError::There(card.address.peer));
        }
        if !(1..=MEMBERS).contains(&cards.len()) {
            return Err(ChangeError::Count(u16::try_from(cards.len()).unwrap_or(u16::MAX)));
        }
        Ok(cards)
    }
}

impl Reconfiguration {
    /// The epoch's validators, in index order.
    pub fn peers(&self) -> impl Iterator<Item = PeerId> + '_ {
        self.cards.iter().map(|card| card.address.peer)
    }

    /// Whether `peer` is a validator.
    pub fn has(&self, peer: &PeerId) -> bool {
        self.peers().any(|validator| validator == *peer)
    }

    /// The validators after a change. Marked ones leave with it, but never the last validator.
    ///
    /// # Errors
    ///
    /// If the change does not apply to the current validators.
    pub fn after(&self, change: &Change) -> Result<Vec<ValidatorCard>, ChangeError> {
        let mut cards = change.apply(&self.cards)?;
        let is_marked = |card: &ValidatorCard| self.marks.contains_key(&card.address.peer);
        if cards.iter().all(is_marked) {
            cards.truncate(1);
        } else {
            cards.retain(|card| !is_marked(card));
        }
        Ok(cards)
    }

    /// Whether a change only removes marked validators, while no other change is being prepared.
    /// That needs no approval, since it never makes the quorum larger. From rules 3 on, it may
    /// remove at most f validators.
    fn only_removes_marked(&self, change: &Change) -> bool {
        let (hash, count) = (change.hash(), self.cards.len());
        let is_bounded = Features::of(self.rules).bounded_removal;
        let fewest = if is_bounded { usize::from(threshold(count)) } else { 1 };
        change.join.is_empty()
            && change.rules.is_none()
            && change.leave.iter().all(|peer| self.marks.contains_key(peer))
            && self.preparing.as_ref().is_none_or(|other| other.change == hash)
            && self.after(change).is_ok_and(|cards| (fewest..count).contains(&cards.len()))
    }

    /// The approvals that a proposal lacks: a number of validators, and a list of joiners. The
    /// `generation` of this epoch's dice key shows whether a roll is stranded; `None` assumes not.
    pub fn lacks(
        &self,
        proposal: &Proposal,
        generation: Option<&Generation>,
    ) -> (usize, Vec<PeerId>) {
        let is_free = self.only_removes_marked(&proposal.change) && !self.guards_redraw(generation);
        let quorum = if is_free { 1 } else { usize::from(threshold(self.cards.len())) };
        let approved = self.peers().filter(|peer| proposal.approvals.contains(peer)).count();
        let joining = proposal.change.join.iter().map(|card| card.address.peer);
        let silent = joining.filter(|peer| !proposal.approvals.contains(peer));
        (quorum.saturating_sub(approved), silent.collect())
    }

    /// Whether the next epoch can begin: its dice key is complete, and a quorum of its validators,
    /// including all joiners, have their shares.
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
        let reconfiguration = self.writes.reconfiguration().ok_or(Rejection::OldRules)?;
        if !reconfiguration.has(&sender) {
            return Err(Rejection::NotAValidator);
        }
        reconfiguration.after(change)?;
        if let Some(rules) = change.rules
            && rules <= reconfiguration.rules
        {
            return Err(ChangeError::OldRules(rules).into());
        }
        for card in change.join.iter() {
            let bits = self.terms.proof_of_work_bits;
            card.check(bits).map_err(|bad| ChangeError::Card(card.address.peer, bad))?;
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
        let reconfiguration = self.writes.reconfiguration().ok_or(Rejection::OldRules)?;
        let proposal = self.writes.proposal(&proposer).ok_or(Rejection::NoSuchProposal)?;
        let is_over = self.slot.time > proposal.made.plus_millis(PROPOSAL_MS);
        if is_over || proposal.change.hash() != change {
            return Err(Rejection::NoSuchProposal);
        }
        let joins = proposal.change.join.iter().any(|card| card.address.peer == sender);
        if !joins && !reconfiguration.has(&sender) {
            return Err(Rejection::NotAValidator);
        }
        // C6 is policy: such an approval is valid, but gets neither a proposal nor a vote.
        if self.is_superseded(reconfiguration, proposal, &sender) {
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

    /// Removes the sender's approval of a proposal, or the proposal if it is the sender's (C8).
    pub(super) fn withdraw_approval(
        &mut self,
        sender: PeerId,
        proposer: PeerId,
        change: Hash,
    ) -> Result<(), Rejection> {
        let reconfiguration = self.writes.reconfiguration().ok_or(Rejection::OldRules)?;
        if !Features::of(reconfiguration.rules).fresh_approvals {
            return Err(Rejection::OldRules);
        }
        // Otherwise a validator could approve its own removal and then cancel it.
        if reconfiguration.preparing.as_ref().is_some_and(|next| next.change == change) {
            return Err(Rejection::AlreadyPreparing);
        }
        let proposal = self.writes.proposal(&proposer).ok_or(Rejection::NoSuchProposal)?;
        if proposal.change.hash() != change {
            return Err(Rejection::NoSuchProposal);
        }
        let mut proposal = proposal.clone();
        let key = StateKey::Proposal(proposer);
        if sender == proposer {
            self.writes.remove(key);
        } else if proposal.approvals.remove(&sender) {
            self.writes.set(key, StateEntry::Proposal(Box::new(proposal)));
        } else {
            return Err(Rejection::NotApproved);
        }
        Ok(())
    }

    /// From rules 3 on, clears the approvals of the selected proposals (C7).
    fn clear_approvals(
        &mut self,
        reconfiguration: &Reconfiguration,
        select: impl Fn(PeerId, &Proposal) -> bool,
    ) {
        if !Features::of(reconfiguration.rules).fresh_approvals {
            return;
        }
        for proposer in reconfiguration.peers() {
            let Some(proposal) = self.writes.proposal(&proposer) else { continue };
            if !select(proposer, proposal) {
                continue;
            }
            let cleared = Proposal { approvals: SortedSet::new(), ..proposal.clone() };
            self.writes.set(StateKey::Proposal(proposer), StateEntry::Proposal(Box::new(cleared)));
        }
    }

    /// Whether a proposal already has all its approvals while a change that is no older is being
    /// prepared. Any single approver could then cancel that change by approving again.
    ///
    /// If the prepared change's proposer has since replaced that proposal, its age is unknown. Then
    /// only the validators that it removes are kept from cancelling it.
    ///
    /// From rules 3 on there is no such proposal, because a preparation clears its approvals.
    fn is_superseded(
        &self,
        reconfiguration: &Reconfiguration,
        proposal: &Proposal,
        approver: &PeerId,
    ) -> bool {
        let Some(preparing) = &reconfiguration.preparing else { return false };
        let is_approved =
            |proposal: &Proposal| reconfiguration.lacks(proposal, None) == (0, Vec::new());
        if !is_approved(proposal) || preparing.change == proposal.change.hash() {
            return false;
        }
        match self.writes.proposal(&preparing.proposer) {
            Some(latest) if latest.change.hash() == preparing.change && is_approved(latest) => {
                latest.made >= proposal.made
            }
            Some(_) | None => {
                reconfiguration.has(approver)
                    && preparing.cards.iter().all(|card| card.address.peer != *approver)
            }
        }
    }

    /// Writes a proposal, and begins its preparation if it has enough approvals.
    fn set_proposal(&mut self, proposer: PeerId, proposal: Proposal) {
        let mut reconfiguration =
            self.writes.reconfiguration().expect("checked by the caller").clone();
        let (lacking, silent) = reconfiguration.lacks(&proposal, self.writes.generation());
        let (change, rules) = (proposal.change.hash(), proposal.change.rules);
        let cards = reconfiguration.after(&proposal.change).expect("checked when it was proposed");
        self.writes.set(StateKey::Proposal(proposer), StateEntry::Proposal(Box::new(proposal)));
        let is_prepared =
            reconfiguration.preparing.as_ref().is_some_and(|next| next.change == change);
        if lacking > 0 || !silent.is_empty() || is_prepared {
            return;
        }
        self.drop_preparation(&mut reconfiguration);
        self.clear_approvals(&reconfiguration, |other, _| other != proposer);
        let member =
            |card: &ValidatorCard| Member { peer: card.address.peer, sealing: card.sealing };
        let members = List::new(cards.iter().map(member).collect()).expect("counted above");
        let (epoch, since) = (Epoch(self.writes.meta().epoch.0 + 1), self.slot.height);
        let is_flawed = flaw!(VersionReused);
        let version = if is_flawed { 0 } else { reconfiguration.next_version };
        let next = Generation::open_from(epoch, version, members, since);
        reconfiguration.next_version += 1;
        reconfiguration.preparing = Some(Preparation {
            proposer,
            change,
            rules: rules.unwrap_or(reconfiguration.rules),
            cards: List::new(cards).expect("as many as there are members"),
            since,
        });
        self.writes.set(StateKey::NextGeneration, StateEntry::Generation(Box::new(next)));
        self.writes
            .set(StateKey::Reconfiguration, StateEntry::Reconfiguration(Box::new(reconfiguration)));
    }

    /// Runs at the end of a block: cancels a preparation that has timed out.
    pub(super) fn advance_preparation(&mut self) {
        let Some(reconfiguration) = self.writes.reconfiguration() else { return };
        let Some(preparation) = &reconfiguration.preparing else { return };
        let next = self.writes.next_generation();
        if self.slot.height <= preparation.until() || reconfiguration.is_ready(next) {
            return;
        }
        let (expired, mut reconfiguration) = (preparation.change, reconfiguration.clone());
        self.drop_preparation(&mut reconfiguration);
        // Otherwise one validator could restart it, and so clear the approvals of its own removal.
        self.clear_approvals(&reconfiguration, |_, proposal| proposal.change.hash() == expired);
        self.writes
            .set(StateKey::Reconfiguration, StateEntry::Reconfiguration(Box::new(reconfiguration)));
    }

    /// F2: cancels the preparation and all approvals, in the block that strands a roll. Only a
    /// quorum that knows of the dealer's fault can then cause a redraw.
    pub(super) fn restart_changes(&mut self) {
        let Some(reconfiguration) = self.writes.reconfiguration() else { return };
        if !Features::of(reconfiguration.rules).redraws {
            return;
        }
        let mut reconfiguration = reconfiguration.clone();
        self.drop_preparation(&mut reconfiguration);
        self.clear_approvals(&reconfiguration, |_, _| true);
        self.writes
            .set(StateKey::Reconfiguration, StateEntry::Reconfiguration(Box::new(reconfiguration)));
    }

    /// Ends a preparation. Its key versions are never reused: two sets that were dealt the same
    /// secrets could combine their shares to recover them.
    fn drop_preparation(&mut self, reconfiguration: &mut Reconfiguration) {
        reconfiguration.preparing = None;
        if let Some(next) = self.writes.next_generation().cloned() {
            reconfiguration.next_version = reconfiguration.next_version.max(next.version + 1);
            self.forget_generation(&next);
            self.writes.remove(StateKey::DiceKey(next.epoch, next.version));
            self.writes.remove(StateKey::NextGeneration);
        }
    }

    /// Whether rolls are paused because the next epoch is ready. All coins are then recorded before
    /// the epoch ends, so that each roll is settled by the validators that hold its key.
    pub(super) fn are_rolls_paused(&self) -> bool {
        let reconfiguration = self.writes.reconfiguration();
        reconfiguration
            .is_some_and(|reconfiguration| reconfiguration.is_ready(self.writes.next_generation()))
    }
}

impl From<ChangeError> for Rejection {
    fn from(bad: ChangeError) -> Self {
        Self::BadChange(bad)
    }
}

impl fmt::Display for ChangeError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotThere(peer) => {
                write!(formatter, "{} is not a validator, so it cannot leave", peer.short())
            }
            Self::There(peer) => write!(formatter, "{} is already a validator", peer.short()),
            Self::Card(peer, bad) => write!(formatter, "the card of {}: {bad}", peer.short()),
            Self::Count(0) => formatter.write_str("no validator would be left"),
            Self::Count(count) => {
                write!(formatter, "{count} validators exceed the limit of {MEMBERS}")
            }
            Self::OldRules(asked) => write!(
                formatter,
                "the network already has rules {asked} or later; this release supports up to \
                 rules {}",
                rules::NEWEST
            ),
        }
    }
}

impl core::error::Error for ChangeError {}
