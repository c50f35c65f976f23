//! A gateway behind a reverse proxy: its address, and the limit per client address.

use bitcraps_gateway::{Config, Gateway};
use iroh_relay::client::Client;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};

use crate::connect_to;

/// A gateway, and the port of its reverse proxy.
struct Proxied {
    gateway: Gateway,
    proxy: TcpListener,
}

async fn start(configure: impl FnOnce(&mut Config)) -> Proxied {
    let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", proxy.local_addr().unwrap());
    let gateway = crate::start(|config| {
        config.urls = vec![url.parse().unwrap()];
        configure(config);
    });
    Proxied { gateway: gateway.await, proxy }
}

/// Connects through the reverse proxy, which adds the lines `headers`.
async fn connect(proxied: &Proxied, number: u8, headers: &'static str) -> Result<Client, String> {
    let forward = async {
        let mut client = BufReader::new(proxied.proxy.accept().await.unwrap().0);
        let mut server = TcpStream::connect(proxied.gateway.local_addr()).await.unwrap();
        tokio::spawn(async move {
            let mut head = String::new();
            client.read_line(&mut head).await?;
            server.write_all((head + headers).as_bytes()).await?;
            copy_bidirectional(&mut client, &mut server).await
        });
    };
    tokio::join!(connect_to(proxied.proxy.local_addr().unwrap(), number, "secret"), forward).0
}

/// To the gateway, an unknown proxy looks like another relay that passes its challenge on.
#[tokio::test]
async fn a_signature_for_another_address_is_refused() {
    connect(&start(|_| {}).await, 1, "").await.unwrap();
    let unknown = start(|config| config.urls.clear()).await;
    let refusal = connect(&unknown, 1, "").await.err().unwrap();
    assert!(refusal.contains("signature invalid"), "{refusal}");
}

#[tokio::test]
async fn a_trusted_proxy_names_the_address_that_is_limited() {
    let gateway = start(|config| config.limits.clients_per_address = 1).await;
    let _first = connect(&gateway, 1, "x-forwarded-for: 192.0.2.1\r\n").await.unwrap();
    let _other = connect(&gateway, 2, "x-forwarded-for: 192.0.2.1, 192.0.2.2\r\n").await.unwrap();
    let forged = connect(&gateway, 3, "x-forwarded-for: 192.0.2.3, 192.0.2.1\r\n").await;
    let refusal = forged.err().unwrap();
    assert!(refusal.contains("too many clients from this address"), "{refusal}");
    let _unknown = connect(&gateway, 4, "").await.unwrap();
    connect(&gateway, 5, "").await.unwrap();
}

#[tokio::test]
async fn an_untrusted_peer_cannot_name_an_address_and_is_not_limited_as_one_client() {
    let gateway = start(|config| {
        config.limits.clients_per_address = 1;
        config.trusted_proxies = vec!["10.0.0.0/8".parse().unwrap()];
    })
    .await;
    let _first = connect(&gateway, 1, "x-forwarded-for: 192.0.2.1\r\n").await.unwrap();
    connect(&gateway, 2, "x-forwarded-for: 192.0.2.1\r\n").await.unwrap();
}
