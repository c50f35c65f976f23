//! Fetches the network's genesis from whichever node answers first. Its hash is the network id, so
//! the node need not be trusted.

use alloc::collections::BTreeMap;
use alloc::string::String;

use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::event::{Event, LinkId};
use bitcraps_protocol::identity::{Keypair, NetworkId, PeerId, ProofOfWork};
use bitcraps_protocol::keyring::NetworkKey;
use bitcraps_protocol::mesh::{self, Input, Lane, Mesh};
use bitcraps_protocol::node::Introduction;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::session::LocalIdentity;
use bitcraps_protocol::time::Time;
use bytes::Bytes;

use crate::boundary::PageOutput;

/// The failure of a page that cannot read a private network's messages.
pub(crate) const NO_KEY: &str = "the network is private, and this page has no key for it or an \
                                 old one; ask a member for a ticket";

/// A page that does not have the genesis yet.
#[derive(Debug)]
pub(crate) struct Joining {
    network: NetworkId,
    key: Option<NetworkKey>,
    keypair: Keypair,
    mesh: Mesh,
    introductions: BTreeMap<LinkId, Introduction>,
    /// The cause of the last failed attempt.
    pub(crate) failed: Option<&'static str>,
}

#[derive(Debug)]
pub(crate) enum Next {
    Do(PageOutput),
    Met(LinkId, PeerId),
    Joined(Genesis),
}

impl Joining {
    pub(crate) fn new(
        network: NetworkId,
        key: Option<NetworkKey>,
        keypair: Keypair,
        proof: ProofOfWork,
        rng: &Rng,
    ) -> Self {
        let identity = LocalIdentity::new(&keypair, proof, network, 0);
        let config = mesh::Config { exchanges_contacts: false, ..mesh::Config::default() };
        let mesh = Mesh::new(identity, rng.fork("newcomer"), config);
        Self { network, key, keypair, mesh, introductions: BTreeMap::new(), failed: None }
    }

    pub(crate) fn handle(&mut self, now: Time, event: Event) {
        let input = match event {
            Event::LinkUp { link, kind, mtu, direction, endpoint } => {
                Input::LinkUp { link, kind, mtu, direction, endpoint }
            }
            Event::LinkDown { link } => Input::LinkDown { link },
            Event::Received { link, frame } => Input::Received { link, frame },
            Event::Sent { link } => Input::Sent { link },
            // A page has no other events that concern the mesh.
            _ => Input::Tick,
        };
        self.mesh.handle(now, input);
    }

    pub(crate) fn deadline(&self) -> Option<Time> {
        self.mesh.deadline()
    }

    pub(crate) fn poll(&mut self, now: Time) -> Option<Next> {
        use mesh::Output as From;
        while let Some(output) = self.mesh.poll() {
            match output {
                From::Send { link, frame } => {
                    return Some(Next::Do(PageOutput::Send { link, frame }));
                }
                From::Close { link, reason } => {
                    let reason: String = alloc::format!("{reason:?}");
                    return Some(Next::Do(PageOutput::Close { link, reason }));
                }
                From::PeerUp { link, peer } => {
                    let key = self.key.clone();
                    let introduction =
                        Introduction::new(self.network, key, &self.keypair, peer.peer);
                    let message = introduction.request();
                    self.introductions.insert(link, introduction);
                    self.mesh.handle(now, Input::Unicast { link, lane: Lane::Control, message });
                    return Some(Next::Met(link, peer.peer));
                }
                From::PeerDown { link, .. } => drop(self.introductions.remove(&link)),
                From::Deliver { link, message, .. } => {
                    if let Some(genesis) = self.read(link, message) {
                        return Some(Next::Joined(genesis));
                    }
                }
                // Other outputs are irrelevant while fetching the genesis.
                _ => {}
            }
        }
        None
    }

    fn read(&mut self, link: LinkId, message: Bytes) -> Option<Genesis> {
        match self.introductions.get(&link)?.read_answer(message) {
            Ok(Some(genesis)) if genesis.network() == self.network && genesis.check().is_ok() => {
                Some(genesis)
            }
            Ok(Some(_)) => {
                self.failed = Some("the server sent the genesis of another network");
                None
            }
            Ok(None) => None,
            Err(_) => {
                self.failed = Some(NO_KEY);
                None
            }
        }
    }
}
