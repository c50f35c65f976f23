//! Finds out whether the node of a [`Stage`] proposes valid content, and whether it votes for it.
//! The content never becomes final.

use anyhow::{Context as _, Result, bail};
use bitcraps_protocol::block::View;
use bitcraps_protocol::chain::{Body, Operation, Slot, TableId};
use bitcraps_protocol::consensus::{
    Block, Certificate, Message, Nullification, Proposal, Statement,
};
use bitcraps_protocol::simulation::Packet;
use bitcraps_protocol::wire::List;

use super::super::same;
use super::stage::Stage;

/// The size of a body without entries.
const EMPTY_BODY_BYTES: usize = 4;

impl Stage {
    /// Requires that the node both proposes an operation and votes for it, or does neither.
    pub(super) fn expect_support(
        &mut self,
        what: &str,
        member: usize,
        operation: &Operation,
        expected: bool,
    ) -> Result<()> {
        if self.validators().contains(&self.own) {
            self.await_turn()?;
            let block = self.block_with(Some((member, operation)), None)?;
            same(&format!("it votes for {what}"), self.votes_for(block)?, expected)?;
        }
        same(&format!("it proposes {what}"), self.proposes(member, operation)?, expected)?;
        self.idle()
    }

    /// Finalizes empty blocks, at least one, until the node waits for another leader's proposal.
    pub(super) fn await_turn(&mut self) -> Result<()> {
        for _ in 0..32 {
            self.idle()?;
            if self.awaits_proposal() {
                return Ok(());
            }
        }
        bail!("it gives up the views of all leaders")
    }

    pub(super) fn awaits_proposal(&self) -> bool {
        self.signers().contains(&self.leader(self.view))
            && self.votes.iter().all(|it| it.view() < self.view)
    }

    /// Sends the node a transaction. Returns whether its next block would include that.
    pub(super) fn proposes(&mut self, member: usize, operation: &Operation) -> Result<bool> {
        let signed = self.sign(member, operation.clone()).signed().clone();
        self.send(&Packet::Transaction(signed.clone()))?;
        Ok(self.next_body()?.transactions.contains(&signed))
    }

    pub(super) fn next_body(&mut self) -> Result<Body> {
        let block = self.rig.machine.block_as_leader().context("it cannot build a block")?;
        Ok(Body::decode(&block.body)?)
    }

    /// Returns a valid block with a member's operation and a house roll, which ignores all policies.
    pub(super) fn block_with(
        &mut self,
        operation: Option<(usize, &Operation)>,
        roll: Option<TableId>,
    ) -> Result<Block> {
        let signed = operation.map(|(member, it)| self.sign(member, it.clone()).signed().clone());
        let body = Body {
            coins: List::default(),
            key_generation: List::default(),
            transactions: List::new(Vec::from_iter(signed))?,
            rolls: List::new(Vec::from_iter(roll))?,
        };
        let (hash, tip) = self.chain.finalized();
        let slot =
            Slot { view: self.view, height: tip.height.next(), time: tip.time.plus_millis(1) };
        // An opening begins with the end of the last epoch.
        let (empty, _) = self.chain.build(&hash, slot, Vec::new(), true).context("no block")?;
        let bytes = [&empty[..empty.len() - EMPTY_BODY_BYTES], &body.encode()].concat();
        let mut block = self.child(slot.time, bytes.into());
        let commitments = self.rig.machine.commitments(&block);
        block.header.commitments = commitments
            .with_context(|| format!("{operation:?} or a roll at {roll:?} is invalid"))?;
        Ok(block)
    }

    /// Proposes a block as the leader of its view, which the chain then skips. Returns whether the
    /// node votes for it.
    pub(super) fn votes_for(&mut self, block: Block) -> Result<bool> {
        let view = block.header.view;
        let statement = Statement::Notarize { view, block: block.hash(), time: self.clock };
        let vote = self.vote(self.leader(view), statement);
        self.tell(Message::Proposal(Proposal { block, vote }))?;
        self.view = view.next();
        Ok(self
            .votes
            .iter()
            .any(|it| matches!(it, Statement::Notarize { .. }) && it.view() == view))
    }

    /// Whether the node votes for an empty block at its next opportunity.
    pub(super) fn votes_for_empty_block(&mut self) -> Result<bool> {
        self.await_turn()?;
        let block = self.block_with(None, None)?;
        self.votes_for(block)
    }

    /// Shows the node that the view of the last proposal has failed.
    pub(super) fn nullify(&mut self) -> Result<()> {
        let view = View(self.view.0 - 1);
        let votes = self.quorum_of(Statement::Nullify { view, highest: self.tip().view });
        let nullification = Nullification::forge(view, &votes).context("too many votes")?;
        self.tell(Message::Certificate(Certificate::Nullification(nullification, None)))
    }
}
