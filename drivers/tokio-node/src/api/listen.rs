//! Accepts API connections, with a connection limit and timeouts.

use std::convert::Infallible;
use std::io;
use std::sync::Arc;

use bitcraps_host::api::route::{ACCEPT_PAUSE, CONNECTIONS, GRACE, HEAD_TIMEOUT};
use bitcraps_host::api::{Connection, Connections};
use futures_util::future::BoxFuture;
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::serve::HttpResponse;
use crate::sys::LocalListener;
use crate::tcp::RebindingListener;

/// The maximum size of a connection's buffers, and so of a request head.
const BUFFER_BYTES: usize = 64 * 1024;

pub(crate) type Handler = Arc<
    dyn Fn(
            Request<Incoming>,
            Arc<Connection>,
        ) -> BoxFuture<'static, Result<HttpResponse, Infallible>>
        + Send
        + Sync,
>;

pub(crate) type AcceptObserver = Arc<dyn Fn(&io::Result<()>) + Send + Sync>;

pub(crate) struct Listeners {
    on_accept: AcceptObserver,
    stop: watch::Receiver<bool>,
    tasks: JoinSet<()>,
}

impl Listeners {
    pub(crate) fn new(stop: watch::Receiver<bool>, on_accept: AcceptObserver) -> Self {
        Self { on_accept, stop, tasks: JoinSet::new() }
    }

    /// Serves a socket with at most `max_streams` streams; see [`Connections`].
    pub(super) fn serve_local(
        &mut self,
        mut listener: LocalListener,
        handler: Handler,
        max_streams: usize,
    ) {
        let accept = async move || listener.accept().await;
        let (on_accept, stop) = (self.on_accept.clone(), self.stop.clone());
        self.tasks.spawn(serve(accept, handler, on_accept, stop, max_streams));
    }

    pub(crate) fn serve_tcp(&mut self, mut listener: RebindingListener, handler: Handler) {
        let accept = async move || listener.accept().await.map(|(stream, _)| stream);
        let (on_accept, stop) = (self.on_accept.clone(), self.stop.clone());
        self.tasks.spawn(serve(accept, handler, on_accept, stop, CONNECTIONS));
    }

    /// Waits for all tasks to end after the stop signal.
    pub(super) async fn finish(mut self) {
        while self.tasks.join_next().await.is_some() {}
    }
}

async fn serve<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
    mut accept: impl AsyncFnMut() -> io::Result<S>,
    handler: Handler,
    on_accept: AcceptObserver,
    mut stop: watch::Receiver<bool>,
    max_streams: usize,
) {
    let slots = Connections::new(max_streams);
    let mut connections = JoinSet::new();
    while !*stop.borrow() {
        let next = async {
            let stream = accept().await?;
            Ok((stream, slots.admit(sleep).await))
        };
        let accepted = tokio::select! {
            next = next => next,
            _ = stop.changed() => break,
        };
        let (stream, outcome) = match accepted {
            Ok(stream) => (Some(stream), Ok(())),
            Err(error) => (None, Err(error)),
        };
        on_accept(&outcome);
        match stream {
            Some((stream, (slot, evicted))) => {
                let connection =
                    serve_connection(stream, Arc::new(slot), handler.clone(), stop.clone());
                connections.spawn(async move {
                    tokio::select! {
                        biased;
                        _ = evicted => {}
                        () = connection => {}
                    }
                });
            }
            None => sleep(ACCEPT_PAUSE).await,
        }
        while connections.try_join_next().is_some() {}
    }
    let drain = async { while connections.join_next().await.is_some() {} };
    // Dropping the set aborts the remaining connections.
    let _ = timeout(GRACE, drain).await;
}

async fn serve_connection<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
    stream: S,
    slot: Arc<Connection>,
    handler: Handler,
    mut stop: watch::Receiver<bool>,
) {
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(HEAD_TIMEOUT).max_buf_size(BUFFER_BYTES);
    let service = service_fn(move |request| handler(request, slot.clone()));
    let mut connection = std::pin::pin!(builder.serve_connection(TokioIo::new(stream), service));
    let stopping = async { stop.wait_for(|stopping| *stopping).await.is_ok() };
    let ended = tokio::select! {
        ended = connection.as_mut() => ended,
        _ = stopping => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = ended {
        tracing::debug!(%error, "an API connection failed");
    }
}
