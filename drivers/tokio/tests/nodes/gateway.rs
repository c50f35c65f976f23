//! `bitcraps gateway` and its token, and nodes that reach a gateway through a proxy.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use bitcraps_gateway::{Config, Gateway};
use iroh_relay::tls::default_provider;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, copy_bidirectional};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::pki_types::PrivateKeyDer;

use crate::cli::{blocking, command, json, text};
use crate::cluster::until;
use crate::process::Process;
use crate::support::dealt_validator;

/// A name that only the proxy knows.
const NAME: &str = "gateway.invalid";

#[test]
fn the_stored_token_is_the_one_in_force() {
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path();
    let serve = ["gateway", "--plain-http", "127.0.0.1:0"];
    let run = |flags: &[&str]| blocking::run(home, &[&serve, flags].concat());
    let missing = run(&["--show-address"]);
    assert!(text(&missing.stderr).contains("has no access token"), "{missing:?}");
    assert!(missing.status.code() == Some(2) && !home.join("gateway").exists());
    let first = run(&["--show-address", "--new-token"]);
    let is_unchanged = || {
        let shown = run(&["--show-address"]);
        (text(&shown.stderr), shown.stdout) == (String::new(), first.stdout.clone())
    };

    let running = [(); 2].map(|()| Process::spawn_ready(&mut blocking::command(home, &serve)));
    for flags in [&["--new-token", "--show-address"][..], &["--new-token"]] {
        let refused = run(flags);
        assert_eq!(refused.status.code(), Some(2), "{refused:?}");
        assert!(text(&refused.stderr).contains("a gateway is running"), "{refused:?}");
    }
    assert!(is_unchanged());
    drop(running);

    let busy = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let busy = busy.local_addr().unwrap().to_string();
    let failed = blocking::run(home, &["gateway", "--plain-http", &busy, "--new-token"]);
    assert!(text(&failed.stderr).contains("cannot listen") && is_unchanged(), "{failed:?}");
    let replace = [&serve[..], &["--new-token"]].concat();
    let _running = Process::spawn_ready(&mut blocking::command(home, &replace));
    assert!(!is_unchanged());
}

#[test]
fn the_first_url_is_the_address_for_via() {
    let directory = tempfile::tempdir().unwrap();
    let show = |flags: &[&str]| {
        let command = ["gateway", "a.test", "--plain-http", "127.0.0.1:0", "--no-token"];
        let words = [&command[..], &["--show-address"], flags].concat();
        text(&blocking::run(directory.path(), &words).stdout)
    };
    assert_eq!(show(&[]), "https://a.test\n");
    assert_eq!(show(&["--url", "a.test:8443", "--url", "b.test"]), "https://a.test:8443\n");
}

/// Starts a CONNECT proxy for the user `ann`, behind which `gateway` serves HTTPS as [`NAME`]. Writes
/// its certificate to `roots`.
async fn start_proxy(gateway: SocketAddr, roots: &Path) -> SocketAddr {
    let certified = rcgen::generate_simple_self_signed([NAME.into()]).unwrap();
    fs::write(roots, certified.cert.pem()).unwrap();
    let key = PrivateKeyDer::Pkcs8(certified.signing_key.serialize_der().into());
    let config = ServerConfig::builder_with_provider(default_provider());
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let config = config.with_single_cert(vec![certified.cert.der().clone()], key).unwrap();
    let tls = TlsAcceptor::from(Arc::new(config));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            tokio::spawn(tunnel(client, tls.clone(), gateway));
        }
    });
    address
}

async fn tunnel(client: TcpStream, tls: TlsAcceptor, gateway: SocketAddr) -> std::io::Result<()> {
    let mut client = BufReader::new(client);
    let mut head = String::new();
    while client.read_line(&mut head).await? > 2 {}
    let credentials = format!("Basic {}", data_encoding::BASE64.encode(b"ann:p@ss"));
    if !head.contains(&credentials) {
        return client.write_all(b"HTTP/1.1 407 \r\n\r\n").await;
    }
    if !head.starts_with(&format!("CONNECT {NAME}:443 ")) {
        return client.write_all(b"HTTP/1.1 403 \r\n\r\n").await;
    }
    client.write_all(b"HTTP/1.1 200 \r\n\r\n").await?;
    let mut server = TcpStream::connect(gateway).await?;
    copy_bidirectional(&mut tls.accept(client).await?, &mut server).await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_reaches_its_gateway_through_the_proxy_and_doctor_names_the_proxys_faults() {
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    let roots = directory.path().join("roots.pem");
    let mut config = Config::new("127.0.0.1:0".parse().unwrap());
    config.urls = vec![NAME.parse().unwrap()];
    let gateway = Gateway::start(config).await.unwrap();
    let proxy = start_proxy(gateway.local_addr(), &roots).await;
    let behind = |proxy: &str, via: &str, arguments: &[&str]| {
        let mut command = command(&home, arguments);
        command.envs([("HTTPS_PROXY", proxy), ("BITCRAPS_VIA", via), ("BITCRAPS_LAN", "off")]);
        command.env("BITCRAPS_LISTEN", "127.0.0.1:0").env("BITCRAPS_VIA_ROOTS", &roots);
        command
    };
    let right = format!("http://ann:p%40ss@{proxy}");
    let wrong = format!("ann:secret@{proxy}");
    let closed = TcpSocket::new_v4().unwrap();
    closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let dead = closed.local_addr().unwrap().to_string();
    let local = format!("http://{}", gateway.local_addr());
    for (proxy, via, expected) in [
        (&*wrong, NAME, "answers 407 Proxy Authentication Required"),
        (&right, "other.invalid", "answers 403 Forbidden"),
        (&dead, NAME, "no connection through the proxy http://127.0.0.1:"),
        (&wrong, &local, ": reachable"),
        (&right, NAME, ": reachable"),
    ] {
        let report =
            text(&behind(proxy, via, &["doctor", "--json"]).output().await.unwrap().stdout);
        assert!(report.contains(expected) && !report.contains("ann:"), "{expected}: {report}");
    }

    let mut node = behind(&right, NAME, &["node"]).into_std();
    let _node = Process::spawn_ready(&mut node);
    until("the node is at the gateway", async || {
        let status: Value = json(&home, &["status"]).await;
        (status["gateways"][0]["connected"] == true).then_some(())
    })
    .await;
}
