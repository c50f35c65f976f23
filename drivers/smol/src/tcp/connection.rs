//! Runs one TCP connection as a link of the node.

use std::io;
use std::net::Shutdown;
use std::time::Instant;

use bitcraps_host::net::tcp::{
    Batch, FRAME_BYTES, Limits, OUTGOING_FRAMES, READ_BYTES, RateLimiter, Sink, frame, prepare,
    report_wrong_protocol,
};
use bitcraps_host::{LinkInbound, LinkOutbound, Links};
use bitcraps_protocol::event::{Direction, Endpoint, LinkKind};
use bytes::{Bytes, BytesMut};
use smol::channel::{Receiver, bounded};
use smol::future::or;
use smol::io::{AsyncReadExt as _, AsyncWriteExt as _};
use smol::net::TcpStream;

use crate::tasks::{sleep, timeout};

/// Runs `stream` as a link until one of them ends.
pub(super) async fn serve(
    stream: TcpStream,
    direction: Direction,
    endpoint: Endpoint,
    links: &Links,
    limits: &Limits,
) {
    let began = Instant::now();
    let (outgoing, frames) = bounded(OUTGOING_FRAMES);
    let sink = Box::new(Sink::new(move |frame| outgoing.try_send(frame).is_ok()));
    let reason = sink.reason();
    // Signals that the node can accept frames again.
    let (credit, credits) = bounded(1);
    let on_credit = move || {
        // A full channel means that a signal is already pending.
        let _ = credit.try_send(());
    };
    let mtu = u32::try_from(FRAME_BYTES).expect("a frame's length is a u32");
    let inbound = links.open(LinkKind::Stream, mtu, direction, endpoint.clone(), sink, on_credit);
    let result = match prepare(&stream) {
        Err(error) => Err(error),
        Ok(()) => {
            let receiving = receive(stream.clone(), &inbound, &credits, &limits.receiving);
            let expired = async {
                sleep(limits.lifetime(direction)).await;
                Ok(())
            };
            let sending = send(stream, frames, inbound.outbound(), limits);
            or(receiving, or(sending, expired)).await
        }
    };
    if let Err(error) = &result {
        report_wrong_protocol(links, &endpoint, error);
    }
    let lived = began.elapsed();
    tracing::debug!(?result, ?lived, reason = ?reason.get(), "connection ended");
}

/// Reads frames, with backpressure from the node, until the peer closes the connection.
async fn receive(
    mut stream: TcpStream,
    inbound: &LinkInbound,
    credits: &Receiver<()>,
    limiter: &RateLimiter,
) -> io::Result<()> {
    let mut received = BytesMut::new();
    let mut read = [0; READ_BYTES];
    loop {
        while let Some(frame) = frame::take(&mut received)? {
            deliver(frame, inbound, credits).await;
        }
        let count = stream.read(&mut read).await?;
        if count == 0 {
            return Ok(());
        }
        received.extend_from_slice(&read[..count]);
        throttle(limiter, count).await;
    }
}

/// Counts `bytes` against the bandwidth limit and waits until more may pass.
async fn throttle(limiter: &RateLimiter, bytes: usize) {
    let wait = limiter.pass(bytes);
    if !wait.is_zero() {
        sleep(wait).await;
    }
}

async fn deliver(mut frame: Bytes, inbound: &LinkInbound, credits: &Receiver<()>) {
    while let Err(refused) = inbound.try_receive(frame) {
        frame = refused;
        // It cannot be closed: the host keeps the sender while the link exists.
        let _ = credits.recv().await;
    }
}

/// Writes the node's frames in batches until the node drops the link.
async fn send(
    mut stream: TcpStream,
    frames: Receiver<Bytes>,
    outbound: LinkOutbound,
    limits: &Limits,
) -> io::Result<()> {
    while let Ok(first) = frames.recv().await {
        let batch = Batch::of(&first, || frames.try_recv().ok());
        timeout(limits.write_timeout, stream.write_all(&batch.bytes)).await??;
        throttle(&limits.sending, batch.bytes.len()).await;
        for _ in 0..batch.frames {
            outbound.sent();
        }
    }
    stream.shutdown(Shutdown::Write)
}
