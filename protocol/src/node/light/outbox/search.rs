//! Searches final blocks for transactions whose nonce is used, but whose proof has not arrived.
//!
//! Peers are asked in turn for the [`BlockLeaves`] above the last height at which the nonce was
//! unused. These prove a transaction's absence as well as its inclusion.

use alloc::vec::Vec;
use core::time::Duration;

use super::sent::Sent;
use super::{Outbox, Output, POLL_INTERVAL, STATUS_TIMEOUT};
use crate::block::Height;
use crate::chain::Item;
use crate::event::LinkId;
use crate::light::BlockLeaves;
use crate::node::common::extension::{Extension, Names};
use crate::time::Time;

/// The timeout for one request to one peer.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The delay after a peer has lacked the blocks. It may be catching up.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The number of failed requests per peer after which a search ends. Counting requests instead of
/// time lets a search outlast an outage, or a phone's sleep.
const ATTEMPTS_PER_PEER: usize = 4;
/// The number of timeouts in which silent peers can still prove a recent block.
const ATTEMPTS_WHILE_SILENT: usize = 10;

/// The search for the blocks above one height.
#[derive(Clone, Debug, Default)]
pub(super) struct Search {
    /// The first height that is needed; `None` if there is nothing to search for.
    from: Option<Height>,
    /// The peer that was asked last.
    link: Option<LinkId>,
    /// When its request counts as failed.
    timeout: Option<Time>,
    failures: usize,
}

impl Outbox {
    /// Records a peer's capabilities. A search may have waited for them.
    pub(crate) fn on_capabilities(&mut self, now: Time, link: LinkId, names: Names) {
        #[cfg(test)]
        let names = if self.ignores_capabilities { Names::default() } else { names };
        let Some(peer) = self.peers.get_mut(&link) else { return };
        let is_first = peer.serves_leaves().is_none();
        peer.capabilities.set(names);
        let serves_leaves = peer.serves_leaves() == Some(true);
        if is_first && self.search.link.is_none() {
            self.search.timeout = if serves_leaves {
                // No peer has been asked yet, so this one is asked at once.
                None
            } else {
                self.search.timeout.min(Some(now + STATUS_TIMEOUT))
            };
        }
    }

    /// Whether the search waits for the blocks from this height on.
    pub(crate) fn needs_leaves(&self, from: Height) -> bool {
        self.search.from == Some(from)
    }

    /// Notes that a peer has not proved the requested blocks.
    pub(crate) fn on_missing_leaves(&mut self, now: Time, link: LinkId) {
        if self.search.link == Some(link) {
            self.search.timeout = self.search.timeout.min(Some(now + RETRY_DELAY));
        }
    }

    /// Looks for the transactions in verified blocks.
    pub(crate) fn on_leaves(&mut self, page: &BlockLeaves) {
        let mut found = Vec::new();
        for (id, sent) in &mut self.sent {
            let leaf = Item::Transaction(sent.transaction.signed()).leaf();
            for (header, leaves) in page.blocks() {
                if leaves.contains(&leaf) {
                    found.push((*id, header.height));
                } else if header.height == sent.searched.next() {
                    sent.searched = header.height;
                }
            }
        }
        for (id, height) in found {
            self.finish(&id, height);
        }
    }

    /// Sends the next request if it is due, or ends a search that no peer can serve.
    pub(super) fn drive_search(&mut self) {
        // The usual proof may be just behind that of the account.
        let wanted = self.sent.values().filter(|sent| {
            sent.used.is_some_and(|used| {
                self.now >= used.at + POLL_INTERVAL && sent.searched < used.height
            })
        });
        // A recent transaction must not wait for the search for an old one.
        let from = wanted.map(|sent| sent.searched.next()).max();
        if from != self.search.from {
            self.search = Search { from, link: self.search.link, ..Search::default() };
        }
        let Some(from) = from else { return };
        if self.peers.is_empty() || self.search.timeout.is_some_and(|at| self.now < at) {
            return;
        }
        self.search.failures += usize::from(self.search.timeout.is_some());
        if self.search.failures >= self.max_failures(from) {
            self.search = Search::default();
            for id in self.ids() {
                if self.sent.get(&id).is_some_and(|sent| sent.searched.next() == from) {
                    self.resolve_without_proof(&id);
                }
            }
            return;
        }
        let with = |capability| {
            let peers = self.peers.iter();
            peers.filter(move |(_, peer)| peer.serves_leaves() == capability).map(|(link, _)| *link)
        };
        let later = with(Some(true)).find(|link| Some(*link) > self.search.link);
        self.search.link = later.or_else(|| with(Some(true)).next());
        let are_all_older = with(Some(false)).count() == self.peers.len();
        self.search.timeout =
            Some(self.now + if are_all_older { STATUS_TIMEOUT } else { REQUEST_TIMEOUT });
        let request = |link| Output::Request(link, Extension::AskLeaves(from));
        self.outputs.extend(self.search.link.map(request));
        self.outputs.extend(with(None).map(Output::Probe));
    }

    /// The number of timeouts after which the search from this height ends.
    fn max_failures(&self, from: Height) -> usize {
        let servers =
            self.peers.values().filter(|peer| peer.serves_leaves() != Some(false)).count();
        let is_unanswered = |sent: &Sent| {
            sent.searched.next() == from && sent.statuses.values().all(Option::is_none)
        };
        let awaits_proof = self.sent.values().any(is_unanswered);
        (ATTEMPTS_PER_PEER * servers).max(if awaits_proof { ATTEMPTS_WHILE_SILENT } else { 1 })
    }
}
