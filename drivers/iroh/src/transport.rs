//! Opens and accepts streams at all of a node's gateways.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bitcraps_api::gateway::{Gateway, IrohEndpoint, NodeKeys, RelayKey};
use bitcraps_host::Links;
use bitcraps_host::net::tcp::Limits;
use futures_util::future::{join_all, select_ok};
use iroh::SecretKey;
use iroh::endpoint::{Incoming, IncomingAddr};
use tokio::sync::{Notify, mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::client::{Client, relay_url};
use crate::keys::{Keys, relay_key};
use crate::pages;
use crate::pool::{Holder, Permit, Pool};
use crate::socket::Socket;
use crate::stream::Stream;
use crate::supervisor::{Supervisor, Uplink};

/// The timeout for a QUIC handshake and, if it is inbound, the first bytes of its stream.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of concurrent inbound handshakes of strangers.
const HANDSHAKES: usize = 32;
/// The delay before a dial also tries the next gateway.
const NEXT_GATEWAY: Duration = Duration::from_millis(750);
/// The timeout of a dial while all gateways are down, which only a recent direct path can answer.
const OFFLINE_TIMEOUT: Duration = Duration::from_secs(1);
/// The time for which shutting down waits until peers have been told.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The configuration of an iroh transport.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct IrohConfig {
    /// The name resolver and root certificates.
    pub client: Client,
    /// The node's keys.
    pub keys: Keys,
    /// The gateways, with their tokens.
    pub gateways: Vec<Gateway>,
    /// The maximum number of inbound connections, not counting those of known validators. The
    /// default is 64.
    pub max_strangers: usize,
    /// Whether to open no UDP socket, so that every stream is relayed. Off by default.
    pub is_relay_only: bool,
    /// The limits for web pages, if they are admitted, which only a full node can do. Off by
    /// default.
    pub pages: Option<Limits>,
}

/// A node's connections to its gateways. Dropping it stops accepting streams.
pub struct Iroh {
    uplinks: Vec<watch::Receiver<Uplink>>,
    /// Aborted on drop.
    _tasks: JoinSet<()>,
}

impl IrohConfig {
    /// Returns a configuration with the default limits.
    pub fn new(client: Client, keys: Keys, gateways: Vec<Gateway>) -> Self {
        Self { client, keys, gateways, max_strangers: 64, is_relay_only: false, pages: None }
    }
}

impl Iroh {
    /// Starts connecting to the gateways, and reports their state to `links`. Returns the
    /// transport and its inbound streams. Fails if it cannot bind a socket, but not if a gateway is
    /// down or has an invalid name.
    pub async fn start(
        links: Links,
        config: IrohConfig,
    ) -> io::Result<(Self, mpsc::Receiver<Stream>)> {
        let IrohConfig { client, keys, gateways, max_strangers, is_relay_only, pages } = config;
        let page_key = pages.is_some().then(|| relay_key(keys.page.public()));
        let own = NodeKeys { link: relay_key(keys.link.public()), page: page_key };
        links.gateways().start(own, &gateways);
        let (accepted, streams) = mpsc::channel(1);
        let (handshakes, connections) = (Pool::new(HANDSHAKES), Pool::new(max_strangers));
        let acceptor = Acceptor { links: links.clone(), handshakes, connections, accepted };
        let (mut uplinks, mut tasks) = (Vec::new(), JoinSet::new());
        for gateway in gateways {
            if let Err(problem) = relay_url(&gateway) {
                links.gateways().fails(&gateway, &problem);
                continue;
            }
            let key = keys.link.clone();
            let socket = Socket::bind(&client, &gateway, key.clone(), is_relay_only).await;
            let socket = socket.map_err(|error| io::Error::other(format!("{gateway}: {error}")))?;
            let uplink = watch::Sender::new(Uplink { socket: Arc::new(socket), is_down: false });
            uplinks.push(uplink.subscribe());
            if let Some(limits) = pages.clone() {
                let (links, client, key) = (links.clone(), client.clone(), keys.page.clone());
                tasks.spawn(pages::serve(links, client, gateway.clone(), key, limits));
            }
            let (client, links, acceptor) = (client.clone(), links.clone(), acceptor.clone());
            let supervisor =
                Supervisor { client, gateway, key, is_relay_only, links, acceptor, uplink };
            tasks.spawn(supervisor.run());
        }
        Ok((Self { uplinks, _tasks: tasks }, streams))
    }

    /// Opens a stream to the node at `peer`.
    ///
    /// A node has the same key at all gateways, so this tries all of its own, starting with the
    /// peer's. It never contacts another one, whatever `peer` names.
    pub async fn connect(&self, peer: &IrohEndpoint) -> io::Result<Stream> {
        let mut uplinks: Vec<_> = self.uplinks.iter().map(|it| (it.borrow().clone(), it)).collect();
        let is_named = |uplink: &Uplink| uplink.socket.gateway.is_same(&peer.gateway);
        uplinks.sort_by_key(|(uplink, _)| (uplink.is_down, !is_named(uplink)));
        let Some((first, _)) = uplinks.first() else { return Err(io::Error::other("no gateway")) };
        let (limit, reason) = if first.is_down {
            (OFFLINE_TIMEOUT, "no gateway is reachable")
        } else if uplinks.iter().any(|(uplink, _)| is_named(uplink)) {
            (HANDSHAKE_TIMEOUT, "no answer through the gateway")
        } else {
            (HANDSHAKE_TIMEOUT, "it is at another gateway: add that one to --via")
        };
        let attempts = (0..).zip(uplinks).map(|(rank, (uplink, state))| {
            Box::pin(async move {
                sleep(NEXT_GATEWAY * rank).await;
                let mut stream = open(uplink.socket, peer.key).await?;
                stream.uplink = Some(state.clone());
                io::Result::Ok(stream)
            })
        });
        let attempts = select_ok(attempts);
        Ok(timeout(limit, attempts).await.map_err(|_| io::Error::other(reason))??.0)
    }

    /// Closes all streams, and waits briefly until the peers have been told.
    pub async fn close(&self) {
        let sockets: Vec<_> = self.uplinks.iter().map(|it| it.borrow().socket.clone()).collect();
        let closed = join_all(sockets.iter().map(|socket| socket.endpoint.close()));
        // A peer that was not told times out.
        let _ = timeout(CLOSE_TIMEOUT, closed).await;
    }
}

/// Opens a stream to `peer` without a running node, under a throwaway key. It contacts the gateway
/// in `peer`, with its token, so the user or their ticket must have named that gateway.
pub async fn connect(client: &Client, peer: &IrohEndpoint) -> io::Result<Stream> {
    let IrohEndpoint { key, gateway } = peer;
    let unusable = |reason: &str, next: &str| {
        io::Error::other(format!("cannot use the gateway {gateway}: {reason}; {next}"))
    };
    client.check(gateway).await.map_err(|problem| unusable(&problem.reason, &problem.next))?;
    // A short exchange gains nothing from hole punching.
    let socket = Socket::bind(client, gateway, SecretKey::generate(), true).await?;
    let socket = Arc::new(socket);
    let attempt = async || {
        let silent = || io::Error::new(io::ErrorKind::TimedOut, "no answer through the gateway");
        timeout(HANDSHAKE_TIMEOUT, open(socket.clone(), *key)).await.map_err(|_| silent())?
    };
    // A host that has just printed its link may not have reached the gateway yet.
    match attempt().await {
        Ok(stream) => Ok(stream),
        Err(_) => attempt().await,
    }
}

async fn open(socket: Arc<Socket>, key: RelayKey) -> io::Result<Stream> {
    let connection = socket.connect(key).await?;
    let halves = connection.open_bi().await?;
    Ok(Stream::new(socket, connection, halves))
}

/// Accepts connections within the limits, which all of a node's sockets share.
#[derive(Clone)]
pub(crate) struct Acceptor {
    links: Links,
    handshakes: Arc<Pool>,
    connections: Arc<Pool>,
    accepted: mpsc::Sender<Stream>,
}

impl Acceptor {
    /// Accepts connections until `socket` is closed.
    pub(crate) async fn run(self, socket: Arc<Socket>, uplink: watch::Receiver<Uplink>) {
        let mut handshakes = JoinSet::new();
        while let Some(incoming) = socket.endpoint.accept().await {
            while handshakes.try_join_next().is_some() {}
            let holder = match incoming.remote_addr() {
                IncomingAddr::Relay { endpoint_id, .. } => self.holder(relay_key(endpoint_id)),
                _ => Holder::Anonymous,
            };
            let evicted = Arc::new(Notify::new());
            let notify = evicted.clone();
            let Some(permit) = self.take(&self.handshakes, holder, move || notify.notify_one())
            else {
                match holder {
                    // The peer also tries the gateway, which shows whether it is a validator.
                    Holder::Anonymous => incoming.ignore(),
                    Holder::Stranger(_) | Holder::Validator(_) => incoming.refuse(),
                }
                continue;
            };
            let (acceptor, socket, uplink) = (self.clone(), socket.clone(), uplink.clone());
            handshakes.spawn(async move {
                let stream = tokio::select! {
                    stream = timeout(HANDSHAKE_TIMEOUT, acceptor.handshake(socket, incoming)) => stream,
                    () = evicted.notified() => return,
                };
                drop(permit);
                if let Ok(Some(mut stream)) = stream {
                    stream.uplink = Some(uplink);
                    // Fails only if the node is stopping.
                    let _ = acceptor.accepted.send(stream).await;
                }
            });
        }
    }

    async fn handshake(&self, socket: Arc<Socket>, incoming: Incoming) -> Option<Stream> {
        let connection = incoming.await.ok()?;
        let holder = self.holder(relay_key(connection.remote_id()));
        let victim = connection.clone();
        let permit = self.take(&self.connections, holder, move || victim.close(0u8.into(), b""))?;
        let halves = connection.accept_bi().await.ok()?;
        let mut stream = Stream::new(socket, connection, halves);
        stream.permit = Some(permit);
        Some(stream)
    }

    fn holder(&self, key: RelayKey) -> Holder {
        let is_validator = self.links.gateways().is_validator(key);
        if is_validator { Holder::Validator(key) } else { Holder::Stranger(key) }
    }

    fn take(
        &self,
        pool: &Arc<Pool>,
        holder: Holder,
        evict: impl FnOnce() + Send + 'static,
    ) -> Option<Permit> {
        let permit = pool.take(holder, evict);
        if permit.is_none() {
            tracing::debug!(?holder, "too many connections");
            self.links.gateways().count_refusal();
        }
        permit
    }
}
