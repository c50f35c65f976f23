//! Checks the mesh's links against its indexes, timers and bans, and then its components.

use super::Mesh;
use super::link::Link;
use super::reputation::Host;
use crate::link::{Direction, LinkId};
use crate::self_check::{Checked, OpenLinks, at_most, counted, ensure};
use crate::time::Time;

/// The limit on the links of light nodes, unless the configured link limit is higher.
const CLIENT_LINKS: usize = 320;

impl Mesh {
    pub(crate) fn self_check(&self, now: Time) -> Checked {
        self.check_link_limits()?;
        self.check_peer_index()?;
        for (&id, link) in self.links.iter() {
            link.self_check(now, &self.config, self.clients.contains(&id))?;
            self.check_access(now, link)?;
            self.check_backlog(id, link)?;
        }
        self.timers.self_check(&self.links, &self.config)?;
        self.batching.self_check(now, &self.links)?;
        self.plumtree.self_check(now, &self.links)?;
        self.membership.self_check(now, &self.links, &self.clients)?;
        self.reputation.self_check(self.now)?;
        self.dials.self_check("dials of an address", self.config.dials, 1024)?;
        self.announcing.self_check(now)?;
        self.check_neighbour_lists()
    }

    /// The links whose handshake is complete.
    pub(crate) fn established_links(&self) -> impl Iterator<Item = LinkId> {
        self.links.iter().filter(|(_, link)| link.peer().is_some()).map(|(id, _)| *id)
    }

    fn check_link_limits(&self) -> Checked {
        let config = &self.config;
        let clients = if self.client_limit == 0 { 0 } else { CLIENT_LINKS.max(config.links) };
        at_most("links", self.links.len(), config.links + config.extra_links + clients)?;
        at_most("links of light nodes", self.clients.len(), clients)?;
        for id in &self.clients {
            let is_inbound =
                self.links.get(id).is_some_and(|link| link.direction == Direction::Inbound);
            ensure!(is_inbound, "link {id} counts as a light node's, but is closed or outbound");
        }
        let open = OpenLinks::new(self.links.keys().copied());
        open.include("a backlog", self.backlogged.iter().copied())
    }

    fn check_peer_index(&self) -> Checked {
        let mut indexed = 0;
        for (peer, links) in &self.linked {
            ensure!(!links.is_empty(), "a peer counts as linked without a link");
            ensure!(*peer != self.identity.address().peer, "the node is linked to itself");
            for link in links {
                ensure!(
                    self.peer(*link) == Some(*peer),
                    "link {link} is indexed under a wrong peer"
                );
            }
            indexed += links.len();
        }
        counted("links with a peer", indexed, self.established_links().count())
    }

    fn check_access(&self, now: Time, link: &Link) -> Checked {
        let is_refused = self.reputation.refuses_host(now, &Host::of(&link.endpoint));
        ensure!(!is_refused, "a banned or denied address has a link");
        if let Some(peer) = link.peer() {
            let is_refused = self.reputation.refuses_peer(now, peer.address.peer);
            ensure!(!is_refused, "a banned or denied peer has a link");
        }
        Ok(())
    }

    /// Obsolete broadcasts are dropped only from the links that are listed as backlogged.
    fn check_backlog(&self, id: LinkId, link: &Link) -> Checked {
        if link.has_queued_broadcasts() && !link.batching.is_holding() {
            ensure!(
                self.backlogged.contains(&id),
                "the queued broadcasts of link {id} are not listed"
            );
        }
        Ok(())
    }

    /// Unless an announcement is scheduled, every neighbour has the current list.
    fn check_neighbour_lists(&self) -> Checked {
        if self.announcing.deadline().is_some() {
            return Ok(());
        }
        let mut announcement = self.announcement();
        for (id, link) in self.links.iter().filter(|(id, _)| !self.clients.contains(id)) {
            let is_current = link.has_told(&mut announcement);
            ensure!(
                is_current,
                "link {id} has an outdated neighbour list, and no update is scheduled"
            );
        }
        Ok(())
    }
}
