//! One iroh endpoint, which uses exactly one gateway. An endpoint with several relays takes minutes
//! to leave a dead one.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bitcraps_api::gateway::{Gateway, RelayKey};
use iroh::endpoint::{Connection, PortmapperConfig, QuicTransportConfig, presets};
use iroh::{
    Endpoint, EndpointAddr, NetReportConfig, PublicKey, RelayConfig, RelayMode, RelayUrl,
    SecretKey, Watcher as _,
};
use tokio::runtime::Handle as Runtime;

use crate::client::{Client, min_protocol_version, relay_url};

const ALPN: &[u8] = b"bitcraps/link/1";

/// With iroh's defaults of 5 s and 15 s, a change of address pauses a link for up to 17 s.
const PATH_KEEP_ALIVE: Duration = Duration::from_secs(1);
const PATH_IDLE_TIMEOUT: Duration = Duration::from_secs(4);
/// The time after which a connection without any working path is closed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// The size of a connection's send buffer and of its receive buffer, as for TCP.
const WINDOW_BYTES: u32 = 256 * 1024;

/// An iroh endpoint with its UDP sockets and relay connection. Dropping it closes its connections.
pub(crate) struct Socket {
    pub(crate) endpoint: Endpoint,
    pub(crate) gateway: Gateway,
    /// Cloned by each stream, to count them.
    pub(crate) streams: Arc<()>,
    /// Cloned for each stream while its route is direct.
    pub(crate) direct_streams: Arc<()>,
    url: RelayUrl,
    runtime: Runtime,
}

impl Socket {
    /// Binds an endpoint, which connects to `gateway` in the background. With `is_relay_only`, it
    /// has no UDP socket.
    pub(crate) async fn bind(
        client: &Client,
        gateway: &Gateway,
        key: SecretKey,
        is_relay_only: bool,
    ) -> io::Result<Self> {
        let url = relay_url(gateway).map_err(|problem| io::Error::other(problem.reason))?;
        let mut relay = RelayConfig::from(url.clone());
        relay.auth_token = gateway.token().map(Into::into);
        if gateway.is_plain() {
            // Address discovery needs TLS.
            relay.quic = None;
        }
        // The HTTPS probe stays on: without UDP, nothing else makes iroh choose the relay.
        let mut report = NetReportConfig::default();
        report.captive_portal_check = false;
        let mut builder = Endpoint::builder(presets::Minimal)
            .secret_key(key)
            .alpns(vec![ALPN.to_vec()])
            .clear_address_lookup()
            .portmapper_config(PortmapperConfig::Disabled)
            .relay_mode(RelayMode::Custom(relay.into()))
            .min_relay_protocol_version(min_protocol_version(gateway))
            .dns_resolver(client.resolver.clone())
            .ca_tls_config(client.roots.clone())
            .net_report_config(report)
            .transport_config(transport_config());
        if let Some(proxy) = client.proxy_for(gateway) {
            builder = builder.proxy_url(proxy.clone());
        }
        if is_relay_only {
            builder = builder.clear_ip_transports();
        }
        let endpoint = builder.bind().await.map_err(io::Error::other)?;
        Ok(Self {
            endpoint,
            gateway: gateway.without_token(),
            streams: Arc::default(),
            direct_streams: Arc::default(),
            url,
            runtime: Runtime::current(),
        })
    }

    /// Connects to the node with the link key `key` at this socket's gateway.
    pub(crate) async fn connect(&self, key: RelayKey) -> io::Result<Connection> {
        let key = PublicKey::from_bytes(&key.0).map_err(|_| io::Error::other("invalid key"))?;
        let address = EndpointAddr::new(key).with_relay_url(self.url.clone());
        self.endpoint.connect(address, ALPN).await.map_err(io::Error::other)
    }

    /// Whether the socket has no stream.
    pub(crate) fn is_idle(&self) -> bool {
        Arc::strong_count(&self.streams) == 1
    }

    /// Whether the socket has a stream that bypasses the gateway.
    pub(crate) fn has_direct_stream(&self) -> bool {
        Arc::strong_count(&self.direct_streams) > 1
    }

    /// Waits until the relay connection is up or, if `is_online` is false, down.
    pub(crate) async fn until_online(&self, is_online: bool) {
        let mut status = self.endpoint.home_relay_status();
        while status.get().iter().any(|relay| relay.is_connected()) != is_online {
            if status.updated().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        let endpoint = self.endpoint.clone();
        self.runtime.spawn(async move { endpoint.close().await });
    }
}

/// Allows a peer one stream and no datagrams, so that a connection's memory is bounded.
fn transport_config() -> QuicTransportConfig {
    QuicTransportConfig::builder()
        .max_concurrent_bidi_streams(1u8.into())
        .max_concurrent_uni_streams(0u8.into())
        .datagram_receive_buffer_size(None)
        .stream_receive_window(WINDOW_BYTES.into())
        .receive_window(WINDOW_BYTES.into())
        .send_window(WINDOW_BYTES.into())
        .max_idle_timeout(Some(IDLE_TIMEOUT.try_into().expect("a few seconds are in range")))
        .default_path_keep_alive_interval(PATH_KEEP_ALIVE)
        .default_path_max_idle_timeout(PATH_IDLE_TIMEOUT)
        .build()
}
