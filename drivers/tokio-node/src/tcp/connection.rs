//! Runs one byte stream, such as a TCP connection, as a link of the node.

use std::io;
use std::sync::Arc;
use std::time::Instant;

use bitcraps_host::net::tcp::{
    Batch, FRAME_BYTES, Limits, OUTGOING_FRAMES, READ_BYTES, RateLimiter, Sink, frame, prepare,
    report_wrong_protocol,
};
use bitcraps_host::{LinkInbound, Links};
use bitcraps_protocol::event::{Direction, Endpoint, LinkKind};
use bytes::{Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::{Notify, mpsc};
use tokio::time::{sleep, timeout};

/// Serves `stream` as a link until the connection closes or the node closes the link.
pub(super) async fn serve(
    mut stream: TcpStream,
    direction: Direction,
    endpoint: Endpoint,
    links: &Links,
    limits: &Limits,
) {
    let prepared = prepare(&stream);
    // A link is opened even on failure, which answers the node's dial.
    let watch = async |_: &LinkInbound| match prepared {
        Ok(()) => std::future::pending().await,
        Err(error) => error,
    };
    serve_halves(stream.split(), direction, endpoint, links, limits, watch).await;
}

/// Serves the halves of a byte stream as a link, until the stream ends, the node closes the link,
/// or `watch` returns an error.
pub(crate) async fn serve_halves(
    (reader, writer): (impl AsyncRead + Unpin, impl AsyncWrite + Unpin),
    direction: Direction,
    endpoint: Endpoint,
    links: &Links,
    limits: &Limits,
    watch: impl AsyncFnOnce(&LinkInbound) -> io::Error,
) {
    let began = Instant::now();
    let (outgoing, frames) = mpsc::channel(OUTGOING_FRAMES);
    let sink = Box::new(Sink::new(move |frame| outgoing.try_send(frame).is_ok()));
    let reason = sink.reason();
    let credit = Arc::new(Notify::new());
    let on_credit = credit.clone();
    let mtu = u32::try_from(FRAME_BYTES).expect("a frame's length is a u32");
    let on_credit = move || on_credit.notify_one();
    let inbound = links.open(LinkKind::Stream, mtu, direction, endpoint.clone(), sink, on_credit);
    let result = tokio::select! {
        result = receive(reader, &inbound, &credit, &limits.receiving) => result,
        result = send(writer, frames, &inbound, limits) => result,
        error = watch(&inbound) => Err(error),
        () = sleep(limits.lifetime(direction)) => Ok(()),
    };
    if let Err(error) = &result {
        report_wrong_protocol(links, &endpoint, error);
    }
    let lived = began.elapsed();
    tracing::debug!(?result, ?lived, reason = ?reason.get(), "connection ended");
}

/// Reads frames, with backpressure from the node, until the peer closes the connection.
async fn receive(
    mut reader: impl AsyncRead + Unpin,
    inbound: &LinkInbound,
    credit: &Notify,
    limiter: &RateLimiter,
) -> io::Result<()> {
    let mut received = BytesMut::new();
    loop {
        while let Some(frame) = frame::take(&mut received)? {
            deliver(frame, inbound, credit).await;
        }
        // Queued frames share the buffer, so reserving on every read would allocate a new one.
        let missing = frame::missing(&received);
        if received.capacity() - received.len() < missing.max(READ_BYTES / 4) {
            received.reserve(missing.max(READ_BYTES));
        }
        let count = reader.read_buf(&mut received).await?;
        if count == 0 {
            return Ok(());
        }
        throttle(limiter, count).await;
    }
}

/// Charges `bytes` to the bandwidth limit, and waits until more may be transferred.
pub(crate) async fn throttle(limiter: &RateLimiter, bytes: usize) {
    let wait = limiter.pass(bytes);
    if !wait.is_zero() {
        sleep(wait).await;
    }
}

/// Passes a frame to the node, waiting for credit if necessary.
pub(crate) async fn deliver(mut frame: Bytes, inbound: &LinkInbound, credit: &Notify) {
    while let Err(refused) = inbound.try_receive(frame) {
        frame = refused;
        credit.notified().await;
    }
}

/// Writes the node's frames in batches until the node closes the link.
async fn send(
    mut writer: impl AsyncWrite + Unpin,
    mut frames: mpsc::Receiver<Bytes>,
    inbound: &LinkInbound,
    limits: &Limits,
) -> io::Result<()> {
    while let Some(first) = frames.recv().await {
        let batch = Batch::of(&first, || frames.try_recv().ok());
        timeout(limits.write_timeout, writer.write_all(&batch.bytes)).await??;
        throttle(&limits.sending, batch.bytes.len()).await;
        for _ in 0..batch.frames {
            inbound.sent();
        }
    }
    timeout(limits.write_timeout, writer.shutdown()).await?
}
