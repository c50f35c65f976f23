//! The fuzz target `node`: one node among peers that send, lose and forge messages as the input
//! says.

mod seeds;
mod steps;

use std::collections::VecDeque;
use std::convert::Infallible;
use std::time::Duration;

use bitcraps_protocol::chain::{Operation, TableId, rules};
use bitcraps_protocol::chat::{Line, Room, Words};
use bitcraps_protocol::cluster::{Arrival, Cluster, Pairs, Schedule, Step, edge_of};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::event::{Command, CommandError, CommandId, Endpoint, Event, LinkKind};
use bitcraps_protocol::fuzzing::Choices;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::simulation::Outgoing;
use bitcraps_protocol::time::Time;
use bytes::Bytes;

use super::driver::{Driver, Founded, MTU, START_MS, Seen, Shape};
use super::explanation::run_explained;
use super::hostile::open_table;
use super::later_steps::LATER_KINDS;
use super::rules_of;
use crate::report::transcript;
pub(super) use seeds::seeds;
use steps::KINDS;

/// Maximum number of steps. More make inputs slower without finding more.
const STEPS: usize = 96;
/// Number of messages that are kept, to change and repeat them.
const REMEMBERED: usize = 32;
/// The node under test.
pub(super) const VICTIM: usize = 0;
/// The first table.
pub(super) const TABLE: TableId = TableId(1);

/// Start of every chat line. It does not occur by chance.
const SECRET: &[u8] = b"between us: ";

/// Fuzzes a whole node.
///
/// The input chooses the size of the network and whether it is private; the order in which frames,
/// completions and times arrive, and which are lost; commands and chat of players; and what peers
/// send that honest nodes would not: invalid frames, changed messages, and any votes with valid
/// signatures. All other validators may be hostile. Under later rules than 1, it also chooses the
/// situation to start from, such as a game night or a frozen roll, and operations on games, hosted
/// tables and the validator set.
///
/// The node must not panic. Each event causes a limited number of actions, and the next deadline is
/// in the future. Nothing is sent on a link that is down, nor more than its window. Votes are sent
/// only when they are durable. Records have consecutive positions. A refused command changes
/// nothing. Chips are conserved. Players receive exactly the chat lines that were sent to them, and
/// in a private network no frame shows their text. A second node that gets the same events does the
/// same.
pub fn node(bytes: &[u8]) {
    run_explained(check, bytes);
}

fn check(bytes: &[u8]) {
    let net = run(bytes);
    // A driver may ask for these in any state.
    let node = net.victim().node();
    _ = (node.standing(), node.waiting_for());
}

fn run(bytes: &[u8]) -> Net {
    let mut choices = Choices::new(bytes);
    let shape = choices.pick(&[Shape::Four, Shape::Private, Shape::Alone]);
    let version = rules_of(bytes);
    let (mut net, kinds) = match version {
        rules::FIRST => (start_with_first_rules(shape, &mut choices), KINDS),
        _ => (start_with_later_rules(shape, version, &mut choices), KINDS + LATER_KINDS),
    };
    for _ in 0..STEPS {
        if choices.is_over() {
            break;
        }
        net.step(choices.below(kinds), &mut choices);
    }
    transcript::step(|| "the network runs for 2 rounds".into());
    net.ordinary(2);
    net
}

fn start_with_first_rules(shape: Shape, choices: &mut Choices<'_>) -> Net {
    transcript::situation(|| format!("rules 1, {}; node 0 is under test", shape.name()));
    let mut net = Net::new(Founded::get(shape, rules::FIRST), START_MS);
    net.ordinary(4);
    if choices.rarely(2) {
        transcript::situation(|| "all validators sit at a table".into());
        net.sit_down();
    }
    net
}

/// Number of values that select a situation. Only one freezes a roll, which takes 256 views.
const SITUATIONS: u64 = 32;
const NIGHT: u64 = 0;
const NO_DICE_KEY: u64 = 20;
const BEFORE_UPGRADE: u64 = 25;
const STRANDED: u64 = 28;
const FROZEN: u64 = 31;

fn start_with_later_rules(shape: Shape, version: u32, choices: &mut Choices<'_>) -> Net {
    let situation = choices.below(SITUATIONS);
    let founded = match situation {
        NIGHT..BEFORE_UPGRADE => Founded::get(shape, version),
        BEFORE_UPGRADE..STRANDED => Founded::get(shape, rules::FIRST),
        STRANDED.. => Founded::get(Shape::FaultyDealer, version),
    };
    transcript::situation(|| {
        let name = match situation {
            NIGHT..NO_DICE_KEY => "a table with a bet",
            NO_DICE_KEY..BEFORE_UPGRADE => "no dice key yet",
            BEFORE_UPGRADE..STRANDED => "an upgrade is requested",
            STRANDED..FROZEN => "a stranded roll",
            FROZEN.. => "a frozen roll",
        };
        format!("rules {}, {}, {name}; node 0 is under test", founded.rules, founded.shape.name())
    });
    let mut net = Net::new(founded, START_MS);
    match situation {
        NO_DICE_KEY..BEFORE_UPGRADE => net.ordinary(4),
        NIGHT..NO_DICE_KEY | BEFORE_UPGRADE..STRANDED => {
            net.await_dice_key();
            net.open_table_with_bet();
            net.start_night();
        }
        STRANDED.. => net.strand_roll(),
    }
    match situation {
        BEFORE_UPGRADE..STRANDED => net.request_upgrade(),
        FROZEN => net.freeze_roll(),
        _ => {}
    }
    net
}

/// The frames in flight, by the edge that carries them. The input decides when each arrives.
#[derive(Default)]
pub(super) struct Lanes(SortedMap<usize, VecDeque<Step<Infallible>>>);

impl Schedule for Lanes {
    type Task = Infallible;

    fn push(&mut self, _: Time, step: Step<Infallible>) {
        let Step::Frame { link, .. } = step else { unreachable!("only frames are scheduled") };
        self.0.entry(edge_of(link)).or_default().push_back(step);
    }
}

/// The node under test and its peers.
pub(super) struct Net {
    pub(super) founded: &'static Founded,
    /// Pair `i` is that of the node under test and node `i + 1`.
    pub(super) cluster: Cluster<Driver, Lanes>,
    pub(super) said: VecDeque<Bytes>,
    /// All chat lines: author, room, text.
    lines: Vec<(PeerId, Room, Words)>,
    /// Number of times that each node has received each line.
    heard: SortedMap<(usize, usize), usize>,
    /// Number of times that the node under test was started.
    lives: usize,
}

impl Net {
    pub(super) fn new(founded: &'static Founded, unix_ms: u64) -> Self {
        let now = Time::ZERO;
        let count = founded.identities.len();
        let start = |index| {
            Driver::start(founded, index, index == VICTIM, now, Vec::new())
                .expect("there is no journal yet")
        };
        let mut cluster = Cluster::new((0..count).map(start).collect());
        cluster.pairs = Pairs::listed(count, (1..count).map(|other| (VICTIM, other)));
        let mut net = Self {
            founded,
            cluster,
            said: VecDeque::new(),
            lines: Vec::new(),
            heard: SortedMap::new(),
            lives: 1,
        };
        for index in 0..count {
            net.give(index, Event::WallClock { unix_ms });
        }
        for other in 1..count {
            net.connect(other);
        }
        net
    }

    /// Returns the node under test.
    pub(super) fn victim(&self) -> &Driver {
        &self.cluster.nodes[VICTIM]
    }

    /// Returns any node.
    pub(super) fn node(&self, index: usize) -> &Node {
        self.cluster.nodes[index].node()
    }

    fn give(&mut self, index: usize, event: Event) {
        let seen = self.cluster.nodes[index].give(self.cluster.now, event);
        self.note(index, seen);
    }

    /// Puts sent frames in flight, and releases the messages of peers.
    fn note(&mut self, index: usize, seen: Seen) {
        for (room, line) in seen.heard {
            self.check_heard(index, room, &line);
        }
        for (link, frame) in seen.frames {
            if self.founded.key.is_some() {
                let shown = frame.windows(SECRET.len()).any(|it| it == SECRET);
                assert!(!shown, "a frame shows the text of private chat");
            }
            self.cluster.queue.push(self.cluster.now, Step::Frame { link, frame });
        }
        for link in seen.closed {
            self.unplug(edge_of(link) / 2 + 1);
        }
        while let Some(outgoing) = self.cluster.nodes[index].outgoing() {
            if self.said.len() == REMEMBERED {
                self.said.pop_front();
            }
            self.said.push_back(outgoing.message.clone());
            self.release(index, outgoing);
        }
    }

    /// Sends a message in the name of a peer.
    pub(super) fn release(&mut self, index: usize, outgoing: Outgoing) {
        let seen = self.cluster.nodes[index].release(self.cluster.now, outgoing);
        self.note(index, seen);
    }

    /// Checks that a received chat line was sent, and arrives only once unless the node was
    /// restarted.
    fn check_heard(&mut self, index: usize, room: Room, line: &Line) {
        let own = self.peer(index);
        let said_in = match room {
            Room::Peer(_) if line.from != own => Room::Peer(own),
            room => room,
        };
        let mut lines = self.lines.iter();
        let number = lines.position(|it| (it.0, it.1, &it.2) == (line.from, said_in, &line.words));
        let Some(number) = number else {
            panic!("node {index} receives a line that nobody sent: {line:?} in {room:?}");
        };
        let heard = self.heard.entry((index, number)).or_default();
        *heard += 1;
        let lives = if index == VICTIM { self.lives } else { 1 };
        assert!(*heard <= lives, "node {index} receives {line:?} again");
    }

    pub(super) fn peer(&self, index: usize) -> PeerId {
        self.founded.identities[index].0.peer()
    }

    pub(super) fn connect(&mut self, other: usize) {
        self.unplug(other);
        self.lane(other, VICTIM).clear();
        self.lane(VICTIM, other).clear();
        let endpoint = |index| Endpoint { transport: 9, bytes: vec![index as u8].into() };
        let ups = self.cluster.connect(other - 1, other, (LinkKind::Stream, MTU), endpoint);
        for (index, event) in ups {
            // The dialler may have closed it at once.
            if self.cluster.pairs[other - 1].is_up() {
                self.give(index, event);
            }
        }
    }

    /// Takes the link to a peer down.
    pub(super) fn unplug(&mut self, other: usize) {
        for (index, event) in self.cluster.disconnect(other - 1) {
            // A node that has closed the link or has restarted does not know it.
            if matches!(event, Event::LinkDown { link } if self.cluster.nodes[index].has(link)) {
                self.give(index, event);
            }
        }
    }

    /// Runs a number of rounds without faults.
    pub(super) fn ordinary(&mut self, rounds: usize) {
        for _ in 0..rounds {
            for index in 0..self.cluster.nodes.len() {
                let (now, node) = (self.cluster.now, &mut self.cluster.nodes[index]);
                let mut seen = node.send_all(now);
                seen.add(node.persist(now, usize::MAX));
                seen.add(node.load(now, true));
                self.note(index, seen);
            }
            for other in 1..self.cluster.nodes.len() {
                for (from, to) in [(other, VICTIM), (VICTIM, other)] {
                    (0..self.lane(from, to).len()).for_each(|_| self.deliver(from, to));
                }
            }
            self.pass(Duration::from_millis(1));
        }
    }

    /// Runs one round without faults. If nothing is in flight then, skips to the next deadline.
    pub(super) fn advance(&mut self) {
        self.ordinary(1);
        let is_idle = self.cluster.queue.0.values().all(VecDeque::is_empty)
            && self.cluster.nodes.iter().all(Driver::is_idle);
        let deadline = self.cluster.nodes.iter().filter_map(|node| node.node().deadline()).min();
        if let Some(deadline) = deadline.filter(|it| is_idle && *it > self.cluster.now) {
            self.pass(deadline - self.cluster.now);
        }
    }

    /// Returns the frames in flight between the node under test and a peer.
    fn lane(&mut self, from: usize, to: usize) -> &mut VecDeque<Step<Infallible>> {
        let edge = self.cluster.pairs.edge_from(from.max(to) - 1, from);
        self.cluster.queue.0.entry(edge).or_default()
    }

    /// Delivers the next frame between the node under test and a peer.
    fn deliver(&mut self, from: usize, to: usize) {
        let step = self.lane(from, to).pop_front();
        if let Some(Arrival::Event(index, event)) = step.map(|step| self.cluster.arrive(step)) {
            self.give(index, event);
        }
    }

    /// Advances the time, and calls the nodes whose deadline has passed.
    pub(super) fn pass(&mut self, span: Duration) {
        self.cluster.now = self.cluster.now + span;
        for index in 0..self.cluster.nodes.len() {
            let deadline = self.cluster.nodes[index].node().deadline();
            if deadline.is_some_and(|deadline| deadline <= self.cluster.now) {
                self.give(index, Event::Tick);
            }
        }
    }

    /// Submits a command at the node under test.
    pub(super) fn submit(&mut self, command: Command) {
        _ = self.ask(VICTIM, command);
    }

    /// Submits a command at any node.
    pub(super) fn ask(
        &mut self,
        index: usize,
        command: Command,
    ) -> Result<CommandId, CommandError> {
        transcript::detail(|| format!("node {index} submits {command:?}"));
        let (outcome, seen) = self.cluster.nodes[index].submit(self.cluster.now, command);
        if let Err(error) = &outcome {
            transcript::detail(|| format!("refused: {error}"));
        }
        self.note(index, seen);
        outcome
    }

    /// Opens a table, at which all validators take a seat.
    fn sit_down(&mut self) {
        self.submit(Command::Operate(open_table(Chips(5_000))));
        self.ordinary(8);
        for index in 1..self.cluster.nodes.len() {
            _ = self.ask(index, Command::Operate(Operation::Sit { table: TABLE }));
        }
        self.ordinary(8);
    }
}
