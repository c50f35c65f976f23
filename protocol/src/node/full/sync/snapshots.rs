//! Creates snapshots of the state and serves them to peers.
//!
//! A node creates one at regular heights, for itself and for peers that are far behind, and another
//! whenever the driver requests it. A snapshot is written to the journal once its
//! block can be proved final. The next start does not re-execute the blocks below it.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use super::PartLookup;
use crate::block::{BlockHash, Header, Height};
use crate::chain::{PartAnswer, PartId, State};
use crate::collections::SortedSet;
use crate::consensus::{self, Certified, Decided, Notarization};
use crate::event::{LinkId, Record};
use crate::journal::Entry;
use crate::node::common::packet::PACKET_BYTES;
use crate::time::Time;
use crate::wire::List;

/// The target size of a part. With its proof, it fits in one session record, so datagram links can
/// carry it.
const PART_BYTES: usize = 48 * 1024;

/// The maximum size of a bucket that is sent unsliced; the rest of the packet holds the proof.
pub(crate) const WHOLE_BUCKET_BYTES: usize = PACKET_BYTES - 512;

/// The number of newest snapshots that are always held for peers.
const ALWAYS_SERVED: usize = 2;

/// The maximum number of older snapshots that are held while peers download them. Otherwise no
/// download could finish that takes longer than two snapshot intervals.
const MAX_DOWNLOADED: usize = 2;

/// The maximum distance from a snapshot's block to a descendant whose finalization proves it final.
pub(crate) const MAX_DESCENDANTS: u64 = 64;

/// The policy for creating and downloading snapshots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotConfig {
    /// A snapshot is created at every multiple of this height. All nodes should use the same value,
    /// so that several can serve each snapshot. Replaying 1,024 blocks at startup takes a few
    /// seconds.
    pub interval: u64,
    /// A node downloads a state instead of blocks if a peer is more than this many blocks ahead.
    /// The default is twice the interval, because a state is larger than a few blocks.
    pub threshold: u64,
    /// The timeout for a part, after which it is requested from another peer. It grows up to
    /// fourfold if all peers time out.
    pub patience: Duration,
}

impl Default for SnapshotConfig {
    fn default() -> Self {
        Self { interval: 1024, threshold: 2048, patience: Duration::from_secs(5) }
    }
}

/// The snapshots that a node creates and serves.
#[derive(Clone, Debug)]
pub(crate) struct Snapshots {
    config: SnapshotConfig,
    forming: Option<Forming>,
    /// Whether the driver has requested one.
    is_requested: bool,
    /// Whether to create one at the next block, where consensus writes a checkpoint.
    is_next: bool,
    /// The height of the newest complete one.
    newest: Option<Height>,
    /// Oldest first.
    served: VecDeque<Served>,
    /// The newest one at another height, if it is newer than those.
    reserve: Option<Served>,
    /// Links whose peer has announced that it reads slices. Bounded by the number of links.
    slice_readers: SortedSet<LinkId>,
}

/// A snapshot that peers can download.
#[derive(Clone, Debug)]
struct Served {
    certified: Certified,
    state: State,
    /// When a peer last requested a part, unless that download has timed out.
    read_at: Option<Time>,
}

/// A snapshot whose block is not proved final yet.
#[derive(Clone, Debug)]
struct Forming {
    header: Header,
    notarization: Notarization,
    descendants: Vec<Header>,
    state: Option<State>,
    finalization: Option<consensus::Finalization>,
}

impl Snapshots {
    pub(crate) const fn new(config: SnapshotConfig) -> Self {
        Self {
            config,
            forming: None,
            is_requested: false,
            is_next: false,
            newest: None,
            served: VecDeque::new(),
            reserve: None,
            slice_readers: SortedSet::new(),
        }
    }

    /// Postpones an unfinished snapshot at the end of an epoch, because blocks of the next epoch
    /// cannot prove its block final.
    pub(super) fn end_epoch(&mut self) {
        let is_late = self.forming.take().is_some() || self.is_next;
        (self.is_next, self.is_requested) = (false, self.is_requested || is_late);
    }

    /// Whether a peer can read bucket slices.
    pub(super) fn reads_slices(&self, link: LinkId) -> bool {
        self.slice_readers.contains(&link)
    }

    pub(super) fn add_slice_reader(&mut self, link: LinkId) {
        self.slice_readers.insert(link);
    }

    pub(super) fn remove_link(&mut self, link: LinkId) {
        self.slice_readers.remove(&link);
    }

    pub(super) const fn request(&mut self) {
        self.is_requested = true;
    }

    /// Assigns a requested snapshot to the next block, unless another is forming. Returns whether
    /// it did.
    pub(super) const fn start_requested(&mut self) -> bool {
        let starts = self.is_requested && self.forming.is_none();
        if starts {
            (self.is_requested, self.is_next) = (false, true);
        }
        starts
    }

    pub(super) const fn interval(&self) -> u64 {
        self.config.interval
    }

    /// The height of the newest complete snapshot in the journal, where the next start begins.
    pub(crate) const fn newest(&self) -> Option<Height> {
        self.newest
    }

    /// Whether every node creates a snapshot at this height.
    pub(super) const fn is_due_at(&self, height: Height) -> bool {
        height.0.is_multiple_of(self.config.interval)
    }

    /// Handles a decided block, which may start a snapshot or prove the block of one final.
    pub(super) fn on_decided(&mut self, decided: &Decided) {
        let header = decided.block.header;
        if core::mem::take(&mut self.is_next) || self.is_due_at(header.height) {
            self.forming = Some(Forming {
                header,
                notarization: decided.notarization.clone(),
                descendants: Vec::new(),
                state: None,
                finalization: decided.finalization.clone(),
            });
            return;
        }
        let Some(forming) = &mut self.forming else { return };
        if forming.finalization.is_some() {
            return;
        }
        if header.height.0 > forming.header.height.0 + MAX_DESCENDANTS {
            self.forming = None;
            return;
        }
        forming.descendants.push(header);
        forming.finalization = decided.finalization.clone();
    }

    /// Captures the state after a final block, if a snapshot of that block is forming.
    pub(super) fn on_state(&mut self, block: &BlockHash, state: &State) {
        if let Some(forming) = &mut self.forming
            && forming.header.hash() == *block
        {
            forming.state = Some(state.clone());
        }
    }

    /// Takes the forming snapshot if it is complete.
    pub(super) fn take_complete(&mut self) -> Option<(Certified, State)> {
        let is_complete =
            |forming: &mut Forming| forming.state.is_some() && forming.finalization.is_some();
        let forming = self.forming.take_if(is_complete)?;
        let certified = Certified {
            header: forming.header,
            notarization: forming.notarization,
            descendants: List::new(forming.descendants).ok()?,
            finalization: forming.finalization?,
        };
        Some((certified, forming.state?))
    }

    /// Records a snapshot that is in the journal, and serves it.
    pub(crate) fn insert(&mut self, certified: Certified, state: State) {
        self.on_journalled(certified.header.height);
        self.serve(certified, state);
    }

    pub(super) fn on_journalled(&mut self, height: Height) {
        self.newest = self.newest.max(Some(height));
    }

    /// Serves a snapshot to peers, if other nodes create the same one.
    pub(super) fn serve(&mut self, certified: Certified, state: State) {
        let is_regular = self.is_due_at(certified.header.height);
        self.reserve = Some(Served { certified, state, read_at: None });
        if is_regular {
            self.serve_reserve();
        }
    }

    /// Serves the reserve if no other snapshot gets a peer past a block that the journal lacks. A
    /// restored or pruned journal can begin at any height.
    pub(super) fn on_missing_block(&mut self, height: Height) {
        let covers = |served: &Served| served.certified.header.height >= height;
        if !self.served.back().is_some_and(covers) && self.reserve.as_ref().is_some_and(covers) {
            self.serve_reserve();
        }
    }

    fn serve_reserve(&mut self) {
        self.served.extend(self.reserve.take());
        self.evict();
    }

    /// Drops the older snapshots that peers have stopped downloading.
    pub(super) fn expire_downloads(&mut self, now: Time) {
        for served in &mut self.served {
            served.read_at.take_if(|at| *at + self.config.patience <= now);
        }
        self.evict();
    }

    /// Drops older snapshots that are unused or over the limit, the least recently read first.
    fn evict(&mut self) {
        loop {
            let older = self.served.len().saturating_sub(ALWAYS_SERVED);
            let Some(victim) = (0..older).min_by_key(|index| self.served[*index].read_at) else {
                return;
            };
            if older <= MAX_DOWNLOADED && self.served[victim].read_at.is_some() {
                return;
            }
            self.served.remove(victim);
        }
    }

    /// Returns the certificate of the newest snapshot that peers can download.
    pub(super) fn offer(&self) -> Option<&Certified> {
        self.served.back().map(|served| &served.certified)
    }

    /// Looks up a part for a peer.
    pub(super) fn part(
        &mut self,
        now: Time,
        link: LinkId,
        block: BlockHash,
        id: PartId,
    ) -> PartLookup {
        let reads_slices = self.reads_slices(link);
        let served = self.served.iter_mut().find(|served| served.certified.header.hash() == block);
        let Some(Served { state, read_at, .. }) = served else {
            return PartLookup { part: None, refusal: PartAnswer::Gone, searched_bytes: 0 };
        };
        *read_at = Some(now);
        if id.halves().is_some() {
            let part = state.subtree(id, PART_BYTES);
            PartLookup { part, refusal: PartAnswer::Split(id), searched_bytes: PART_BYTES }
        } else if reads_slices {
            let part = state.subtree(id, PART_BYTES).or_else(|| state.slice(id));
            PartLookup { part, refusal: PartAnswer::Gone, searched_bytes: 0 }
        } else {
            // This peer cannot read slices, so it needs the whole bucket in one packet.
            let part = state.subtree(id, WHOLE_BUCKET_BYTES);
            PartLookup { part, refusal: PartAnswer::Gone, searched_bytes: WHOLE_BUCKET_BYTES }
        }
    }
}

/// Splits the state after `block` into journal records.
pub(crate) fn records(block: BlockHash, state: &State) -> Vec<Record> {
    let parts = state.parts(PART_BYTES).into_iter();
    parts.map(|part| Entry::Part { block, part }.to_record()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::{Block, Justification};
    use crate::identity::Context;
    use crate::testing::{TestChain, finalization, notarization};

    /// Snapshots of which one starts at the next block.
    fn requested() -> Snapshots {
        let mut snapshots = Snapshots::new(SnapshotConfig::default());
        snapshots.request();
        snapshots.start_requested();
        snapshots
    }

    fn next_block(chain: &mut TestChain, has_finalization: bool) -> Decided {
        let (header, body) = chain.propose(chain.tip, chain.tip.next(1));
        chain.commit(&header, &body);
        let context = Context { network: header.network, epoch: header.epoch };
        let signers = &chain.validators;
        Decided {
            block: Block { header, body, justification: Justification::default() },
            notarization: notarization(&header, &context, signers),
            finalization: has_finalization.then(|| finalization(&header, &context, signers)),
        }
    }

    #[test]
    fn later_block_does_not_replace_the_finalization_of_a_snapshot() {
        let (mut chain, mut snapshots) = (TestChain::new(1, 1), requested());
        let first = next_block(&mut chain, true);
        snapshots.on_decided(&first);
        snapshots.on_state(&first.block.hash(), chain.state());
        snapshots.on_decided(&next_block(&mut chain, false));
        let (certified, _) = snapshots.take_complete().unwrap();
        assert_eq!(certified.descendants.len(), 0);
        assert_eq!(Some(certified.finalization), first.finalization);
    }

    #[test]
    fn snapshot_gives_way_once_no_finalization_can_be_near_enough() {
        let (mut chain, mut snapshots) = (TestChain::new(1, 1), requested());
        snapshots.request();
        for distance in 0..=MAX_DESCENDANTS + 1 {
            snapshots.on_decided(&next_block(&mut chain, false));
            assert_eq!(snapshots.start_requested(), distance > MAX_DESCENDANTS);
        }
    }
}
