//! Schedules dials to the endpoints in the address book.

use alloc::vec::Vec;
use core::time::Duration;

use super::address_book::Entry;
use super::{Membership, Output};
use crate::collections::SortedSet;
use crate::identity::PeerId;
use crate::link::Endpoint;
use crate::time::Time;

/// The maximum number of concurrent dials, and the interval between two.
const DIALS: usize = 8;
const DIAL_PAUSE: Duration = Duration::from_millis(50);

/// An endpoint that is worth dialling.
struct Candidate {
    is_preferred: bool,
    endpoint: Endpoint,
    /// The end of its backoff.
    ready_at: Time,
}

impl Membership {
    /// Dials one endpoint, if one is due; returns the time of the next check.
    pub(super) fn dial(&mut self, now: Time) -> Option<Time> {
        let gives_up = self.book.gives_up_at();
        // This runs for every new link, and the rest takes time for every existing one.
        if self.book.idle().next().is_none() {
            return gives_up;
        }
        let dials = self.book.dials();
        let stalled = self.neighbours.values().filter(|neighbour| neighbour.is_stalled);
        let works = |peer| {
            self.neighbours
                .values()
                .any(|neighbour| neighbour.peer == peer && !neighbour.is_stalled)
        };
        let stalled: SortedSet<PeerId> =
            stalled.map(|neighbour| neighbour.peer).filter(|peer| !works(*peer)).collect();
        let peers = self.peers() - stalled.len();
        let needs_links = self.needs_link();
        let linked = self.neighbours.values().filter(|neighbour| !neighbour.is_stalled);
        let validators =
            linked.filter(|neighbour| self.absentees.is_validator(neighbour.peer)).count();
        // A light node needs other guests only while all its validators may be faulty. Otherwise
        // they add nothing, and their refusal of a transaction would need a confirmation.
        let needs_guests = !self.is_client || validators <= self.absentees.faults();
        let is_needed = |entry: &Entry| {
            let is_validator = |peer| self.absentees.is_validator(peer);
            needs_guests || entry.is_own || entry.peer.is_some_and(is_validator)
        };
        // Retries at the validators' old addresses must not keep a light node from their new ones.
        let kept = validators + if self.is_client { self.book.first_dials() } else { dials };
        let candidates: Vec<Candidate> = self
            .book
            .idle()
            .filter(|(_, entry, _)| is_needed(entry))
            .filter(|(_, entry, _)| {
                entry.peer.is_none_or(|peer| !self.is_linked(peer) || stalled.contains(&peer))
            })
            .filter_map(|(endpoint, entry, from)| {
                let busy = peers + dials;
                // A guest without a validator returns to one, even if it has enough other peers.
                let is_preferred = (busy < self.most_sought()
                    && self.book.is_lost_validator(endpoint, entry))
                    || self.prefers(now, entry, busy, kept)?;
                let is_missed = entry.peer.is_some_and(|peer| self.absentees.is_missed(now, peer));
                let rests = !needs_links && !is_missed;
                let ready_at = if rests { from.max(entry.rests_until) } else { from };
                Some(Candidate { is_preferred, endpoint: endpoint.clone(), ready_at })
            })
            .collect();
        // A validator can fall silent without an event here.
        let missed = self.absentees.deadline(now);
        if dials >= DIALS {
            return gives_up.into_iter().chain(missed).min();
        }
        let is_ready = |candidate: &&Candidate| candidate.ready_at <= now;
        let has_preferred =
            candidates.iter().filter(is_ready).any(|candidate| candidate.is_preferred);
        let ready: Vec<&Endpoint> = candidates
            .iter()
            .filter(is_ready)
            .filter(|candidate| candidate.is_preferred == has_preferred)
            .map(|candidate| &candidate.endpoint)
            .collect();
        if ready.is_empty() {
            let later = candidates.iter().map(|candidate| candidate.ready_at);
            return later.chain(gives_up).chain(missed).min();
        }
        let endpoint = ready[self.rng.below(ready.len() as u64) as usize].clone();
        if let Some(sought) = self.book.peer_at(&endpoint)
            && self.absentees.is_missed(now, sought)
        {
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
