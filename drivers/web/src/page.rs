//! The page's state machine. It finds a proof of work for its key, fetches the genesis, and then
//! follows the chain as a light node while tasks serve the page's requests.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::cell::{Cell, OnceCell};
use core::future::Future;
use core::pin::Pin;
use core::task::{Context, Poll, Waker};
use core::time::Duration;

use bitcraps_api::gateway::PAGE_TRANSPORT;
use bitcraps_api::ticket::Ticket;
use bitcraps_api::{CauseCode, Code, EventView, RequestError, VerdictView, hex, phrase};
use bitcraps_protocol::chain::{Genesis, TableId};
use bitcraps_protocol::chat::Room;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::event::{
    Action, Direction, Endpoint, Event, Fault, LinkId, LinkKind, Notice,
};
use bitcraps_protocol::identity::{Address, PeerId, ProofOfWork};
use bitcraps_protocol::light::{QueryError, RequestId};
use bitcraps_protocol::node::{self, Light, Newcomer, NewcomerError, Node};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::List;
use bytes::Bytes;
use serde_json::{Value, json};

use crate::boundary::{Happened, PageOutput};
use crate::bridge::{Bridge, Request, Slot, Submissions};
use crate::condition::Condition;
use crate::group::GroupClaim;
use crate::request::{PageRequest, RequestContext};
use crate::routes::directory;
use crate::setup::{Setup, Start, bad};
use crate::watch::watch;

mod nights;

const FRAME_BYTES: u32 = 65_535;
/// The transport number of `HOST:PORT` endpoints.
const TCP: u8 = 0;
/// The number of proof-of-work attempts per tick: a few milliseconds of work.
const MINING_BATCH: u64 = 8192;
/// The maximum number of pending requests. Further ones are refused.
const MAX_PENDING_REQUESTS: usize = 64;
/// The minimum interval between writes of the latest headers.
const HEADERS_WRITE_INTERVAL: Duration = Duration::from_secs(5);

/// The failure of a page that cannot read a private network's messages.
const NO_KEY: &str = "the network is private, and this page has no key for it or an old one; ask a \
                      member for a ticket";

/// The node of a page.
pub struct Page {
    start: Start,
    rng: Rng,
    now: Time,
    stage: Stage,
    /// The open links, each with its node once the handshake is done.
    links: SortedMap<LinkId, Option<PeerId>>,
    genesis: Rc<OnceCell<Genesis>>,
    /// The page's address. It is shared because requests can start before its proof of work is
    /// found.
    address: Rc<Cell<Address>>,
    group: Option<Rc<GroupClaim>>,
    /// The last wall clock reading, and the time at which it was taken.
    clock: Option<(u64, Time)>,
    /// Whether a node sent an invalid proof or signature.
    is_deceived: bool,
    /// Whether the page subscribes to the followed table.
    wants_pushes: bool,
    bridge: Bridge,
    tasks: Vec<(u32, Task<Result<Value, RequestError>>)>,
    watched: Option<(TableId, Task<()>)>,
    /// The earliest time at which headers are stored again.
    headers_due_at: Time,
    /// The latest header chain, if it arrived before then.
    unsaved_headers: Option<Bytes>,
    requests: SortedMap<RequestId, Slot<Result<bitcraps_protocol::light::Proven, QueryError>>>,
    submissions: Submissions,
    outputs: VecDeque<PageOutput>,
}

type Task<T> = Pin<Box<dyn Future<Output = T>>>;

enum Stage {
    /// Searching for a proof of work, starting at this nonce.
    Mining(u64),
    Joining(Box<Newcomer>),
    Following(Box<Node<Light>>),
}

impl Page {
    /// Creates the node of a newly opened page.
    pub fn start(setup: Setup, now: Time) -> Result<Self, RequestError> {
        let start = setup.check()?;
        let address = start.address();
        let genesis = OnceCell::new();
        if let Some(known) = &start.genesis {
            genesis.set(known.clone()).expect("it is new");
        }
        let claim = |pass| Rc::new(GroupClaim::new(pass, start.network, address.peer));
        let mut page = Self {
            group: start.pass.as_ref().map(claim),
            rng: Rng::new(start.entropy),
            start,
            now,
            stage: Stage::Mining(0),
            links: SortedMap::new(),
            genesis: Rc::new(genesis),
            address: Rc::new(Cell::new(address)),
            clock: None,
            is_deceived: false,
            wants_pushes: true,
            bridge: Bridge::default(),
            tasks: Vec::new(),
            watched: None,
            headers_due_at: now,
            unsaved_headers: None,
            requests: SortedMap::new(),
            submissions: Submissions::default(),
            outputs: VecDeque::new(),
        };
        // The script removes a used ticket from the URL, so a reload needs the network key stored.
        if page.start.ticket.as_ref().is_some_and(|ticket| ticket.key.is_some()) {
            page.keep("keys", json!(hex(&page.start.keys.encode())));
        }
        if page.has_proof_of_work() {
            page.start_node();
        }
        Ok(page)
    }

    /// Makes a new page poll, as it does with a server that cannot push. For comparisons.
    #[must_use]
    pub const fn without_pushes(mut self) -> Self {
        self.wants_pushes = false;
        self
    }

    /// Handles an event. `now` must not be earlier than in the previous call.
    pub fn handle(&mut self, now: Time, happened: Happened) {
        let event = match happened {
            Happened::Up { link } => link_up(link, TCP, &self.start.endpoint, FRAME_BYTES),
            Happened::Down { link } => Event::LinkDown { link },
            Happened::Received { link, frame } => Event::Received { link, frame },
            Happened::Sent { link } => Event::Sent { link },
            Happened::Clock { unix_ms } => {
                self.clock = Some((unix_ms, now));
                Event::WallClock { unix_ms }
            }
            Happened::Tick => Event::Tick,
        };
        self.on_event(now, event);
    }

    /// Like [`Happened::Up`], for a link to any node. Faults count against `route`, which names the
    /// node's address. `mtu` is the maximum frame size in bytes.
    pub fn open_link(&mut self, now: Time, link: LinkId, route: &str, mtu: u32) {
        self.on_event(now, link_up(link, PAGE_TRANSPORT, route, mtu));
    }

    /// Returns the node at the other end of a link, once the handshake has proved it.
    pub fn peer(&self, link: LinkId) -> Option<PeerId> {
        self.links.get(&link).copied().flatten()
    }

    fn on_event(&mut self, now: Time, event: Event) {
        self.now = now;
        if let Event::LinkUp { link, .. } = event {
            self.links.insert(link, None);
        } else if let Event::LinkDown { link } = event {
            self.links.remove(&link);
        }
        match &mut self.stage {
            Stage::Mining(from) => {
                let (peer, bits) = (self.start.keypair.peer(), self.start.bits());
                let mut tries = (*from..*from + MINING_BATCH).map(ProofOfWork);
                *from += MINING_BATCH;
                if let Some(proof) = tries.find(|proof| proof.bits(peer) >= u32::from(bits)) {
                    self.start.proof = Some(proof);
                    self.address.set(self.start.address());
                    self.keep("proof", json!(proof.0));
                    self.start_node();
                }
            }
            Stage::Joining(joining) => joining.handle(now, event),
            Stage::Following(node) => node.handle(now, event),
        }
        self.run_until_idle();
    }

    /// Starts a request. Its [`PageOutput::Response`] carries `number`.
    pub fn request(
        &mut self,
        now: Time,
        number: u32,
        request: PageRequest,
    ) -> Result<(), RequestError> {
        self.now = now;
        request.check()?;
        let context = RequestContext {
            bridge: self.bridge.clone(),
            address: self.address.clone(),
            ticket: self.start.ticket.clone(),
            group: self.group.clone(),
            genesis: self.genesis.clone(),
        };
        if self.tasks.len() >= MAX_PENDING_REQUESTS {
            return Err(RequestError::new(
                Code::Busy,
                CauseCode::TOO_MANY_REQUESTS,
                "too many pending requests",
            ));
        }
        self.tasks.push((number, Box::pin(context.answer(request))));
        self.run_until_idle();
        Ok(())
    }

    /// Selects the table whose changes are reported, if any.
    pub fn follow(&mut self, now: Time, table: Option<TableId>) {
        self.now = now;
        if self.watched.as_ref().map(|(id, _)| *id) != table {
            self.bridge.subscribe(Vec::new(), None);
            self.watched = table.map(|id| {
                let task: Task<()> =
                    Box::pin(watch(self.bridge.clone(), id, self.start.keypair.peer()));
                (id, task)
            });
        }
        self.run_until_idle();
    }

    /// Returns the next action for the page's script.
    pub fn poll_output(&mut self) -> Option<PageOutput> {
        let output = self.outputs.pop_front()?;
        if let PageOutput::Close { link, .. } = &output {
            self.links.remove(link);
        }
        Some(output)
    }

    /// Returns the time at which to handle the next [`Happened::Tick`].
    pub fn deadline(&self) -> Option<Time> {
        let of_node = match &self.stage {
            Stage::Mining(_) => Some(self.now),
            Stage::Joining(joining) => joining.deadline(),
            Stage::Following(node) => node.deadline(),
        };
        let of_scores = self
            .bridge
            .scores()
            .guest
            .deadline()
            .filter(|_| matches!(self.stage, Stage::Following(_)));
        of_node.into_iter().chain(self.bridge.wake_at()).chain(of_scores).min()
    }

    /// Whether the script should open links.
    pub fn wants_link(&self) -> bool {
        !matches!(self.stage, Stage::Mining(_))
    }

    /// Returns the current status.
    pub fn condition(&self) -> Condition {
        match &self.stage {
            Stage::Mining(_) => Condition::of_newcomer(&self.start, "finding a proof of work"),
            Stage::Joining(joining) => {
                let waiting_for = match joining.result() {
                    Some(Err(NewcomerError::OutdatedKey)) => NO_KEY,
                    Some(Err(_)) => "the server sent the genesis of another network",
                    Some(Ok(_)) | None => "no node has answered yet",
                };
                Condition::of_newcomer(&self.start, waiting_for)
            }
            Stage::Following(node) => Condition::of_node(node, self.is_deceived),
        }
    }

    /// Returns whether the network is private and the page has no key for it, or an outdated one.
    pub fn lacks_network_key(&self) -> bool {
        match &self.stage {
            Stage::Mining(_) => false,
            Stage::Joining(joining) => {
                matches!(joining.result(), Some(Err(NewcomerError::OutdatedKey)))
            }
            Stage::Following(node) => node.lacks_network_key(),
        }
    }

    /// Returns the most recent chat messages at a table, oldest first.
    pub fn lines(&self, table: TableId) -> Value {
        let Stage::Following(node) = &self.stage else { return json!([]) };
        let lines = bitcraps_api::shown(node.lines(Room::Table(table))).lines;
        serde_json::to_value(lines).expect("lines are plain data")
    }

    /// Returns the ticket that the page was opened with.
    pub fn invitation(&self) -> Value {
        let Some(Ticket { network, name, table, voucher, .. }) = &self.start.ticket else {
            return Value::Null;
        };
        json!({
            "network": network.to_string(),
            "name": name.to_string(),
            "table": table.map(|table| table.0),
            "chips": voucher.as_ref().map(|voucher| voucher.amount.0),
            "group": self.group.is_some(),
            "voucher": voucher.as_ref().map(|voucher| voucher.address().peer.to_string()),
        })
    }

    /// Verifies a receipt file against the network's genesis.
    pub fn verify(&self, receipt: &[u8]) -> Result<VerdictView, RequestError> {
        let genesis = self.genesis.get();
        let genesis = genesis.ok_or_else(|| {
            RequestError::new(
                Code::Busy,
                CauseCode::CATCHING_UP,
                "the network's genesis has not arrived yet; try again",
            )
        })?;
        Ok(VerdictView::explain(receipt, genesis))
    }

    /// Returns the recovery phrase of the page's key.
    pub fn words(&self) -> String {
        phrase::of(&self.start.keypair.seed()).to_string()
    }

    fn has_proof_of_work(&self) -> bool {
        let (peer, bits) = (self.start.keypair.peer(), self.start.bits());
        self.start.proof.is_some_and(|proof| proof.bits(peer) >= u32::from(bits))
    }

    /// Starts the light node, or first fetches the genesis. The proof of work must be known.
    fn start_node(&mut self) {
        let proof = self.start.address().proof;
        let Some(genesis) = &self.start.genesis else {
            let Start { network, keypair, ticket, .. } = &self.start;
            let key = ticket.as_ref().and_then(|ticket| ticket.key.clone());
            let seed = self.rng.fork("newcomer").bytes32();
            let joining = Newcomer::new(*network, key, keypair.clone(), proof, seed);
            self.stage = Stage::Joining(Box::new(joining));
            return;
        };
        let (keypair, seed) = (self.start.keypair.clone(), self.rng.fork("node").bytes32());
        let mut setup = node::Setup::light(genesis.clone(), keypair, proof, seed);
        setup.config.mesh.exchanges_contacts = false;
        setup.config.requests_directories = true;
        setup.headers = self.start.header_chain.take().map(Bytes::from);
        setup.keys = self.start.keys.clone();
        setup.milestone = self.start.milestone;
        let Ok(mut node) = Node::new(setup, self.now, []) else {
            unreachable!("it has no journal")
        };
        if let Some(unix_ms) = self.unix_ms() {
            node.handle(self.now, Event::WallClock { unix_ms });
        }
        self.stage = Stage::Following(Box::new(node));
    }

    fn unix_ms(&self) -> Option<u64> {
        let (unix_ms, at) = self.clock?;
        Some(unix_ms.saturating_add(self.now.since(at).as_millis() as u64))
    }

    /// Runs the tasks and the node until neither can make progress.
    fn run_until_idle(&mut self) {
        self.bridge.advance(self.now, self.unix_ms());
        // First, so that no task reads a proof that the last event has outdated.
        self.poll_stage();
        loop {
            self.poll_tasks();
            let has_forwarded = self.forward_requests();
            if !(self.poll_stage() | has_forwarded) {
                break;
            }
        }
        self.exchange_records();
        while let Some(event) = self.bridge.event() {
            self.outputs.push_back(PageOutput::Event(event));
        }
        if self.bridge.has_changed() {
            self.outputs.push_back(PageOutput::Changed);
        }
    }

    fn poll_tasks(&mut self) {
        let mut context = Context::from_waker(Waker::noop());
        if let Some((_, task)) = &mut self.watched {
            // It never ends.
            let _: Poll<()> = task.as_mut().poll(&mut context);
        }
        let outputs = &mut self.outputs;
        self.tasks.retain_mut(|(request, task)| match task.as_mut().poll(&mut context) {
            Poll::Pending => true,
            Poll::Ready(answer) => {
                outputs.push_back(PageOutput::Response { request_id: *request, response: answer });
                false
            }
        });
    }

    /// Forwards the tasks' requests to the node. Returns whether there were any.
    fn forward_requests(&mut self) -> bool {
        let Stage::Following(node) = &mut self.stage else { return false };
        let mut has_forwarded = false;
        while let Some(request) = self.bridge.next_request() {
            has_forwarded = true;
            match request {
                Request::Proof(query, slot) => match node.ask(self.now, query) {
                    Ok(id) => drop(self.requests.insert(id, slot)),
                    Err(none) => slot.set(Some(Err(none))),
                },
                Request::Command(command, slot) => {
                    self.submissions.start(node, self.now, *command, slot)
                }
                Request::Subscribe(keys, table) if self.wants_pushes => {
                    let keys = List::new(keys).expect("`watch` has at most three keys");
                    node.subscribe(self.now, keys, table);
                }
                Request::Subscribe(..) => {}
            }
        }
        has_forwarded
    }

    /// Drains the node's outputs. Returns whether a task may be able to make progress.
    fn poll_stage(&mut self) -> bool {
        let mut may_progress = false;
        match &mut self.stage {
            Stage::Mining(_) => {}
            Stage::Joining(joining) => {
                let genesis = joining.result().and_then(|result| result.as_ref().ok()).cloned();
                for action in core::iter::from_fn(|| joining.poll()).collect::<Vec<_>>() {
                    match action {
                        Action::Notify(Notice::PeerUp { link, peer }) => {
                            self.links.insert(link, Some(peer));
                        }
                        Action::Notify(_) => {}
                        action => _ = self.on_action(action),
                    }
                }
                if let Some(genesis) = genesis {
                    self.join(genesis);
                    return true;
                }
            }
            Stage::Following(node) => {
                let (mut updates, mut actions) = (Vec::new(), Vec::new());
                while let Some(action) = node.poll() {
                    match action {
                        Action::Notify(Notice::Pushed { query, proven }) => {
                            updates.push((query, proven));
                        }
                        action => actions.push(action),
                    }
                }
                may_progress = self.bridge.note_pushes(updates, node.is_subscribed());
                for action in actions {
                    may_progress |= self.on_action(action);
                }
            }
        }
        may_progress
    }

    /// Stores the genesis and closes the links, so that the light node opens its own.
    fn join(&mut self, genesis: Genesis) {
        self.keep("genesis", json!(hex(&genesis.encode())));
        self.genesis.set(genesis.clone()).expect("there was none");
        self.start.genesis = Some(genesis);
        let close = |&link| PageOutput::Close { link, reason: "the genesis is there".into() };
        self.outputs.extend(self.links.keys().map(close));
        if self.has_proof_of_work() {
            self.start_node();
        } else {
            // The network requires more work than the ticket stated.
            self.stage = Stage::Mining(0);
        }
    }

    fn on_action(&mut self, action: Action) -> bool {
        match action {
            Action::Send { link, frame } => {
                self.outputs.push_back(PageOutput::Send { link, frame })
            }
            Action::Close { link, reason } => {
                self.outputs.push_back(PageOutput::Close { link, reason: format!("{reason:?}") });
                self.bridge.changed();
            }
            // The page's script chooses the links.
            Action::Dial { endpoint } => {
                if let Stage::Following(node) = &mut self.stage {
                    node.handle(self.now, Event::DialFailed { endpoint });
                }
            }
            Action::KeepKeys(keys) => self.keep("keys", json!(hex(&keys))),
            Action::KeepHeaders(bytes) if self.now < self.headers_due_at => {
                self.unsaved_headers = Some(bytes);
            }
            Action::KeepHeaders(bytes) => {
                self.headers_due_at = self.now + HEADERS_WRITE_INTERVAL;
                self.unsaved_headers = None;
                self.keep("trail", json!(hex(&bytes)));
            }
            Action::Notify(Notice::Directory(entries)) => {
                self.keep("directory", directory(&entries));
            }
            Action::Notify(Notice::Answered { request, result }) => {
                if let Some(slot) = self.requests.remove(&request) {
                    slot.set(Some(result));
                }
                return true;
            }
            Action::Notify(mut notice) => {
                if self.submissions.note(&mut notice) {
                    self.on_notice(&notice);
                }
                return true;
            }
            Action::Persist { .. } | Action::Load { .. } | Action::Run(_) => {
                unreachable!("only a full node has a journal and jobs")
            }
        }
        false
    }

    fn on_notice(&mut self, notice: &Notice) {
        let Some(event) = bitcraps_api::event(notice) else { return };
        if let Notice::Misbehaved { fault, .. } = *notice {
            self.is_deceived |= is_forgery(fault);
        } else if let Notice::PeerUp { link, peer } = *notice {
            self.links.insert(link, Some(peer));
        }
        // The host may come back without these blocks, which a reload must still notice.
        if matches!(notice, Notice::PeerDown { .. } | Notice::Halted { .. })
            && let Some(bytes) = self.unsaved_headers.take()
        {
            self.keep("trail", json!(hex(&bytes)));
        }
        self.bridge.note(notice);
        // `watch` reports the rolls of the followed table.
        let is_watched = matches!((&event, &self.watched),
            (EventView::Settled { table, .. }, Some((id, _))) if *table == id.0);
        if !is_watched {
            self.outputs.push_back(PageOutput::Event(event));
        }
        // A new block alone is no change to a followed table, which `watch` checks.
        if self.watched.is_none() || !matches!(notice, Notice::Finalized { .. }) {
            self.bridge.changed();
        }
    }

    fn keep(&mut self, name: &'static str, value: Value) {
        self.outputs.push_back(PageOutput::Keep { name, value });
    }
}

/// Whether a fault is an invalid proof or signature. Other faults may be accidents or version
/// mismatches.
const fn is_forgery(fault: Fault) -> bool {
    match fault {
        Fault::BadSignature
        | Fault::BadCertificate
        | Fault::BadShare
        | Fault::BadBlock
        | Fault::ForgedTransaction => true,
        Fault::Malformed
        | Fault::Handshake
        | Fault::WrongNetwork
        | Fault::TooLittleWork
        | Fault::WrongIdentity
        | Fault::Decryption
        | Fault::TooLarge
        | Fault::NotAValidator
        | Fault::Unsolicited
        | Fault::Flooding
        | Fault::Replay
        | Fault::Unsealed => false,
    }
}

/// Decodes a recovery phrase to a hex seed.
pub fn parse_phrase(words: &str) -> Result<String, RequestError> {
    match phrase::seed(words) {
        Ok(seed) => Ok(hex(&*seed)),
        Err(wrong) => Err(bad(&format!("these are not the 24 words of a key: {wrong}"))),
    }
}

fn link_up(link: LinkId, transport: u8, address: &str, mtu: u32) -> Event {
    let endpoint = Endpoint { transport, bytes: Bytes::copy_from_slice(address.as_bytes()) };
    Event::LinkUp { link, kind: LinkKind::Stream, mtu, direction: Direction::Outbound, endpoint }
}
