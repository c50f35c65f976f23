//! The directory of page endpoints, with which a page finds other nodes.
//!
//! A node learns its own from [`Event::Reachable`](crate::event::Event::Reachable). Once it has
//! one, or a light node has asked, it asks its neighbours for theirs. Nodes never dial these
//! endpoints, so they stay out of the mesh's address book. They are hints: nothing is signed.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::vec::Vec;
use core::time::Duration;

use crate::collections::{SortedMap, SortedSet};
use crate::event::{Endpoint, LinkId};
use crate::identity::PeerId;
use crate::light::{DIRECTORY_ENTRIES, PushMessage, is_page_endpoint};
use crate::mesh::Lane;
use crate::node::common::packet::DIRECTORY_PROBE;
use crate::node::full::Full;
use crate::time::Time;
use crate::wire::List;

/// The maximum number of endpoints of one node: its address, and a page endpoint at each gateway.
const NODE_ENDPOINTS: usize = 5;
/// The minimum interval between updates, so that a neighbour cannot flood the pages.
const UPDATE_INTERVAL: Duration = Duration::from_secs(1);
/// The work charged for a neighbour's list.
const LIST_COST: u64 = 5;

/// The page endpoints of this node and its neighbours, and the links that want them.
#[derive(Clone, Debug, Default)]
pub(super) struct Directory {
    own: Vec<Endpoint>,
    /// Whether neighbours are asked: for a light node, or for this node's tickets.
    is_wanted: bool,
    /// The links that were asked, each with its peer's endpoints.
    heard: SortedMap<LinkId, Vec<Endpoint>>,
    /// The links that have asked, and can therefore decode the response.
    readers: SortedSet<LinkId>,
    /// Whether `own` has changed since the last update.
    has_own_news: bool,
    due: Option<Time>,
    not_before: Time,
}

impl Directory {
    pub(super) const fn deadline(&self) -> Option<Time> {
        self.due
    }

    pub(super) fn remove(&mut self, link: LinkId) {
        self.heard.remove(&link);
        self.readers.remove(&link);
    }

    fn schedule_update(&mut self, now: Time) {
        if !self.readers.is_empty() {
            self.due = Some(self.not_before.max(now));
        }
    }
}

impl Full {
    pub(crate) fn add_page_endpoint(&mut self, endpoint: Endpoint) {
        let directory = &mut self.sync.directory;
        if directory.own.len() < NODE_ENDPOINTS && !directory.own.contains(&endpoint) {
            directory.own.push(endpoint);
            directory.has_own_news = true;
            directory.schedule_update(self.now);
            self.want_directory();
        }
    }

    /// Returns the page endpoints that a neighbour has listed for itself.
    pub(crate) fn page_endpoints_of(&self, peer: PeerId) -> impl Iterator<Item = &Endpoint> {
        let heard = self.sync.directory.heard.iter();
        heard
            .filter(move |(link, _)| self.mesh.peer(**link) == Some(peer))
            .flat_map(|(_, endpoints)| endpoints)
    }

    /// Requests a neighbour's page endpoints, if they are wanted.
    pub(crate) fn ask_for_directory(&mut self, link: LinkId) {
        // A stranger is asked once it has become a member.
        let is_neighbour = self.mesh.peer(link).is_some()
            && !self.sync.is_light_link(link)
            && !self.privacy.is_stranger(link);
        if self.sync.directory.is_wanted && is_neighbour {
            self.sync.directory.heard.entry(link).or_default();
            self.unicast(link, &DIRECTORY_PROBE);
        }
    }

    pub(super) fn on_directory_probe(&mut self, link: LinkId) {
        if self.mesh.peer(link).is_none() || !self.sync.directory.readers.insert(link) {
            return;
        }
        self.send_directory(link);
        if self.sync.is_light_link(link) {
            self.want_directory();
        }
    }

    fn want_directory(&mut self) {
        if !core::mem::replace(&mut self.sync.directory.is_wanted, true) {
            for link in self.links_and_circuits() {
                self.ask_for_directory(link);
            }
        }
    }

    /// Stores the endpoints that a neighbour lists for itself.
    pub(super) fn on_directory(&mut self, link: LinkId, entries: Vec<(PeerId, Endpoint)>) {
        let sender = self.mesh.peer(link);
        let own = entries
            .into_iter()
            .filter(|(peer, endpoint)| Some(*peer) == sender && is_page_endpoint(endpoint));
        let endpoints: Vec<Endpoint> =
            own.map(|(_, endpoint)| endpoint).take(NODE_ENDPOINTS).collect();
        let directory = &mut self.sync.directory;
        if let Some(known) = directory.heard.get_mut(&link)
            && *known != endpoints
        {
            *known = endpoints;
            directory.schedule_update(self.now);
        }
        self.charge_strictly(link, LIST_COST);
    }

    /// Sends the update that is due. Returns whether one was.
    pub(crate) fn update_directory(&mut self) -> bool {
        let (now, directory) = (self.now, &mut self.sync.directory);
        if directory.due.take_if(|due| *due <= now).is_none() {
            return false;
        }
        directory.not_before = now + UPDATE_INTERVAL;
        let has_own_news = core::mem::take(&mut directory.has_own_news);
        for link in directory.readers.clone() {
            if has_own_news || self.sync.is_light_link(link) {
                self.send_directory(link);
            }
        }
        true
    }

    /// Sends this node's endpoints and, to a light node, its neighbours', validators first.
    fn send_directory(&mut self, link: LinkId) {
        let directory = &self.sync.directory;
        let mut nodes = Vec::new();
        if self.sync.is_light_link(link) {
            let heard = directory.heard.iter().filter(|(_, endpoints)| !endpoints.is_empty());
            let heard = heard.filter(|(link, _)| !self.sync.is_light_link(**link));
            nodes.extend(heard.filter_map(|(link, known)| Some((self.mesh.peer(*link)?, known))));
            nodes.sort_by_key(|(peer, _)| self.consensus.validators().index(peer).is_none());
        }
        let nodes = [(self.signer.peer(), &directory.own)].into_iter().chain(nodes);
        let entries = nodes.flat_map(|(peer, endpoints)| {
            endpoints.iter().map(move |endpoint| (peer, endpoint.clone()))
        });
        let entries = List::new(entries.take(DIRECTORY_ENTRIES).collect()).expect("it is capped");
        self.send(link, Lane::Sync, true, PushMessage::Directory(entries).encode());
    }
}
