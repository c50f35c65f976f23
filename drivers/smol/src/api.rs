//! Serves the local API over HTTP on a Unix socket in the data directory, with connection limits
//! and timeouts. The socket's file permissions control access. [`bitcraps_host::api`] handles the
//! requests.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bitcraps_host::Handle;
use bitcraps_host::api::route::{ACCEPT_PAUSE, CONNECTIONS, GRACE};
use bitcraps_host::api::{
    ActiveRequest, Answer, Body, Call, Caller, Connection, Connections, Head, SOCKET_NAME, Service,
};
use bitcraps_host::observe::audit::Auditor;
use smol::Async;
use smol::future::or;
use smol::io::{AsyncRead, AsyncReadExt as _, AsyncWrite};
use smol::net::unix::{UnixListener, UnixStream};

use crate::http::{NoRequest, Request, refuse};
use crate::tasks::{Executor, Group, Stop, sleep};

/// The interval at which the lifecycle state is polled for `GET /v1/life`.
const LIFE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The API of one running node.
pub struct Api {
    pub(crate) service: Arc<Service>,
    accepting: Stop,
    answering: Stop,
}

impl Api {
    /// Serves the API of the node behind `handle` in `data_dir`. Tickets contain the addresses
    /// `hints`, and refused requests are reported to `auditor`. Replaces the socket of an earlier
    /// process, so the caller must hold the data directory's lock.
    ///
    /// # Errors
    ///
    /// If the socket cannot be created.
    pub fn start(
        executor: &Arc<Executor>,
        handle: Handle,
        data_dir: &Path,
        hints: Vec<String>,
        auditor: Auditor,
    ) -> io::Result<Self> {
        let listener = bitcraps_host::api::listen(&data_dir.join(SOCKET_NAME))?;
        let listener = UnixListener::from(Async::new_nonblocking(listener)?);
        let service = Arc::new(Service::new(handle, data_dir, hints, auditor));
        let (accepting, answering) = (Stop::new(), Stop::new());
        let server = Server { executor: executor.clone(), service: service.clone() };
        let work = server.accept(listener, answering.group());
        executor.spawn(accepting.group().during(work)).detach();
        let polled = service.clone();
        let poll = async move {
            loop {
                polled.look();
                sleep(LIFE_POLL_INTERVAL).await;
            }
        };
        executor.spawn(accepting.group().during(poll)).detach();
        Ok(Self { service, accepting, answering })
    }

    /// Closes the socket, ends all event streams, and gives open requests a grace period.
    pub async fn stop(self) {
        self.service.end();
        self.accepting.stop().await;
        self.answering.stop_after(GRACE).await;
    }
}

struct Server {
    executor: Arc<Executor>,
    service: Arc<Service>,
}

impl Server {
    async fn accept(self, listener: UnixListener, group: Group) {
        let group = group.downgrade();
        let slots = Connections::new(CONNECTIONS);
        loop {
            match listener.accept().await {
                Ok((stream, _)) => {
                    let (slot, evicted) = slots.admit(sleep).await;
                    let Some(group) = group.upgrade() else { return };
                    let service = self.service.clone();
                    let work = async move {
                        let evicted = async { evicted.await.or(Ok(())) };
                        if let Err(error) =
                            or(evicted, serve_connection(stream, &slot, &service)).await
                        {
                            tracing::debug!(%error, "an API connection failed");
                        }
                    };
                    self.executor.spawn(group.during(work)).detach();
                }
                Err(error) => {
                    tracing::warn!(%error, "the API cannot accept connections; raise the limit of open files");
                    sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }
}

/// Serves a connection's single request, unless the client disconnects first.
async fn serve_connection(
    mut stream: UnixStream,
    slot: &Connection,
    service: &Service,
) -> io::Result<()> {
    let mut request = match Request::read(&mut stream).await {
        Ok(request) => request,
        Err(NoRequest::Gone) => return Ok(()),
        Err(NoRequest::Bad(answer)) => return refuse(&mut stream, answer).await,
    };
    let listener = stream.clone();
    let answer = match route_request(&mut request, &mut stream, slot).await {
        Ok((Head { request: route, key, .. }, body, active)) => {
            let answering = async {
                let call = Call::new(Caller::Owner, &body).key(key.as_ref());
                let response = service.serve(route, call, sleep(active.wait_limit())).await;
                let _streaming = matches!(response.answer.body, Body::Lines(_)).then_some(active);
                service.note(&request.method, &request.target, &response.answer);
                request.answer(&mut stream, response).await
            };
            return or(answering, disconnected(listener)).await;
        }
        Err(answer) => answer,
    };
    service.note(&request.method, &request.target, &answer);
    request.answer(&mut stream, answer.into()).await
}

pub(crate) async fn route_request(
    request: &mut Request,
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    slot: &Connection,
) -> Result<(Head, Vec<u8>, ActiveRequest), Answer> {
    let head = request.head()?;
    let body = request.body(stream).await?;
    head.check_body(&body)?;
    let active = slot.start(&head.request)?;
    Ok((head, body, active))
}

/// Waits until the client disconnects, discarding its input.
async fn disconnected(mut stream: UnixStream) -> io::Result<()> {
    while stream.read(&mut [0; 1024]).await? > 0 {
        smol::future::yield_now().await;
    }
    Ok(())
}
