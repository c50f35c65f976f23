//! Batches announcements, and limits their frames in a large, dense mesh.
//!
//! If few validators get a message from its author, no sample is safe, and every node announces it
//! to every other. *Redundant* links, whose ends have many honest validators as common neighbours,
//! therefore take turns. Each holder starts with other links, so a peer rarely waits. By its turn
//! at the remaining holders, it has often announced the message itself, or the message is obsolete.

use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use super::{DIGESTS, Edge, Output, Plumtree};
use crate::collections::SortedMap;
use crate::link::LinkId;
use crate::mesh::broadcast::cache::Cached;
use crate::mesh::broadcast::sampling::draw;
use crate::mesh::broadcast::{Broadcast, Hops, MessageId, Tree};
use crate::mesh::neighbours::{FEW_LINKS, MANY_LINKS};
use crate::time::Time;

/// The batching delay for announcements: the minimum, and the maximum for trees that are already
/// seconds behind.
const DIGEST_PAUSE: Duration = Duration::from_millis(20);
const MOST_DIGEST_PAUSE: Duration = Duration::from_millis(250);
/// The number of redundant links that get their turn after each delay.
const LINKS_PER_TURN: usize = 16;

/// The announcements that wait, by link. Most links have none, and so no entry.
#[derive(Clone, Debug, Default)]
pub(super) struct Queues(pub(super) SortedMap<LinkId, Queue>);

/// The announcements that wait for one link.
#[derive(Clone, Debug)]
pub(super) struct Queue {
    /// Sorted; at least one, and fewer than [`DIGESTS`].
    pub(super) ids: Vec<MessageId>,
    since: Time,
    /// Whether the peer may learn of one of them from few other nodes.
    is_urgent: bool,
}

impl Queues {
    /// Queues an announcement for a peer, and returns the batch if that is full. An urgent one does
    /// not wait for the link's turn.
    pub(super) fn insert(
        &mut self,
        now: Time,
        link: LinkId,
        id: MessageId,
        is_urgent: bool,
    ) -> Option<Output> {
        let queue = self.0.entry(link).or_insert(Queue { ids: Vec::new(), since: now, is_urgent });
        if let Err(position) = queue.ids.binary_search(&id) {
            queue.ids.insert(position, id);
        }
        queue.is_urgent |= is_urgent;
        if queue.ids.len() >= DIGESTS { self.take(link) } else { None }
    }

    /// Drops an announcement, because the peer has the message.
    pub(super) fn remove(&mut self, link: LinkId, id: MessageId) {
        let Some(queue) = self.0.get_mut(&link) else { return };
        if let Ok(position) = queue.ids.binary_search(&id) {
            queue.ids.remove(position);
        }
        if queue.ids.is_empty() {
            self.0.remove(&link);
        }
    }

    pub(super) fn link_down(&mut self, link: LinkId) {
        self.0.remove(&link);
    }

    #[cfg(any(test, feature = "fuzzing"))]
    pub(super) fn held(&self) -> usize {
        self.0.values().map(|queue| size_of_val(&queue.ids[..])).sum()
    }

    fn take(&mut self, link: LinkId) -> Option<Output> {
        Some(Output::Announce { link, ids: self.0.remove(&link)?.ids })
    }
}

impl Plumtree {
    /// Announces an earlier message again. All its holders keep doing so, and therefore each but
    /// the author needs only a sample of its redundant links.
    pub(super) fn remind(&mut self, now: Time, said: Broadcast, is_own: bool) {
        let Broadcast { lane, author, serial, attempt, body } = said;
        let id = MessageId::of_shared(attempt, &body);
        if !self.seen.contains(id) {
            self.seen.note(now, id, Hops(0));
        }
        let hops = self.seen.hops(id).unwrap_or(Hops(0)).next();
        let tree = Tree::of(author);
        let packet = self.encode(attempt, hops, tree, body);
        self.cache.insert(id, Cached { packet, lane, tree, author, serial, at: now });
        let is_for_all = is_own || self.edges.len() <= MANY_LINKS;
        let others = self.edges.iter().filter(|(_, edge)| Some(edge.peer) != author);
        let receivers = others.filter(|(link, edge)| {
            is_for_all || self.ordered_validators.announces(now, &self.linked, **link, &edge.linked)
        });
        let links: Vec<LinkId> = receivers.map(|(link, _)| *link).collect();
        for link in links {
            self.outputs.extend(self.queues.insert(now, link, id, true));
            self.schedule_announcements(now);
        }
    }

    /// Whether this link's peer is a player with few links, whose messages have few other relays.
    pub(super) fn is_peripheral(&self, link: LinkId) -> bool {
        let edge = self.edges.get(&link);
        // A neighbourhood also lists the peer itself.
        edge.is_some_and(|edge| {
            edge.index.is_none() && edge.hears.as_slice().len() <= 1 + FEW_LINKS
        })
    }

    pub(super) fn schedule_announcements(&mut self, now: Time) {
        self.announce_at.get_or_insert_with(|| {
            // A millisecond for each link, because a batch may go to all.
            let links = if self.edges.len() > MANY_LINKS { self.edges.len() } else { 0 };
            let pause = (self.missing.lateness() / 8).max(Duration::from_millis(links as u64));
            now + pause.clamp(DIGEST_PAUSE, MOST_DIGEST_PAUSE)
        });
    }

    /// Sends the queued announcements, except on redundant links that have to wait for their turn.
    pub(super) fn send_announcements(&mut self, now: Time) {
        let links = self.edges.len();
        let mut waiting = Vec::new();
        self.queues.0.retain(|&link, queue| {
            if links > FEW_LINKS {
                // A request for any other message would be ignored.
                queue.ids.retain(|id| self.cache.get(*id).is_some());
            }
            if queue.ids.is_empty() {
                return false;
            }
            let is_redundant =
                |edge: &Edge| self.ordered_validators.are_many(&self.linked, &edge.linked);
            let waits = !queue.is_urgent
                && links > MANY_LINKS
                && self.edges.get(&link).is_some_and(|edge| is_redundant(edge));
            if waits {
                waiting.push((queue.since, draw(now, link), link));
            } else {
                self.outputs.push_back(Output::Announce { link, ids: mem::take(&mut queue.ids) });
            }
            waits
        });
        waiting.sort_unstable();
        let turn = waiting.iter().take(LINKS_PER_TURN);
        self.outputs.extend(turn.filter_map(|(.., link)| self.queues.take(*link)));
        if waiting.len() > LINKS_PER_TURN {
            self.schedule_announcements(now);
        }
    }
}
