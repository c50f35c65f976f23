//! Runs a WebSocket as a link of the node. Each binary message is one frame.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bitcraps_host::net::tcp::{
    ConnectionPermit, FRAME_BYTES, Limits, OUTGOING_FRAMES, READ_BYTES, Sink,
};
use bitcraps_host::{LinkInbound, Links};
use bitcraps_protocol::event::{Direction, Endpoint, LinkKind};
use bytes::Bytes;
use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt as _, Stream, StreamExt as _};
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use tokio::sync::{Notify, mpsc};
use tokio::time::{sleep, timeout};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{self, Message};

use crate::tcp::{deliver, throttle};

type Socket = WebSocketStream<TokioIo<Upgraded>>;

const UPGRADE_TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum number of unsent bytes, including pongs. Frames are subject to backpressure long
/// before that.
const WRITE_BUFFER_BYTES: usize = 2 * FRAME_BYTES;

/// The maximum number of pings and pongs per [`CONTROL_WINDOW`]. They bypass the node's budget for
/// the link; browsers and proxies send a few per minute.
const CONTROL_FRAMES: u32 = 64;
const CONTROL_WINDOW: Duration = Duration::from_secs(10);

/// The silence after which a page loses a scarce connection: twice the interval of its pings. The
/// node waits longer, during which dead connections would keep their own pages from returning.
const CROWDED_SILENCE: Duration = Duration::from_secs(30);

#[derive(Debug, thiserror::Error)]
enum LinkError {
    #[error(transparent)]
    Socket(#[from] tungstenite::Error),
    #[error("timed out sending a frame")]
    WriteTimeout,
    #[error("the page sent a message that is not a frame")]
    NotAFrame,
    #[error("the page sent too many pings or pongs")]
    ControlFlood,
    #[error("the page is silent, and connections are scarce")]
    Silent,
}

/// Serves a connection as a link of the node until either of them ends.
pub(super) async fn serve(
    upgrade: OnUpgrade,
    endpoint: Endpoint,
    links: &Links,
    limits: &Limits,
    permit: ConnectionPermit,
) {
    let Ok(Ok(upgraded)) = timeout(UPGRADE_TIMEOUT, upgrade).await else { return };
    let config = WebSocketConfig::default()
        .read_buffer_size(READ_BYTES)
        .write_buffer_size(READ_BYTES)
        .max_write_buffer_size(WRITE_BUFFER_BYTES)
        .max_message_size(Some(FRAME_BYTES))
        .max_frame_size(Some(FRAME_BYTES));
    let io = TokioIo::new(upgraded);
    let socket = Socket::from_raw_socket(io, Role::Server, Some(config)).await;

    let began = Instant::now();
    let (outgoing, frames) = mpsc::channel(OUTGOING_FRAMES);
    let sink = Box::new(Sink::new(move |frame| outgoing.try_send(frame).is_ok()));
    let reason = sink.reason();
    let credit = Arc::new(Notify::new());
    let on_credit = credit.clone();
    let mtu = u32::try_from(FRAME_BYTES).expect("a frame's length is a u32");
    let on_credit = move || on_credit.notify_one();
    let inbound = links.open(LinkKind::Stream, mtu, Direction::Inbound, endpoint, sink, on_credit);
    inbound.mark_as_page();
    let (writer, reader) = socket.split();
    let result = tokio::select! {
        result = receive(reader, &inbound, &credit, limits, &permit) => result,
        result = send(writer, frames, &inbound, limits) => result,
        () = sleep(limits.lifetime(Direction::Inbound)) => Ok(()),
    };
    let lived = began.elapsed();
    tracing::debug!(?result, ?lived, reason = ?reason.get(), "a page's connection ended");
}

/// Reads frames, with backpressure from the node, until the page closes the connection.
async fn receive(
    mut reader: SplitStream<Socket>,
    inbound: &LinkInbound,
    credit: &Notify,
    limits: &Limits,
    permit: &ConnectionPermit,
) -> Result<(), LinkError> {
    let (mut window, mut control_frames) = (Instant::now(), 0);
    while let Some(message) = next_message(&mut reader, permit).await? {
        match message? {
            Message::Binary(frame) if !frame.is_empty() => {
                let bytes = frame.len();
                deliver(frame, inbound, credit).await;
                throttle(&limits.receiving, bytes).await;
            }
            Message::Ping(_) | Message::Pong(_) => {
                if window.elapsed() >= CONTROL_WINDOW {
                    (window, control_frames) = (Instant::now(), 0);
                }
                control_frames += 1;
                if control_frames > CONTROL_FRAMES {
                    return Err(LinkError::ControlFlood);
                }
            }
            Message::Close(_) => return Ok(()),
            Message::Binary(_) | Message::Text(_) | Message::Frame(_) => {
                return Err(LinkError::NotAFrame);
            }
        }
    }
    Ok(())
}

async fn next_message<S: Stream + Unpin>(
    reader: &mut S,
    permit: &ConnectionPermit,
) -> Result<Option<S::Item>, LinkError> {
    // Checked first too, because the others of one outage time out just before this one.
    let was_scarce = permit.is_scarce();
    match timeout(CROWDED_SILENCE, reader.next()).await {
        Ok(message) => Ok(message),
        Err(_) if was_scarce || permit.is_scarce() => Err(LinkError::Silent),
        Err(_) => Ok(reader.next().await),
    }
}

/// Writes the node's frames until the node closes the link.
async fn send(
    mut writer: SplitSink<Socket, Message>,
    mut frames: mpsc::Receiver<Bytes>,
    inbound: &LinkInbound,
    limits: &Limits,
) -> Result<(), LinkError> {
    while let Some(first) = frames.recv().await {
        let write = async {
            let (mut next, mut sent, mut bytes) = (Some(first), 0, 0);
            while let Some(frame) = next {
                bytes += frame.len();
                writer.feed(Message::Binary(frame)).await?;
                sent += 1;
                next = frames.try_recv().ok();
            }
            writer.flush().await?;
            Ok::<_, tungstenite::Error>((sent, bytes))
        };
        let (sent, bytes) =
            timeout(limits.write_timeout, write).await.map_err(|_| LinkError::WriteTimeout)??;
        throttle(&limits.sending, bytes).await;
        for _ in 0..sent {
            inbound.sent();
        }
    }
    match timeout(limits.write_timeout, writer.close()).await {
        Ok(Ok(()) | Err(tungstenite::Error::ConnectionClosed)) => Ok(()),
        Ok(Err(error)) => Err(error.into()),
        Err(_) => Err(LinkError::WriteTimeout),
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use bitcraps_host::net::tcp::ConnectionLimiter;
    use futures_util::future::join_all;
    use futures_util::stream::pending;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn silent_pages_are_closed_only_if_they_could_not_all_return() {
        for (pages, addresses, closed) in [(128, 128, 0), (250, 250, 250), (32, 1, 0), (33, 1, 33)]
        {
            let limiter = ConnectionLimiter::new(256, 64);
            let waits = (0..pages).map(|page| {
                let permit =
                    limiter.take(Ipv4Addr::new(192, 0, 2, page % addresses).into()).unwrap();
                timeout(Duration::from_secs(31), async move {
                    next_message(&mut pending::<()>(), &permit).await
                })
            });
            let ends = join_all(waits).await;
            assert_eq!(ends.iter().filter(|it| matches!(it, Ok(Err(_)))).count(), closed);
        }
    }
}
