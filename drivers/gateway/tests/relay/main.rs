//! The gateway on loopback, with iroh's relay client.

#![allow(clippy::unwrap_used, reason = "tests")]

#[cfg(unix)]
mod certificates;
#[cfg(unix)]
mod pebble;
mod proxies;
#[cfg(unix)]
#[path = "../../../host/tests/shared/skip.rs"]
mod skip;

use std::fmt::Display;
use std::time::Duration;

use bitcraps_gateway::{Config, Gateway};
use futures_util::{SinkExt as _, StreamExt as _};
use iroh::dns::DnsResolver;
use iroh::{RelayUrl, SecretKey};
use iroh_relay::client::{Client, ClientBuilder};
use iroh_relay::http::ProtocolVersion;
use iroh_relay::protos::relay::{ClientToRelayMsg, RelayToClientMsg};
use iroh_relay::tls::{CaTlsConfig, default_provider};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// The timeout of every wait.
const TIMEOUT: Duration = Duration::from_secs(60);

async fn until(mut condition: impl AsyncFnMut() -> bool) {
    let wait = async {
        while !condition().await {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, wait).await.unwrap();
}

async fn start(configure: impl FnOnce(&mut Config)) -> Gateway {
    let mut config = Config::new(([127, 0, 0, 1], 0).into());
    config.token = Some("secret".into());
    configure(&mut config);
    Gateway::start(config).await.unwrap()
}

fn key(number: u8) -> SecretKey {
    SecretKey::from_bytes(&[number; 32])
}

async fn connect(gateway: &Gateway, number: u8, token: &str) -> Result<Client, String> {
    connect_to(gateway.local_addr(), number, token).await
}

/// Connects as a node does, with version 3 of the relay protocol.
async fn connect_to(address: impl Display, number: u8, token: &str) -> Result<Client, String> {
    let url: RelayUrl = format!("http://{address}").parse().unwrap();
    let resolver = DnsResolver::builder().disable_fallback().build();
    let tls = CaTlsConfig::embedded().client_config(default_provider()).unwrap();
    let client = ClientBuilder::new(url, key(number), resolver).tls_client_config(tls);
    let client = client.min_protocol_version(ProtocolVersion::V3);
    client.auth_token(token).connect().await.map_err(|error| format!("{error:#}"))
}

/// Waits until the relay has registered `client`, which happens after it confirms the handshake.
async fn ping(client: &mut Client) {
    client.send(ClientToRelayMsg::Ping([0; 8])).await.unwrap();
    while !matches!(client.next().await.unwrap().unwrap(), RelayToClientMsg::Pong(_)) {}
}

#[tokio::test]
async fn datagrams_are_relayed_until_the_gateway_is_dropped() {
    let gateway = start(|_| {}).await;
    let mut sender = connect(&gateway, 1, "secret").await.unwrap();
    let mut receiver = connect(&gateway, 2, "secret").await.unwrap();
    ping(&mut receiver).await;
    let (dst_endpoint_id, datagrams) = (key(2).public(), b"seven".into());
    sender.send(ClientToRelayMsg::Datagrams { dst_endpoint_id, datagrams }).await.unwrap();
    loop {
        if let RelayToClientMsg::Datagrams { datagrams, .. } =
            receiver.next().await.unwrap().unwrap()
        {
            break assert_eq!(datagrams.contents, "seven");
        }
    }
    drop(gateway);
    while let Some(Ok(_)) = receiver.next().await {}
}

#[tokio::test]
async fn a_wrong_token_is_refused_with_the_reason() {
    let gateway = start(|_| {}).await;
    for token in ["x", "secre", "secrets"] {
        let refusal = connect(&gateway, 1, token).await.err().unwrap();
        assert!(refusal.contains("access token is wrong"), "{refusal}");
    }
}

#[tokio::test]
async fn a_gateway_on_all_addresses_knows_its_names_on_loopback() {
    let gateway = start(|config| config.listen = ([0, 0, 0, 0], 0).into()).await;
    for host in ["127.0.0.1", "localhost"] {
        connect_to(format!("{host}:{}", gateway.local_addr().port()), 1, "secret").await.unwrap();
    }
}

#[tokio::test]
async fn a_full_gateway_admits_again_after_a_client_leaves() {
    let gateway = start(|config| config.limits.clients = 2).await;
    let first = connect(&gateway, 1, "secret").await.unwrap();
    let _second = connect(&gateway, 2, "secret").await.unwrap();
    let refusal = connect(&gateway, 3, "secret").await.err().unwrap();
    assert!(refusal.contains("too many clients"), "{refusal}");
    drop(first);
    until(async || connect(&gateway, 3, "secret").await.is_ok()).await;
}

#[tokio::test]
async fn a_client_that_stalls_in_the_relay_handshake_is_disconnected() {
    let gateway = start(|config| config.limits.handshake_timeout = Duration::from_secs(2)).await;
    let mut stream = TcpStream::connect(gateway.local_addr()).await.unwrap();
    let upgrade = "GET /relay HTTP/1.1\r\nhost: x\r\nconnection: upgrade\r\nupgrade: websocket\r\n\
        sec-websocket-version: 13\r\nsec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\
        sec-websocket-protocol: iroh-relay-v2\r\n\r\n";
    stream.write_all(upgrade.as_bytes()).await.unwrap();
    let mut received = Vec::new();
    let closed = stream.read_to_end(&mut received);
    tokio::time::timeout(TIMEOUT, closed).await.unwrap().unwrap();
    assert!(received.starts_with(b"HTTP/1.1 101"), "{}", String::from_utf8_lossy(&received));
}

#[tokio::test]
async fn idle_strangers_neither_lock_out_nor_displace_clients() {
    let gateway = start(|config| {
        config.limits.clients = 2;
        config.limits.handshake_timeout = Duration::from_secs(3600);
    })
    .await;
    let mut early = connect(&gateway, 1, "secret").await.unwrap();
    let mut strangers = Vec::new();
    for _ in 0..20 {
        strangers.push(TcpStream::connect(gateway.local_addr()).await.unwrap());
    }
    ping(&mut connect(&gateway, 2, "secret").await.unwrap()).await;
    ping(&mut early).await;
    let closed = strangers[0].read_u8();
    assert!(tokio::time::timeout(TIMEOUT, closed).await.unwrap().is_err());
}
