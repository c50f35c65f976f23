//! The other validators of a conformance test. They sign whatever the test needs.

use bitcraps_protocol::block::{
    BlockHash, Closing, Commitments, Header, Height, Parent, ValidatorIndex, View,
};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::consensus::{
    Aggregate, Block, Certificate, Decided, Finalization, Justification, Message, Notarization,
    Nullification, Proposal, Quorum, Statement, Vote,
};
use bitcraps_protocol::identity::{Context, Epoch, Keypair};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::Signatures;
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::{Hash, List};
use bytes::Bytes;

use crate::isolated::rng::TestRng;
use crate::oracle;
use crate::plan::shuffle;

/// The validators of the current epoch, and all blocks so far.
#[derive(Clone, Debug)]
pub(super) struct Peers {
    pub(super) keys: Vec<Keypair>,
    pub(super) context: Context,
    /// The validator under test.
    pub(super) own: ValidatorIndex,
    /// The validators that sign certificates.
    pub(super) voters: Vec<ValidatorIndex>,
    /// The parent of the epoch's first block.
    pub(super) base: Parent,
    pub(super) genesis: Header,
    pub(super) blocks: SortedMap<BlockHash, Block>,
    /// The lowest time that their votes state.
    pub(super) time: BlockTime,
    leaders: Vec<ValidatorIndex>,
    rng: Rng,
}

impl Peers {
    pub(super) fn new(count: u16, signatures: &Signatures, rng: &mut TestRng) -> Self {
        let key = |_| signatures.equip(&Keypair::from_seed(rng.bytes32()));
        let keys = (0..count).map(key).collect();
        let context = Context { network: Hash(rng.bytes32()), epoch: Epoch(0) };
        let mut peers = Self {
            keys,
            context,
            own: ValidatorIndex(rng.below(count.into()) as u16),
            voters: Vec::new(),
            base: Parent { view: View(0), hash: context.network },
            genesis: Header {
                network: context.network,
                epoch: context.epoch,
                view: View(0),
                height: Height(0),
                parent: Parent::default(),
                time: BlockTime(0),
                body: Hash::default(),
                commitments: Commitments::default(),
                justification: Hash::default(),
            },
            blocks: SortedMap::new(),
            time: BlockTime(0),
            leaders: Vec::new(),
            rng: Rng::new(rng.bytes32()),
        };
        peers.assign_roles();
        peers
    }

    /// Returns the closing that ends this epoch after `last`. Every validator gets a new index.
    pub(super) fn closing(&self, last: Parent) -> Closing {
        let mut validators: Vec<_> = self.keys.iter().map(Keypair::peer).collect();
        validators.rotate_right(1);
        let (height, epoch) = (self.header(&last.hash).height, Epoch(self.context.epoch.0 + 1));
        Closing { last, height, epoch, rules: 2, validators: list(validators) }
    }

    /// Enters the epoch that [`closing`](Self::closing) names.
    pub(super) fn enter(&mut self, closing: &Closing) {
        self.keys.rotate_right(1);
        self.own = ValidatorIndex((self.own.0 + 1) % self.keys.len() as u16);
        (self.context.epoch, self.base) = (closing.epoch, closing.last);
        self.assign_roles();
    }

    fn assign_roles(&mut self) {
        let all = (0..self.keys.len() as u16).map(ValidatorIndex);
        self.voters = all.filter(|index| *index != self.own).collect();
        self.leaders = oracle::leaders(self.context.network, self.context.epoch, self.keys.len());
    }

    pub(super) fn leader(&self, view: View) -> ValidatorIndex {
        self.leaders[view.0 as usize % self.leaders.len()]
    }

    pub(super) const fn quorum(&self) -> usize {
        oracle::quorum(self.keys.len())
    }

    pub(super) const fn faults(&self) -> usize {
        self.keys.len() - self.quorum()
    }

    pub(super) fn key(&self, index: ValidatorIndex) -> &Keypair {
        &self.keys[usize::from(index.0)]
    }

    pub(super) fn header(&self, hash: &BlockHash) -> &Header {
        self.blocks.get(hash).map_or(&self.genesis, |block| &block.header)
    }

    /// Whether `block` is `ancestor` or one of its descendants.
    pub(super) fn descends(&self, block: BlockHash, ancestor: BlockHash) -> bool {
        let parent = |hash: &BlockHash| Some(self.blocks.get(hash)?.header.parent.hash);
        std::iter::successors(Some(block), parent).any(|hash| hash == ancestor)
    }

    pub(super) fn sign(&self, voter: ValidatorIndex, statement: Statement) -> Vote {
        statement.sign(voter, self.key(voter), &self.context).into_inner()
    }

    /// Returns a notarize vote, which is the same each time.
    pub(super) fn notarize(&self, voter: ValidatorIndex, block: Parent) -> Vote {
        let time = self.time.plus_millis(block.view.0 * 8 + u64::from(voter.0) * 7 % 11);
        self.sign(voter, Statement::Notarize { view: block.view, block: block.hash, time })
    }

    /// Returns the votes of a drawn quorum, in validator order.
    pub(super) fn votes(&mut self, vote: impl Fn(&Self, ValidatorIndex) -> Vote) -> Vec<Vote> {
        let mut voters = self.voters.clone();
        shuffle(&mut voters, &mut self.rng);
        voters.truncate(self.quorum());
        voters.sort_unstable();
        voters.into_iter().map(|voter| vote(self, voter)).collect()
    }

    pub(super) fn notarization(&mut self, block: Parent) -> Notarization {
        let votes = self.votes(|peers, voter| peers.notarize(voter, block));
        Notarization::forge(block.view, block.hash, &votes).expect("the votes match")
    }

    pub(super) fn nullification(&mut self, view: View, highest: View) -> Nullification {
        let votes = self.votes(|it, voter| it.sign(voter, Statement::Nullify { view, highest }));
        Nullification::forge(view, &votes).expect("the votes match")
    }

    pub(super) fn finalization(&mut self, Parent { view, hash: block }: Parent) -> Finalization {
        let votes = self.votes(|it, voter| it.sign(voter, Statement::Finalize { view, block }));
        Finalization::forge(view, block, &votes).expect("the votes match")
    }

    pub(super) fn notarized(&mut self, block: Parent) -> Message {
        Message::Certificate(Certificate::Notarization(self.notarization(block)))
    }

    pub(super) fn nullified(&mut self, view: View, highest: View) -> Message {
        Message::Certificate(Certificate::Nullification(self.nullification(view, highest), None))
    }

    pub(super) fn finalized(&mut self, block: Parent) -> Message {
        let quorum = Quorum::Finalization(self.finalization(block));
        Message::Aggregate(Aggregate { by: self.voters[0], quorum })
    }

    /// Returns the certificates that rule S4 demands.
    pub(super) fn justification(&mut self, view: View, parent: Parent) -> Justification {
        let previous = View(view.0 - 1);
        Justification {
            parent: (parent != self.base).then(|| self.notarization(parent)),
            skipped: (parent.view < previous).then(|| self.nullification(previous, parent.view)),
        }
    }

    /// Returns a valid block with a unique body.
    pub(super) fn block(&mut self, view: View, parent: Parent) -> Block {
        let body = [&[0][..], &self.rng.bytes32()].concat();
        self.block_with(view, parent, body.into())
    }

    pub(super) fn block_with(&mut self, view: View, parent: Parent, body: Bytes) -> Block {
        let justification = self.justification(view, parent);
        self.add(self.assemble(view, parent, justification, body))
    }

    /// Returns a block whose header follows from these parts.
    pub(super) fn assemble(
        &self,
        view: View,
        parent: Parent,
        justification: Justification,
        body: Bytes,
    ) -> Block {
        let before = self.header(&parent.hash);
        let mut times: Vec<_> =
            justification.parent.iter().flat_map(oracle::stated_times).collect();
        times.sort_unstable();
        let median = times.get(times.len().saturating_sub(1) / 2).copied().unwrap_or_default();
        let header = Header {
            epoch: self.context.epoch,
            view,
            height: before.height.next(),
            parent,
            time: median.max(before.time.plus_millis(1)),
            body: Header::body_hash(&body),
            justification: justification.hash(),
            ..self.genesis
        };
        Block { header, body, justification }
    }

    pub(super) fn add(&mut self, block: Block) -> Block {
        self.blocks.insert(block.hash(), block.clone());
        block
    }

    pub(super) fn proposal(&self, block: &Block) -> Proposal {
        let vote = self.notarize(self.leader(block.header.view), block.as_parent());
        Proposal { block: block.clone(), vote }
    }

    pub(super) fn decided(&mut self, block: Block) -> Decided {
        let notarization = self.notarization(block.as_parent());
        Decided { finalization: Some(self.finalization(block.as_parent())), block, notarization }
    }

    /// Returns final blocks on the epoch's base with bodies of these sizes, in every other view.
    pub(super) fn chain(&mut self, sizes: impl IntoIterator<Item = usize>) -> Vec<Decided> {
        let mut parent = self.base;
        let next = |size| {
            let block = self.block_with(View(parent.view.0 + 2), parent, vec![0; size].into());
            parent = block.as_parent();
            self.decided(block)
        };
        sizes.into_iter().map(next).collect()
    }
}

/// Makes the votes of a certificate invalid in a drawn way.
pub(super) fn weaken(mut votes: Vec<Vote>, rng: &mut TestRng) -> Vec<Vote> {
    let at = rng.below(votes.len() as u64) as usize;
    match rng.below(4) {
        0 => _ = votes.remove(at),
        1 => votes[at] = votes[(at + 1) % votes.len()],
        2 => votes[at].signature = votes[(at + 1) % votes.len()].signature,
        _ => votes[at].signature.0[0] ^= 1,
    }
    votes
}

pub(super) fn list<T, const MAX: usize>(items: Vec<T>) -> List<T, MAX> {
    List::new(items).expect("the tests make short lists")
}
