//! Checks what nodes write to their journals: certificates, final blocks, and the ends of epochs.

use bitcraps_protocol::block::{Header, ValidatorIndex, View};
use bitcraps_protocol::chain::{Body, Operation};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::consensus::{
    Block, Certificate, Certified, Decided, Ended, Finalization, Justification, Notarization,
    Nullification, Vote,
};
use bitcraps_protocol::identity::Epoch;
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::time::Time;

use super::{Check, Checks, Forgeries, Verdict};
use crate::adversary;
use crate::oracle::{self, Effects};

/// Votes that sound validators sign themselves are verified only in one of this many views. All
/// other votes are always verified.
const VERIFIED_VIEWS: u64 = 8;

impl Checks {
    /// Checks a record that a node writes.
    pub fn written(&mut self, now: Time, node: usize, entry: &Entry) {
        let epoch = self.terms.epoch_at(node);
        let verdict = match entry {
            Entry::Block(block) => {
                self.evidences.justified(block.header.epoch, block.header.justification);
                self.oracle.candidate(block);
                self.saw_proposal(block);
                self.terms.at(node).votes.stored(block);
                self.clocks.stored(now, &block.header);
                is_intact(block).and_then(|()| self.justification(epoch, &block.justification))
            }
            Entry::Certificate(certificate) => self.certificate(epoch, certificate),
            Entry::Barred { maximum } => {
                self.terms.recovered(node, *maximum);
                self.reach("validator recovered from amnesia");
                Ok(())
            }
            Entry::Vote(_) | Entry::Overridden | Entry::Part { .. } | Entry::Promises(_) => Ok(()),
            Entry::Ended(ended) => self.ended(node, ended),
            Entry::Base { header, .. } => self.agreement.decided(header),
            Entry::BaseInEpoch { header, ended, .. } => {
                let verdict = self.agreement.decided(header);
                verdict.and_then(|()| self.ended(node, ended))
            }
            Entry::Snapshot(certified) => self.certified(certified),
            Entry::Decided(decided) => self.decided(decided),
        };
        self.judge(now, node, verdict);
        self.follow(now, node);
    }

    /// Lets the oracle execute the final blocks that it can.
    fn follow(&mut self, now: Time, node: usize) {
        while self.violation.is_none() {
            match self.oracle.advance() {
                Ok(None) => return,
                Ok(Some((block, effects))) => {
                    let verdict = self.executed(now, &block, &effects);
                    self.judge(now, node, verdict);
                }
                Err((culprit, finding)) => self.judge(now, culprit.unwrap_or(node), Err(finding)),
            }
        }
    }

    /// Checks the end of an epoch, after which the node enters the next one.
    fn ended(&mut self, node: usize, Ended { end, remembers }: &Ended) -> Verdict {
        let epoch = end.block.header.epoch;
        let Some((closing, finalization)) = end.as_end().zip(end.finalization.as_ref()) else {
            let message = format!("epoch {} ends without a final closing block", epoch.0);
            return Err(Check::Certificate.broken(message));
        };
        self.justification(epoch, &end.block.justification)?;
        self.notarization(epoch, &end.notarization)?;
        self.finalization(epoch, finalization)?;
        if let Some(forgeries) = &mut self.forgeries {
            forgeries.end(self.terms.of_mut(epoch)?, end)?;
        }
        self.agreement.ended(&closing)?;
        self.terms.end(epoch, &closing)?;
        if self.terms.epoch_at(node) != closing.epoch {
            self.terms.enter(node, closing.epoch);
            self.evidences.restarted(node);
            self.reach("epoch ended");
            if !remembers {
                self.reach("epoch begun with votes forgotten");
            }
        }
        Ok(())
    }

    /// Records that a sound node's vote has become durable and may be sent.
    pub fn promised(&mut self, now: Time, node: usize, vote: Vote) {
        let epoch = self.terms.epoch_of(node, &vote);
        let verdict = self.own_vote(node, epoch, &vote);
        self.judge(now, node, verdict);
    }

    fn own_vote(&mut self, node: usize, epoch: Epoch, vote: &Vote) -> Verdict {
        let term = self.terms.of_mut(epoch)?;
        let guards = term.votes.durable(*vote);
        term.shares.promised(node, vote);
        let view = vote.view();
        let is_leader_sound = term.leader(view).is_some_and(|it| !self.faulty.contains(&it));
        let proposer =
            if is_leader_sound || self.overhears { term.follows_leader(vote) } else { Ok(()) };
        let is_sampled = view.0.saturating_sub(term.base.0) % VERIFIED_VIEWS == 1;
        let is_trusted = !is_sampled && term.node(vote.voter) == Some(node);
        self.check_vote(epoch, vote, is_trusted).and(guards).and(proposer)
    }

    /// Checks a vote that a sound node accepts.
    fn vote(&mut self, epoch: Epoch, vote: &Vote) -> Verdict {
        self.check_vote(epoch, vote, false)
    }

    fn check_vote(&mut self, epoch: Epoch, vote: &Vote, is_trusted: bool) -> Verdict {
        let term = self.terms.of_mut(epoch)?;
        if term.votes.is_known(vote) {
            return Ok(());
        }
        if !is_trusted && !term.is_signed(vote) {
            let message = format!("the signature of {vote:?} does not verify");
            return Err(Check::Certificate.broken(message));
        }
        self.tally.votes += 1;
        let sound = term.node(vote.voter).is_some_and(|voter| !self.faulty.contains(&voter));
        term.votes.seen(vote, sound)
    }

    fn notarization(&mut self, epoch: Epoch, notarization: &Notarization) -> Verdict {
        let votes: Vec<Vote> = notarization.votes().collect();
        self.quorum(epoch, &votes, "notarization")
    }

    fn nullification(&mut self, epoch: Epoch, nullification: &Nullification) -> Verdict {
        let votes: Vec<Vote> = nullification.votes().collect();
        self.quorum(epoch, &votes, "nullification")?;
        // A wrong value shows only if a hostile leader builds on an old block in just that view.
        let (stated, held) = (nullification.highest().0, oracle::highest(nullification));
        if stated != held {
            let message = format!("a nullification is said to hold view {stated}, not {held}");
            return Err(Check::Certificate.broken(message));
        }
        if self.nullified.insert((epoch, nullification.view)) {
            self.tally.nullified += 1;
            if let Some(forgeries) = &mut self.forgeries {
                forgeries.nullification(self.terms.of_mut(epoch)?, nullification)?;
            }
        }
        self.agreement.nullified(epoch, nullification.view, View(oracle::highest(nullification)))
    }

    fn finalization(&mut self, epoch: Epoch, finalization: &Finalization) -> Verdict {
        let votes: Vec<Vote> = finalization.votes().collect();
        self.quorum(epoch, &votes, "finalization")?;
        self.agreement.certified(epoch, finalization.view, finalization.block)
    }

    /// Checks the votes of a certificate, independently of the code of the nodes.
    fn quorum(&mut self, epoch: Epoch, votes: &[Vote], what: &str) -> Verdict {
        let quorum = self.terms.of_mut(epoch)?.quorum();
        let voters: SortedSet<ValidatorIndex> = votes.iter().map(|vote| vote.voter).collect();
        if voters.len() < quorum {
            let message = format!("a {what} has {} voters, and a quorum is {quorum}", voters.len());
            return Err(Check::Certificate.broken(message));
        }
        votes.iter().try_for_each(|vote| self.vote(epoch, vote))
    }

    fn certificate(&mut self, epoch: Epoch, certificate: &Certificate) -> Verdict {
        match certificate {
            Certificate::Notarization(notarization) => self.notarization(epoch, notarization),
            Certificate::Nullification(nullification, highest) => {
                self.nullification(epoch, nullification)?;
                let base = self.terms.of_mut(epoch)?.base;
                let shown = highest.as_ref().map_or(base, |highest| highest.view);
                let held = oracle::highest(nullification);
                if shown.0 < held {
                    let message = format!(
                        "the nullification of view {} is accepted with the notarization of view \
                         {shown}, although its voters hold that of view {held}",
                        nullification.view
                    );
                    return Err(Check::Certificate.broken(message));
                }
                highest.iter().try_for_each(|highest| self.notarization(epoch, highest))
            }
        }
    }

    fn justification(&mut self, epoch: Epoch, justification: &Justification) -> Verdict {
        justification.parent.iter().try_for_each(|parent| self.notarization(epoch, parent))?;
        justification.skipped.iter().try_for_each(|skipped| self.nullification(epoch, skipped))
    }

    fn certified(&mut self, certified: &Certified) -> Verdict {
        let Certified { header, notarization, descendants, finalization } = certified;
        let mut tip = header;
        self.agreement.decided(tip)?;
        for descendant in descendants.iter() {
            tip = descendant;
            self.agreement.decided(tip)?;
        }
        if (notarization.block, finalization.block) != (header.hash(), tip.hash()) {
            let message = format!(
                "the certificates of the snapshot of height {} are for other blocks",
                header.height
            );
            return Err(Check::Certificate.broken(message));
        }
        if descendants
            .iter()
            .zip([header].into_iter().chain(descendants.iter()))
            .any(|(child, parent)| child.parent.hash != parent.hash())
        {
            let message =
                format!("the headers of the snapshot of height {} are no chain", header.height);
            return Err(Check::Certificate.broken(message));
        }
        self.notarization(header.epoch, notarization)?;
        self.finalization(header.epoch, finalization)?;
        self.oracle.finalized(header);
        Ok(())
    }

    fn decided(&mut self, decided: &Decided) -> Verdict {
        let Decided { block, notarization, finalization } = decided;
        let (header, epoch) = (&block.header, block.header.epoch);
        self.agreement.decided(header)?;
        let own = (header.view, header.hash());
        if (notarization.view, notarization.block) != own
            || finalization.as_ref().is_some_and(|it| (it.view, it.block) != own)
        {
            let message = format!(
                "the certificates of the block of height {} are for other blocks",
                header.height
            );
            return Err(Check::Certificate.broken(message));
        }
        if header.height > self.oracle.height() && finalization.is_none() {
            self.reach("final by a descendant");
        }
        self.justification(epoch, &block.justification)?;
        self.notarization(epoch, notarization)?;
        finalization.iter().try_for_each(|it| self.finalization(epoch, it))?;
        if let Some(forgeries) = &mut self.forgeries {
            forgeries.decided(self.terms.of_mut(epoch)?, decided)?;
        }
        self.oracle.candidate(block);
        self.oracle.finalized(header);
        Ok(())
    }

    /// Checks and counts what a final block has done, once.
    fn executed(&mut self, now: Time, block: &Block, effects: &Effects) -> Verdict {
        let header = &block.header;
        match header.view.0 - header.parent.view.0 - 1 {
            0 => {}
            1 => self.reach("view skipped"),
            _ => self.reach("several views skipped at once"),
        }
        self.finals.entry(header.height).or_insert((now, 0)).1 = block.body.len();
        crate::tested::counters(self.oracle.model()).for_each(|name| self.reach(name));
        self.clocks.decided(now, block)?;
        let body = Body::decode(&block.body).expect("the oracle has decoded it");
        self.pace.body(now, &body)?;
        Forgeries::justification(self.terms.of_mut(header.epoch)?, block)?;
        // An opening carries votes of the epoch before its own.
        let signers = adversary::end_in(block).map_or(header.epoch, |end| end.block.header.epoch);
        if let Some(forgeries) = &mut self.forgeries {
            forgeries.block(&self.oracle, self.terms.of_mut(signers)?, block, &body)?;
        }
        for executed in &effects.executed {
            self.check_unattended(&executed.id, &executed.transaction)?;
            if let Operation::Bet { bet, .. } = executed.transaction.operation {
                *self.tally.bets.entry(bet.to_string()).or_default() += 1;
            }
        }
        for record in body.key_generation.iter().filter_map(adversary::read) {
            self.keys.record(record)?;
        }
        effects.tables.iter().for_each(|it| self.reach(super::closing::counter(&it.event)));
        if effects.removed_accounts > 0 {
            self.reach("empty account removed");
        }
        if !body.rolls.is_empty() {
            self.reach("the house threw the dice");
        }
        Ok(())
    }
}

/// Checks that a block's body and justification are those that its header commits to.
fn is_intact(Block { header, body, justification }: &Block) -> Verdict {
    if (header.body, header.justification) == (Header::body_hash(body), justification.hash()) {
        return Ok(());
    }
    Err(Check::Linkage.broken(format!("a block of view {} does not match its header", header.view)))
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::block::{Closing, Height, Parent};
    use bitcraps_protocol::consensus::Statement;
    use bitcraps_protocol::identity::Context;
    use bitcraps_protocol::time::BlockTime;
    use bitcraps_protocol::wire::{Hash, List};

    use super::super::Heard;
    use super::super::tests::{caught, world};
    use super::*;
    use crate::world::World;

    fn vote(world: &World, voter: u16, signer: usize, block: u8) -> Vote {
        let (view, block, time) = (View(3), Hash([block; 32]), BlockTime(0));
        let context = Context { network: world.genesis().network(), epoch: Epoch(0) };
        let keypair = &world.nodes[signer].keypair;
        let statement = Statement::Notarize { view, block, time };
        statement.sign(ValidatorIndex(voter), keypair, &context).into_inner()
    }

    #[test]
    fn certificate_needs_a_quorum_of_valid_votes() {
        let mut world = world();
        let votes = |votes: &[(u16, usize)]| -> Vec<Vote> {
            votes.iter().map(|(voter, signer)| vote(&world, *voter, *signer, 7)).collect()
        };
        let sets = [
            (votes(&[(0, 0), (1, 1), (2, 2)]), None),
            (votes(&[(1, 1), (2, 2)]), Some(Check::Certificate)),
            (votes(&[(0, 0), (1, 1), (3, 2)]), Some(Check::Certificate)),
        ];
        for voter in [1, 2] {
            let vote = vote(&world, voter, usize::from(voter), 7);
            world.checks.promised(Time::ZERO, usize::from(voter), vote);
        }
        for (votes, expected) in sets {
            let notarization = Notarization::forge(View(3), Hash([7; 32]), &votes);
            let certificate = Certificate::Notarization(notarization.expect("votes for one block"));
            world.checks.written(Time::ZERO, 1, &Entry::Certificate(certificate));
            assert_eq!(caught(&mut world.checks), expected, "{votes:?}");
        }
    }

    #[test]
    fn a_vote_for_a_block_that_the_leader_did_not_sign_is_detected() {
        let mut world = world();
        world.checks.overhears = true;
        let leader = world.checks.leader(1, View(3)).expect("every view has a leader");
        let proposal = vote(&world, leader as u16, leader, 7);
        let forged = vote(&world, leader as u16, (leader + 1) % 4, 8);
        [proposal, forged].iter().for_each(|vote| world.checks.terms.at(1).heard(vote));
        let voters = (1..4).filter(|voter| *voter != leader);
        for (voter, (block, expected)) in voters.zip([(7, None), (8, Some(Check::Proposer))]) {
            let vote = vote(&world, voter as u16, voter, block);
            world.checks.promised(Time::ZERO, voter, vote);
            assert_eq!(caught(&mut world.checks), expected);
        }
    }

    #[test]
    fn a_proposal_counts_although_the_same_event_ended_its_epoch() {
        let mut world = world();
        let is_hostile = |view: &View| world.checks.leader(1, *view) == Some(0);
        let view = (1..).map(View).find(is_hostile).expect("everybody leads");
        let context = Context { network: world.genesis().network(), epoch: Epoch(0) };
        let statement = Statement::Notarize { view, block: Hash([7; 32]), time: BlockTime(0) };
        let [proposal, vote] = [0, 1].map(|voter| {
            let keypair = &world.nodes[usize::from(voter)].keypair;
            statement.sign(ValidatorIndex(voter), keypair, &context).into_inner()
        });
        let closing = Closing {
            last: Parent { view: View(0), hash: context.network },
            height: Height(0),
            epoch: Epoch(1),
            rules: 2,
            validators: List::new(world.nodes.iter().map(|it| it.keypair.peer()).collect())
                .unwrap(),
        };
        let checks = &mut world.checks;
        checks.terms.end(Epoch(0), &closing).unwrap();
        checks.began_in(1, Epoch(1));
        let heard = Heard { vote: proposal, justification: None, window: (View(1), View(64)) };
        checks.heard(Time::ZERO, 1, heard);
        checks.promised(Time::ZERO, 1, vote);
        assert_eq!(caught(checks), None);
    }

    #[test]
    fn honest_votes_must_be_durable_and_consistent() {
        let mut world = world();
        let [first, second] = [7, 8].map(|block| vote(&world, 1, 1, block));
        let [by_hostile, other] = [7, 8].map(|block| vote(&world, 0, 0, block));
        for vote in [by_hostile, other] {
            assert_eq!(world.checks.vote(Epoch(0), &vote), Ok(()), "its own affair");
        }
        let verdict = world.checks.vote(Epoch(0), &first);
        assert_eq!(verdict.err().map(|(check, _)| check), Some(Check::Durability));
        let mut world = super::super::tests::world();
        world.checks.promised(Time::ZERO, 1, first);
        assert_eq!(caught(&mut world.checks), None);
        world.checks.promised(Time::ZERO, 1, second);
        assert_eq!(caught(&mut world.checks), Some(Check::VoteDiscipline));
    }
}
