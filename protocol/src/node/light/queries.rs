//! Polls peers for headers, and answers queries with verified proofs.
//!
//! No single peer can hold this node back. Header requests go to the peers in turn. A query goes to
//! one peer after another until one proves an answer, and a peer that does not moves to the back of
//! that order. New peers start at the back of both orders, so reconnecting gains nothing. A peer
//! that sends an invalid proof is disconnected.
//!
//! Proofs of a later epoch cannot be verified until this epoch's end is known. While that is being
//! requested, a query that every peer has failed waits, and starts again in the new epoch.
//!
//! A peer whose receipt may be of a redrawn roll must also prove the roll's table; see
//! [`Settlement`].

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::vec::Vec;
use core::time::Duration;

use super::Light;
use super::outbox::POLL_INTERVAL;
use crate::beacon::threshold;
use crate::block::{Header, Height, View};
use crate::chain::{StateEntry, StateKey};
use crate::collections::SortedSet;
use crate::consensus::branches::is_jump;
use crate::event::{Action, Fault, LinkId, Notice};
use crate::identity::PeerId;
use crate::light::{
    FollowError, Follower, Found, Proven, Query, Request, Response, Settlement, Unavailable,
    Verified,
};
use crate::light::{QueryError, RequestId};
use crate::mesh::Mesh;
use crate::node::common::neighbours::NeighbourHeights;
use crate::node::common::packet::{Packet, READS_SLICES};
use crate::receipt::{Receipt, Trust};
use crate::time::Time;

/// The number of entries above which a full bucket is a wasteful proof of absence.
const LARGE_BUCKET_ENTRIES: usize = 64;
/// The interval between header requests while new headers arrive.
pub(super) const MIN_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The limit of that interval, which doubles while none arrive.
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(16);
/// The timeout for one request to one peer.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for an account that a transaction waits for, if another peer can be asked. Four
/// round trips are added.
const ACCOUNT_TIMEOUT: Duration = Duration::from_millis(1_500);
/// The timeout for a query, across all peers.
const QUERY_TIMEOUT: Duration = Duration::from_secs(20);
/// The maximum number of pending queries from the driver.
const MAX_QUERIES: usize = 64;

/// A connected full node.
#[derive(Clone, Debug, Default)]
pub(super) struct Peer {
    /// Its place in the order for queries; the lowest is asked first.
    query_turn: u64,
    /// Its place in the order for periodic header requests.
    poll_turn: u64,
    /// Whether requesting the network key from it again would be useless.
    pub(super) was_asked_for_key: bool,
    /// Whether this node has announced to it that it reads bucket slices.
    sends_slices: bool,
    /// The outstanding header request: this node's height, and the time when it was sent.
    request: Option<(Height, Time)>,
    /// Until when its first proof is awaited, if it has sent none.
    awaited_until: Option<Time>,
}

/// A pending query.
#[derive(Clone, Debug)]
pub(super) struct PendingQuery {
    query: Query,
    /// The query in the last request; see [`request_for`].
    asked: Query,
    deadline: Time,
    request: Option<SentRequest>,
    tried: SortedSet<LinkId>,
    last_error: QueryError,
    /// The receipt whose table was requested last.
    receipt: Option<Proven>,
    /// Of the receipts that no table could confirm, that of the highest block, which supersedes the
    /// others. It is the answer once all peers have been tried.
    unconfirmed: Option<(Height, Proven)>,
}

/// A query's outstanding request.
#[derive(Clone, Copy, Debug)]
struct SentRequest {
    link: LinkId,
    /// The lowest height of an acceptable proof: usually this node's when the request was sent.
    min_height: Height,
    timeout: Time,
}

impl Light {
    /// Starts a query, which tries one peer after another. [`Notice::Answered`] has the
    /// result.
    ///
    /// # Errors
    ///
    /// Fails if the node has halted or too many queries are pending.
    pub fn ask(&mut self, now: Time, query: Query) -> Result<RequestId, QueryError> {
        let _hooks = self.hooks.enter();
        self.now = now;
        if self.halted.is_some() {
            return Err(QueryError::Halted);
        }
        if self.queries.len() - self.internal.len() >= MAX_QUERIES {
            return Err(QueryError::Full);
        }
        let id = self.add_query(query);
        self.run_until_idle();
        Ok(id)
    }

    /// A peer that has sent a proof counts as level, because its headers came with it.
    pub(in crate::node) fn neighbour_heights(&self) -> NeighbourHeights {
        let _hooks = self.hooks.enter();
        if self.keyring.is_left_out() {
            return NeighbourHeights::default();
        }
        let mut answered = self.peers.iter().filter(|(_, peer)| peer.awaited_until.is_none());
        let validators = answered.clone().filter(|(link, _)| self.is_validator_link(**link));
        NeighbourHeights {
            sources: self.peers.len(),
            is_level_with_quorum: validators.count() >= self.follower.validators().quorum(),
            claimed: answered.next().map(|_| self.follower.height()),
            vouched: None,
        }
    }

    pub(super) fn add_query(&mut self, requested: Query) -> RequestId {
        let (id, now) = (self.next_query, self.now);
        self.next_query = RequestId(id.0 + 1);
        let query = PendingQuery {
            query: requested,
            asked: requested,
            deadline: now + QUERY_TIMEOUT,
            request: None,
            tried: SortedSet::new(),
            last_error: QueryError::NoNeighbour,
            receipt: None,
            unconfirmed: None,
        };
        self.queries.insert(id, query);
        id
    }

    /// Requests headers from the next peer if a poll is due. Returns whether one was.
    pub(super) fn poll_headers(&mut self) -> bool {
        if self.now < self.poll_at || self.peers.is_empty() {
            return false;
        }
        if self.outbox.is_busy() {
            self.poll_interval = POLL_INTERVAL;
        }
        self.poll_at = self.now + self.poll_interval;
        self.poll_interval = (self.poll_interval * 2).clamp(MIN_POLL_INTERVAL, MAX_POLL_INTERVAL);
        let turn = self.next_turn();
        // Pushes skip blocks that change no subscribed entry, but the outbox waits for any block.
        let is_polled = |link| self.outbox.is_busy() || !self.subscriber.has_lease(link);
        let peers = self.peers.iter_mut().filter(|(link, _)| is_polled(**link));
        if let Some((&link, peer)) = peers.min_by_key(|(_, peer)| peer.poll_turn) {
            peer.poll_turn = turn;
            self.request_headers(link);
        }
        true
    }

    pub(super) fn request_headers(&mut self, link: LinkId) {
        let (above, now) = (self.follower.height(), self.now);
        let Some(peer) = self.peers.get_mut(&link) else { return };
        if peer.request.is_some_and(|(_, since)| now < since + REQUEST_TIMEOUT) {
            return;
        }
        // A request that is still outstanding here has timed out.
        if peer.request.replace((above, now)).is_some() {
            self.demote(link);
        }
        self.unicast(link, &Packet::AskLight(Request { above, query: Query::Headers }));
    }

    /// Sends queries to peers, and fails those that no peer can answer. Returns whether it must
    /// be called again.
    pub(super) fn drive_queries(&mut self) -> bool {
        let now = self.now;
        let pending_end = self.pending_end();
        let mut has_sent = false;
        for id in self.queries.keys().copied().collect::<Vec<_>>() {
            let Some(query) = self.queries.get_mut(&id) else { continue };
            if let Some(SentRequest { link, timeout, .. }) = query.request {
                if now < timeout && now < query.deadline {
                    continue;
                }
                query.request = None;
                query.tried.insert(link);
                query.last_error = QueryError::TooSlow;
                // The query's own timeout may have left this peer too little time.
                if now >= timeout {
                    self.demote(link);
                }
            }
            let Some(query) = self.queries.get_mut(&id) else { continue };
            let untried = self.peers.iter().filter(|(link, _)| !query.tried.contains(link));
            let has_spare_peer = untried.clone().count() > 1;
            let next = untried.min_by_key(|(_, peer)| peer.query_turn).map(|(link, _)| *link);
            let is_over = now >= query.deadline;
            let awaits_end = pending_end.is_some_and(|end| end != id);
            match next {
                Some(link) if !is_over => {
                    let above = self.follower.height();
                    // Otherwise a host whose laptop has been closed delays a payment by seconds.
                    let is_urgent = has_spare_peer
                        && matches!(
                            self.internal.get(&id),
                            Some(Query::Entry(StateKey::Account(_)))
                        );
                    let timeout =
                        if is_urgent { account_timeout(&self.mesh, link) } else { REQUEST_TIMEOUT };
                    query.request =
                        Some(SentRequest { link, min_height: above, timeout: now + timeout });
                    let requested = request_for(query.query, &self.follower);
                    query.asked = requested;
                    self.unicast(link, &Packet::AskLight(Request { above, query: requested }));
                    has_sent = true;
                }
                // The query has timed out, or all peers have been tried.
                _ if is_over || (query.last_error != QueryError::NoNeighbour && !awaits_end) => {
                    let answer = match query.unconfirmed.take() {
                        Some((_, receipt)) => Ok(receipt),
                        None => Err(query.last_error),
                    };
                    self.queries.remove(&id);
                    self.answer(id, answer);
                }
                // It waits for a first peer, or for the end of the epoch.
                _ => {}
            }
        }
        has_sent || self.pending_end() != pending_end
    }

    /// Returns the pending query for the end of the current epoch.
    fn pending_end(&self) -> Option<RequestId> {
        self.internal.iter().find(|(_, query)| is_end(query)).map(|(id, _)| *id)
    }

    pub(super) fn on_answer(&mut self, link: LinkId, mut answer: Response) {
        let requested = answer.query;
        let mut min_height = None;
        let mut ids: Vec<RequestId> = Vec::new();
        if requested == Query::Headers {
            let peer = self.peers.get_mut(&link);
            min_height = peer.and_then(|peer| peer.request.take()).map(|(height, _)| height);
        }
        for (id, query) in &self.queries {
            if let Some(request) = query.request
                && (request.link, query.asked) == (link, requested)
            {
                min_height = min_height.max(Some(request.min_height));
                ids.push(*id);
            }
        }
        // Ignore late responses.
        let Some(min_height) = min_height else { return };
        if self.distrusts(link) {
            return self.retry_elsewhere(&ids, QueryError::Unavailable(Unavailable::Behind));
        }
        if self.request_slices(link, &answer.found) && !matches!(answer.found, Found::Absent(_)) {
            // Retry; the proof now fits.
            for (_, query) in self.queries.iter_mut().filter(|(id, _)| ids.contains(id)) {
                query.request = None;
            }
            return;
        }
        if self.distrusts_after_end(link, &answer.found) {
            answer.header_chain = None;
        }
        let before = self.follower.height();
        let epoch = self.follower.epoch();
        // A validator's headers are current even if they are older than this node's tip.
        let checked = match &answer.header_chain {
            Some(headers) if self.is_validator_link(link) => {
                self.follower.check_earlier(headers, true)
            }
            Some(_) | None => Ok(()),
        };
        let verified = checked.and_then(|()| self.follower.accept(&requested, min_height, answer));
        if self.follower.epoch() != epoch {
            self.enter_epoch();
            self.keyring.begin_handover(self.now);
            self.cancel_epoch_end();
            self.queries.values_mut().for_each(|query| query.tried.clear());
        }
        if self.follower.lacks_end() {
            self.request_epoch_end();
        }
        self.report_progress(before);
        match verified {
            Ok(Verified::Proven(proven)) => {
                self.peers.entry(link).and_modify(|peer| peer.awaited_until = None);
                self.mutes.note(&requested, &proven);
                for id in ids {
                    self.complete(id, link, &proven);
                }
            }
            Ok(Verified::Nothing(unavailable)) => {
                self.retry_elsewhere(&ids, QueryError::Unavailable(unavailable))
            }
            Err(FollowError::Unproven(fault)) => {
                self.retry_elsewhere(&ids, QueryError::InvalidProofs);
                self.penalise(link, fault);
            }
            Err(FollowError::Halt(halt)) => self.halt(halt),
        }
    }

    /// Whether headers from this link are ignored, because those of a trusted validator are on
    /// their way. Another peer may be on a branch that the validators have abandoned.
    pub(super) fn distrusts(&self, link: LinkId) -> bool {
        let validators = self.follower.validators();
        validators.faults() == 0
            && self.awaits_other(link, |peer| validators.index(&peer).is_some())
    }

    /// Like [`distrusts`](Self::distrusts), for headers that come with the end of this epoch. The
    /// next epoch's validators count instead.
    fn distrusts_after_end(&self, link: LinkId, found: &Found) -> bool {
        let Found::Entry(entry, _) = found else { return false };
        let StateEntry::End(end) = &**entry else { return false };
        let Some(closing) = end.as_end() else { return false };
        if closing.epoch <= self.follower.epoch() {
            return false;
        }
        let next = closing.validators;
        let tolerates_no_fault = usize::from(threshold(next.len())) == next.len();
        tolerates_no_fault && self.awaits_other(link, |peer| next.contains(&peer))
    }

    /// Whether this link is no validator's, and a validator's first proof is awaited.
    fn awaits_other(&self, link: LinkId, is_validator: impl Fn(PeerId) -> bool) -> bool {
        let is_validator_link = |link| self.mesh.peer(link).is_some_and(&is_validator);
        let is_awaited = |(id, peer): (&LinkId, &Peer)| {
            peer.awaited_until.is_some_and(|until| self.now < until) && is_validator_link(*id)
        };
        !is_validator_link(link) && self.peers.iter().any(is_awaited)
    }

    /// Whether there is a sign that validators which tolerate no fault have left this node's
    /// branch, or this peer's.
    pub(super) fn may_be_on_other_branch(&self, link: LinkId) -> bool {
        let has_jumped =
            self.follower.tip().is_some_and(|tip| is_jump(View(tip.height.0), tip.view));
        self.follower.validators().faults() == 0 && (has_jumped || self.is_validator_link(link))
    }

    pub(super) fn is_validator_link(&self, link: LinkId) -> bool {
        self.mesh.peer(link).is_some_and(|peer| self.follower.validators().index(&peer).is_some())
    }

    /// Answers a query with the proven response to its request.
    fn complete(&mut self, id: RequestId, link: LinkId, proven: &Proven) {
        if matches!(proven, Proven::Entry(_, None)) && self.internal.get(&id).is_some_and(is_end) {
            // This proves only that the epoch had not ended at this peer's height.
            return self.retry_elsewhere(&[id], QueryError::Unavailable(Unavailable::Behind));
        }
        let is_unsure =
            matches!(proven, Proven::Receipt(receipt, _) if self.may_be_redrawn(receipt));
        let Some(query) = self.queries.get_mut(&id) else { return };
        let answer = match proven {
            Proven::Receipt(_, roll) if is_unsure => {
                let requested = Query::Entry(StateKey::Table(roll.table));
                query.asked = requested;
                query.receipt = Some(proven.clone());
                // Any state after the settlement will do.
                let timeout = self.now + REQUEST_TIMEOUT;
                query.request = Some(SentRequest { link, min_height: Height(0), timeout });
                let above = self.follower.height();
                return self.unicast(link, &Packet::AskLight(Request { above, query: requested }));
            }
            Proven::Entry(header, entry) if query.asked != query.query => {
                return self.confirm(id, link, header, entry.as_deref());
            }
            Proven::Headers(header) if query.asked != query.query => {
                if request_for(query.query, &self.follower) == query.query {
                    // The rules have changed meanwhile.
                    query.request = None;
                    return;
                }
                Proven::Entry(header.clone(), None)
            }
            Proven::Headers(_) | Proven::Entry(..) | Proven::Receipt(..) => proven.clone(),
        };
        self.queries.remove(&id);
        self.answer(id, Ok(answer));
    }

    /// Whether a valid receipt has to be compared with its table.
    pub(super) fn may_be_redrawn(&self, receipt: &Receipt) -> bool {
        receipt.may_be_redrawn(Trust::Genesis(self.follower.genesis()))
    }

    /// Compares a query's receipt with the `entry` of its table. Both are from `link`.
    fn confirm(
        &mut self,
        id: RequestId,
        link: LinkId,
        header: &Header,
        entry: Option<&StateEntry>,
    ) {
        let Some(query) = self.queries.get_mut(&id) else { return };
        let Some(Proven::Receipt(receipt, roll)) = query.receipt.take() else { return };
        let settlement = Settlement::of(&roll, header, entry);
        let height = roll.header.height;
        let proven = Proven::Receipt(receipt, roll);
        match settlement {
            Settlement::Confirmed => {
                self.queries.remove(&id);
                self.answer(id, Ok(proven));
            }
            Settlement::Void => {
                self.retry_elsewhere(&[id], QueryError::InvalidProofs);
                self.penalise(link, Fault::BadBlock);
            }
            Settlement::Pending => {
                self.retry_elsewhere(&[id], QueryError::Unavailable(Unavailable::Unsettled))
            }
            Settlement::Unknown => {
                if query.unconfirmed.as_ref().is_none_or(|(highest, _)| *highest < height) {
                    query.unconfirmed = Some((height, proven));
                }
                self.retry_elsewhere(&[id], QueryError::Unavailable(Unavailable::Behind));
            }
        }
    }

    /// Requests compact proofs of absence from a peer, the first time that its response shows a
    /// large bucket. Returns whether it did.
    fn request_slices(&mut self, link: LinkId, found: &Found) -> bool {
        let is_large = matches!(found, Found::Nothing(Unavailable::TooLarge))
            || matches!(found, Found::Absent(part) if part.len() > LARGE_BUCKET_ENTRIES);
        let Some(peer) = self.peers.get_mut(&link) else { return false };
        let is_first = is_large && !core::mem::replace(&mut peer.sends_slices, true);
        if is_first {
            self.unicast(link, &READS_SLICES);
        }
        is_first
    }

    /// Queries the end of the current epoch, unless that query is pending.
    pub(super) fn request_epoch_end(&mut self) {
        self.request_once(Query::Entry(StateKey::End(self.follower.epoch())));
    }

    /// Starts a query for this node's own use, unless it is pending.
    pub(super) fn request_once(&mut self, query: Query) {
        if self.internal.values().all(|pending| *pending != query) {
            let id = self.add_query(query);
            self.internal.insert(id, query);
        }
    }

    /// Drops the query for the end of an epoch that this node has left.
    fn cancel_epoch_end(&mut self) {
        self.queries.retain(|id, _| !self.internal.get(id).is_some_and(is_end));
        self.internal.retain(|_, query| !is_end(query));
    }

    /// Marks the last peer as unable to answer these queries.
    fn retry_elsewhere(&mut self, ids: &[RequestId], last_error: QueryError) {
        for id in ids {
            let Some(query) = self.queries.get_mut(id) else { continue };
            query.last_error = last_error;
            if let Some(SentRequest { link, .. }) = query.request.take() {
                query.tried.insert(link);
                self.demote(link);
            }
        }
    }

    /// Moves a peer to the back of the order for queries.
    fn demote(&mut self, link: LinkId) {
        let turn = self.next_turn();
        self.peers.entry(link).and_modify(|peer| peer.query_turn = turn);
    }

    /// Returns a place behind all peers.
    const fn next_turn(&mut self) -> u64 {
        self.last_turn += 1;
        self.last_turn
    }

    /// Reports the newest header, if it is above `before`.
    pub(super) fn report_progress(&mut self, before: Height) {
        let Some(tip) = self.follower.tip().filter(|tip| tip.height > before) else { return };
        let Header { height, view, time, .. } = *tip;
        let hash = tip.hash();
        self.poll_interval = MIN_POLL_INTERVAL;
        self.poll_at = self.poll_at.min(self.now + self.poll_interval);
        // A header does not include the number of transactions.
        self.notify(Notice::Finalized { height, view, hash, time, transactions: 0 });
        if let Some(kept) = self.follower.kept() {
            self.act(Action::KeepHeaders(kept.into()));
        }
    }

    pub(super) fn answer(&mut self, request: RequestId, answer: Result<Proven, QueryError>) {
        match self.internal.remove(&request) {
            // Any peer can start this query, and its failure would delay the outbox's queries.
            Some(query) if is_end(&query) => {}
            Some(query) => {
                self.outbox.on_proof(&query, &answer);
                if let Ok(proven) = answer {
                    self.subscriber.report_receipt(query, proven);
                }
            }
            None => self.notify(Notice::Answered { request, result: answer }),
        }
    }

    /// The memory that peers can make this node use, excluding headers, in bytes.
    #[cfg(any(test, feature = "fuzzing"))]
    pub(crate) fn held(&self) -> usize {
        let size = |query: &PendingQuery| size_of::<PendingQuery>() + query.tried.len() * 8;
        self.mesh.held() + self.queries.values().map(size).sum::<usize>()
    }

    /// Returns when the next poll is due or the next request or query times out.
    pub(super) fn query_deadline(&self) -> Option<Time> {
        let poll = (!self.peers.is_empty()).then_some(self.poll_at);
        let requests =
            self.queries.values().filter_map(|query| query.request.map(|request| request.timeout));
        self.queries.values().map(|query| query.deadline).chain(requests).chain(poll).min()
    }

    /// Adds a peer behind all others.
    pub(super) fn add_peer(&mut self, link: LinkId) {
        let turn = self.next_turn();
        let awaited_until = Some(self.now + QUERY_TIMEOUT);
        let peer = Peer { query_turn: turn, poll_turn: turn, awaited_until, ..Peer::default() };
        self.peers.insert(link, peer);
    }

    /// Forgets a peer, so that its queries go to others.
    pub(super) fn remove_peer(&mut self, link: LinkId) {
        self.peers.remove(&link);
        for query in self.queries.values_mut() {
            query.tried.remove(&link);
            query.request.take_if(|request| request.link == link);
        }
    }
}

fn account_timeout(mesh: &Mesh, link: LinkId) -> Duration {
    match mesh.peers().find(|peer| peer.link == link).and_then(|peer| peer.round_trip) {
        // On a radio, a proof takes much longer than a round trip.
        Some(round_trip) if !mesh.has_radio() => {
            REQUEST_TIMEOUT.min(ACCOUNT_TIMEOUT + round_trip.saturating_mul(4))
        }
        Some(_) | None => REQUEST_TIMEOUT,
    }
}

const fn is_end(query: &Query) -> bool {
    matches!(query, Query::Entry(StateKey::End(_)))
}

/// The query to send for a caller's query. A key of later rules is never sent, because a peer on an
/// older release would ban this node for it; a header of the current epoch proves its absence.
/// An epoch's end is the exception: it is how this node learns of later rules.
fn request_for(query: Query, follower: &Follower) -> Query {
    match query {
        Query::Entry(StateKey::End(_)) => query,
        Query::Entry(key) if key.min_rules() > follower.rules() => Query::Headers,
        Query::Entry(_) | Query::Headers | Query::Receipt { .. } => query,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::Epoch;

    #[test]
    fn keys_of_later_rules_are_not_requested() {
        let follower = Follower::new(crate::testing::TestChain::new(1, 1).genesis);
        let request = |key| request_for(Query::Entry(key), &follower);
        assert_eq!(
            [StateKey::Applicants, StateKey::Reconfiguration].map(request),
            [Query::Headers; 2]
        );
        let known = [StateKey::Meta, StateKey::End(Epoch(0))];
        assert_eq!(known.map(request), known.map(Query::Entry));
    }
}
