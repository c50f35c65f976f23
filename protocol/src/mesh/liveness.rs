//! Detects a link that has silently stopped delivering, while an answer is due.
//!
//! A node that receives a message sends something back within [`ACKNOWLEDGE`]: an acknowledgement,
//! if it has nothing else. It sends the first one after the handshake, and only a peer that has
//! done so is expected to answer. Light nodes never do. Pings and membership
//! messages need no answer, so an idle link carries nothing extra.
//!
//! A large message may hold up a slow link for longer, so its sender announces it. Until it has
//! arrived, the receiver does not expect answers, and keeps acknowledging.
//!
//! A link whose answer is overdue is *stalled*. It may merely lead to an overloaded machine, so it
//! stays open while the peer is dialled again. It is closed once another link to the peer works, or
//! by the silence timeout, which is all that radio links have.

use core::time::Duration;

use super::link::{Due, Link};
use super::neighbours::MANY_LINKS;
use super::{Lane, Mesh, membership};
use crate::identity::PeerId;
use crate::link::{CloseReason, LinkId};
use crate::time::{Time, earliest};

/// The maximum delay of an acknowledgement.
const ACKNOWLEDGE: Duration = Duration::from_secs(1);
/// How much earlier a node with many links may send one.
const ACKNOWLEDGE_SLACK: Duration = Duration::from_millis(250);
/// Such a node may send a ping early by its interval divided by this.
const PING_SLACK_DIVISOR: u32 = 15;
/// The time after which an answer is overdue, in addition to two round trips.
const ANSWER: Duration = Duration::from_millis(3_500);
/// A second timer after that one. If this node was suspended, it reads its backlog meanwhile.
const CONFIRM: Duration = Duration::from_millis(500);
/// Messages above this size, in bytes, are announced. It takes 3 s at 44 kbit/s.
pub(super) const LARGE_BYTES: usize = 16 * 1024;

/// One link's acknowledgement timers.
#[derive(Clone, Debug, Default)]
pub(super) struct Liveness {
    /// Whether this node acknowledges messages.
    acknowledges: bool,
    /// Whether the peer does.
    is_acknowledged: bool,
    /// Whether a large message is arriving.
    is_receiving: bool,
    acknowledge_at: Option<Time>,
    wait: Option<Wait>,
}

/// The stage of waiting for an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wait {
    Due { until: Time },
    Overdue { until: Time },
    Stalled,
}

/// The result of an expired timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expiry {
    /// Send an acknowledgement.
    Acknowledge,
    /// The link has stalled.
    Stalled,
}

impl Liveness {
    /// Makes this node acknowledge messages from now on.
    pub(super) const fn start_acknowledging(&mut self) {
        self.acknowledges = true;
    }

    /// Notes that the peer acknowledges messages.
    pub(super) const fn acknowledged(&mut self) {
        self.is_acknowledged = true;
    }

    /// Notes that a frame arrived.
    pub(super) const fn heard(&mut self) {
        (self.wait, self.is_receiving) = (None, false);
    }

    /// Notes that a message arrived that needs an answer.
    pub(super) fn received(&mut self, now: Time) {
        if self.acknowledges {
            self.acknowledge_at.get_or_insert(now + ACKNOWLEDGE);
        }
    }

    /// Notes that a large message was announced, or that a part of it arrived.
    pub(super) fn receiving(&mut self, now: Time) {
        self.is_receiving = true;
        self.received(now);
    }

    /// Notes that a packet left, which answers everything received so far.
    pub(super) fn sent(&mut self, now: Time, needs_answer: bool, round_trip: Duration) {
        self.acknowledge_at = None;
        if self.is_receiving {
            self.received(now);
        } else if needs_answer && self.is_acknowledged {
            self.wait
                .get_or_insert(Wait::Due { until: now + ANSWER + round_trip.saturating_mul(2) });
        }
    }

    pub(super) const fn is_stalled(&self) -> bool {
        matches!(self.wait, Some(Wait::Stalled))
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        let until = match self.wait {
            Some(Wait::Due { until } | Wait::Overdue { until }) => Some(until),
            Some(Wait::Stalled) | None => None,
        };
        earliest([until, self.acknowledge_at])
    }

    /// Runs one expired timer.
    pub(super) fn expire(&mut self, now: Time) -> Option<Expiry> {
        match self.wait {
            Some(Wait::Due { until }) if until <= now => {
                self.wait = Some(Wait::Overdue { until: now + CONFIRM });
            }
            Some(Wait::Overdue { until }) if until <= now => {
                self.wait = Some(Wait::Stalled);
                return Some(Expiry::Stalled);
            }
            Some(Wait::Due { .. } | Wait::Overdue { .. } | Wait::Stalled) | None => {}
        }
        self.acknowledge_at.take_if(|at| *at <= now).map(|_| Expiry::Acknowledge)
    }
}

impl Mesh {
    /// Makes this a light node's mesh. Nobody depends on it, so it acknowledges nothing, and it
    /// closes a stalled link at once unless that is its only one and it can dial a replacement.
    pub(crate) const fn become_client(&mut self) {
        self.is_client = true;
        self.membership.become_client();
    }

    /// Runs a link's expired acknowledgement timers.
    pub(super) fn check_liveness(&mut self, now: Time, link: LinkId) {
        while let Some(known) = self.links.get_mut(&link)
            && let Some(expiry) = known.liveness.expire(now)
        {
            match expiry {
                Expiry::Acknowledge => self.acknowledge_if_idle(now, link),
                Expiry::Stalled => self.stalled(now, link),
            }
        }
    }

    /// Sends the acknowledgements and pings that are nearly due, so that a node with many
    /// neighbours does not wake for each.
    pub(super) fn coalesce_keep_alives(&mut self, now: Time) {
        if self.neighbour_count() <= MANY_LINKS {
            return;
        }
        let acknowledge_by = now + ACKNOWLEDGE_SLACK;
        let ping_by = now + self.config.ping_after / PING_SLACK_DIVISOR;
        for link in self.timers.expiring(acknowledge_by.max(ping_by)) {
            let Some(known) = self.links.get_mut(&link) else { continue };
            if known.has_datagrams() || known.is_sending() || known.is_backlogged() {
                continue;
            }
            if known.liveness.acknowledge_at.take_if(|at| *at <= acknowledge_by).is_some() {
                self.acknowledge(now, link);
            } else if known.due(ping_by, &self.config) == Some(Due::Ping) {
                self.push(now, link, Lane::Control, self.ping.clone().into());
            }
        }
    }

    fn stalled(&mut self, now: Time, link: LinkId) {
        let Some(peer) = self.peer(link) else { return };
        let is_replaced = self.links_to(peer).any(|(_, known)| !known.liveness.is_stalled());
        let is_dispensable =
            self.is_client && (self.linked.len() > 1 || !self.membership.has_dialled(link));
        self.tell_membership(now, membership::Input::Stalled { link });
        if self.plumtree.validator_at(link).is_some() {
            self.announcing.lost_validator(now, peer);
        }
        self.announcing.changed(now);
        if is_replaced || is_dispensable {
            self.close(now, link, CloseReason::TimedOut);
        }
    }

    /// Notes that a stalled link has delivered a frame after all.
    pub(super) fn recovered(&mut self, now: Time, link: LinkId) {
        self.tell_membership(now, membership::Input::Recovered { link });
        self.announcing.changed(now);
    }

    /// The established links to `peer`.
    pub(super) fn links_to(&self, peer: PeerId) -> impl Iterator<Item = (LinkId, &Link)> {
        let links = self.linked.get(&peer).into_iter().flatten();
        links.filter_map(|link| Some((*link, &**self.links.get(link)?)))
    }

    /// Sends an acknowledgement, or postpones it while it would only queue behind other frames.
    fn acknowledge_if_idle(&mut self, now: Time, link: LinkId) {
        match self.links.get_mut(&link) {
            Some(known) if known.is_sending() => known.liveness.received(now),
            Some(_) | None => self.acknowledge(now, link),
        }
    }

    pub(super) fn acknowledge(&mut self, now: Time, link: LinkId) {
        self.push(now, link, Lane::Control, self.acknowledgement.clone().into());
    }
}
