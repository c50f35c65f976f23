//! A byte stream to a peer: the only QUIC stream of an iroh connection.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};
use std::time::Duration;

use bitcraps_api::gateway::IrohEndpoint;
use bitcraps_host::Route;
use iroh::endpoint::{Connection, RecvStream, SendStream};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::keys::relay_key;
use crate::pool::Permit;
use crate::socket::Socket;
use crate::supervisor::Uplink;

/// The time for which closing waits until the peer has the remaining bytes.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
/// The interval for checking a connection's path.
const PATH_INTERVAL: Duration = Duration::from_millis(250);

/// An ordered, reliable byte stream to a peer. The accepting side sees it once the dialling side
/// has written to it. Dropping it discards unsent bytes; [`close`](Self::close) does not.
pub struct Stream {
    send: SendStream,
    receive: RecvStream,
    connection: Connection,
    endpoint: IrohEndpoint,
    /// The state of the gateway, if a node watches it.
    pub(crate) uplink: Option<watch::Receiver<Uplink>>,
    pub(crate) permit: Option<Permit>,
    _counted: Arc<()>,
    socket: Arc<Socket>,
}

impl Stream {
    pub(crate) fn new(
        socket: Arc<Socket>,
        connection: Connection,
        (send, receive): (SendStream, RecvStream),
    ) -> Self {
        let key = relay_key(connection.remote_id());
        let endpoint = IrohEndpoint { key, gateway: socket.gateway.clone() };
        Self {
            send,
            receive,
            connection,
            endpoint,
            uplink: None,
            permit: None,
            _counted: socket.streams.clone(),
            socket,
        }
    }

    /// Returns the peer's key, and the gateway at which the stream was opened.
    pub fn endpoint(&self) -> &IrohEndpoint {
        &self.endpoint
    }

    /// Returns a watcher of the stream's route.
    pub fn route(&self) -> RouteWatcher {
        let (connection, endpoint) = (self.connection.clone(), self.endpoint.clone());
        let direct_streams = Arc::downgrade(&self.socket.direct_streams);
        RouteWatcher { connection, endpoint, uplink: self.uplink.clone(), direct_streams }
    }

    /// Closes the stream, and waits briefly until the peer has all written bytes.
    pub async fn close(mut self) {
        // Both fail only if the stream has already ended.
        let _ = self.send.finish();
        let _ = timeout(CLOSE_TIMEOUT, self.send.stopped()).await;
    }
}

/// Watches whether a [`Stream`] is direct or relayed.
pub struct RouteWatcher {
    connection: Connection,
    endpoint: IrohEndpoint,
    uplink: Option<watch::Receiver<Uplink>>,
    direct_streams: Weak<()>,
}

impl RouteWatcher {
    /// Reports the route, and each change of it. Returns when the stream is relayed and its gateway
    /// is down, so that the caller can dial again at once.
    pub async fn watch(self, mut report: impl FnMut(Route)) {
        let Self { connection, endpoint, uplink, direct_streams } = self;
        let mut counted: Option<Arc<()>> = None;
        let mut was_direct = None;
        loop {
            let is_direct = connection.paths().iter().any(|it| it.is_selected() && it.is_ip());
            if was_direct.replace(is_direct) != Some(is_direct) {
                report(Route { endpoint: endpoint.clone(), is_direct });
            }
            if counted.is_some() != is_direct {
                counted = direct_streams.upgrade().filter(|_| is_direct);
            }
            sleep(PATH_INTERVAL).await;
            let has_direct_path = connection.paths().iter().any(|path| path.is_ip());
            if !has_direct_path && uplink.as_ref().is_some_and(|it| it.borrow().is_down) {
                return;
            }
        }
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        AsyncRead::poll_read(Pin::new(&mut self.receive), context, buffer)
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        AsyncWrite::poll_write(Pin::new(&mut self.send), context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        AsyncWrite::poll_flush(Pin::new(&mut self.send), context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        AsyncWrite::poll_shutdown(Pin::new(&mut self.send), context)
    }
}
