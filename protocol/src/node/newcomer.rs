//! Fetches a network's genesis, which a node needs before it can start.

use alloc::collections::VecDeque;
use core::time::Duration;

use bytes::Bytes;

use super::common::introduction::{Introduction, OutdatedKeyError};
use super::common::mesh_io::{FromMesh, FromPeer, mesh_input};
use crate::chain::{Genesis, GenesisError};
use crate::collections::SortedMap;
use crate::event::{Action, Event, LinkId, Notice};
use crate::identity::{Keypair, NetworkId, ProofOfWork};
use crate::keyring::NetworkKey;
use crate::mesh::{self, Lane, Mesh};
use crate::rng::Rng;
use crate::session::LocalIdentity;
use crate::time::Time;

/// The interval between requests to a relay, which names other members each time.
const RELAY_RETRY: Duration = Duration::from_secs(2);

/// Asks each peer that its driver connects it to for the genesis. The network's id is the hash of
/// the genesis, so the peer need not be trusted.
///
/// It is driven like a [`Node`](super::Node). Its only actions are `Send`, `Close` and `Notify`.
#[derive(Debug)]
pub struct Newcomer {
    network: NetworkId,
    key: Option<NetworkKey>,
    keypair: Keypair,
    mesh: Mesh,
    introductions: SortedMap<LinkId, Introduction>,
    /// When to repeat the request, once a relay has been asked.
    retry_at: Option<Time>,
    result: Option<Result<Genesis, NewcomerError>>,
    actions: VecDeque<Action>,
}

/// The reason why a peer's response has no usable genesis.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NewcomerError {
    /// The peer uses a network key that the newcomer lacks.
    #[error("the network is private, and its key is missing or outdated")]
    OutdatedKey,
    /// The hash of the genesis is not the network's id.
    #[error("the genesis is that of another network")]
    OtherNetwork,
    /// The genesis is malformed.
    #[error(transparent)]
    Invalid(GenesisError),
}

impl Newcomer {
    /// Creates a newcomer without links. A private network needs its `key`. Peers answer only if
    /// `proof` is as much work as their network requires. `seed` must be secret and fresh.
    pub fn new(
        network: NetworkId,
        key: Option<NetworkKey>,
        keypair: Keypair,
        proof: ProofOfWork,
        seed: [u8; 32],
    ) -> Self {
        // The peer needs no proof of work: the genesis is verified by its hash.
        let identity = LocalIdentity::new(&keypair, proof, network, 0);
        let config = mesh::Config { exchanges_contacts: false, ..mesh::Config::default() };
        Self {
            network,
            key,
            keypair,
            mesh: Mesh::new(identity, Rng::new(seed), config),
            introductions: SortedMap::new(),
            retry_at: None,
            result: None,
            actions: VecDeque::new(),
        }
    }

    /// Handles an event. `now` must not be earlier than in the previous call.
    pub fn handle(&mut self, now: Time, event: Event) {
        self.mesh.handle(now, mesh_input(event).unwrap_or(mesh::Input::Tick));
        self.drain(now);
        if self.retry_at.is_none_or(|at| at <= now) {
            self.retry_at = None;
            for (link, introduction) in &self.introductions {
                if let Some(request) = introduction.relay_request(&self.mesh, *link) {
                    self.retry_at = Some(now + RELAY_RETRY);
                    send(&mut self.mesh, now, *link, request);
                }
            }
            self.drain(now);
        }
    }

    /// Returns the next action.
    pub fn poll(&mut self) -> Option<Action> {
        self.actions.pop_front()
    }

    /// Returns when the next [`Event::Tick`] is due.
    pub fn deadline(&self) -> Option<Time> {
        self.mesh.deadline().into_iter().chain(self.retry_at).min()
    }

    /// Returns the verified genesis once a peer has sent it, or else what was wrong with the latest
    /// response. After an error, another peer may still send the genesis.
    pub const fn result(&self) -> Option<&Result<Genesis, NewcomerError>> {
        self.result.as_ref()
    }

    /// Returns whether a peer is a relay, which has been asked to reach members.
    pub const fn is_at_relay(&self) -> bool {
        self.retry_at.is_some()
    }

    fn drain(&mut self, now: Time) {
        while let Some(output) = self.mesh.poll() {
            match output.into() {
                FromMesh::ForDriver(Action::Dial { .. }) => {}
                FromMesh::ForDriver(action) => self.actions.push_back(action),
                FromMesh::Peer(FromPeer::Up { link, peer }) => {
                    let (key, peer) = (self.key.clone(), peer.peer);
                    let introduction = Introduction::new(self.network, key, &self.keypair, peer);
                    send(&mut self.mesh, now, link, introduction.request());
                    self.introductions.insert(link, introduction);
                    self.actions.push_back(Action::Notify(Notice::PeerUp { peer, link }));
                }
                FromMesh::Peer(FromPeer::Down { link, .. }) => {
                    self.introductions.remove(&link);
                }
                FromMesh::Peer(FromPeer::Message(delivery)) => {
                    self.on_message(now, delivery.link, delivery.message);
                }
            }
        }
    }

    fn on_message(&mut self, now: Time, link: LinkId, message: Bytes) {
        let (Some(introduction), None | Some(Err(_))) =
            (self.introductions.get(&link), &self.result)
        else {
            return;
        };
        if let Some(request) = introduction.relayed_request(&message) {
            return send(&mut self.mesh, now, link, request);
        }
        self.result = Some(match introduction.read_answer(message) {
            Ok(None) => return,
            Ok(Some(genesis)) if genesis.network() != self.network => {
                Err(NewcomerError::OtherNetwork)
            }
            Ok(Some(genesis)) => genesis.check().map(|()| genesis).map_err(NewcomerError::Invalid),
            Err(OutdatedKeyError) => Err(NewcomerError::OutdatedKey),
        });
    }
}

fn send(mesh: &mut Mesh, now: Time, link: LinkId, message: Bytes) {
    mesh.handle(now, mesh::Input::Unicast { link, lane: Lane::Control, message });
}
