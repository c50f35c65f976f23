//! The proposals and approvals that a validator may submit without a command: F7 and "Upgrades" in
//! `protocol/docs/epochs.md`.

use std::cmp::Reverse;

use bitcraps_protocol::block::View;
use bitcraps_protocol::chain::{Change, Operation, Proposal, State, rules};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::time::BlockTime;

use super::{FREEZE_VIEWS, quorum};

pub(crate) const PRECEDENCE_MS: u64 = 600_000;
pub(crate) const PROPOSAL_MS: u64 = 14 * 86_400_000;

/// The part of a final state on which these policies depend.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Governance {
    rules: u32,
    validators: usize,
    marked: SortedSet<PeerId>,
    proposals: SortedMap<PeerId, Proposal>,
    /// The rules of the epoch that is being prepared.
    prepared_rules: Option<u32>,
    has_stranded_rolls: bool,
    are_all_frozen: bool,
}

/// The local inputs of one validator's policies.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Local {
    pub(crate) own: PeerId,
    /// Its clock. If that is unknown, no proposal has expired or takes precedence.
    pub(crate) now: Option<BlockTime>,
    pub(crate) removes_dealers: bool,
    /// The rules that its operator has requested.
    pub(crate) requested: Option<u32>,
    /// The oldest rules that a validator's latest greeting announces.
    pub(crate) announced: u32,
}

/// The result of a check: the condition that forbids an operation.
type Permission = Result<(), &'static str>;

impl Governance {
    /// Reads the state after the block of `view`; `None` under rules 1.
    pub(crate) fn of(state: &State, view: View) -> Option<Self> {
        let council = state.reconfiguration()?;
        let key = state.generation()?;
        let rolls = state.meta().pending.iter();
        let stranded = rolls.filter(|it| it.epoch == key.epoch && it.key_version < key.version);
        let newest = stranded.map(|roll| roll.view).max();
        Some(Self {
            rules: council.rules,
            validators: council.cards.len(),
            marked: council.marks.keys().copied().collect(),
            proposals: state.proposals().map(|(by, it)| (by, it.clone())).collect(),
            prepared_rules: council.preparing.as_ref().map(|it| it.rules),
            has_stranded_rolls: newest.is_some(),
            are_all_frozen: newest.is_some_and(|it| view.0 >= it.0 + FREEZE_VIEWS),
        })
    }

    /// Checks an operation that a validator has submitted by itself.
    pub(crate) fn permits(&self, local: &Local, operation: &Operation) -> Permission {
        let (change, approved) = match operation {
            Operation::Propose { change } => (&**change, None),
            Operation::Approve { proposer, change } => {
                let found = self.proposals.get(proposer).filter(|it| it.change.hash() == *change);
                let proposal = found.filter(|it| local.is_open(it)).ok_or("it is not open")?;
                require(!local.has_approved(proposal), "it has already approved that")?;
                (&proposal.change, Some(proposal))
            }
            _ => return Err("no policy submits that"),
        };
        match change.rules {
            None => self.permits_removal(local, change, approved),
            Some(_) => self.permits_upgrade(local, change, approved),
        }
    }

    /// Whether a stranded roll keeps the prepared epoch from beginning.
    pub(crate) fn is_preparation_blocked(&self) -> bool {
        self.has_stranded_rolls && self.prepared_rules.is_some_and(|it| it < rules::REDRAW)
    }

    fn permits_removal(
        &self,
        local: &Local,
        change: &Change,
        approved: Option<&Proposal>,
    ) -> Permission {
        require(self.is_removal(change), "that does more than remove marked validators (F7)")?;
        require(local.removes_dealers, "its operator has turned that off (F7)")?;
        require(self.rules >= rules::REDRAW, "these rules have no redraw (F7)")?;
        require(self.has_stranded_rolls, "no roll is stranded (F7)")?;
        require(self.are_all_frozen, "a stranded roll is not frozen yet (F7)")?;
        require(self.prepared_rules.is_none(), "a change is being prepared (F7)")?;
        let tolerated = self.validators - quorum(self.validators);
        require(self.marked.len() <= tolerated, "more than f validators would leave (F7)")?;
        let has_precedence = self.proposals.values().any(|it| {
            let is_recent = local.now.is_some_and(|now| now.0 < it.made.0 + PRECEDENCE_MS);
            is_recent && local.has_approved(it) && !self.is_removal(&it.change)
        });
        require(!has_precedence, "it approves another proposal of the last ten minutes (F7)")?;

        let is_removal = |it: &&Proposal| local.is_open(it) && self.is_removal(&it.change);
        let has_proposed = self.proposals.get(&local.own).filter(is_removal).is_some();
        let Some(approved) = approved else {
            return require(!has_proposed, "it has already proposed the removal (F7)");
        };
        require(has_proposed, "it has not proposed the removal itself (F7)")?;
        let mut removals = self.proposals.values().filter(is_removal);
        let is_oldest = removals.all(|it| local.has_approved(it) || it.made >= approved.made);
        require(is_oldest, "an older removal lacks its approval (F7)")
    }

    fn permits_upgrade(
        &self,
        local: &Local,
        change: &Change,
        approved: Option<&Proposal>,
    ) -> Permission {
        require(change.rules == local.requested, "its operator has not requested these rules")?;
        require(change.rules > Some(self.rules), "the network has these rules")?;
        require(change.leave.is_empty() && change.join.is_empty(), "that changes validators too")?;
        let cancels = self.prepared_rules.is_some() && !self.is_preparation_blocked();
        require(!cancels, "a change is being prepared")?;
        let mut upgrades =
            self.proposals.values().filter(|it| local.is_open(it) && it.change == *change);
        if let Some(approved) = approved {
            let rank = |it: &Proposal| (Reverse(it.approvals.len()), it.made);
            let is_first = upgrades.all(|it| local.has_approved(it) || rank(it) >= rank(approved));
            return require(is_first, "another proposal of the upgrade comes first");
        }
        require(upgrades.next().is_none(), "the upgrade is already proposed")?;
        require(!self.proposals.contains_key(&local.own), "that replaces its own proposal")?;
        let is_supported = change.rules <= Some(local.announced) || self.has_stranded_rolls;
        require(is_supported, "a validator's greeting announces older rules")
    }

    fn is_removal(&self, change: &Change) -> bool {
        change.rules.is_none()
            && change.join.is_empty()
            && change.leave.iter().all(|peer| self.marked.contains(peer))
    }
}

impl Local {
    fn is_open(&self, proposal: &Proposal) -> bool {
        self.now.is_none_or(|now| now.0 <= proposal.made.0 + PROPOSAL_MS)
    }

    fn has_approved(&self, proposal: &Proposal) -> bool {
        proposal.approvals.contains(&self.own)
    }
}

const fn require(holds: bool, otherwise: &'static str) -> Permission {
    if holds { Ok(()) } else { Err(otherwise) }
}
