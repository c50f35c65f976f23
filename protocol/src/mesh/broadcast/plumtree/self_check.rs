//! Checks the gossip trees against the mesh's links, and then their caches and timers.

use alloc::boxed::Box;
use core::time::Duration;

use super::{Edge, Plumtree};
use crate::link::LinkId;
use crate::link_map::LinkMap;
use crate::mesh::broadcast::sampling::Subset;
use crate::mesh::link::Link;
use crate::self_check::{Checked, OpenLinks, at_most, due_within, ensure};
use crate::time::Time;

impl Plumtree {
    pub(crate) fn self_check(&self, now: Time, links: &LinkMap<Box<Link>>) -> Checked {
        // A muted link parks its peer's neighbour list instead.
        let is_gossiping =
            |link: &Link| link.peer().is_some_and(|peer| peer.parked_neighbours.is_none());
        let gossiping = links.iter().filter(|(_, link)| is_gossiping(link));
        let gossiping = OpenLinks::new(gossiping.map(|(id, _)| *id));
        gossiping.equal("an edge of the gossip trees", self.edges.keys().copied())?;
        for (link, edge) in self.edges.iter() {
            self.check_edge(now, *link, edge)?;
        }
        gossiping.include("a queue of announcements", self.queues.0.keys().copied())?;
        for queue in self.queues.0.values() {
            at_most("queued announcements", queue.ids.len(), 63)?;
            due_within("an announcement", self.announce_at, now, Duration::from_millis(250))?;
        }
        self.check_linked_validators()?;
        self.neighbourhoods
            .self_check(self.edges.iter().map(|(link, edge)| (*link, &edge.hears)))?;
        self.missing.self_check(now, &gossiping)?;
        self.cache.self_check(self.limits.kept_bytes)?;
        self.seen.self_check(self.limits.seen)?;
        at_most("discarded messages", self.discarded.len(), 2 * self.limits.seen)
    }

    fn check_edge(&self, now: Time, link: LinkId, edge: &Edge) -> Checked {
        let validators = &self.ordered_validators;
        ensure!(
            edge.index == validators.index(edge.peer),
            "link {link} has a stale validator index"
        );
        // Until its peer lists neighbours, an edge need not count the peer itself.
        if edge.hears.as_slice().len() > 1 {
            let is_current = edge.linked == validators.among(&edge.hears);
            ensure!(is_current, "the validators next to the peer of link {link} are stale");
        }
        if edge.unsettled.is_some() {
            let due = self.settling.iter().find(|(_, other)| *other == link).map(|(at, _)| *at);
            due_within("gossip on a new link", due, now, Duration::from_millis(2_500))?;
        }
        edge.pulls.self_check("requested gossip", self.limits.pulled)?;
        edge.repeats.self_check("duplicates", self.limits.repeated)
    }

    fn check_linked_validators(&self) -> Checked {
        let mut unlinked = self.linked;
        for index in self.edges.values().filter_map(|edge| edge.index) {
            unlinked.set(index, false);
        }
        ensure!(unlinked == Subset::NONE, "a validator without a link counts as a relay");
        Ok(())
    }
}
