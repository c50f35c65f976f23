//! The transport's side of a host: opening links, delivering received frames, reporting sent ones.

use std::time::{Duration, Instant};

use bitcraps_protocol::event::{CloseReason, Direction, Endpoint, Event, LinkId, LinkKind};
use bytes::Bytes;

use crate::runtime::gateways::{Gateways, Route};
use crate::runtime::heartbeat::{self, Heartbeat};
use crate::runtime::inbox::{Dialer, Inbox, Input, LinkUp, Shared};
use crate::runtime::listeners::Listeners;
use crate::runtime::pending_writes::PendingWrites;
use crate::runtime::services::Services;
use crate::sys::sync::{Arc, StdArc, lock};

/// The outgoing half of a link, implemented by the transport. Called on the node's thread, so it
/// must not block. It is dropped when the link goes down, when the node closes the link and when
/// the host stops: the transport then ends the connection.
pub trait LinkSink: Send {
    /// Sends a frame after all earlier ones. The node has only a small window of frames in flight,
    /// for which [`LinkOutbound::sent`] has not been called yet.
    fn send(&mut self, frame: Bytes);

    /// The node closes the link and drops the sink next. Frames given earlier should still be sent
    /// if that does not take long.
    fn close(&mut self, reason: CloseReason);
}

/// Opens links to a host's node. Cheap to clone, thread-safe and non-blocking.
#[derive(Clone)]
pub struct Links {
    inbox: Arc<Shared>,
}

impl Links {
    /// Returns the links of the node that reads `inbox`.
    pub fn of(inbox: &Inbox) -> Self {
        Self { inbox: inbox.shared() }
    }

    pub(crate) fn new(inbox: Arc<Shared>) -> Self {
        Self { inbox }
    }

    /// Registers a new link. `on_credit` is called on the node's thread when a frame that
    /// [`LinkInbound::try_receive`] returned may be retried. If the host has stopped, is isolated
    /// or has too many links, the sink is dropped immediately.
    pub fn open(
        &self,
        kind: LinkKind,
        mtu: u32,
        direction: Direction,
        endpoint: Endpoint,
        sink: Box<dyn LinkSink>,
        on_credit: impl Fn() + Send + Sync + 'static,
    ) -> LinkInbound {
        let is_page = endpoint.transport == Endpoint::PAGE;
        let up = |link| LinkUp { link, kind, mtu, direction, endpoint, sink };
        let is_isolated = *lock(&self.inbox.is_isolated);
        let link =
            if is_isolated { None } else { self.inbox.open_link(StdArc::new(on_credit), up) };
        let inbound = LinkInbound(LinkOutbound { link, inbox: self.inbox.clone() });
        if is_page {
            inbound.mark_as_page();
        }
        inbound
    }

    /// Registers how to dial endpoints of `transport`. `dial` is called on the node's thread, must
    /// not block, and must lead to [`open`](Self::open) or [`dial_failed`](Self::dial_failed).
    pub fn dialer(&self, transport: u8, dial: impl FnMut(Endpoint) + Send + 'static) {
        if *lock(&self.inbox.is_isolated) {
            return;
        }
        let dial: Dialer = Box::new(dial);
        // Fails only if the host has stopped or is overloaded; it then does not dial.
        drop(self.inbox.request(Input::Dialer(transport, dial)));
    }

    /// Reports that a requested dial has failed.
    pub fn dial_failed(&self, endpoint: Endpoint) {
        self.inbox.complete(Event::DialFailed { endpoint });
    }

    /// Like [`dial_failed`](Self::dial_failed), with a short reason. It appears in the log and the
    /// node's status if the endpoint was [suggested](Self::discovered).
    pub fn dial_failed_because(&self, endpoint: Endpoint, reason: &str) {
        self.inbox.contacts.fails(&endpoint, reason);
        self.dial_failed(endpoint);
    }

    /// Reports that `endpoint` speaks another protocol, before its link goes down.
    pub(crate) fn wrong_protocol(&self, endpoint: &Endpoint, reason: &'static str) {
        self.inbox.contacts.wrong_protocol(endpoint, reason);
    }

    /// Suggests `endpoint` as a peer to dial. Ignored if the host is overloaded.
    pub fn discovered(&self, endpoint: Endpoint) {
        self.inbox.contacts.want(&endpoint);
        drop(self.inbox.request(Input::Event(Event::Discovered { endpoint })));
    }

    /// Marks `endpoint` as coming from a ticket or an earlier run, not from the settings.
    pub(crate) fn remembered(&self, endpoint: Endpoint) {
        self.inbox.contacts.remember(endpoint);
    }

    /// Reports that others can reach this node at `endpoint`. Ignored if the host is overloaded.
    pub fn reachable(&self, endpoint: Endpoint) {
        drop(self.inbox.request(Input::Event(Event::Reachable { endpoint })));
    }

    /// Returns the registry in which a transport reports its health.
    pub fn services(&self) -> &Services {
        &self.inbox.services
    }

    pub(crate) fn writes(&self) -> &PendingWrites {
        &self.inbox.writes
    }

    /// Returns the registry in which the iroh transport reports its state.
    pub fn gateways(&self) -> &Gateways {
        &self.inbox.gateways
    }

    /// Whether a page is at the other end of an open link, which `transport` carries.
    pub fn is_page(&self, link: LinkId, transport: u8) -> bool {
        transport == Endpoint::PAGE || lock(&self.inbox.page_links).contains_key(&link)
    }

    /// Returns the time since the last heartbeat on a page's link; `None` if it has sent none.
    pub fn heartbeat_age(&self, link: LinkId) -> Option<Duration> {
        lock(&self.inbox.page_links).get(&link)?.last().map(|at| at.elapsed())
    }

    /// Returns the registry in which TCP listeners report their connections.
    pub fn listeners(&self) -> &Listeners {
        &self.inbox.listeners
    }

    /// Whether the host has stopped and accepts no more links.
    pub fn are_over(&self) -> bool {
        self.inbox.is_closed()
    }
}

/// The incoming half of a link, owned by the transport. Dropping it tells the node that the link is
/// down.
pub struct LinkInbound(LinkOutbound);

/// Reports sent frames of a link, for a transport with separate send and receive tasks. Cheap to
/// clone. Unlike [`LinkInbound`], it does not keep the link up, and dropping it has no effect.
#[derive(Clone)]
pub struct LinkOutbound {
    /// `None` if the host did not accept the link.
    link: Option<LinkId>,
    inbox: Arc<Shared>,
}

impl LinkInbound {
    /// Delivers a received frame, which must not exceed the link's MTU. Returns the frame if the
    /// link has no credit: stop reading and retry after `on_credit`. Frames on a link that is down
    /// are discarded.
    pub fn try_receive(&self, frame: Bytes) -> Result<(), Bytes> {
        let Some(link) = self.0.link else { return Ok(()) };
        if frame == heartbeat::FRAME
            && let Some(heartbeat) = lock(&self.0.inbox.page_links).get_mut(&link)
            && heartbeat.record(Instant::now())
        {
            return Ok(());
        }
        self.0.inbox.receive(link, frame)
    }

    /// Reports the current route of an iroh link, for the status.
    pub fn set_route(&self, route: Route) {
        if let Some(link) = self.0.link {
            self.0.inbox.gateways.set_route(link, route);
        }
    }

    /// Reports that a page is at the other end, although the link's transport is TCP.
    pub fn mark_as_page(&self) {
        lock(&self.0.inbox.page_links).extend(self.0.link.map(|link| (link, Heartbeat::default())));
    }

    /// The handle with which the sending side of the transport calls [`LinkOutbound::sent`].
    pub fn outbound(&self) -> LinkOutbound {
        self.0.clone()
    }

    /// Same as [`LinkOutbound::sent`], for a transport that sends and receives in one place.
    pub fn sent(&self) {
        self.0.sent();
    }
}

impl LinkOutbound {
    /// Reports that one more frame was sent. Frames are counted in the order in which
    /// [`LinkSink::send`] got them.
    pub fn sent(&self) {
        if let Some(link) = self.link {
            self.inbox.sent(link);
        }
    }
}

impl Drop for LinkInbound {
    fn drop(&mut self) {
        if let Some(link) = self.0.link {
            self.0.inbox.gateways.remove_route(link);
            lock(&self.0.inbox.page_links).remove(&link);
            self.0.inbox.link_down(link);
        }
    }
}
