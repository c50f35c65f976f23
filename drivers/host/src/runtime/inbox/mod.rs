//! The input queue from all other threads to the node's thread. In a backlog, validator links have
//! priority (see `queue`).
//!
//! The queue is bounded: each link may have [`CREDIT_FRAMES`] frames or about [`CREDIT_BYTES`]
//! queued, and must then stop reading until some are handled. There are at most [`LINKS`] links
//! and [`REQUESTS`] queued local requests. Adding an input never blocks.

mod held;
mod queue;

use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use bitcraps_api::RequestError;
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::TransactionId;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::event::{Command, Direction, Endpoint, Event, LinkId, LinkKind, Notice};
use bitcraps_protocol::light::{Proven, Query, QueryError};
use bitcraps_protocol::night::{Dossier, NightId, Record};
use bitcraps_protocol::node::AnyNode;
use bitcraps_protocol::receipt::Material;
use bitcraps_store::journal::JournalError;
use bytes::Bytes;

use crate::runtime::contacts::Contacts;
use crate::runtime::gateways::Gateways;
use crate::runtime::heartbeat::Heartbeat;
use crate::runtime::life::Phase;
use crate::runtime::links::LinkSink;
use crate::runtime::listeners::Listeners;
use crate::runtime::pending_writes::PendingWrites;
use crate::runtime::services::Services;
use crate::runtime::watchers::Watchers;
use crate::sys::sync::{Arc, Bug, Condvar, Mutex, MutexGuard, StdArc, has, lock, wait_while};
pub(crate) use held::HeldFrames;
pub(crate) use queue::Priority;
use queue::{Queue, Source};

/// The maximum number of queued frames per link.
pub const CREDIT_FRAMES: usize = if cfg!(feature = "loom") { 1 } else { 64 };

/// The number of queued bytes per link at which no further frame is accepted.
pub const CREDIT_BYTES: usize = 256 * 1024;

/// The maximum number of concurrent links. Further ones are closed immediately. It leaves room for
/// pages beside the highest `links` setting.
pub const LINKS: usize = 1024;

/// The maximum number of queued local requests. Further ones are dropped.
pub const REQUESTS: usize = 1024;

/// The maximum number of inputs in a batch. The journal is synced after each batch, so this bounds
/// how long a message waits for the record on which it depends.
const BATCH: usize = 64;

/// The callback for the first result of a command.
pub type Reply = Box<dyn FnOnce(Result<TransactionId, RequestError>) + Send>;

/// A query that runs on the node's thread.
pub type NodeQuery = Box<dyn FnOnce(&AnyNode) + Send>;

/// The callback for the result of a proof request.
pub type ProofReply = Box<dyn FnOnce(Result<Proven, QueryError>) + Send>;

/// The callback for a page of block records, or the read error.
pub type Readout = Box<dyn FnOnce(Result<Vec<(Height, Bytes)>, String>) + Send>;

/// A callback that receives every notice until it returns [`ControlFlow::Break`].
pub type Observer = Box<dyn FnMut(&Notice) -> ControlFlow<()> + Send>;

/// A transport's callback for dialling an endpoint.
pub type Dialer = Box<dyn FnMut(Endpoint) + Send>;

/// Called when a link may receive again.
pub(crate) type OnCredit = StdArc<dyn Fn() + Send + Sync>;

/// An input of the loop.
pub enum Input {
    /// An event. Never `LinkUp`.
    Event(Event),
    /// A link came up.
    LinkUp(LinkUp),
    /// A command of the local player.
    Submit {
        /// The command.
        command: Box<Command>,
        /// For a transaction that is sent again, the height for a light node's `note_absent`.
        absent_until: Option<Height>,
        /// The callback for the result.
        reply: Reply,
    },
    /// A query of the node.
    Query(NodeQuery),
    /// A request for the records of final blocks from this height on.
    Blocks(Height, Readout),
    /// The journal could not read a block that the node has asked for.
    Unreadable(Box<JournalError>),
    /// A light node's request for a proof from its peers.
    Prove(Query, ProofReply),
    /// A new observer of notices.
    Subscribe(Observer),
    /// Registers the dialer of the transport with this tag.
    Dialer(u8, Dialer),
    /// Has the node fetch the records of a game, up to this night.
    FollowNight(NightId),
    /// The stored records of a night.
    AddRecords(Box<Dossier>),
    /// A record of a full node's own game, which it signs and sends to the guests.
    PublishRecord(Box<Record>),
    /// A stored roll, with which a full node's guests check the records.
    RecallRoll(Box<Material>),
}

/// A link that came up.
pub struct LinkUp {
    /// The link's id.
    pub link: LinkId,
    /// The kind of link.
    pub kind: LinkKind,
    /// The maximum frame size in bytes.
    pub mtu: u32,
    /// The side that opened the link.
    pub direction: Direction,
    /// The remote address.
    pub endpoint: Endpoint,
    /// The outgoing half.
    pub sink: Box<dyn LinkSink>,
}

/// The result of [`Inbox::take`].
pub enum Taken {
    /// Inputs in the order of arrival, possibly none.
    Inputs(Vec<Input>),
    /// The loop must stop.
    Stop,
}

/// The receiving end, for the loop. Dropping it closes the inbox and drops all inputs that wait or
/// come later.
pub struct Inbox {
    shared: Arc<Shared>,
    /// The credit used by the last batch, per link.
    lent: SortedMap<LinkId, Load>,
    /// Links that went down in the last batch.
    gone: Vec<LinkId>,
    /// When each input of the last batch arrived.
    arrivals: Vec<Instant>,
}

/// The sending end, for all other threads.
#[derive(Default)]
pub(crate) struct Shared {
    state: Mutex<State>,
    arrived: Condvar,
    /// Peer reachability, for the status and the log.
    pub(crate) contacts: Contacts,
    pub(crate) gateways: Gateways,
    pub(crate) listeners: Listeners,
    /// The open links of pages.
    pub(crate) page_links: Mutex<SortedMap<LinkId, Heartbeat>>,
    pub(crate) services: Services,
    pub(crate) writes: PendingWrites,
    pub(crate) phase: Phase,
    /// Whether the node refuses every link.
    pub(crate) is_isolated: Mutex<bool>,
    /// The number of nights whose terms are not stored yet.
    pub(super) night_starts: Mutex<u32>,
    pub(super) watchers: Watchers,
}

#[derive(Default)]
struct State {
    /// Each input with the time at which it arrived.
    queue: Queue<(Instant, Input)>,
    /// The number of local requests in `queue`.
    requests: usize,
    links: SortedMap<LinkId, LinkState>,
    last_link: u64,
    /// The loop waits for an input and has not been notified. Notifying costs a system call.
    is_waiting: bool,
    /// The loop has work outside the inbox, so its next `take` must not wait.
    is_woken: bool,
    must_stop: bool,
    is_closed: bool,
}

struct LinkState {
    waiting: Load,
    /// A frame was returned, so the link must be notified when there is credit.
    is_starved: bool,
    /// The node has closed the link, so further frames are ignored.
    is_closed: bool,
    /// The link has no credit, regardless of its load.
    is_paused: bool,
    on_credit: OnCredit,
}

#[derive(Clone, Copy, Default)]
struct Load {
    frames: usize,
    bytes: usize,
}

impl Inbox {
    /// Creates an empty inbox.
    #[expect(clippy::new_without_default, reason = "an inbox is half of a pair")]
    pub fn new() -> Self {
        Self {
            shared: Arc::default(),
            lent: SortedMap::new(),
            gone: Vec::new(),
            arrivals: Vec::new(),
        }
    }

    pub(crate) fn shared(&self) -> Arc<Shared> {
        self.shared.clone()
    }

    /// Returns the next batch, waiting at most `timeout` for an input. Calling it acknowledges the
    /// previous batch and returns its credit to the links.
    pub fn take(&mut self, timeout: Duration) -> Taken {
        for wake in self.return_credit() {
            wake();
        }
        let state = lock(&self.shared.state);
        let is_idle = |state: &mut State| {
            state.is_waiting = state.queue.len() == 0 && !state.must_stop && !state.is_woken;
            state.is_waiting
        };
        let mut state = wait_while(&self.shared.arrived, state, timeout, is_idle);
        (state.is_waiting, state.is_woken) = (false, false);
        if state.must_stop {
            return Taken::Stop;
        }
        let (arrivals, inputs): (Vec<Instant>, Vec<Input>) =
            state.queue.take(BATCH).into_iter().unzip();
        state.requests -= inputs.iter().filter(|input| input.is_request()).count();
        drop(state);
        self.arrivals = arrivals;
        self.note_lent(&inputs);
        Taken::Inputs(inputs)
    }

    /// When each input of the last batch arrived.
    pub(crate) fn arrivals(&mut self) -> Vec<Instant> {
        std::mem::take(&mut self.arrivals)
    }

    /// Sets the link priorities. Omitted links get the default.
    pub(crate) fn prioritize(&self, priorities: SortedMap<LinkId, Priority>) {
        lock(&self.shared.state).queue.prioritize(priorities);
    }

    /// Withholds a link's credit until it is resumed, so that its transport stops reading.
    pub(crate) fn pause(&self, link: LinkId) {
        if let Some(known) = lock(&self.shared.state).links.get_mut(&link) {
            known.is_paused = true;
        }
    }

    /// Resumes a paused link. The next [`take`](Self::take) notifies the transport.
    pub(crate) fn resume(&mut self, link: LinkId) {
        if let Some(known) = lock(&self.shared.state).links.get_mut(&link) {
            known.is_paused = false;
            self.lent.entry(link).or_default();
        }
    }

    /// Ignores all further frames of a link, because the node has closed it.
    pub fn close_link(&self, link: LinkId) {
        if let Some(link) = lock(&self.shared.state).links.get_mut(&link) {
            link.is_closed = true;
        }
    }

    fn note_lent(&mut self, inputs: &[Input]) {
        for input in inputs {
            let Input::Event(event) = input else { continue };
            if let Event::Received { link, frame } = event {
                let lent = self.lent.entry(*link).or_default();
                lent.frames += 1;
                lent.bytes += frame.len();
            } else if let Event::LinkDown { link } = event {
                self.gone.push(*link);
            }
        }
    }

    fn return_credit(&mut self) -> Vec<OnCredit> {
        let mut wakes = Vec::new();
        if self.lent.is_empty() && self.gone.is_empty() {
            return wakes;
        }
        let mut state = lock(&self.shared.state);
        for (link, lent) in std::mem::take(&mut self.lent) {
            let Some(link) = state.links.get_mut(&link) else { continue };
            link.waiting.frames -= lent.frames;
            link.waiting.bytes -= lent.bytes;
            if !link.is_paused && std::mem::take(&mut link.is_starved) {
                wakes.push(link.on_credit.clone());
            }
        }
        let gone: Vec<_> =
            self.gone.drain(..).filter_map(|link| state.links.remove(&link)).collect();
        drop(state);
        drop(gone);
        wakes
    }
}

impl Drop for Inbox {
    fn drop(&mut self) {
        let mut state = lock(&self.shared.state);
        state.is_closed = !has(Bug::NeverClosed);
        let dropped = (std::mem::take(&mut state.queue), std::mem::take(&mut state.links));
        // Dropping closures and sinks may need this lock.
        drop(state);
        drop(dropped);
        self.shared.watchers.clear();
    }
}

impl Input {
    /// Returns the link whose input order this input must preserve. `Sent` has none: if it queued
    /// behind received frames, the responses to those would pile up.
    const fn source(&self) -> Source {
        match self {
            Self::Event(Event::Received { link, .. } | Event::LinkDown { link })
            | Self::LinkUp(LinkUp { link, .. }) => Some(*link),
            Self::Event(_)
            | Self::Submit { .. }
            | Self::Query(_)
            | Self::Blocks(..)
            | Self::Unreadable(_)
            | Self::Prove(..)
            | Self::Subscribe(_)
            | Self::Dialer(..)
            | Self::FollowNight(_)
            | Self::AddRecords(_)
            | Self::PublishRecord(_)
            | Self::RecallRoll(_) => None,
        }
    }

    /// Whether it counts against [`REQUESTS`].
    fn is_request(&self) -> bool {
        match self {
            Self::Submit { .. }
            | Self::Query(_)
            | Self::Blocks(..)
            | Self::Prove(..)
            | Self::Subscribe(_)
            | Self::Dialer(..) => true,
            Self::Event(event) => matches!(
                event,
                Event::Discovered { .. }
                    | Event::Reachable { .. }
                    | Event::SnapshotWanted
                    | Event::Tick
            ),
            Self::LinkUp(_)
            | Self::Unreadable(_)
            | Self::FollowNight(_)
            | Self::AddRecords(_)
            | Self::PublishRecord(_)
            | Self::RecallRoll(_) => false,
        }
    }
}

impl Shared {
    /// Adds a request. Returns it if there are too many or the inbox is closed.
    pub(crate) fn request(&self, input: Input) -> Result<(), Input> {
        let state = lock(&self.state);
        if state.is_closed || state.requests >= REQUESTS {
            return Err(input);
        }
        self.push(state, input);
        Ok(())
    }

    /// Adds the completion of an action. Bounded by the number of actions that the node requested.
    pub(crate) fn complete(&self, event: Event) {
        self.deliver(Input::Event(event));
    }

    /// Adds an input that must not be lost in a backlog, and whose number the caller bounds.
    pub(crate) fn deliver(&self, input: Input) {
        let state = lock(&self.state);
        if !state.is_closed {
            self.push(state, input);
        }
    }

    /// Adds a new link, unless there are too many or the inbox is closed.
    pub(crate) fn open_link(
        &self,
        on_credit: OnCredit,
        up: impl FnOnce(LinkId) -> LinkUp,
    ) -> Option<LinkId> {
        let mut state = lock(&self.state);
        if state.is_closed || state.links.len() >= LINKS {
            return None;
        }
        state.last_link += 1;
        let link = LinkId(state.last_link);
        let waiting = Load::default();
        state.links.insert(
            link,
            LinkState { waiting, is_starved: false, is_closed: false, is_paused: false, on_credit },
        );
        self.push(state, Input::LinkUp(up(link)));
        Some(link)
    }

    /// Adds a received frame. Returns it if the link has no credit.
    pub(crate) fn receive(&self, id: LinkId, frame: Bytes) -> Result<(), Bytes> {
        let mut state = lock(&self.state);
        let Some(link) = state.links.get_mut(&id).filter(|link| !link.is_closed) else {
            return Ok(());
        };
        let is_full = link.waiting.frames >= CREDIT_FRAMES || link.waiting.bytes >= CREDIT_BYTES;
        if is_full || link.is_paused {
            link.is_starved = !has(Bug::StarvedForgotten);
            return Err(frame);
        }
        link.waiting.frames += 1;
        link.waiting.bytes += frame.len();
        self.push(state, Input::Event(Event::Received { link: id, frame }));
        Ok(())
    }

    pub(crate) fn sent(&self, id: LinkId) {
        let state = lock(&self.state);
        if state.links.get(&id).is_some_and(|link| !link.is_closed) {
            self.push(state, Input::Event(Event::Sent { link: id }));
        }
    }

    /// Reports that the link is down, which is needed even if the node closed it: until then it
    /// counts against [`LINKS`].
    pub(crate) fn link_down(&self, id: LinkId) {
        let state = lock(&self.state);
        if state.links.contains_key(&id) {
            self.push(state, Input::Event(Event::LinkDown { link: id }));
        }
    }

    /// Ends the current or next wait of [`Inbox::take`] without adding an input.
    pub(crate) fn wake(&self) {
        let mut state = lock(&self.state);
        state.is_woken = !has(Bug::ResultWakesNobody);
        self.notify(state);
    }

    pub(crate) fn stop(&self) {
        lock(&self.state).must_stop = true;
        if !has(Bug::StopWakesNobody) {
            self.arrived.notify_one();
        }
    }

    pub(crate) fn is_closed(&self) -> bool {
        lock(&self.state).is_closed
    }

    fn push(&self, mut state: MutexGuard<'_, State>, input: Input) {
        // By the same rule as in `take`, so that the count returns to zero.
        state.requests += usize::from(input.is_request());
        state.queue.push(input.source(), (Instant::now(), input));
        if !has(Bug::InputWakesNobody) {
            self.notify(state);
        }
    }

    fn notify(&self, mut state: MutexGuard<'_, State>) {
        let is_waiting = std::mem::take(&mut state.is_waiting);
        drop(state);
        if is_waiting {
            self.arrived.notify_one();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::thread;

    use bitcraps_protocol::event::CloseReason;

    use super::*;
    use crate::runtime::links::{LinkInbound, Links};

    struct Sink(Arc<AtomicUsize>);

    impl LinkSink for Sink {
        fn send(&mut self, _frame: Bytes) {}

        fn close(&mut self, _reason: CloseReason) {}
    }

    impl Drop for Sink {
        fn drop(&mut self) {
            self.0.fetch_add(1, Ordering::SeqCst);
        }
    }

    /// Opens a link, with counters of its sink's drops and its credit notifications.
    fn open(links: &Links) -> (LinkInbound, Arc<AtomicUsize>, Arc<AtomicUsize>) {
        let (dropped, woken) = (Arc::<AtomicUsize>::default(), Arc::<AtomicUsize>::default());
        let wake = woken.clone();
        let endpoint = Endpoint { transport: 9, bytes: Bytes::new() };
        let sink = Box::new(Sink(dropped.clone()));
        let on_credit = move || {
            wake.fetch_add(1, Ordering::SeqCst);
        };
        let kind = LinkKind::Stream;
        let link = links.open(kind, 100, Direction::Inbound, endpoint, sink, on_credit);
        (link, dropped, woken)
    }

    fn take(inbox: &mut Inbox) -> Vec<String> {
        let Taken::Inputs(inputs) = inbox.take(Duration::ZERO) else { return vec!["stop".into()] };
        inputs
            .into_iter()
            .map(|input| match input {
                Input::Event(Event::Received { link, frame }) => format!("{link} {frame:?}"),
                Input::Event(Event::Sent { link }) => format!("{link} sent"),
                Input::Event(Event::LinkDown { link }) => format!("{link} down"),
                Input::Event(event) => format!("{event:?}"),
                Input::LinkUp(up) => format!("{} up", up.link),
                Input::Submit { .. } => "submit".into(),
                Input::Query(_) => "query".into(),
                Input::Blocks(..) | Input::Unreadable(_) => "blocks".into(),
                Input::Prove(..) => "prove".into(),
                Input::Subscribe(_) => "subscribe".into(),
                Input::Dialer(transport, _) => format!("dialer {transport}"),
                Input::FollowNight(_)
                | Input::AddRecords(_)
                | Input::PublishRecord(_)
                | Input::RecallRoll(_) => "records".into(),
            })
            .collect()
    }

    #[test]
    fn link_events_arrive_in_order() {
        let mut inbox = Inbox::new();
        let links = Links::of(&inbox);
        let (first, ..) = open(&links);
        first.try_receive(Bytes::from_static(b"a")).unwrap();
        let (second, ..) = open(&links);
        second.try_receive(Bytes::from_static(b"b")).unwrap();
        first.outbound().sent();
        drop(second);
        drop(first);
        let expected = ["1 up", "1 b\"a\"", "2 up", "2 b\"b\"", "1 sent", "2 down", "1 down"];
        assert_eq!(take(&mut inbox), expected);
        assert_eq!(take(&mut inbox), [""; 0]);
    }

    #[test]
    fn frame_credit_is_limited_and_returned_after_handling() {
        let mut inbox = Inbox::new();
        let (link, _, woken) = open(&Links::of(&inbox));
        let frame = Bytes::from_static(b"frame");
        for _ in 0..CREDIT_FRAMES {
            link.try_receive(frame.clone()).unwrap();
        }
        assert_eq!(link.try_receive(frame.clone()), Err(frame.clone()));
        assert_eq!(take(&mut inbox).len(), BATCH);
        assert_eq!(link.try_receive(frame.clone()), Err(frame.clone()), "not handled yet");
        assert_eq!(woken.load(Ordering::SeqCst), 0);
        assert_eq!(take(&mut inbox).len(), 1);
        assert_eq!(woken.load(Ordering::SeqCst), 1);
        link.try_receive(frame).unwrap();
    }

    #[test]
    fn a_paused_link_has_no_credit_until_it_is_resumed() {
        let mut inbox = Inbox::new();
        let (link, _, woken) = open(&Links::of(&inbox));
        let frame = Bytes::from_static(b"frame");
        link.try_receive(frame.clone()).unwrap();
        inbox.pause(LinkId(1));
        assert_eq!(link.try_receive(frame.clone()), Err(frame.clone()));
        assert_eq!([take(&mut inbox).len(), take(&mut inbox).len()], [2, 0]);
        assert_eq!(woken.load(Ordering::SeqCst), 0);
        inbox.resume(LinkId(1));
        take(&mut inbox);
        assert_eq!(woken.load(Ordering::SeqCst), 1);
        link.try_receive(frame).unwrap();
    }

    #[test]
    fn byte_credit_is_limited_per_link() {
        let mut inbox = Inbox::new();
        let links = Links::of(&inbox);
        let (link, ..) = open(&links);
        let (other, ..) = open(&links);
        let frame = Bytes::from(vec![0; CREDIT_BYTES / 2 + 1]);
        link.try_receive(frame.clone()).unwrap();
        link.try_receive(frame.clone()).unwrap();
        assert!(link.try_receive(Bytes::from_static(b"x")).is_err());
        other.try_receive(frame).unwrap();
        take(&mut inbox);
    }

    #[test]
    fn closed_link_discards_late_frames() {
        let mut inbox = Inbox::new();
        let (link, ..) = open(&Links::of(&inbox));
        take(&mut inbox);
        inbox.close_link(LinkId(1));
        link.try_receive(Bytes::from_static(b"late")).unwrap();
        link.sent();
        let outbound = link.outbound();
        drop(link);
        outbound.sent();
        assert_eq!(take(&mut inbox), ["1 down"]);
        outbound.sent();
        assert_eq!(take(&mut inbox), [""; 0]);
    }

    #[test]
    fn links_and_requests_are_bounded() {
        let mut inbox = Inbox::new();
        let links = Links::of(&inbox);
        let mut open_links: Vec<_> = (0..LINKS).map(|_| open(&links)).collect();
        let (refused, dropped, _) = open(&links);
        assert_eq!(dropped.load(Ordering::SeqCst), 1);
        assert_eq!(refused.try_receive(Bytes::from_static(b"x")), Ok(()));
        drop(refused);
        open_links.pop();
        let (_refused, dropped, _) = open(&links);
        assert_eq!(dropped.load(Ordering::SeqCst), 1, "a link counts until its end was handled");
        while !take(&mut inbox).is_empty() {}
        let (_taken, dropped, _) = open(&links);
        assert_eq!(take(&mut inbox), [format!("{} up", LINKS + 1)]);
        assert_eq!(dropped.load(Ordering::SeqCst), 1);

        let shared = inbox.shared();
        let query = || Input::Query(Box::new(|_| {}));
        for _ in 0..REQUESTS {
            assert!(shared.request(query()).is_ok());
        }
        assert!(shared.request(query()).is_err());
        assert_eq!(take(&mut inbox).len(), BATCH);
        assert!(shared.request(query()).is_ok());
    }

    #[test]
    fn requested_ticks_are_limited_and_free_their_places() {
        let mut inbox = Inbox::new();
        let shared = inbox.shared();
        for _ in 0..2 {
            let ticks = (0..=REQUESTS).map(|_| shared.request(Input::Event(Event::Tick)));
            assert_eq!(ticks.filter(Result::is_ok).count(), REQUESTS);
            while !take(&mut inbox).is_empty() {}
        }
    }

    #[test]
    fn closed_inbox_drops_queued_and_new_inputs() {
        let inbox = Inbox::new();
        let links = Links::of(&inbox);
        let (link, dropped, _) = open(&links);
        link.try_receive(Bytes::from_static(b"a")).unwrap();
        // A closure that re-enters the inbox on drop must not deadlock.
        let held = open(&links).0;
        let back = Input::Query(Box::new(move |_| drop(held)));
        assert!(inbox.shared().request(back).is_ok());
        drop(inbox);
        assert!(links.are_over());
        assert_eq!(dropped.load(Ordering::SeqCst), 1);
        assert_eq!(link.try_receive(Bytes::from_static(b"b")), Ok(()));
    }

    #[test]
    fn a_waiting_loop_is_woken_by_inputs_and_by_the_stop() {
        let mut inbox = Inbox::new();
        let shared = inbox.shared();
        let (taken, was_taken) = std::sync::mpsc::channel();
        let waker = thread::spawn(move || {
            thread::sleep(Duration::from_millis(20));
            shared.complete(Event::Tick);
            was_taken.recv().unwrap();
            thread::sleep(Duration::from_millis(20));
            shared.stop();
        });
        let timeout = Duration::from_secs(60);
        assert!(matches!(inbox.take(timeout), Taken::Inputs(inputs) if inputs.len() == 1));
        taken.send(()).unwrap();
        assert!(matches!(inbox.take(timeout), Taken::Stop));
        waker.join().unwrap();
    }
}
