//! The header `Idempotency-Key`, and the identity of a request that has it.

use std::sync::atomic::{AtomicBool, Ordering};

use bitcraps_api::RequestError;
use bitcraps_protocol::wire::Hash;
use serde::{Deserialize, Serialize};

use crate::api::answer::json;
use crate::sys::sync::StdArc;

const KEY_BYTES: usize = 255;

/// A client's name for a request, under which it takes effect at most once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdempotencyKey(String);

/// A hashed key in the namespace of the owner or of one plugin.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(in crate::api) struct ScopedKey {
    pub(in crate::api) plugin: Option<String>,
    pub(super) hash: Hash,
}

/// A key, and the hash of the request that it came with.
#[derive(Clone)]
pub(in crate::api) struct KeyedRequest {
    pub(in crate::api) key: ScopedKey,
    pub(super) fingerprint: Hash,
    is_replay: StdArc<AtomicBool>,
}

impl KeyedRequest {
    /// Has `is_replay` set if the request turns out to be one, whether it then succeeds or fails.
    pub(in crate::api) fn reporting_to(self, is_replay: StdArc<AtomicBool>) -> Self {
        Self { is_replay, ..self }
    }

    /// Reports that its outcome is that of an earlier request's transaction.
    pub(super) fn mark_replay(&self) {
        self.is_replay.store(true, Ordering::Release);
    }
}

impl ScopedKey {
    /// Returns the key of a transaction that came without one. No plugin has an empty name.
    pub(super) const fn keyless(id: Hash) -> Self {
        Self { plugin: Some(String::new()), hash: id }
    }
}

impl IdempotencyKey {
    /// The name of the header.
    pub const HEADER: &str = "idempotency-key";

    /// Parses all values that a request has for the header.
    ///
    /// # Errors
    ///
    /// If the header is repeated or invalid.
    pub fn parse_headers<'a>(
        mut values: impl Iterator<Item = &'a [u8]>,
    ) -> Result<Option<Self>, RequestError> {
        let Some(value) = values.next() else { return Ok(None) };
        if values.next().is_some() {
            return Err(RequestError::invalid("send only one Idempotency-Key header"));
        }
        Self::parse(&String::from_utf8_lossy(value)).map(Some)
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
        let key = ScopedKey { plugin: plugin.map(Into::into), hash };
        KeyedRequest { key, fingerprint, is_replay: StdArc::default() }
    }
}

impl std::str::FromStr for IdempotencyKey {
    type Err = RequestError;

    fn from_str(text: &str) -> Result<Self, RequestError> {
        Self::parse(text)
    }
}

impl IdempotencyKey {
    /// Parses a key.
    pub fn parse(text: &str) -> Result<Self, RequestError> {
        // Clients send the key with or without quotes.
        let key = text.trim_matches([' ', '\t', '"']);
        if (1..=KEY_BYTES).contains(&key.len()) && key.bytes().all(|it| matches!(it, b' '..=b'~')) {
            return Ok(Self(key.into()));
        }
        let message = format!("an idempotency key has 1 to {KEY_BYTES} printable ASCII characters");
        Err(RequestError::invalid(message))
    }
}
