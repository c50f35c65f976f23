//! The recent views, as the validators' journals record them. A validator journals each vote before
//! it sends it, so the trace needs no hook in the core. Coin shares are not journaled.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use bitcraps_protocol::block::{ValidatorIndex, View};
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::consensus::{Certificate, Statement, ValidatorSet};
use bitcraps_protocol::event::Notice;
use bitcraps_protocol::identity::{Context, Epoch, NetworkId, PeerId};
use bitcraps_protocol::journal::Entry;
use serde::Serialize;

use crate::Update;
use crate::world::Source;

/// The number of views in the trace. Older ones no longer change.
pub const MAX_VIEWS: usize = 200;

/// One view of consensus.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct TracedView {
    /// Its epoch.
    pub epoch: u64,
    /// Its number.
    pub view: u64,
    /// The validator that may propose a block in it.
    pub leader: usize,
    /// The votes, in the order in which they became durable.
    pub votes: Vec<TracedVote>,
    /// The strongest certificate that any validator has.
    pub outcome: Outcome,
    /// The height of its block, once that is final.
    pub height: Option<u64>,
    /// The number of transactions in that block.
    pub transactions: Option<u32>,
    /// The dice, if that block has a roll.
    pub dice: Option<[u8; 2]>,
    /// The validator whose key has signed conflicting votes in this view.
    pub equivocator: Option<usize>,
}

/// One vote in a journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TracedVote {
    /// The validator whose key signed it.
    pub validator: usize,
    /// Its kind.
    pub kind: VoteKind,
    /// The first eight digits of the block's hash; `None` in a nullify vote.
    pub block: Option<String>,
    /// The voter's clock, in a notarize vote.
    pub time_ms: Option<u64>,
    /// Whether it is from a second node with that key.
    pub is_copy: bool,
}

/// The kinds of vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum VoteKind {
    /// The block is valid.
    Notarize,
    /// The voter has seen a quorum of notarize votes.
    Finalize,
    /// The view has failed.
    Nullify,
}

/// The result of a view. A block of a nullified view can still become final through a descendant.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// It has no certificate yet.
    #[default]
    Open,
    /// A quorum has voted to notarize its block.
    Notarized,
    /// A quorum has voted to skip it.
    Nullified,
    /// Its block is final.
    Final,
}

pub(crate) struct Trace {
    network: NetworkId,
    /// The validators' keys, in the order of their machines.
    peers: Vec<PeerId>,
    /// Each epoch has its own order of leaders.
    epochs: BTreeMap<Epoch, ValidatorSet>,
    views: BTreeMap<(Epoch, View), TracedView>,
    changed: BTreeSet<(Epoch, View)>,
}

impl Trace {
    pub(crate) fn new(genesis: &Genesis) -> Self {
        let network = genesis.network();
        let peers: Vec<_> = genesis.validators.iter().map(|card| card.address.peer).collect();
        let first = ValidatorSet::new(peers.clone(), &Context { network, epoch: Epoch(0) });
        let epochs = [(Epoch(0), first)].into();
        Self { network, peers, epochs, views: BTreeMap::new(), changed: BTreeSet::new() }
    }

    pub(crate) fn on_durable(&mut self, from: Source, entry: &Entry) {
        let mut reach = |epoch, view, outcome: Outcome| {
            self.update(epoch, view, |row| row.outcome = outcome.max(row.outcome));
        };
        match entry {
            Entry::Vote(vote) => self.update(from.epoch, vote.view(), |row| {
                row.add(TracedVote::new(from, vote.statement));
            }),
            Entry::Certificate(Certificate::Notarization(notarization)) => {
                reach(from.epoch, notarization.view, Outcome::Notarized);
            }
            Entry::Certificate(Certificate::Nullification(nullification, _)) => {
                reach(from.epoch, nullification.view, Outcome::Nullified);
            }
            Entry::Decided(decided) => {
                let header = &decided.block.header;
                self.update(header.epoch, header.view, |row| {
                    row.outcome = Outcome::Final;
                    row.height = Some(header.height.0);
                });
            }
            Entry::Ended(ended) | Entry::BaseInEpoch { ended, .. } => {
                let closing =
                    ended.end.block.closing().expect("an epoch ends with a closing block");
                let context = Context { network: self.network, epoch: closing.epoch };
                let validators = || ValidatorSet::new(closing.validators.to_vec(), &context);
                self.epochs.entry(closing.epoch).or_insert_with(validators);
            }
            Entry::Block(_)
            | Entry::Barred { .. }
            | Entry::Overridden
            | Entry::Part { .. }
            | Entry::Snapshot(_)
            | Entry::Base { .. }
            | Entry::Promises(_) => {}
        }
    }

    /// Adds a notice's content to the trace, or returns it if it is evidence.
    pub(crate) fn on_notice(&mut self, from: Source, notice: &Notice) -> Option<Update> {
        if let Notice::Evidence { validator, what } = notice {
            // The two nodes with one key also find each other's votes.
            let validator =
                self.machine_of(from.epoch, *validator).filter(|it| *it != from.validator)?;
            return Some(Update::Evidence { reporter: from.validator, validator, what });
        }
        if let Notice::Finalized { view, transactions, .. } = notice {
            // The first report counts: a node that adopts a snapshot reports its block as empty.
            self.update_existing(from.epoch, *view, |row| {
                row.transactions.get_or_insert(*transactions);
            });
        }
        if let Notice::Rolled { view, dice, .. } = notice {
            self.update_existing(from.epoch, *view, |row| row.dice = Some(dice.faces().into()));
        }
        None
    }

    /// Returns a view that has changed, oldest first.
    pub(crate) fn poll(&mut self) -> Option<TracedView> {
        self.changed.pop_first().map(|key| self.views[&key].clone())
    }

    fn update(&mut self, epoch: Epoch, view: View, change: impl FnOnce(&mut TracedView)) {
        let leader = self.epochs.get(&epoch).map(|validators| validators.leader(view));
        let Some(leader) = leader.and_then(|index| self.machine_of(epoch, index)) else { return };
        let new = || TracedView { epoch: epoch.0, view: view.0, leader, ..TracedView::default() };
        self.views.entry((epoch, view)).or_insert_with(new);
        self.update_existing(epoch, view, change);
        if self.views.len() > MAX_VIEWS
            && let Some((oldest, _)) = self.views.pop_first()
        {
            self.changed.remove(&oldest);
        }
    }

    fn update_existing(&mut self, epoch: Epoch, view: View, change: impl FnOnce(&mut TracedView)) {
        let Some(row) = self.views.get_mut(&(epoch, view)) else { return };
        let before = row.clone();
        change(row);
        if *row != before {
            self.changed.insert((epoch, view));
        }
    }

    fn machine_of(&self, epoch: Epoch, index: ValidatorIndex) -> Option<usize> {
        let peer = self.epochs.get(&epoch)?.peer(index)?;
        self.peers.iter().position(|it| *it == peer)
    }
}

impl TracedView {
    fn add(&mut self, vote: TracedVote) {
        if self.votes.iter().any(|other| other.conflicts_with(&vote)) {
            self.equivocator = Some(vote.validator);
        }
        if !self.votes.contains(&vote) {
            self.votes.push(vote);
        }
    }
}

impl TracedVote {
    fn new(from: Source, statement: Statement) -> Self {
        let (kind, block, time_ms) = match statement {
            Statement::Notarize { block, time, .. } => {
                (VoteKind::Notarize, Some(block), Some(time.0))
            }
            Statement::Finalize { block, .. } => (VoteKind::Finalize, Some(block), None),
            Statement::Nullify { .. } => (VoteKind::Nullify, None, None),
        };
        let block = block.map(|hash| bitcraps_api::hex(&hash.0[..4]));
        Self { validator: from.validator, kind, block, time_ms, is_copy: from.is_copy }
    }

    /// Only a notarize vote may be followed by one of another kind.
    fn conflicts_with(&self, other: &Self) -> bool {
        let differs = if self.kind == other.kind {
            (&self.block, self.time_ms) != (&other.block, other.time_ms)
        } else {
            self.kind != VoteKind::Notarize && other.kind != VoteKind::Notarize
        };
        self.validator == other.validator && differs
    }
}
