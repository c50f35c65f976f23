//! Tests with iroh's relay server on loopback.

#![allow(clippy::unwrap_used, reason = "a test fails where it is surprised")]

#[path = "../../../protocol/tests/golden/vectors.rs"]
mod vectors;

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::num::NonZeroU32;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

use bitcraps_api::gateway::{Gateway, IrohEndpoint};
use bitcraps_host::Links;
use bitcraps_host::config::{Overrides, Settings};
use bitcraps_host::net::tcp::Limits;
use bitcraps_host::runtime::inbox::Inbox;
use bitcraps_iroh::{Client, Iroh, IrohConfig, Keys, Stream, connect};
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::wire::Hash;
use iroh::defaults::prod::{EU_RELAY_HOSTNAME, NA_EAST_RELAY_HOSTNAME};
use iroh_relay::server::{
    Access, AccessControl, ClientRateLimit, ClientRequest, RelayConfig, RelayUrls, Server,
    ServerConfig,
};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

/// The timeout of every wait.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Admits the token `right` while the flag is set.
#[derive(Debug)]
struct Admission(Arc<AtomicBool>);

impl AccessControl for Admission {
    async fn on_connect(&self, request: &ClientRequest) -> Access {
        match self.0.load(Relaxed) && request.auth_token().as_deref() == Some("right") {
            true => Access::Allow,
            false => Access::Deny { reason: request.auth_token() },
        }
    }
}

/// Denies everybody, with this reason.
#[derive(Debug)]
struct Denial(&'static str);

impl AccessControl for Denial {
    async fn on_connect(&self, _: &ClientRequest) -> Access {
        Access::Deny { reason: Some(self.0.into()) }
    }
}

struct Relay {
    server: Server,
    at: SocketAddr,
    is_open: Arc<AtomicBool>,
}

impl Relay {
    async fn start() -> Self {
        Self::with(|_| {}).await
    }

    async fn with(configure: impl FnOnce(&mut RelayConfig)) -> Self {
        let is_open = Arc::new(AtomicBool::new(true));
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let mut relay = RelayConfig::from_http_listener(listener).unwrap();
        relay.relay_urls = urls(&url);
        relay.access = Arc::new(Admission(is_open.clone()));
        configure(&mut relay);
        let mut config = ServerConfig::default();
        config.relay = Some(relay);
        let server = Server::spawn(config).await.unwrap();
        Self { at: server.http_addr().unwrap(), server, is_open }
    }

    fn gateway(&self, token: &str) -> Gateway {
        format!("http://{}?token={token}", self.at).parse().unwrap()
    }
}

fn urls(url: &str) -> Option<RelayUrls> {
    Some(RelayUrls::new([url.parse().unwrap()]).unwrap())
}

struct Node {
    iroh: Iroh,
    streams: mpsc::Receiver<Stream>,
    links: Links,
    _inbox: Inbox,
}

impl Node {
    /// Starts a node without UDP that admits one stranger.
    async fn start(seed: u8, gateways: &[Gateway]) -> Self {
        Self::with_pages(seed, gateways, None).await
    }

    async fn with_pages(seed: u8, gateways: &[Gateway], pages: Option<Limits>) -> Self {
        let keys = Keys::derive(&Keypair::from_seed([seed; 32]), Hash([0; 32]));
        let mut config = IrohConfig::new(Client::new(None).unwrap(), keys, gateways.to_vec());
        (config.is_relay_only, config.max_strangers) = (true, 1);
        config.pages = pages;
        let inbox = Inbox::new();
        let links = Links::of(&inbox);
        let (iroh, streams) = Iroh::start(links.clone(), config).await.unwrap();
        Self { iroh, streams, links, _inbox: inbox }
    }

    async fn online(seed: u8, gateways: &[Gateway]) -> Self {
        let node = Self::start(seed, gateways).await;
        until(|| node.links.gateways().views().iter().all(|it| it.connected).then_some(())).await;
        node
    }

    fn at(&self, gateway: &Gateway) -> IrohEndpoint {
        IrohEndpoint { key: self.links.gateways().keys().unwrap().link, gateway: gateway.clone() }
    }

    /// Accepts the other end of `dialled`, and checks that bytes flow both ways.
    async fn accept(&mut self, dialled: &mut Stream) -> Stream {
        dialled.write_u8(1).await.unwrap();
        let mut accepted = timeout(TIMEOUT, self.streams.recv()).await.unwrap().unwrap();
        accepted.write_u8(2).await.unwrap();
        assert_eq!([accepted.read_u8().await.unwrap(), dialled.read_u8().await.unwrap()], [1, 2]);
        accepted
    }
}

async fn until<T>(mut condition: impl FnMut() -> Option<T>) -> T {
    let wait = async {
        loop {
            match condition() {
                Some(value) => return value,
                None => sleep(Duration::from_millis(10)).await,
            }
        }
    };
    timeout(TIMEOUT, wait).await.unwrap()
}

#[tokio::test]
async fn stream_without_a_node_carries_more_than_its_window() {
    let relay = Relay::start().await;
    let gateways = [relay.gateway("right")];
    let mut node = Node::online(1, &gateways).await;
    let mut dialled = connect(&Client::new(None).unwrap(), &node.at(&gateways[0])).await.unwrap();
    let mut accepted = node.accept(&mut dialled).await;
    let (sent, mut received) = (vec![7; 300_000], Vec::new());
    let send = async {
        dialled.write_all(&sent).await.unwrap();
        dialled.shutdown().await.unwrap();
    };
    tokio::join!(send, accepted.read_to_end(&mut received)).1.unwrap();
    assert!(sent == received);
}

#[tokio::test]
async fn wrong_token_is_reported_but_not_shown() {
    let relay = Relay::start().await;
    let node = Node::start(1, &[relay.gateway("wrong")]).await;
    let problem = until(|| node.links.gateways().views().remove(0).problem).await;
    assert_eq!(problem.kind, "access");
    assert_eq!(problem.reason, "it denies access with this token (…)");
}

#[tokio::test]
async fn advice_follows_the_reason_of_a_refusal() {
    for (reason, kind, advice) in [
        ("the access token is wrong or missing", "access", "for the current token"),
        ("the gateway has too many clients", "access", "raise --clients"),
        ("the handshake timed out", "connection", "try again"),
        ("not authorized", "access", "ask its operator why"),
    ] {
        let relay = Relay::with(|relay| relay.access = Arc::new(Denial(reason))).await;
        let problem = Client::new(None).unwrap().check(&relay.gateway("right")).await.unwrap_err();
        assert_eq!(problem.kind, kind);
        assert!(problem.reason.contains(reason) && problem.next.contains(advice), "{problem:?}");
    }
}

/// Counts the clients that have proved their key.
#[derive(Debug, Default)]
struct Logins(AtomicUsize);

impl AccessControl for Logins {
    async fn on_connect(&self, _: &ClientRequest) -> Access {
        self.0.fetch_add(1, Relaxed);
        Access::Allow
    }
}

#[tokio::test]
async fn a_node_signs_nothing_for_a_relay_without_version_3() {
    let logins = Arc::new(Logins::default());
    let old = Relay::with(|relay| (relay.relay_urls, relay.access) = (None, logins.clone())).await;
    let current = Relay::start().await;
    let gateways = [old.gateway("right"), current.gateway("right")];
    let node = Node::with_pages(1, &gateways, Some(Limits::default())).await;
    let problem = until(|| {
        let [old, current] = node.links.gateways().views().try_into().unwrap();
        assert!(!old.connected);
        if current.connected { old.problem } else { None }
    })
    .await;
    assert_eq!(problem.reason, "it does not offer version 3 of the relay protocol");
    assert!(problem.next.contains("upgrade"), "{problem:?}");
    assert_eq!(logins.0.load(Relaxed), 0);
}

#[tokio::test]
async fn a_gateway_that_does_not_know_its_address_is_told_which_to_add() {
    let relay = Relay::with(|relay| relay.relay_urls = urls("https://other.test")).await;
    let problem = Client::new(None).unwrap().check(&relay.gateway("right")).await.unwrap_err();
    assert!(problem.next.ends_with(&format!("add --url http://{}/", relay.at)), "{problem:?}");
}

#[tokio::test]
async fn throttling_of_the_pages_connection_is_reported() {
    // The handshake and the pings exceed this.
    let mut limit = ClientRateLimit::new(NonZeroU32::new(1000).unwrap());
    limit.max_burst_bytes = NonZeroU32::new(10);
    let relay = Relay::with(|relay| relay.limits.client_rx = Some(limit)).await;
    let node = Node::with_pages(1, &[relay.gateway("right")], Some(Limits::default())).await;
    let problem = || node.links.gateways().views().remove(0).problem;
    until(|| problem().filter(|problem| problem.reason.contains("throttled"))).await;
}

/// The settings cannot depend on iroh, so they repeat these names. Nothing is contacted.
#[test]
fn public_relays_are_among_irohs_defaults() {
    let home = tempfile::tempdir().unwrap();
    let mut flags = Overrides::in_dir(home.path());
    flags.layer.via = Some(vec!["public".into()]);
    let public = Settings::load(flags, []).unwrap().settings.via.value.unwrap();
    let names: Vec<_> = public.iter().map(|gateway| format!("{}.", gateway.host())).collect();
    assert_eq!(names, [NA_EAST_RELAY_HOSTNAME, EU_RELAY_HOSTNAME]);
}

#[tokio::test]
async fn gateway_with_an_invalid_name_is_reported_and_skipped() {
    let node = Node::start(1, &["1.2.3.999".parse().unwrap()]).await;
    let problem = node.links.gateways().views().remove(0).problem.unwrap();
    assert_eq!(problem.reason, "its name is not valid");
}

#[tokio::test]
async fn gateway_that_is_unusable_at_the_start_is_picked_up() {
    let relay = Relay::start().await;
    let gateways = [relay.gateway("right")];
    relay.is_open.store(false, Relaxed);
    let mut late = Node::start(1, &gateways).await;
    until(|| late.links.gateways().views().remove(0).problem).await;
    relay.is_open.store(true, Relaxed);
    until(|| late.links.gateways().views()[0].connected.then_some(())).await;
    let other = Node::online(2, &gateways).await;
    late.accept(&mut other.iroh.connect(&late.at(&gateways[0])).await.unwrap()).await;
}

#[tokio::test]
async fn stranger_beyond_the_limit_displaces_another_but_not_itself() {
    let relay = Relay::start().await;
    let gateways = [relay.gateway("right")];
    let (mut full, first, second) = tokio::join!(
        Node::online(1, &gateways),
        Node::online(2, &gateways),
        Node::online(3, &gateways)
    );
    let at = full.at(&gateways[0]);
    let mut dialled = first.iroh.connect(&at).await.unwrap();
    let _evicted = full.accept(&mut dialled).await;
    let mut newcomer = second.iroh.connect(&at).await.unwrap();
    let accepted = full.accept(&mut newcomer).await;
    assert!(timeout(TIMEOUT, dialled.read_u8()).await.unwrap().is_err());
    let refused = async { second.iroh.connect(&at).await?.read_u8().await };
    assert!(refused.await.is_err());
    assert_eq!(full.links.gateways().refusals(), 1);
    drop(accepted);
    full.accept(&mut second.iroh.connect(&at).await.unwrap()).await;
}

#[tokio::test]
async fn relayed_stream_is_given_up_with_its_gateway_and_the_redial_uses_the_other() {
    let (doomed, other) = tokio::join!(Relay::start(), Relay::start());
    let gateways = [doomed.gateway("right"), other.gateway("right")];
    let (mut callee, caller) =
        tokio::join!(Node::online(1, &gateways[..1]), Node::online(2, &gateways));
    let at = callee.at(&gateways[0]);
    let mut dialled = caller.iroh.connect(&at).await.unwrap();
    let _accepted = callee.accept(&mut dialled).await;
    doomed.server.shutdown().await.unwrap();
    let mut routes = Vec::new();
    timeout(TIMEOUT, dialled.route().watch(|route| routes.push(route.is_direct))).await.unwrap();
    assert_eq!(routes, [false]);

    let mut callee = Node::online(1, &gateways[1..]).await;
    let mut dialled = caller.iroh.connect(&at).await.unwrap();
    callee.accept(&mut dialled).await;
    assert!(dialled.endpoint().gateway.is_same(&gateways[1]));
}

#[test]
fn keys_are_as_specified() {
    use vectors::vector;

    let keys = Keys::derive(&Keypair::from_seed(vector("seed0")), Hash(vector("network")));
    assert_eq!(keys.link.to_bytes(), vector("link_seed"));
    assert_eq!(keys.page.to_bytes(), vector("page_seed"));
}
