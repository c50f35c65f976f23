//! The subscriptions of light nodes: what each was sent, and when its next push is due.
//!
//! Nothing is queued for a subscriber. A push is built from the newest state when it is due and the
//! link has room, so a slow subscriber skips states. Receipts come from the cache of recent rolls.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::proofs::{Known, ProofCache, Timers};
use crate::block::{Header, Height};
use crate::chain::{State, StateKey, TableId};
use crate::collections::SortedMap;
use crate::craps::{Round, Table};
use crate::event::LinkId;
use crate::identity::PeerId;
use crate::light::{PUSHED_RECEIPTS, PushMessage, Subscription};
use crate::node::common::packet::PACKET_BYTES;
use crate::receipt::Rolls;
use crate::time::Time;
use crate::wire::Hash;

/// The longest interval between pushes, which shows a subscriber that the link works.
const HEARTBEAT: Duration = Duration::from_secs(8);
/// The delay of a change that is not urgent. The start and the settlement of a roll often fall
/// within it, and then cost one push.
const COALESCING_DELAY: Duration = Duration::from_millis(20);
/// The minimum interval between a push and one that is not urgent.
const CHANGE_INTERVAL: Duration = Duration::from_millis(100);
/// The minimum interval between any two pushes.
const MIN_INTERVAL: Duration = Duration::from_millis(10);
/// The pause after a push for each of its bytes: at most 500 kB per second and subscriber.
const MICROS_PER_BYTE: u64 = 2;

/// The subscribers, at most one per client link.
#[derive(Clone, Debug, Default)]
pub(super) struct Subscribers {
    all: SortedMap<LinkId, Subscriber>,
    /// The end of the pause of each link that has unsubscribed.
    pauses: SortedMap<LinkId, Time>,
    /// Whether a block became final since the last review.
    has_new_block: bool,
    /// No later than the earliest due push.
    due: Option<Time>,
}

#[derive(Clone, Debug)]
struct Subscriber {
    peer: PeerId,
    id: u64,
    keys: Vec<StateKey>,
    /// The table whose receipts are wanted, and the next round.
    rolls: Option<(TableId, Round)>,
    sequence: u64,
    /// The height of the subscriber's latest header, as far as this node knows.
    height: Height,
    /// The content of the previous push.
    sent: Option<Sent>,
    pushed_at: Time,
    /// The end of the pause after that push.
    not_before: Time,
    due: Time,
}

#[derive(Clone, Debug)]
struct Sent {
    root: Hash,
    /// The leaf of each key's entry, if it has one.
    leaves: Vec<Option<Hash>>,
    timers: Timers,
}

impl Subscribers {
    /// Replaces a link's subscription. Returns the number of past receipts that it requests.
    pub(super) fn subscribe(
        &mut self,
        now: Time,
        (link, peer): (LinkId, PeerId),
        subscription: Subscription,
        rolls: &Rolls,
    ) -> usize {
        let Subscription { id, above, keys, table, from } = subscription;
        // The pause outlasts the subscription, so subscribing again cannot evade the rate limit.
        let replaced = self.all.remove(&link).map(|subscriber| subscriber.not_before);
        let unsubscribed = self.pauses.remove(&link);
        let pause = replaced.or(unsubscribed);
        let not_before = pause.map_or(now, |until| until.max(now));
        if keys.is_empty() && table.is_none() {
            self.pauses.insert(link, not_before);
            return 0;
        }
        let latest = |table| rolls.settled(table, Round(0)).next_back().unwrap_or(Round(0));
        let subscriber = Subscriber {
            peer,
            id,
            keys: keys.into_vec(),
            rolls: table.map(|table| (table, from.unwrap_or_else(|| latest(table)))),
            sequence: 0,
            height: above,
            sent: None,
            pushed_at: now,
            not_before,
            due: not_before,
        };
        let backlog = subscriber.backlog(rolls).len();
        self.all.insert(link, subscriber);
        self.postpone(link, not_before);
        backlog
    }

    pub(super) fn remove(&mut self, link: LinkId) {
        self.all.remove(&link);
        self.pauses.remove(&link);
        if self.all.is_empty() {
            self.due = None;
        }
    }

    pub(super) fn len(&self) -> usize {
        self.all.len()
    }

    /// Whether a link has subscribed to this table's rolls.
    pub(super) fn follows(&self, link: LinkId, table: TableId) -> bool {
        self.all
            .get(&link)
            .and_then(|subscriber| subscriber.rolls)
            .is_some_and(|(followed, _)| followed == table)
    }

    /// Records the height that a subscriber has reported in a query.
    pub(super) fn note_height(&mut self, link: LinkId, height: Height) {
        if let Some(subscriber) = self.all.get_mut(&link) {
            subscriber.height = subscriber.height.max(height);
        }
    }

    pub(super) fn note_block(&mut self) {
        self.has_new_block = !self.all.is_empty();
    }

    pub(super) const fn deadline(&self) -> Option<Time> {
        self.due
    }

    /// Whether [`take_due`](Self::take_due) has work to do.
    pub(super) fn needs_review(&self, now: Time) -> bool {
        self.has_new_block || self.due.is_some_and(|due| due <= now)
    }

    /// Schedules pushes for the changes up to `tip`, and returns the links whose push is due. Each
    /// must then be passed to [`push`](Self::push) or [`postpone`](Self::postpone).
    pub(super) fn take_due(
        &mut self,
        now: Time,
        tip: Option<(&Header, &State)>,
        proofs: &mut ProofCache,
    ) -> Vec<LinkId> {
        if core::mem::take(&mut self.has_new_block)
            && let Some((header, state)) = tip
        {
            for subscriber in self.all.values_mut() {
                // No change can advance a push that is already due as early as it may be.
                if subscriber.due <= now.max(subscriber.not_before) {
                    continue;
                }
                let timers = proofs.timers(subscriber.rolls.map(|(table, _)| table), header, state);
                if let Some(due) =
                    subscriber.due_for_changes(now, (header, state), timers, proofs.rolls())
                {
                    subscriber.due = due.max(subscriber.not_before).min(subscriber.due);
                }
            }
        }
        self.due =
            self.all.values().map(|subscriber| subscriber.due).filter(|due| *due > now).min();
        self.all
            .iter()
            .filter(|(_, subscriber)| subscriber.due <= now)
            .map(|(link, _)| *link)
            .collect()
    }

    /// Sets the time of a link's next push.
    pub(super) fn postpone(&mut self, link: LinkId, until: Time) {
        if let Some(subscriber) = self.all.get_mut(&link) {
            subscriber.due = until;
            self.due = Some(self.due.map_or(until, |due| due.min(until)));
        }
    }

    /// Builds a link's next push, with all headers that it lacks if it `needs_headers`. Ends a
    /// subscription whose entries do not fit in a message, so that its light node polls.
    pub(super) fn push(
        &mut self,
        now: Time,
        link: LinkId,
        needs_headers: bool,
        (header, state): (&Header, &State),
        proofs: &mut ProofCache,
    ) -> Option<Bytes> {
        let subscriber = self.all.get_mut(&link)?;
        let Some(message) = subscriber.push(needs_headers, (header, state), proofs) else {
            self.remove(link);
            return None;
        };
        let pause = Duration::from_micros(message.len() as u64 * MICROS_PER_BYTE);
        (subscriber.pushed_at, subscriber.not_before) = (now, now + pause.max(MIN_INTERVAL));
        let due = if subscriber.has_backlog(proofs.rolls()) {
            subscriber.not_before
        } else {
            now + HEARTBEAT
        };
        self.postpone(link, due);
        Some(message)
    }
}

impl Subscriber {
    /// When the changes since the previous push are due; `None` if there are none. Rolls and
    /// changes to the subscriber's own account are urgent.
    fn due_for_changes(
        &self,
        now: Time,
        (header, state): (&Header, &State),
        timers: Timers,
        rolls: &Rolls,
    ) -> Option<Time> {
        let Some(sent) = &self.sent else { return Some(now) };
        if self.has_backlog(rolls) {
            return Some(now);
        }
        let mut has_changed = timers != sent.timers;
        if header.commitments.state != sent.root {
            for (key, leaf) in self.keys.iter().zip(&sent.leaves) {
                let is_new = state.leaf(key) != *leaf;
                if is_new && *key == StateKey::Account(self.peer) {
                    return Some(now);
                }
                has_changed |= is_new;
            }
        }
        has_changed.then(|| (now + COALESCING_DELAY).max(self.pushed_at + CHANGE_INTERVAL))
    }

    fn has_backlog(&self, rolls: &Rolls) -> bool {
        self.rolls.is_some_and(|(table, next)| rolls.settled(table, next).next().is_some())
    }

    /// The settled rolls that were not pushed, oldest first; at most [`Table::HISTORY`].
    fn backlog(&self, rolls: &Rolls) -> Vec<(TableId, Round)> {
        let Some((table, next)) = self.rolls else { return Vec::new() };
        let newest = rolls.settled(table, next).rev().take(Table::HISTORY);
        let mut backlog: Vec<_> = newest.map(|round| (table, round)).collect();
        backlog.reverse();
        backlog
    }

    fn push(
        &mut self,
        needs_headers: bool,
        (header, state): (&Header, &State),
        proofs: &mut ProofCache,
    ) -> Option<Bytes> {
        let root = header.commitments.state;
        let above = if needs_headers { self.height.min(header.height) } else { header.height };
        let header_chain = proofs.encoded_header_chain(above)?;
        let leaves: Vec<_> = self.keys.iter().map(|key| state.leaf(key)).collect();
        let known = |index: usize| match &self.sent {
            Some(sent) if sent.root == root => Known::State,
            Some(sent) if sent.leaves[index] == leaves[index] => Known::Entry,
            Some(_) | None => Known::Nothing,
        };
        let keys = self.keys.iter().enumerate();
        let entries = keys.map(|(index, key)| proofs.encoded_entry(state, key, known(index)));
        let entries: Vec<Bytes> = entries.collect::<Option<_>>()?;
        // The other fields take fewer than 32 bytes.
        let fixed = 32 + header_chain.len() + entries.iter().map(Bytes::len).sum::<usize>();
        let mut room = PACKET_BYTES.checked_sub(fixed)?;
        let mut receipts = Vec::new();
        for (table, round) in self.backlog(proofs.rolls()).into_iter().take(PUSHED_RECEIPTS) {
            match proofs.encoded_receipt(table, round) {
                Ok(receipt) if receipt.len() <= room => {
                    room -= receipt.len();
                    receipts.push(receipt);
                }
                Ok(_) if !receipts.is_empty() => break,
                // The light node can still request it, and learns why there is none.
                Ok(_) | Err(_) => {}
            }
            self.rolls = Some((table, round.next()));
        }
        let message =
            PushMessage::assemble((self.id, self.sequence), &header_chain, &entries, &receipts);
        let timers = proofs.timers(self.rolls.map(|(table, _)| table), header, state);
        (self.sequence, self.height) = (self.sequence + 1, header.height);
        self.sent = Some(Sent { root, leaves, timers });
        Some(message)
    }
}
