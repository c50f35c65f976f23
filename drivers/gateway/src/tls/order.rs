//! Single orders at a certificate authority, and the diagnosis of their failures.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::StreamExt as _;
use iroh_relay::tls::{CaTlsConfig, default_provider};
use rustls::ClientConfig;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_rustls_acme::acme::{AcmeError, HttpsRequestError};
use tokio_rustls_acme::{
    AccountCache, AcmeAcceptor, AcmeConfig, AcmeState, CertCache, EventError, OrderError,
};

use super::certificate::Certificate;
use crate::{Acme, StartError};

/// The timeout of a whole order, which usually takes a few seconds.
const ORDER_TIMEOUT: Duration = Duration::from_secs(300);

/// Advice for the error types of RFC 8555, section 6.7, that say more than the failed step.
const ADVICE: [(&str, &str); 6] = [
    ("rateLimited", "the authority's rate limit is reached; leave the gateway running to retry"),
    ("invalidContact", "the authority rejects the contact address; correct --email"),
    ("unsupportedContact", "the authority rejects the contact address; correct --email"),
    ("rejectedIdentifier", "the authority does not certify this name; use another domain"),
    ("caa", "the domain's CAA record in DNS excludes this authority; change the record"),
    ("externalAccountRequired", "the authority requires an account; use another --acme-directory"),
];

/// An account at a certificate authority.
pub(super) struct Authority {
    settings: Settings,
    acceptor: watch::Sender<AcmeAcceptor>,
}

struct Settings {
    acme: Acme,
    client: Arc<ClientConfig>,
    account_key: Vec<u8>,
}

/// The reason why an order failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    #[error("the order did not finish within {} seconds", ORDER_TIMEOUT.as_secs())]
    Timeout,
    #[error(transparent)]
    Order(Box<OrderError>),
    #[error("the new certificate is not usable: {0}")]
    Unusable(String),
}

impl Authority {
    pub(super) fn new(acme: &Acme, account_key: Vec<u8>) -> Result<Self, StartError> {
        let roots = acme.roots.as_deref().map(parse_roots).transpose()?.unwrap_or_default();
        let client = CaTlsConfig::embedded().with_extra_roots(roots);
        let client = client.client_config(default_provider());
        let client = client.map_err(|error| StartError::Roots(error.to_string()))?;
        let settings = Settings { acme: acme.clone(), client: Arc::new(client), account_key };
        let (idle, _) = settings.prepare_order();
        Ok(Self { acceptor: watch::Sender::new(idle.acceptor()), settings })
    }

    /// Returns the acceptor that answers the challenge of the latest order.
    pub(super) fn acceptor(&self) -> watch::Receiver<AcmeAcceptor> {
        self.acceptor.subscribe()
    }

    /// Orders a certificate, and returns it with its PEM.
    pub(super) async fn order(&self) -> Result<(Certificate, Vec<u8>), Failure> {
        let (mut state, issued) = self.settings.prepare_order();
        self.acceptor.send_replace(state.acceptor());
        let order = async {
            loop {
                match state.next().await.expect("the library's events never end") {
                    Ok(_) => {}
                    Err(EventError::Order(error)) => return Err(Failure::Order(error.into())),
                    Err(error) => return Err(Failure::Unusable(error.to_string())),
                }
                if let Some(pem) = issued.borrow().clone() {
                    return Ok(pem);
                }
            }
        };
        let pem = timeout(ORDER_TIMEOUT, order).await.map_err(|_| Failure::Timeout)??;
        match Certificate::from_pem(&pem) {
            Ok(certificate) => Ok((certificate, pem)),
            Err(error) => Err(Failure::Unusable(error.to_string())),
        }
    }
}

impl Settings {
    /// Returns an order that starts when it is polled, and the receiver of its certificate.
    fn prepare_order(&self) -> (AcmeState, watch::Receiver<Option<Vec<u8>>>) {
        let (issued, receiver) = watch::channel(None);
        let config =
            AcmeConfig::new_with_client_tls_config([&self.acme.domain], self.client.clone())
                .directory(&self.acme.directory)
                .contact(self.acme.contact())
                .cache(OrderCache { account_key: self.account_key.clone(), issued });
        (config.state(), receiver)
    }
}

fn parse_roots(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, StartError> {
    match CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>() {
        Ok(roots) if roots.is_empty() => Err(StartError::Roots("no PEM certificate found".into())),
        Ok(roots) => Ok(roots),
        Err(error) => Err(StartError::Roots(error.to_string())),
    }
}

impl Failure {
    /// Returns what the operator should do.
    pub(super) fn advice(&self) -> &'static str {
        const UNREACHABLE: &str = "the authority is not reachable; check this machine's internet \
            connection and clock, and any --acme-directory and --acme-roots";
        const FAULTY: &str =
            "the authority reports or causes an error; check its status and any --acme-directory";
        let error = match self {
            Self::Timeout => return UNREACHABLE,
            Self::Unusable(_) => return FAULTY,
            Self::Order(error) => &**error,
        };
        // The error type is in a response body or a challenge; the error's text includes either.
        let text = error.to_string();
        let named = ADVICE.iter().find(|(kind, _)| text.contains(&format!(":acme:error:{kind}")));
        match (named, error) {
            (Some((_, advice)), _) => advice,
            (None, OrderError::BadAuth(_) | OrderError::TooManyAttemptsAuth(_)) => {
                "check that the name resolves to this machine, and that TCP port 443 is reachable \
                 from the internet"
            }
            (None, OrderError::Acme(AcmeError::HttpRequest(HttpsRequestError::Http(_)))) => {
                UNREACHABLE
            }
            (None, _) => FAULTY,
        }
    }
}

/// The library's cache during one order. It has no certificate, so the library orders at once.
struct OrderCache {
    account_key: Vec<u8>,
    issued: watch::Sender<Option<Vec<u8>>>,
}

#[async_trait]
impl CertCache for OrderCache {
    type EC = Infallible;

    async fn load_cert(&self, _: &[String], _: &str) -> Result<Option<Vec<u8>>, Infallible> {
        Ok(None)
    }

    async fn store_cert(&self, _: &[String], _: &str, pem: &[u8]) -> Result<(), Infallible> {
        self.issued.send_replace(Some(pem.to_vec()));
        Ok(())
    }
}

#[async_trait]
impl AccountCache for OrderCache {
    type EA = Infallible;

    async fn load_account(&self, _: &[String], _: &str) -> Result<Option<Vec<u8>>, Infallible> {
        Ok(Some(self.account_key.clone()))
    }

    /// Never called, because there always is a key.
    async fn store_account(&self, _: &[String], _: &str, _: &[u8]) -> Result<(), Infallible> {
        Ok(())
    }
}
