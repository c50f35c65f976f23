//! Votes, certificates, blocks and the messages of amnesia recovery (`protocol/docs/consensus.md`).

use bitcraps_protocol::beacon::generation::SignedRecord;
use bitcraps_protocol::beacon::{CoinProof, CoinShare, DiceKeyId};
use bitcraps_protocol::block::{Header, Parent, ValidatorIndex, View};
use bitcraps_protocol::chain::{Item, TableId};
use bitcraps_protocol::consensus::{
    Block, Certificate, Certified, CompactProposal, Decided, Finalization, Justification, Message,
    Notarization, Nullification, Quorum, Statement, Vote,
};
use bitcraps_protocol::identity::{Epoch, Signature};
use bitcraps_protocol::light::HeaderChain;
use bitcraps_protocol::wire::{Hash, encode};

use super::{Validity, Verdict, recode};
use crate::oracle::crypto::{hash, hash_bytes, merkle_root, quorum};
use crate::oracle::{Illegal, leaders, require};

const BODY_BYTES: usize = 256 << 10;

/// A proposal with the coins, records, transaction leaves and house rolls of its body.
type Compact = (CompactProposal, Vec<CoinProof>, Vec<SignedRecord>, Vec<Hash>, Vec<TableId>);

impl Validity {
    pub(super) fn consensus(&self, epoch: Epoch, message: &Message) -> Verdict {
        match message {
            Message::Proposal(proposal) => {
                self.leader_vote(epoch, &proposal.block.header, &proposal.vote)?;
                self.block(epoch, &proposal.block)
            }
            Message::Vote(vote) => self.vote(epoch, vote),
            Message::Certificate(certificate) => self.certificate(epoch, certificate),
            Message::Aggregate(aggregate) => match &aggregate.quorum {
                Quorum::Notarization(notarization) => self.notarization(epoch, notarization),
                Quorum::Finalization(finalization) => self.finalization(epoch, finalization),
            },
            Message::Block(block) => self.block(epoch, block),
            Message::Decided(blocks) => blocks.iter().try_for_each(|block| self.decided(block)),
            Message::ViewRequest(request) => {
                let (requester, nonce, signature): (ValidatorIndex, Hash, _) = recode(request);
                self.recovery(epoch, requester, &encode(&(0_u8, requester, nonce)), signature)
            }
            Message::BroadcastViewResponse(response) | Message::ViewResponse(response) => {
                let (requester, nonce, voter, view, signature): (ValidatorIndex, Hash, _, View, _) =
                    recode(response);
                self.recovery(epoch, voter, &encode(&(1_u8, requester, nonce, view)), signature)
            }
            Message::Status(_) | Message::Request(_) | Message::VoteSummary(_) => Ok(()),
        }
    }

    pub(super) fn vote(&self, epoch: Epoch, vote: &Vote) -> Verdict {
        if let Statement::Nullify { view, highest } = vote.statement {
            require(highest < view, "a nullify vote holds a notarization of its view or later")?;
        }
        let voter = self.validator(epoch, vote.voter)?;
        require(self.verifier.is_vote_of(voter, epoch, vote), "a vote's signature is invalid")
    }

    pub(super) fn finalize(
        &self,
        epoch: Epoch,
        vote: &Vote,
        key: DiceKeyId,
        share: &CoinShare,
    ) -> Verdict {
        let is_finalize = matches!(vote.statement, Statement::Finalize { .. });
        require(is_finalize, "a share comes with another vote than a finalize vote")?;
        self.vote(epoch, vote)?;
        self.share(key, vote.view(), vote.voter, share)
    }

    pub(super) fn certificate(&self, epoch: Epoch, certificate: &Certificate) -> Verdict {
        match certificate {
            Certificate::Notarization(notarization) => self.notarization(epoch, notarization),
            Certificate::Nullification(nullification, shown) => {
                self.nullification(epoch, nullification)?;
                shown.iter().try_for_each(|shown| self.notarization(epoch, shown))
            }
        }
    }

    pub(super) fn notarization(&self, epoch: Epoch, notarization: &Notarization) -> Verdict {
        self.quorum(epoch, notarization.votes().collect())
    }

    fn nullification(&self, epoch: Epoch, nullification: &Nullification) -> Verdict {
        self.quorum(epoch, nullification.votes().collect())
    }

    fn finalization(&self, epoch: Epoch, finalization: &Finalization) -> Verdict {
        self.quorum(epoch, finalization.votes().collect())
    }

    fn quorum(&self, epoch: Epoch, votes: Vec<Vote>) -> Verdict {
        let needed = quorum(self.validators(epoch).len()).max(1);
        require(votes.len() == needed, "a certificate has more or fewer votes than a quorum")?;
        let is_ordered = votes.is_sorted_by(|one, next| one.voter < next.voter);
        require(is_ordered, "the voters of a certificate repeat or are out of order")?;
        votes.iter().try_for_each(|vote| self.vote(epoch, vote))
    }

    pub(super) fn compact(&self, epoch: Epoch, compact: Compact) -> Verdict {
        let (CompactProposal { header, justification, vote }, coins, records, leaves, rolls) =
            compact;
        let leaf = |item: Item<'_>| hash("body entry", &item);
        let before = coins.iter().map(Item::Coin).chain(records.iter().map(Item::KeyGeneration));
        let after = rolls.into_iter().map(Item::Roll);
        let root = merkle_root(before.map(leaf).chain(leaves).chain(after.map(leaf)).collect());
        require(root == header.commitments.transactions, "an outline is not its header's")?;
        self.leader_vote(epoch, &header, &vote)?;
        self.justification(epoch, &header, &justification)
    }

    fn leader_vote(&self, epoch: Epoch, header: &Header, vote: &Vote) -> Verdict {
        self.vote(epoch, vote)?;
        let order = leaders(self.verifier.network, epoch, self.validators(epoch).len());
        let leader = order[(header.view.0 % order.len() as u64) as usize];
        require(vote.voter == leader, "a proposal is not by the leader of its view")?;
        let is_for_header = matches!(vote.statement, Statement::Notarize { view, block, .. }
            if Parent { view, hash: block } == id_of(header));
        require(is_for_header, "a proposal's vote is for another block")
    }

    /// Checks that a block is intact. Only its leader answers for its position and its execution,
    /// so a node holds a block that is wrong in those, and votes against it.
    pub(super) fn block(&self, epoch: Epoch, block: &Block) -> Verdict {
        let Block { header, body, justification } = block;
        require(body.len() <= BODY_BYTES, "a body is too long")?;
        require(header.body == hash_bytes("block body", body), "a body is not its header's")?;
        self.justification(epoch, header, justification)
    }

    fn justification(
        &self,
        epoch: Epoch,
        header: &Header,
        justification: &Justification,
    ) -> Verdict {
        let is_own = header.justification == hash("justification", justification);
        require(is_own, "a justification is not its header's")?;
        let Justification { parent, skipped } = justification;
        parent.iter().try_for_each(|parent| self.notarization(epoch, parent))?;
        skipped.iter().try_for_each(|skipped| self.nullification(epoch, skipped))
    }

    pub(super) fn decided(
        &self,
        Decided { block, notarization, finalization }: &Decided,
    ) -> Verdict {
        // Light nodes get no bodies.
        if block.body.is_empty() {
            self.justification(block.header.epoch, &block.header, &block.justification)?;
        } else {
            self.block(block.header.epoch, block)?;
        }
        self.notarized(&block.header, notarization)?;
        finalization.iter().try_for_each(|finalization| self.finalized(&block.header, finalization))
    }

    pub(super) fn end(&self, end: &Decided) -> Verdict {
        let is_closing = end.block.body.starts_with(&[127, 0]) && end.finalization.is_some();
        require(is_closing, "an end is no final closing block")?;
        self.decided(end)
    }

    pub(super) fn certified(&self, certified: &Certified) -> Verdict {
        let Certified { header, notarization, descendants, finalization } = certified;
        self.notarized(header, notarization)?;
        self.final_by(header, descendants, finalization)
    }

    /// Returns the last header.
    pub(super) fn header_chain(&self, chain: &HeaderChain) -> Result<Header, Illegal> {
        let last = last_of(&chain.headers)?;
        let may_be_held = Some(last.height) <= self.held_up_to && self.base(&last).is_ok();
        if self.held != Some(last) && !may_be_held {
            self.finalized(&last, &chain.finalization)?;
        }
        Ok(last)
    }

    /// Checks that a header is final, because the last of its `descendants` is.
    pub(super) fn final_by(
        &self,
        header: &Header,
        descendants: &[Header],
        finalization: &Finalization,
    ) -> Verdict {
        self.finalized(&last_of(&[&[*header], descendants].concat())?, finalization)
    }

    fn notarized(&self, header: &Header, notarization: &Notarization) -> Verdict {
        let notarized = Parent { view: notarization.view, hash: notarization.block };
        require(notarized == id_of(header), "a notarization is for another block")?;
        self.notarization(header.epoch, notarization)
    }

    fn finalized(&self, header: &Header, finalization: &Finalization) -> Verdict {
        let finalized = Parent { view: finalization.view, hash: finalization.block };
        require(finalized == id_of(header), "a finalization is for another block")?;
        self.finalization(header.epoch, finalization)
    }

    fn recovery(
        &self,
        epoch: Epoch,
        signer: ValidatorIndex,
        statement: &[u8],
        Signature(signature): Signature,
    ) -> Verdict {
        let signer = self.validator(epoch, signer)?;
        let is_signed = self.verifier.verify(signer, "recovery", epoch, statement, &signature);
        require(is_signed, "a recovery message's signature is invalid")
    }
}

/// Returns the last of these headers, if each is the parent of the next.
fn last_of(headers: &[Header]) -> Result<Header, Illegal> {
    let is_linked = headers.windows(2).all(|pair| pair[1].parent == id_of(&pair[0]));
    require(is_linked, "the headers are no chain")?;
    headers.last().copied().ok_or("a chain has no header")
}

fn id_of(header: &Header) -> Parent {
    Parent { view: header.view, hash: hash("block header", header) }
}
