//! Blocks of hostile leaders, and of validators that pretend to lead. Their commitments come from
//! the hostile node's own executor wherever it accepts the body.

use bitcraps_protocol::block::{Closing, Commitments, Header};
use bitcraps_protocol::chain::Body;
use bitcraps_protocol::consensus::{Block, Decided, Proposal, Statement, Vote};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::wire::encode;

use super::bodies::{OPENING, end_in};
use super::fields::{Path, mutate, mutate_where};
use super::filling::Entry;
use super::mutants::weaken;
use super::{Hostile, pick};

/// Wrong commitments that are tried for one block.
const COMMITMENT_ATTEMPTS: usize = 3;

impl Hostile {
    /// Returns a block to replace `block`, with all borderline entries that this node accepts.
    pub(super) fn stuffed(&mut self, block: &Block, rng: &mut Rng) -> Option<Block> {
        for _ in 0..COMMITMENT_ATTEMPTS {
            let mut wrong = block.clone();
            wrong.header.commitments = mutate(&block.header.commitments, rng)?.0;
            if self.inner[0].accepts(&wrong) {
                return Some(wrong);
            }
        }
        let body = self.fill(block, rng)?.body()?;
        let mut block = with_body(block, &body, end_in(block));
        block.header.commitments = self.inner[0].commitments(&block)?;
        Some(block)
    }

    /// Returns a proposal that ends with an entry which this node's executor rejects, for the
    /// reason that it has met least often.
    pub(super) fn with_illegal_entry(&mut self, block: &Block, rng: &mut Rng) -> Option<Proposal> {
        if block.is_closing() {
            // Play goes on although the epoch is over.
            let empty = Body::decode(&[0; 4]).ok()?;
            return Some(self.repaired(with_body(block, &empty, None)));
        }
        if let Some(end) = end_in(block) {
            let body = Body::decode(&block.body).ok()?;
            return Some(self.repaired(with_body(block, &body, Some(weaken(&end, rng)?))));
        }
        let filling = self.fill(block, rng)?;
        let chances = |why: &String| self.chances.get(why).copied();
        let fewest = filling.rejected.keys().map(chances).min()?;
        let rarest: Vec<_> = filling.rejected.iter().filter(|it| chances(it.0) == fewest).collect();
        // Other entries are rejected in every block, so they would never be the rarest.
        let attacks_keys = self.makes_keys.is_some();
        let is_other = |entry: &Entry| match entry {
            Entry::Transaction(_) => false,
            Entry::Record(_) => true,
            Entry::Coin(_) | Entry::Roll(_) => !attacks_keys,
        };
        let is_new = |why: &String| chances(why) != Some(u32::MAX);
        let others = filling.rejected.iter().filter(|it| is_other(&it.1.1) && is_new(it.0));
        let others: Vec<_> = others.collect();
        let is_their_turn = !others.is_empty() && (attacks_keys || rng.below(4) == 0);
        let (why, (at, entry)) = *pick(if is_their_turn { &others } else { &rarest }, rng)?;
        self.chances.insert(why.clone(), u32::MAX);
        let [legal, illegal] = filling.around(*at, entry.clone())?;
        // These are the right commitments for an executor that skips the entry.
        let skipping = self.inner[0].commitments(&with_body(block, &legal, end_in(block)))?;
        let mut block = with_body(block, &illegal, end_in(block));
        block.header.commitments = Commitments { transactions: illegal.root(), ..skipping };
        Some(self.repaired(block))
    }

    /// Returns a proposal with one field of its header, body, justification or vote changed.
    pub(super) fn mutant_proposal(&mut self, old: &Proposal, rng: &mut Rng) -> Option<Proposal> {
        let mut block = old.block.clone();
        match rng.below(10) {
            0 => {
                let (vote, path) = mutate(&old.vote, rng)?;
                let signed = Vote { voter: vote.voter, ..self.forger.sign(vote.statement) };
                let vote = if path.contains(&"signature") { vote } else { signed };
                return Some(Proposal { block, vote });
            }
            1 => {
                let wanted = |path: &Path| !path.contains(&"votes");
                block.justification = mutate_where(&block.justification, wanted, rng)?.0;
                block.header.justification = block.justification.hash();
            }
            2 | 3 => block = mutant_body(&block, rng)?,
            _ => {
                let (header, path) = mutate(&block.header, rng)?;
                block.header = header;
                if path.contains(&"commitments") {
                    return Some(self.signed(block));
                }
            }
        }
        Some(self.repaired(block))
    }

    /// Returns a proposal with a defective certificate in its justification, or in the end that it
    /// shows.
    pub(super) fn weakened_proposal(&mut self, old: &Proposal, rng: &mut Rng) -> Option<Proposal> {
        let mut block = old.block.clone();
        if let Some(end) = end_in(&block) {
            let body = Body::decode(&block.body).ok()?;
            return Some(self.repaired(with_body(&block, &body, Some(weaken(&end, rng)?))));
        }
        block.justification = weaken(&block.justification, rng)?;
        block.header.justification = block.justification.hash();
        let median = |block: &Block| block.justification.block_time(Default::default());
        // If the parent's own time did not decide, the new median does.
        if median(&old.block) == block.header.time {
            block.header.time = median(&block);
        }
        Some(self.repaired(block))
    }

    /// Returns a valid block for the current view, which another validator leads.
    pub(super) fn usurped(&mut self, rng: &mut Rng) -> Option<Proposal> {
        let mut block = self.inner[0].block_as_leader()?;
        let leader = self.forger.validators.leader(block.header.view);
        if self.forger.member == Some(leader) {
            return None;
        }
        // Otherwise it could equal the leader's block.
        block = self.stuffed(&block, rng)?;
        let mut proposal = self.signed(block);
        if rng.below(4) == 0 {
            proposal.vote.voter = leader;
        }
        Some(proposal)
    }

    /// Signs a block, with new commitments if this node can execute it.
    fn repaired(&mut self, mut block: Block) -> Proposal {
        if let Some(commitments) = self.inner[0].commitments(&block) {
            block.header.commitments = commitments;
        }
        self.signed(block)
    }

    fn signed(&self, block: Block) -> Proposal {
        let Header { view, time, .. } = block.header;
        let vote = self.forger.sign(Statement::Notarize { view, block: block.hash(), time });
        Proposal { block, vote }
    }
}

/// Changes one field of a closing, of the end in an opening, or of an ordinary body.
fn mutant_body(block: &Block, rng: &mut Rng) -> Option<Block> {
    if let Some(closing) = block.closing() {
        let (closing, _): (Closing, _) = mutate(&closing, rng)?;
        let body = closing.to_body();
        let header = Header { body: Header::body_hash(&body), ..block.header };
        return Some(Block { header, body, ..block.clone() });
    }
    let ((end, body), _) = mutate(&(end_in(block), Body::decode(&block.body).ok()?), rng)?;
    Some(with_body(block, &body, end))
}

/// Returns `block` with another body, which opens an epoch if there is an `end`.
pub(crate) fn with_body(block: &Block, content: &Body, end: Option<Decided>) -> Block {
    let body = match end {
        Some(end) => [&OPENING[..], &encode(&(end, content))].concat().into(),
        None => content.encode(),
    };
    let mut header = Header { body: Header::body_hash(&body), ..block.header };
    header.commitments.transactions = content.root();
    Block { header, body, justification: block.justification.clone() }
}
