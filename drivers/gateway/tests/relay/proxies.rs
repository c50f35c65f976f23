//! The limit per address behind a reverse proxy.

use std::net::SocketAddr;

use bitcraps_gateway::Gateway;
use iroh_relay::client::Client;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};

use crate::{connect_to, start};

/// Connects through a reverse proxy that adds the lines `headers`.
async fn connect(gateway: &Gateway, number: u8, headers: &'static str) -> Result<Client, String> {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let proxy: SocketAddr = listener.local_addr().unwrap();
    let mut server = TcpStream::connect(gateway.local_addr()).await.unwrap();
    tokio::spawn(async move {
        let mut client = BufReader::new(listener.accept().await?.0);
        let mut head = String::new();
        client.read_line(&mut head).await?;
        server.write_all((head + headers).as_bytes()).await?;
        copy_bidirectional(&mut client, &mut server).await
    });
    connect_to(proxy, number, "secret").await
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
