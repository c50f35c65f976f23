//! Serves the web page and its WebSocket. The page is a light node itself (`drivers/web`); this
//! module only passes its frames to the node, as [`tcp`](crate::tcp) does.
//!
//! The listener is public, so it limits connections in total and per source, request sizes and
//! durations. It serves the embedded files, the network's name, id and proof-of-work requirement,
//! and the routes for key copies and the host's tools.

mod files;
mod guard;
mod link;
mod proxy;
mod respond;
mod routes;
mod standalone;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bitcraps_api::gateway::PageEndpoint;
use bitcraps_host::api::Service;
use bitcraps_host::api::route::HEAD_TIMEOUT;
use bitcraps_host::net::tcp::{ACCEPT_PAUSE, ConnectionLimiter, Limits};
use bitcraps_host::{Handle, Links};
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::mesh::AddressRange;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, watch};
use tokio::time::{sleep, timeout};

pub use self::files::fingerprint;
use self::guard::AllowedHosts;
use self::proxy::TrustedProxies;
use self::respond::Site;
use self::routes::Routes;
pub use self::standalone::{export_page, page_files, page_response};
use crate::tcp::{RebindingListener, until};

/// The maximum lifetime of a connection other than a WebSocket: long enough to load the page over
/// a poor mobile link.
const HTTP_CONNECTION_TIMEOUT: Duration = Duration::from_secs(180);

/// The configuration of the web listener.
#[derive(Clone, Debug)]
pub struct WebConfig {
    /// The address to listen on.
    pub at: SocketAddr,
    /// The public URL, such as `https://craps.example/`. Requests are accepted for its host, for
    /// IP addresses and for local network names.
    pub url: String,
    /// Whether a reverse proxy on this machine serves `url` and reports the client's address in
    /// `X-Forwarded-For`.
    pub is_proxied: bool,
    /// The connection and bandwidth limits.
    pub limits: Limits,
}

/// The web listener of one node. Dropping it closes all its connections.
pub struct Web {
    at: SocketAddr,
    stop: watch::Sender<()>,
}

impl Web {
    /// Serves the page for the node behind `handle`. Must be called within a tokio runtime with I/O and
    /// time enabled. Fails if it cannot listen.
    pub fn start(handle: &Handle, genesis: &Genesis, config: WebConfig) -> io::Result<Self> {
        let is_private = handle.status().private.is_some();
        Self::with_service(handle.links(), genesis, is_private, config, None, Vec::new())
    }

    /// Like [`start`](Self::start), for a program that drives its own node: each open page becomes
    /// a link in `links`. Anybody who reaches the page can read the network's name.
    pub fn serve(links: Links, genesis: &Genesis, config: WebConfig) -> io::Result<Self> {
        Self::with_service(links, genesis, false, config, None, Vec::new())
    }

    /// Like [`serve`](Self::serve), with key copies and the host's tools if there is a `service`.
    /// Any `trusted_proxies` replace the proxy on this machine.
    pub(crate) fn with_service(
        links: Links,
        genesis: &Genesis,
        is_private: bool,
        config: WebConfig,
        service: Option<Arc<Service>>,
        trusted_proxies: Vec<AddressRange>,
    ) -> io::Result<Self> {
        let WebConfig { at, url, is_proxied, limits } = config;
        let listener = RebindingListener::open(at)?;
        let at = listener.local_addr();
        tokio::task::spawn_blocking(files::prepare);
        let stop = watch::Sender::new(());
        // Behind a proxy, all connections come from one address.
        let is_proxied = is_proxied || !trusted_proxies.is_empty();
        let total = limits.http_connections();
        let per_source = if is_proxied { total } else { limits.http_connections_per_source() };
        links.services().works("web");
        let services = links.clone();
        let (hosts, routes) = (AllowedHosts::of(&url), service.map(Routes::new));
        let proxies = TrustedProxies::new(trusted_proxies, is_proxied);
        let site = Site::new(links, genesis, is_private, hosts, proxies, limits, routes);
        let accepting =
            accept(listener, services, total, per_source, Arc::new(site), stop.subscribe());
        tokio::spawn(until(stop.subscribe(), accepting));
        Ok(Self { at, stop })
    }

    /// Lists the page's `url` in the node's directory if it is plain HTTP on the local network, so
    /// that pages of other nodes can switch to this one.
    pub(crate) fn announce(links: &Links, url: &str) {
        let Some(host) = url.strip_prefix("http://").map(|it| it.trim_end_matches('/')) else {
            return;
        };
        let has_port = host.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
        let address = if has_port { host.to_owned() } else { format!("{host}:80") };
        if guard::is_local(&address) {
            links.reachable(PageEndpoint::Local(address).to_endpoint());
        }
    }

    /// Returns the bound address.
    pub fn local_addr(&self) -> SocketAddr {
        self.at
    }

    /// Closes all connections, and returns when they are closed.
    pub async fn shut_down(self) {
        self.stop.send_replace(());
        self.stop.closed().await;
    }
}

/// Serves up to `total` HTTP connections. Further ones wait in the listener's backlog, because a
/// browser does not retry a file of the page whose connection was closed.
async fn accept(
    mut listener: RebindingListener,
    services: Links,
    total: usize,
    per_source: usize,
    site: Arc<Site>,
    stop: watch::Receiver<()>,
) {
    let limiter = ConnectionLimiter::new(total, per_source);
    let slots = Arc::new(Semaphore::new(total));
    while let Ok(slot) = slots.clone().acquire_owned().await {
        let accepted = listener.accept().await;
        services.services().accepts("web", &accepted);
        let Ok((stream, source)) = accepted else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        services.listeners().accepted(listener.local_addr(), source, stream.local_addr());
        let Some(permit) = limiter.take(source.ip()) else {
            tracing::debug!(%source, "too many connections to the page");
            continue;
        };
        let client = Client { source, stop: stop.clone() };
        let site = site.clone();
        tokio::spawn(async move {
            serve(stream, site, client).await;
            drop((permit, slot));
        });
    }
}

/// The remote end of a connection.
#[derive(Clone)]
struct Client {
    source: SocketAddr,
    stop: watch::Receiver<()>,
}

async fn serve(stream: TcpStream, site: Arc<Site>, client: Client) {
    if let Err(error) = bitcraps_host::net::tcp::prepare(&stream) {
        tracing::debug!(%error, "a connection to the page ended");
        return;
    }
    let mut stop = client.stop.clone();
    let answer = |request| {
        let (site, client) = (site.clone(), client.clone());
        async move { Ok::<_, std::convert::Infallible>(site.answer(request, client).await) }
    };
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(HEAD_TIMEOUT).max_buf_size(HEAD_BYTES);
    let connection = builder.serve_connection(TokioIo::new(stream), service_fn(answer));
    tokio::select! {
        ended = timeout(HTTP_CONNECTION_TIMEOUT, connection.with_upgrades()) => {
            tracing::trace!(?ended, "a connection to the page ended");
        }
        _ = stop.changed() => {}
    }
}

/// The maximum size of a request head. Browsers send one or two kilobytes, including cookies.
const HEAD_BYTES: usize = 16 * 1024;
