//! A node's snapshots of the state.
//!
//! It makes one at regular heights, for itself and for neighbours that are far behind; one whenever
//! its owner wants it, for itself alone; and it fetches one when it is far behind itself.
//!
//! A snapshot goes into the journal once its block can be proved final, and so does a fetched state.
//! The next start does not execute the blocks below it again.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::time::Duration;

use crate::block::{BlockHash, Closing, Header, Height};
use crate::chain::download::{self, Download};
use crate::chain::{Offer, PartAnswer, PartId, Slot, State, is_closing_header};
use crate::consensus::{self, Certified, Decided, Notarization, ValidatorSet};
use crate::event::{Fault, LinkId, Notice, Record};
use crate::identity::{Context, Epoch};
use crate::journal::Entry;
use crate::node::Node;
use crate::node::common::packet::{PACKET_BYTES, Packet};
use crate::time::Time;
use crate::wire::{Hash, List, encode};

/// Bytes of a part: with its proof it fits into one record of a session, so that datagram links can
/// carry it too.
const PART_BYTES: usize = 48 * 1024;

/// Bytes of entries in a bucket that is sent whole; the rest of the packet is for the proof.
pub(crate) const WHOLE_BUCKET_BYTES: usize = PACKET_BYTES - 512;

/// Response bytes that cost the requesting link one unit of work.
const BYTES_PER_WORK: usize = 4096;

/// Announces that the sender can read slices of buckets. Earlier releases take it for a request for
/// an unknown snapshot and answer `Gone`, which is ignored.
pub(crate) const READS_SLICES: Packet =
    Packet::AskPart { block: Hash([0; 32]), part: PartId::ROOT };

/// Snapshots kept for neighbours; a new one replaces the oldest. Two, so that a neighbour that is
/// fetching one can finish.
const KEPT: usize = 2;

/// How many blocks above a snapshot's may pass until one of them has a finalization; as many may
/// prove a block final.
pub(crate) const DESCENDANTS: u64 = 64;

/// How snapshots are made and fetched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotConfig {
    /// A snapshot is made at every multiple of this height. Should be the same on all nodes, so that
    /// several have the same snapshot. 1,024 blocks take some seconds to execute at a start.
    pub interval: u64,
    /// A node fetches a state instead of blocks if a neighbour is this many blocks ahead. Twice the
    /// interval: a state is larger than a few blocks.
    pub threshold: u64,
    /// How long a neighbour may take to send a part before another one is asked.
    pub patience: Duration,
}

impl Default for SnapshotConfig {
    fn default() -> Self {
        Self { interval: 1024, threshold: 2048, patience: Duration::from_secs(5) }
    }
}

/// The snapshots that a node makes, keeps and fetches.
#[derive(Debug)]
pub(crate) struct Snapshots {
    config: SnapshotConfig,
    forming: Option<Forming>,
    /// Whether the owner asked for one.
    is_wanted: bool,
    /// Whether to make it of the next block, where consensus puts a checkpoint.
    is_next: bool,
    /// The height of the newest whole one.
    newest: Option<Height>,
    /// Oldest first.
    kept: VecDeque<(Certified, State)>,
    /// Links that have sent [`READS_SLICES`]. Bounded by the number of links.
    slice_readers: BTreeSet<LinkId>,
    download: Option<Download>,
    /// Links that were asked for an offer for this download and have not answered yet.
    asked: BTreeSet<LinkId>,
    /// Offers whose blocks were found final. Bounded by the number of links.
    offered: Vec<Certified>,
    /// Offers of later epochs, whose validators are still to be learnt. Bounded by the number of links.
    distant: Vec<(LinkId, Certified)>,
    /// How this epoch and those after it ended, as far as neighbours have shown it.
    path: Vec<Decided>,
    ask_at: Time,
    /// How often neighbours were asked for offers for this download.
    asked_times: u32,
}

/// A snapshot whose block is not proved final yet.
#[derive(Debug)]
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
            is_wanted: false,
            is_next: false,
            newest: None,
            kept: VecDeque::new(),
            slice_readers: BTreeSet::new(),
            download: None,
            asked: BTreeSet::new(),
            offered: Vec::new(),
            distant: Vec::new(),
            path: Vec::new(),
            ask_at: Time::ZERO,
            asked_times: 0,
        }
    }

    /// The epoch is over: blocks of the next one cannot prove final a block of this one. What the
    /// owner wanted is made next.
    pub(crate) fn end_epoch(&mut self) {
        let is_late = self.forming.take().is_some() || self.is_next;
        (self.is_next, self.is_wanted) = (false, self.is_wanted || is_late);
        self.distant.clear();
        self.path.clear();
    }

    /// Whether a neighbour can read slices of buckets.
    pub(crate) fn reads_slices(&self, link: LinkId) -> bool {
        self.slice_readers.contains(&link)
    }

    /// The owner asks for a snapshot.
    pub(crate) const fn want(&mut self) {
        self.is_wanted = true;
    }

    /// A snapshot is made at every multiple of this height.
    pub(crate) const fn interval(&self) -> u64 {
        self.config.interval
    }

    /// The height of the newest whole snapshot in the journal, where the next start begins to read.
    pub(crate) const fn newest(&self) -> Option<Height> {
        self.newest
    }

    /// Whether every node makes a snapshot at this height.
    const fn is_due_at(&self, height: Height) -> bool {
        height.0.is_multiple_of(self.config.interval)
    }

    /// A block was decided: it may be due for a snapshot, or prove the block of one final.
    pub(crate) fn note(&mut self, decided: &Decided) {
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
        if header.height.0 > forming.header.height.0 + DESCENDANTS {
            self.forming = None;
            return;
        }
        forming.descendants.push(header);
        forming.finalization = decided.finalization.clone();
    }

    /// Keeps the state after a final block if it is due for a snapshot.
    pub(crate) fn keep_state(&mut self, block: &BlockHash, state: &State) {
        if let Some(forming) = &mut self.forming
            && forming.header.hash() == *block
        {
            forming.state = Some(state.clone());
        }
    }

    pub(crate) fn deadline(&self) -> Option<Time> {
        let download = self.download.as_ref()?;
        if download.has_sources() { download.deadline() } else { Some(self.ask_at) }
    }

    /// The snapshot that is complete, if there is one.
    fn formed(&mut self) -> Option<(Certified, State)> {
        let is_formed = |it: &mut Forming| it.state.is_some() && it.finalization.is_some();
        let forming = self.forming.take_if(is_formed)?;
        let certified = Certified {
            header: forming.header,
            notarization: forming.notarization,
            descendants: List::new(forming.descendants).ok()?,
            finalization: forming.finalization?,
        };
        Some((certified, forming.state?))
    }

    /// Keeps a snapshot, for neighbours only if other nodes have the same one.
    pub(crate) fn keep(&mut self, certified: Certified, state: State) {
        let height = certified.header.height;
        self.newest = self.newest.max(Some(height));
        if !self.is_due_at(height) {
            return;
        }
        if self.kept.len() == KEPT {
            self.kept.pop_front();
        }
        self.kept.push_back((certified, state));
    }
}

impl Node {
    /// Makes the snapshot that is due, and fetches one if this node is far behind.
    pub(crate) fn follow_snapshots(&mut self) {
        if let Some((certified, state)) = self.snapshots.formed() {
            let parts = records(&certified, &state);
            let input = consensus::Input::Snapshot { certified: certified.clone(), parts };
            self.consensus.handle(self.now, input);
            self.snapshots.keep(certified, state);
        }
        if self.snapshots.is_wanted && self.snapshots.forming.is_none() {
            (self.snapshots.is_wanted, self.snapshots.is_next) = (false, true);
            self.consensus.handle(self.now, consensus::Input::BaseWanted);
        }
        let ahead = self.consensus.finalized_elsewhere().0;
        let gap = ahead.saturating_sub(self.consensus.finalized().height.0);
        let config = self.snapshots.config;
        let is_needed = gap > config.threshold || self.consensus.needs_state();
        if self.snapshots.download.is_none() && is_needed {
            self.snapshots.download = Some(Download::new(config.patience));
            self.snapshots.ask_at = self.now;
        }
        if self.snapshots.download.is_some() && !is_needed {
            self.end_download();
        }
        let is_late = |download: &Download| download.deadline_passed(self.now);
        if self.snapshots.download.as_ref().is_some_and(is_late) {
            self.tell_download(download::Input::Tick);
        }
        let Some(download) = &self.snapshots.download else { return };
        if !download.has_sources() && self.now >= self.snapshots.ask_at {
            self.snapshots.ask_at = self.now + config.patience;
            self.snapshots.asked_times += 1;
            self.snapshots.offered.clear();
            self.snapshots.distant.clear();
            let links = self.mesh.peers().map(|known| known.link);
            let links: Vec<LinkId> = links.chain(self.circuits.links()).collect();
            self.snapshots.asked = links.iter().copied().collect();
            for link in links {
                self.unicast(link, &Packet::AskSnapshot);
            }
        }
        self.drain();
    }

    fn end_download(&mut self) {
        self.snapshots.download = None;
        self.snapshots.asked_times = 0;
        self.snapshots.asked.clear();
        self.snapshots.offered.clear();
        self.snapshots.distant.clear();
        self.snapshots.path.clear();
        self.consensus.handle(self.now, consensus::Input::Fetching(false));
    }

    /// A neighbour asks for the newest snapshot.
    pub(crate) fn offer_snapshot(&mut self, link: LinkId) {
        let newest = self.snapshots.kept.back();
        // Who knows no epochs takes the validators of a later one for forgers.
        let is_understood = |certified: &Certified| {
            certified.header.epoch == Epoch(0) || self.greeted.contains_key(&link)
        };
        if let Some((certified, _)) = newest.filter(|(certified, _)| is_understood(certified)) {
            let packet = Packet::Snapshot(certified.clone());
            self.respond(link, &packet);
        }
    }

    /// A neighbour asks for a part of a snapshot.
    pub(crate) fn give_part(&mut self, link: LinkId, block: BlockHash, id: PartId) {
        if !id.is_sound() {
            return self.penalise(link, Fault::Malformed);
        }
        if (Packet::AskPart { block, part: id }) == READS_SLICES {
            self.snapshots.slice_readers.insert(link);
            return;
        }
        let kept = self.snapshots.kept.iter().find(|(it, _)| it.header.hash() == block);
        let Some((_, state)) = kept else {
            return self.unicast(link, &Packet::Part { block, answer: PartAnswer::Gone });
        };
        let (part, searched, refusal) = if id.halves().is_some() {
            (state.subtree(id, PART_BYTES), PART_BYTES, PartAnswer::Split(id))
        } else if self.snapshots.reads_slices(link) {
            (state.subtree(id, PART_BYTES).or_else(|| state.slice(id)), 0, PartAnswer::Gone)
        } else {
            (state.subtree(id, WHOLE_BUCKET_BYTES), WHOLE_BUCKET_BYTES, PartAnswer::Gone)
        };
        let packet = part.map(|part| Packet::Part { block, answer: PartAnswer::Part(part) });
        if !packet.is_some_and(|packet| self.respond(link, &packet)) {
            self.unicast(link, &Packet::Part { block, answer: refusal });
            self.spend_bytes(link, searched);
        }
    }

    /// Sends a response and charges the link for its size. Returns `false` if it is too large to send.
    pub(crate) fn respond(&mut self, link: LinkId, response: &Packet) -> bool {
        let bytes = encode(response).len();
        if bytes <= PACKET_BYTES {
            self.unicast(link, response);
        }
        self.spend_bytes(link, bytes);
        bytes <= PACKET_BYTES
    }

    /// Charges a link for the bytes that its request made this node encode.
    pub(crate) fn spend_bytes(&mut self, link: LinkId, bytes: usize) {
        if bytes >= BYTES_PER_WORK {
            self.spend(link, (bytes / BYTES_PER_WORK) as u64);
        }
    }

    /// A neighbour offers a snapshot.
    pub(crate) fn on_snapshot(&mut self, link: LinkId, certified: Certified) {
        if !self.snapshots.asked.remove(&link) {
            // The download that it was asked for may have ended.
            return;
        }
        match certified.header.epoch.cmp(&self.consensus.epoch()) {
            // This node has gone on since it asked.
            Ordering::Less => return,
            Ordering::Equal => return self.take_offer(link, certified),
            Ordering::Greater => {}
        }
        self.snapshots.distant.push((link, certified));
        self.follow_path(link);
    }

    /// The validators of the last epoch to which the path leads.
    fn at_the_end_of_path(&self) -> (ValidatorSet, Context) {
        let last = self.snapshots.path.last().and_then(Decided::as_end);
        let network = self.chain.network();
        match last {
            Some(closing) => {
                let context = Context { network, epoch: closing.epoch };
                (self.validators_of(closing, &context), context)
            }
            None => {
                let context = Context { network, epoch: self.consensus.epoch() };
                (self.consensus.validators().clone(), context)
            }
        }
    }

    fn validators_of(&self, closing: Closing, context: &Context) -> ValidatorSet {
        ValidatorSet::new(closing.validators.into_vec(), context).with_hooks(self.hooks.clone())
    }

    /// Takes offers of the epoch to which the path leads, and asks how that one ended if there are offers
    /// of later ones.
    fn follow_path(&mut self, link: LinkId) {
        let (_, Context { epoch, .. }) = self.at_the_end_of_path();
        let distant = core::mem::take(&mut self.snapshots.distant);
        let (near, distant): (Vec<_>, _) =
            distant.into_iter().partition(|(_, certified)| certified.header.epoch <= epoch);
        self.snapshots.distant = distant;
        for (link, certified) in near {
            self.take_offer(link, certified);
        }
        if !self.snapshots.distant.is_empty() {
            self.unicast(link, &Packet::AskEnds(epoch));
        }
    }

    /// A neighbour shows how epochs ended, from the one on to which the path leads.
    pub(crate) fn extend_path(&mut self, link: LinkId, ends: &[Decided]) {
        if self.snapshots.distant.is_empty() {
            return;
        }
        for end in ends {
            let (validators, context) = self.at_the_end_of_path();
            if end.block.header.epoch != context.epoch {
                continue;
            }
            if end.verify_end(&validators, &context).is_none() {
                return self.penalise(link, Fault::BadCertificate);
            }
            self.snapshots.path.push(end.clone());
        }
        self.follow_path(link);
    }

    /// A snapshot is offered of an epoch whose validators are known.
    fn take_offer(&mut self, link: LinkId, certified: Certified) {
        let known = self.snapshots.offered.contains(&certified);
        let is_final = |node: &Self| {
            let epoch = certified.header.epoch;
            let before = node.snapshots.path.iter().filter_map(Decided::as_end);
            match before.into_iter().find(|closing| closing.epoch == epoch) {
                Some(closing) => {
                    let context = Context { network: node.chain.network(), epoch };
                    certified.is_by(&node.validators_of(closing, &context), &context)
                }
                None => node.consensus.is_final(&certified),
            }
        };
        // A quorum signs closing blocks too, but no chain continues from one.
        let mut ends = self.snapshots.path.iter().chain(self.consensus.ended().map(|it| &it.end));
        let previous = ends.find(|end| end.block.header.epoch.0 + 1 == certified.header.epoch.0);
        if is_closing_header(&certified.header, previous) || !known && !is_final(self) {
            return self.penalise(link, Fault::BadCertificate);
        }
        // Anybody can claim to be far ahead. A state that gains only a few blocks is not fetched
        // while these can be had.
        let few =
            if self.consensus.needs_state() { 0 } else { self.snapshots.config.threshold / 4 };
        if certified.header.height.0 <= self.consensus.finalized().height.0 + few {
            return;
        }
        let Certified { header, .. } = &certified;
        let (block, height, root) = (header.hash(), header.height, header.commitments.state);
        if !known {
            self.snapshots.offered.push(certified);
        }
        let offer = Offer { block, height, root };
        self.unicast(link, &READS_SLICES);
        self.tell_download(download::Input::Offered { link, offer });
    }

    pub(crate) fn tell_download(&mut self, input: download::Input) {
        if let download::Input::LinkDown { link } = &input {
            self.snapshots.slice_readers.remove(link);
        }
        let Some(download) = &mut self.snapshots.download else { return };
        download.handle(self.now, input);
        let outputs: Vec<_> = core::iter::from_fn(|| download.poll()).collect();
        // A slow link may take longer than snapshots are kept. Blocks help then.
        let is_quick = self.snapshots.asked_times == 1
            && self.now < self.snapshots.ask_at + self.snapshots.config.patience;
        let is_fetching = download.has_sources() && is_quick;
        self.consensus.handle(self.now, consensus::Input::Fetching(is_fetching));
        for output in outputs {
            match output {
                download::Output::Ask { link, block, part } => {
                    self.unicast(link, &Packet::AskPart { block, part });
                }
                download::Output::Blame { link } => self.penalise(link, Fault::BadBlock),
                download::Output::Complete { offer, state } => self.adopt(offer, state),
            }
        }
    }

    /// The download is complete: this node continues from the state, unless it got further meanwhile.
    fn adopt(&mut self, offer: Offer, state: State) {
        let is_offered = |it: &&Certified| it.header.hash() == offer.block;
        let certified = self.snapshots.offered.iter().find(is_offered).cloned();
        let path = core::mem::take(&mut self.snapshots.path);
        self.end_download();
        // What consensus still asks of the chain is about the old state.
        while let Some(output) = self.consensus.poll() {
            self.on_consensus(output);
        }
        let Some(certified) = certified else { return };
        let header = certified.header;
        if header.height <= self.consensus.finalized().height {
            return;
        }
        for end in path.into_iter().take_while(|end| end.block.header.epoch < header.epoch) {
            let closing = end.as_end().expect("only ends are on the path");
            self.consensus.skip_to_end(end);
            self.enter_epoch(&closing);
            if self.halted.is_some() {
                return;
            }
        }
        let parts = records(&certified, &state);
        self.snapshots.keep(certified.clone(), state.clone());
        self.chain.adopt(offer.block, slot(&header), state);
        self.reset_sponsors();
        self.to_follow = true;
        self.consensus.handle(self.now, consensus::Input::Snapshot { certified, parts });
        self.expect_work();
        self.notify(Notice::Finalized {
            height: header.height,
            view: header.view,
            hash: offer.block,
            time: header.time,
            transactions: 0,
        });
        for (id, rejection) in self.chain.drop_skipped() {
            let ids = [Some(id), self.withdrawn.remove(&id)].into_iter().flatten();
            self.failed(ids.map(|id| (id, rejection.clone())));
        }
    }
}

pub(crate) fn slot(header: &Header) -> Slot {
    Slot { view: header.view, height: header.height, time: header.time }
}

/// The journal's records of a state.
fn records(certified: &Certified, state: &State) -> Vec<Record> {
    let block = certified.header.hash();
    let parts = state.parts(PART_BYTES).into_iter();
    parts.map(|part| Entry::Part { block, part }.to_record()).collect()
}
