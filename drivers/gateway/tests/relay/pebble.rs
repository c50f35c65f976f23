//! A real certificate authority on loopback: Let's Encrypt's test server, pebble.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use std::{fs, io};

use iroh_relay::tls::{CaTlsConfig, default_provider};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::until;

pub(crate) const ACME_PORT: u16 = 14000;
/// The port at which pebble validates a domain.
pub(crate) const GATEWAY_PORT: u16 = 14443;
const MANAGEMENT_PORT: u16 = 15000;
const DNS_PORT: u16 = 18053;

/// Pebble and its name server, which are killed on drop.
pub(crate) struct Pebble {
    /// The certificate of its own HTTPS, in PEM.
    pub(crate) https_root: String,
    /// The root of the certificates that it issues, in PEM.
    pub(crate) issuer_root: String,
    _processes: [Child; 2],
}

impl Pebble {
    /// Starts an authority at `ip`, for which every name resolves to `ip`. Returns `None` if pebble
    /// is not installed.
    pub(crate) async fn start(ip: Ipv4Addr, directory: &Path) -> Option<Self> {
        let https = rcgen::generate_simple_self_signed([ip.to_string()]).unwrap();
        let https_root = https.cert.pem();
        fs::write(directory.join("https.pem"), &https_root).unwrap();
        fs::write(directory.join("https.key"), https.signing_key.serialize_pem()).unwrap();
        let config = format!(
            r#"{{"pebble": {{"listenAddress": "{ip}:{ACME_PORT}", "tlsPort": {GATEWAY_PORT},
                "managementListenAddress": "{ip}:{MANAGEMENT_PORT}",
                "certificate": "https.pem", "privateKey": "https.key"}}}}"#
        );
        fs::write(directory.join("pebble.json"), config).unwrap();
        let dns = format!(
            "-dns01={ip}:{DNS_PORT} -management={ip}:18055 -defaultIPv4={ip} -defaultIPv6= \
             -http01= -https01= -tlsalpn01="
        );
        let dns = spawn("pebble-challtestsrv", &dns, directory)?;
        let acme = format!("-config=pebble.json -dnsserver={ip}:{DNS_PORT}");
        let acme = spawn("pebble", &acme, directory)?;
        for port in [DNS_PORT, ACME_PORT, MANAGEMENT_PORT] {
            until(async || TcpStream::connect((ip, port)).await.is_ok()).await;
        }
        let management = (ip, MANAGEMENT_PORT).into();
        let mut stream = connect_tls(management, &ip.to_string(), &https_root).await.unwrap();
        stream.write_all(b"GET /roots/0 HTTP/1.0\r\n\r\n").await.unwrap();
        let mut issuer_root = String::new();
        stream.read_to_string(&mut issuer_root).await.unwrap();
        Some(Self { https_root, issuer_root, _processes: [dns, acme] })
    }
}

fn spawn(program: &str, arguments: &str, directory: &Path) -> Option<Child> {
    let mut command = Command::new(program);
    command.args(arguments.split(' ')).current_dir(directory).kill_on_drop(true);
    command.envs([("PEBBLE_VA_NOSLEEP", "1"), ("PEBBLE_WFE_NONCEREJECT", "0")]);
    match command.stdout(Stdio::null()).stderr(Stdio::null()).spawn() {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            crate::skip::left_out(&format!("`{program}`"));
            None
        }
        child => Some(child.unwrap()),
    }
}

/// Connects to `address`, whose certificate must be valid for `name` under the PEM `root`.
pub(crate) async fn connect_tls(
    address: SocketAddr,
    name: &str,
    root: &str,
) -> io::Result<TlsStream<TcpStream>> {
    let root = CertificateDer::from_pem_slice(root.as_bytes()).unwrap();
    let config = CaTlsConfig::custom_roots([root]).client_config(default_provider())?;
    let name = ServerName::try_from(name.to_owned()).unwrap();
    TlsConnector::from(Arc::new(config)).connect(name, TcpStream::connect(address).await?).await
}
