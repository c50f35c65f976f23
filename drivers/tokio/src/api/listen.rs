//! Accepts the API's connections: a bounded number at a time, each with time limits.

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
use tokio::net::UnixListener;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::serve::Carried;
use crate::tcp::RebindingListener;

/// The size limit of a connection's buffers, and so of a request's head.
const BUFFER_BYTES: usize = 64 * 1024;

/// What answers the requests of a listener.
pub(crate) type Answers = Arc<
    dyn Fn(Request<Incoming>, Arc<Connection>) -> BoxFuture<'static, Result<Carried, Infallible>>
        + Send
        + Sync,
>;

/// Is told whether each connection could be accepted.
pub(crate) type Witness = Arc<dyn Fn(&io::Result<()>) + Send + Sync>;

/// The listeners of one API.
pub(crate) struct Listeners {
    witness: Witness,
    stop: watch::Receiver<bool>,
    tasks: JoinSet<()>,
}

impl Listeners {
    pub(crate) fn new(stop: watch::Receiver<bool>, witness: Witness) -> Self {
        Self { witness, stop, tasks: JoinSet::new() }
    }

    /// Serves a socket with at most `most` streams; see [`Connections`].
    pub(super) fn serve_unix(&mut self, listener: UnixListener, answer: Answers, most: usize) {
        let accept = async move || listener.accept().await.map(|(stream, _)| stream);
        self.tasks.spawn(serve(accept, answer, self.witness.clone(), self.stop.clone(), most));
    }

    pub(crate) fn serve_tcp(&mut self, mut door: RebindingListener, answer: Answers) {
        let accept = async move || door.accept().await.map(|(stream, _)| stream);
        let (witness, stop) = (self.witness.clone(), self.stop.clone());
        self.tasks.spawn(serve(accept, answer, witness, stop, CONNECTIONS));
    }

    /// Does some work beside them until the stop signal.
    pub(super) fn spawn(&mut self, work: impl Future<Output = ()> + Send + 'static) {
        let mut stop = self.stop.clone();
        self.tasks.spawn(async move {
            tokio::select! {
                () = work => {}
                _ = stop.wait_for(|stopping| *stopping) => {}
            }
        });
    }

    /// Waits until all have ended after the stop signal.
    pub(super) async fn finish(mut self) {
        while self.tasks.join_next().await.is_some() {}
    }
}

async fn serve<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
    mut accept: impl AsyncFnMut() -> io::Result<S>,
    answer: Answers,
    witness: Witness,
    mut stop: watch::Receiver<bool>,
    most: usize,
) {
    let slots = Connections::new(most);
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
        witness(&outcome);
        match stream {
            Some((stream, (slot, evicted))) => {
                let connection =
                    serve_connection(stream, Arc::new(slot), answer.clone(), stop.clone());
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
    let rest = async { while connections.join_next().await.is_some() {} };
    // What is not over by then is cut off when the set is dropped.
    let _ = timeout(GRACE, rest).await;
}

async fn serve_connection<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
    stream: S,
    slot: Arc<Connection>,
    answer: Answers,
    mut stop: watch::Receiver<bool>,
) {
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(HEAD_TIMEOUT).max_buf_size(BUFFER_BYTES);
    let service = service_fn(move |request| answer(request, slot.clone()));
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
        tracing::debug!(%error, "an API connection broke off");
    }
}
