//! Accepts connections and routes their requests to the relay or the page.

use std::error::Error;
use std::io;
use std::net::{IpAddr, Shutdown};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bitcraps_host::net::tcp::ACCEPT_PAUSE;
use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::header::{ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue, STRICT_TRANSPORT_SECURITY};
use hyper::server::conn::http1;
use hyper::service::{Service as _, service_fn};
use hyper::{HeaderMap, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use iroh_relay::http::{RELAY_PROBE_RELATIVE_PATH, RELAY_RELATIVE_PATH};
use iroh_relay::server::RelayService;
use iroh_relay::server::http_server::{BytesBody, RelayServiceWithNotify};
use iroh_relay::server::streams::MaybeTlsStream;
use socket2::{SockRef, Socket};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::PageHandler;
use crate::access::{Admission, Applicant, Disconnected};
use crate::proxy::Proxies;
use crate::tls::Tls;

/// The maximum lifetime of a connection other than a relay client's: long enough to load the page
/// over a poor mobile link.
const HTTP_CONNECTION_TIMEOUT: Duration = Duration::from_secs(180);
/// The maximum size of a request head.
const HEAD_BYTES: usize = 16 * 1024;

type Failure = Box<dyn Error + Send + Sync>;

pub(crate) struct Site {
    pub(crate) tls: Option<Tls>,
    /// Used only without TLS.
    pub(crate) proxies: Proxies,
    pub(crate) relay: RelayService,
    pub(crate) admission: Arc<Admission>,
    pub(crate) page: Option<PageHandler>,
    pub(crate) timeout: Duration,
}

/// Shuts a socket down when dropped. The relay moves the stream into tasks of its own, which have no
/// handshake timeout and would outlive the gateway.
struct ShutdownGuard(Socket);

impl Drop for ShutdownGuard {
    fn drop(&mut self) {
        // Fails only if the connection is closed already.
        let _ = self.0.shutdown(Shutdown::Both);
    }
}

pub(crate) async fn accept(listener: TcpListener, site: Arc<Site>) {
    let mut connections = JoinSet::new();
    loop {
        let accepted = listener.accept().await;
        while connections.try_join_next().is_some() {}
        let (stream, source) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection");
                sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        let source = source.ip().to_canonical();
        let (site, registration) = (site.clone(), site.admission.register(source));
        connections.spawn(async move {
            if let Err(error) = site.serve(stream, registration).await {
                tracing::debug!(%source, %error, "a connection ended");
            }
        });
    }
}

impl Site {
    /// Serves one connection to its end.
    async fn serve(
        &self,
        stream: TcpStream,
        (applicant, mut admitted): (Applicant, oneshot::Receiver<Disconnected>),
    ) -> Result<(), Failure> {
        stream.set_nodelay(true)?;
        let _guard = ShutdownGuard(SockRef::from(&stream).try_clone()?);
        let disconnected = tokio::select! {
            verdict = &mut admitted => verdict?,
            served = self.serve_http(stream, &applicant) => {
                let is_upgraded = served?;
                if !is_upgraded {
                    return Ok(());
                }
                timeout(self.timeout, admitted).await??
            }
        };
        // Nothing is ever sent: the sender is dropped.
        let _ = disconnected.await;
        Ok(())
    }

    /// Answers requests. Returns whether the connection was handed over to the relay.
    async fn serve_http(&self, stream: TcpStream, applicant: &Applicant) -> Result<bool, Failure> {
        // The relay fails at run time on any other type of stream.
        let stream = match &self.tls {
            None => MaybeTlsStream::Plain(stream),
            Some(tls) => match timeout(self.timeout, tls.accept(stream)).await?? {
                Some(stream) => stream,
                None => return Ok(false),
            },
        };
        let is_upgraded = AtomicBool::new(false);
        let service = service_fn(|request| {
            let response = self.respond(request, applicant);
            if response.as_ref().is_ok_and(|it| it.status() == StatusCode::SWITCHING_PROTOCOLS) {
                is_upgraded.store(true, Ordering::Relaxed);
            }
            std::future::ready(response.map_err(io::Error::other))
        });
        let mut http = http1::Builder::new();
        http.timer(TokioTimer::new()).header_read_timeout(self.timeout).max_buf_size(HEAD_BYTES);
        let connection = http.serve_connection(TokioIo::new(stream), service).with_upgrades();
        timeout(HTTP_CONNECTION_TIMEOUT, connection).await??;
        Ok(is_upgraded.load(Ordering::Relaxed))
    }

    fn respond(
        &self,
        mut request: Request<Incoming>,
        applicant: &Applicant,
    ) -> Result<Response<BytesBody>, Failure> {
        let mut response = match (request.uri().path().strip_prefix('/'), self.page) {
            (Some(RELAY_RELATIVE_PATH), _) => {
                let client = self.client(request.headers(), applicant.peer);
                applicant.mark(request.headers_mut(), client);
                let relay = RelayServiceWithNotify::new(self.relay.clone(), Arc::default());
                return relay.call(request).into_inner();
            }
            // Nodes without UDP measure their latency to the relay here.
            (Some(RELAY_PROBE_RELATIVE_PATH), _) => {
                Response::builder().header(ACCESS_CONTROL_ALLOW_ORIGIN, "*").body(Full::default())?
            }
            (_, Some(page)) => page(&request.into_parts().0),
            (_, None) => Response::builder()
                .status(StatusCode::NOT_FOUND)
                .body(Full::new(Bytes::from_static(b"not found\n")))?,
        };
        if self.tls.is_some() {
            let one_year = HeaderValue::from_static("max-age=31536000");
            response.headers_mut().insert(STRICT_TRANSPORT_SECURITY, one_year);
        }
        Ok(response.map(|body| Box::new(body) as BytesBody))
    }

    /// Returns the client's own address, if it is known.
    fn client(&self, headers: &HeaderMap, peer: IpAddr) -> Option<IpAddr> {
        match self.tls {
            Some(_) => Some(peer),
            None => self.proxies.client(headers, peer),
        }
    }
}
