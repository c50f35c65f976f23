//! The files with the ACME account key and the certificate. Both can be replaced, so a file that
//! cannot be read or written only causes a warning.
//!
//! Names and contents are those of the ACME library's `DirCache`, as stored by earlier
//! releases.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::{fs, io};

use bitcraps_store::files;
use data_encoding::BASE64URL_NOPAD;
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256};
use rustls::crypto::ring::sign::any_ecdsa_type;
use rustls::pki_types::PrivateKeyDer;
use sha2::{Digest as _, Sha256};

use super::certificate::Certificate;
use crate::{Acme, StartError};

pub(super) struct Cache {
    account: PathBuf,
    certificate: PathBuf,
}

impl Cache {
    /// Creates the directory if it is missing.
    pub(super) fn open(acme: &Acme) -> Result<Self, StartError> {
        let created = files::create_private_directory(&acme.cache);
        created.map_err(|source| StartError::Cache { path: acme.cache.clone(), source })?;
        let path = |kind: &str, subject: Option<String>| {
            let subject = subject.map(|subject| subject + "\0").unwrap_or_default();
            let hash = BASE64URL_NOPAD.encode(&Sha256::digest(subject + &acme.directory));
            acme.cache.join(format!("cached_{kind}_{hash}"))
        };
        Ok(Self {
            account: path("account", acme.contact()),
            certificate: path("cert", Some(acme.domain.clone())),
        })
    }

    /// Returns the account key in PKCS #8, after creating one if none is usable.
    pub(super) fn account_key(&self) -> Vec<u8> {
        let stored = load(&self.account, |key| {
            any_ecdsa_type(&PrivateKeyDer::Pkcs8(key.into()))?;
            Ok(key.to_vec())
        });
        stored.unwrap_or_else(|| {
            let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256);
            let key = key.expect("the system has a source of randomness").serialize_der();
            store(&self.account, &key);
            key
        })
    }

    pub(super) fn certificate(&self) -> Option<Certificate> {
        load(&self.certificate, Certificate::from_pem)
    }

    pub(super) fn store_certificate(&self, pem: &[u8]) {
        store(&self.certificate, pem);
    }
}

fn load<T>(
    path: &Path,
    parse: impl FnOnce(&[u8]) -> Result<T, Box<dyn Error + Send + Sync>>,
) -> Option<T> {
    let parsed = match fs::read(path) {
        Ok(bytes) => parse(&bytes),
        Err(error) if error.kind() == io::ErrorKind::NotFound => return None,
        Err(error) => Err(error.into()),
    };
    let path = path.display();
    parsed.inspect_err(|error| tracing::warn!(%error, "cannot use {path}; replacing it")).ok()
}

fn store(path: &Path, bytes: &[u8]) {
    if let Err(error) = files::create_whole(path, bytes) {
        tracing::warn!(
            %error,
            "cannot write {}: check its directory's permissions and free space, or repeated starts \
             will reach the certificate authority's rate limit",
            path.display()
        );
    }
}
