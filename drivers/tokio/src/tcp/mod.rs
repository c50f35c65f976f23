//! TCP links on tokio: accepts peers, tells the node about configured ones, and dials those that
//! the node wants. Limits and framing are those of [`bitcraps_host::tcp`].

mod connection;
mod listener;
#[cfg(test)]
mod tests;

use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

pub(crate) use self::connection::{deliver, keep_to};
pub(crate) use self::listener::Door;
pub use bitcraps_host::Links;
use bitcraps_host::tcp::{ACCEPT_PAUSE, HEAD_START, REMIND, Seats, peer_of, race, unreachable};
pub use bitcraps_host::tcp::{FRAME_BYTES, Limits, TRANSPORT, TcpConfig, endpoint_of};
use bitcraps_protocol::event::{Direction, Endpoint};
use tokio::net::{TcpStream, lookup_host};
use tokio::runtime::Handle as Runtime;
use tokio::sync::{Semaphore, watch};
use tokio::time::{sleep, timeout};

/// The TCP links of one node. Dropping it ends them all.
pub struct Tcp {
    shared: Arc<Shared>,
    stop: Arc<watch::Sender<()>>,
    runtime: Runtime,
    local_addr: Option<SocketAddr>,
}

/// What all tasks share.
struct Shared {
    links: Links,
    limits: Limits,
    seats: Seats,
    dials: Arc<Semaphore>,
}

impl Tcp {
    /// Starts listening and dialling for the node behind `links`. Must be called within a tokio
    /// runtime with I/O and time enabled. Fails if it cannot listen.
    pub fn start(links: Links, config: TcpConfig) -> io::Result<Self> {
        let TcpConfig { listen, peers, limits } = config;
        let door = listen.map(Door::open).transpose()?;
        let local_addr = door.as_ref().map(Door::local_addr);
        let shared = Arc::new(Shared {
            links,
            seats: Seats::new(limits.inbound, limits.inbound_per_source),
            dials: Arc::new(Semaphore::new(limits.dials)),
            limits,
        });
        let stop = Arc::new(watch::Sender::new(()));
        let tcp = Self { shared, stop, runtime: Runtime::current(), local_addr };
        if let Some(door) = door {
            tcp.shared.links.services().works("peers");
            tcp.spawn(accept(door, tcp.shared.clone(), tcp.stop.subscribe()));
        }
        tcp.obey_dials();
        tcp.spawn(remind(peers, tcp.shared.clone()));
        Ok(tcp)
    }

    /// The address on which it listens, if it does.
    pub fn local_addr(&self) -> Option<SocketAddr> {
        self.local_addr
    }

    /// Closes all links, and returns when they are closed.
    pub async fn shut_down(self) {
        self.stop.send_replace(());
        self.stop.closed().await;
    }

    fn spawn(&self, work: impl Future<Output = ()> + Send + 'static) {
        self.runtime.spawn(until(self.stop.subscribe(), work));
    }

    /// Dials whom the node asks for, until this is dropped.
    fn obey_dials(&self) {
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

async fn until(mut stop: watch::Receiver<()>, work: impl Future<Output = ()>) {
    tokio::select! {
        _ = stop.changed() => {}
        () = work => {}
    }
}

async fn accept(mut door: Door, shared: Arc<Shared>, stop: watch::Receiver<()>) {
    loop {
        let accepted = door.accept().await;
        shared.links.services().accepts("peers", &accepted);
        let Ok((stream, source)) = accepted else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let Some(seat) = shared.seats.take(source.ip()) else {
            tracing::debug!(%source, "too many connections");
            continue;
        };
        let shared = shared.clone();
        tokio::spawn(until(stop.clone(), async move {
            let endpoint = endpoint_of(&source.to_string());
            shared.serve(stream, Direction::Inbound, endpoint).await;
            drop(seat);
        }));
    }
}

/// Tells the node about the configured peers again and again; it decides when to dial them.
async fn remind(peers: Vec<String>, shared: Arc<Shared>) {
    while !shared.links.are_over() {
        peers.iter().for_each(|peer| shared.links.discovered(endpoint_of(peer)));
        sleep(REMIND).await;
    }
}

async fn dial_once(endpoint: Endpoint, shared: &Shared) {
    let peer = peer_of(&endpoint);
    match connect(&peer, &shared.limits).await {
        Ok(stream) => {
            shared.serve(stream, Direction::Outbound, endpoint.clone()).await;
        }
        Err(error) => {
            tracing::debug!(%peer, %error, "cannot reach a peer");
            shared.links.dial_failed_because(endpoint, &unreachable(&error));
        }
    }
}

/// Connects to the first address of `peer` that answers.
pub(crate) async fn connect(peer: &str, limits: &Limits) -> io::Result<TcpStream> {
    timeout(limits.connect_timeout, async {
        race(lookup_host(peer).await?, TcpStream::connect, || sleep(HEAD_START)).await
    })
    .await?
}

impl Shared {
    async fn serve(&self, stream: TcpStream, direction: Direction, endpoint: Endpoint) {
        connection::serve(stream, direction, endpoint, &self.links, &self.limits).await;
    }
}
