//! Schedules dials to the endpoints in the address book.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use super::address_book::Entry;
use super::{Membership, Output};
use crate::identity::PeerId;
use crate::link::Endpoint;
use crate::time::Time;

/// The maximum number of concurrent dials, and the interval between two.
const DIALS: usize = 8;
const DIAL_PAUSE: Duration = Duration::from_millis(50);

impl Membership {
    /// Dials one endpoint, if one is due; returns the time of the next check.
    pub(super) fn dial(&mut self, now: Time) -> Option<Time> {
        let gives_up = self.book.gives_up_at();
        // This runs for every new link, and the rest takes time for every existing one.
        if self.book.idle().next().is_none() {
            return gives_up;
        }
        let dials = self.book.dials();
        let stalled = self.neighbours.values().filter(|it| it.is_stalled);
        let works = |peer| self.neighbours.values().any(|it| it.peer == peer && !it.is_stalled);
        let stalled: BTreeSet<PeerId> =
            stalled.map(|it| it.peer).filter(|peer| !works(*peer)).collect();
        let peers = self.peers() - stalled.len();
        let needs_links = self.needs_link();
        let linked = self.neighbours.values().filter(|it| !it.is_stalled);
        let validators = linked.filter(|it| self.absentees.is_validator(it.peer)).count();
        // Other nodes would add nothing for a light node, and their refusals are not trusted.
        let needs_guests = !self.is_client || validators <= self.absentees.faults();
        let is_needed = |entry: &Entry| {
            let is_validator = |peer| self.absentees.is_validator(peer);
            needs_guests || entry.is_own || entry.peer.is_some_and(is_validator)
        };
        // Retries at the validators' old addresses must not keep a light node from their new ones.
        let kept = validators + if self.is_client { self.book.first_dials() } else { dials };
        let candidates: Vec<(bool, Endpoint, Time)> = self
            .book
            .idle()
            .filter(|(_, entry, _)| is_needed(entry))
            .filter(|(_, entry, _)| {
                entry.peer.is_none_or(|peer| !self.is_linked(peer) || stalled.contains(&peer))
            })
            .filter_map(|(endpoint, entry, from)| {
                let busy = peers + dials;
                let preferred = (busy < self.most_sought()
                    && self.book.is_lost_validator(endpoint, entry))
                    || self.prefers(now, entry, busy, kept)?;
                let is_missed = entry.peer.is_some_and(|peer| self.absentees.is_missed(now, peer));
                let rests = !needs_links && !is_missed;
                let from = if rests { from.max(entry.rests_until) } else { from };
                Some((preferred, endpoint.clone(), from))
            })
            .collect();
        // A validator can fall silent without an event here.
        let missed = self.absentees.deadline(now);
        if dials >= DIALS {
            return gives_up.into_iter().chain(missed).min();
        }
        let ready = |it: &&(bool, Endpoint, Time)| it.2 <= now;
        let best = candidates.iter().filter(ready).map(|it| it.0).max();
        let ready: Vec<&Endpoint> = candidates
            .iter()
            .filter(ready)
            .filter(|it| Some(it.0) == best)
            .map(|it| &it.1)
            .collect();
        if ready.is_empty() {
            let later = candidates.iter().map(|it| it.2);
            return later.chain(gives_up).chain(missed).min();
        }
        let endpoint = ready[self.rng.below(ready.len() as u64) as usize].clone();
        let sought = self.book.peer_at(&endpoint);
        if let Some(sought) = sought.filter(|it| self.absentees.is_missed(now, *it)) {
            self.absentees.seek(now, sought);
        }
        self.book.dialled(now, &endpoint);
        self.outputs.push_back(Output::Dial { endpoint });
        Some(now + DIAL_PAUSE)
    }

    /// Whether to dial an endpoint: `Some(true)` with priority, `None` not at all. `busy` counts
    /// peers and dials, `kept` only validators and dials.
    fn prefers(&self, now: Time, entry: &Entry, busy: usize, kept: usize) -> Option<bool> {
        match entry.peer {
            Some(peer) if peer == self.own => None,
            Some(peer) if self.absentees.is_missed(now, peer) => Some(true),
            Some(peer) if self.is_validator() && self.absentees.is_validator(peer) => {
                // Links to non-validators are closed to make room for it.
                (kept < self.most_sought()).then_some(true)
            }
            Some(peer) if self.is_client && self.absentees.is_validator(peer) => {
                // Links to other nodes do not count, so that they cannot keep validators out.
                (kept < self.wanted && busy < self.links_most).then_some(true)
            }
            // The identity there is not known yet.
            None if entry.is_own => (busy < self.most_sought()).then_some(true),
            Some(_) | None => (busy < self.wanted.min(self.links_most)).then_some(false),
        }
    }
}
