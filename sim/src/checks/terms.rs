//! The epochs of a run: the validators and the end of each (`protocol/docs/epochs.md`).

use bitcraps_protocol::block::{BlockHash, Closing, Parent, ValidatorIndex, View};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::consensus::{Statement, ValidatorSet, Vote};
use bitcraps_protocol::identity::{Context, Epoch, PeerId};
use bitcraps_protocol::simulation::{Signatures, Simulation};

use super::shares::Shares;
use super::votes::Votes;
use super::{Check, Verdict};
use crate::oracle::{self, Verifier};
use crate::plan::Roles;

/// One epoch.
#[derive(Clone, Debug)]
pub(super) struct Term {
    pub(super) validators: ValidatorSet,
    /// The signature scheme of the run, without flaws. Enter it to verify with `validators`.
    pub(super) simulation: Simulation,
    pub(super) context: Context,
    verifier: Verifier,
    peers: Vec<PeerId>,
    leaders: Vec<ValidatorIndex>,
    /// The blocks that the leaders of their views have signed.
    proposed: SortedSet<(View, BlockHash)>,
    /// The node of each validator.
    nodes: Vec<usize>,
    /// The view of the block on which the first one stands.
    pub(super) base: View,
    /// The closing that its ends carry.
    closing: Option<Closing>,
    pub(super) votes: Votes,
    pub(super) shares: Shares,
}

/// All epochs, and the epoch of each node.
#[derive(Clone, Debug)]
pub(super) struct Terms {
    terms: Vec<Term>,
    /// The epoch of each node by its journal.
    present: Vec<Epoch>,
    nodes: SortedMap<PeerId, usize>,
    faulty: SortedSet<usize>,
    /// The faulty nodes whose votes are not checked.
    unsound: SortedSet<usize>,
    signatures: Signatures,
    verifier: Verifier,
}

impl Term {
    /// The node that is this validator.
    pub(super) fn node(&self, validator: ValidatorIndex) -> Option<usize> {
        self.nodes.get(usize::from(validator.0)).copied()
    }

    fn index_of(&self, node: usize) -> Option<ValidatorIndex> {
        self.nodes.iter().position(|it| *it == node).map(|index| ValidatorIndex(index as u16))
    }

    /// The node that leads a view.
    pub(super) fn leader(&self, view: View) -> Option<usize> {
        self.node(self.leader_index(view))
    }

    fn leader_index(&self, view: View) -> ValidatorIndex {
        self.leaders[(view.0 % self.leaders.len() as u64) as usize]
    }

    /// The size of a quorum.
    pub(super) const fn quorum(&self) -> usize {
        oracle::quorum(self.peers.len())
    }

    /// Verifies the signature of a vote, independently of the core.
    pub(super) fn is_signed(&self, vote: &Vote) -> bool {
        let peer = self.peers.get(usize::from(vote.voter.0));
        peer.is_some_and(|peer| self.verifier.is_vote_of(peer, self.context.epoch, vote))
    }

    /// Records a received vote of a faulty validator, which may sign a proposal.
    pub(super) fn heard(&mut self, vote: &Vote) {
        if let Statement::Notarize { view, block, .. } = vote.statement
            && vote.voter == self.leader_index(view)
            && !self.proposed.contains(&(view, block))
            && self.is_signed(vote)
        {
            self.proposed.insert((view, block));
        }
    }

    /// Checks that a sound validator votes only for a block that the leader has signed.
    pub(super) fn follows_leader(&mut self, vote: &Vote) -> Verdict {
        let Statement::Notarize { view, block, .. } = vote.statement else { return Ok(()) };
        let leader = self.leader_index(view);
        if vote.voter == leader {
            self.proposed.insert((view, block));
        } else if !self.proposed.contains(&(view, block)) {
            let message = format!(
                "it votes for block {block:?} in view {view}, which leader {leader} did not sign"
            );
            return Err(Check::Proposer.broken(message));
        }
        Ok(())
    }
}

impl Terms {
    /// Epoch 0, with all nodes. `threshold` shares make a coin.
    pub(super) fn new(
        verifier: Verifier,
        founders: Vec<PeerId>,
        threshold: usize,
        nodes: impl Iterator<Item = PeerId>,
        roles: &Roles,
        signatures: Signatures,
    ) -> Self {
        let indexes: SortedMap<PeerId, usize> = nodes.zip(0..).collect();
        let present = vec![Epoch(0); indexes.len()];
        let mut terms = Self {
            terms: Vec::new(),
            present,
            nodes: indexes,
            faulty: roles.faulty(),
            unsound: &roles.byzantine | &roles.liars,
            signatures,
            verifier,
        };
        terms.begin(
            Context { network: verifier.network, epoch: Epoch(0) },
            founders,
            threshold,
            Parent { view: View(0), hash: verifier.network },
        );
        terms
    }

    fn begin(&mut self, context: Context, peers: Vec<PeerId>, threshold: usize, root: Parent) {
        let nodes: Vec<usize> = peers.iter().map(|peer| self.nodes[peer]).collect();
        let faulty = nodes.iter().filter(|node| self.faulty.contains(node)).count();
        let shares = Shares::new(nodes.len(), faulty, threshold);
        let unsound = nodes.iter().filter(|node| self.unsound.contains(node)).count();
        let votes = Votes::new(root, oracle::quorum(nodes.len()).saturating_sub(unsound));
        self.terms.push(Term {
            validators: ValidatorSet::new(peers.clone(), &context),
            simulation: Simulation { signatures: self.signatures.clone(), ..Simulation::default() },
            context,
            verifier: self.verifier,
            leaders: oracle::leaders(context.network, context.epoch, peers.len()),
            peers,
            proposed: SortedSet::new(),
            nodes,
            base: root.view,
            closing: None,
            votes,
            shares,
        });
    }

    /// Whether an identity belongs to a node that is hostile or loses durable records.
    pub(super) fn is_faulty(&self, peer: &PeerId) -> bool {
        self.nodes.get(peer).is_none_or(|node| self.faulty.contains(node))
    }

    /// Checks that an end agrees with the others of its epoch.
    pub(super) fn end(&mut self, epoch: Epoch, closing: &Closing) -> Verdict {
        if closing.epoch.0 != epoch.0 + 1 {
            let message = format!("epoch {} is followed by epoch {}", epoch.0, closing.epoch.0);
            return Err(Check::Linkage.broken(message));
        }
        let term = self.of_mut(epoch)?;
        match &term.closing {
            Some(known) if known == closing => return Ok(()),
            Some(known) => {
                let message = format!("epoch {} has two ends: {known:?} and {closing:?}", epoch.0);
                return Err(Check::Agreement.broken(message));
            }
            None => term.closing = Some(closing.clone()),
        }
        let context = Context { network: term.context.network, epoch: closing.epoch };
        let peers = closing.validators.to_vec();
        let quorum = oracle::quorum(peers.len());
        self.begin(context, peers, quorum, closing.last);
        Ok(())
    }

    /// Records the epoch that a node's journal is in.
    pub(super) fn enter(&mut self, node: usize, epoch: Epoch) {
        self.present[node] = epoch;
    }

    /// The epoch in which a node is.
    pub(super) fn epoch_at(&self, node: usize) -> Epoch {
        self.present[node]
    }

    /// The epoch for which a node has signed a vote: the current one, or one that has ended since.
    pub(super) fn epoch_of(&self, node: usize, vote: &Vote) -> Epoch {
        let present = self.present[node];
        if self.terms.len() == 1 {
            return present;
        }
        let is_of = |epoch: &Epoch| {
            let term = self.terms.get(epoch.0 as usize);
            term.is_some_and(|term| {
                let _hooks = term.simulation.enter();
                vote.verify(&term.validators, &term.context).is_some()
            })
        };
        (0..=present.0).rev().map(Epoch).find(is_of).unwrap_or(present)
    }

    /// Records a vote that a node has received, if it is a proposal of one of the `unobserved`
    /// nodes. The same event may have ended the vote's epoch, so the signature decides which it is.
    pub(super) fn heard(&mut self, node: usize, vote: &Vote, unobserved: &SortedSet<usize>) {
        for term in self.terms.iter_mut().take(self.present[node].0 as usize + 1) {
            if term.node(vote.voter).is_some_and(|voter| unobserved.contains(&voter)) {
                term.heard(vote);
            }
        }
    }

    /// Records that a node has lost its votes of all epochs.
    pub(super) fn lost_journal(&mut self, node: usize) {
        for term in &mut self.terms {
            if let Some(index) = term.index_of(node) {
                term.votes.lose(index);
            }
        }
    }

    /// Records the result of a node's amnesia recovery.
    pub(super) fn recovered(&mut self, node: usize, maximum: View) {
        let term = self.at(node);
        if let Some(index) = term.index_of(node) {
            term.votes.recover(index, maximum);
        }
    }

    /// The epoch in which a node is.
    pub(super) fn at(&mut self, node: usize) -> &mut Term {
        let index = self.present[node].0 as usize;
        let newest = self.terms.len() - 1;
        &mut self.terms[index.min(newest)]
    }

    /// An epoch of which there must be an end.
    pub(super) fn of_mut(&mut self, epoch: Epoch) -> Result<&mut Term, (Check, String)> {
        let unknown = || Check::Agreement.broken(format!("epoch {} began without an end", epoch.0));
        self.terms.get_mut(epoch.0 as usize).ok_or_else(unknown)
    }

    /// The epoch of the chain's block of this view.
    pub(super) fn of_view(&mut self, view: View) -> &mut Term {
        let is_before = |term: &Term| term.closing.as_ref().is_some_and(|it| it.last.view < view);
        let index = self.terms.iter().take_while(|term| is_before(term)).count();
        let newest = self.terms.len() - 1;
        &mut self.terms[index.min(newest)]
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Term> {
        self.terms.iter_mut()
    }

    /// The newest epoch that any node has reached.
    pub(super) fn newest(&self) -> &Term {
        self.terms.last().expect("there is epoch 0")
    }

    /// The size of the largest validator set.
    pub(super) fn most_validators(&self) -> usize {
        self.terms.iter().map(|term| term.nodes.len()).max().unwrap_or_default()
    }

    /// The nodes that validate in the newest epoch.
    pub(super) fn validating(&self) -> &[usize] {
        &self.newest().nodes
    }
}
