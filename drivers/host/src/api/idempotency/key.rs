//! The header `Idempotency-Key`, and the identity of a request that has it.

use std::str::FromStr;

use bitcraps_protocol::wire::Hash;
use serde::{Deserialize, Serialize};

use crate::api::answer::json;
use crate::api::{Code, Failure};

const KEY_BYTES: usize = 255;

/// A client's name for a request, under which it takes effect at most once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdempotencyKey(String);

/// A hashed key in the namespace of the owner or of one plugin.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(in crate::api) struct ScopedKey {
    pub(super) plugin: Option<String>,
    pub(super) hash: Hash,
}

/// A key, and the hash of the request that it came with.
#[derive(Clone)]
pub(in crate::api) struct KeyedRequest {
    pub(in crate::api) key: ScopedKey,
    pub(super) fingerprint: Hash,
}

impl IdempotencyKey {
    /// The name of the header.
    pub const HEADER: &str = "idempotency-key";

    /// Parses all values that a request has for the header.
    ///
    /// # Errors
    ///
    /// If the header is repeated or invalid.
    pub fn from_headers<'a>(
        mut values: impl Iterator<Item = &'a [u8]>,
    ) -> Result<Option<Self>, Failure> {
        let Some(value) = values.next() else { return Ok(None) };
        if values.next().is_some() {
            return Err(Failure::new(Code::BadRequest, "send only one Idempotency-Key header"));
        }
        String::from_utf8_lossy(value).parse().map(Some)
    }

    /// The key as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub(in crate::api) fn of(
        &self,
        plugin: Option<&str>,
        request: &impl Serialize,
    ) -> KeyedRequest {
        let hash = Hash::of_bytes("bitcraps 2026 idempotency key", self.0.as_bytes());
        let fingerprint = Hash::of_bytes("bitcraps 2026 idempotent request", &json(request));
        KeyedRequest { key: ScopedKey { plugin: plugin.map(Into::into), hash }, fingerprint }
    }
}

impl FromStr for IdempotencyKey {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        // Clients send the key with or without quotes.
        let key = text.trim_matches([' ', '\t', '"']);
        if (1..=KEY_BYTES).contains(&key.len()) && key.bytes().all(|it| matches!(it, b' '..=b'~')) {
            return Ok(Self(key.into()));
        }
        let message = format!("an idempotency key has 1 to {KEY_BYTES} printable ASCII characters");
        Err(Failure::new(Code::BadRequest, message))
    }
}
