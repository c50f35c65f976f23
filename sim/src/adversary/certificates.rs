//! Certificates that fall just short of a quorum, for statements of a hostile node's choice.

use bitcraps_protocol::block::{Header, ValidatorIndex, View};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::consensus::{
    Block, Decided, Finalization, Notarization, Nullification, Statement, Vote,
};
use bitcraps_protocol::identity::{Context, Epoch};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::Packet;

use super::forge::{Forger, vote_of};

impl Forger {
    /// Returns `block` with a forged notarization and a forged finalization.
    pub(super) fn decided(&self, block: Block, heard: &[Packet], rng: &mut Rng) -> Option<Decided> {
        let notarization = self.notarization(&block.header, heard, rng)?;
        let finalization = Some(self.finalization(&block.header, heard, rng)?);
        Some(Decided { block, notarization, finalization })
    }

    pub(super) fn notarization(
        &self,
        header: &Header,
        heard: &[Packet],
        rng: &mut Rng,
    ) -> Option<Notarization> {
        let (view, block, time) = (header.view, header.hash(), header.time);
        let votes = self.false_quorum(Statement::Notarize { view, block, time }, heard, rng);
        Notarization::forge(view, block, &votes)
    }

    pub(super) fn finalization(
        &self,
        header: &Header,
        heard: &[Packet],
        rng: &mut Rng,
    ) -> Option<Finalization> {
        let (view, block) = (header.view, header.hash());
        let votes = self.false_quorum(Statement::Finalize { view, block }, heard, rng);
        Finalization::forge(view, block, &votes)
    }

    pub(super) fn nullification(
        &self,
        view: View,
        heard: &[Packet],
        rng: &mut Rng,
    ) -> Option<Nullification> {
        let statement = Statement::Nullify { view, highest: View(0) };
        Nullification::forge(view, &self.false_quorum(statement, heard, rng))
    }

    /// Returns the real votes for `statement`, at most one fewer than a quorum, and fills the gap
    /// in a way that one check of certificates must notice.
    fn false_quorum(&self, statement: Statement, heard: &[Packet], rng: &mut Rng) -> Vec<Vote> {
        let (quorum, own) = (self.quorum, self.sign(statement));
        let heard: Vec<Vote> = heard.iter().filter_map(vote_of).collect();
        let is_real = |vote: &&Vote| vote.voter != own.voter && agree(&vote.statement, &statement);
        let real: SortedMap<_, _> =
            heard.iter().filter(is_real).map(|it| (it.voter, *it)).collect();
        let all = self.member.map(|_| own).into_iter().chain(real.into_values());
        let mut votes: Vec<Vote> = all.take(quorum - 1).collect();
        let is_missing = |index: &ValidatorIndex| votes.iter().all(|vote| vote.voter != *index);
        let missing: Vec<_> = self.validators.indexes().filter(is_missing).collect();
        let (gap, way) = (quorum - votes.len(), rng.below(6));
        for voter in missing.into_iter().take(gap) {
            let signed_by = |context| statement.sign(voter, &self.keypair, &context).into_inner();
            votes.extend(match way {
                0 => None,
                1 => Some(votes.first().copied().unwrap_or(own)),
                2 => Some(Vote { voter, ..own }),
                3 => {
                    let is_other =
                        |it: &&Vote| it.voter == voter && !agree(&it.statement, &statement);
                    let other = heard.iter().rfind(is_other).unwrap_or(&own);
                    Some(Vote { voter, statement, signature: other.signature })
                }
                4 => Some(Vote {
                    voter: ValidatorIndex(voter.0 + self.validators.len() as u16),
                    ..own
                }),
                _ => Some(signed_by(Context {
                    epoch: Epoch(self.context.epoch.0 + 1),
                    ..self.context
                })),
            });
        }
        votes.sort_by_key(|vote| vote.voter);
        votes
    }
}

/// Whether two statements can be in one certificate.
fn agree(first: &Statement, second: &Statement) -> bool {
    match (*first, *second) {
        (Statement::Notarize { view, block, .. }, Statement::Notarize { time, .. }) => {
            Statement::Notarize { view, block, time } == *second
        }
        (Statement::Nullify { view, .. }, Statement::Nullify { view: other, .. }) => view == other,
        (
            Statement::Notarize { .. } | Statement::Nullify { .. } | Statement::Finalize { .. },
            _,
        ) => first == second,
    }
}
