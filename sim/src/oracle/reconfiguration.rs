//! Changes of validators: proposals, approvals, preparation, accusations, and the opening of the
//! next epoch. Comments cite the rules of `protocol/docs/epochs.md`.

use std::sync::Arc;

use bitcraps_protocol::beacon::generation::{self, Stage};
use bitcraps_protocol::block::{Closing, Header, Height, ValidatorIndex, View};
use bitcraps_protocol::chain::{
    Accusation, Change, Offence, Preparation, Proposal, Reconfiguration, ValidatorCard,
};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::consensus::{Decided, Statement};
use bitcraps_protocol::identity::{Epoch, PeerId};
use bitcraps_protocol::wire::{Hash, List, decode};

use super::crypto::{self, Verifier, hash, hash_bytes, quorum};
use super::model::{Model, peers};
use super::{Illegal, keygen, require, rules};

/// The refusal of V5, which is a voting policy and not a validity rule.
pub(crate) const MAY_BE_RESTORED: Illegal = "the validators may have gone back in time";

const JUMP_VIEWS: u64 = 1 << 20;
const MOST_VALIDATORS: usize = 128;
const PROPOSAL_MS: u64 = 14 * 86_400_000;

/// Proposals (C1 to C9).
impl Model {
    pub(super) fn propose(&mut self, proposer: PeerId, change: &Change) -> Result<(), Illegal> {
        let present = self.current_reconfiguration()?.rules;
        require(self.validates(&proposer), "the proposer is no validator")?;
        require(change.rules.is_none_or(|rules| rules > present), "the rules are not newer")?;
        require(change.join.iter().all(|card| self.is_valid_card(card)), "a card is invalid")?;
        self.cards_after(change)?;
        let proposal =
            Proposal { change: change.clone(), approvals: [proposer].into(), made: self.slot.time };
        self.proposals.insert(proposer, proposal);
        self.prepare_if_approved(proposer)
    }

    pub(super) fn approve(
        &mut self,
        sender: PeerId,
        proposer: PeerId,
        change: Hash,
    ) -> Result<(), Illegal> {
        let proposal = self.proposals.get(&proposer).ok_or("there is no such proposal")?;
        require(hash("change", &proposal.change) == change, "the proposal is for another change")?;
        require(self.slot.time.0 <= proposal.made.0 + PROPOSAL_MS, "the proposal has expired")?;
        let joins = peers(&proposal.change.join).contains(&sender);
        require(joins || self.validates(&sender), "the sender neither validates nor joins")?;
        require(!self.revives(proposal, &sender), "it revives a superseded change")?;
        self.proposals.entry(proposer).and_modify(|it| _ = it.approvals.insert(sender));
        self.prepare_if_approved(proposer)
    }

    /// C8.
    pub(super) fn withdraw_approval(
        &mut self,
        sender: PeerId,
        proposer: PeerId,
        change: Hash,
    ) -> Result<(), Illegal> {
        require(self.features.fresh_approvals, "these rules have no withdrawals")?;
        require(self.preparing().is_none_or(|it| it.change != change), "it is being prepared")?;
        let proposal = self.proposals.get_mut(&proposer).ok_or("there is no such proposal")?;
        require(hash("change", &proposal.change) == change, "the proposal is for another change")?;
        if sender == proposer {
            self.proposals.remove(&proposer);
            return Ok(());
        }
        require(proposal.approvals.remove(&sender), "the sender has not approved it")
    }

    /// C7.
    fn clear_approvals(&mut self, is_cleared: impl Fn(&PeerId, &Proposal) -> bool) {
        for (proposer, proposal) in &mut self.proposals {
            if self.features.fresh_approvals && is_cleared(proposer, proposal) {
                proposal.approvals.clear();
            }
        }
    }

    /// C6. Honest validators do not vote for such an approval, so no quorum does.
    fn revives(&self, proposal: &Proposal, sender: &PeerId) -> bool {
        let Some(preparing) = self.preparing() else { return false };
        let is_prepared = |it: &Proposal| hash("change", &it.change) == preparing.change;
        if self.features.fresh_approvals || is_prepared(proposal) || !self.is_approved(proposal) {
            return false;
        }
        match self.proposals.get(&preparing.proposer) {
            Some(prepared) if is_prepared(prepared) && self.is_approved(prepared) => {
                proposal.made <= prepared.made
            }
            Some(_) | None => self.validates(sender) && !peers(&preparing.cards).contains(sender),
        }
    }

    /// C3, and V3 for a change that only removes marked validators.
    fn is_approved(&self, Proposal { change, approvals, .. }: &Proposal) -> bool {
        let count = self.cards.len();
        let most = if self.features.fresh_approvals { count - quorum(count) } else { count };
        let only_removes_marked = change.join.is_empty()
            && change.rules.is_none()
            && change.leave.iter().all(|peer| self.is_marked(peer))
            && self.preparing().is_none_or(|it| it.change == hash("change", change))
            && self
                .cards_after(change)
                .is_ok_and(|it| it.len() < count && count - it.len() <= most);
        // F2.
        let redraws = self.features.redraws && self.pending.iter().any(|it| self.is_stranded(it));
        let needed = if only_removes_marked && !redraws { 1 } else { quorum(count) };
        approvals.iter().filter(|peer| self.validates(peer)).count() >= needed
            && change.join.iter().all(|card| approvals.contains(&card.address.peer))
    }

    /// C1, C4 and V3.
    fn cards_after(&self, change: &Change) -> Result<Vec<ValidatorCard>, Illegal> {
        require(change.leave.iter().all(|peer| self.validates(peer)), "a stranger is to leave")?;
        let mut joining = change.join.iter().copied();
        let keep = |card: &ValidatorCard| {
            if change.leave.contains(&card.address.peer) { joining.next() } else { Some(*card) }
        };
        let mut cards: Vec<ValidatorCard> = self.cards.iter().filter_map(keep).collect();
        cards.extend(joining);
        require(
            SortedSet::from_iter(peers(&cards)).len() == cards.len(),
            "a validator is named twice",
        )?;
        require((1..=MOST_VALIDATORS).contains(&cards.len()), "too few or too many validators")?;
        let first = cards[0];
        cards.retain(|card| !self.is_marked(&card.address.peer));
        Ok(if cards.is_empty() { vec![first] } else { cards })
    }

    pub(super) fn is_valid_card(&self, card: &ValidatorCard) -> bool {
        let (bytes, signature) = crypto::split_signature(card);
        let verifier = Verifier { network: Hash([0; 32]), stand_in: None };
        crypto::has_work(&card.address, self.work_bits)
            && verifier.verify(&card.address.peer, "card", Epoch(0), &bytes, &signature)
    }

    fn current_reconfiguration(&mut self) -> Result<&mut Reconfiguration, Illegal> {
        self.reconfiguration
            .as_mut()
            .filter(|_| self.features.reconfiguration)
            .ok_or("these rules have no reconfiguration")
    }

    pub(super) fn validates(&self, peer: &PeerId) -> bool {
        self.cards.iter().any(|card| card.address.peer == *peer)
    }
}

/// Preparation (P1 to P5) and the end of an epoch (E1 to E6).
impl Model {
    fn prepare_if_approved(&mut self, proposer: PeerId) -> Result<(), Illegal> {
        let proposal = &self.proposals[&proposer];
        let (change, rules) = (hash("change", &proposal.change), proposal.change.rules);
        if !self.is_approved(proposal) || self.preparing().is_some_and(|it| it.change == change) {
            return Ok(());
        }
        let cards = List::new(self.cards_after(&proposal.change)?).expect("they were counted");
        self.cancel_preparation();
        self.clear_approvals(|by, _| *by != proposer);
        let (next, since) = (self.next_epoch(), self.slot.height);
        let reconfiguration = self.current_reconfiguration()?;
        let run = keygen::begin(next, reconfiguration.next_version, &cards, since);
        let rules = rules.unwrap_or(reconfiguration.rules);
        reconfiguration.preparing = Some(Preparation { proposer, change, rules, cards, since });
        reconfiguration.next_version += 1;
        self.generations.insert(next, run);
        Ok(())
    }

    /// P4, at the end of a block.
    pub(super) fn lapse_preparation(&mut self) {
        let until = self.preparing().map(|it| it.since.0 + 8 * (32 + it.cards.len() as u64));
        if until.is_some_and(|until| self.slot.height.0 > until) && !self.is_next_epoch_ready() {
            let expired = self.preparing().map(|it| it.change);
            self.clear_approvals(|_, it| Some(hash("change", &it.change)) == expired);
            self.cancel_preparation();
        }
    }

    /// F2, in a block that has retired the dice key of this version.
    pub(super) fn after_retirement(&mut self, version: u32) {
        let mut keys = self.pending.iter().map(|roll| (roll.epoch, roll.key_version));
        if self.features.redraws && keys.any(|key| key == (self.epoch, version)) {
            self.clear_approvals(|_, _| true);
            self.cancel_preparation();
        }
    }

    /// P2: the versions of a cancelled preparation are not used again.
    fn cancel_preparation(&mut self) {
        let next = self.next_epoch();
        let Some((run, reconfiguration)) =
            self.generations.remove(&next).zip(self.reconfiguration.as_mut())
        else {
            return;
        };
        (reconfiguration.preparing, reconfiguration.next_version) = (None, run.version + 1);
        self.dice_keys.retain(|(epoch, _), _| *epoch != next);
        self.deals.retain(|(epoch, ..), _| *epoch != next);
    }

    /// P3.
    pub(super) fn is_next_epoch_ready(&self) -> bool {
        self.generations.get(&self.next_epoch()).is_some_and(|run| {
            let mut members = (0..).map(ValidatorIndex).zip(run.members.iter());
            let has_share = |index| run.attested.contains(&index) && !run.excluded.contains(&index);
            run.stage == Stage::Active
                && run.attested.len() >= quorum(run.members.len())
                && members.all(|(index, member)| has_share(index) || self.validates(&member.peer))
        })
    }

    /// E1: whether no further ordinary block is valid in this epoch.
    pub(crate) fn must_close(&self) -> bool {
        self.must_close_after(self.slot.view)
    }

    pub(super) fn must_close_after(&self, last: View) -> bool {
        self.is_next_epoch_ready()
            && self.preparing().is_some_and(|next| self.rolls_allow_end(last, next.rules))
    }

    /// E6.
    pub(super) fn open_epoch(&mut self, header: &Header, end: Decided) -> Result<(), Illegal> {
        let (rules, cards) = match self.preparing() {
            Some(preparing) if self.must_close_after(header.parent.view) => {
                (preparing.rules, preparing.cards.clone())
            }
            None if !self.features.reconfiguration => {
                // The first change may name any later rules.
                let rules = closing_of(&end).map_or(0, |it| it.rules).max(2);
                require(self.rolls_allow_end(header.parent.view, rules), "a roll is pending")?;
                (
                    rules,
                    List::new(self.cards.to_vec()).map_err(|_| "there are too many validators")?,
                )
            }
            Some(_) | None => return Err("the epoch before it is not over"),
        };
        let (epoch, validators) = (self.next_epoch(), peers(&cards));
        let closing = Closing {
            last: header.parent,
            height: Height(header.height.0 - 1),
            epoch,
            rules,
            validators: List::new(validators.clone()).expect("at most 128"),
        };
        self.check_end(&end, &closing)?;

        self.features = rules::features(rules).ok_or("the oracle does not model its rules")?;
        self.name_faulty_dealers();
        self.generations.remove(&self.epoch);
        let first_run = || keygen::begin(epoch, 0, &cards, header.height);
        let version = self.generations.entry(epoch).or_insert_with(first_run).version;
        self.dice_key =
            self.dice_keys.get(&(epoch, version)).map(|key| (version, hash("dice key", &**key)));
        (self.epoch, self.cards) = (epoch, cards.to_vec().into());
        self.validators = hash("validators", &validators);
        let mut marks = self
            .reconfiguration
            .take()
            .map(|reconfiguration| reconfiguration.marks)
            .unwrap_or_default();
        marks.retain(|peer, _| validators.contains(peer));
        self.reconfiguration =
            Some(Reconfiguration { rules, cards, preparing: None, next_version: 0, marks });
        self.proposals.clear();
        for peer in validators {
            self.account(peer);
            self.remove_application(&peer);
        }
        self.ends.push(Arc::new(end));
        Ok(())
    }

    /// E2 and E3.
    fn check_end(&self, end: &Decided, expected: &Closing) -> Result<(), Illegal> {
        let (header, body) = (&end.block.header, &end.block.body);
        require(
            closing_of(end).as_ref() == Some(expected),
            "its end names another block, rules or validators",
        )?;
        let is_intact = header.body == hash_bytes("block body", body)
            && header.justification == hash("justification", &end.block.justification);
        require(is_intact && header.epoch == self.epoch, "its end has a wrong header")?;
        let finalization = end.finalization.as_ref().ok_or("its end has no finalization")?;
        let (block, validators) = ((header.view, hash("block header", header)), self.validators());
        let is_certified = (finalization.view, finalization.block) == block
            && (end.notarization.view, end.notarization.block) == block
            && self.verifier.is_quorum(&validators, self.epoch, finalization.votes())
            && self.verifier.is_quorum(&validators, self.epoch, end.notarization.votes());
        require(is_certified, "no quorum has certified its end")
    }

    pub(super) fn preparing(&self) -> Option<&Preparation> {
        self.reconfiguration.as_ref()?.preparing.as_ref()
    }

    pub(super) const fn next_epoch(&self) -> Epoch {
        Epoch(self.epoch.0 + 1)
    }
}

/// Evidence (V1 to V4).
impl Model {
    pub(super) fn accuse(
        &mut self,
        accused: PeerId,
        accusation: &Accusation,
    ) -> Result<(), Illegal> {
        self.current_reconfiguration()?;
        require(self.validates(&accused), "the accused is no validator")?;
        require(!self.is_marked(&accused), "the accused is marked already")?;
        let deal_in = |signed| {
            let record = self.record_by(&accused, signed);
            let is_deal =
                |it: &generation::Record| matches!(it.statement, generation::Statement::Deal(_));
            record.filter(is_deal).ok_or("it shows no deal by the accused")
        };
        let (epoch, offence) = match accusation {
            Accusation::Votes { epoch, votes } => {
                let (first, second) = (votes.first, votes.second);
                let is_signed = |vote| self.verifier.is_vote_of(&accused, *epoch, vote);
                require(
                    contradict(&first.statement, &second.statement),
                    "the votes are consistent",
                )?;
                require(is_signed(&first) && is_signed(&second), "the accused did not sign both")?;
                (*epoch, Offence::TwoVotes)
            }
            Accusation::TwoDeals { first, second } => {
                let (first, second) = (deal_in(first)?, deal_in(second)?);
                let is_one_run = (first.epoch, first.version) == (second.epoch, second.version);
                require(
                    is_one_run && first.statement != second.statement,
                    "the deals are consistent",
                )?;
                (first.epoch, Offence::TwoDeals)
            }
            Accusation::BadDeal { deal } => (deal_in(deal)?.epoch, Offence::BadDeal),
        };
        let is_recent = self.epoch.0.checked_sub(epoch.0).is_some_and(|age| age <= 1);
        require(is_recent, "the proof is not from this epoch or the last")?;
        // V5.
        let tolerates_none = |epoch: u64| {
            let closing =
                self.ends.get(epoch.saturating_sub(1) as usize).and_then(|it| closing_of(it));
            closing.is_some_and(|it| it.validators.len() < 4)
        };
        let has_jumped_since = |epoch: u64| {
            let start = epoch.checked_sub(1).and_then(|it| closing_of(self.ends.get(it as usize)?));
            let skipped = start.map_or(0, |it| it.last.view.0.saturating_sub(it.height.0));
            self.slot.view.0 >= self.slot.height.0 + skipped + JUMP_VIEWS
        };
        let spans_jump = |statement| {
            matches!(statement, Statement::Nullify { view, highest }
                if view.0.saturating_sub(highest.0) >= JUMP_VIEWS)
        };
        let has_jump_vote = matches!(accusation, Accusation::Votes { votes, .. }
            if spans_jump(votes.first.statement) || spans_jump(votes.second.statement));
        let previous = epoch.0.saturating_sub(1);
        let may_be_honest = match offence {
            Offence::TwoVotes => {
                tolerates_none(epoch.0) || has_jump_vote && has_jumped_since(epoch.0)
            }
            Offence::TwoDeals => {
                tolerates_none(epoch.0) || tolerates_none(previous) || has_jumped_since(previous)
            }
            _ => false,
        };
        require(!may_be_honest, MAY_BE_RESTORED)?;
        self.mark(accused, offence);
        Ok(())
    }

    /// Marks a validator, once.
    pub(super) fn mark(&mut self, guilty: PeerId, offence: Offence) {
        if self.validates(&guilty)
            && let Some(reconfiguration) = &mut self.reconfiguration
        {
            reconfiguration.marks.entry(guilty).or_insert(offence);
        }
    }

    fn is_marked(&self, peer: &PeerId) -> bool {
        self.reconfiguration
            .as_ref()
            .is_some_and(|reconfiguration| reconfiguration.marks.contains_key(peer))
    }
}

fn closing_of(end: &Decided) -> Option<Closing> {
    decode(end.block.body.strip_prefix(&[127, 0])?, usize::MAX).ok()
}

/// Whether two statements of one validator contradict each other (rules S1 to S3 in
/// `protocol/docs/consensus.md`).
pub(crate) fn contradict(one: &Statement, other: &Statement) -> bool {
    use Statement::{Finalize, Notarize, Nullify};
    match (*one, *other) {
        (Notarize { view, .. }, Notarize { view: of, .. })
        | (Nullify { view, .. }, Nullify { view: of, .. }) => view == of && one != other,
        (Finalize { view, block }, Finalize { view: of, block: another })
        | (Notarize { view, block, .. }, Finalize { view: of, block: another })
        | (Finalize { view, block }, Notarize { view: of, block: another, .. }) => {
            view == of && block != another
        }
        (Nullify { view, highest }, Finalize { view: finalized, .. })
        | (Finalize { view: finalized, .. }, Nullify { view, highest }) => {
            highest < finalized && finalized <= view
        }
        (Notarize { .. }, Nullify { .. }) | (Nullify { .. }, Notarize { .. }) => false,
    }
}
