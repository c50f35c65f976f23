//! Spreads contacts: introductions, samples of the address book, and announcements of new nodes.

use alloc::vec::Vec;

use super::{
    Contact, ENDPOINT_BYTES, EXCHANGE, Membership, MembershipMessage, Neighbour, OWN_ENDPOINTS,
    Output, REACHABLE, SAMPLE,
};
use crate::collections::SortedSet;
use crate::identity::PeerId;
use crate::link::{Endpoint, LinkId};
use crate::time::Time;
use crate::wire::List;

/// Steps of the random walk that announces a new node.
const WALK: u8 = 3;
/// Neighbours that the walk starts with.
const WALKERS: usize = 5;

/// A contact that may be drawn for a sample.
struct Candidate<'a> {
    is_validator: bool,
    peer: PeerId,
    endpoint: &'a Endpoint,
}

impl Membership {
    /// Sends an introduction to a neighbour, unless it would be empty.
    pub(super) fn introduce(&mut self, link: LinkId, is_sought: bool) {
        let needs_link = is_sought || self.needs_link();
        if !self.exchanges || (self.reachable.is_empty() && !needs_link) {
            return;
        }
        let (first, rest) = self.reachable.split_at(self.reachable.len().min(REACHABLE));
        let reachable = List::new(first.to_vec()).expect("the list is bounded");
        let message = MembershipMessage::Introduction { needs_link, reachable };
        self.outputs.push_back(Output::Tell { link, message });
        if !rest.is_empty() {
            let rest =
                rest.iter().map(|endpoint| Contact { peer: self.own, endpoint: endpoint.clone() });
            let rest = List::new(rest.collect()).expect("the list is bounded");
            let message = MembershipMessage::Exchanged(rest);
            self.outputs.push_back(Output::Tell { link, message });
        }
    }

    /// Notifies neighbours when this node starts or stops needing its links.
    pub(super) fn keep_introduced(&mut self) {
        let needs_link = self.needs_link();
        if core::mem::replace(&mut self.told_need, needs_link) == needs_link {
            return;
        }
        let links: Vec<LinkId> = self.neighbours.keys().copied().collect();
        links.into_iter().for_each(|link| self.introduce(link, false));
    }

    pub(super) fn reachable(&mut self, endpoint: Endpoint) {
        if self.reachable.contains(&endpoint) || self.reachable.len() >= OWN_ENDPOINTS {
            return;
        }
        self.reachable.push(endpoint);
        // The first one is spread furthest, so endpoints for pages come last.
        self.reachable.sort_by_key(|endpoint| endpoint.transport == Endpoint::PAGE);
        let links: Vec<LinkId> = self.neighbours.keys().copied().collect();
        links.into_iter().for_each(|link| self.introduce(link, false));
    }

    /// Asks a neighbour for contacts. A full node asks only if it has some to offer. A light node
    /// offers none, because they would be ignored.
    pub(super) fn request_contacts(&mut self, link: LinkId) {
        let offer = if self.is_client { List::default() } else { self.sample(link) };
        if self.exchanges && (self.is_client || !offer.is_empty()) {
            let message = MembershipMessage::Exchange(offer);
            self.outputs.push_back(Output::Tell { link, message });
        }
    }

    pub(super) fn on_message(&mut self, now: Time, link: LinkId, message: MembershipMessage) {
        if !self.exchanges {
            return;
        }
        let Some(neighbour) = self.neighbours.get_mut(&link) else {
            return self.on_client_message(now, link, &message);
        };
        let contacts = match &message {
            MembershipMessage::Introduction { .. } | MembershipMessage::Newcomer { .. } => 1,
            MembershipMessage::Exchange(sample) | MembershipMessage::Exchanged(sample) => {
                1 + sample.len()
            }
        };
        // Excess contacts are ignored; sending many is no fault.
        if !neighbour.told.take(now, contacts as u64) {
            return;
        }
        match message {
            MembershipMessage::Introduction { needs_link, reachable } => {
                self.introduced(now, link, needs_link, reachable.into_vec());
            }
            MembershipMessage::Newcomer { contact, steps } => {
                self.newcomer(now, link, contact, steps)
            }
            MembershipMessage::Exchange(sample) => {
                let answer = self.sample(link);
                self.outputs.push_back(Output::Tell {
                    link,
                    message: MembershipMessage::Exchanged(answer),
                });
                self.learn(now, link, sample.into_vec());
            }
            MembershipMessage::Exchanged(sample) => {
                self.extend_introduction(link, &sample);
                self.learn(now, link, sample.into_vec());
            }
        }
    }

    /// Adds the neighbour's own endpoints in `sample` to those of its introduction.
    fn extend_introduction(&mut self, link: LinkId, sample: &[Contact]) {
        // Only a full introduction can have a continuation.
        for Contact { peer, endpoint } in sample {
            if self.is_shareable(endpoint)
                && let Some(neighbour) = self.neighbours.get_mut(&link)
                && neighbour.peer == *peer
                && (REACHABLE..OWN_ENDPOINTS).contains(&neighbour.reachable.len())
                && !neighbour.reachable.contains(endpoint)
            {
                neighbour.reachable.push(endpoint.clone());
            }
        }
    }

    fn on_client_message(&mut self, now: Time, link: LinkId, message: &MembershipMessage) {
        if matches!(message, MembershipMessage::Exchange(_))
            && self.clients.get_mut(&link).is_some_and(|told| told.take(now, SAMPLE as u64))
        {
            let message = MembershipMessage::Exchanged(self.sample(link));
            self.outputs.push_back(Output::Tell { link, message });
        }
    }

    fn introduced(
        &mut self,
        now: Time,
        link: LinkId,
        needs_link: bool,
        mut reachable: Vec<Endpoint>,
    ) {
        reachable.retain(|endpoint| self.is_shareable(endpoint));
        let Some(neighbour) = self.neighbours.get_mut(&link) else { return };
        let is_first = neighbour.reachable.is_empty();
        neighbour.reachable.clone_from(&reachable);
        neighbour.needs_link = needs_link;
        let (peer, on_probation) = (neighbour.peer, neighbour.probation.take().is_some());
        self.book.announced(now, &reachable, peer, &mut self.rng);
        // A validator keeps its links to validators, unless the newcomer is one too.
        let keeps = self.is_validator() && !self.absentees.is_validator(peer);
        let may_go = |membership: &Self, other: &Neighbour| {
            other.peer != peer && !(keeps && membership.absentees.is_validator(other.peer))
        };
        if on_probation && !(needs_link && self.make_room(now, peer, may_go)) {
            // Send it other addresses before refusing it.
            let sample = self.sample(link);
            self.outputs
                .push_back(Output::Tell { link, message: MembershipMessage::Exchanged(sample) });
            return self.outputs.push_back(Output::Close { link });
        }
        if on_probation {
            // The room is for the peer, with any other link that it has.
            let others = self.neighbours.values_mut().filter(|other| other.peer == peer);
            others.for_each(|other| other.probation = None);
        }
        if self.exchange_at.is_none() {
            self.exchange_at = Some(now + EXCHANGE);
        }
        if is_first {
            // A light node has asked already.
            if !self.is_client {
                self.request_contacts(link);
            }
            if let Some(endpoint) = reachable.into_iter().next() {
                let contact = Contact { peer, endpoint };
                self.pass_on(link, &contact, WALK, WALKERS);
            }
        }
    }

    fn newcomer(&mut self, now: Time, from: LinkId, contact: Contact, steps: u8) {
        if !self.is_shareable(&contact.endpoint) {
            return;
        }
        if let Some(steps) = steps.min(WALK).checked_sub(1) {
            self.pass_on(from, &contact, steps, 1);
        }
        self.learn(now, from, Vec::from([contact]));
    }

    /// Announces a new node to random neighbours.
    fn pass_on(&mut self, from: LinkId, contact: &Contact, steps: u8, count: usize) {
        let mut others: Vec<LinkId> = self
            .neighbours
            .iter()
            .filter(|(link, neighbour)| **link != from && neighbour.peer != contact.peer)
            .map(|(link, _)| *link)
            .collect();
        for _ in 0..count.min(others.len()) {
            let chosen = self.rng.below(others.len() as u64) as usize;
            let link = others.swap_remove(chosen);
            let message = MembershipMessage::Newcomer { contact: contact.clone(), steps };
            self.outputs.push_back(Output::Tell { link, message });
        }
    }

    pub(super) fn learn(&mut self, now: Time, from: LinkId, contacts: Vec<Contact>) {
        for Contact { peer, endpoint } in contacts {
            let is_own = peer == self.own || self.reachable.contains(&endpoint);
            if is_own || !self.is_shareable(&endpoint) {
                continue;
            }
            if self.is_client {
                let Some(reporter) = self.neighbours.get(&from).map(|neighbour| neighbour.peer)
                else {
                    return;
                };
                self.look_around(now);
                let is_linked = |peer| self.linked.contains_key(&peer);
                let contact = Contact { peer, endpoint };
                self.book.reported(now, contact, reporter, is_linked, &mut self.rng);
            } else {
                // A large network repeats the same contacts thousands of times while it forms.
                if self.book.peer_at(&endpoint).is_none() {
                    self.look_around(now);
                }
                self.book.heard(now, endpoint, peer, &mut self.rng);
            }
        }
    }

    /// Whether an endpoint is worth sharing. Radio endpoints are not: they only work within range,
    /// where radios discover each other anyway.
    fn is_shareable(&self, endpoint: &Endpoint) -> bool {
        endpoint.bytes.len() <= ENDPOINT_BYTES && !self.book.is_expensive(endpoint.transport)
    }

    /// A random sample of contacts for `link`, up to half of it validators.
    pub(super) fn sample(&mut self, link: LinkId) -> List<Contact, SAMPLE> {
        let receiver = self.neighbours.get(&link).map(|neighbour| neighbour.peer);
        let known = self.book.known().filter(|(_, endpoint)| self.is_shareable(endpoint));
        let near = self.neighbours.values();
        let near = near
            .flat_map(|neighbour| neighbour.reachable.iter().map(|place| (neighbour.peer, place)));
        let all: SortedSet<(PeerId, &Endpoint)> = known.chain(near).collect();
        let mut all: Vec<Candidate<'_>> = all
            .into_iter()
            .filter(|(peer, place)| Some(*peer) != receiver && place.transport != Endpoint::PAGE)
            .map(|(peer, endpoint)| Candidate {
                is_validator: self.absentees.is_validator(peer),
                peer,
                endpoint,
            })
            .collect();
        let mut sample = Vec::new();
        while sample.len() < SAMPLE && !all.is_empty() {
            let validators: Vec<usize> =
                (0..all.len()).filter(|index| all[*index].is_validator).collect();
            let chosen = if validators.is_empty() || sample.len() >= SAMPLE / 2 {
                self.rng.below(all.len() as u64) as usize
            } else {
                validators[self.rng.below(validators.len() as u64) as usize]
            };
            let Candidate { peer, endpoint, .. } = all.swap_remove(chosen);
            sample.push(Contact { peer, endpoint: endpoint.clone() });
        }
        List::new(sample).expect("the sample is bounded")
    }
}
