//! Name resolution and TLS for connections to gateways, and the diagnosis of their failures.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bitcraps_host::api::GatewayProblem;
use bitcraps_host::gateway::Gateway;
use bitcraps_host::user_file;
use iroh::dns::DnsResolver;
use iroh::{RelayUrl, SecretKey};
use iroh_relay::client::{ClientBuilder, ConnectError, DialError};
use iroh_relay::protos::handshake;
use iroh_relay::tls::{CaTlsConfig, default_provider};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, RootCertStore};
use tokio::time::timeout;

/// The timeout for connecting to a gateway, including name resolution, TLS and admission.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum length of an error text, in characters. A gateway may have chosen it.
const REASON_CHARS: usize = 200;

/// The name resolver and the trusted root certificates for gateways. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Client {
    pub(crate) resolver: DnsResolver,
    pub(crate) roots: CaTlsConfig,
    tls: ClientConfig,
}

/// An error from reading root certificates.
#[derive(Debug, thiserror::Error)]
#[error(
    "cannot use the root certificates in {}: {reason}; set --via-roots to a PEM file, or to \"\" \
     for none",
    path.display()
)]
pub struct RootsError {
    path: PathBuf,
    reason: String,
}

impl Client {
    /// Creates a client that trusts Mozilla's root certificates and those in the PEM file `roots`.
    pub fn new(roots: Option<&Path>) -> Result<Self, RootsError> {
        let extra = roots.map(|path| {
            read_roots(path).map_err(|reason| RootsError { path: path.to_owned(), reason })
        });
        let roots =
            CaTlsConfig::embedded().with_extra_roots(extra.transpose()?.unwrap_or_default());
        let tls = roots.client_config(default_provider()).expect("the embedded roots are valid");
        // By default, public name servers are asked when the system's fail.
        let resolver = DnsResolver::builder().with_system_defaults().disable_fallback().build();
        Ok(Self { resolver, roots, tls })
    }

    /// Fails if [`new`](Self::new) would with these `roots`.
    pub fn check_roots(roots: &Path) -> Result<(), RootsError> {
        read_roots(roots).map(drop).map_err(|reason| RootsError { path: roots.to_owned(), reason })
    }

    /// Fails if no URL can have the host of `gateway`. It resolves nothing.
    pub fn check_name(gateway: &Gateway) -> Result<(), GatewayProblem> {
        relay_url(gateway).map(drop)
    }

    /// Connects to the relay of `gateway` as `key`, with the gateway's token.
    pub async fn relay(
        &self,
        gateway: &Gateway,
        key: SecretKey,
    ) -> Result<iroh_relay::client::Client, GatewayProblem> {
        let mut builder = ClientBuilder::new(relay_url(gateway)?, key, self.resolver.clone())
            .tls_client_config(self.tls.clone());
        if let Some(token) = gateway.token() {
            builder = builder.auth_token(token);
        }
        let connected = timeout(CONNECT_TIMEOUT, builder.connect()).await;
        let connected = connected.map_err(|_| no_connection("no answer".into()))?;
        connected.map_err(|error| {
            // The name may be about to get its first or another address.
            self.resolver.clear_cache();
            diagnose(&error, gateway)
        })
    }

    /// Checks that `gateway` is reachable and admits this client. Uses a throwaway key, because a
    /// second connection would displace the node's.
    pub async fn check(&self, gateway: &Gateway) -> Result<(), GatewayProblem> {
        self.relay(gateway, SecretKey::generate()).await.map(drop)
    }
}

/// Returns the URL of a gateway's relay. Fails for a host that no URL can have, such as `1.2.3.999`.
pub fn relay_url(gateway: &Gateway) -> Result<RelayUrl, GatewayProblem> {
    gateway.url().parse().map_err(|_| bad_name("its name is not valid"))
}

fn read_roots(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let text = user_file::read_text(path, user_file::TEXT_BYTES);
    let text = text.map_err(|error| error.cause.to_string())?;
    let roots = CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<Vec<_>, _>>();
    let roots = roots.map_err(|error| error.to_string())?;
    match RootCertStore::empty().add_parsable_certificates(roots.iter().cloned()) {
        (0, _) => Err("the file has no valid certificate".into()),
        _ => Ok(roots),
    }
}

fn diagnose(error: &ConnectError, gateway: &Gateway) -> GatewayProblem {
    // Texts from a gateway go to terminals and logs, and could echo the token.
    let clean = |text: String| -> String {
        let text = gateway.token().map_or(text.clone(), |token| text.replace(token, "…"));
        text.chars().filter(|it| matches!(it, ' '..='~' | '…')).take(REASON_CHARS).collect()
    };
    match error {
        ConnectError::Dial { source: DialError::Dns { .. }, .. } => {
            bad_name("its name does not resolve")
        }
        ConnectError::Dial { source: DialError::Io { source, .. }, .. } => {
            no_connection(match source.kind() {
                io::ErrorKind::ConnectionRefused => "connection refused".into(),
                _ => source.to_string(),
            })
        }
        ConnectError::Dial { .. } => no_connection("no answer".into()),
        ConnectError::Tls { source, .. } => {
            let reason = clean(source.to_string());
            match source.get_ref().and_then(|inner| inner.downcast_ref()) {
                Some(rustls::Error::InvalidCertificate(_)) => GatewayProblem::new(
                    "certificate",
                    format!("its certificate is not trusted ({reason})"),
                    "check the gateway's name and this machine's clock; for a private certificate \
                     authority, set --via-roots",
                ),
                _ => GatewayProblem::new(
                    "certificate",
                    format!("the TLS handshake failed ({reason})"),
                    "check that the gateway serves HTTPS on this port and has its certificate",
                ),
            }
        }
        ConnectError::Handshake {
            source: handshake::Error::ServerDeniedAuth { reason, .. },
            ..
        } => {
            let token =
                if gateway.token().is_some() { "with this token" } else { "without a token" };
            GatewayProblem::new(
                "access",
                format!("it denies access {token} ({})", clean(reason.clone())),
                "ask its operator for the current token, and set --via 'GATEWAY?token=TOKEN'",
            )
        }
        _ => GatewayProblem::new(
            "protocol",
            format!("it does not answer as a gateway ({})", clean(error.to_string())),
            "check the address, and that any proxy in front of the gateway passes WebSockets",
        ),
    }
}

fn bad_name(reason: &str) -> GatewayProblem {
    let next = "check the spelling, the name's DNS record and this machine's internet connection";
    GatewayProblem::new("name", reason.into(), next)
}

pub(crate) fn no_connection(reason: String) -> GatewayProblem {
    let next = "check that the gateway is running, and that no firewall blocks its TCP port";
    GatewayProblem::new("connection", reason, next)
}
