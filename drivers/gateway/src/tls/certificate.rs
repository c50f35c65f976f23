//! A certificate with its key and its dates.

use std::error::Error;
use std::sync::Arc;

use iroh_relay::tls::default_provider;
use jiff::Timestamp;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use x509_parser::parse_x509_certificate;

#[derive(Debug)]
pub(super) struct Certificate {
    pub(super) key: Arc<CertifiedKey>,
    /// The time at which two thirds of its lifetime have passed.
    pub(super) renews: Timestamp,
    pub(super) expires: Timestamp,
}

impl Certificate {
    /// Parses a private key and the chain that certifies it.
    pub(super) fn from_pem(pem: &[u8]) -> Result<Self, Box<dyn Error + Send + Sync>> {
        let chain = CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>()?;
        let key = PrivateKeyDer::from_pem_slice(pem)?;
        let key = CertifiedKey::from_der(chain, key, &default_provider())?;
        let (_, leaf) = parse_x509_certificate(key.end_entity_cert()?)?;
        let start = leaf.validity().not_before.timestamp();
        let end = leaf.validity().not_after.timestamp();
        Ok(Self {
            renews: Timestamp::from_second(end - (end - start) / 3)?,
            expires: Timestamp::from_second(end)?,
            key: Arc::new(key),
        })
    }
}
