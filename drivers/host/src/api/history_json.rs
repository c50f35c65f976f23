//! Parses the responses with an account's history, which can have thousands of entries. These
//! functions are not generic, so that they are optimised even if the caller's crate is not.

use super::history::{HistoryPageView, HistoryView};

impl HistoryView {
    /// Parses the body of `GET /v1/history`.
    pub fn from_json(json: &[u8]) -> serde_json::Result<Self> {
        serde_json::from_slice(json)
    }
}

impl HistoryPageView {
    /// Parses the body of `GET /v1/history/pages`.
    pub fn from_json(json: &[u8]) -> serde_json::Result<Self> {
        serde_json::from_slice(json)
    }
}
