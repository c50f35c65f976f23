//! The recent views, as the validators' journals and diagnostics record them. A validator journals
//! each vote before it sends it, so the trace needs no hook in the core. A coin share travels with
//! a finalize vote, and is journaled only in the block that settles its roll.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use bitcraps_protocol::block::{Height, ValidatorIndex, View};
use bitcraps_protocol::chain::{Accusation, Body, Genesis, Operation};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::consensus::{Block, Certificate, Statement, ValidatorSet, Vote};
use bitcraps_protocol::diagnostic::{CatchUpStep, Diagnostic};
use bitcraps_protocol::event::Notice;
use bitcraps_protocol::identity::{Context, Epoch, NetworkId, PeerId};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::wire::encode;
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
    /// Whether its block has a roll, so that each finalize vote carries a coin share.
    pub has_roll: bool,
    /// The roll's round, once a validator has combined the shares.
    pub round: Option<u64>,
    /// The dice, from the same moment.
    pub dice: Option<[u8; 2]>,
    /// The shares with which a later final block proves the dice.
    pub shares: Vec<Share>,
    /// The first diagnosis of why it was nullified.
    pub failure: Option<Failure>,
    /// The validator whose key has signed conflicting votes in this view.
    pub equivocator: Option<usize>,
}

/// A validator's share of the coin from which a roll's dice derive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Share {
    /// The validator.
    pub validator: usize,
    /// The first eight digits of the share.
    pub digits: String,
}

/// A validator's diagnosis of a nullified view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Failure {
    /// The validator.
    pub reporter: usize,
    /// The reason's stable name, such as `leader_absent`.
    pub reason: &'static str,
    /// The reason, as the core describes it.
    pub description: String,
    /// How long the view's timer ran.
    pub waited_ms: u64,
}

/// The proof of an equivocation, as a final block has it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Conviction {
    /// The block's height.
    pub height: u64,
    /// The two votes, which no honest validator can both have signed.
    pub votes: Vec<TracedVote>,
}

/// One signed vote.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TracedVote {
    /// The validator whose key signed it.
    pub validator: usize,
    /// Its view.
    pub view: u64,
    /// Its kind.
    pub kind: VoteKind,
    /// The first eight digits of the block's hash; `None` in a nullify vote.
    pub block: Option<String>,
    /// The voter's clock, in a notarize vote.
    pub time_ms: Option<u64>,
    /// In a nullify vote, the view after which the voter promises to have finalized nothing.
    pub highest: Option<u64>,
    /// The first eight digits of its signature.
    pub signature: String,
    /// Whether it is in the journal of a second node with that key. A block does not tell.
    pub is_copy: bool,
    /// Whether the voter had no links when it voted.
    pub is_cut_off: bool,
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
    epochs: SortedMap<Epoch, ValidatorSet>,
    views: SortedMap<(Epoch, View), TracedView>,
    changed: SortedSet<(Epoch, View)>,
    /// The height of the latest final block whose body has been read.
    read: Height,
}

impl Trace {
    pub(crate) fn new(genesis: &Genesis) -> Self {
        let network = genesis.network();
        let peers: Vec<_> = genesis.validators.iter().map(|card| card.address.peer).collect();
        let first = ValidatorSet::new(peers.clone(), &Context { network, epoch: Epoch(0) });
        let epochs = [(Epoch(0), first)].into();
        Self {
            network,
            peers,
            epochs,
            views: SortedMap::new(),
            changed: SortedSet::new(),
            read: Height(0),
        }
    }

    /// Adds a journal entry to the trace, and returns the conviction that it has, if any.
    pub(crate) fn on_durable(&mut self, from: Source, entry: &Entry) -> Option<Update> {
        let mut reach = |epoch, view, outcome: Outcome| {
            self.update(epoch, view, |row| row.outcome = outcome.max(row.outcome));
        };
        match entry {
            Entry::Vote(vote) => self.update(from.epoch, vote.view(), |row| {
                let Source { validator, is_copy, is_cut_off, .. } = from;
                row.add(TracedVote { is_copy, is_cut_off, ..TracedVote::new(validator, vote) });
            }),
            Entry::Block(Block { header, .. }) => self.update(header.epoch, header.view, |row| {
                row.has_roll |= row.height.is_none() && header.commitments.has_rolls;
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
                    row.has_roll = header.commitments.has_rolls;
                });
                return self.read_body(&decided.block).map(Update::Conviction);
            }
            Entry::Ended(ended) | Entry::BaseInEpoch { ended, .. } => {
                let closing =
                    ended.end.block.closing().expect("an epoch ends with a closing block");
                let context = Context { network: self.network, epoch: closing.epoch };
                let validators = || ValidatorSet::new(closing.validators.to_vec(), &context);
                self.epochs.entry(closing.epoch).or_insert_with(validators);
            }
            Entry::Barred { .. }
            | Entry::Overridden
            | Entry::Part { .. }
            | Entry::Snapshot(_)
            | Entry::Base { .. }
            | Entry::Promises(_) => {}
        }
        None
    }

    /// Adds a failed view's reason to the trace, or returns the progress of a catch-up.
    pub(crate) fn on_diagnostic(
        &mut self,
        from: Source,
        diagnostic: &Diagnostic,
    ) -> Option<Update> {
        let validator = from.validator;
        match diagnostic {
            _ if from.is_copy => None,
            Diagnostic::ViewFailed { view, reason, waited, .. } => {
                self.update(from.epoch, *view, |row| {
                    row.failure.get_or_insert_with(|| Failure {
                        reporter: validator,
                        reason: reason.name(),
                        description: reason.to_string(),
                        waited_ms: waited.as_millis() as u64,
                    });
                });
                None
            }
            Diagnostic::CatchUp(CatchUpStep::Received(peer, height)) => {
                let sender = self.peers.iter().position(|it| it == peer)?;
                Some(Update::Fetched { validator, from: Some(sender), height: height.0 })
            }
            Diagnostic::CatchUp(CatchUpStep::SnapshotAdopted(height)) => {
                Some(Update::Fetched { validator, from: None, height: height.0 })
            }
            _ => None,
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
        if let Notice::Rolled { view, round, dice, .. } = notice {
            self.update_existing(from.epoch, *view, |row| {
                row.round = Some(round.0);
                row.dice = Some(dice.faces().into());
            });
        }
        None
    }

    /// Returns a view that has changed, oldest first.
    pub(crate) fn poll(&mut self) -> Option<TracedView> {
        self.changed.pop_first().map(|key| self.views[&key].clone())
    }

    /// Converts the core's indexes of validators to the numbers of their machines.
    pub(crate) fn machines_of(&self, epoch: Epoch, indexes: &[ValidatorIndex]) -> Vec<usize> {
        indexes.iter().filter_map(|index| self.machine_of(epoch, *index)).collect()
    }

    /// Reads the coin shares and the accusation of a final block, once.
    fn read_body(&mut self, Block { header, body, .. }: &Block) -> Option<Conviction> {
        if header.height <= self.read {
            return None;
        }
        self.read = header.height;
        let body = Body::decode(body).ok()?;
        for coin in body.coins.iter() {
            let shares = coin.shares.iter().filter_map(|(index, share)| {
                let validator = self.machine_of(header.epoch, *index)?;
                Some(Share { validator, digits: digits(&encode(share)) })
            });
            let shares = shares.collect();
            self.update_existing(header.epoch, coin.view, |row| row.shares = shares);
        }
        body.transactions.iter().find_map(|signed| {
            let Operation::Accuse { accusation, .. } = signed.read().ok()?.operation else {
                return None;
            };
            let Accusation::Votes { epoch, votes } = *accusation else { return None };
            let validator = self.machine_of(epoch, votes.validator())?;
            let votes = [votes.first, votes.second].map(|vote| TracedVote::new(validator, &vote));
            Some(Conviction { height: header.height.0, votes: votes.into() })
        })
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
        let is_same =
            |it: &TracedVote| it.signature == vote.signature && it.is_copy == vote.is_copy;
        if !self.votes.iter().any(is_same) {
            self.votes.push(vote);
        }
    }
}

impl TracedVote {
    fn new(validator: usize, vote: &Vote) -> Self {
        let (kind, block, time_ms, highest) = match vote.statement {
            Statement::Notarize { block, time, .. } => {
                (VoteKind::Notarize, Some(block), Some(time.0), None)
            }
            Statement::Finalize { block, .. } => (VoteKind::Finalize, Some(block), None, None),
            Statement::Nullify { highest, .. } => (VoteKind::Nullify, None, None, Some(highest.0)),
        };
        Self {
            validator,
            view: vote.view().0,
            kind,
            block: block.map(|hash| digits(&hash.0)),
            time_ms,
            highest,
            signature: digits(&vote.signature.0),
            is_copy: false,
            is_cut_off: false,
        }
    }

    /// Only a notarize vote may be followed by one of another kind.
    fn conflicts_with(&self, other: &Self) -> bool {
        let differs = if self.kind == other.kind {
            (&self.block, self.time_ms, self.highest)
                != (&other.block, other.time_ms, other.highest)
        } else {
            self.kind != VoteKind::Notarize && other.kind != VoteKind::Notarize
        };
        self.validator == other.validator && differs
    }
}

fn digits(bytes: &[u8]) -> String {
    bitcraps_api::hex(&bytes[..4])
}
