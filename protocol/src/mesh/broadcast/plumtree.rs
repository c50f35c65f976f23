//! Plumtree (Leitão, Pereira, Rodrigues: "Epidemic Broadcast Trees", 2007) with several trees, each
//! for some of the authors.
//!
//! A message is pushed over the links of its tree and announced over the others. A node that gets
//! it twice prunes the later link from the tree. A node that misses an announced message grafts the
//! link that announced it. While there are few links, all of them start in all trees.
//!
//! There are two additions. An author pushes to all its neighbours, and relays skip those, so that
//! nothing is relayed in a full mesh. A grafted link is protected from pruning in that tree for a
//! while, so that a relay gains little by delivering one message first and dropping the next.
//!
//! The author of a light node's transaction has no neighbours. If a validator publishes it, relays
//! skip the validator's neighbours instead. A validator that falsely claims to be the publisher can
//! delay a transaction only until it is offered again. Anybody can be a player, so the neighbours
//! of any other publisher are skipped only if many are validators, and a few of those never.

mod announcements;
#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::cache::{Cache, Cached};
use super::message::{Broadcast, Hops, MessageId, Tree, Trees};
use super::missing::{Arrival, Missing};
use super::sampling::{Subset, Validators};
use super::seen::{Novelty, Seen};
use crate::collections::SortedSet;
use crate::hooks::{self, Hint};
use crate::identity::PeerId;
use crate::link::LinkId;
use crate::link_map::LinkMap;
use crate::mesh::budget::Bucket;
use crate::mesh::neighbours::{Neighbourhood, Neighbourhoods};
use crate::mesh::packet::{Packet, Shorthand};
use crate::mesh::{Attempt, Lane, Rate, Serial, Tally};
use crate::time::{Time, earliest};
use announcements::Queues;

/// The batch size at which announcements are sent immediately.
pub(in crate::mesh) const DIGESTS: usize = 64;
/// How long a grafted link is protected from pruning in its tree.
const GRAFT_HOLDS: Duration = Duration::from_secs(10);
/// The number of links that start in all trees; further ones are grafted where needed. 12 is more
/// than a node in a partial mesh has, and keeps a full mesh of hundreds from sending its first
/// messages, before neighbours are known, over all links.
const EAGER_LINKS: usize = 12;
/// The number of validators among a publisher's neighbours above which a relay skips those
/// neighbours, although the publisher is no validator, and the number of validators to which it
/// still relays. One that gets the transaction only that way relays it to all.
const MANY_COVERED: usize = 16;
const SAMPLED_VALIDATORS: usize = 2;
/// The delay before messages are pushed on a link that may still be refused for lack of room.
const SETTLES: Duration = Duration::from_millis(2_500);
/// Duplicates allowed per new message that a link delivers.
const REPEATS_FOR_NEWS: u64 = 4;
/// The maximum age and number of recent messages announced on a new link.
const RECENT: Duration = Duration::from_secs(30);
const RECENT_MESSAGES: usize = 256;

/// How long a discarded message that was already relayed stays marked as seen. Copies may still be
/// in flight, and relaying them as new would make them loop forever.
const DISCARDED_FOR: Duration = Duration::from_secs(10);

/// Limits, see [`Config`](crate::mesh::Config).
#[derive(Clone, Copy, Debug)]
pub(in crate::mesh) struct Limits {
    /// Messages remembered in each of two generations.
    pub(in crate::mesh) seen: usize,
    /// The minimum interval between two attempts at one message.
    pub(in crate::mesh) attempt_pause: Duration,
    /// The size of the message cache, in bytes.
    pub(in crate::mesh) kept_bytes: usize,
    /// The rate limit on bytes requested by one link.
    pub(in crate::mesh) pulled: Rate,
    /// The rate limit on duplicates from one link.
    pub(in crate::mesh) repeated: Rate,
}

/// An input to [`Plumtree`].
#[derive(Debug)]
pub(in crate::mesh) enum Input {
    /// A link is established; `is_extra` if it may be refused for lack of room.
    LinkUp { link: LinkId, peer: PeerId, is_extra: bool },
    /// A link went down.
    LinkDown { link: LinkId },
    /// A peer announced its neighbours; replaces its last announcement.
    Neighbours { link: LinkId, hears: Neighbourhood },
    /// A message arrived.
    Received { link: LinkId, attempt: Attempt, hops: Hops, tree: Tree, body: Bytes },
    /// A peer has these messages.
    Announced { link: LinkId, ids: Vec<MessageId> },
    /// A peer requests these messages, and wants messages of the same trees pushed.
    Grafted { link: LinkId, ids: Vec<MessageId> },
    /// A peer wants messages of this tree announced only.
    Pruned { link: LinkId, tree: Tree },
    /// Broadcast a message of this node, or relay a verified one.
    Say { said: Broadcast, from: Option<LinkId> },
    /// Announce an earlier message again.
    Remind { said: Broadcast, is_own: bool },
    /// Deliver a message again if it arrives again.
    Forget { body: Bytes },
    /// Forget a message that was relayed, after [`DISCARDED_FOR`].
    Discard { body: Bytes },
    /// Messages of a series before this number are obsolete.
    Obsolete { series: u8, below: u64 },
    /// The deadline has passed.
    Tick,
}

/// An output from [`Plumtree`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::mesh) enum Output {
    /// Deliver a new message.
    Deliver { link: LinkId, attempt: Attempt, body: Bytes },
    /// Push an encoded message.
    Push { link: LinkId, id: MessageId, lane: Lane, serial: Option<Serial>, packet: Bytes },
    /// Announce messages to a peer.
    Announce { link: LinkId, ids: Vec<MessageId> },
    /// Request messages from a peer, and ask it to push those trees.
    Graft { link: LinkId, ids: Vec<MessageId> },
    /// Ask a peer to stop pushing over a tree.
    Prune { link: LinkId, tree: Tree },
    /// Drop a queued message, because the peer has it.
    Withdraw { link: LinkId, id: MessageId },
}

/// The state of all trees.
#[derive(Clone, Debug)]
pub(in crate::mesh) struct Plumtree {
    limits: Limits,
    seen: Seen,
    cache: Cache,
    missing: Missing,
    /// When to forget discarded messages, oldest first; at most as many as `seen` holds.
    discarded: VecDeque<(Time, MessageId)>,
    edges: LinkMap<Box<Edge>>,
    neighbourhoods: Neighbourhoods,
    validators: SortedSet<PeerId>,
    ordered_validators: Validators,
    /// The validators that this node has links to.
    linked: Subset,
    /// The message that was last delivered, which is relayed if it is valid.
    latest: Option<Latest>,
    queues: Queues,
    announce_at: Option<Time>,
    /// Links that may still be refused, each with the end of that period; oldest first.
    settling: VecDeque<(Time, LinkId)>,
    tally: Tally,
    outputs: VecDeque<Output>,
}

/// A message that was just delivered.
#[derive(Clone, Debug)]
struct Latest {
    id: MessageId,
    body: Bytes,
    /// The links that had announced it.
    holders: Vec<LinkId>,
}

/// One established link.
#[derive(Clone, Debug)]
struct Edge {
    peer: PeerId,
    /// The peer and its neighbours.
    hears: Neighbourhood,
    /// The validators among those.
    linked: Subset,
    /// The peer's position among the validators, if it is one.
    index: Option<usize>,
    /// Trees over which messages are only announced here.
    lazy: Trees,
    /// While the link may be refused: the trees that the peer has pruned.
    unsettled: Option<Trees>,
    /// For each tree, the time until which this link is protected from pruning. Most links are
    /// never grafted.
    holds_until: Option<Box<[Time; Tree::COUNT]>>,
    pulls: Bucket,
    repeats: Bucket,
}

impl Plumtree {
    pub(in crate::mesh) fn new(limits: Limits) -> Self {
        Self {
            seen: Seen::new(limits.seen, limits.attempt_pause),
            cache: Cache::new(limits.kept_bytes),
            limits,
            missing: Missing::new(),
            discarded: VecDeque::new(),
            edges: LinkMap::new(),
            neighbourhoods: Neighbourhoods::new(),
            validators: SortedSet::new(),
            ordered_validators: Validators::NONE,
            linked: Subset::NONE,
            latest: None,
            queues: Queues::default(),
            announce_at: None,
            settling: VecDeque::new(),
            tally: Tally {
                new: 0,
                repeated: 0,
                hops: 0,
                most_hops: 0,
                asked_for: 0,
                flood_bytes: 0,
            },
            outputs: VecDeque::new(),
        }
    }

    pub(in crate::mesh) fn handle(&mut self, now: Time, input: Input) {
        while let Some(&(due, id)) = self.discarded.front()
            && due <= now
        {
            self.seen.forget(id);
            self.discarded.pop_front();
        }
        match input {
            Input::LinkUp { link, peer, is_extra } => self.link_up(now, link, peer, is_extra),
            Input::LinkDown { link } => self.link_down(link),
            Input::Neighbours { link, hears } => {
                if let Some(edge) = self.edges.get_mut(&link) {
                    self.neighbourhoods.remove(link, &edge.hears);
                    edge.hears = self.neighbourhoods.add(link, hears);
                    edge.linked = self.ordered_validators.among(&edge.hears);
                }
            }
            Input::Received { link, attempt, hops, tree, body } => {
                self.received(now, link, attempt, hops, tree, body);
            }
            Input::Announced { link, ids } => self.announced(now, link, ids),
            Input::Grafted { link, ids } => self.grafted(now, link, ids),
            Input::Pruned { link, tree } => {
                if let Some(edge) = self.edges.get_mut(&link) {
                    edge.lazy.insert(tree);
                    if let Some(unsettled) = &mut edge.unsettled {
                        unsettled.insert(tree);
                    }
                }
            }
            Input::Say { said, from } => self.say(now, said, from),
            Input::Remind { said, is_own } => self.remind(now, said, is_own),
            Input::Forget { body } => self.seen.forget(MessageId::of(Attempt::default(), &body)),
            Input::Discard { body } => {
                if self.discarded.len() >= 2 * self.limits.seen {
                    self.discarded.pop_front();
                }
                self.discarded
                    .push_back((now + DISCARDED_FOR, MessageId::of(Attempt::default(), &body)));
            }
            Input::Obsolete { series, below } => self.cache.pass(series, below),
            Input::Tick => {}
        }
        self.keep_time(now);
    }

    pub(in crate::mesh) fn poll(&mut self) -> Option<Output> {
        crate::outputs::pop(&mut self.outputs)
    }

    pub(in crate::mesh) fn set_validators(&mut self, validators: SortedSet<PeerId>) {
        if validators == self.validators {
            return;
        }
        self.ordered_validators = Validators::of(&validators);
        self.validators = validators;
        self.linked = Subset::NONE;
        for edge in self.edges.values_mut() {
            edge.linked = self.ordered_validators.among(&edge.hears);
            edge.index = self.ordered_validators.index(edge.peer);
            if let Some(index) = edge.index {
                self.linked.set(index, true);
            }
        }
    }

    /// The neighbourhood of this link's peer, if the link takes part in broadcasts.
    pub(in crate::mesh) fn neighbourhood_at(&self, link: LinkId) -> Option<&Neighbourhood> {
        self.edges.get(&link).map(|edge| &edge.hears)
    }

    /// This link's peer, if it is a validator.
    pub(in crate::mesh) fn validator_at(&self, link: LinkId) -> Option<PeerId> {
        self.edges.get(&link).map(|edge| edge.peer).filter(|peer| self.validators.contains(peer))
    }

    /// Whether a neighbour has a link to `peer`.
    pub(in crate::mesh) fn neighbours_hear(&self, peer: PeerId) -> bool {
        self.neighbourhoods.hear(peer)
    }

    /// Whether this link's peer lists `peer` among its neighbours.
    pub(in crate::mesh) fn names(&self, link: LinkId, peer: Shorthand) -> bool {
        self.edges.get(&link).is_some_and(|edge| edge.hears.contains(peer))
    }

    pub(in crate::mesh) fn deadline(&self) -> Option<Time> {
        let settles = self.settling.front().map(|(at, _)| *at);
        earliest([self.missing.deadline(), self.announce_at, settles])
    }

    pub(in crate::mesh) const fn tally(&self) -> &Tally {
        &self.tally
    }

    /// Bytes held by the broadcast.
    #[cfg(any(test, feature = "fuzzing"))]
    pub(in crate::mesh) fn held(&self) -> usize {
        let of_edges = self.edges.values().map(|edge| edge.hears.held());
        let latest = self.latest.as_ref().map_or(0, |latest| latest.body.len());
        let machines = self.seen.held() + self.cache.held() + self.missing.held();
        machines
            + latest
            + self.queues.held()
            + self.neighbourhoods.held()
            + of_edges.sum::<usize>()
    }

    fn link_up(&mut self, now: Time, link: LinkId, peer: PeerId, is_extra: bool) {
        let edge = Edge {
            peer,
            hears: self.neighbourhoods.add(link, Neighbourhood::of([Shorthand::of(peer)])),
            linked: Subset::NONE,
            index: self.ordered_validators.index(peer),
            lazy: Trees::all(),
            unsettled: Some(Trees::default()),
            holds_until: None,
            pulls: Bucket::new(now, self.limits.pulled),
            repeats: Bucket::new(now, self.limits.repeated),
        };
        if let Some(index) = edge.index {
            self.linked.set(index, true);
        }
        self.edges.insert(link, Box::new(edge));
        if is_extra {
            self.settling.push_back((now + SETTLES, link));
        } else {
            self.settle(now, link);
        }
    }

    /// Adds a new link to all trees if there are few links, and announces recent messages to it.
    fn settle(&mut self, now: Time, link: LinkId) {
        let is_eager = self.edges.len() <= EAGER_LINKS;
        let Some(edge) = self.edges.get_mut(&link) else { return };
        let Some(pruned) = edge.unsettled.take() else { return };
        if is_eager {
            edge.lazy = pruned;
        }
        let recent =
            |cached: &Cached| now.since(cached.at) <= RECENT && cached.author != Some(edge.peer);
        let digests: SortedSet<MessageId> = self
            .cache
            .newest()
            .take(RECENT_MESSAGES)
            .filter(|(_, cached)| recent(cached))
            .map(|(id, _)| id)
            .collect();
        if !digests.is_empty() {
            let ids = digests.into_iter().collect();
            self.outputs.push_back(Output::Announce { link, ids });
        }
    }

    fn link_down(&mut self, link: LinkId) {
        let Some(gone) = self.edges.remove(&link) else { return };
        self.neighbourhoods.remove(link, &gone.hears);
        self.queues.link_down(link);
        self.missing.link_down(link);
        // Another link to the same peer may have been pruned because of this one.
        let mut is_linked = false;
        for edge in self.edges.values_mut().filter(|edge| edge.peer == gone.peer) {
            edge.lazy = Trees::default();
            is_linked = true;
        }
        if let Some(index) = gone.index {
            self.linked.set(index, is_linked);
        }
    }

    fn received(
        &mut self,
        now: Time,
        link: LinkId,
        attempt: Attempt,
        hops: Hops,
        tree: Tree,
        body: Bytes,
    ) {
        let id = MessageId::of_shared(attempt, &body);
        if !self.note_holder(link, id) {
            return;
        }
        match self.seen.note(now, id, hops) {
            Novelty::News => {
                // The author sends a hop count of 0, although the message then crosses a link.
                let links = u16::from(hops.0) + 1;
                self.tally.new += 1;
                self.tally.hops += u64::from(links);
                self.tally.most_hops = self.tally.most_hops.max(links);
                let Arrival { holders, asked } = self.missing.arrived(now, link, id);
                if let Some(edge) = self.edges.get_mut(&link) {
                    edge.repeats.give(now, REPEATS_FOR_NEWS);
                    if asked == Some(link) {
                        let holds = edge.holds_until.get_or_insert_with(|| Box::new([now; _]));
                        holds[tree.index()] = now + GRAFT_HOLDS;
                    }
                }
                self.latest = Some(Latest { id, body: body.clone(), holders });
                self.outputs.push_back(Output::Deliver { link, attempt, body });
            }
            Novelty::TooSoon => {
                // It is not delivered, but must not be requested either.
                self.missing.arrived(now, link, id);
            }
            Novelty::Known => {
                self.tally.repeated += 1;
                // Authors always push to all their neighbours.
                if hops != Hops(0) {
                    self.prune(now, link, tree);
                }
            }
        }
    }

    /// Records that a peer has a message; returns whether the link exists.
    fn note_holder(&mut self, link: LinkId, id: MessageId) -> bool {
        if !self.edges.contains_key(&link) {
            return false;
        }
        self.queues.remove(link, id);
        self.outputs.push_back(Output::Withdraw { link, id });
        true
    }

    /// Prunes the link that delivered a duplicate from the tree. A graft does not protect a link
    /// that delivers little else.
    fn prune(&mut self, now: Time, link: LinkId, tree: Tree) {
        let Some(edge) = self.edges.get_mut(&link) else { return };
        let is_protected = edge.holds_until.as_ref().is_some_and(|until| now < until[tree.index()]);
        if !is_protected || !edge.repeats.take(now, 1) {
            edge.lazy.insert(tree);
            self.outputs.push_back(Output::Prune { link, tree });
        }
    }

    fn announced(&mut self, now: Time, link: LinkId, ids: Vec<MessageId>) {
        for id in ids {
            if self.note_holder(link, id) && !self.seen.contains(id) {
                self.missing.announced(now, link, id);
            }
        }
    }

    fn grafted(&mut self, now: Time, link: LinkId, ids: Vec<MessageId>) {
        let Some(edge) = self.edges.get_mut(&link) else { return };
        for id in ids {
            let Some(cached) = self.cache.get(id) else { continue };
            edge.lazy.remove(cached.tree);
            let bytes = u64::try_from(cached.packet.len()).unwrap_or(u64::MAX);
            if edge.pulls.take(now, bytes) {
                self.outputs.push_back(push(link, id, cached));
            }
        }
    }

    fn say(&mut self, now: Time, said: Broadcast, from: Option<LinkId>) {
        let Broadcast { lane, author, serial, attempt, body } = said;
        let is_same_message = |latest: &Latest| latest.id.attempt == attempt && latest.body == body;
        let (id, holders) = match self.latest.take().filter(is_same_message) {
            Some(Latest { id, holders, .. }) => (id, holders),
            None => (MessageId::of_shared(attempt, &body), Vec::new()),
        };
        let arrived_after = if from.is_some() { self.seen.hops(id) } else { None };
        let hops = if from.is_some() { arrived_after.unwrap_or(Hops(0)).next() } else { Hops(0) };
        if from.is_none() || !self.seen.contains(id) {
            self.seen.note(now, id, hops);
        }
        let others = self.edges.len().saturating_sub(usize::from(from.is_some()));
        self.tally.flood_bytes += (body.len() * others) as u64;
        let tree = Tree::of(author);
        if let Some(edge) = from.and_then(|from| self.edges.get_mut(&from)) {
            edge.lazy.remove(tree);
        }
        let is_published = lane == Lane::Transactions && arrived_after == Some(Hops(0));
        let sender = from.and_then(|from| Some(self.edges.get(&from)?.peer));
        // A light node's transaction starts at a neighbour that is not its author.
        let publisher =
            if is_published && author.is_some() && author != sender { sender } else { None };
        let receivers: Vec<LinkId> = match from {
            None => self.edges.keys().copied().collect(),
            Some(from) => self.relay_links(from, author, publisher),
        };
        // All neighbours got it from the author.
        if from.is_some() && receivers.is_empty() {
            return;
        }
        let packet = self.encode(attempt, hops, tree, body);
        let cached = Cached { packet, lane, tree, author, serial, at: now };
        // The other validators among the neighbours get the message too, and can announce it.
        let mut relays = self.linked;
        if from.is_some() {
            for index in receivers.iter().filter_map(|link| self.edges.get(link)?.index) {
                relays.set(index, false);
            }
        }
        let is_scarce = from.is_some_and(|from| self.is_peripheral(from));
        let mut is_announced = false;
        for link in receivers {
            // An author pushes to all its neighbours.
            if from.is_none() {
                self.outputs.push_back(push(link, id, &cached));
                continue;
            }
            let Some(edge) = self.edges.get(&link) else { continue };
            if holders.contains(&link) {
                continue;
            }
            if !edge.lazy.contains(tree) && hops < Hops::MOST {
                self.outputs.push_back(push(link, id, &cached));
                continue;
            }
            // A validator in the sample of a publisher's neighbours may have no other source.
            let is_sampled = publisher.is_some_and(|peer| edge.hears.contains(Shorthand::of(peer)));
            if is_sampled || self.ordered_validators.announces(now, &relays, link, &edge.linked) {
                let is_urgent = is_sampled
                    || is_scarce
                    || self.ordered_validators.are_many(&relays, &edge.linked);
                self.outputs.extend(self.queues.insert(now, link, id, is_urgent));
                is_announced = true;
            }
        }
        if is_announced {
            self.schedule_announcements(now);
        }
        self.cache.insert(id, cached);
    }

    /// Encodes a message for the cache. Simulated relays share one copy.
    fn encode(&self, attempt: Attempt, hops: Hops, tree: Tree, body: Bytes) -> Bytes {
        let header = Hint { checksum: u64::from(attempt.0) << 8 | u64::from(hops.0), bytes: 0 };
        let packet = Packet::Gossip { attempt, hops, tree, body: body.clone() };
        hooks::once(&packet, |_| Hint::of(&body).and(Some(header)), Packet::encode)
    }

    /// The links on which to relay a message. A `publisher` claims to have sent it to all its
    /// neighbours.
    fn relay_links(
        &mut self,
        from: LinkId,
        author: Option<PeerId>,
        publisher: Option<PeerId>,
    ) -> Vec<LinkId> {
        let mut links = Vec::new();
        let mut source = author;
        if let Some(peer) = publisher {
            if self.validators.contains(&peer) {
                source = publisher;
            } else if self.validators.len() > MANY_COVERED {
                // Nodes receive different numbers of messages, and so sample different validators.
                let first = (self.tally.new % self.edges.len() as u64) as usize;
                let edges = self.edges.iter().skip(first).chain(self.edges.iter().take(first));
                let covered = edges.filter(|(_, edge)| {
                    edge.index.is_some() && edge.hears.contains(Shorthand::of(peer))
                });
                if covered.clone().nth(MANY_COVERED).is_some() {
                    source = publisher;
                    links.extend(covered.map(|(link, _)| *link).take(SAMPLED_VALIDATORS));
                }
            }
        }
        links.extend(self.neighbourhoods.without(source).iter().filter(|link| **link != from));
        links
    }

    /// Whether all neighbours have a link to `author`. If so, counts its message as relayed.
    pub(in crate::mesh) fn skip_relay(&mut self, author: PeerId, bytes: usize) -> bool {
        let is_skipped = self.neighbourhoods.without(Some(author)).is_empty();
        if is_skipped {
            self.tally.flood_bytes += (bytes * self.edges.len().saturating_sub(1)) as u64;
        }
        is_skipped
    }

    fn keep_time(&mut self, now: Time) {
        while let Some(&(at, link)) = self.settling.front()
            && at <= now
        {
            self.settling.pop_front();
            self.settle(now, link);
        }
        if self.announce_at.take_if(|at| *at <= now).is_some() {
            self.send_announcements(now);
        }
        if self.missing.deadline().is_none_or(|at| at > now) {
            return;
        }
        for (link, ids) in self.missing.overdue(now) {
            if self.edges.contains_key(&link) {
                self.tally.asked_for += ids.len() as u64;
                self.outputs.push_back(Output::Graft { link, ids });
            }
        }
    }
}

fn push(link: LinkId, id: MessageId, cached: &Cached) -> Output {
    let Cached { packet, lane, serial, .. } = cached;
    Output::Push { link, id, lane: *lane, serial: *serial, packet: packet.clone() }
}
