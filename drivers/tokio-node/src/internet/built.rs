//! Runs the streams of [`bitcraps_iroh`] as links, with the framing and the limits of TCP.

use std::io;
use std::path::Path;
use std::sync::Arc;

use bitcraps_api::GatewayProblem;
use bitcraps_api::gateway::{Gateway, IROH_TRANSPORT, IrohEndpoint};
use bitcraps_host::net::tcp::{Limits, REMIND};
use bitcraps_host::net::via::Via;
use bitcraps_host::{LinkInbound, Links};
pub use bitcraps_iroh::Stream;
use bitcraps_iroh::{Client, Iroh, IrohConfig, Keys};
use bitcraps_protocol::event::{Direction, Endpoint};
use tokio::runtime::Handle as Runtime;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::time::sleep;

use super::{InternetConfig, InternetError};
use crate::tcp::{serve_halves, until};

/// The iroh links of one node. Dropping it closes them all.
pub(crate) struct Internet {
    shared: Arc<Shared>,
    stop: Arc<watch::Sender<()>>,
}

struct Shared {
    iroh: Iroh,
    links: Links,
    limits: Limits,
}

impl Internet {
    pub(super) async fn start(
        links: Links,
        config: InternetConfig<'_>,
    ) -> Result<Self, InternetError> {
        let InternetConfig {
            via,
            keypair,
            network,
            mut peers,
            limits,
            max_strangers,
            admits_pages,
        } = config;
        let keys = Keys::derive(keypair, network);
        let mut config = IrohConfig::new(client(via.roots.as_deref())?, keys, via.gateways.clone());
        config.max_strangers = max_strangers;
        config.pages = admits_pages.then(|| limits.clone());
        let started = Iroh::start(links.clone(), config).await;
        let (iroh, streams) = started.map_err(InternetError::Start)?;
        if let Some(own) = links.gateways().keys() {
            for gateway in via.gateways {
                links.reachable(IrohEndpoint { key: own.link, gateway }.to_endpoint());
            }
            peers.retain(|peer| peer.key != own.link);
        }
        let shared = Arc::new(Shared { iroh, links, limits });
        let internet = Self { shared: shared.clone(), stop: Arc::new(watch::Sender::new(())) };
        internet.register_dialer();
        let stop = || internet.stop.subscribe();
        tokio::spawn(until(stop(), announce_peers(peers, shared.links.clone())));
        tokio::spawn(until(stop(), accept(streams, shared, stop())));
        Ok(internet)
    }

    /// Closes all links and waits until they are closed.
    pub(crate) async fn shut_down(self) {
        self.stop.send_replace(());
        tokio::join!(self.stop.closed(), self.shared.iroh.close());
    }

    /// Registers the dialer, which serves the node's dial requests until `self` is dropped.
    fn register_dialer(&self) {
        let (shared, stop) = (Arc::downgrade(&self.shared), Arc::downgrade(&self.stop));
        let (links, runtime) = (self.shared.links.clone(), Runtime::current());
        let dials = Arc::new(Semaphore::new(self.shared.limits.dials));
        self.shared.links.dialer(IROH_TRANSPORT, move |endpoint| {
            let permit = dials.clone().try_acquire_owned();
            let (Some(shared), Some(stop), Ok(permit)) = (shared.upgrade(), stop.upgrade(), permit)
            else {
                return links.dial_failed(endpoint);
            };
            runtime.spawn(until(stop.subscribe(), async move {
                dial_once(endpoint, &shared).await;
                drop(permit);
            }));
        });
    }
}

/// Opens a stream to `peer` before a node runs. It contacts the gateway in `peer`, with its token,
/// and trusts the root certificates in the PEM file `roots` besides the usual ones.
pub async fn connect(peer: &IrohEndpoint, roots: Option<&Path>) -> io::Result<Stream> {
    bitcraps_iroh::connect(&client(roots).map_err(io::Error::other)?, peer).await
}

/// Connects to `gateway` once, and returns the reason if it cannot be used.
pub async fn check(
    gateway: &Gateway,
    roots: Option<&Path>,
) -> Result<Option<GatewayProblem>, InternetError> {
    Ok(client(roots)?.check(gateway).await.err())
}

/// Checks the root certificates and the gateways' names, without contacting anybody.
pub(super) fn validate(via: &Via) -> Result<(), InternetError> {
    if let Some(roots) = &via.roots {
        Client::check_roots(roots).map_err(|error| InternetError::Roots(error.to_string()))?;
    }
    via.gateways.iter().try_for_each(|gateway| {
        Client::check_name(gateway).map_err(|problem| {
            InternetError::Start(io::Error::other(format!("{gateway}: {}", problem.reason)))
        })
    })
}

fn client(roots: Option<&Path>) -> Result<Client, InternetError> {
    Client::new(roots).map_err(|error| InternetError::Roots(error.to_string()))
}

/// Reports the bootstrap peers to the node periodically; the node decides when to dial them.
async fn announce_peers(peers: Vec<IrohEndpoint>, links: Links) {
    while !links.are_over() {
        peers.iter().for_each(|peer| links.discovered(peer.to_endpoint()));
        sleep(REMIND).await;
    }
}

async fn accept(
    mut streams: mpsc::Receiver<Stream>,
    shared: Arc<Shared>,
    stop: watch::Receiver<()>,
) {
    while let Some(stream) = streams.recv().await {
        let shared = shared.clone();
        tokio::spawn(until(stop.clone(), async move {
            let endpoint = stream.endpoint().to_endpoint();
            serve(stream, Direction::Inbound, endpoint, &shared).await;
        }));
    }
}

async fn dial_once(endpoint: Endpoint, shared: &Shared) {
    let Some(peer) = IrohEndpoint::from_endpoint(&endpoint) else {
        return shared.links.dial_failed(endpoint);
    };
    match shared.iroh.connect(&peer).await {
        Ok(stream) => serve(stream, Direction::Outbound, endpoint, shared).await,
        Err(error) => {
            tracing::debug!(%peer, %error, "cannot reach a peer");
            shared.links.dial_failed_because(endpoint, &error.to_string());
        }
    }
}

async fn serve(mut stream: Stream, direction: Direction, endpoint: Endpoint, shared: &Shared) {
    let route = stream.route();
    let watch = async |link: &LinkInbound| {
        route.watch(|route| link.set_route(route)).await;
        io::Error::other("the gateway is down")
    };
    let halves = tokio::io::split(&mut stream);
    serve_halves(halves, direction, endpoint, &shared.links, &shared.limits, watch).await;
    stream.close().await;
}
