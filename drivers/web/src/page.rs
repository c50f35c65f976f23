//! The machine of a page: it finds a proof of work for its key, asks for the genesis, and then follows
//! the chain as a light node, while tasks answer the page's questions.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::cell::{Cell, OnceCell};
use core::future::Future;
use core::pin::Pin;
use core::task::{Context, Poll, Waker};
use core::time::Duration;

use bitcraps_api::ticket::Ticket;
use bitcraps_api::{Code, EventView, Failure, VerdictView, check, hex, phrase};
use bitcraps_protocol::chain::{Genesis, TableId};
use bitcraps_protocol::chat::Room;
use bitcraps_protocol::event::{
    Action, Direction, Endpoint, Event, Fault, LinkId, LinkKind, Notice,
};
use bitcraps_protocol::identity::{Address, ProofOfWork};
use bitcraps_protocol::mesh;
use bitcraps_protocol::node::{
    LightNode, LightOutput, LightSetup, NoProof, QuestionId, SubmissionId,
};
use bitcraps_protocol::receipt::{Asked, Trust};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::Time;
use bytes::Bytes;
use serde_json::{Value, json};

use crate::condition::Condition;
use crate::bridge::{Desk, Slot, Wanted};
use crate::joining::{Joining, Next};
use crate::question::{Asker, Question};
use crate::setup::{Setup, Start, bad};
use crate::watch::watch;

/// The longest frame of a link.
pub(crate) const FRAME_BYTES: u32 = 65_535;
/// Proofs of work that are tried in one turn: a few milliseconds.
const TRIES: u64 = 8192;
/// Questions that wait for an answer at a time; a further one is refused.
const QUESTIONS: usize = 64;
/// How often the newest headers are stored.
const TRAIL_PAUSE: Duration = Duration::from_secs(5);

/// What happened to a page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Happened {
    /// The WebSocket is open; it is this link.
    Up {
        /// The link.
        link: LinkId,
    },
    /// The WebSocket is closed.
    Down {
        /// The link.
        link: LinkId,
    },
    /// A message arrived.
    Received {
        /// The link.
        link: LinkId,
        /// The message, which is one frame.
        frame: Bytes,
    },
    /// The oldest frame on its way was sent.
    Sent {
        /// The link.
        link: LinkId,
    },
    /// The device's clock says this, in Unix milliseconds.
    Clock {
        /// The time.
        unix_ms: u64,
    },
    /// The deadline has passed.
    Tick,
}

/// What a page wants done.
#[derive(Clone, Debug, PartialEq)]
pub enum Output {
    /// Send a frame as one message.
    Send {
        /// On this link.
        link: LinkId,
        /// The frame.
        frame: Bytes,
    },
    /// Close the WebSocket, and open another.
    Close {
        /// The link.
        link: LinkId,
        /// Why.
        reason: String,
    },
    /// Answers a question.
    Answer {
        /// The question's number.
        question: u32,
        /// The answer.
        answer: Result<Value, Failure>,
    },
    /// Something happened, as in `GET /v1/events`.
    Event(EventView),
    /// What the page shows may differ.
    Changed,
    /// Store this for the next start, in place of what has the same name.
    Keep {
        /// The field of [`Setup`].
        name: &'static str,
        /// Its value.
        value: Value,
    },
}

/// The node of a page.
pub struct Page {
    start: Start,
    rng: Rng,
    now: Time,
    stage: Stage,
    genesis: Rc<OnceCell<Genesis>>,
    /// The page's address, whose proof of work is found while questions wait already.
    address: Rc<Cell<Address>>,
    /// The device's clock, and when it said so.
    clock: Option<(u64, Time)>,
    /// Whether the server has told a lie.
    is_deceived: bool,
    desk: Desk,
    tasks: Vec<(u32, Task<Result<Value, Failure>>)>,
    watched: Option<(TableId, Task<()>)>,
    /// When headers may be stored again.
    trail_at: Time,
    questions: BTreeMap<QuestionId, Slot<Result<bitcraps_protocol::light::Proven, NoProof>>>,
    submissions: BTreeMap<SubmissionId, Slot<Result<bitcraps_protocol::event::CommandId, Failure>>>,
    outputs: VecDeque<Output>,
}

type Task<T> = Pin<Box<dyn Future<Output = T>>>;

enum Stage {
    /// Looks for a proof of work, from this number on.
    Mining(u64),
    Joining(Box<Joining>),
    Following(Box<LightNode>),
}

impl Page {
    /// The node of a page that is just opened.
    pub fn new(setup: Setup, now: Time) -> Result<Self, Failure> {
        let start = setup.check()?;
        let address = start.address();
        let genesis = OnceCell::new();
        if let Some(known) = &start.genesis {
            genesis.set(known.clone()).expect("it is new");
        }
        let mut page = Self {
            rng: Rng::new(start.entropy),
            start,
            now,
            stage: Stage::Mining(0),
            genesis: Rc::new(genesis),
            address: Rc::new(Cell::new(address)),
            clock: None,
            is_deceived: false,
            desk: Desk::default(),
            tasks: Vec::new(),
            watched: None,
            trail_at: now,
            questions: BTreeMap::new(),
            submissions: BTreeMap::new(),
            outputs: VecDeque::new(),
        };
        if page.is_worked() {
            page.set_out();
        }
        Ok(page)
    }

    /// Handles what happened at `now`, which must not be earlier than at the last call.
    pub fn handle(&mut self, now: Time, happened: Happened) {
        self.now = now;
        if let Happened::Clock { unix_ms } = happened {
            self.clock = Some((unix_ms, now));
        }
        match &mut self.stage {
            Stage::Mining(from) => {
                let (peer, bits) = (self.start.keypair.peer(), self.start.bits());
                let mut tries = (*from..*from + TRIES).map(ProofOfWork);
                *from += TRIES;
                if let Some(proof) = tries.find(|proof| proof.bits(peer) >= u32::from(bits)) {
                    self.start.proof = Some(proof);
                    self.address.set(self.start.address());
                    self.keep("proof", json!(proof.0));
                    self.set_out();
                }
            }
            Stage::Joining(joining) => joining.handle(now, happened, &self.start.endpoint),
            Stage::Following(node) => {
                let link_up = |link| Event::LinkUp {
                    link,
                    kind: LinkKind::Stream,
                    mtu: FRAME_BYTES,
                    direction: Direction::Outbound,
                    endpoint: endpoint(&self.start.endpoint),
                };
                node.handle(
                    now,
                    match happened {
                        Happened::Up { link } => link_up(link),
                        Happened::Down { link } => Event::LinkDown { link },
                        Happened::Received { link, frame } => Event::Received { link, frame },
                        Happened::Sent { link } => Event::Sent { link },
                        Happened::Clock { unix_ms } => Event::WallClock { unix_ms },
                        Happened::Tick => Event::Tick,
                    },
                );
            }
        }
        self.settle_down();
    }

    /// Asks a question, which [`Output::Answer`] answers under this number.
    pub fn ask(&mut self, now: Time, number: u32, question: Question) -> Result<(), Failure> {
        self.now = now;
        question.check()?;
        if self.tasks.len() >= QUESTIONS {
            return Err(Failure::new(Code::Busy, "too many questions wait for an answer already"));
        }
        let asker = Asker {
            desk: self.desk.clone(),
            address: self.address.clone(),
            ticket: self.start.ticket.clone(),
            genesis: self.genesis.clone(),
        };
        self.tasks.push((number, Box::pin(asker.answer(question))));
        self.settle_down();
        Ok(())
    }

    /// Follows a table, or none: what happens there is told.
    pub fn follow(&mut self, now: Time, table: Option<TableId>) {
        self.now = now;
        if self.watched.as_ref().map(|(id, _)| *id) != table {
            self.watched = table.map(|id| {
                let task: Task<()> =
                    Box::pin(watch(self.desk.clone(), id, self.start.keypair.peer()));
                (id, task)
            });
        }
        self.settle_down();
    }

    /// The next thing for the page's script to do.
    pub fn poll(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// When to handle a tick if nothing else happens.
    pub fn deadline(&self) -> Option<Time> {
        let of_node = match &self.stage {
            Stage::Mining(_) => Some(self.now),
            Stage::Joining(joining) => joining.deadline(),
            Stage::Following(node) => node.deadline(),
        };
        of_node.into_iter().chain(self.desk.wake_at()).min()
    }

    /// Whether the page wants to be linked.
    pub fn wants_link(&self) -> bool {
        !matches!(self.stage, Stage::Mining(_))
    }

    /// Its condition now.
    pub fn condition(&self) -> Condition {
        match &self.stage {
            Stage::Mining(_) => Condition::of_newcomer(&self.start, "finding a proof of work"),
            Stage::Joining(joining) => {
                let waiting_for = joining.failed.unwrap_or("no node has answered yet");
                Condition::of_newcomer(&self.start, waiting_for)
            }
            Stage::Following(node) => Condition::of_node(&node.status(), self.is_deceived),
        }
    }

    /// The latest lines at a table, oldest first.
    pub fn lines(&self, table: TableId) -> Value {
        let Stage::Following(node) = &self.stage else { return json!([]) };
        let lines = bitcraps_api::shown(node.lines(Room::Table(table))).lines;
        serde_json::to_value(lines).expect("lines are plain data")
    }

    /// The ticket that the page was opened with.
    pub fn invitation(&self) -> Value {
        let Some(Ticket { network, name, table, voucher, .. }) = &self.start.ticket else {
            return Value::Null;
        };
        json!({
            "network": network.to_string(),
            "name": name.to_string(),
            "table": table.map(|table| table.0),
            "chips": voucher.as_ref().map(|voucher| voucher.amount.0),
            "voucher": voucher.as_ref().map(|voucher| voucher.address().peer.to_string()),
        })
    }

    /// Checks a receipt's file by the network's genesis.
    pub fn check(&self, receipt: &[u8]) -> Result<VerdictView, Failure> {
        let genesis = self.genesis.get();
        let genesis = genesis.ok_or_else(|| {
            Failure::new(Code::Busy, "the network's genesis has not arrived yet; try again")
        })?;
        Ok(check(receipt, Trust::Genesis(genesis), &Asked::default()))
    }

    /// The 24 words from which the page's key is restored.
    pub fn words(&self) -> String {
        phrase::of(&self.start.keypair.seed()).to_string()
    }

    fn is_worked(&self) -> bool {
        let (peer, bits) = (self.start.keypair.peer(), self.start.bits());
        self.start.proof.is_some_and(|proof| proof.bits(peer) >= u32::from(bits))
    }

    /// The key is ready: follows the chain, or asks for the genesis first.
    fn set_out(&mut self) {
        let proof = self.start.address().proof;
        let Some(genesis) = &self.start.genesis else {
            let Start { network, keypair, ticket, .. } = &self.start;
            let key = ticket.as_ref().and_then(|ticket| ticket.key.clone());
            let joining = Joining::new(*network, key, keypair.clone(), proof, &self.rng);
            self.stage = Stage::Joining(Box::new(joining));
            return;
        };
        let setup = LightSetup {
            mesh: mesh::Config { exchanges_contacts: false, ..mesh::Config::default() },
            kept: self.start.trail.take().map(Bytes::from),
            keys: self.start.keys.clone(),
            ..LightSetup::new(
                genesis.clone(),
                self.start.keypair.clone(),
                proof,
                self.rng.fork("node").bytes32(),
            )
        };
        let mut node = LightNode::new(setup, self.now);
        if let Some(milestone) = self.start.milestone {
            node.expect_milestone(milestone);
        }
        if let Some(unix_ms) = self.unix_ms() {
            node.handle(self.now, Event::WallClock { unix_ms });
        }
        self.stage = Stage::Following(Box::new(node));
    }

    fn unix_ms(&self) -> Option<u64> {
        let (unix_ms, at) = self.clock?;
        Some(unix_ms.saturating_add(self.now.since(at).as_millis() as u64))
    }

    /// Does everything that can be done at this time.
    fn settle_down(&mut self) {
        self.desk.turn(self.now, self.unix_ms());
        loop {
            self.poll_tasks();
            let has_asked = self.pass_on();
            if !(self.poll_stage() | has_asked) {
                break;
            }
        }
        while let Some(event) = self.desk.event() {
            self.outputs.push_back(Output::Event(event));
        }
        if self.desk.has_changed() {
            self.outputs.push_back(Output::Changed);
        }
    }

    fn poll_tasks(&mut self) {
        let mut context = Context::from_waker(Waker::noop());
        if let Some((_, task)) = &mut self.watched {
            // It never ends.
            let _: Poll<()> = task.as_mut().poll(&mut context);
        }
        let outputs = &mut self.outputs;
        self.tasks.retain_mut(|(question, task)| match task.as_mut().poll(&mut context) {
            Poll::Pending => true,
            Poll::Ready(answer) => {
                outputs.push_back(Output::Answer { question: *question, answer });
                false
            }
        });
    }

    /// Passes what the tasks want on to the node. Returns whether there was anything.
    fn pass_on(&mut self) -> bool {
        let Stage::Following(node) = &mut self.stage else { return false };
        let mut has_asked = false;
        while let Some(wanted) = self.desk.wanted() {
            has_asked = true;
            match wanted {
                Wanted::Proof(subject, slot) => match node.ask(self.now, subject) {
                    Ok(id) => drop(self.questions.insert(id, slot)),
                    Err(none) => slot.set(Some(Err(none))),
                },
                Wanted::Command(command, slot) => match node.submit(self.now, *command) {
                    Ok(id) => drop(self.submissions.insert(id, slot)),
                    Err(refusal) => slot.set(Some(Err(refusal.into()))),
                },
            }
        }
        has_asked
    }

    /// Takes in what the node wants done. Returns whether a task may go on.
    fn poll_stage(&mut self) -> bool {
        let mut may_go_on = false;
        match &mut self.stage {
            Stage::Mining(_) => {}
            Stage::Joining(joining) => {
                while let Some(next) = joining.poll(self.now) {
                    match next {
                        Next::Do(output) => self.outputs.push_back(output),
                        Next::Joined(link, genesis) => {
                            self.join(link, genesis);
                            return true;
                        }
                    }
                }
            }
            Stage::Following(node) => {
                let mut outputs = Vec::new();
                while let Some(output) = node.poll_output() {
                    outputs.push(output);
                }
                for output in outputs {
                    may_go_on |= self.on_node(output);
                }
            }
        }
        may_go_on
    }

    /// The genesis is there. The node makes a link of its own.
    fn join(&mut self, link: LinkId, genesis: Genesis) {
        self.keep("genesis", json!(hex(&genesis.encode())));
        self.genesis.set(genesis.clone()).expect("there was none");
        self.start.genesis = Some(genesis);
        self.outputs.push_back(Output::Close { link, reason: "the genesis is there".into() });
        if self.is_worked() {
            self.set_out();
        } else {
            // The ticket demanded less than the network does.
            self.stage = Stage::Mining(0);
        }
    }

    fn on_node(&mut self, output: LightOutput) -> bool {
        match output {
            LightOutput::Action(action) => return self.on_action(action),
            LightOutput::Answer { question, answer } => {
                if let Some(slot) = self.questions.remove(&question) {
                    slot.set(Some(answer));
                }
            }
            LightOutput::Submitted { submission, answer } => {
                if let Some(slot) = self.submissions.remove(&submission) {
                    slot.set(Some(answer.map_err(Failure::from)));
                }
            }
            LightOutput::Keep(bytes) => {
                if self.now >= self.trail_at {
                    self.trail_at = self.now + TRAIL_PAUSE;
                    self.keep("trail", json!(hex(&bytes)));
                }
                return false;
            }
        }
        true
    }

    fn on_action(&mut self, action: Action) -> bool {
        match action {
            Action::Send { link, frame } => self.outputs.push_back(Output::Send { link, frame }),
            Action::Close { link, reason } => {
                self.outputs.push_back(Output::Close { link, reason: format!("{reason:?}") });
                self.desk.changed();
            }
            // A page reaches nobody but its server.
            Action::Dial { endpoint } => {
                if let Stage::Following(node) = &mut self.stage {
                    node.handle(self.now, Event::DialFailed { endpoint });
                }
            }
            Action::KeepKeys(keys) => self.keep("keys", json!(hex(&keys))),
            Action::Notify(notice) => {
                if let Notice::Misbehaved { fault, .. } = notice {
                    self.is_deceived |= is_lie(fault);
                }
                self.desk.note(&notice);
                let event = bitcraps_api::event(&notice);
                // Rolls at the table that is followed are told with all others there.
                let is_told = matches!((&event, &self.watched),
                    (EventView::Settled { table, .. }, Some((id, _))) if *table == id.0);
                if !is_told {
                    self.outputs.push_back(Output::Event(event));
                }
                // A block alone is nothing new at a table, which is looked at anyhow.
                if self.watched.is_none() || !matches!(notice, Notice::Finalized { .. }) {
                    self.desk.changed();
                }
                return true;
            }
            Action::Persist { .. } | Action::Load { .. } => unreachable!("there is no journal"),
        }
        false
    }

    fn keep(&mut self, name: &'static str, value: Value) {
        self.outputs.push_back(Output::Keep { name, value });
    }
}

/// Whether a fault is a statement without a proof. Others may be accidents, or another version's.
const fn is_lie(fault: Fault) -> bool {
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

/// Reads 24 words as people keep them; the seed of their key, in hexadecimal.
pub fn seed_of(words: &str) -> Result<String, Failure> {
    match phrase::seed(words) {
        Ok(seed) => Ok(hex(&*seed)),
        Err(wrong) => Err(bad(&format!("these are not the 24 words of a key: {wrong}"))),
    }
}

/// The server's end of a link.
pub(crate) fn endpoint(server: &str) -> Endpoint {
    Endpoint { transport: 0, bytes: Bytes::copy_from_slice(server.as_bytes()) }
}
