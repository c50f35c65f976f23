//! TLS with certificates that are ordered and renewed by ACME.
//!
//! The ACME library only executes single orders (`tls/order.rs`). Its own schedule and cache are
//! not used: it reports an expired certificate as usable, backs off to 18 hours, has no timeouts,
//! and does not write files atomically.

mod cache;
mod certificate;
mod order;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use iroh_relay::server::streams::MaybeTlsStream;
use iroh_relay::tls::default_provider;
use jiff::Timestamp;
use rustls::ServerConfig;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_rustls_acme::AcmeAcceptor;

use self::cache::Cache;
use self::certificate::Certificate;
use self::order::Authority;
use crate::{Acme, StartError};

/// The delays after consecutive failed orders, in seconds; the last one repeats. Let's Encrypt allows
/// five failed validations an hour.
const RETRY_SECONDS: [u64; 4] = [10, 60, 300, 900];
/// The longest sleep before a renewal. Timers follow neither a suspension nor a corrected clock.
const CLOCK_CHECK: Duration = Duration::from_secs(3600);

pub(crate) struct Tls {
    /// Answers the challenge of the latest order.
    acceptor: watch::Receiver<AcmeAcceptor>,
    config: Arc<ServerConfig>,
}

impl Tls {
    /// Adds a task that keeps the certificate valid, and sets `is_ready` once there is one that has
    /// not expired.
    pub(crate) fn start(
        acme: Acme,
        is_ready: watch::Sender<bool>,
        tasks: &mut JoinSet<()>,
    ) -> Result<Self, StartError> {
        let cache = Cache::open(&acme)?;
        let authority = Authority::new(&acme, cache.account_key())?;
        let (served, resolver) = watch::channel(None);
        let config = ServerConfig::builder_with_provider(default_provider())
            .with_safe_default_protocol_versions()
            .expect("ring supports TLS 1.2 and 1.3")
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(Resolver(resolver)));
        let tls = Self { acceptor: authority.acceptor(), config: Arc::new(config) };
        tasks.spawn(Renewal { domain: acme.domain, authority, cache, served, is_ready }.run());
        Ok(tls)
    }

    pub(crate) fn server_config(&self) -> &ServerConfig {
        &self.config
    }

    /// Performs the handshake. Returns `None` after answering the authority's challenge.
    pub(crate) async fn accept(&self, stream: TcpStream) -> io::Result<Option<MaybeTlsStream>> {
        let accept = self.acceptor.borrow().accept(stream);
        let Some(handshake) = accept.await? else { return Ok(None) };
        Ok(Some(MaybeTlsStream::Tls(handshake.into_stream(self.config.clone()).await?)))
    }
}

/// Presents the latest certificate.
#[derive(Debug)]
struct Resolver(watch::Receiver<Option<Certificate>>);

impl ResolvesServerCert for Resolver {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.0.borrow().as_ref().map(|certificate| certificate.key.clone())
    }
}

/// The task that orders certificates.
struct Renewal {
    domain: String,
    authority: Authority,
    cache: Cache,
    served: watch::Sender<Option<Certificate>>,
    is_ready: watch::Sender<bool>,
}

impl Renewal {
    async fn run(self) {
        if let Some(certificate) = self.cache.certificate() {
            self.serve(certificate, false);
        }
        let mut failures = 0;
        loop {
            while let Some(wait) = self.time_to_renewal() {
                failures = 0;
                sleep(wait.min(CLOCK_CHECK)).await;
            }
            let (error, advice) = match self.authority.order().await {
                Ok((certificate, pem)) => {
                    self.cache.store_certificate(&pem);
                    self.serve(certificate, true);
                    if self.time_to_renewal().is_some() {
                        continue;
                    }
                    ("the new one is already due for renewal".into(), "check this machine's clock")
                }
                Err(error) => (error.to_string(), error.advice()),
            };
            let retry_seconds = RETRY_SECONDS[failures.min(RETRY_SECONDS.len() - 1)];
            failures += 1;
            let expires = self.served.borrow().as_ref().map(|served| served.expires.to_string());
            let domain = &self.domain;
            tracing::warn!(
                error,
                retry_seconds,
                expires,
                "cannot get a certificate for {domain}: {advice}"
            );
            sleep(Duration::from_secs(retry_seconds)).await;
        }
    }

    /// An expired certificate is served too: clients can then name the cause, and this machine's
    /// clock may be wrong.
    fn serve(&self, certificate: Certificate, is_new: bool) {
        let domain = &self.domain;
        let expires = certificate.expires;
        self.served.send_replace(Some(certificate));
        if expires > Timestamp::now() {
            tracing::info!(domain, is_new, %expires, "using a certificate");
            self.is_ready.send_replace(true);
        } else {
            tracing::warn!(%expires, "the certificate for {domain} has expired; ordering a new one");
        }
    }

    /// Returns `None` if an order is due.
    fn time_to_renewal(&self) -> Option<Duration> {
        let renews = self.served.borrow().as_ref()?.renews;
        renews.duration_since(Timestamp::now()).try_into().ok()
    }
}
