//! A simulated network with a delay of five milliseconds and some hostile relays, for tests and
//! fuzzing.

use alloc::vec::Vec;

use super::*;
use crate::cluster::EventQueue;
use crate::collections::{SortedMap, SortedSet};
use crate::self_check::OpenLinks;
pub(crate) use crate::testing::peer;
use crate::testing::{WORK_BITS, address, keypair};
use crate::wire::Hash;

const HOP: Duration = Duration::from_millis(5);

pub(crate) struct DirectCluster {
    pub(crate) now: Time,
    pub(crate) nodes: Vec<DirectMessages>,
    /// The two nodes, and the link's id at both ends.
    pub(crate) links: SortedMap<(usize, usize), (LinkId, LinkId)>,
    queue: EventQueue<(usize, Input)>,
    /// All relayed direct messages, with their sender and receiver.
    pub(crate) carried: Vec<(usize, usize, DirectMessage)>,
    /// Nodes that relay nothing.
    pub(crate) black_holes: SortedSet<usize>,
    pub(crate) delivered: Vec<(usize, PeerId, Vec<u8>)>,
    pub(crate) ends: Vec<(usize, MessageId, bool)>,
    pub(crate) faults: Vec<(usize, Fault)>,
}

pub(super) fn author(index: usize) -> Author {
    let keypair = keypair(index);
    Author { address: address(&keypair), keypair, network: Hash([7; 32]), work_bits: WORK_BITS }
}

pub(super) fn node(index: usize, life: u8, unix_ms: u64) -> DirectMessages {
    let mut node =
        DirectMessages::new(Time::ZERO, author(index), Rng::new([index as u8 * 8 + life; 32]));
    node.handle(Time::ZERO, Input::WallClock { unix_ms });
    node
}

pub(super) fn text(words: &str) -> List<u8, TEXT_BYTES> {
    List::new(words.as_bytes().to_vec()).expect("short")
}

impl DirectCluster {
    pub(crate) fn new(size: usize, pairs: &[(usize, usize)]) -> Self {
        let mut cluster = Self {
            now: Time::ZERO,
            nodes: (0..size).map(|index| node(index, 0, 1_000_000)).collect(),
            links: SortedMap::new(),
            queue: EventQueue::default(),
            carried: Vec::new(),
            black_holes: SortedSet::new(),
            delivered: Vec::new(),
            ends: Vec::new(),
            faults: Vec::new(),
        };
        pairs.iter().for_each(|(one, other)| cluster.link(*one, *other));
        cluster
    }

    pub(crate) fn line(size: usize) -> Self {
        let pairs: Vec<_> = (1..size).map(|index| (index - 1, index)).collect();
        Self::new(size, &pairs)
    }

    pub(crate) fn ring(size: usize) -> Self {
        let pairs: Vec<_> = (0..size).map(|index| (index, (index + 1) % size)).collect();
        Self::new(size, &pairs)
    }

    pub(crate) fn link(&mut self, one: usize, other: usize) {
        let next = self.links.len() as u64;
        let (near, far) = (LinkId(next), LinkId(next + 1));
        self.links.insert((one, other), (near, far));
        self.links.insert((other, one), (far, near));
        self.handle(one, Input::LinkUp { link: near, peer: peer(other) });
        self.handle(other, Input::LinkUp { link: far, peer: peer(one) });
    }

    /// Replaces a node by a new one without links.
    #[cfg(test)]
    pub(crate) fn replace(&mut self, index: usize, node: DirectMessages) {
        let of: Vec<_> = self.links.keys().filter(|(one, _)| *one == index).copied().collect();
        self.nodes[index] = node;
        for (_, other) in of {
            let (_, far) = self.links[&(index, other)];
            self.handle(other, Input::LinkDown { link: far });
            self.links.remove(&(index, other));
            self.links.remove(&(other, index));
        }
    }

    /// Drops one message in flight.
    pub(crate) fn lose(&mut self, which: usize) {
        if let Some(key) = self.queue.events.keys().nth(which).copied() {
            self.queue.events.remove(&key);
        }
    }

    /// Sends a message unless too many are pending.
    pub(crate) fn try_to_say(&mut self, from: usize, to: usize, words: &str) -> Option<MessageId> {
        let id = self.nodes[from].submit(self.now, peer(to), text(words)).ok();
        self.execute(from);
        id
    }

    pub(crate) fn say(&mut self, from: usize, to: usize, words: &str) -> MessageId {
        let id = self.nodes[from].submit(self.now, peer(to), text(words)).expect("it is there");
        self.execute(from);
        id
    }

    pub(crate) fn handle(&mut self, index: usize, input: Input) {
        self.nodes[index].handle(self.now, input);
        self.execute(index);
    }

    fn execute(&mut self, index: usize) {
        while let Some(output) = self.nodes[index].poll() {
            match output {
                Output::Send { link, direct_message } => {
                    let ends = self.links.iter().find(|(_, names)| names.0 == link);
                    let Some((&(_, to), &(_, far))) = ends else { continue };
                    let own = direct_message.envelope.from.peer == peer(index);
                    if own || !self.black_holes.contains(&index) {
                        self.carried.push((index, to, direct_message.clone()));
                        self.queue.push(
                            self.now + HOP,
                            (to, Input::Received { link: far, direct_message }),
                        );
                    }
                }
                Output::Deliver { from, message } => self.delivered.push((index, from, message)),
                Output::Arrived { id, .. } => self.ends.push((index, id, true)),
                Output::Lost { id, .. } => self.ends.push((index, id, false)),
                Output::Blame { fault, .. } => self.faults.push((index, fault)),
                Output::Spend { .. } => {}
            }
        }
    }

    pub(crate) fn self_check(&self) {
        for (index, node) in self.nodes.iter().enumerate() {
            let own = self.links.iter().filter(|((from, _), _)| *from == index);
            let open = OpenLinks::new(own.map(|(_, (near, _))| *near));
            assert_eq!(node.self_check(self.now, &open), Ok(()), "at node {index}");
        }
    }

    pub(crate) fn run(&mut self, span: Duration) {
        let end = self.now + span;
        loop {
            let timers = self.nodes.iter().enumerate();
            let timer = timers.filter_map(|(index, node)| Some((node.deadline()?, index))).min();
            let timer = timer.map(|(at, index)| (at, (index, Input::Tick)));
            let Some((at, (index, input))) = self.queue.pop(timer, end) else { break };
            self.now = at;
            self.handle(index, input);
        }
        self.now = end;
        self.self_check();
    }

    pub(crate) fn heard(&self, by: usize) -> Vec<&str> {
        let received = self.delivered.iter().filter(|(index, ..)| *index == by);
        received.map(|(_, _, words)| str::from_utf8(words).expect("it is there")).collect()
    }
}
