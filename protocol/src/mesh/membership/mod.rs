//! Chooses the peers to link with: a small active view of links, and a larger address book for when
//! links are lost.
//!
//! This is HyParView (Leitão, Pereira, Rodrigues, 2007) with these differences. Handshakes prove
//! identities, so an address is only a hint. Only neighbours exchange samples of their address
//! books, and a new node is announced over a short random walk. Validators link with all other
//! validators while there is room. A validator that hears others but not a particular one dials
//! it, so that two clusters of nodes with full views reconnect. A validator keeps one link for
//! a node that is not a validator, so that validators cannot close themselves off. Any other node,
//! a *guest*, returns to the validators that it knows when it has lost its last link to one.
//!
//! A light node is told nothing unless it asks, so it requests contacts on every new link, when the
//! validators change, and periodically. It links with validators, and with other nodes only while
//! all of its validators may be faulty.

mod absentees;
mod address_book;
mod contacts;
mod dialling;
#[cfg(any(test, feature = "simulation"))]
mod self_check;
#[cfg(test)]
mod tests;

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use absentees::Absentees;

use crate::collections::{Entry, SortedMap, SortedSet};

pub(super) use address_book::ADDRESS_BOOK_BYTES;
pub(super) use address_book::Ending;
use address_book::{AddressBook, Reach, Released};

use super::Config;
use super::budget::{Bucket, Rate};
use crate::identity::PeerId;
use crate::link::{CloseReason, Direction, Endpoint, LinkId};
use crate::link_map::LinkMap;
use crate::rng::Rng;
use crate::time::{Time, earliest};
use crate::wire::List;

/// Maximum endpoints in an introduction.
const REACHABLE: usize = 4;
/// Maximum endpoints that a node can announce for itself. Those that do not fit its introduction
/// follow as a sample, because older releases reject a longer list.
pub(super) const OWN_ENDPOINTS: usize = REACHABLE + SAMPLE;
/// Maximum size of an exchanged endpoint, in bytes.
pub(super) const ENDPOINT_BYTES: usize = 128;
/// Maximum contacts per exchange.
pub(super) const SAMPLE: usize = 8;
/// The interval between sample exchanges.
const EXCHANGE: Duration = Duration::from_secs(15);
/// The time a new peer at a full node has to declare that it needs the link.
const PROBATION: Duration = Duration::from_secs(2);
/// How long a neighbour that needs its link keeps it without delivering anything new.
const USE: Duration = Duration::from_secs(30);
/// The lowest link limit at which a validator keeps a link for a non-validator. It needs two for
/// the validators to stay connected.
const RESERVES_FROM: usize = 3;
/// The rate limit on contacts received from one link.
const TOLD: Rate = Rate { burst: 64, per_second: 4 };

/// A peer and its endpoint, as others report it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Contact {
    /// The peer.
    pub(super) peer: PeerId,
    /// The endpoint.
    pub(super) endpoint: Endpoint,
}

/// The messages of the membership protocol.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum MembershipMessage {
    /// The first message on a link, repeated when something changes.
    Introduction {
        /// The sender has too few links to lose this one, or has been searching for the receiver.
        needs_link: bool,
        /// The endpoints at which the sender can be reached.
        reachable: List<Endpoint, REACHABLE>,
    },
    /// Announces a new node, over a random walk.
    Newcomer {
        /// The new node.
        contact: Contact,
        /// Steps left.
        steps: u8,
    },
    /// A sample of the sender's address book. The receiver responds with a sample of its own.
    Exchange(List<Contact, SAMPLE>),
    /// The response to an `Exchange`.
    Exchanged(List<Contact, SAMPLE>),
}

/// An input to [`Membership`].
#[derive(Debug)]
pub(super) enum Input {
    /// A link came up.
    LinkUp { link: LinkId, is_radio: bool, direction: Direction, endpoint: Endpoint },
    /// The handshake succeeded, and the peer was admitted.
    Met { link: LinkId, peer: PeerId },
    /// The peer is a light node, which does not count as a neighbour.
    Client { link: LinkId },
    /// A link went down.
    LinkDown { link: LinkId, ending: Ending },
    /// An answer is overdue on this link, so its peer should be dialled again.
    Stalled { link: LinkId },
    /// A stalled link delivers again.
    Recovered { link: LinkId },
    /// A neighbour sent a message.
    Told { link: LinkId, message: MembershipMessage },
    /// The driver discovered a possible peer.
    Discovered { endpoint: Endpoint },
    /// Others can reach this node at this endpoint.
    Reachable { endpoint: Endpoint },
    /// A dial failed.
    DialFailed { endpoint: Endpoint },
    /// The current validators.
    Validators { peers: SortedSet<PeerId> },
    /// This link was the first to deliver a valid message of this author.
    Heard { link: LinkId, author: PeerId },
    /// The deadline has passed.
    Tick,
}

/// An output from [`Membership`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Output {
    /// Open a link.
    Dial { endpoint: Endpoint },
    /// Send a message to a neighbour.
    Tell { link: LinkId, message: MembershipMessage },
    /// Close a link for which there is no room.
    Close { link: LinkId },
}

/// The membership protocol's state.
#[derive(Clone, Debug)]
pub(super) struct Membership {
    own: PeerId,
    links_most: usize,
    wanted: usize,
    exchanges: bool,
    /// Whether this is a light node.
    is_client: bool,
    rng: Rng,
    book: AddressBook,
    reachable: Vec<Endpoint>,
    absentees: Absentees,
    neighbours: LinkMap<Neighbour>,
    /// The links to light nodes, with their rate limits. They may only request contacts.
    clients: SortedMap<LinkId, Bucket>,
    /// How many of the neighbours' links lead to each peer.
    linked: SortedMap<PeerId, usize>,
    /// The `needs_link` flag last sent to neighbours.
    told_need: bool,
    /// Whether this node has room for links to all validators, and for its reserved link.
    has_room_for_all: bool,
    /// When the next probation may end.
    refuse_at: Option<Time>,
    exchange_at: Option<Time>,
    /// When to look for endpoints to dial.
    dial_at: Option<Time>,
    discoveries: Bucket,
    outputs: VecDeque<Output>,
}

/// One established link.
#[derive(Clone, Debug)]
struct Neighbour {
    peer: PeerId,
    /// The endpoints that it announced for itself.
    reachable: Vec<Endpoint>,
    /// If this node was full: the deadline for the peer to declare that it needs the link.
    probation: Option<Time>,
    /// Whether it declared that it has too few links to lose this one.
    needs_link: bool,
    /// The last time it was first to deliver a message; initially, when it came up.
    useful: Time,
    is_stalled: bool,
    /// Its entry in the address book, while it is stalled.
    released: Option<Released>,
    told: Bucket,
}

impl Membership {
    pub(super) fn new(own: PeerId, config: &Config, rng: Rng) -> Self {
        Self {
            discoveries: Bucket::new(Time::ZERO, config.discoveries),
            own,
            links_most: config.links,
            wanted: config.wanted_links,
            exchanges: config.exchanges_contacts,
            is_client: false,
            rng,
            book: AddressBook::new(),
            reachable: Vec::new(),
            absentees: Absentees::new(own),
            neighbours: LinkMap::new(),
            clients: SortedMap::new(),
            linked: SortedMap::new(),
            told_need: true,
            has_room_for_all: false,
            refuse_at: None,
            exchange_at: None,
            dial_at: None,
            outputs: VecDeque::new(),
        }
    }

    pub(super) const fn become_client(&mut self) {
        self.is_client = true;
    }

    pub(super) fn handle(&mut self, now: Time, input: Input) {
        match input {
            Input::LinkUp { link, is_radio, direction, endpoint } => {
                match direction {
                    Direction::Outbound => self.book.linked(now, &endpoint, link),
                    Direction::Inbound => {}
                }
                if is_radio {
                    self.book.mark_expensive(endpoint.transport);
                }
            }
            Input::Met { link, peer } => self.met(now, link, peer),
            Input::Client { link } => {
                self.clients.insert(link, Bucket::new(now, TOLD));
                self.forget(link);
                self.keep_introduced();
                self.look_around(now);
            }
            Input::LinkDown { link, ending } => {
                self.clients.remove(&link);
                self.book.unlinked(now, link, ending, &mut self.rng);
                self.forget(link);
                self.keep_introduced();
                self.look_around(now);
            }
            Input::Stalled { link } => {
                let released = self.book.release(now, link);
                if let Some(neighbour) = self.neighbours.get_mut(&link) {
                    (neighbour.is_stalled, neighbour.released) = (true, released);
                }
                self.look_around(now);
            }
            Input::Recovered { link } => {
                if let Some(neighbour) = self.neighbours.get_mut(&link) {
                    neighbour.is_stalled = false;
                    if let Some(released) = neighbour.released.take() {
                        self.book.relink(link, released);
                    }
                }
            }
            Input::Told { link, message } => self.on_message(now, link, message),
            Input::Discovered { endpoint } => {
                // Only new endpoints count against the rate limit.
                if !self.book.knows(&endpoint) && !self.discoveries.take(now, 1) {
                    return;
                }
                self.book.found(now, endpoint, &mut self.rng);
                self.look_around(now);
            }
            Input::Reachable { endpoint } => self.reachable(endpoint),
            Input::DialFailed { endpoint } => {
                self.book.failed(now, &endpoint, &mut self.rng);
                self.look_around(now);
            }
            Input::Validators { peers } => {
                // If there is room for all of them, no validator refuses another.
                let is_one = peers.contains(&self.own);
                self.has_room_for_all = is_one
                    && peers.len() + usize::from(self.links_most >= RESERVES_FROM)
                        <= self.links_most + 1;
                let hurry = if self.has_room_for_all { peers.clone() } else { SortedSet::new() };
                self.book.hurry(hurry);
                self.book.set_validators(peers.clone());
                self.absentees.elect(now, peers);
                if self.is_client {
                    let links: Vec<LinkId> = self.neighbours.keys().copied().collect();
                    links.into_iter().for_each(|link| self.request_contacts(link));
                }
                self.look_around(now);
            }
            Input::Heard { link, author } => {
                self.absentees.heard(now, author);
                if let Some(neighbour) = self.neighbours.get_mut(&link) {
                    neighbour.useful = now;
                }
                // This input is too frequent to check the timers each time.
                return;
            }
            Input::Tick => {}
        }
        let reach = self.reach();
        self.book.set_reach(now, reach);
        self.keep_time(now);
    }

    pub(super) fn poll(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        earliest([self.refuse_at, self.exchange_at, self.dial_at])
    }

    /// Bytes stored about other peers.
    #[cfg(any(test, feature = "fuzzing"))]
    pub(super) fn held(&self) -> usize {
        let announced = self.neighbours.values().flat_map(|neighbour| &neighbour.reachable);
        self.book.held() + announced.map(|endpoint| endpoint.bytes.len()).sum::<usize>()
    }

    /// The endpoints discovered by this node's driver whose peer is connected over any link.
    pub(super) fn reached(&self) -> impl Iterator<Item = &Endpoint> {
        let discovered = self.book.discovered().filter(|(_, peer)| self.is_linked(*peer));
        discovered.map(|(endpoint, _)| endpoint)
    }

    /// The endpoints that a linked peer announced for itself.
    pub(super) fn announced_by(&self, peer: PeerId) -> impl Iterator<Item = &Endpoint> {
        self.neighbours
            .values()
            .filter(move |neighbour| neighbour.peer == peer)
            .flat_map(|neighbour| &neighbour.reachable)
    }

    /// Whether the link resulted from a dial to the address book.
    pub(super) fn has_dialled(&self, link: LinkId) -> bool {
        self.book.holds(link)
    }

    fn is_linked(&self, peer: PeerId) -> bool {
        self.linked.contains_key(&peer)
    }

    fn links_to(&self, peer: PeerId) -> impl Iterator<Item = (LinkId, &Neighbour)> {
        let links = self.neighbours.iter().filter(move |(_, neighbour)| neighbour.peer == peer);
        links.map(|(link, neighbour)| (*link, neighbour))
    }

    fn is_validator(&self) -> bool {
        self.absentees.is_validator(self.own)
    }

    fn reach(&self) -> Reach {
        let working = || self.neighbours.values().filter(|neighbour| !neighbour.is_stalled);
        if self.is_validator()
            || working().any(|neighbour| self.absentees.is_validator(neighbour.peer))
        {
            Reach::Validator
        } else if working().next().is_some() {
            Reach::Guests
        } else {
            Reach::Nobody
        }
    }

    /// How many peers are linked.
    fn peers(&self) -> usize {
        self.linked.len()
    }

    fn forget(&mut self, link: LinkId) {
        let Some(Neighbour { peer, .. }) = self.neighbours.remove(&link) else { return };
        if let Entry::Occupied(mut links) = self.linked.entry(peer) {
            *links.get_mut() -= 1;
            if *links.get() == 0 {
                links.remove();
            }
        }
    }

    fn met(&mut self, now: Time, link: LinkId, peer: PeerId) {
        self.book.met(link, peer);
        // A light node dials validators beyond its target, so false reports could fill its links.
        let is_surplus = self.book.is_reported(link)
            && !self.absentees.is_validator(peer)
            && self.peers() >= self.wanted;
        if is_surplus {
            self.outputs.push_back(Output::Close { link });
        }
        let is_sought = self.absentees.met(now, peer);
        let is_extra = !self.is_linked(peer) && self.peers() >= self.links_most;
        let wanted = self.is_validator() && self.absentees.is_validator(peer);
        let takes_reserved =
            || self.reserves() && !self.absentees.is_validator(peer) && self.non_validators() == 0;
        let replaces = if !is_extra {
            false
        } else if takes_reserved() {
            self.make_room(now, peer, |_, _| true)
        } else {
            wanted
                && self.make_room(now, peer, |membership, other| {
                    is_sought || !membership.absentees.is_validator(other.peer)
                })
        };
        let probation = if self.is_linked(peer) {
            // A second link must not get a peer past the limit.
            self.links_to(peer).find_map(|(_, neighbour)| neighbour.probation)
        } else if is_extra && !replaces {
            Some(now + PROBATION)
        } else {
            None
        };
        self.refuse_at = self.refuse_at.into_iter().chain(probation).min();
        let (reachable, told) = (Vec::new(), Bucket::new(now, TOLD));
        let neighbour = Neighbour {
            peer,
            reachable,
            probation,
            needs_link: false,
            useful: now,
            is_stalled: false,
            released: None,
            told,
        };
        self.neighbours.insert(link, neighbour);
        *self.linked.entry(peer).or_default() += 1;
        self.introduce(link, is_sought);
        self.keep_introduced();
        if self.is_client {
            self.request_contacts(link);
        }
        // After an outage, every address of a light node has failed.
        let has_contacts =
            || self.book.known().next().is_some() || self.is_client && self.book.holds(link);
        if self.exchanges && self.exchange_at.is_none() && has_contacts() {
            self.exchange_at = Some(now + EXCHANGE);
        }
        self.look_around(now);
    }

    /// Whether this node keeps a link for a non-validator.
    fn reserves(&self) -> bool {
        self.is_validator() && self.links_most >= RESERVES_FROM
    }

    /// The number of links to non-validators, except those on probation.
    fn non_validators(&self) -> usize {
        let settled = self.neighbours.values().filter(|neighbour| neighbour.probation.is_none());
        settled.filter(|neighbour| !self.absentees.is_validator(neighbour.peer)).count()
    }

    /// Makes room for `peer`, if necessary by dropping the peer whose link `may_go` and has gone
    /// longest without delivering anything new. A peer that needs its link keeps it while it is
    /// useful; otherwise such peers would displace each other forever. Returns whether there is
    /// room.
    fn make_room(
        &mut self,
        now: Time,
        peer: PeerId,
        may_go: impl Fn(&Self, &Neighbour) -> bool,
    ) -> bool {
        if self.peers() < self.links_most {
            return true;
        }
        let is_reserved =
            self.reserves() && self.absentees.is_validator(peer) && self.non_validators() == 1;
        let keeps = |neighbour: &Neighbour| {
            neighbour.needs_link && now.since(neighbour.useful) < USE
                || is_reserved && !self.absentees.is_validator(neighbour.peer)
        };
        let neighbours =
            self.neighbours.iter().filter(|(_, neighbour)| neighbour.probation.is_none());
        let may_go =
            neighbours.filter(|(_, neighbour)| !keeps(neighbour) && may_go(self, neighbour));
        let mut candidates: Vec<(Time, LinkId)> =
            may_go.map(|(link, neighbour)| (neighbour.useful, *link)).collect();
        let Some(least) = candidates.iter().map(|(useful, _)| *useful).min() else { return false };
        candidates.retain(|(useful, _)| *useful == least);
        let chosen = self.rng.below(candidates.len() as u64) as usize;
        let (_, link) = candidates[chosen];
        let victim = self.neighbours.get(&link).expect("it is a neighbour").peer;
        let links: Vec<LinkId> = self.links_to(victim).map(|(link, _)| link).collect();
        self.outputs.extend(links.into_iter().map(|link| Output::Close { link }));
        true
    }

    /// Whether this node has too few links to lose one.
    fn needs_link(&self) -> bool {
        self.peers() <= self.wanted.min(self.links_most) / 2
    }

    /// The maximum number of links that this node dials up to. An eighth stays free for inbound
    /// links: if all nodes were full, a node without links would keep dialling forever.
    fn most_sought(&self) -> usize {
        let kept_free = if self.has_room_for_all { 0 } else { self.links_most.div_ceil(8) };
        self.links_most - kept_free
    }

    fn look_around(&mut self, now: Time) {
        self.dial_at.get_or_insert(now);
        self.dial_at = self.dial_at.min(Some(now));
    }

    fn keep_time(&mut self, now: Time) {
        if self.refuse_at.is_some_and(|at| at <= now) {
            self.refuse(now);
        }
        if self.exchange_at.is_some_and(|at| at <= now) {
            let pause = EXCHANGE / 2;
            let jitter = self.rng.below(EXCHANGE.as_micros() as u64);
            self.exchange_at = Some(now + pause + Duration::from_micros(jitter));
            self.exchange();
        }
        if self.dial_at.is_some_and(|at| at <= now) {
            self.book.give_up(now, &mut self.rng);
            self.dial_at = self.dial(now);
        }
    }

    /// Closes the links whose probation is over.
    fn refuse(&mut self, now: Time) {
        let refused: Vec<LinkId> = self
            .neighbours
            .iter()
            .filter(|(_, neighbour)| neighbour.probation.is_some_and(|until| until <= now))
            .map(|(link, _)| *link)
            .collect();
        for link in refused {
            if let Some(neighbour) = self.neighbours.get_mut(&link) {
                neighbour.probation = None;
            }
            self.outputs.push_back(Output::Close { link });
        }
        self.refuse_at = self.neighbours.values().filter_map(|neighbour| neighbour.probation).min();
    }

    fn exchange(&mut self) {
        let links: Vec<LinkId> = self.neighbours.keys().copied().collect();
        if links.is_empty() {
            self.exchange_at = None;
            return;
        }
        let link = links[self.rng.below(links.len() as u64) as usize];
        self.request_contacts(link);
    }
}

impl From<CloseReason> for Ending {
    fn from(reason: CloseReason) -> Self {
        Self::Closed(reason)
    }
}
