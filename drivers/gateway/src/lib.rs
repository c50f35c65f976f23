//! A public meeting point for nodes and browsers behind routers. One HTTPS port serves an iroh relay
//! and the web page, and a UDP port tells nodes their public address. A gateway forwards encrypted
//! frames and holds no key of a player or a network.

mod access;
mod proxy;
mod serve;
mod tls;
mod urls;

use std::io;
use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bitcraps_api::gateway::Gateway as GatewayAddress;
use bitcraps_host::net::tcp::listen;
use bitcraps_protocol::mesh::AddressRange;
use bytes::Bytes;
use http_body_util::Full;
use hyper::http::request::Parts;
use iroh_relay::KeyCache;
use iroh_relay::defaults::DEFAULT_RELAY_QUIC_PORT;
use iroh_relay::server::{ClientRateLimit, QuicConfig, RelayService, Server, ServerConfig};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;

use self::access::Admission;
use self::proxy::Proxies;
use self::serve::Site;
use self::tls::Tls;

/// The directory URL of Let's Encrypt.
pub const LETS_ENCRYPT: &str = tokio_rustls_acme::acme::LETS_ENCRYPT_PRODUCTION_DIRECTORY;

/// Responds to every request that is not for the relay.
pub type PageHandler = fn(&Parts) -> hyper::Response<Full<Bytes>>;

/// The configuration of a gateway.
#[non_exhaustive]
pub struct Config {
    /// The TCP address to listen on.
    pub listen: SocketAddr,
    /// The source of certificates. Without it, the gateway serves plain HTTP for a reverse proxy,
    /// and has no address discovery.
    pub acme: Option<Acme>,
    /// The addresses at which nodes reach the gateway through a reverse proxy or a forwarded port.
    /// A node signs the address that it has dialled, and is refused if the gateway does not know
    /// it. The gateway always knows [`Acme::domain`] and, on plain HTTP, its port on loopback.
    pub urls: Vec<GatewayAddress>,
    /// The reverse proxies whose `X-Forwarded-For` is believed on plain HTTP; this machine if
    /// empty. There, [`Limits::clients_per_address`] applies only to the addresses that they report.
    pub trusted_proxies: Vec<AddressRange>,
    /// The token that relay clients must present. Without it, everybody is admitted.
    pub token: Option<String>,
    /// Serves the web page.
    pub page: Option<PageHandler>,
    /// The resource limits.
    pub limits: Limits,
}

impl Config {
    /// Returns the configuration of an open relay on plain HTTP, without a page.
    pub fn new(listen: SocketAddr) -> Self {
        Self {
            listen,
            acme: None,
            urls: Vec::new(),
            trusted_proxies: Vec::new(),
            token: None,
            page: None,
            limits: Limits::default(),
        }
    }
}

/// The settings for ordering certificates by ACME's TLS-ALPN-01 challenge.
#[derive(Clone, Debug)]
pub struct Acme {
    /// The gateway's domain name.
    pub domain: String,
    /// The directory URL of the certificate authority, such as [`LETS_ENCRYPT`].
    pub directory: String,
    /// Additional root certificates for the authority's own HTTPS, in PEM.
    pub roots: Option<Vec<u8>>,
    /// The contact address for the account.
    pub email: Option<String>,
    /// The directory for the account key and the certificate.
    pub cache: PathBuf,
}

impl Acme {
    fn contact(&self) -> Option<String> {
        self.email.as_ref().map(|email| format!("mailto:{email}"))
    }
}

/// The resource limits of a gateway.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Limits {
    /// The maximum number of relay clients.
    pub clients: usize,
    /// The maximum number of relay clients from one IPv4 address or IPv6 /64 network.
    pub clients_per_address: usize,
    /// The rate at which the relay reads from one client.
    pub bytes_per_second: NonZeroU32,
    /// The time allowed for the TLS handshake, for a request's head, and for the relay's handshake.
    pub handshake_timeout: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            clients: 512,
            clients_per_address: 128,
            bytes_per_second: const { NonZeroU32::new(2_000_000).expect("it is not zero") },
            handshake_timeout: Duration::from_secs(10),
        }
    }
}

/// The reason why a gateway did not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The TCP port could not be bound.
    #[error("cannot listen on {address}{}", advice(source))]
    Listen {
        /// The requested address.
        address: SocketAddr,
        /// The system's error.
        source: io::Error,
    },
    /// The UDP port could not be bound.
    #[error("cannot listen on UDP {0} for address discovery: {1}")]
    Discovery(SocketAddr, String),
    /// [`Acme::cache`] could not be created.
    #[error("cannot create {}", path.display())]
    Cache {
        /// The directory.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// [`Acme::roots`] is not usable.
    #[error("the ACME root certificates are not usable: {0}")]
    Roots(String),
    /// [`Acme::domain`] or one of [`Config::urls`] has an invalid host.
    #[error("{0} is not a valid URL; check the gateway's name")]
    Url(String),
}

fn advice(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::PermissionDenied if cfg!(windows) => " (Windows reserves this port)",
        io::ErrorKind::PermissionDenied => " (ports below 1024 need root or CAP_NET_BIND_SERVICE)",
        io::ErrorKind::AddrInUse => " (to run behind another web server, use --plain-http)",
        _ => "",
    }
}

/// A running gateway. Dropping it closes all its connections.
pub struct Gateway {
    address: SocketAddr,
    has_certificate: watch::Receiver<bool>,
    _tasks: JoinSet<()>,
    _discovery: Option<Server>,
}

impl Gateway {
    /// Starts to listen, and orders a certificate in the background if there is none.
    pub async fn start(config: Config) -> Result<Self, StartError> {
        let Config { listen: requested, acme, urls, trusted_proxies, token, page, limits } = config;
        let failed = |source| StartError::Listen { address: requested, source };
        let listener = listen(requested).and_then(TcpListener::from_std).map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        let urls = urls::all(address, acme.as_ref(), &urls)?;

        let mut tasks = JoinSet::new();
        let (issued, has_certificate) = watch::channel(acme.is_none());
        let tls = acme.map(|acme| Tls::start(acme, issued, &mut tasks)).transpose()?;
        let discovery = match &tls {
            Some(tls) => Some(start_discovery(address, tls).await?),
            None => None,
        };

        let admission = Arc::new(Admission::new(token, &limits));
        let mut rate = ClientRateLimit::new(limits.bytes_per_second);
        rate.max_burst_bytes = Some(limits.bytes_per_second);
        // Version 2 stays available for pages, whose keys are used only once.
        let relay = RelayService::builder()
            .relay_urls(urls)
            .client_rx_ratelimit(rate)
            .key_cache(KeyCache::new(limits.clients))
            .access(admission.clone())
            .build()
            .expect("the relay has its URLs");
        let proxies = Proxies::new(trusted_proxies);
        let site = Site { tls, proxies, relay, admission, page, timeout: limits.handshake_timeout };
        tasks.spawn(serve::accept(listener, Arc::new(site)));
        Ok(Self { address, has_certificate, _tasks: tasks, _discovery: discovery })
    }

    /// Returns the bound TCP address.
    pub fn local_addr(&self) -> SocketAddr {
        self.address
    }

    /// Waits until clients can connect: with ACME, until there is a certificate that has not
    /// expired.
    pub async fn ready(&mut self) {
        // The sender lives as long as `self`, unless the value was true from the start.
        let _ = self.has_certificate.wait_for(|has| *has).await;
    }
}

/// Starts iroh's QUIC address discovery, without which hole punching fails.
async fn start_discovery(tcp: SocketAddr, tls: &Tls) -> Result<Server, StartError> {
    let address = SocketAddr::new(tcp.ip(), DEFAULT_RELAY_QUIC_PORT);
    let mut quic = QuicConfig::new(address);
    quic.server_config = Some(tls.server_config().clone());
    let mut config = ServerConfig::default();
    config.quic = Some(quic);
    Server::spawn(config)
        .await
        .map_err(|error| StartError::Discovery(address, format!("{error:#}")))
}
