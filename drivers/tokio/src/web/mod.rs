//! Serves the page with which people play in a browser, and its WebSocket. The page is a node of its
//! own (`drivers/web`); this end only passes its frames to the node, as [`tcp`](crate::tcp) does.
//!
//! The listener is public like that for peers, so everything is limited: connections in total and by
//! source, what they may send, and how long they may take. It serves nothing but the files that are
//! built into the program, and tells nothing but the network's name.

mod files;
mod guard;
mod link;
mod respond;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bitcraps_host::api::route::HEAD_TIMEOUT;
use bitcraps_host::tcp::{ACCEPT_PAUSE, Limits, Seats};
use bitcraps_host::{Handle, Links};
use bitcraps_protocol::chain::Genesis;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

pub use self::files::fingerprint;
use self::guard::Names;
use self::respond::Site;
use crate::tcp::RebindingListener;

/// How long a connection may take for all its requests, besides a WebSocket: long enough to load the
/// page over a bad mobile connection.
const LOADING: Duration = Duration::from_secs(180);

/// How many connections a browser opens at once to load a page. It keeps them for a while, so they
/// are counted apart from WebSockets, whose number the limits name.
const AT_ONCE: usize = 6;

/// Where to serve the page.
#[derive(Clone, Debug)]
pub struct WebConfig {
    /// The address on which it is served.
    pub at: SocketAddr,
    /// Where others find it, such as `https://craps.example/`. It is served under this name, under
    /// addresses, and under names of the local network.
    pub url: String,
    /// Whether a proxy on this machine serves it there. That says for whom it asks, in the header
    /// `X-Forwarded-For`.
    pub is_proxied: bool,
    /// The limits.
    pub limits: Limits,
}

/// The listener for the pages of one node. Dropping it ends all their connections.
pub struct Web {
    at: SocketAddr,
    stop: watch::Sender<()>,
}

impl Web {
    /// Serves the page for the node behind `handle`. Must be called within a tokio runtime with I/O and
    /// time enabled. Fails if it cannot listen.
    pub fn start(handle: &Handle, genesis: &Genesis, config: WebConfig) -> io::Result<Self> {
        Self::serve(handle.links(), genesis, config)
    }

    /// As [`start`](Self::start), for a program that drives its node itself: each page becomes one of
    /// these links.
    pub fn serve(links: Links, genesis: &Genesis, config: WebConfig) -> io::Result<Self> {
        let WebConfig { at, url, is_proxied, limits } = config;
        let door = RebindingListener::open(at)?;
        let at = door.local_addr();
        tokio::task::spawn_blocking(files::prepare);
        let stop = watch::Sender::new(());
        // Behind a proxy, all connections come from one address.
        let per_source = if is_proxied { limits.inbound } else { limits.inbound_per_source };
        let seats = Seats::new(limits.inbound * AT_ONCE, per_source * AT_ONCE);
        links.services().works("web");
        let services = links.clone();
        let site = Site::new(links, genesis, Names::of(&url), is_proxied, limits);
        let (mut stopped, stops) = (stop.subscribe(), stop.subscribe());
        tokio::spawn(async move {
            tokio::select! {
                _ = stopped.changed() => {}
                () = accept(door, services, seats, Arc::new(site), stops) => {}
            }
        });
        Ok(Self { at, stop })
    }

    /// The address on which it is served.
    pub fn local_addr(&self) -> SocketAddr {
        self.at
    }

    /// Closes all connections, and returns when they are closed.
    pub async fn shut_down(self) {
        self.stop.send_replace(());
        self.stop.closed().await;
    }
}

async fn accept(
    mut door: RebindingListener,
    services: Links,
    seats: Seats,
    site: Arc<Site>,
    stop: watch::Receiver<()>,
) {
    loop {
        let accepted = door.accept().await;
        services.services().accepts("web", &accepted);
        let Ok((stream, source)) = accepted else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let Some(seat) = seats.take(source.ip()) else {
            tracing::debug!(%source, "too many connections to the page");
            continue;
        };
        let visitor = Visitor { source, stop: stop.clone() };
        let site = site.clone();
        tokio::spawn(async move {
            serve(stream, site, visitor).await;
            drop(seat);
        });
    }
}

/// Whoever is at the other end of a connection.
#[derive(Clone)]
struct Visitor {
    source: SocketAddr,
    stop: watch::Receiver<()>,
}

async fn serve(stream: TcpStream, site: Arc<Site>, visitor: Visitor) {
    if let Err(error) = bitcraps_host::tcp::prepare(&stream) {
        tracing::debug!(%error, "a connection to the page ended");
        return;
    }
    let mut stop = visitor.stop.clone();
    let answer = |request| {
        let (site, visitor) = (site.clone(), visitor.clone());
        async move { Ok::<_, std::convert::Infallible>(site.answer(request, visitor)) }
    };
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(HEAD_TIMEOUT).max_buf_size(HEAD_BYTES);
    let connection = builder.serve_connection(TokioIo::new(stream), service_fn(answer));
    tokio::select! {
        ended = timeout(LOADING, connection.with_upgrades()) => {
            tracing::trace!(?ended, "a connection to the page ended");
        }
        _ = stop.changed() => {}
    }
}

/// The most bytes of a request's head. Browsers send their cookies and languages, a kilobyte or two.
const HEAD_BYTES: usize = 16 * 1024;
