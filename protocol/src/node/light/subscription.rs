//! The light node's subscription: keeps it alive at every peer that can push, and verifies the
//! pushes.
//!
//! A peer is probed first, because an older release would treat a subscription as malformed. Its
//! pushes then renew a lease. If the lease expires or a push is lost, the node subscribes again.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use super::Light;
use crate::block::{Header, Height};
use crate::chain::{StateEntry, StateKey, TableId};
use crate::collections::{SortedMap, SortedSet};
use crate::craps::{Round, Table};
use crate::event::{Fault, LinkId, Notice};
use crate::light::{
    FollowError, Found, Proven, Push, PushMessage, Query, Response, SUBSCRIBED_KEYS, Settlement,
    Subscription, Verified, is_page_endpoint,
};
use crate::mesh::{self, Lane, Work};
use crate::node::common::packet::PUSH_PROBE;
use crate::receipt::Receipt;
use crate::time::Time;
use crate::wire::{Hash, List};

/// How long a push counts as current. A full node pushes at least every 8 seconds.
const LEASE: Duration = Duration::from_secs(15);
/// The delay before subscribing again after a lost push, which a peer could fake in a loop.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The work charged to a link for a receipt, in multiples of a header's: a quorum's signatures.
const RECEIPT_COST: usize = 3;
/// The work charged for a receipt that causes a query: what full nodes charge this node for it.
const QUERY_COST: u64 = 1000;
/// The work charged for a directory. A full node sends at most one per second.
const DIRECTORY_COST: u64 = 500;
/// The number of rounds that are remembered, and of receipts that wait for the driver.
const ROUNDS: usize = 2 * Table::HISTORY;

/// The entries of a push, by key; `None` for an absent one.
type Entries = SortedMap<StateKey, Option<Box<StateEntry>>>;

/// The subscribed queries, and their state at each peer.
#[derive(Clone, Debug, Default)]
pub(super) struct Subscriber {
    keys: Vec<StateKey>,
    table: Option<TableId>,
    feeds: SortedMap<LinkId, Feed>,
    /// The height of the newest reported entries. Older ones are not reported.
    height: Height,
    /// Whether the entries of the current keys have been reported.
    has_reported: bool,
    /// The newest rounds of the table whose receipts have been reported.
    rounds: SortedSet<Round>,
    /// Whether a push showed that the table had no roll, so that all of its rolls are wanted.
    saw_no_roll: bool,
    /// At most one entry per key, and [`ROUNDS`] receipts; the oldest receipt is evicted.
    updates: VecDeque<(Query, Proven)>,
}

/// The subscription at one peer.
#[derive(Clone, Debug, Default)]
struct Feed {
    /// Whether the peer accepts subscriptions.
    can_push: bool,
    /// The ID of the latest subscription; 0 if there was none.
    id: u64,
    /// The keys of that subscription.
    keys: Vec<StateKey>,
    /// The sequence number of the next push; `None` if pushes are ignored until the renewal.
    sequence: Option<u64>,
    /// The state root and the entries of the previous push.
    previous: Option<(Hash, Vec<Option<Box<StateEntry>>>)>,
    /// This node's height when the lease began. A peer that stays below it loses the lease.
    min_height: Height,
    has_lease: bool,
    /// When to probe or subscribe again.
    renew_at: Option<Time>,
}

impl Subscriber {
    pub(super) fn take_update(&mut self) -> Option<(Query, Proven)> {
        self.updates.pop_front()
    }

    pub(super) fn add_peer(&mut self, now: Time, link: LinkId) {
        let renew_at = (!self.is_empty()).then_some(now);
        self.feeds.insert(link, Feed { renew_at, ..Feed::default() });
    }

    pub(super) fn remove_peer(&mut self, link: LinkId) {
        self.feeds.remove(&link);
    }

    /// Subscribes again at all peers, because pushes may have been unreadable.
    pub(super) fn renew(&mut self, now: Time) {
        if !self.is_empty() {
            self.feeds.values_mut().for_each(|feed| feed.suspend(now));
        }
    }

    /// Whether this peer pushes, so that it need not be polled for headers.
    pub(super) fn has_lease(&self, link: LinkId) -> bool {
        self.feeds.get(&link).is_some_and(|feed| feed.has_lease)
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        self.feeds.values().filter_map(|feed| feed.renew_at).min()
    }

    fn is_empty(&self) -> bool {
        self.keys.is_empty() && self.table.is_none()
    }

    /// Whether a round of the subscribed table is neither reported nor too old.
    fn is_new(&self, round: Round) -> bool {
        let is_forgotten = self.rounds.len() == ROUNDS && self.rounds.first() > Some(&round);
        !is_forgotten && !self.rounds.contains(&round)
    }

    /// Reports a proof, if it is a new receipt of the subscribed table.
    pub(super) fn report_receipt(&mut self, query: Query, proven: Proven) {
        let Query::Receipt { table, round, .. } = query else { return };
        if self.table != Some(table) || !self.is_new(round) {
            return;
        }
        self.rounds.insert(round);
        if self.rounds.len() > ROUNDS {
            self.rounds.pop_first();
        }
        if self.updates.len() >= ROUNDS {
            let is_receipt = |(_, proven): &(Query, Proven)| matches!(proven, Proven::Receipt(..));
            if let Some(oldest) = self.updates.iter().position(is_receipt) {
                self.updates.remove(oldest);
            }
        }
        self.updates.push_back((query, proven));
    }
}

impl Feed {
    /// Ignores the peer's pushes, and subscribes again at `at`.
    fn suspend(&mut self, at: Time) {
        (self.sequence, self.previous, self.has_lease) = (None, None, false);
        self.renew_at = Some(at);
    }
}

impl Light {
    /// Replaces the subscription: the state entries with these `keys`, and the receipts of the
    /// rolls at `table` from the latest one on. Pass nothing to unsubscribe.
    ///
    /// What peers push arrives as [`Notice::Pushed`]. The entries of all keys are reported together,
    /// with one header, whether or not they have changed. They replace entries that were not polled,
    /// and are never older than earlier ones. Each receipt is reported once. With four or more
    /// validators, it takes a query unless the table's key is subscribed too.
    ///
    /// The subscription outlasts links, epochs and the table. See also
    /// [`is_subscribed`](Self::is_subscribed).
    pub fn subscribe(
        &mut self,
        now: Time,
        keys: List<StateKey, SUBSCRIBED_KEYS>,
        table: Option<TableId>,
    ) {
        let _hooks = self.hooks.enter();
        self.now = now;
        let subscriber = &mut self.subscriber;
        if self.halted.is_some() || (&subscriber.keys[..], subscriber.table) == (&keys[..], table) {
            return;
        }
        if subscriber.table != table {
            subscriber.rounds.clear();
            subscriber.saw_no_roll = false;
        }
        subscriber.updates.retain(|(query, _)| {
            matches!(query, Query::Receipt { .. }) && subscriber.table == table
        });
        (subscriber.keys, subscriber.table, subscriber.has_reported) =
            (keys.into_vec(), table, false);
        subscriber.height = self.follower.height();
        subscriber.feeds.values_mut().for_each(|feed| feed.suspend(now));
        self.run_until_idle();
    }

    /// Whether a peer keeps the subscribed entries up to date. If not, use [`ask`](Self::ask).
    pub fn is_subscribed(&self) -> bool {
        let subscriber = &self.subscriber;
        self.halted.is_none()
            && subscriber.has_reported
            && subscriber.feeds.values().any(|feed| feed.has_lease)
    }

    /// Sends the probes and subscriptions that are due. Returns whether there were any.
    pub(super) fn drive_subscription(&mut self) -> bool {
        let (now, subscriber) = (self.now, &mut self.subscriber);
        let is_empty = subscriber.is_empty();
        let due =
            subscriber.feeds.iter_mut().find(|(_, feed)| feed.renew_at.is_some_and(|at| at <= now));
        let Some((&link, feed)) = due else { return false };
        feed.suspend(now + LEASE);
        if is_empty {
            feed.renew_at = None;
        }
        if !feed.can_push {
            if !is_empty {
                self.unicast(link, &PUSH_PROBE);
            }
            return true;
        }
        // As in queries, the epoch's rules prove that a key of later rules is absent.
        let is_known = |key: &&StateKey| key.min_rules() <= self.follower.rules();
        feed.keys = subscriber.keys.iter().filter(is_known).copied().collect();
        (feed.id, feed.min_height) = (feed.id + 1, self.follower.height());
        feed.sequence = (!is_empty).then_some(0);
        let from = match subscriber.rounds.last() {
            Some(last) => Some(last.next()),
            None if subscriber.saw_no_roll => Some(Round(0)),
            None => None,
        };
        let subscription = Subscription {
            id: feed.id,
            above: feed.min_height,
            keys: List::new(feed.keys.clone()).expect("a subset of the keys"),
            table: subscriber.table,
            from,
        };
        self.send(link, Lane::Control, true, PushMessage::Subscribe(subscription).encode());
        true
    }

    pub(super) fn on_push_message(&mut self, link: LinkId, message: PushMessage) {
        let (now, is_empty) = (self.now, self.subscriber.is_empty());
        let is_distrusted = self.distrusts(link);
        let Some(feed) = self.subscriber.feeds.get_mut(&link) else { return };
        match message {
            PushMessage::Offer => {
                if !core::mem::replace(&mut feed.can_push, true) && !is_empty {
                    feed.suspend(now);
                }
            }
            PushMessage::Directory(entries) if self.wants_directory => {
                let mut entries = entries.into_vec();
                entries.retain(|(_, endpoint)| is_page_endpoint(endpoint));
                self.notify(Notice::Directory(entries));
                self.mesh.handle(now, mesh::Input::Spent { link, work: DIRECTORY_COST });
            }
            PushMessage::Directory(_) => self.penalise(link, Fault::Unsolicited),
            // Another light node can only send this after an offer.
            PushMessage::Subscribe(_) => self.penalise(link, Fault::Unsolicited),
            PushMessage::Push(push) if push.id == 0 || push.id > feed.id => {
                self.penalise(link, Fault::Unsolicited);
            }
            // It was sent before the peer had the latest subscription.
            PushMessage::Push(push) if push.id < feed.id || feed.sequence.is_none() => {}
            PushMessage::Push(push) if Some(push.sequence) != feed.sequence || is_distrusted => {
                feed.suspend(now + RETRY_DELAY);
            }
            // Other players decide how often the subscribed entries change.
            PushMessage::Push(_) if self.mesh.is_throttled(now, link, Work::Requests) => {
                feed.suspend(now + RETRY_DELAY);
            }
            PushMessage::Push(push) => {
                let quorum = self.follower.validators().quorum();
                let work = (quorum * (1 + RECEIPT_COST * push.receipts.len())) as u64;
                self.mesh.charge(now, link, Work::Requests, work);
                let before = self.follower.height();
                let result = self.on_push(link, *push);
                if self.follower.lacks_end() {
                    self.request_epoch_end();
                }
                self.report_progress(before);
                match result {
                    Ok(()) => {}
                    Err(FollowError::Unproven(fault)) => self.penalise(link, fault),
                    Err(FollowError::Halt(halt)) => self.halt(halt),
                }
            }
        }
    }

    /// Verifies the next push of a peer, and reports what is new.
    fn on_push(&mut self, link: LinkId, push: Push) -> Result<(), FollowError> {
        let Push { sequence, header_chain, entries, receipts, .. } = push;
        let query = Query::Headers;
        let headers = Response { query, header_chain: Some(header_chain), found: Found::Headers };
        let verified = self.follower.accept(&query, Height(0), headers)?;
        let Some(feed) = self.subscriber.feeds.get_mut(&link) else { return Ok(()) };
        let Verified::Proven(Proven::Headers(header)) = verified else {
            // One of the two nodes is in an earlier epoch.
            feed.suspend(self.now + LEASE);
            return Ok(());
        };
        let invalid = FollowError::Unproven(Fault::BadBlock);
        if entries.len() != feed.keys.len() {
            return Err(invalid);
        }
        let root = header.commitments.state;
        let previous = feed.previous.take().into_iter();
        let mut previous = previous
            .flat_map(|(root, entries)| entries.into_iter().map(move |entry| (root, entry)));
        let proofs = entries.into_vec().into_iter().zip(&feed.keys);
        let entries = proofs.map(|(proof, key)| proof.verify(key, &root, previous.next()));
        let entries: Vec<_> = entries.collect::<Option<_>>().ok_or(invalid)?;
        (feed.sequence, feed.previous) = (Some(sequence + 1), Some((root, entries.clone())));
        let entries: Entries = feed.keys.iter().copied().zip(entries).collect();
        if header.height >= feed.min_height {
            (feed.min_height, feed.has_lease) = (self.follower.height(), true);
            feed.renew_at = Some(self.now + LEASE);
        }
        for receipt in receipts.into_vec() {
            self.on_pushed_receipt(link, receipt, &header, &entries)?;
        }
        self.subscriber.saw_no_roll |= self.subscriber.rounds.is_empty();
        self.report_entries(&header, entries);
        Ok(())
    }

    fn on_pushed_receipt(
        &mut self,
        link: LinkId,
        receipt: Receipt,
        header: &Header,
        entries: &Entries,
    ) -> Result<(), FollowError> {
        let (table, round) = (receipt.claim.table, receipt.claim.round);
        if self.subscriber.table != Some(table) {
            return Err(FollowError::Unproven(Fault::Unsolicited));
        }
        if !self.subscriber.is_new(round) {
            return Ok(());
        }
        let query = Query::Receipt { table, round, player: None };
        let answer =
            Response { query, header_chain: None, found: Found::Receipt(Box::new(receipt)) };
        let Verified::Proven(proven) = self.follower.accept(&query, Height(0), answer)? else {
            return Ok(());
        };
        let settlement = match &proven {
            Proven::Receipt(receipt, roll) if self.may_be_redrawn(receipt) => {
                match entries.get(&StateKey::Table(table)) {
                    Some(entry) => Settlement::of(roll, header, entry.as_deref()),
                    None => Settlement::Unknown,
                }
            }
            Proven::Headers(_) | Proven::Entry(..) | Proven::Receipt(..) => Settlement::Confirmed,
        };
        match settlement {
            Settlement::Confirmed => self.subscriber.report_receipt(query, proven),
            Settlement::Void => return Err(FollowError::Unproven(Fault::BadBlock)),
            Settlement::Unknown if self.internal.len() < ROUNDS => {
                self.mesh.charge(self.now, link, Work::Requests, QUERY_COST);
                self.request_once(query);
            }
            Settlement::Pending | Settlement::Unknown => {}
        }
        Ok(())
    }

    fn report_entries(&mut self, header: &Header, mut entries: Entries) {
        let subscriber = &mut self.subscriber;
        if header.height < subscriber.height
            || (header.height == subscriber.height && subscriber.has_reported)
        {
            return;
        }
        (subscriber.height, subscriber.has_reported) = (header.height, true);
        subscriber.updates.retain(|(query, _)| matches!(query, Query::Receipt { .. }));
        for key in subscriber.keys.iter().copied().collect::<SortedSet<_>>() {
            let proven = Proven::Entry(Box::new(*header), entries.remove(&key).flatten());
            self.mutes.note(&Query::Entry(key), &proven);
            subscriber.updates.push_back((Query::Entry(key), proven));
        }
    }
}
