//! Catch-up between neighbours: exchanging statuses, requesting missing certificates and blocks,
//! and serving neighbours that lag.
//!
//! Every response is verified by a hash or by a quorum's signatures, so its sender need not be
//! trusted. If a neighbour is slow or does not respond, the next one is tried.

mod finals;
#[cfg(any(test, feature = "simulation"))]
mod self_check;
mod throttle;
mod turns;
mod wanted;

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use super::{Certificate, Consensus, Message, Output, Request, Status};
use crate::block::{BlockHash, Height, ValidatorIndex, View};
use crate::collections::SortedMap;
use crate::identity::{Epoch, PeerId};
use crate::link::LinkId;
use crate::link_map::LinkMap;
use crate::time::Time;
use crate::wire::encode;
use finals::Serving;
use throttle::Throttle;
use turns::Turns;
use wanted::Wanted;

/// The neighbours and the outstanding requests to them.
#[derive(Clone, Debug)]
pub(super) struct Sync {
    links: LinkMap<Link>,
    /// Block requests that their link's [`Throttle`] delays, at most one per link.
    delayed: SortedMap<LinkId, (Time, Serving)>,
    /// The highest [`Link::rank`] assigned.
    last_rank: u64,
    /// Missing blocks that a certificate or a leader's vote refers to. At most
    /// [`wanted::WANTED`]; the least recently referenced is evicted.
    wanted: SortedMap<BlockHash, Wanted>,
    /// Whether this node has a radio link, on which a duplicate block takes a long time.
    pub(super) has_radio: bool,
    /// The single outstanding request for finalized blocks.
    fetch: Option<Fetch>,
    turns: Turns,
    /// The [`Link::backoff`] of a neighbour whose turn has just ended. The next may be as slow.
    inherited_backoff: u32,
    /// The height up to which finalized blocks were received, although they may not be finalized
    /// locally yet, and the sender of the last one.
    received: Height,
    received_from: Option<LinkId>,
    /// Whether block sync is paused for a snapshot download.
    is_paused: bool,
    /// The highest finalized height that a neighbour claims.
    claimed: Option<Height>,
    /// The height of the last block that a neighbour reported as unavailable.
    lacked: Option<Height>,
    /// An upper bound of the views that neighbours claim.
    claimed_view: View,
    /// The single outstanding request for the certificate of a higher view.
    view_request: Option<ViewRequest>,
    status_at: Time,
    /// The number of times that the status was sent, which selects the next group.
    status_turn: usize,
    /// The last status that was sent to the neighbours, and when.
    last_status: Option<(Status, Time)>,
    /// The earliest time of the next request to all neighbours.
    next_ask: Time,
    /// Whether a finalization lacks its notarization, so that the request is repeated then.
    pub(super) lacks_notarization: bool,
    /// The neighbour that was last sent this node's vote summary.
    last_vote_summary: Option<LinkId>,
}

#[derive(Clone, Debug)]
struct Link {
    peer: PeerId,
    /// Whether a handshake has proved `peer`. On a circuit, that is only a hint for routing.
    is_authenticated: bool,
    status: Option<Status>,
    /// The view that it claims to be in; reset to 0 until its next status if it does not send the
    /// certificate.
    view: View,
    /// The highest view in its statuses, of any epoch.
    announced: Option<View>,
    /// The highest epoch of its statuses, up to this node's own.
    epoch: Epoch,
    /// Its epoch and finalized height, if it has claimed a later epoch than this node's.
    later: Option<(Epoch, Height)>,
    /// The height of a block that it reported as unavailable, after pruning or a snapshot download.
    lacks: Option<Height>,
    /// Whether it reported that since its last status. If so, no blocks are requested from it.
    has_declined: bool,
    /// Its priority for requests, lowest first. A neighbour moves to the back when it connects,
    /// when its turn ends and when a request to it fails, so none can starve the others.
    rank: u64,
    /// How often the timeout of block requests to it has been doubled.
    backoff: u32,
    /// Whether a block request to it has timed out, and it has served none since.
    is_silent: bool,
    /// The earliest times at which it may be sent another catch-up status, certificate or request.
    /// These limit the traffic that one neighbour can cause or receive.
    next_status: Time,
    next_certificate: Time,
    next_request: Time,
    /// When it may next be sent votes that it lacks.
    next_votes: Time,
    /// The response that is being read from the journal for it.
    serving: Option<Box<Serving>>,
    throttle: Throttle,
}

#[derive(Clone, Debug)]
struct Fetch {
    link: LinkId,
    from: Height,
    sent: Time,
    expires: Time,
}

#[derive(Clone, Debug)]
struct ViewRequest {
    link: LinkId,
    /// This node's view when it asked.
    from: View,
    expires: Time,
}

/// Maximum number of status intervals without a status while all neighbours have the same one.
const MAX_SILENT_INTERVALS: u32 = 5;

/// The approximate number of validators to which a validator sends its status per interval.
const STATUS_GROUP_SIZE: usize = 16;

/// The number of other neighbours above which they too are sent the status in groups. Each of them
/// still gets it at once when its own shows that it lags.
const MANY_NEIGHBOURS: usize = 64;

impl Sync {
    pub(super) const fn new(now: Time) -> Self {
        Self {
            links: LinkMap::new(),
            delayed: SortedMap::new(),
            last_rank: 0,
            wanted: SortedMap::new(),
            has_radio: false,
            fetch: None,
            turns: Turns::new(),
            inherited_backoff: 0,
            received: Height(0),
            claimed: None,
            lacked: None,
            claimed_view: View(0),
            view_request: None,
            is_paused: false,
            received_from: None,
            status_at: now,
            status_turn: 0,
            last_status: None,
            next_ask: now,
            lacks_notarization: false,
            last_vote_summary: None,
        }
    }

    /// The next neighbour, in round-robin order, to be sent this node's vote summary.
    pub(super) fn next_to_ask(&mut self) -> Option<LinkId> {
        let next = self.links().find(|link| Some(*link) > self.last_vote_summary);
        let link = next.or_else(|| self.links().next())?;
        self.last_vote_summary = Some(link);
        Some(link)
    }

    /// Whether a neighbour may be sent missing votes now. If so, starts a cooldown of `pause`.
    pub(super) fn may_be_sent_votes(&mut self, link: LinkId, now: Time, pause: Duration) -> bool {
        let Some(known) = self.links.get_mut(&link) else { return false };
        if now < known.next_votes {
            return false;
        }
        known.next_votes = now + pause;
        true
    }

    /// The highest finalized height that a neighbour claims.
    pub(super) const fn claimed(&self) -> Option<Height> {
        self.claimed
    }

    /// Records a neighbour's status, or discards it if `status` is `None`.
    fn set_status(&mut self, link: LinkId, status: Option<Status>) {
        let Some(known) = self.links.get_mut(&link) else { return };
        known.has_declined = false;
        let height = |status: Option<Status>| status.map(|status| status.finalized);
        let before = height(mem::replace(&mut known.status, status));
        if height(status) >= self.claimed {
            self.claimed = height(status);
        } else if before == self.claimed {
            // This neighbour may have been the only one with the highest claim.
            self.claimed = self.links.values().filter_map(|link| height(link.status)).max();
        }
    }

    /// Gives a neighbour the lowest priority for requests.
    fn demote(&mut self, link: LinkId) {
        if let Some(known) = self.links.get_mut(&link) {
            self.last_rank += 1;
            known.rank = self.last_rank;
        }
    }

    /// Resets the state for a new epoch, retaining the neighbours. The heights that they have
    /// claimed for the epoch `claims_from` or a later one stay, so that catch-up continues at once.
    pub(super) fn renewed(self, now: Time, claims_from: Option<Epoch>) -> Self {
        let Self { last_rank, is_paused, has_radio, .. } = self;
        let mut next = Self { last_rank, is_paused, has_radio, ..Self::new(now) };
        for (id, link) in self.links.into_entries() {
            let Link { peer, announced, epoch, later, rank, backoff, is_silent, throttle, .. } =
                link;
            let new = Link::new(peer, link.is_authenticated, now);
            let link = Link { announced, epoch, rank, backoff, is_silent, throttle, ..new };
            next.links.insert(id, link);
            if let Some((epoch, finalized)) = later
                && claims_from.is_some_and(|from| from <= epoch)
            {
                next.claim(id, epoch, finalized);
            }
        }
        next
    }

    /// Records the finalized height of a neighbour in a later epoch.
    pub(super) fn claim(&mut self, link: LinkId, epoch: Epoch, finalized: Height) {
        if let Some(known) = self.links.get_mut(&link) {
            known.later = Some((epoch, finalized));
        }
        self.set_status(link, Some(Status { view: View(0), finalized }));
    }

    /// Whether a neighbour may be sent a status now. If so, starts a cooldown of `pause`.
    pub(super) fn may_be_sent_status(&mut self, link: LinkId, now: Time, pause: Duration) -> bool {
        let Some(known) = self.links.get_mut(&link) else { return false };
        if now < known.next_status {
            return false;
        }
        known.next_status = now + pause;
        true
    }

    /// Whether a neighbour's rate limit allows a response now.
    pub(super) fn may_respond(&self, link: LinkId, now: Time) -> bool {
        self.links.get(&link).is_some_and(|known| !known.throttle.is_exhausted(now))
    }

    /// Counts a response against a neighbour's rate limit.
    pub(super) fn charge(&mut self, link: LinkId, now: Time, response: &Message) {
        if let Some(known) = self.links.get_mut(&link) {
            known.throttle.charge(now, encode(response).len());
        }
    }

    /// Restarts block sync if the block at `height` has been received but some of its data is
    /// missing.
    pub(super) fn fetch_again(&mut self, height: Height) {
        if self.received >= height {
            self.received = Height(0);
        }
    }

    /// The neighbour on this link.
    pub(super) fn peer(&self, link: LinkId) -> Option<PeerId> {
        self.links.get(&link).map(|known| known.peer)
    }

    /// The neighbour on this link, unless it is a circuit.
    pub(super) fn authenticated_peer(&self, link: LinkId) -> Option<PeerId> {
        self.links.get(&link).filter(|known| known.is_authenticated).map(|known| known.peer)
    }

    /// The authenticated neighbours, once per link.
    pub(super) fn peers(&self) -> impl Iterator<Item = PeerId> {
        self.links.values().filter(|known| known.is_authenticated).map(|known| known.peer)
    }

    /// Records the epoch and view of a neighbour's status. Its first status in an epoch may be
    /// answered at once, which cannot cause an echo: `epoch` is at most this node's own. Returns
    /// whether this is that first status.
    pub(super) fn announce(&mut self, link: LinkId, epoch: Epoch, view: View, now: Time) -> bool {
        let Some(known) = self.links.get_mut(&link) else { return false };
        known.announced = known.announced.max(Some(view));
        let is_first = epoch > known.epoch;
        if is_first {
            known.epoch = epoch;
            known.next_status = now;
        }
        is_first
    }

    /// The highest view that a neighbour has announced, in any epoch.
    pub(super) fn announced_view(&self, link: LinkId) -> Option<View> {
        self.links.get(&link)?.announced
    }

    /// The highest epoch that a neighbour has announced, unless it has been ahead of this node.
    pub(super) fn announced_epoch(&self, link: LinkId) -> Option<Epoch> {
        self.links.get(&link).filter(|known| known.later.is_none()).map(|known| known.epoch)
    }

    pub(super) fn links(&self) -> impl Iterator<Item = LinkId> {
        self.links.keys().copied()
    }

    /// A direct link to this peer.
    pub(super) fn link_to(&self, peer: PeerId) -> Option<LinkId> {
        self.route_to(peer).filter(|link| self.authenticated_peer(*link).is_some())
    }

    /// A direct link to this peer, or else a circuit, whose IDs are higher.
    pub(super) fn route_to(&self, peer: PeerId) -> Option<LinkId> {
        self.links.iter().find(|(_, link)| link.peer == peer).map(|(link, _)| *link)
    }

    /// Marks all blocks up to `height` as not needed: a snapshot replaces them.
    pub(super) fn skip_to(&mut self, height: Height) {
        self.received = self.received.max(height);
        self.fetch = None;
    }

    pub(super) fn pause_fetching(&mut self, is_paused: bool) {
        self.is_paused = is_paused;
    }

    pub(super) fn deadline(&self, now: Time) -> Option<Time> {
        if self.links.is_empty() {
            return None;
        }
        let wanted = self.wanted.values().map(|wanted| wanted.ask_at);
        let fetch = self.fetch.iter().map(|fetch| fetch.expires);
        let view_request = self.view_request.iter().map(|view_request| view_request.expires);
        let delayed = self.delayed.values().map(|(at, _)| *at);
        let retry = (self.lacks_notarization && self.next_ask > now).then_some(self.next_ask);
        let timers = wanted.chain(fetch).chain(view_request).chain(delayed);
        timers.chain(retry).chain([self.status_at]).min()
    }
}

impl Link {
    const fn new(peer: PeerId, is_authenticated: bool, now: Time) -> Self {
        Self {
            peer,
            is_authenticated,
            backoff: 0,
            is_silent: false,
            status: None,
            view: View(0),
            announced: None,
            epoch: Epoch(0),
            later: None,
            lacks: None,
            has_declined: false,
            rank: 0,
            next_status: now,
            next_certificate: now,
            next_request: now,
            next_votes: now,
            serving: None,
            throttle: Throttle::new(now),
        }
    }

    /// Whether it claims that the block of this height is final.
    fn has_reached(&self, height: Height) -> bool {
        self.status.is_some_and(|status| status.finalized >= height)
    }
}

impl Consensus {
    pub(super) fn on_link_up(&mut self, link: LinkId, peer: PeerId, is_authenticated: bool) {
        // After a greeting, a link comes up a second time.
        self.sync.set_status(link, None);
        self.sync.links.insert(link, Link::new(peer, is_authenticated, self.now));
        self.sync.demote(link);
        if let Some(index) = self.validator_on(link) {
            self.note_contact(index);
            self.view_responses.reset_backoff(index);
        }
        self.send_status(link);
        self.extend_survey(link);
        self.offer_jump(link);
        // Votes may have been lost with the validator's previous link.
        if self.validators.index(&peer).is_some() && self.has_something_to_resend() {
            self.pacemaker.hurry(self.now);
        }
    }

    pub(super) fn on_link_down(&mut self, link: LinkId) {
        self.sync.set_status(link, None);
        if let Some(index) = self.validator_on(link) {
            self.note_contact(index);
        }
        self.sync.links.remove(&link);
        self.sync.delayed.remove(&link);
        for wanted in self.sync.wanted.values_mut() {
            wanted.asked_by.remove(&link);
        }
        if self.sync.fetch.as_ref().is_some_and(|fetch| fetch.link == link) {
            self.end_fetch();
        }
    }

    pub(super) fn on_message(&mut self, link: LinkId, message: Message) {
        match message {
            Message::Proposal(proposal) => self.on_proposal(link, proposal),
            Message::Vote(vote) => self.on_vote(link, vote),
            Message::Certificate(certificate) => self.on_certificate(link, certificate),
            Message::ViewRequest(view_request) => self.on_view_request(link, view_request),
            Message::BroadcastViewResponse(view_response) => {
                self.on_view_response(link, view_response)
            }
            Message::ViewResponse(view_response) => self.on_answer(link, view_response),
            Message::Status(status) => self.on_status(link, status),
            Message::Request(request) => self.on_request(link, request),
            Message::Block(block) => self.on_block(link, block),
            Message::Decided(decided) => self.on_decided(link, decided.into_vec()),
            Message::VoteSummary(held) => self.on_vote_summary(link, held),
            Message::Aggregate(aggregate) => self.on_aggregate(link, &aggregate.quorum),
        }
    }

    /// Whether a neighbour claims that the block of this height is final.
    pub(crate) fn claims_height(&self, link: LinkId, height: Height) -> bool {
        self.sync.links.get(&link).is_some_and(|known| known.has_reached(height))
    }

    /// Each link's validator, if a handshake has proved one, and the final height that it claims.
    pub(crate) fn claims(&self) -> impl Iterator<Item = (Option<ValidatorIndex>, Option<Height>)> {
        let claim = |link: &Link| link.status.map(|status| status.finalized);
        self.sync.links.iter().map(move |(id, link)| (self.validator_on(*id), claim(link)))
    }

    fn status(&self) -> Status {
        Status { view: self.view, finalized: self.tree.root().height }
    }

    fn send_status(&mut self, link: LinkId) {
        let message = Message::Status(self.status());
        self.outputs.push_back(Output::Send { link, message });
    }

    /// Sends this node's status to its neighbours. Large validator sets are served in rotating
    /// groups, since all-to-all statuses would outnumber aggregated votes. The groups are
    /// symmetric.
    pub(super) fn spread_status(&mut self) {
        self.sync.status_at = self.now + self.config.status_interval;
        self.sync.last_status = Some((self.status(), self.now));
        self.sync.status_turn = self.sync.status_turn.wrapping_add(1);
        let own_byte = self.key.as_ref().map_or(0, |key| key.peer().0[0]);
        let (mut validators, mut others) = (Vec::new(), Vec::new());
        for (link, Link { peer, .. }) in self.sync.links.iter() {
            match self.index().and_then(|own| Some(self.validators.index(peer)?.0 + own.0)) {
                Some(sum) => validators.push((*link, usize::from(sum))),
                None => others.push((*link, usize::from(peer.0[0]) + usize::from(own_byte))),
            }
        }
        for (links, most) in [(validators, STATUS_GROUP_SIZE), (others, MANY_NEIGHBOURS)] {
            let turns =
                if links.len() > most { links.len().div_ceil(STATUS_GROUP_SIZE) } else { 1 };
            let turn = self.sync.status_turn % turns;
            for (link, _) in links.into_iter().filter(|(_, group)| group % turns == turn) {
                self.send_status(link);
            }
        }
    }

    /// Whether this node has more than [`MANY_NEIGHBOURS`] links to validators.
    pub(crate) fn has_many_validator_links(&self) -> bool {
        let mut linked = self.sync.peers().filter(|peer| self.validators.index(peer).is_some());
        self.validators.len() > MANY_NEIGHBOURS && linked.nth(MANY_NEIGHBOURS).is_some()
    }

    /// Whether this node has sent its current status recently, and all neighbours have the same.
    /// Among many validators the latter is not required: statuses that arrive in turns never agree.
    fn is_status_redundant(&self) -> bool {
        let status = self.status();
        let silence = self.config.status_interval * MAX_SILENT_INTERVALS;
        self.sync
            .last_status
            .is_some_and(|(last_status, at)| last_status == status && self.now < at + silence)
            && (self.sync.links.values().all(|link| link.status == Some(status))
                || self.has_many_validator_links())
    }

    fn on_status(&mut self, link: LinkId, status: Status) {
        let status = self.compare_status(link, status);
        self.sync.set_status(link, Some(status));
        if let Some(known) = self.sync.links.get_mut(&link) {
            known.view = status.view;
            self.sync.claimed_view = self.sync.claimed_view.max(status.view);
        }
        // Among many validators, the neighbour's turn may be minutes away.
        let lacks_finalization = status.view == self.view
            && status.finalized < self.tree.root().height
            && self.has_many_validator_links();
        if status.view < self.view || lacks_finalization {
            self.send_status_to_lagging(link);
        } else {
            self.request_higher_view();
        }
    }

    /// Sends a status to a lagging neighbour, so that it can request what it needs. The certificate
    /// is not pushed: the neighbour may have caught up while its message was in flight, and one
    /// copy from one neighbour is enough.
    pub(super) fn send_status_to_lagging(&mut self, link: LinkId) {
        let pause = self.pacemaker.reply_timeout() / 4;
        if self.sync.may_be_sent_status(link, self.now, pause) {
            self.send_status(link);
        }
    }

    /// Responds to a request with the certificate by which this node entered its view.
    fn send_own_certificate(&mut self, link: LinkId, above: View) {
        let now = self.now;
        let Some(known) = self.sync.links.get_mut(&link) else { return };
        if now < known.next_certificate || self.view <= above {
            return;
        }
        let Some(certificate) = self.entered_by.clone() else { return };
        known.next_certificate = now + self.pacemaker.certificate_timeout();
        self.outputs.push_back(Output::Send { link, message: Message::Certificate(certificate) });
        // The neighbour has dropped the votes after a jump, and so does not know of their blocks.
        if super::branches::is_jump(above, self.view) {
            self.send_status(link);
        }
    }

    /// Asks a neighbour that is far ahead for the certificate of its view.
    pub(super) fn request_certificate(&mut self, link: LinkId) {
        self.ask(link, Request::Certificate { above: self.view });
    }

    /// Requests the certificate of a higher view from one neighbour at a time.
    fn request_higher_view(&mut self) {
        let (now, view) = (self.now, self.view);
        if let Some(view_request) = &self.sync.view_request {
            let is_asked = view_request.from == view;
            if is_asked && now < view_request.expires {
                return;
            }
            let link = view_request.link;
            if is_asked && let Some(known) = self.sync.links.get_mut(&link) {
                // It has not proved its view in time, so the claim is ignored until it repeats it.
                known.view = View(0);
                self.sync.demote(link);
            }
            self.sync.view_request = None;
        }
        if self.sync.claimed_view <= view {
            return;
        }
        let further = self.sync.links.iter().filter(|(_, link)| link.view > view);
        let Some((link, _)) = further.min_by_key(|(_, link)| link.rank) else {
            // The bound is stale. Lowering it saves this search on the next input.
            self.sync.claimed_view =
                self.sync.links.values().map(|link| link.view).max().unwrap_or_default();
            return;
        };
        let link = *link;
        let expires = now + self.pacemaker.certificate_timeout();
        self.sync.view_request = Some(ViewRequest { link, from: view, expires });
        let message = Message::Request(Request::Certificate { above: view });
        self.outputs.push_back(Output::Send { link, message });
    }

    /// Sends a request to a neighbour, subject to a per-link rate limit.
    pub(super) fn ask(&mut self, link: LinkId, request: Request) {
        let now = self.now;
        let Some(known) = self.sync.links.get_mut(&link) else { return };
        if now >= known.next_request {
            known.next_request = now + self.pacemaker.reply_timeout() / 4;
            self.outputs.push_back(Output::Send { link, message: Message::Request(request) });
        }
    }

    /// Sends a request to all neighbours, at most once per reply timeout.
    pub(super) fn ask_all(&mut self, request: Request) {
        if self.now >= self.sync.next_ask {
            self.sync.next_ask = self.now + self.pacemaker.reply_timeout();
            let links: Vec<_> = self.sync.links.keys().copied().collect();
            for link in links {
                self.ask(link, request);
            }
        }
    }

    /// Performs the due work: sending statuses, retrying requests and catching up.
    pub(super) fn drive_sync(&mut self) {
        let now = self.now;
        if now >= self.sync.status_at {
            if self.is_status_redundant() {
                self.sync.status_at = now + self.config.status_interval;
            } else {
                self.spread_status();
            }
        }
        if self.sync.fetch.as_ref().is_some_and(|fetch| fetch.expires <= now) {
            self.abandon_fetch();
        }
        self.request_higher_view();
        self.catch_up();
        self.serve_delayed();
        self.request_wanted();
    }

    fn on_request(&mut self, link: LinkId, request: Request) {
        if !self.sync.may_respond(link, self.now) {
            return;
        }
        match request {
            Request::Notarization { at_least } => {
                if let Some(highest) = self.highest.clone()
                    && highest.view >= at_least
                {
                    self.respond(link, Message::Certificate(Certificate::Notarization(highest)));
                }
            }
            Request::Block { hash } => {
                // A leader's request for its parent races with the parent's finalization.
                if let Some(block) = self.tree.block_or_root(&hash) {
                    self.respond(link, Message::Block((**block).clone()));
                } else if let Some(wanted) = self.sync.wanted.get_mut(&hash) {
                    wanted.asked_by.insert(link);
                } else if self.tree.root().height > Height(0) {
                    // The block may be final by now, and those are fetched by height.
                    self.send_status_to_lagging(link);
                }
            }
            Request::Decided { from } => self.serve(link, from),
            Request::Certificate { above } => self.send_own_certificate(link, above),
        }
    }

    fn respond(&mut self, link: LinkId, message: Message) {
        self.sync.charge(link, self.now, &message);
        self.outputs.push_back(Output::Send { link, message });
    }
}
