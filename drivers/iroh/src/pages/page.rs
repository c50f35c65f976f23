//! Runs one page's datagrams as a link of the node.

use std::sync::Arc;

use bitcraps_api::gateway::PAGE_TRANSPORT;
use bitcraps_host::net::tcp::{Limits, OUTGOING_FRAMES, RateLimiter, Sink};
use bitcraps_host::{LinkInbound, Links};
use bitcraps_protocol::event::{Direction, Endpoint, LinkKind};
use bytes::Bytes;
use iroh::EndpointId;
use iroh_relay::protos::relay::ClientToRelayMsg;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use super::datagram::{Datagram, MTU};
use super::keys;

/// The limits of the queue of received frames. A page cannot be slowed down without stalling the
/// others on the same connection, so one that exceeds them is closed.
pub(super) const QUEUED_FRAMES: usize = 256;
const QUEUED_BYTES: usize = 128 * 1024;
/// The number of frames that a page sends in its handshake.
const HANDSHAKE_FRAMES: u32 = 2;

pub(super) type Queued = (Bytes, OwnedSemaphorePermit);

/// An open link to a page. Dropping it takes the link down.
pub(super) struct Page {
    pub(super) since: Instant,
    /// The sequence number of the next frame.
    expected: u32,
    queue: mpsc::Sender<Queued>,
    room: Arc<Semaphore>,
    task: JoinHandle<()>,
}

impl Page {
    pub(super) fn open(
        now: Instant,
        key: EndpointId,
        links: &Links,
        limits: Limits,
        relay: mpsc::Sender<ClientToRelayMsg>,
    ) -> Self {
        let (outgoing, frames) = mpsc::channel(OUTGOING_FRAMES);
        let sink = Box::new(Sink::new(move |frame| outgoing.try_send(frame).is_ok()));
        let credit = Arc::new(Notify::new());
        let on_credit = credit.clone();
        let on_credit = move || on_credit.notify_one();
        // The gateway hides the page's address. A shared name would let one page get all banned.
        let name = format!("page {}", key.fmt_short());
        let endpoint = Endpoint { transport: PAGE_TRANSPORT, bytes: name.into() };
        let link = links.open(LinkKind::Stream, MTU, Direction::Inbound, endpoint, sink, on_credit);
        let (queue, received) = mpsc::channel(QUEUED_FRAMES);
        let task = tokio::spawn(async move {
            tokio::select! {
                () = deliver(received, &link, &credit, &limits) => {}
                () = send(key, frames, &relay, &link, &limits) => {}
                () = sleep(limits.lifetime(Direction::Inbound)) => {}
            }
            drop(link);
            // Fails only if the relay is gone, which closes the page too.
            let _ = relay.send(Datagram::Close.addressed_to(key)).await;
        });
        Self { since: now, expected: 0, queue, room: Arc::new(Semaphore::new(QUEUED_BYTES)), task }
    }

    /// Opens a session for spare keys instead of a link. It ends at once if the node keeps none.
    pub(super) fn open_key_session(
        now: Instant,
        key: EndpointId,
        links: &Links,
        relay: mpsc::Sender<ClientToRelayMsg>,
    ) -> Self {
        let service = links.gateways().key_service();
        let (queue, received) = mpsc::channel(QUEUED_FRAMES);
        let task = tokio::spawn(async move {
            if let Some(service) = service {
                keys::serve(key, service, received, &relay).await;
            }
            // Fails only if the relay is gone, which closes the page too.
            let _ = relay.send(Datagram::Close.addressed_to(key)).await;
        });
        Self { since: now, expected: 0, queue, room: Arc::new(Semaphore::new(QUEUED_BYTES)), task }
    }

    /// Queues a frame for the node. Returns `false` if one was lost, the queue is full, or the node
    /// has closed the link.
    pub(super) fn receive(&mut self, sequence: u32, frame: &[u8]) -> bool {
        let is_next = sequence == self.expected;
        self.expected = sequence.wrapping_add(1);
        let room = self.room.clone().try_acquire_many_owned(frame.len() as u32);
        // A copy, because a slice would keep the connection's whole read buffer alive.
        let queue = |room| self.queue.try_send((Bytes::copy_from_slice(frame), room)).is_ok();
        is_next && room.is_ok_and(queue)
    }

    pub(super) const fn is_in_handshake(&self) -> bool {
        self.expected < HANDSHAKE_FRAMES
    }

    pub(super) fn has_ended(&self) -> bool {
        self.task.is_finished()
    }
}

impl Drop for Page {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Passes received frames to the node, as fast as it grants credit.
async fn deliver(
    mut received: mpsc::Receiver<Queued>,
    link: &LinkInbound,
    credit: &Notify,
    limits: &Limits,
) {
    while let Some((mut frame, _room)) = received.recv().await {
        let bytes = frame.len();
        while let Err(refused) = link.try_receive(frame) {
            frame = refused;
            credit.notified().await;
        }
        throttle(&limits.receiving, bytes).await;
    }
}

/// Sends the node's frames until the node closes the link.
async fn send(
    key: EndpointId,
    mut frames: mpsc::Receiver<Bytes>,
    relay: &mpsc::Sender<ClientToRelayMsg>,
    link: &LinkInbound,
    limits: &Limits,
) {
    let mut sequence = 0u32;
    while let Some(frame) = frames.recv().await {
        let message = Datagram::Frame { sequence, frame: &frame }.addressed_to(key);
        if relay.send(message).await.is_err() {
            return;
        }
        sequence = sequence.wrapping_add(1);
        throttle(&limits.sending, frame.len()).await;
        link.sent();
    }
}

async fn throttle(limiter: &RateLimiter, bytes: usize) {
    let wait = limiter.pass(bytes);
    if !wait.is_zero() {
        sleep(wait).await;
    }
}
