//! Checks the index of neighbour lists, and the schedule of this node's own.

use super::{Neighbourhood, Neighbourhoods, Schedule};
use crate::link::LinkId;
use crate::self_check::{Checked, at_most, counted, due_within, ensure};
use crate::time::Time;

const MAX_NEIGHBOURS: usize = 512;
/// The number of cached results that are recomputed. They all become stale together.
const SAMPLED_AUTHORS: usize = 2;

impl Neighbourhoods {
    /// `edges` are the links that take part in broadcasts, each with its peer's list.
    pub(crate) fn self_check<'a>(
        &self,
        edges: impl Iterator<Item = (LinkId, &'a Neighbourhood)> + Clone,
    ) -> Checked {
        for (link, hears) in edges.clone() {
            at_most("peers in a neighbourhood", hears.peers.len(), MAX_NEIGHBOURS + 1)?;
            let is_indexed = self.links.get(hears).is_some_and(|links| links.contains(&link));
            ensure!(is_indexed, "the neighbour list of link {link} is not indexed");
        }
        let mut indexed = 0;
        for links in self.links.values() {
            ensure!(!links.is_empty(), "a neighbour list outlives its links");
            indexed += links.len();
        }
        counted("links with a neighbour list", indexed, edges.clone().count())?;
        at_most("authors with cached relay links", self.without.len(), MAX_NEIGHBOURS)?;
        for (author, cached) in self.without.iter().take(SAMPLED_AUTHORS) {
            let lacks_author =
                |hears: &Neighbourhood| author.is_none_or(|peer| !hears.contains(peer));
            let links =
                edges.clone().filter(|(_, hears)| lacks_author(hears)).map(|(link, _)| link);
            ensure!(links.eq(cached.iter().copied()), "an author's cached relay links are stale");
        }
        Ok(())
    }
}

impl Schedule {
    pub(crate) fn self_check(&self, now: Time) -> Checked {
        let max_delay = self.interval * 100;
        at_most("penalised peers with a frozen listing", self.frozen.len(), 64)?;
        if !self.frozen.is_empty() {
            due_within("the listing of penalised peers", self.frozen_until, now, max_delay)?;
        }
        if self.due.is_some() {
            due_within("a neighbour list", self.due, now, max_delay)?;
        }
        Ok(())
    }
}
