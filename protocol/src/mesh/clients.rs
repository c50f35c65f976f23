//! Client links: inbound links of light nodes, which have their own limit.
//!
//! A client relays nothing, so it is no substitute for a peer. It does not count against
//! [`Config::links`](super::Config::links), and is neither named in neighbour lists nor sent any.

use super::reputation::Host;
use super::{Lane, Mesh, membership};
use crate::collections::SortedMap;
use crate::link::{CloseReason, Direction, LinkId};
use crate::time::Time;

/// The limit on client links, unless [`Config::links`](super::Config::links) is higher. It leaves
/// room for other light nodes beside 256 pages.
const CLIENT_LINKS: usize = 320;
/// A client's lanes hold this fraction of [`Config::lane_bytes`](super::Config::lane_bytes).
const LANE_DIVISOR: usize = 4;

impl Mesh {
    /// Makes room for client links. Handshakes may use it too, so that all clients can reconnect
    /// at once.
    pub(crate) fn accept_clients(&mut self) {
        self.client_limit = CLIENT_LINKS.max(self.config.links);
    }

    /// Turns an established inbound link into a client link, or closes it if there are too many.
    pub(crate) fn make_client(&mut self, now: Time, link: LinkId) {
        self.now = now;
        let Some(known) = self.links.get(&link) else { return };
        if known.direction == Direction::Outbound || self.clients.contains(&link) {
            return;
        }
        if self.clients.len() >= self.client_limit
            && let Some(victim) = self.displaced_by(&Host::of(&known.endpoint))
        {
            self.close(now, victim, CloseReason::Full);
        }
        let has_room = self.clients.len() < self.client_limit;
        if has_room && let Some(known) = self.links.get_mut(&link) {
            known.limit_lanes(self.config.lane_bytes / LANE_DIVISOR);
            known.batching.serve_client();
            self.clients.insert(link);
            self.tell_membership(now, membership::Input::Client { link });
            self.announcing.changed(now);
        } else {
            self.close(now, link, CloseReason::Full);
        }
        self.keep_time(now);
    }

    /// The newest client of the address with the most, if that address would still have as many as
    /// `newcomer`. One address therefore cannot lock the others out.
    fn displaced_by(&self, newcomer: &Host) -> Option<LinkId> {
        let mut hosts: SortedMap<Host, (usize, (Time, LinkId))> = SortedMap::new();
        for (&link, known) in self.links.iter().filter(|(link, _)| self.clients.contains(link)) {
            let client = (known.since(), link);
            let (count, newest) = hosts.entry(Host::of(&known.endpoint)).or_insert((0, client));
            *count += 1;
            *newest = client.max(*newest);
        }
        let own = hosts.get(newcomer).map_or(0, |(count, _)| *count);
        let (count, (_, victim)) = hosts.into_values().max()?;
        // One address loses a link and the other gains one, so the gap shrinks by two.
        (count >= own + 2).then_some(victim)
    }

    /// Whether messages of this lane wait for room in the link's send window.
    pub(crate) fn is_backlogged(&self, link: LinkId, lane: Lane) -> bool {
        self.links.get(&link).is_some_and(|known| known.has_queued(lane))
    }

    /// The number of connected peers other than clients.
    pub(super) fn neighbour_count(&self) -> usize {
        self.linked.len().saturating_sub(self.clients.len())
    }
}
