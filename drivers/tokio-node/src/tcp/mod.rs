//! The TCP transport on tokio: accepts peers, reports the configured ones to the node, and dials on
//! its request. Limits and framing come from [`bitcraps_host::net::tcp`].

mod connection;
mod listener;
#[cfg(test)]
mod tests;

use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

#[cfg(feature = "internet")]
pub(crate) use self::connection::serve_halves;
pub(crate) use self::connection::{deliver, throttle};
pub(crate) use self::listener::RebindingListener;
use bitcraps_host::Links;
use bitcraps_host::net::tcp::{
    ACCEPT_PAUSE, ConnectionLimiter, HEAD_START, REMIND, peer_of, race, resolve_link_local,
    unreachable,
};
use bitcraps_host::net::tcp::{Limits, TRANSPORT, TcpConfig, endpoint_of};
use bitcraps_protocol::event::{Direction, Endpoint};
use tokio::net::{TcpStream, lookup_host};
use tokio::runtime::Handle as Runtime;
use tokio::sync::{Semaphore, watch};
use tokio::time::{sleep, timeout};

/// The TCP links of one node. Dropping it closes them all.
pub struct Tcp {
    shared: Arc<Shared>,
    stop: Arc<watch::Sender<()>>,
    runtime: Runtime,
    local_addr: Option<SocketAddr>,
}

struct Shared {
    links: Links,
    limits: Limits,
    limiter: ConnectionLimiter,
    dials: Arc<Semaphore>,
}

impl Tcp {
    /// Starts listening and dialling for the node behind `links`. Must be called within a tokio
    /// runtime with I/O and time enabled. Fails if it cannot listen.
    pub fn start(links: Links, config: TcpConfig) -> io::Result<Self> {
        let TcpConfig { listen, peers, limits } = config;
        let listener = listen.map(RebindingListener::open).transpose()?;
        let local_addr = listener.as_ref().map(RebindingListener::local_addr);
        let shared = Arc::new(Shared {
            links,
            limiter: ConnectionLimiter::new(limits.inbound, limits.inbound_per_source),
            dials: Arc::new(Semaphore::new(limits.dials)),
            limits,
        });
        let stop = Arc::new(watch::Sender::new(()));
        let tcp = Self { shared, stop, runtime: Runtime::current(), local_addr };
        if let Some(listener) = listener {
            tcp.shared.links.services().works("peers");
            tcp.shared.links.listeners().opened(listener.local_addr());
            tcp.spawn(accept(listener, tcp.shared.clone(), tcp.stop.subscribe()));
        }
        tcp.register_dialer();
        tcp.spawn(announce_peers(peers, tcp.shared.clone()));
        Ok(tcp)
    }

    /// Returns the listen address, if any.
    pub fn local_addr(&self) -> Option<SocketAddr> {
        self.local_addr
    }

    /// Closes all links and waits until they are closed.
    pub async fn shut_down(self) {
        self.stop.send_replace(());
        self.stop.closed().await;
    }

    fn spawn(&self, work: impl Future<Output = ()> + Send + 'static) {
        self.runtime.spawn(until(self.stop.subscribe(), work));
    }

    /// Registers the dialer, which serves the node's dial requests until `self` is dropped.
    fn register_dialer(&self) {
        let (shared, runtime) = (self.shared.clone(), self.runtime.clone());
        let stop = Arc::downgrade(&self.stop);
        self.shared.links.dialer(TRANSPORT, move |endpoint| {
            let permit = shared.dials.clone().try_acquire_owned();
            let (Some(stop), Ok(permit)) = (stop.upgrade(), permit) else {
                return shared.links.dial_failed(endpoint);
            };
            let shared = shared.clone();
            runtime.spawn(until(stop.subscribe(), async move {
                dial_once(endpoint, &shared).await;
                drop(permit);
            }));
        });
    }
}

/// Runs `work` until the stop signal.
pub(crate) async fn until(mut stop: watch::Receiver<()>, work: impl Future<Output = ()>) {
    tokio::select! {
        _ = stop.changed() => {}
        () = work => {}
    }
}

async fn accept(mut listener: RebindingListener, shared: Arc<Shared>, stop: watch::Receiver<()>) {
    loop {
        let accepted = listener.accept().await;
        shared.links.services().accepts("peers", &accepted);
        let Ok((stream, source)) = accepted else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        shared.links.listeners().accepted(listener.local_addr(), source, stream.local_addr());
        let Some(permit) = shared.limiter.take(source.ip()) else {
            tracing::debug!(%source, "too many connections");
            continue;
        };
        let shared = shared.clone();
        tokio::spawn(until(stop.clone(), async move {
            let endpoint = endpoint_of(&source.to_string());
            connection::serve(stream, Direction::Inbound, endpoint, &shared.links, &shared.limits)
                .await;
            drop(permit);
        }));
    }
}

/// Reports the configured peers to the node periodically; the node decides when to dial them.
async fn announce_peers(peers: Vec<String>, shared: Arc<Shared>) {
    while !shared.links.are_over() {
        peers.iter().for_each(|peer| shared.links.discovered(endpoint_of(peer)));
        sleep(REMIND).await;
    }
}

async fn dial_once(endpoint: Endpoint, shared: &Shared) {
    let peer = peer_of(&endpoint);
    match connect(&peer, &shared.limits).await {
        Ok(stream) => {
            connection::serve(stream, Direction::Outbound, endpoint, &shared.links, &shared.limits)
                .await;
        }
        Err(error) => {
            tracing::debug!(%peer, %error, "cannot reach a peer");
            shared.links.dial_failed_because(endpoint, &unreachable(&error));
        }
    }
}

pub(crate) async fn connect(peer: &str, limits: &Limits) -> io::Result<TcpStream> {
    timeout(limits.connect_timeout, async {
        let addresses = match resolve_link_local(peer) {
            Some(addresses) => addresses?,
            None => lookup_host(peer).await?.collect(),
        };
        race(addresses, TcpStream::connect, || sleep(HEAD_START)).await
    })
    .await?
}
