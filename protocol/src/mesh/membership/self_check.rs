//! Checks the neighbours against the mesh's links, and the limit on peers.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

use super::{Membership, Neighbour};
use crate::collections::SortedSet;
use crate::link::LinkId;
use crate::link_map::LinkMap;
use crate::mesh::Rate;
use crate::mesh::link::Link;
use crate::self_check::{Checked, OpenLinks, at_most, due_within, ensure};
use crate::time::Time;

const MAX_ENDPOINTS: usize = 12;
const CONTACT_RATE: Rate = Rate { burst: 64, per_second: 4 };

impl Membership {
    pub(crate) fn self_check(
        &self,
        now: Time,
        links: &LinkMap<Box<Link>>,
        clients: &SortedSet<LinkId>,
    ) -> Checked {
        let peers =
            links.iter().filter(|(id, link)| link.peer().is_some() && !clients.contains(id));
        OpenLinks::new(peers.map(|(id, _)| *id))
            .equal("a neighbour's entry", self.neighbours.keys().copied())?;
        OpenLinks::new(clients.iter().copied())
            .equal("a light node's limit on contacts", self.clients.keys().copied())?;
        for (id, neighbour) in self.neighbours.iter() {
            let is_stalled = links.get(id).is_some_and(|link| link.liveness.is_stalled());
            ensure!(
                neighbour.is_stalled == is_stalled,
                "the dialler misjudges if link {id} has stalled"
            );
            self.check_neighbour(now, neighbour)?;
        }
        self.check_peers()?;
        at_most("own endpoints", self.reachable.len(), MAX_ENDPOINTS)?;
        let is_told = self.told_need == self.needs_link();
        ensure!(is_told, "neighbours were not told whether this node needs their links");
        at_most("concurrent dials", self.book.dials(), 8)?;
        ensure!(self.dial_at.is_some() || self.book.dials() == 0, "a dial has no timeout");
        self.book.self_check(now, &OpenLinks::new(links.keys().copied()))
    }

    fn check_neighbour(&self, now: Time, neighbour: &Neighbour) -> Checked {
        at_most("endpoints of a neighbour", neighbour.reachable.len(), MAX_ENDPOINTS)?;
        for endpoint in &neighbour.reachable {
            at_most("bytes in a neighbour's endpoint", endpoint.bytes.len(), 128)?;
        }
        if let Some(until) = neighbour.probation {
            due_within("the end of a probation", Some(until), now, Duration::from_secs(2))?;
            due_within("the refusal of an extra peer", self.refuse_at, until, Duration::ZERO)?;
        }
        neighbour.told.self_check("contacts", CONTACT_RATE)
    }

    fn check_peers(&self) -> Checked {
        let mut peers = Vec::from_iter(self.neighbours.values().map(|neighbour| neighbour.peer));
        peers.sort_unstable();
        let counts = peers.chunk_by(|one, other| one == other).map(|same| (&same[0], same.len()));
        let recorded = self.linked.iter().map(|(peer, links)| (peer, *links));
        ensure!(counts.eq(recorded), "the count of a neighbour's links is wrong");
        if self.linked.len() <= self.links_most {
            return Ok(());
        }
        let admitted = self.neighbours.values().filter(|neighbour| neighbour.probation.is_none());
        let admitted = SortedSet::from_iter(admitted.map(|neighbour| neighbour.peer));
        at_most("peers that are not on probation", admitted.len(), self.links_most)
    }
}
