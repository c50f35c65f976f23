//! The interface through which the rest of the process talks to a running node.

use std::ops::ControlFlow;
use std::time::Duration;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::event::{Command, CommandId, Event, Notice, Refusal};
use bitcraps_protocol::light::{Proven, Subject};
use bitcraps_protocol::node::{LightNode, NoProof, Node, NotTaken, Standing, Status};
use bitcraps_store::history::History;
use bytes::Bytes;

use crate::runtime::contacts::{Away, Unreachable};
use crate::runtime::inbox::{Input, Shared};
use crate::runtime::life::Phase;
use crate::runtime::links::Links;
use crate::runtime::metrics::Metrics;
use crate::runtime::services::Services;
use crate::runtime::status::StatusCell;
use crate::sys::sync::{Arc, StdArc};

/// The most blocks in one page. Reading them takes a few milliseconds of the node's thread.
pub const PAGE_BLOCKS: u64 = 64;

/// Bytes of headers and bodies after which a page ends.
pub const PAGE_BYTES: usize = 2 << 20;

/// Talks to a running node. Cheap to clone, usable from any thread, never blocks.
///
/// Closures run on the node's thread, in the order of the calls, and must not block. They are
/// dropped without being called if the node has stopped, if too many requests are waiting, or if
/// this kind of node cannot answer.
#[derive(Clone)]
pub struct Handle {
    inbox: Arc<Shared>,
    status: Arc<StatusCell>,
    history: Option<StdArc<History>>,
    metrics: StdArc<Metrics>,
}

impl Handle {
    pub(crate) fn new(inbox: Arc<Shared>, status: Arc<StatusCell>) -> Self {
        Self { inbox, status, history: None, metrics: StdArc::new(Metrics::new()) }
    }

    pub(crate) fn with_history(self, history: Option<StdArc<History>>) -> Self {
        Self { history, ..self }
    }

    /// What final blocks did; only a full node keeps that.
    pub(crate) fn history(&self) -> Option<StdArc<History>> {
        self.history.clone()
    }

    /// Submits `command`. `reply` gets its id, or the reason for a refusal. A light node drops it if
    /// nobody proves what the command needs; [`submit_light`](Self::submit_light) tells that, too.
    pub fn submit(
        &self,
        command: Command,
        reply: impl FnOnce(Result<CommandId, Refusal>) + Send + 'static,
    ) {
        self.request(Input::Submit(Box::new(command), Box::new(reply)));
    }

    /// Submits `command` to a light node. `reply` gets its id once a neighbour has taken it, or the
    /// reason why none has. Only a light node answers.
    pub fn submit_light(
        &self,
        command: Command,
        reply: impl FnOnce(Result<CommandId, NotTaken>) + Send + 'static,
    ) {
        self.request(Input::SubmitLight(Box::new(command), Box::new(reply)));
    }

    /// Calls `question` with the node, if it is a light one.
    pub fn query_light(&self, question: impl FnOnce(&LightNode) + Send + 'static) {
        self.request(Input::QueryLight(Box::new(question)));
    }

    /// Calls `question` with the node. Only a full node can answer.
    pub fn query(&self, question: impl FnOnce(&Node) + Send + 'static) {
        self.request(Input::Query(Box::new(question)));
    }

    /// Reads up to [`PAGE_BLOCKS`] records of final blocks, from the first
    /// one at or above `from`. Only a full node can answer.
    pub fn blocks(
        &self,
        from: Height,
        readout: impl FnOnce(Result<Vec<(Height, Bytes)>, String>) + Send + 'static,
    ) {
        self.request(Input::Blocks(from, Box::new(readout)));
    }

    /// Has the neighbours of a light node prove something. A full node does not answer, because it
    /// has the state itself.
    pub fn prove(
        &self,
        subject: Subject,
        reply: impl FnOnce(Result<Proven, NoProof>) + Send + 'static,
    ) {
        self.request(Input::Prove(subject, Box::new(reply)));
    }

    /// Makes a snapshot of the state after the next final block. The [`status`](Self::status) shows
    /// when it is complete.
    pub fn make_snapshot(&self) {
        self.request(Input::Event(Event::SnapshotWanted));
    }

    /// Calls `observer` with every further notice until it returns [`ControlFlow::Break`].
    pub fn subscribe(&self, observer: impl FnMut(&Notice) -> ControlFlow<()> + Send + 'static) {
        self.request(Input::Subscribe(Box::new(observer)));
    }

    /// The node's condition a few milliseconds ago, or at its end if it has stopped.
    pub fn status(&self) -> Arc<Status> {
        self.status.read()
    }

    /// How the validators stood then. A light node does not know.
    pub fn standing(&self) -> Arc<Standing> {
        self.status.standing()
    }

    /// The peers that were suggested to the node and that it cannot reach.
    pub fn unreachable(&self) -> Vec<Unreachable> {
        self.inbox.contacts.unreachable()
    }

    /// The validators to which there is no connection, not even through others.
    pub fn away(&self) -> Vec<Away> {
        self.inbox.contacts.away(&self.status())
    }

    /// The registry of the node.
    pub(crate) fn registry(&self) -> &StdArc<Metrics> {
        &self.metrics
    }

    pub(crate) fn phase(&self) -> &Phase {
        &self.inbox.phase
    }

    /// The parts around the node, which report here whether they work.
    pub fn services(&self) -> &Services {
        &self.inbox.services
    }

    /// The node's newest backup was made at this Unix time in seconds.
    pub fn note_backup(&self, made: u64) {
        self.metrics.counted.backed_up(made);
    }

    /// The node and everything around it runs, after a start that took so long.
    pub fn note_start(&self, within: Duration) {
        self.metrics.has_started(within);
    }

    /// The interface for transports.
    pub fn links(&self) -> Links {
        Links::new(self.inbox.clone())
    }

    /// Tells the node to stop, without waiting for it; see [`Host::join`](super::Host::join).
    pub fn shut_down(&self) {
        self.inbox.phase.is_to_stop();
        self.inbox.stop();
    }

    /// How long ago the node's thread was last seen to go on, which it does every second.
    pub(crate) fn silence(&self) -> Duration {
        self.status.pulse.silence()
    }

    /// Whether the node has stopped.
    pub fn has_stopped(&self) -> bool {
        self.inbox.is_closed()
    }

    fn request(&self, input: Input) {
        drop(self.inbox.request(input));
    }
}
