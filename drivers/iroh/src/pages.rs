//! Admits web pages through a gateway. A browser cannot speak QUIC, so a page sends plain relay
//! datagrams to the node's page key, from a throwaway key for each link.
//!
//! This file keeps the connection to the relay. `datagram.rs` has the format, `pool.rs` limits the
//! pages, and `page.rs` runs one of them as a link. As on TCP, the node itself authenticates the
//! page and enforces the handshake timeout. `keys.rs` runs a session for spare keys instead.

mod datagram;
mod keys;
mod page;
mod pool;

use std::time::Duration;

use bitcraps_api::gateway::{Gateway, PageEndpoint};
use bitcraps_host::Links;
use bitcraps_host::net::tcp::Limits;
use futures_util::{SinkExt as _, StreamExt as _};
use iroh::SecretKey;
use iroh_relay::client::{ClientSink, ClientStream};
use iroh_relay::protos::relay::{ClientToRelayMsg, RelayToClientMsg, Status};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

use self::pool::{PAGES, Pool};
use crate::client::Client;
use crate::keys::relay_key;
use crate::problem::{retry_delay, throttled};

/// The silence after which the relay is pinged.
const PING_AFTER: Duration = Duration::from_secs(2);
/// The timeout for any response to that ping. It bounds the pause after a change of address.
const PONG_TIMEOUT: Duration = Duration::from_secs(3);
/// The delay before reconnecting. It doubles up to [`MAX_RETRY_DELAY`], and further while the
/// gateway refuses this node.
const MIN_RETRY_DELAY: Duration = Duration::from_millis(250);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(4);
/// The capacity of the queue of frames for the relay, which all pages share.
const QUEUED_FRAMES: usize = 32;

#[derive(Debug, thiserror::Error)]
enum RelayError {
    #[error("the gateway does not respond")]
    Timeout,
    #[error("the gateway closed the connection")]
    Closed,
    #[error("{0}")]
    Connection(String),
}

impl RelayError {
    fn of(error: impl ToString) -> Self {
        Self::Connection(error.to_string())
    }
}

/// Accepts pages at one gateway as links of a full node, and reconnects until it is dropped or the
/// node has stopped. `key` is the node's page key.
pub(crate) async fn serve(
    links: Links,
    client: Client,
    gateway: Gateway,
    key: SecretKey,
    limits: Limits,
) {
    let page_key = PageEndpoint::Gateway { key: relay_key(key.public()), gateway: gateway.clone() };
    links.reachable(page_key.to_endpoint());
    let (mut delay, mut orphans) = (MIN_RETRY_DELAY, Vec::new());
    let mut pause = Duration::ZERO;
    let on_throttled = || links.gateways().degrades(&gateway, throttled(&gateway));
    while !links.are_over() {
        let error = match client.relay(&gateway, key.clone()).await {
            Ok(relay) => {
                let began = Instant::now();
                let (stream, sink) = relay.split();
                let (frames, queued_frames) = mpsc::channel(QUEUED_FRAMES);
                let (control, queued_control) = mpsc::channel(2 * PAGES);
                let mut pool = Pool::new(links.clone(), limits.clone(), frames, control);
                // The relay does not tell them if this connection has replaced a dead one.
                orphans.drain(..).for_each(|page| pool.close(page));
                let error = tokio::select! {
                    error = receive(stream, &mut pool, on_throttled) => error,
                    error = send(sink, queued_frames, queued_control, &limits) => error,
                };
                orphans.extend(pool.keys());
                if began.elapsed() > MAX_RETRY_DELAY {
                    delay = MIN_RETRY_DELAY;
                }
                pause = delay;
                error
            }
            Err(problem) => {
                pause = retry_delay(&problem, &gateway, pause, delay);
                RelayError::of(problem.reason)
            }
        };
        tracing::debug!(%gateway, %error, "pages cannot reach this node through a gateway; retrying");
        sleep(pause).await;
        delay = (2 * delay).min(MAX_RETRY_DELAY);
    }
}

/// Passes the relay's datagrams to the pool. It never waits for a page, so none can delay another.
async fn receive(mut stream: ClientStream, pool: &mut Pool, on_throttled: impl Fn()) -> RelayError {
    loop {
        let mut next = timeout(PING_AFTER, stream.next()).await;
        if next.is_err() {
            pool.tell_relay(ClientToRelayMsg::Ping([0; 8]));
            next = timeout(PONG_TIMEOUT, stream.next()).await;
        }
        match next {
            Ok(Some(Ok(RelayToClientMsg::Datagrams { remote_endpoint_id, datagrams }))) => {
                pool.receive(Instant::now(), remote_endpoint_id, &datagrams.contents);
            }
            Ok(Some(Ok(RelayToClientMsg::EndpointGone(key)))) => pool.remove(key),
            Ok(Some(Ok(RelayToClientMsg::Ping(data)))) => {
                pool.tell_relay(ClientToRelayMsg::Pong(data));
            }
            Ok(Some(Ok(RelayToClientMsg::Status(Status::RateLimited)))) => on_throttled(),
            Ok(Some(Ok(RelayToClientMsg::Status(status)))) => {
                tracing::debug!(%status, "a gateway reports its state");
            }
            Ok(Some(Ok(_))) => {}
            Ok(Some(Err(error))) => return RelayError::of(error),
            Ok(None) => return RelayError::Closed,
            Err(_) => return RelayError::Timeout,
        }
        // Buffered datagrams are ready at once, and would starve the sender and the pages.
        tokio::task::coop::consume_budget().await;
    }
}

/// Writes to the relay, control messages first.
async fn send(
    mut sink: ClientSink,
    mut frames: mpsc::Receiver<ClientToRelayMsg>,
    mut control: mpsc::Receiver<ClientToRelayMsg>,
    limits: &Limits,
) -> RelayError {
    loop {
        let message = tokio::select! {
            biased;
            Some(message) = control.recv() => message,
            Some(message) = frames.recv() => message,
            else => return RelayError::Closed,
        };
        match timeout(limits.write_timeout, sink.send(message)).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => return RelayError::of(error),
            Err(_) => return RelayError::Timeout,
        }
    }
}
