//! The pages at one gateway. They show no IP address and their keys are free, so they share a
//! bounded pool and one rate limit for new links.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bitcraps_host::Links;
use bitcraps_host::net::tcp::Limits;
use iroh::EndpointId;
use iroh_relay::protos::relay::ClientToRelayMsg;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::datagram::Datagram;
use super::keys::HELLO;
use super::page::Page;

/// The maximum number of pages at one gateway. As many may connect at once.
pub(super) const PAGES: usize = 128;
/// The interval between new links after such a burst. It matches the node's limit per address.
const OPEN_INTERVAL: Duration = Duration::from_millis(50);
/// The number of used keys that are remembered.
const USED_KEYS: usize = 4 * PAGES;

pub(super) struct Pool {
    links: Links,
    limits: Limits,
    frames: mpsc::Sender<ClientToRelayMsg>,
    control: mpsc::Sender<ClientToRelayMsg>,
    pages: BTreeMap<EndpointId, Page>,
    /// The time at which the whole burst of new links is available again.
    refilled_at: Instant,
    /// The keys of the latest links, oldest first. A key opens only one, so that each link costs a
    /// connection to the gateway, which sees IP addresses.
    used: VecDeque<EndpointId>,
}

impl Pool {
    pub(super) fn new(
        links: Links,
        limits: Limits,
        frames: mpsc::Sender<ClientToRelayMsg>,
        control: mpsc::Sender<ClientToRelayMsg>,
    ) -> Self {
        let (pages, used) = (BTreeMap::new(), VecDeque::new());
        Self { links, limits, frames, control, pages, refilled_at: Instant::now(), used }
    }

    /// Handles a datagram. Anything but the next frame of an open or a new link closes that link.
    pub(super) fn receive(&mut self, now: Instant, key: EndpointId, datagram: &[u8]) {
        let (sequence, frame) = match Datagram::decode(datagram) {
            Some(Datagram::Frame { sequence, frame }) => (sequence, frame),
            Some(Datagram::Close) => return self.remove(key),
            None => return self.close(key),
        };
        if sequence == 0 && !self.pages.contains_key(&key) && self.admit(now, key) {
            let page = if frame.starts_with(HELLO) {
                Page::open_key_session(now, key, &self.links, self.frames.clone())
            } else {
                Page::open(now, key, &self.links, self.limits.clone(), self.frames.clone())
            };
            self.pages.insert(key, page);
        }
        if !self.pages.get_mut(&key).is_some_and(|page| page.receive(sequence, frame)) {
            self.close(key);
        }
    }

    /// Takes down the link of a page that has gone.
    pub(super) fn remove(&mut self, key: EndpointId) {
        self.pages.remove(&key);
    }

    /// Takes down a page's link, if it has one, and tells the page.
    pub(super) fn close(&mut self, key: EndpointId) {
        self.remove(key);
        // Half of the queue stays free, so that a flood of strangers cannot displace a pong.
        if self.control.capacity() > self.control.max_capacity() / 2 {
            self.tell_relay(Datagram::Close.addressed_to(key));
        }
    }

    /// Sends a message ahead of the frames, or drops it if the relay does not keep up.
    pub(super) fn tell_relay(&self, message: ClientToRelayMsg) {
        drop(self.control.try_send(message));
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = EndpointId> {
        self.pages.keys().copied()
    }

    /// Whether a new link may open. In a full pool, it replaces the oldest unfinished handshake.
    fn admit(&mut self, now: Instant, key: EndpointId) -> bool {
        let refilled_at = self.refilled_at.max(now) + OPEN_INTERVAL;
        if refilled_at > now + OPEN_INTERVAL * PAGES as u32 || self.used.contains(&key) {
            return false;
        }
        if self.used.len() == USED_KEYS {
            self.used.pop_front();
        }
        self.used.push_back(key);
        self.refilled_at = refilled_at;
        self.pages.retain(|_, page| !page.has_ended());
        if self.pages.len() >= PAGES {
            let unfinished = self.pages.iter().filter(|(_, page)| page.is_in_handshake());
            let Some((&oldest, _)) = unfinished.min_by_key(|(_, page)| page.since) else {
                return false;
            };
            self.close(oldest);
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_host::runtime::inbox::{Inbox, Input, Taken};
    use bitcraps_protocol::event::{CloseReason, Event};
    use iroh::SecretKey;

    use super::super::datagram::MTU;
    use super::super::page::QUEUED_FRAMES;
    use super::*;

    /// A pool between a node's inbox and the queues for the relay.
    struct Fixture {
        now: Instant,
        pool: Pool,
        inbox: Inbox,
        frames: mpsc::Receiver<ClientToRelayMsg>,
        control: mpsc::Receiver<ClientToRelayMsg>,
    }

    fn key(page: usize) -> EndpointId {
        SecretKey::from_bytes(&[page as u8; 32]).public()
    }

    impl Fixture {
        fn new() -> Self {
            let inbox = Inbox::new();
            let ((to_frames, frames), (to_control, control)) =
                (mpsc::channel(8), mpsc::channel(16));
            let pool = Pool::new(Links::of(&inbox), Limits::default(), to_frames, to_control);
            Self { now: Instant::now(), pool, inbox, frames, control }
        }

        fn receive(&mut self, page: usize, sequence: u32, frame: &[u8]) {
            self.pool.receive(self.now, key(page), &Datagram::Frame { sequence, frame }.encode());
        }

        /// Asserts that exactly these pages were told to close.
        #[track_caller]
        fn has_closed(&mut self, pages: &[usize]) {
            let sent: Vec<_> = std::iter::from_fn(|| self.control.try_recv().ok()).collect();
            let close = |page: &usize| Datagram::Close.addressed_to(key(*page));
            assert_eq!(sent, pages.iter().map(close).collect::<Vec<_>>());
        }

        /// Waits for this many inputs of the node.
        async fn inputs(&mut self, count: usize) -> Vec<Input> {
            let mut all = Vec::new();
            while all.len() < count {
                tokio::task::yield_now().await;
                let Taken::Inputs(inputs) = self.inbox.take(Duration::ZERO) else { panic!() };
                all.extend(inputs);
            }
            all
        }
    }

    #[tokio::test]
    async fn lost_datagram_takes_the_link_down_before_the_node_sees_a_gap() {
        let mut fixture = Fixture::new();
        fixture.receive(1, 0, b"first");
        let inputs = fixture.inputs(2).await;
        let [Input::LinkUp(_), Input::Event(Event::Received { frame, .. })] = &inputs[..] else {
            panic!("the link opens with its first frame")
        };
        assert_eq!(&frame[..], b"first");
        fixture.receive(1, 2, b"third");
        fixture.has_closed(&[1]);
        assert!(matches!(fixture.inputs(1).await[..], [Input::Event(Event::LinkDown { .. })]));
    }

    #[tokio::test]
    async fn frames_of_the_node_are_numbered_and_end_with_a_close() {
        let mut fixture = Fixture::new();
        fixture.receive(1, 0, b"first");
        let Input::LinkUp(mut up) = fixture.inputs(1).await.remove(0) else { panic!() };
        up.sink.send("a".into());
        up.sink.send("b".into());
        up.sink.close(CloseReason::Full);
        drop(up);
        for bytes in [&b"\0\0\0\0\0a"[..], b"\0\x01\0\0\0b", b"\x01"] {
            let (dst_endpoint_id, datagrams) = (key(1), bytes.into());
            let expected = ClientToRelayMsg::Datagrams { dst_endpoint_id, datagrams };
            assert_eq!(fixture.frames.recv().await, Some(expected));
        }
    }

    #[tokio::test]
    async fn unknown_malformed_and_overflowing_links_are_closed() {
        let mut fixture = Fixture::new();
        fixture.receive(1, 7, b"from before a restart");
        fixture.receive(2, 0, b"");
        fixture.receive(3, 0, &[0; MTU as usize + 1]);
        // Nothing is delivered while this task does not yield.
        (0..8).for_each(|sequence| fixture.receive(4, sequence, &[0; MTU as usize]));
        (0..QUEUED_FRAMES as u32).for_each(|sequence| fixture.receive(5, sequence, b"a"));
        fixture.has_closed(&[1, 2, 3]);
        fixture.receive(4, 8, b"a");
        fixture.receive(5, QUEUED_FRAMES as u32, b"a");
        fixture.has_closed(&[4, 5]);
        assert_eq!(fixture.pool.keys().count(), 0);
    }

    #[tokio::test]
    async fn one_key_cannot_use_up_the_rate_of_new_links() {
        let mut fixture = Fixture::new();
        for _ in 0..2 * PAGES {
            fixture.receive(1, 0, b"a");
            fixture.pool.receive(fixture.now, key(1), &Datagram::Close.encode());
        }
        fixture.receive(2, 0, b"a");
        assert_eq!(fixture.pool.keys().collect::<Vec<_>>(), [key(2)]);
    }

    #[tokio::test]
    async fn full_pool_limits_new_links_and_evicts_only_unfinished_handshakes() {
        let mut fixture = Fixture::new();
        (0..PAGES).for_each(|page| fixture.receive(page, 0, b"a"));
        (1..PAGES).for_each(|page| fixture.receive(page, 1, b"a"));
        fixture.receive(200, 0, b"too soon");
        fixture.has_closed(&[200]);
        fixture.now += 2 * OPEN_INTERVAL;
        fixture.receive(201, 0, b"a");
        fixture.receive(201, 1, b"a");
        fixture.has_closed(&[0]);
        fixture.receive(202, 0, b"no room");
        fixture.has_closed(&[202]);
        assert_eq!(fixture.pool.keys().count(), PAGES);
    }
}
