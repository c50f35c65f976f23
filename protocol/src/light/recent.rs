//! The recent headers that a full node serves to light nodes.

use alloc::collections::VecDeque;

use super::{HeaderChain, MAX_HEADERS};
use crate::block::{Header, Height};
use crate::consensus::Finalization;
use crate::wire::List;

/// The latest finalized headers and the last one's finalization. Fed every finalized block in
/// order.
#[derive(Clone, Debug, Default)]
pub struct Recent {
    /// Oldest first, each the parent of the next; at most [`MAX_HEADERS`], evicting the oldest.
    headers: VecDeque<Header>,
    /// The last header's finalization; `None` if it was finalized as an ancestor, in which case
    /// its descendant follows.
    finalization: Option<Finalization>,
}

impl Recent {
    /// Records a finalized block.
    pub fn note(&mut self, header: &Header, finalization: Option<&Finalization>) {
        if self.headers.back().is_some_and(|newest| newest.hash() != header.parent.hash) {
            self.headers.clear();
        }
        if self.headers.len() == MAX_HEADERS {
            self.headers.pop_front();
        }
        self.headers.push_back(*header);
        self.finalization = finalization.cloned();
    }

    /// The headers above `height`, or only the latest if there are none or too many for one
    /// response.
    pub fn above(&self, height: Height) -> Option<HeaderChain> {
        let finalization = self.finalization.clone()?;
        let newest = *self.headers.back()?;
        // Each epoch has its own signers, so a header chain must not span epochs.
        let is_wanted = |header: &&Header| header.height > height && header.epoch == newest.epoch;
        let headers: alloc::vec::Vec<Header> =
            self.headers.iter().filter(is_wanted).copied().collect();
        let follows = headers.first().is_some_and(|first| first.height == height.next());
        let headers = if follows { headers } else { alloc::vec![newest] };
        Some(HeaderChain { headers: List::new(headers).ok()?, finalization })
    }
}
