//! A light node with scripted neighbours, each of which is only a mesh. The tests of light nodes
//! and the fuzz target `light` share it.

#![allow(clippy::unwrap_used, reason = "a panic in here is what is looked for")]

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use bytes::Bytes;

use crate::chain::{Genesis, PartId, State};
use crate::collections::SortedMap;
use crate::event::{Action, Event};
use crate::identity::{Keypair, ProofOfWork};
use crate::light::{
    Found, MAX_HEADERS, PushMessage, Query, Recent, Request, Response, Subscription,
};
use crate::link::{Direction, Endpoint, LinkId, LinkKind};
use crate::mesh::{self, Lane, Mesh};
use crate::node::{Light, Node, Packet, Setup};
use crate::receipt::model::{Net, keypair};
use crate::rng::Rng;
use crate::session::LocalIdentity;
use crate::testing::WORK_BITS;
use crate::time::Time;

/// The maximum number of actions that one event may cause.
const ACTIONS_PER_EVENT: usize = 1_000;
const MTU: u32 = 1 << 20;

/// Returns the result that an honest full node with this state gives for a query of an entry or of
/// headers.
pub(crate) fn found(state: &State, query: &Query) -> Option<Found> {
    match query {
        Query::Headers => Some(Found::Headers),
        Query::Entry(key) => Some(match state.prove(key) {
            Some((entry, proof)) => Found::Entry(entry.clone().into(), proof),
            None => Found::Absent(state.part(PartId::holding(key), 0).unwrap().into()),
        }),
        Query::Receipt { .. } => None,
    }
}

/// Returns the recent headers that a full node of this network keeps.
pub(crate) fn recent(net: &Net) -> Recent {
    let mut recent = Recent::default();
    for (header, finalization) in &net.headers[net.headers.len().saturating_sub(MAX_HEADERS)..] {
        recent.note(header, finalization.as_ref());
    }
    recent
}

/// Builds the complete response with this result.
pub(crate) fn answer(recent: &Recent, request: Request, found: Found) -> Response {
    Response { query: request.query, header_chain: recent.above(request.above), found }
}

/// A light node with its neighbours.
pub(crate) struct LightCluster {
    pub(crate) now: Time,
    genesis: Genesis,
    pub(crate) light: Node<Light>,
    pub(crate) neighbours: SortedMap<LinkId, Mesh>,
    links: u64,
    /// The requests that it has sent, oldest first.
    pub(crate) asked: VecDeque<(LinkId, Request)>,
    /// The latest subscription at each neighbour, and the number of pushes for it.
    pub(crate) subscriptions: SortedMap<LinkId, (Subscription, u64)>,
    /// The neighbours from which it has requested the network key.
    pub(crate) key_requests: Vec<LinkId>,
    /// Its outputs other than frames, until the caller takes them.
    pub(crate) said: Vec<Action>,
}

impl LightCluster {
    pub(crate) fn new(genesis: Genesis, kept: Option<Bytes>) -> Self {
        let light = light_node(genesis.clone(), kept, Time::ZERO);
        let (asked, said) = (VecDeque::new(), Vec::new());
        let (neighbours, key_requests) = (SortedMap::new(), Vec::new());
        let (now, subscriptions) = (Time::ZERO, SortedMap::new());
        Self { now, genesis, light, neighbours, links: 0, asked, subscriptions, key_requests, said }
    }

    /// Restarts the light node with this saved state.
    pub(crate) fn restart(&mut self, kept: Option<Bytes>) {
        self.light = light_node(self.genesis.clone(), kept, self.now);
        self.neighbours.clear();
        self.asked.clear();
        self.subscriptions.clear();
    }

    /// Connects a new neighbour.
    pub(crate) fn link(&mut self) -> LinkId {
        self.links += 1;
        let link = LinkId(self.links);
        let number = self.links as u16;
        let key = keypair(200 + number);
        let proof = ProofOfWork::mine(key.peer(), WORK_BITS);
        let identity = LocalIdentity::new(&key, proof, self.genesis.network(), WORK_BITS);
        let mut mesh = Mesh::new(identity, Rng::new([number as u8; 32]), mesh::Config::default());
        let (kind, mtu, direction) = (LinkKind::Stream, MTU, Direction::Inbound);
        let bytes = Bytes::copy_from_slice(&self.links.to_le_bytes());
        let endpoint = Endpoint { transport: 0, bytes };
        let up = mesh::Input::LinkUp { link, kind, mtu, direction, endpoint: endpoint.clone() };
        mesh.handle(self.now, up);
        self.neighbours.insert(link, mesh);
        let direction = Direction::Outbound;
        self.give(Event::LinkUp { link, kind, mtu, direction, endpoint });
        self.carry();
        link
    }

    /// Disconnects a neighbour.
    pub(crate) fn unlink(&mut self, link: LinkId) {
        self.neighbours.remove(&link);
        self.give(Event::LinkDown { link });
        self.carry();
    }

    /// Sends a message from a neighbour.
    pub(crate) fn tell(&mut self, link: LinkId, message: Bytes) {
        let Some(mesh) = self.neighbours.get_mut(&link) else { return };
        mesh.handle(self.now, mesh::Input::Unicast { link, lane: Lane::Sync, message });
        self.carry();
    }

    /// Starts a query, as the light node's owner would.
    pub(crate) fn ask(
        &mut self,
        query: Query,
    ) -> Result<crate::light::RequestId, crate::light::QueryError> {
        let asked = self.light.ask(self.now, query);
        self.carry();
        asked
    }

    /// Advances to the light node's next deadline, unless that is after `end`. Returns whether it
    /// did.
    pub(crate) fn tick(&mut self, end: Time) -> bool {
        let next = self.light.deadline().filter(|next| *next <= end);
        self.now = next.unwrap_or(end);
        if next.is_some() {
            self.give(Event::Tick);
            self.carry();
        }
        next.is_some()
    }

    /// Runs the neighbours' timers, so that they acknowledge what they have received.
    #[cfg(test)]
    pub(crate) fn tick_neighbours(&mut self) {
        self.neighbours.values_mut().for_each(|mesh| mesh.handle(self.now, mesh::Input::Tick));
        self.carry();
    }

    fn give(&mut self, event: Event) {
        self.light.handle(self.now, event);
        let deadline = self.light.deadline();
        assert!(deadline.is_none_or(|deadline| deadline > self.now), "deadlines lie ahead");
    }

    /// Delivers frames until none is left.
    pub(crate) fn carry(&mut self) {
        loop {
            // Not `&&`: both directions run in every round.
            let is_quiet = !self.execute() & !self.carry_in();
            if is_quiet {
                return;
            }
        }
    }

    fn execute(&mut self) -> bool {
        let mut count = 0;
        while let Some(output) = self.light.poll() {
            count += 1;
            assert!(count <= ACTIONS_PER_EVENT, "what is said gives bounded work");
            match &output {
                Action::Send { link, frame } => {
                    assert!(frame.len() <= MTU as usize, "a frame fits the link");
                    if let Some(mesh) = self.neighbours.get_mut(link) {
                        let (link, frame) = (*link, frame.clone());
                        mesh.handle(self.now, mesh::Input::Received { link, frame });
                        self.give(Event::Sent { link });
                    }
                }
                Action::Close { link, .. } => {
                    self.neighbours.remove(link);
                    self.said.push(output);
                }
                _ => self.said.push(output),
            }
        }
        count > 0
    }

    fn carry_in(&mut self) -> bool {
        let mut has_spoken = false;
        for link in self.neighbours.keys().copied().collect::<Vec<_>>() {
            while let Some(output) = self.neighbours.get_mut(&link).and_then(Mesh::poll) {
                has_spoken = true;
                match output {
                    mesh::Output::Send { frame, .. } => {
                        if let Some(mesh) = self.neighbours.get_mut(&link) {
                            mesh.handle(self.now, mesh::Input::Sent { link });
                        }
                        self.give(Event::Received { link, frame });
                    }
                    mesh::Output::Deliver { message, .. } => match Packet::decode(&message) {
                        Ok(Packet::AskLight(request)) => self.asked.push_back((link, request)),
                        Ok(Packet::AskRotation) => self.key_requests.push(link),
                        Ok(_) => {}
                        Err(_) => {
                            if let Some(Ok(PushMessage::Subscribe(subscription))) =
                                PushMessage::decode(&message)
                            {
                                self.subscriptions.insert(link, (subscription, 0));
                            }
                        }
                    },
                    mesh::Output::Dial { .. }
                    | mesh::Output::Close { .. }
                    | mesh::Output::PeerUp { .. }
                    | mesh::Output::PeerDown { .. }
                    | mesh::Output::Misbehaved { .. } => {}
                }
            }
        }
        has_spoken
    }
}

fn light_node(genesis: Genesis, kept: Option<Bytes>, now: Time) -> Node<Light> {
    let keypair = Keypair::from_seed([9; 32]);
    let proof = ProofOfWork::mine(keypair.peer(), WORK_BITS);
    let setup = Setup { headers: kept, ..Setup::light(genesis, keypair, proof, [1; 32]) };
    Node::new(setup, now, []).expect("it has no journal")
}
