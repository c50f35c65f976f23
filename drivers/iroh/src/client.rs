//! Connections to the relays of gateways, with their resolver, proxy and root certificates.

use std::path::{Path, PathBuf};
use std::time::Duration;

use bitcraps_api::gateway::Gateway;
use bitcraps_api::{GatewayProblem, user_file};
use iroh::dns::DnsResolver;
use iroh::{RelayProtocolVersion, RelayUrl, SecretKey};
use iroh_relay::client::ClientBuilder;
use iroh_relay::tls::{CaTlsConfig, default_provider};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, RootCertStore};
use tokio::time::timeout;
use url::Url;

use crate::problem::{bad_name, diagnose, is_public, no_connection, unresolved};
use crate::proxy::Proxy;
use crate::resolver::SystemResolver;

/// The timeout for resolving a name. The system may take 5 s to give up on each name server.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(12);
/// The timeout for connecting to a gateway, including TLS and admission.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The name resolver, the proxy and the trusted root certificates for gateways. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Client {
    pub(crate) resolver: DnsResolver,
    pub(crate) roots: CaTlsConfig,
    tls: ClientConfig,
    proxy: Option<Proxy>,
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
    /// It follows the environment variables `HTTPS_PROXY` and `NO_PROXY`.
    pub fn new(roots: Option<&Path>) -> Result<Self, RootsError> {
        let extra = roots.map(|path| {
            read_roots(path).map_err(|reason| RootsError { path: path.to_owned(), reason })
        });
        let roots =
            CaTlsConfig::embedded().with_extra_roots(extra.transpose()?.unwrap_or_default());
        let tls = roots.client_config(default_provider()).expect("the embedded roots are valid");
        let proxy = Proxy::from_variables(|name| std::env::var(name).ok());
        Ok(Self { resolver: DnsResolver::custom(SystemResolver::new()), roots, tls, proxy })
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
        let url = relay_url(gateway)?;
        let proxy = self.proxy_for(gateway);
        // iroh waits only 3 s for a name, so this fills the cache first.
        let resolved = self.resolver.resolve_host(proxy.unwrap_or(&url), false, RESOLVE_TIMEOUT);
        resolved.await.map_err(|_| unresolved(proxy))?;
        let mut builder = ClientBuilder::new(url, key, self.resolver.clone())
            .tls_client_config(self.tls.clone())
            .min_protocol_version(min_protocol_version(gateway));
        if let Some(token) = gateway.token() {
            builder = builder.auth_token(token);
        }
        if let Some(proxy) = proxy {
            builder = builder.proxy_url(proxy.clone());
        }
        let problem = match timeout(CONNECT_TIMEOUT, builder.connect()).await {
            Ok(Ok(relay)) => return Ok(relay),
            Ok(Err(error)) => diagnose(&error, gateway, proxy),
            Err(_) => no_connection("no answer", proxy),
        };
        // The name may be about to get another address.
        self.resolver.clear_cache();
        Err(problem)
    }

    /// Returns the proxy through which `gateway` is reached, if any.
    pub(crate) fn proxy_for(&self, gateway: &Gateway) -> Option<&Url> {
        self.proxy.as_ref()?.url_for(gateway)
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

/// Returns the oldest relay protocol that a node accepts from `gateway`. Before version 3, a
/// signature does not name the relay, which could use it to log in at the node's other gateways.
///
/// iroh's makers promise their relays only for a major version of iroh, and version 3 came with a
/// minor one. To log in at another gateway, they would also need its token.
pub(crate) fn min_protocol_version(gateway: &Gateway) -> RelayProtocolVersion {
    if is_public(gateway) { RelayProtocolVersion::V2 } else { RelayProtocolVersion::V3 }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_relays_of_irohs_makers_may_use_version_2() {
        let version = |name: &str| min_protocol_version(&name.parse().unwrap());
        assert_eq!(version(iroh::defaults::prod::EU_RELAY_HOSTNAME), RelayProtocolVersion::V2);
        for name in ["a.test", "http://127.0.0.1:80", "notiroh.link", "a.iroh.link.a.test"] {
            assert_eq!(version(name), RelayProtocolVersion::V3, "{name}");
        }
    }
}
