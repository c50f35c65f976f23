//! The fuzz target `node`: one node among peers that send, lose and forge messages as the input
//! says.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bitcraps_protocol::chain::{Operation, TableId, rules};
use bitcraps_protocol::chat::{Line, Room, Words};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::event::{
    Command, CommandError, CommandId, Direction, Endpoint, Event, LinkId,
};
use bitcraps_protocol::fuzzing::{Choices, Decisions};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::mesh::Attempt;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::simulation::{Outgoing, To};
use bitcraps_protocol::time::Time;
use bytes::Bytes;

use super::driver::{Driver, Founded, START_MS, Seen, Shape};
use super::explanation::run_explained;
use super::hostile::{changed, open_table};
use super::later_steps::{APPROVE, LATER_KINDS, RUN};
use super::{random_inputs, rules_of, with_rules};
use crate::report::transcript;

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

/// The node under test and its peers.
pub(super) struct Net {
    pub(super) founded: &'static Founded,
    pub(super) now: Time,
    nodes: Vec<Driver>,
    /// The current link to each peer.
    links: Vec<LinkId>,
    next_link: u64,
    /// Frames in flight to and from the node under test, by peer.
    inward: Vec<VecDeque<Bytes>>,
    outward: Vec<VecDeque<Bytes>>,
    pub(super) said: VecDeque<Bytes>,
    /// All chat lines: author, room, text.
    lines: Vec<(PeerId, Room, Words)>,
    /// Number of times that each node has received each line.
    heard: BTreeMap<(usize, usize), usize>,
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
        let mut net = Self {
            founded,
            now,
            nodes: (0..count).map(start).collect(),
            links: vec![LinkId(0); count],
            next_link: 0,
            inward: vec![VecDeque::new(); count],
            outward: vec![VecDeque::new(); count],
            said: VecDeque::new(),
            lines: Vec::new(),
            heard: BTreeMap::new(),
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
        &self.nodes[VICTIM]
    }

    /// Returns any node.
    pub(super) fn node(&self, index: usize) -> &Node {
        self.nodes[index].node()
    }

    fn give(&mut self, index: usize, event: Event) {
        let seen = self.nodes[index].give(self.now, event);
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
            if index == VICTIM {
                if let Some(other) = self.links.iter().position(|it| *it == link) {
                    self.outward[other].push_back(frame);
                }
            } else if link == self.links[index] {
                self.inward[index].push_back(frame);
            }
        }
        for link in seen.closed {
            let of = self.links.iter().position(|it| *it == link).unwrap_or(index);
            self.disconnect(of, link);
        }
        while let Some(outgoing) = self.nodes[index].outgoing() {
            if self.said.len() == REMEMBERED {
                self.said.pop_front();
            }
            self.said.push_back(outgoing.message.clone());
            self.release(index, outgoing);
        }
    }

    /// Sends a message in the name of a peer.
    pub(super) fn release(&mut self, index: usize, outgoing: Outgoing) {
        let seen = self.nodes[index].release(self.now, outgoing);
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
        self.next_link += 1;
        let link = LinkId(self.next_link);
        self.links[other] = link;
        self.inward[other].clear();
        self.outward[other].clear();
        let seen = self.nodes[other].link_up(self.now, link, Direction::Outbound);
        self.note(other, seen);
        let seen = self.nodes[VICTIM].link_up(self.now, link, Direction::Inbound);
        self.note(VICTIM, seen);
    }

    /// Takes the link to a peer down.
    pub(super) fn unplug(&mut self, other: usize) {
        self.disconnect(other, self.links[other]);
    }

    fn disconnect(&mut self, other: usize, link: LinkId) {
        for index in [VICTIM, other] {
            if self.nodes[index].has(link) {
                self.give(index, Event::LinkDown { link });
            }
        }
    }

    /// Runs a number of rounds without faults.
    pub(super) fn ordinary(&mut self, rounds: usize) {
        for _ in 0..rounds {
            for index in 0..self.nodes.len() {
                let (now, node) = (self.now, &mut self.nodes[index]);
                let mut seen = node.send_all(now);
                seen.add(node.persist(now, usize::MAX));
                seen.add(node.load(now, true));
                self.note(index, seen);
            }
            for other in 1..self.nodes.len() {
                for _ in 0..self.inward[other].len() {
                    self.deliver(other);
                }
                for _ in 0..self.outward[other].len() {
                    self.answer(other);
                }
            }
            self.pass(Duration::from_millis(1));
        }
    }

    /// Runs one round without faults. If nothing is in flight then, skips to the next deadline.
    pub(super) fn advance(&mut self) {
        self.ordinary(1);
        let is_idle = self.inward.iter().chain(&self.outward).all(VecDeque::is_empty)
            && self.nodes.iter().all(Driver::is_idle);
        let deadline = self.nodes.iter().filter_map(|node| node.node().deadline()).min();
        if let Some(deadline) = deadline.filter(|it| is_idle && *it > self.now) {
            self.pass(deadline - self.now);
        }
    }

    /// Delivers the next frame from a peer.
    fn deliver(&mut self, other: usize) {
        let link = self.links[other];
        if let Some(frame) = self.inward[other].pop_front()
            && self.nodes[VICTIM].has(link)
        {
            self.give(VICTIM, Event::Received { link, frame });
        }
    }

    /// Delivers the next frame to a peer.
    fn answer(&mut self, other: usize) {
        let link = self.links[other];
        if let Some(frame) = self.outward[other].pop_front()
            && self.nodes[other].has(link)
        {
            self.give(other, Event::Received { link, frame });
        }
    }

    /// Advances the time, and calls the nodes whose deadline has passed.
    pub(super) fn pass(&mut self, span: Duration) {
        self.now = self.now + span;
        for index in 0..self.nodes.len() {
            let deadline = self.nodes[index].node().deadline();
            if deadline.is_some_and(|deadline| deadline <= self.now) {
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
        let (outcome, seen) = self.nodes[index].submit(self.now, command);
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
        for index in 1..self.nodes.len() {
            _ = self.ask(index, Command::Operate(Operation::Sit { table: TABLE }));
        }
        self.ordinary(8);
    }

    fn step(&mut self, kind: u64, choices: &mut Choices<'_>) {
        let other = 1 + choices.index(self.nodes.len() - 1);
        match kind {
            0..=2 => {
                let rounds = 1 + choices.index(4);
                transcript::step(|| format!("the network runs for {rounds} rounds"));
                self.ordinary(rounds);
            }
            3 | 4 => {
                let millis = choices.pick(&[5, 1, 100, 1_000, 3_000, 20_000, 3_600_000]);
                transcript::step(|| format!("{millis} ms pass"));
                self.pass(Duration::from_millis(millis));
            }
            5 => {
                let most = choices.index(4);
                transcript::step(|| format!("up to {most} records become durable"));
                let seen = self.nodes[VICTIM].persist(self.now, most);
                self.note(VICTIM, seen);
            }
            6 => {
                let count = choices.below(8);
                transcript::step(|| format!("up to {count} frames arrive from node {other}"));
                (0..count).for_each(|_| self.deliver(other));
            }
            7 => {
                let count = choices.below(8);
                transcript::step(|| format!("up to {count} frames arrive at node {other}"));
                (0..count).for_each(|_| self.answer(other));
            }
            8 => self.disturb(other, choices),
            9 | 10 => self.forge(other, choices),
            11 => self.repeat(other, choices),
            12 => {
                transcript::step(|| "a player acts".into());
                let who = if choices.rarely(2) { other } else { VICTIM };
                let operation = self.operation(choices);
                _ = self.ask(who, Command::Operate(operation));
            }
            13 => {
                transcript::step(|| format!("the link to node {other} goes down"));
                self.unplug(other);
                if !choices.rarely(3) {
                    transcript::detail(|| "it comes up again".into());
                    self.connect(other);
                }
            }
            14 => self.tell(choices),
            15 => self.crash(),
            16 => self.talk(other, choices),
            17 => self.change_keys(choices),
            18 => {
                transcript::step(|| "a peer sends a request".into());
                let request = self.request(choices);
                self.say(other, request.encode(), choices);
            }
            KINDS.. => self.later_step(kind - KINDS, other, choices),
        }
    }

    /// Loses, repeats, changes or invents a frame.
    fn disturb(&mut self, other: usize, choices: &mut Choices<'_>) {
        let link = self.links[other];
        match choices.below(4) {
            0 => {
                transcript::step(|| format!("the next frame from node {other} is lost"));
                self.inward[other].pop_front();
            }
            1 => {
                transcript::step(|| format!("the next frame from node {other} is duplicated"));
                if let Some(frame) = self.inward[other].front().cloned() {
                    self.inward[other].push_front(frame);
                }
            }
            2 => {
                transcript::step(|| format!("the next frame from node {other} is corrupted"));
                if let Some(frame) = self.inward[other].front_mut() {
                    *frame = changed(frame, choices);
                }
            }
            _ => {
                let frame = Bytes::from(choices.bytes(255));
                transcript::step(|| format!("node {other} sends the frame {frame:?}"));
                if self.nodes[VICTIM].has(link) {
                    self.give(VICTIM, Event::Received { link, frame });
                }
            }
        }
    }

    /// Repeats an old message, perhaps changed, in the name of another peer.
    fn repeat(&mut self, other: usize, choices: &mut Choices<'_>) {
        if self.said.is_empty() {
            return;
        }
        let message = self.said[choices.index(self.said.len())].clone();
        transcript::step(|| format!("a peer repeats or changes {}", self.describe(&message)));
        let message = if choices.rarely(4) { message } else { changed(&message, choices) };
        self.say(other, message, choices);
    }

    pub(super) fn say(&mut self, other: usize, message: Bytes, choices: &mut Choices<'_>) {
        let link = self.links[other];
        if !self.nodes[other].has(link) {
            return;
        }
        let to = if choices.rarely(3) {
            To::Link(link)
        } else {
            To::Whisper { link, attempt: Attempt(choices.byte()) }
        };
        transcript::detail(|| format!("node {other} sends {}", self.describe(&message)));
        self.release(other, Outgoing { to, message });
    }

    fn describe(&self, message: &Bytes) -> String {
        match self.node(VICTIM).decode(message) {
            Ok(packet) => format!("{packet:?}"),
            Err(_) => format!("{message:?}"),
        }
    }

    /// Sends a forged message with a valid signature.
    fn forge(&mut self, other: usize, choices: &mut Choices<'_>) {
        transcript::step(|| "a peer signs a forged message".into());
        let packet = self.forged(other, choices);
        self.say(other, packet.encode(), choices);
    }

    /// Sends a chat line to a table or a player. `other` may send a changed copy.
    fn talk(&mut self, other: usize, choices: &mut Choices<'_>) {
        transcript::step(|| "a player chats".into());
        let (who, to) = (choices.index(self.nodes.len()), choices.index(self.nodes.len() + 1));
        let room = match self.founded.identities.get(to) {
            Some((key, _)) => Room::Peer(key.peer()),
            None => Room::Table(TABLE),
        };
        let mut words = SECRET.to_vec();
        words.extend(self.lines.len().to_string().bytes());
        let words = String::from_utf8(words).expect("letters and digits");
        let words = Words::new(&words).expect("a short line");
        self.lines.push((self.peer(who), room, words.clone()));
        _ = self.ask(who, Command::Say { room, words });
        if choices.rarely(4)
            && let Some(message) = self.said.back()
        {
            let message = changed(message, choices);
            self.say(other, message, choices);
        }
    }

    /// Proposes a new network key, or approves one.
    fn change_keys(&mut self, choices: &mut Choices<'_>) {
        transcript::step(|| "a member acts on the network key".into());
        let who = choices.index(self.nodes.len());
        let private = self.nodes[who].node().status().private;
        let pending = private.map(|it| it.pending).unwrap_or_default();
        let command = match pending.first() {
            Some(rotation) if !choices.rarely(3) => Command::Endorse { rotation: rotation.id },
            _ => {
                let mut some = |often| {
                    let peers = (0..self.nodes.len()).map(|index| self.peer(index));
                    let some = peers.filter(|_| choices.rarely(often));
                    some.collect()
                };
                Command::Rotate { without: some(9), with: some(2) }
            }
        };
        _ = self.ask(who, command);
    }

    /// Passes a rare event from the driver.
    fn tell(&mut self, choices: &mut Choices<'_>) {
        let endpoint = Endpoint { transport: 9, bytes: Bytes::from(choices.bytes(4)) };
        let event = match choices.below(5) {
            0 => Event::Tick,
            1 => Event::WallClock { unix_ms: START_MS + choices.below(1 << 24) },
            2 => Event::WallClock { unix_ms: choices.below(1 << 63) },
            3 => Event::Discovered { endpoint },
            _ => {
                let (now, found) = (self.now, choices.rarely(2));
                transcript::step(|| format!("a read completes (found: {found})"));
                let seen = self.nodes[VICTIM].load(now, found);
                return self.note(VICTIM, seen);
            }
        };
        transcript::step(|| format!("the driver reports {event:?}"));
        self.give(VICTIM, event);
    }

    /// Crashes and restarts the node under test.
    pub(super) fn crash(&mut self) {
        transcript::step(|| "node 0 crashes and restarts".into());
        let others = 1..self.nodes.len();
        let crashed = self.nodes.remove(VICTIM);
        let open = others.clone().filter(|other| crashed.has(self.links[*other]));
        let open: Vec<usize> = open.collect();
        self.nodes.insert(VICTIM, crashed.restart(self.now).expect("it accepts its own journal"));
        self.lives += 1;
        open.into_iter().for_each(|other| self.unplug(other));
        others.for_each(|other| self.connect(other));
    }
}

const KINDS: u64 = 19;

/// Inputs for all rules.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = seeds_for_first_rules();
    for (version, situation) in [
        (rules::NEWEST, NIGHT),
        (rules::NEWEST, NO_DICE_KEY),
        (rules::NEWEST, BEFORE_UPGRADE),
        (rules::NEWEST, STRANDED),
        (rules::NEWEST, FROZEN),
        (rules::HOSTED, STRANDED),
        (rules::RECONFIGURATION, NIGHT),
    ] {
        seeds.push(with_rules(empty_change_in(situation), version));
    }
    for (mut input, shape) in random_inputs("node", 128).into_iter().zip([0, 1, 2, 0]) {
        input[..2].copy_from_slice(&[shape, NIGHT as u8]);
        seeds.push(with_rules(input, rules::NEWEST));
    }
    seeds
}

/// Returns an input in which four validators approve an empty change, and carry on.
fn empty_change_in(situation: u64) -> Vec<u8> {
    let mut decisions = Decisions::default();
    decisions.put(0, 3).put(situation, SITUATIONS);
    for kind in [RUN, RUN, APPROVE, RUN, RUN, RUN, RUN] {
        decisions.put(KINDS + kind, KINDS + LATER_KINDS).put(0, 4);
        match kind {
            APPROVE => decisions.zeros(4),
            _ => decisions.put(3, 4),
        };
    }
    decisions.into_bytes()
}

/// Inputs for networks in which all goes well, players play, chat and change keys, or a peer
/// misbehaves.
fn seeds_for_first_rules() -> Vec<Vec<u8>> {
    const FOUR: u64 = 0;
    const PRIVATE: u64 = 1;
    const ALONE: u64 = 2;
    let mut seeds = Vec::new();
    for (network, disturbed) in [
        (FOUR, None),
        (ALONE, None),
        (FOUR, Some(9)),
        (FOUR, Some(11)),
        (ALONE, Some(15)),
        (FOUR, Some(16)),
        (FOUR, Some(18)),
        (PRIVATE, None),
        (PRIVATE, Some(11)),
        (PRIVATE, Some(15)),
        (PRIVATE, Some(16)),
        (PRIVATE, Some(17)),
        (PRIVATE, Some(18)),
    ] {
        let others = if network == ALONE { 1 } else { 4 };
        let mut decisions = Decisions::default();
        let aggregates = disturbed.is_some_and(|kind| kind > 15);
        decisions.put(network, 3).put(u64::from(aggregates), 2);
        for step in 0..24_u64 {
            let kind = [0, 0, 3, 12, 0, 5][step as usize % 6];
            let kind = disturbed.filter(|_| step % 5 == 2).unwrap_or(kind);
            decisions.put(kind, KINDS);
            if others > 1 {
                decisions.put(step % others, others);
            }
            match kind {
                0 => decisions.put(3, 4),
                3 => decisions.put(step % 5, 7),
                12 if step == 3 && !aggregates => decisions.put(0, 2).put(0, 8).put(5_000, 1 << 14),
                12 => decisions.put(0, 2).put(2, 8).put(step % 4, 4).put(5, 256),
                5 => decisions.put(1, 4),
                15 => &mut decisions,
                16 => {
                    let (who, to) = [(1, 0), (0, 2), (0, 5), (3, 5), (2, 5)][step as usize / 5];
                    decisions.put(who, others + 1).put(to, others + 2);
                    match step {
                        // Repeated by another peer with one bit changed.
                        17 => {
                            decisions.put(3, 4).put(0, 3).put(100, 1 << 16).put(2, 5).put(0, 8);
                            decisions.put(0, 3).put(1, 256)
                        }
                        _ => decisions.put(0, 4),
                    }
                }
                17 => decisions.put(step % 4, others + 1).zeros(if step == 2 { 10 } else { 1 }),
                18 => decisions.put(step % 8, 8).put(1, 2),
                _ => decisions.put(4, 8).put(2, 4).put(step % 8, 8),
            };
        }
        seeds.push(decisions.into_bytes());
    }
    seeds
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs the steps of a seed, and returns the network.
    fn after_empty_change(situation: u64) -> Net {
        run(&with_rules(empty_change_in(situation), rules::NEWEST))
    }

    #[test]
    fn a_seed_carries_a_game_night_into_the_next_epoch() {
        let net = after_empty_change(NIGHT);
        assert_eq!((net.state().meta().epoch.0, net.state().games().count()), (2, 1));
    }

    #[test]
    fn a_seed_redraws_a_frozen_roll() {
        let net = after_empty_change(FROZEN);
        assert_eq!((net.node(VICTIM).validators().0.len(), net.round().0), (3, 2));
    }
}
