//! Received transactions that wait for a signature check, in the order of arrival on each link.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::Entry;
use crate::chain::{CheckId, TransactionId};
use crate::collections::{SortedMap, SortedSet};
use crate::event::LinkId;

/// The size limit of all parked transactions.
const MAX_BYTES: usize = 3 << 20;
/// The minimum size with which a transaction counts, so that the memo can hold all parked ones.
const MIN_ENTRY_BYTES: usize = 1024;

/// The parked transactions of all links.
#[derive(Clone, Debug, Default)]
pub(super) struct Parked {
    /// No queue is empty.
    queues: SortedMap<LinkId, VecDeque<Entry>>,
    /// The parked ids. One is removed with its first copy.
    ids: SortedSet<(LinkId, TransactionId)>,
    bytes: usize,
}

impl Parked {
    pub(super) const fn is_full(&self) -> bool {
        self.bytes >= MAX_BYTES
    }

    pub(super) fn links(&self) -> Vec<LinkId> {
        self.queues.keys().copied().collect()
    }

    pub(super) fn count(&self, link: LinkId) -> usize {
        self.queues.get(&link).map_or(0, VecDeque::len)
    }

    pub(super) fn contains(&self, link: LinkId, id: TransactionId) -> bool {
        self.ids.contains(&(link, id))
    }

    pub(super) fn first(&self, link: LinkId) -> Option<&Entry> {
        self.queues.get(&link)?.front()
    }

    pub(super) fn set_first_check(&mut self, link: LinkId, check: CheckId) {
        if let Some(first) = self.queues.get_mut(&link).and_then(VecDeque::front_mut) {
            first.check = Some(check);
        }
    }

    pub(super) fn push(&mut self, link: LinkId, entry: Entry) {
        self.ids.insert((link, entry.id));
        self.bytes += entry.bytes();
        self.queues.entry(link).or_default().push_back(entry);
    }

    pub(super) fn pop(&mut self, link: LinkId) -> Option<Entry> {
        let queue = self.queues.get_mut(&link)?;
        let entry = queue.pop_front()?;
        if queue.is_empty() {
            self.queues.remove(&link);
        }
        self.ids.remove(&(link, entry.id));
        self.bytes -= entry.bytes();
        Some(entry)
    }
}

impl Entry {
    fn bytes(&self) -> usize {
        self.signed.size().max(MIN_ENTRY_BYTES)
    }
}
