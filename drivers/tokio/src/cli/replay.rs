//! Tells the user that a result is that of an earlier request with the same idempotency key.

use std::ops::Not;

use bitcraps_tokio::api_client::Client;
use serde::Serialize;

use super::output::aside;

/// The result of a request that may have had a key. In JSON, only a replay has an additional field.
#[derive(Serialize)]
pub(crate) struct Reply<T> {
    #[serde(flatten)]
    pub(crate) view: T,
    #[serde(skip_serializing_if = "Not::not")]
    pub(crate) replayed: bool,
}

impl<T> Reply<T> {
    /// Returns a result that no key has led to.
    pub(crate) const fn new(view: T) -> Self {
        Self { view, replayed: false }
    }

    /// Wraps the result of the request that `client` has made with its key, and prints a note if
    /// that was a replay.
    pub(crate) fn of<E>(client: &Client, result: Result<T, E>) -> Result<Self, E> {
        let replayed = client.was_replayed();
        if replayed {
            aside(
                "note: this is the result of an earlier request with the same idempotency key, and \
                 nothing is done twice. To do it again, use a new key",
            );
        }
        result.map(|view| Self { view, replayed })
    }

    pub(crate) fn map<U>(self, convert: impl FnOnce(T) -> U) -> Reply<U> {
        Reply { view: convert(self.view), replayed: self.replayed }
    }
}
