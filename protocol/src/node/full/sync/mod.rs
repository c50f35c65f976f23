//! State synchronisation: [`Snapshots`] and their download by the [`Fetcher`], recovery from the
//! journal (`recovery.rs`), and serving light nodes (`serve_light.rs`) and their [`Subscribers`].

mod clients;
mod directory;
mod extensions;
mod fetcher;
mod leaves;
mod nights;
mod proofs;
mod recovery;
#[cfg(any(test, feature = "simulation"))]
mod self_check;
mod serve_light;
pub(crate) mod snapshots;
mod subscribers;
mod writer;

use alloc::vec::Vec;
use core::cmp::Ordering;

use super::Full;
use crate::block::{BlockHash, Header, Height};
use crate::chain::{
    Chain, Offer, Part, PartAnswer, PartId, Slot, State, TableId, Transaction, TransactionId,
    download,
};
use crate::collections::SortedMap;
use crate::consensus::{self, Block, Certified, Decided, Finalization};
use crate::diagnostic::{CatchUpStep, Diagnostic};
use crate::event::{Fault, LinkId, Notice};
use crate::identity::{NetworkId, PeerId};
use crate::node::common::extension::PeerCapabilities;
use crate::node::common::nights::Nights;
use crate::node::common::packet::{Packet, READS_SLICES, probe_in};
use crate::receipt::{Material, Rolls};
use crate::time::Time;
use crate::wire::signal::Probe;
use clients::LightClients;
use directory::Directory;
use fetcher::Fetcher;
use proofs::ProofCache;
pub use snapshots::SnapshotConfig;
use snapshots::{Snapshots, records};
use subscribers::Subscribers;
use writer::{Slice, SnapshotWriter};

/// The result of looking up a snapshot's part for a peer.
struct PartLookup {
    part: Option<Part>,
    /// The response if the part is missing or too large.
    refusal: PartAnswer,
    /// The number of bytes to charge for the search in that case.
    searched_bytes: usize,
}

/// The synchronisation components, as the rest of the node sees them.
#[derive(Debug)]
#[cfg_attr(feature = "simulation", derive(Clone))]
pub(crate) struct StateSync {
    snapshots: Snapshots,
    writer: SnapshotWriter,
    fetcher: Fetcher,
    proofs: ProofCache,
    clients: LightClients,
    subscribers: Subscribers,
    directory: Directory,
    /// The open links and circuits that this node has probed.
    capabilities: SortedMap<LinkId, PeerCapabilities>,
    /// The responses to requests for leaves that are being read, at most one per link.
    pages: SortedMap<LinkId, leaves::Page>,
    nights: Nights,
}

impl StateSync {
    pub(super) fn new(
        config: SnapshotConfig,
        network: NetworkId,
        own: PeerId,
        founders: Vec<PeerId>,
    ) -> Self {
        let proofs = ProofCache::new(founders);
        let (snapshots, fetcher) = (Snapshots::new(config), Fetcher::new(config, network));
        let (writer, clients, subscribers, directory, capabilities, pages) = Default::default();
        Self {
            snapshots,
            writer,
            fetcher,
            proofs,
            clients,
            subscribers,
            directory,
            capabilities,
            pages,
            nights: Nights::new(network, own),
        }
    }

    pub(crate) fn deadline(&self) -> Option<Time> {
        let pushes = self.subscribers.deadline().into_iter().chain(self.directory.deadline());
        pushes.chain(self.fetcher.deadline()).min()
    }

    /// Whether there may be something to push to subscribers.
    pub(super) fn has_news(&self, now: Time) -> bool {
        self.subscribers.needs_review(now)
    }

    /// Whether a peer is sending a snapshot that is proved final.
    pub(super) fn is_downloading(&self) -> bool {
        self.fetcher.has_sources()
    }

    pub(super) fn subscribers(&self) -> usize {
        self.subscribers.len()
    }

    pub(super) fn end_subscriptions(&mut self) {
        self.subscribers = Subscribers::default();
    }

    /// Whether a link has subscribed to this table's rolls.
    pub(super) fn follows(&self, link: LinkId, table: TableId) -> bool {
        self.subscribers.follows(link, table)
    }

    pub(super) const fn request_snapshot(&mut self) {
        self.snapshots.request();
    }

    pub(super) fn on_missing_block(&mut self, height: Height) {
        self.snapshots.on_missing_block(height);
    }

    pub(super) const fn newest_snapshot(&self) -> Option<Height> {
        self.snapshots.newest()
    }

    pub(super) fn is_light_link(&self, link: LinkId) -> bool {
        self.clients.contains(link)
    }

    /// Stops counting a transaction against the light nodes that submitted it, without a report.
    pub(super) fn forget_submission(&mut self, id: &TransactionId) {
        self.clients.resolve(id);
    }

    /// Whether the load would allow a light node's submission after `ahead` others.
    pub(super) fn would_admit(
        &self,
        now: Time,
        link: LinkId,
        chain: &Chain,
        transaction: &Transaction,
        ahead: usize,
    ) -> bool {
        self.clients.would_admit(now, link, chain, transaction, ahead)
    }

    pub(super) fn on_decided(&mut self, decided: &Decided) {
        if self.snapshots.is_due_at(decided.block.header.height) {
            // Even without a checkpoint: recovery buffers only one interval of blocks.
            self.writer.abandon();
        } else if self.writer.on_block(decided.block.body.len()) {
            self.snapshots.request();
        }
        self.snapshots.on_decided(decided);
    }

    /// Records a final block, which has this `hash` and leads to `state`.
    pub(super) fn on_finalized(
        &mut self,
        block: &Block,
        hash: &BlockHash,
        finalization: Option<&Finalization>,
        state: &State,
    ) {
        self.snapshots.on_state(hash, state);
        self.proofs.add_block(&block.header, &block.body, finalization, state);
        self.subscribers.note_block();
    }

    pub(super) const fn writer(&mut self) -> &mut SnapshotWriter {
        &mut self.writer
    }

    pub(super) fn end_epoch(&mut self) {
        if self.writer.abandon() {
            self.snapshots.request();
        }
        self.snapshots.end_epoch();
        self.fetcher.end_epoch();
    }

    #[cfg(test)]
    pub(crate) fn headers_above(&self, height: Height) -> Option<crate::light::HeaderChain> {
        self.proofs.headers_above(height)
    }

    #[cfg(test)]
    pub(crate) const fn has_deferred_offers(&self) -> bool {
        self.fetcher.has_deferred()
    }

    #[cfg(test)]
    pub(crate) fn replace_snapshots(&mut self, snapshots: Snapshots) {
        self.snapshots = snapshots;
    }
}

impl Full {
    /// Returns the proofs of the most recent rolls.
    pub const fn rolls(&self) -> &Rolls {
        self.sync.proofs.rolls()
    }

    /// Adds a roll that the driver has read from this node's blocks, so that light nodes can get its
    /// receipt. After a restart, the node itself has only the rolls since its last checkpoint.
    pub fn recall_roll(&mut self, material: Material) {
        let _hooks = self.hooks.enter();
        self.sync.proofs.rolls_mut().recall(material);
    }

    /// Persists a completed snapshot, starts a requested one, and drives the download.
    pub(super) fn update_snapshots(&mut self) {
        if self.offload.is_enabled() {
            self.write_snapshot_slice();
        } else if let Some((certified, state)) = self.sync.snapshots.take_complete() {
            let parts = records(certified.header.hash(), &state);
            let input = consensus::Input::Snapshot { certified: certified.clone(), parts };
            self.consensus.handle(self.now, input);
            self.sync.snapshots.insert(certified, state);
        }
        self.sync.snapshots.expire_downloads(self.now);
        if !self.sync.writer.is_busy() && self.sync.snapshots.start_requested() {
            self.consensus.handle(self.now, consensus::Input::CheckpointWanted);
        }
        let was_active = self.sync.fetcher.is_active();
        if self.sync.fetcher.update(self.now, &self.consensus) {
            self.consensus.handle(self.now, consensus::Input::Fetching(false));
        } else if !was_active && self.sync.fetcher.is_active() {
            let step = CatchUpStep::SnapshotWanted(self.consensus.finalized_elsewhere());
            self.actions.diagnostics_mut().push(Diagnostic::CatchUp(step));
        }
        if self.sync.fetcher.has_timed_out(self.now) {
            self.drive_download(download::Input::Tick);
        }
        if self.sync.fetcher.is_request_due(self.now) {
            let links = self.sync.fetcher.candidates(&self.consensus, self.links_and_circuits());
            for link in self.sync.fetcher.request_offers(self.now, links) {
                self.unicast(link, &Packet::AskSnapshot);
            }
        }
        if self.sync.fetcher.is_active() {
            self.drain();
        }
    }

    /// Hands a completed snapshot to the writer, and journals the writer's next slice.
    fn write_snapshot_slice(&mut self) {
        if self.sync.writer.is_busy() {
            // The writer must learn of every checkpoint that precedes the slice.
            self.drain();
        }
        if let Some((certified, state)) = self.sync.snapshots.take_complete() {
            self.sync.writer.start(certified.clone(), state.clone());
            self.sync.snapshots.serve(certified, state);
        }
        match self.sync.writer.next_slice() {
            None => return,
            Some(Slice::Parts(parts)) => self.consensus.persist_parts(parts),
            Some(Slice::End(certified)) => {
                self.sync.snapshots.on_journalled(certified.header.height);
                let input = consensus::Input::Snapshot { certified: *certified, parts: Vec::new() };
                self.consensus.handle(self.now, input);
            }
        }
        self.drain();
    }

    pub(super) fn serve_snapshot(&mut self, link: LinkId) {
        // A release without epochs would treat a later epoch's signatures as forged.
        if let Some(certified) = self.sync.snapshots.offer()
            && self.epochs.is_supported_by(link, certified.header.epoch)
        {
            self.respond(link, &Packet::Snapshot(certified.clone()));
        }
    }

    pub(super) fn serve_part(&mut self, link: LinkId, block: BlockHash, id: PartId) {
        if !id.is_sound() {
            return self.penalise(link, Fault::Malformed);
        }
        match probe_in(block, id) {
            Some(Probe::Slices) => return self.sync.snapshots.add_slice_reader(link),
            Some(Probe::Subscriptions) => return self.offer_pushes(link),
            Some(Probe::Directory) => return self.on_directory_probe(link),
            Some(Probe::Capabilities) => return self.list_capabilities(link),
            None => {}
        }
        let PartLookup { part, refusal, searched_bytes } =
            self.sync.snapshots.part(self.now, link, block, id);
        let is_sent = part.is_some_and(|part| {
            self.respond(link, &Packet::Part { block, answer: PartAnswer::Part(part) })
        });
        if !is_sent {
            self.unicast(link, &Packet::Part { block, answer: refusal });
            self.charge_bytes(link, searched_bytes);
        }
    }

    pub(super) fn on_snapshot(&mut self, link: LinkId, certified: Certified) {
        if !self.sync.fetcher.take_request(link) || self.consensus.distrusts(link) {
            return;
        }
        match certified.header.epoch.cmp(&self.consensus.epoch()) {
            // This node has advanced since the request.
            Ordering::Less => {}
            Ordering::Equal => self.accept_offer(link, certified),
            Ordering::Greater => {
                self.sync.fetcher.defer(link, certified);
                self.retry_deferred_offers(link);
            }
        }
    }

    /// Uses a peer's epoch ends to verify offers from later epochs.
    pub(super) fn on_ends_for_offers(&mut self, link: LinkId, ends: &[Decided]) {
        if self.sync.fetcher.has_deferred() {
            match self.sync.fetcher.add_ends(&self.consensus, ends) {
                Ok(()) => self.retry_deferred_offers(link),
                Err(fault) => self.penalise(link, fault),
            }
        }
    }

    /// Handles the offers that can now be verified, and requests more ends if others remain.
    fn retry_deferred_offers(&mut self, link: LinkId) {
        let (epoch, offers) = self.sync.fetcher.take_verifiable(self.consensus.epoch());
        for (source, certified) in offers {
            self.accept_offer(source, certified);
        }
        if self.sync.fetcher.has_deferred() {
            self.unicast(link, &Packet::AskEnds(epoch));
        }
    }

    fn accept_offer(&mut self, link: LinkId, certified: Certified) {
        if self.sync.fetcher.distrusts(self.now, &self.consensus, link, &certified.header) {
            return;
        }
        match self.sync.fetcher.verify(&self.consensus, certified) {
            Ok(Some(offer)) => {
                self.unicast(link, &READS_SLICES);
                self.drive_download(download::Input::Offered { link, offer });
            }
            Ok(None) => {}
            Err(fault) => self.penalise(link, fault),
        }
    }

    pub(super) fn on_part(&mut self, link: LinkId, block: BlockHash, answer: PartAnswer) {
        if block == Probe::Capabilities.block() {
            // Only an unsupported release takes the probe for a request.
            return self.on_capabilities(link, None);
        }
        self.drive_download(download::Input::Answered { link, block, answer });
    }

    pub(super) fn remove_sync_peer(&mut self, link: LinkId) {
        self.sync.snapshots.remove_link(link);
        self.sync.fetcher.remove_link(link);
        self.drive_download(download::Input::LinkDown { link });
        self.sync.clients.remove(link);
        self.sync.subscribers.remove(link);
        self.sync.directory.remove(link);
        self.sync.pages.remove(&link);
        self.forget_capabilities(link);
    }

    fn drive_download(&mut self, input: download::Input) {
        let Some((outputs, is_fetching)) = self.sync.fetcher.handle(self.now, input) else {
            return;
        };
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

    /// Persists a downloaded state and continues from it, unless the node has already passed it.
    fn adopt(&mut self, Offer { block: hash, .. }: Offer, state: State) {
        let proof = self.sync.fetcher.finish(hash);
        self.consensus.handle(self.now, consensus::Input::Fetching(false));
        // The queued outputs of consensus refer to the old state.
        while let Some(output) = self.consensus.poll() {
            self.on_consensus(output);
        }
        let Some((certified, ends)) = proof else { return };
        let Header { epoch, height, view, time, .. } = certified.header;
        // A higher block of an earlier view is on an abandoned branch.
        if height <= self.consensus.finalized().height
            || view <= self.consensus.finalized().view
            || self.consensus.has_jumped()
        {
            return;
        }
        // An epoch that ends during the download discards the ends. Without them, this node would
        // hold the state of one epoch with the validators of another, so it downloads again.
        let begins_epoch =
            |end: &Decided| end.as_end().is_some_and(|closing| closing.epoch == epoch);
        if epoch != self.consensus.epoch() && !ends.iter().any(begins_epoch) {
            return;
        }
        for end in ends.into_iter().take_while(|end| end.block.header.epoch < epoch) {
            let closing = end.as_end().expect("the fetcher has verified the end");
            self.consensus.skip_to_end(end);
            self.enter_epoch(&closing);
            if self.actions.is_halted() {
                return;
            }
        }
        // Recovery cannot tell the parts of interleaved snapshots apart.
        self.sync.writer.abandon();
        let parts = records(hash, &state);
        self.sync.snapshots.insert(certified.clone(), state.clone());
        self.chain.adopt(hash, slot(&certified.header), state);
        self.privacy.reset_sponsors(&self.chain);
        self.dice.on_state_changed();
        self.consensus.handle(self.now, consensus::Input::Snapshot { certified, parts });
        self.schedule_key_generation();
        self.notify(Notice::Finalized { height, view, hash, time, transactions: 0 });
        self.actions.diagnostics_mut().settle(view);
        self.actions
            .diagnostics_mut()
            .push(Diagnostic::CatchUp(CatchUpStep::SnapshotAdopted(height)));
        self.resolve_skipped();
    }
}

const fn slot(header: &Header) -> Slot {
    Slot { view: header.view, height: header.height, time: header.time }
}
