//! The interface through which the rest of the process talks to a running node.

use std::ops::ControlFlow;
use std::time::Duration;

use bitcraps_api::RequestError;
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{TransactionId, ValidatorCard};
use bitcraps_protocol::event::{Command, Event, Notice};
use bitcraps_protocol::light::{Proven, Query, QueryError};
use bitcraps_protocol::node::{AnyNode, Halt, Light, Node, Status, ValidatorReport};
use bitcraps_protocol::time::BlockTime;
use bitcraps_store::data_dir::DataDirError;
use bitcraps_store::history::History;
use bytes::Bytes;

use crate::runtime::contacts::{Away, Roster, Unreachable};
use crate::runtime::currency::Currency;
use crate::runtime::diagnosis::{Activity, Diagnosis, Writes};
use crate::runtime::gateways::Gateways;
use crate::runtime::inbox::{Input, Shared};
use crate::runtime::life::Phase;
use crate::runtime::links::Links;
use crate::runtime::metrics::Metrics;
use crate::runtime::services::Services;
use crate::runtime::status::{HaltCell, StatusCell};
use crate::sys::sync::{Arc, StdArc, lock};
use crate::sys::threads::Runnable;

/// The maximum number of blocks in a page.
pub const PAGE_BLOCKS: u64 = 64;

/// The size of headers and bodies in bytes after which a page ends.
pub const PAGE_BYTES: usize = 2 << 20;

/// A handle to a running node. Cheap to clone, thread-safe and non-blocking.
///
/// Closures run on the node's thread in call order, and must not block. They are dropped uncalled
/// if the node has stopped, the request queue is full, or this kind of node does not support the
/// request.
#[derive(Clone)]
pub struct Handle {
    inbox: Arc<Shared>,
    status: Arc<StatusCell>,
    history: Option<StdArc<History>>,
    metrics: StdArc<Metrics>,
    card: Option<StdArc<ValidatorCard>>,
    initial_time: BlockTime,
}

impl Handle {
    pub(crate) fn new(inbox: Arc<Shared>, status: Arc<StatusCell>) -> Self {
        let initial_time = status.read().time;
        Self {
            inbox,
            status,
            initial_time,
            history: None,
            card: None,
            metrics: StdArc::new(Metrics::new()),
        }
    }

    pub(crate) fn with_history(self, history: Option<StdArc<History>>) -> Self {
        Self { history, ..self }
    }

    pub(crate) fn with_card(self, card: ValidatorCard) -> Self {
        Self { card: Some(StdArc::new(card)), ..self }
    }

    /// Returns the node's validator card, which only a full node has.
    pub(crate) fn card(&self) -> Option<ValidatorCard> {
        self.card.as_deref().copied()
    }

    /// Returns the time of the latest block that the node had before it started.
    pub(crate) const fn initial_time(&self) -> BlockTime {
        self.initial_time
    }

    /// Returns the history index, which only a full node has.
    pub(crate) fn history(&self) -> Option<StdArc<History>> {
        self.history.clone()
    }

    /// Submits `command`, and calls `reply` with the id of its transaction or message once it is
    /// accepted. An error says whether it can still take effect.
    pub fn submit(
        &self,
        command: Command,
        reply: impl FnOnce(Result<TransactionId, RequestError>) + Send + 'static,
    ) {
        self.submit_absent(command, None, reply);
    }

    /// Submits `command`. No block up to `absent_until` has its transaction, so a light node
    /// searches only the later ones.
    pub(crate) fn submit_absent(
        &self,
        command: Command,
        absent_until: Option<Height>,
        reply: impl FnOnce(Result<TransactionId, RequestError>) + Send + 'static,
    ) {
        let (command, reply) = (Box::new(command), Box::new(reply));
        self.request(Input::Submit { command, absent_until, reply });
    }

    /// Calls `query` with the node. Light nodes only.
    pub fn query_light(&self, query: impl FnOnce(&Node<Light>) + Send + 'static) {
        self.query_any(|node| node.light().map_or((), query));
    }

    /// Calls `query` with the node. Full nodes only.
    pub fn query(&self, query: impl FnOnce(&Node) + Send + 'static) {
        self.query_any(|node| node.full().map_or((), query));
    }

    /// Calls `query` with the node, whatever its role.
    pub(crate) fn query_any(&self, query: impl FnOnce(&AnyNode) + Send + 'static) {
        self.request(Input::Query(Box::new(query)));
    }

    /// Reads up to [`PAGE_BLOCKS`] records of final blocks, starting with the first at or above
    /// `from`. Full nodes only. `readout` runs on the thread that reads them.
    pub fn blocks(
        &self,
        from: Height,
        readout: impl FnOnce(Result<Vec<(Height, Bytes)>, String>) + Send + 'static,
    ) {
        self.request(Input::Blocks(from, Box::new(readout)));
    }

    /// Requests a proof of `query` from peers. Light nodes only.
    pub fn prove(
        &self,
        query: Query,
        reply: impl FnOnce(Result<Proven, QueryError>) + Send + 'static,
    ) {
        self.request(Input::Prove(query, Box::new(reply)));
    }

    /// Requests a snapshot of the state after the next final block. [`status`](Self::status) shows
    /// when it is complete.
    pub fn make_snapshot(&self) {
        self.request(Input::Event(Event::SnapshotWanted));
    }

    /// Calls `observer` with every further notice until it returns [`ControlFlow::Break`].
    pub fn subscribe(&self, observer: impl FnMut(&Notice) -> ControlFlow<()> + Send + 'static) {
        self.request(Input::Subscribe(Box::new(observer)));
    }

    /// Returns the node's status as of a few milliseconds ago, or its final status if it has
    /// stopped.
    pub fn status(&self) -> Arc<Status> {
        self.status.read()
    }

    /// Returns why the node has halted, if it has. A subscriber can read it as soon as it gets
    /// [`Notice::Halted`].
    pub fn halted(&self) -> Option<&Halt> {
        self.status.halt.get()
    }

    /// Returns the source of [`halted`](Self::halted), for a subscriber that needs no handle.
    pub(crate) fn halt_cell(&self) -> HaltCell {
        self.status.halt.clone()
    }

    /// Returns the validators' standing, published with the status. A light node knows only their
    /// keys.
    pub fn standing(&self) -> Arc<ValidatorReport> {
        self.status.standing()
    }

    /// Returns the suggested peers that the node cannot reach, except those that it no longer
    /// needs, such as former validators.
    pub fn unreachable(&self) -> Vec<Unreachable> {
        let (status, standing) = self.status.both();
        self.inbox.contacts.unreachable(&Roster::of(&status, &standing))
    }

    /// Returns the current validators that are reachable neither directly nor through a relay.
    pub fn away(&self) -> Vec<Away> {
        let (status, standing) = self.status.both();
        self.inbox.contacts.away(&Roster::of(&status, &standing))
    }

    /// Returns the connected validators whose votes do not arrive although blocks are finalized.
    pub fn silent(&self) -> Vec<Away> {
        let (status, standing) = self.status.both();
        self.inbox.contacts.silent(&Roster::of(&status, &standing))
    }

    /// Stops the warnings about faults and stalls, for a node that shares its log with another one
    /// of the same network.
    #[doc(hidden)]
    pub fn mute_diagnostics(&self) {
        self.diagnosis().mute();
    }

    /// Makes the node refuse all new links and dial nobody, whichever transports are attached.
    #[doc(hidden)]
    pub fn isolate(&self) {
        *lock(&self.inbox.is_isolated) = true;
        tracing::warn!("this node is isolated; to connect it, restart it without --isolated");
    }

    pub(crate) fn is_isolated(&self) -> bool {
        *lock(&self.inbox.is_isolated)
    }

    pub(crate) fn diagnosis(&self) -> &Diagnosis {
        &self.status.diagnosis
    }

    pub(crate) fn currency(&self) -> &Currency {
        &self.status.currency
    }

    pub(crate) fn registry(&self) -> &StdArc<Metrics> {
        &self.metrics
    }

    pub(super) fn shared(&self) -> &Shared {
        &self.inbox
    }

    pub(crate) fn phase(&self) -> &Phase {
        &self.inbox.phase
    }

    /// Calls `write`, which stores `what` for the next start, and blocks meanwhile. After a failure,
    /// the node reports and repeats it, until another write of `what` replaces it.
    #[doc(hidden)]
    pub fn write_with_retries(
        &self,
        what: &'static str,
        write: impl Fn() -> Result<(), DataDirError> + Send + 'static,
    ) {
        self.inbox.writes.replace(what, write);
    }

    /// Returns the health registry of the node's services.
    pub fn services(&self) -> &Services {
        &self.inbox.services
    }

    /// Returns the node's gateways and their state.
    pub fn gateways(&self) -> &Gateways {
        &self.inbox.gateways
    }

    /// Records the time of the latest backup, in Unix seconds.
    pub fn note_backup(&self, made: u64) {
        self.metrics.counted.backed_up(made);
    }

    /// Records how long the node and all its services took to start.
    pub fn note_start(&self, within: Duration) {
        self.metrics.has_started(within);
    }

    /// Returns the interface for transports.
    pub fn links(&self) -> Links {
        Links::new(self.inbox.clone())
    }

    /// Requests a shutdown without waiting for it; see [`Host::join`](super::Host::join).
    pub fn shut_down(&self) {
        self.inbox.phase.set_stopping();
        self.inbox.stop();
    }

    /// Returns the time since the last heartbeat of the node's thread, which beats every second.
    pub(crate) fn since_heartbeat(&self) -> Duration {
        self.status.heartbeat.since_heartbeat()
    }

    /// Whether the node has stopped.
    pub fn has_stopped(&self) -> bool {
        self.inbox.is_closed()
    }

    /// Returns what the threads of this process do at the moment, except the calling one.
    #[doc(hidden)]
    pub fn activity(&self) -> Activity {
        let writes = Writes {
            journal: self.diagnosis().disk.current().is_some(),
            history: self.history.as_deref().is_some_and(History::is_using_disk),
        };
        Activity::of(writes, Runnable::now().as_ref())
    }

    /// Names the part that a shutdown is waiting for. They end in this order.
    #[doc(hidden)]
    pub fn unfinished_part(&self) -> &'static str {
        if !self.has_stopped() {
            return "the node's thread";
        }
        match self.history.as_deref() {
            Some(history) if !history.is_stopping() => "a worker thread",
            Some(history) if !history.has_ended() => "the history index",
            Some(_) | None => "a plugin, a link or the API",
        }
    }

    pub(super) fn request(&self, input: Input) {
        drop(self.inbox.request(input));
    }
}
