//! TLS with certificates that are ordered and renewed by ACME.

use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use iroh_relay::server::streams::MaybeTlsStream;
use iroh_relay::tls::{CaTlsConfig, default_provider};
use rustls::ServerConfig;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_rustls_acme::caches::DirCache;
use tokio_rustls_acme::{AcmeAcceptor, AcmeConfig, AcmeState, EventError, EventOk};

use crate::{Acme, StartError};

/// The delays after consecutive failed orders, in seconds; the last one repeats. Let's Encrypt allows
/// five failed validations an hour, which the library's own backoff would use up in a minute.
const RETRY_SECONDS: [u64; 4] = [10, 60, 300, 900];

pub(crate) struct Tls {
    acceptor: AcmeAcceptor,
    config: Arc<ServerConfig>,
}

impl Tls {
    /// Adds a task that keeps the certificate valid, and sets `issued` once there is one.
    pub(crate) fn start(
        acme: Acme,
        issued: watch::Sender<bool>,
        tasks: &mut JoinSet<()>,
    ) -> Result<Self, StartError> {
        // The ACME library uses the process's default provider. This fails if one is set already.
        let _ = Arc::unwrap_or_clone(default_provider()).install_default();
        let roots = acme.roots.as_deref().map(parse_roots).transpose()?.unwrap_or_default();
        let client = CaTlsConfig::embedded().with_extra_roots(roots);
        let client = client.client_config(default_provider());
        let client = client.map_err(|error| StartError::Roots(error.to_string()))?;
        // The library would create it readable by everybody.
        let created = DirBuilder::new().recursive(true).mode(0o700).create(&acme.cache);
        created.map_err(|source| StartError::Cache { path: acme.cache.clone(), source })?;
        let state = AcmeConfig::new_with_client_tls_config([&acme.domain], Arc::new(client))
            .directory(&acme.directory)
            .contact(acme.email.iter().map(|email| format!("mailto:{email}")))
            .cache(DirCache::new(acme.cache))
            .state();
        let config = ServerConfig::builder_with_provider(default_provider())
            .with_safe_default_protocol_versions()
            .expect("ring supports TLS 1.2 and 1.3")
            .with_no_client_auth()
            .with_cert_resolver(state.resolver());
        let tls = Self { acceptor: state.acceptor(), config: Arc::new(config) };
        tasks.spawn(renew(state, acme.domain, issued));
        Ok(tls)
    }

    pub(crate) fn server_config(&self) -> &ServerConfig {
        &self.config
    }

    /// Performs the handshake. Returns `None` after answering the authority's challenge.
    pub(crate) async fn accept(&self, stream: TcpStream) -> io::Result<Option<MaybeTlsStream>> {
        let Some(handshake) = self.acceptor.accept(stream).await? else { return Ok(None) };
        Ok(Some(MaybeTlsStream::Tls(handshake.into_stream(self.config.clone()).await?)))
    }
}

fn parse_roots(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, StartError> {
    match CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>() {
        Ok(roots) if roots.is_empty() => Err(StartError::Roots("no PEM certificate found".into())),
        Ok(roots) => Ok(roots),
        Err(error) => Err(StartError::Roots(error.to_string())),
    }
}

async fn renew(mut state: AcmeState<io::Error>, domain: String, issued: watch::Sender<bool>) {
    let mut failures = 0;
    while let Some(event) = state.next().await {
        match event {
            Ok(event @ (EventOk::DeployedCachedCert | EventOk::DeployedNewCert)) => {
                let is_new = matches!(event, EventOk::DeployedNewCert);
                tracing::info!(domain, is_new, "using a certificate");
                failures = 0;
                issued.send_replace(true);
            }
            Ok(EventOk::CertCacheStore | EventOk::AccountCacheStore) => {}
            Err(error @ (EventError::Order(_) | EventError::NewCertParse(_))) => {
                let retry_seconds = RETRY_SECONDS[failures.min(RETRY_SECONDS.len() - 1)];
                failures += 1;
                tracing::warn!(
                    %error,
                    retry_seconds,
                    "cannot get a certificate: check that {domain} resolves to this machine and \
                     that TCP port 443 is reachable from the internet"
                );
                sleep(Duration::from_secs(retry_seconds)).await;
            }
            Err(error) => tracing::warn!(%error, "cannot use the certificate cache"),
        }
    }
}
