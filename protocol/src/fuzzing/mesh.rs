//! The fuzz target `mesh`: a few meshes on faulty links, some of them hostile.

use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use crate::choices::{Choices, Decisions};
use crate::collections::SortedSet;
use crate::event::{Endpoint, LinkKind};
use crate::mesh::cluster::{End, MTU, MeshCluster, Wired, forged, peer, words};
use crate::mesh::{Attempt, Input, Lane, Output, Serial};

/// More steps make inputs slower and find nothing that fewer do not.
const STEPS: usize = 80;
/// The maximum number of links in a run.
const LINKS: usize = 24;

/// Fuzzes the mesh. The input chooses which links open and close, the order of frames, the passage
/// of time, broadcast and direct messages, which links stall, and what hostile neighbours send.
///
/// A mesh sends only frames that fit, only on links that are up, and eventually becomes idle. It
/// blames only hostile nodes, attributes each link to the right peer, and delivers only messages
/// that were sent. Once the honest nodes are linked again, each receives the others' broadcasts.
pub fn mesh(bytes: &[u8]) {
    let mut choices = Choices::new(bytes);
    let nodes = 2 + choices.index(3);
    let mut scene = Scene {
        cluster: MeshCluster::in_the_clear(nodes),
        nodes,
        links: Vec::new(),
        hostile: SortedSet::new(),
        said: Vec::new(),
    };
    for _ in 0..STEPS {
        if choices.is_over() {
            break;
        }
        scene.step(&mut choices);
        scene.check();
    }
    scene.end();
}

struct Scene {
    cluster: MeshCluster,
    nodes: usize,
    /// One end of every link that has been opened.
    links: Vec<End>,
    /// The nodes that have sent invalid frames, or whose frames were modified in transit.
    hostile: SortedSet<usize>,
    said: Vec<Bytes>,
}

const KINDS: u64 = 16;

impl Scene {
    fn step(&mut self, choices: &mut Choices<'_>) {
        let node = choices.index(self.nodes);
        match choices.below(KINDS) {
            0 => self.cluster.settle(),
            1 | 2 => {
                for _ in 0..=choices.below(8) {
                    let links = self.cluster.transit.len().max(1);
                    self.cluster.step_at(choices.index(links));
                }
            }
            3 => {
                let millis = choices.pick(&[300, 1, 20, 2_000, 16_000, 50_000]);
                self.cluster.pass(Duration::from_millis(millis));
            }
            4 | 5 => self.connect(node, choices),
            6 => {
                if let Some(end) = self.end_of_link(choices) {
                    self.cluster.disconnect(end);
                }
            }
            7 | 8 => self.say(node, choices),
            9 => self.tell(choices),
            10 => self.stick(choices),
            11 | 12 => self.inject(choices),
            13 => self.interfere(choices),
            _ => self.input(node, choices),
        }
    }

    fn connect(&mut self, node: usize, choices: &mut Choices<'_>) {
        let other = choices.index(self.nodes);
        if self.links.len() < LINKS {
            let kind = choices.pick(&[LinkKind::Stream, LinkKind::Datagram]);
            let mtu = choices.pick(&[MTU, 256, 510, 65_535]);
            let (near, _) = self.cluster.connect(node, other, kind, mtu);
            self.links.push(near);
        }
    }

    /// Chooses an end of a link, which may be down.
    fn end_of_link(&self, choices: &mut Choices<'_>) -> Option<End> {
        if self.links.is_empty() {
            return None;
        }
        let near = choices.pick(&self.links);
        Some(if choices.rarely(2) { self.cluster.opposite[&near] } else { near })
    }

    /// Broadcasts a new message, or repeats an old one.
    fn say(&mut self, author: usize, choices: &mut Choices<'_>) {
        let own = self.said.iter().filter(|message| message.starts_with(&peer(author).0));
        let own: Vec<Bytes> = own.cloned().collect();
        let message = if own.is_empty() || !choices.rarely(3) {
            let length = choices.pick(&[10, 0, 1_000, 70_000]);
            let mut message = words(author, &alloc::format!("{}", self.said.len())).to_vec();
            message.resize(message.len() + length, b' ');
            Bytes::from(message)
        } else {
            choices.pick(&own)
        };
        self.said.push(message.clone());
        let lane = choices.pick(&[Lane::Votes, Lane::Transactions, Lane::Sync]);
        let number = self.said.len() as u64;
        let serial = choices.rarely(3).then_some(Serial { series: 0, number });
        let attempt = Attempt(choices.below(2) as u8);
        let named = if choices.rarely(4) { None } else { Some(peer(author)) };
        let input = Input::Broadcast { lane, author: named, serial, attempt, message, from: None };
        self.cluster.input(author, input);
    }

    fn tell(&mut self, choices: &mut Choices<'_>) {
        let Some((node, link)) = self.end_of_link(choices) else { return };
        let length = choices.pick(&[10, 0, 1_000, 200_000]);
        let message = Bytes::from(alloc::vec![choices.byte(); length]);
        self.said.push(message.clone());
        let lane = choices.pick(&[Lane::Control, Lane::Votes, Lane::Sync]);
        self.cluster.input(node, Input::Unicast { link, lane, message });
    }

    /// Stalls or resumes the sending of an end's frames.
    fn stick(&mut self, choices: &mut Choices<'_>) {
        let Some(end) = self.end_of_link(choices) else { return };
        if self.cluster.stuck.contains_key(&end) {
            self.cluster.release(end);
        } else if self.cluster.open.contains_key(&end) {
            self.cluster.stuck.insert(end, 0);
        }
    }

    fn inject(&mut self, choices: &mut Choices<'_>) {
        let Some(end) = self.end_of_link(choices) else { return };
        self.hostile.insert(end.0);
        let packet = forged(choices, &self.said);
        self.cluster.inject(end, packet);
    }

    /// Drops, duplicates or modifies the next frame for an end.
    fn interfere(&mut self, choices: &mut Choices<'_>) {
        let Some(end) = self.end_of_link(choices) else { return };
        let from = self.cluster.opposite[&end].0;
        let Some(queue) = self.cluster.transit.get_mut(&end) else { return };
        match (choices.below(3), queue.front_mut()) {
            (0, Some(Wired::Frame(_))) => _ = queue.pop_front(),
            (1, Some(Wired::Frame(frame))) => {
                let frame = frame.clone();
                queue.push_front(Wired::Frame(frame));
            }
            (_, Some(Wired::Frame(frame))) if !frame.is_empty() => {
                let mut bytes = frame.to_vec();
                let at = choices.below(1 << 16) as usize % bytes.len();
                bytes[at] ^= 1 << choices.below(8);
                *frame = Bytes::from(bytes);
            }
            (_, Some(Wired::Frame(_) | Wired::Down) | None) => return,
        }
        self.hostile.insert(from);
    }

    /// Passes one of the remaining kinds of input to a mesh.
    fn input(&mut self, node: usize, choices: &mut Choices<'_>) {
        let endpoint = Endpoint { transport: 0, bytes: Bytes::from(choices.bytes(3)) };
        let message = self.said.last().cloned().unwrap_or_default();
        let input = match choices.below(8) {
            0 => Input::Discovered { endpoint },
            1 => Input::Reachable { endpoint },
            2 => Input::DialFailed { endpoint },
            3 => Input::Validators { peers: (0..choices.index(6)).map(peer).collect() },
            4 => {
                let (lane, author) = (Lane::Votes, Some(peer(node)));
                self.said.push(message.clone());
                Input::Remind { lane, author, message }
            }
            5 => Input::Forget { message },
            6 => Input::Obsolete { series: 0, below: choices.below(16) },
            _ => Input::Tick,
        };
        self.cluster.input(node, input);
    }

    /// Checks the meshes, and their outputs since the previous call.
    fn check(&mut self) {
        for node in 0..self.nodes {
            self.cluster.self_check(node);
            for output in self.cluster.forget_of(node) {
                self.check_output(node, &output);
            }
        }
        self.cluster.forget();
    }

    fn check_output(&self, node: usize, output: &Output) {
        let other = |link| self.cluster.opposite[&(node, link)].0;
        // These links are unencrypted, so a modified frame can claim any identity.
        let is_proven = |link, who| {
            let other = other(link);
            assert!(who == peer(other) || self.hostile.contains(&other), "{who:?} is {other}");
        };
        match output {
            Output::Misbehaved { link, fault, .. } => {
                let other = other(*link);
                assert!(self.hostile.contains(&other), "{node} blames {other} for {fault:?}");
            }
            Output::PeerUp { link, peer } => is_proven(*link, peer.peer),
            Output::PeerDown { link, peer: down } => is_proven(*link, *down),
            Output::Deliver { link, message, peer: from, .. } => {
                is_proven(*link, *from);
                let known = self.said.contains(message) || !self.hostile.is_empty();
                assert!(known, "{node} received a message that was not sent");
            }
            Output::Send { .. } | Output::Dial { .. } | Output::Close { .. } => {}
        }
    }

    /// Links the honest nodes with each other, and lets each of them broadcast.
    fn end(mut self) {
        let stuck: Vec<End> = self.cluster.stuck.keys().copied().collect();
        stuck.into_iter().for_each(|end| self.cluster.release(end));
        let old: Vec<End> = self.cluster.open.keys().copied().collect();
        old.into_iter().for_each(|end| self.cluster.disconnect(end));
        let honest = (0..self.nodes).filter(|node| !self.hostile.contains(node));
        let honest: Vec<usize> = honest.collect();
        for (index, near) in honest.iter().enumerate() {
            for far in &honest[..index] {
                self.cluster.join(*near, *far);
            }
        }
        self.cluster.pass(Duration::from_secs(20));
        self.check();
        for author in &honest {
            for other in honest.iter().filter(|other| *other != author) {
                assert!(self.cluster.meshes[*author].is_linked(peer(*other)));
            }
            self.cluster.say(*author, 7, "in the end");
            self.cluster.pass(Duration::from_secs(10));
            for other in honest.iter().filter(|other| *other != author) {
                let heard = self.cluster.read(*other);
                assert!(heard.contains(&words(*author, "in the end")), "{other} hears {author}");
            }
        }
    }
}

/// Inputs in which all nodes are linked and broadcast, links go down, and one node is hostile.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for (nodes, kind, hostile) in [(2, 0, false), (1, 1, false), (2, 0, true), (0, 1, true)] {
        let count = nodes + 2;
        let mut decisions = Decisions::default();
        decisions.put(nodes, 3);
        for node in 1..count {
            decisions.put(node, count).put(4, KINDS).put(node - 1, count).put(kind, 2).put(0, 4);
            decisions.put(0, count).put(0, KINDS);
        }
        for step in 0..12 {
            let node = step % count;
            decisions.put(node, count).put(7, KINDS);
            if step >= count {
                decisions.put(step % 3, 3);
            }
            decisions.put(step % 3, 4).put(0, 3).put(0, 3).put(0, 2).put(0, 4);
            decisions.put(node, count).put(0, KINDS);
            decisions.put(node, count).put(3, KINDS).put(step % 5, 6);
            if hostile {
                decisions.put(node, count).put(11, KINDS).put(0, count - 1).put(1, 2);
                decisions.put(0, 3).put(9, 64).put(step, 12).put(2, 64);
            }
        }
        seeds.push(decisions.into_bytes());
    }
    seeds
}
