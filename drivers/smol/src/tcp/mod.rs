//! TCP links on smol: accepts connections, dials peers for the node, and suggests the configured
//! peers to it. Framing and limits are those of [`bitcraps_host::net::tcp`].

mod connection;
#[cfg(test)]
mod tests;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use bitcraps_host::Links;
use bitcraps_host::net::tcp::{
    ACCEPT_PAUSE, ConnectionLimiter, HEAD_START, Limits, REMIND, TRANSPORT, TcpConfig, endpoint_of,
    peer_of, race, resolve_link_local, unreachable,
};
use bitcraps_protocol::event::{Direction, Endpoint};
use smol::Async;
use smol::lock::Semaphore;
use smol::net::{TcpListener, TcpStream, resolve};

use crate::tasks::{Executor, Group, Stop, sleep, timeout};

/// The TCP links of one node. Dropping it ends them all.
pub struct Tcp {
    stop: Stop,
    local_addr: Option<SocketAddr>,
}

struct Shared {
    executor: Arc<Executor>,
    links: Links,
    limits: Limits,
    limiter: ConnectionLimiter,
    dials: Arc<Semaphore>,
}

impl Tcp {
    /// Starts to listen and dial for the node behind `links`, with its tasks on `executor`. Fails
    /// if it cannot listen.
    pub fn start(executor: &Arc<Executor>, links: Links, config: TcpConfig) -> io::Result<Self> {
        let TcpConfig { listen, peers, limits } = config;
        let listener = listen.map(bitcraps_host::net::tcp::listen).transpose()?;
        let listener = listener.map(Async::new_nonblocking).transpose()?.map(TcpListener::from);
        let local_addr = listener.as_ref().map(TcpListener::local_addr).transpose()?;
        let shared = Arc::new(Shared {
            executor: executor.clone(),
            links,
            limiter: ConnectionLimiter::new(limits.inbound, limits.inbound_per_source),
            dials: Arc::new(Semaphore::new(limits.dials)),
            limits,
        });
        let stop = Stop::new();
        if let Some(listener) = listener {
            let accepting = accept(listener, shared.clone(), stop.group());
            executor.spawn(stop.group().during(accepting)).detach();
        }
        dial_on_request(&shared, &stop.group());
        executor.spawn(stop.group().during(suggest_peers(peers, shared))).detach();
        Ok(Self { stop, local_addr })
    }

    /// Returns the bound address, if any.
    pub fn local_addr(&self) -> Option<SocketAddr> {
        self.local_addr
    }

    /// Closes all links and waits until they are closed.
    pub async fn shut_down(self) {
        self.stop.stop().await;
    }
}

/// Dials the endpoints that the node requests, until stopped.
fn dial_on_request(shared: &Arc<Shared>, group: &Group) {
    let (dialling, group) = (shared.clone(), group.downgrade());
    shared.links.dialer(TRANSPORT, move |endpoint| {
        let permit = dialling.dials.try_acquire_arc();
        let (Some(group), Some(permit)) = (group.upgrade(), permit) else {
            return dialling.links.dial_failed(endpoint);
        };
        let shared = dialling.clone();
        let work = async move {
            dial_once(endpoint, &shared).await;
            drop(permit);
        };
        dialling.executor.spawn(group.during(work)).detach();
    });
}

async fn accept(listener: TcpListener, shared: Arc<Shared>, group: Group) {
    loop {
        let accepted = listener.accept().await;
        shared.links.services().accepts("peers", &accepted);
        let Ok((stream, source)) = accepted else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let Some(permit) = shared.limiter.take(source.ip()) else {
            tracing::debug!(%source, "too many connections");
            continue;
        };
        let serving = shared.clone();
        let work = async move {
            let endpoint = endpoint_of(&source.to_string());
            connection::serve(
                stream,
                Direction::Inbound,
                endpoint,
                &serving.links,
                &serving.limits,
            )
            .await;
            drop(permit);
        };
        shared.executor.spawn(group.clone().during(work)).detach();
    }
}

/// Suggests the configured peers to the node regularly. The node decides when to dial.
async fn suggest_peers(peers: Vec<String>, shared: Arc<Shared>) {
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

/// Connects to the first address of `peer` that answers.
async fn connect(peer: &str, limits: &Limits) -> io::Result<TcpStream> {
    let connecting = async {
        let addresses = match resolve_link_local(peer) {
            Some(addresses) => addresses?,
            None => resolve(peer).await?,
        };
        race(addresses, TcpStream::connect, || sleep(HEAD_START)).await
    };
    timeout(limits.connect_timeout, connecting).await?
}
