//! Requests single blocks by their hashes, from one neighbour after another.

use alloc::vec::Vec;
use core::time::Duration;

use crate::block::{BlockHash, View};
use crate::collections::SortedSet;
use crate::consensus::{Block, Consensus, Message, Output, Request};
use crate::identity::PeerId;
use crate::link::{Fault, LinkId};
use crate::time::Time;
use crate::wire::limits::VIEW_WINDOW;

#[derive(Clone, Debug)]
pub(super) struct Wanted {
    pub(super) ask_at: Time,
    tries: usize,
    /// When a certificate or vote last referred to it.
    named: Time,
    /// The neighbour to ask first.
    first: Option<LinkId>,
    /// The latest view that has needed it as an ancestor, and so has caused extra requests.
    urgent_in: Option<View>,
    /// Neighbours that requested it from this node, and are sent it when it arrives.
    pub(super) asked_by: SortedSet<LinkId>,
}

/// Maximum number of missing blocks that are requested concurrently.
pub(super) const WANTED: usize = 16;

/// Maximum number of doublings of the delay between requests for one block.
const MAX_DOUBLINGS: usize = 4;

/// Attempts to fetch a block before giving up, until it is referenced again.
const TRIES: usize = 64;

impl Consensus {
    /// Requests a block until it arrives. The first request is sent within `wait`.
    pub(in crate::consensus) fn request_block(&mut self, hash: BlockHash, wait: Duration) {
        let (named, ask_at) = (self.now, self.now + wait);
        if let Some(wanted) = self.sync.wanted.get_mut(&hash) {
            wanted.named = named;
            if wanted.tries == 0 {
                wanted.ask_at = wanted.ask_at.min(ask_at);
            }
            return;
        }
        if self.sync.wanted.len() >= WANTED {
            let oldest = self.sync.wanted.iter().min_by_key(|(_, wanted)| wanted.named);
            let Some((&victim, oldest)) = oldest else { return };
            if oldest.named >= named {
                return;
            }
            self.sync.wanted.remove(&victim);
        }
        let (first, urgent_in, asked_by) = (None, None, SortedSet::new());
        let wanted = Wanted { ask_at, tries: 0, named, first, urgent_in, asked_by };
        self.sync.wanted.insert(hash, wanted);
    }

    /// Requests a block at once, from this neighbour first.
    pub(in crate::consensus) fn request_block_from(&mut self, hash: BlockHash, link: LinkId) {
        self.request_block(hash, Duration::ZERO);
        if let Some(wanted) = self.sync.wanted.get_mut(&hash) {
            wanted.first.get_or_insert(link);
        }
    }

    /// Sends one extra request for a wanted block to voters of the tip, whose proposer may be
    /// withholding it. A leader cannot wait for the usual requests without losing its view.
    pub(in crate::consensus) fn request_block_from_voters(&mut self, hash: BlockHash) {
        let Some((wanted, tip)) = self.sync.wanted.get_mut(&hash).zip(self.highest.as_ref()) else {
            return;
        };
        if wanted.urgent_in.replace(self.view) == Some(self.view) {
            return;
        }
        let proposer = self.validators.leader(tip.view);
        let voters = tip.votes().map(|vote| vote.voter).filter(|voter| *voter != proposer);
        let mut links: Vec<LinkId> =
            voters.filter_map(|voter| self.sync.route_to(self.validators.peer(voter)?)).collect();
        // Nearly half of the voters may be faulty, and each response is a whole block.
        let count = if self.sync.has_radio { 1 } else { self.validators.faults().clamp(2, 4) };
        for _ in 0..links.len().min(count) {
            // In a fixed order, the same faulty voters would be asked every time.
            let link = links.swap_remove(self.rng.below(links.len() as u64) as usize);
            let message = Message::Request(Request::Block { hash });
            self.outputs.push_back(Output::Send { link, message });
        }
    }

    /// Sends one extra request for an ancestor of the proposal to its leader, which must have it.
    /// The usual requests may have backed off while the block's own proposer withheld it.
    pub(in crate::consensus) fn request_block_from_leader(&mut self, hash: BlockHash) {
        let Some(wanted) = self.sync.wanted.get_mut(&hash) else { return };
        let is_new = wanted.urgent_in.replace(self.view) != Some(self.view);
        // The first of the usual requests goes to the leader.
        if !is_new || wanted.tries == 0 || self.sync.has_radio {
            return;
        }
        let leader = self.validators.peer(self.validators.leader(self.view));
        if let Some(link) = leader.and_then(|leader| self.sync.route_to(leader)) {
            let message = Message::Request(Request::Block { hash });
            self.outputs.push_back(Output::Send { link, message });
        }
    }

    /// Notes whether this node has a radio link.
    pub(crate) const fn set_radio(&mut self, has_radio: bool) {
        self.sync.has_radio = has_radio;
    }

    pub(super) fn request_wanted(&mut self) {
        let now = self.now;
        let tree = &self.tree;
        self.sync.wanted.retain(|hash, wanted| tree.header(hash).is_none() && wanted.tries < TRIES);
        if self.sync.wanted.values().all(|wanted| wanted.ask_at > now) {
            return;
        }
        let links: Vec<LinkId> = self.signers_first();
        for (hash, wanted) in &mut self.sync.wanted {
            if wanted.ask_at > now {
                continue;
            }
            // A large block takes seconds on a slow link, and requesting it from everybody makes
            // that worse.
            let doublings = wanted.tries.min(MAX_DOUBLINGS) as u32;
            wanted.ask_at = now + self.pacemaker.reply_timeout() / 2 * (1 << doublings);
            let first = wanted.first.take().filter(|link| links.contains(link));
            let next = first.or_else(|| links.get(wanted.tries % links.len().max(1)).copied());
            if let Some(link) = next {
                let message = Message::Request(Request::Block { hash: *hash });
                self.outputs.push_back(Output::Send { link, message });
            }
            wanted.tries += 1;
        }
    }

    /// Neighbours in the order in which to request a block: the leader, voters of the highest
    /// notarization, the others.
    fn signers_first(&self) -> Vec<LinkId> {
        let voters = self.highest.iter().flat_map(|tip| tip.votes()).map(|vote| vote.voter);
        let signers: SortedSet<PeerId> =
            voters.filter_map(|voter| self.validators.peer(voter)).collect();
        let leader = self.validators.peer(self.validators.leader(self.view));
        let mut links: Vec<_> = self.sync.links.iter().map(|(id, link)| (*id, link.peer)).collect();
        links.sort_by_key(|(_, peer)| (Some(*peer) != leader, !signers.contains(peer)));
        links.into_iter().map(|(id, _)| id).collect()
    }

    pub(super) fn on_block(&mut self, link: LinkId, block: Block) {
        let hash = block.hash();
        // A leader can name any hash, and blocks are pruned by view: one far ahead would stay
        // forever.
        let is_in_window = block.header.view.0 <= self.view.0 + VIEW_WINDOW;
        if !self.sync.wanted.contains_key(&hash) || !is_in_window {
            return;
        }
        if !block.is_intact() {
            return self.blame(link, Fault::BadBlock);
        }
        if !self.accept_as_proposal(&block) {
            return self.blame(link, Fault::BadBlock);
        }
        self.insert(block);
    }

    /// Stops requesting a block that has arrived, and forwards it to neighbours waiting for it.
    pub(in crate::consensus) fn deliver_wanted(&mut self, hash: &BlockHash, block: &Block) {
        let wanted = self.sync.wanted.remove(hash);
        for link in wanted.into_iter().flat_map(|wanted| wanted.asked_by) {
            self.respond(link, Message::Block(block.clone()));
        }
    }
}
