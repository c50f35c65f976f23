//! The consistency of a client's reads, and the blocks that they have shown.

use std::sync::{Arc, Mutex, PoisonError};

use bitcraps_host::api::{ApiRequest, BlockStamp, Consistency};
use hyper::{Method, Response, StatusCode};

use super::error::unreadable;
use super::{Client, ClientError};

#[derive(Clone, Debug, Default)]
pub(super) struct Reads {
    demand: Consistency,
    newest: Arc<Mutex<Option<BlockStamp>>>,
}

impl Client {
    /// Returns the consistency that the client's reads demand.
    pub const fn consistency(&self) -> Consistency {
        self.reads.demand
    }

    /// Returns a client whose reads of the chain meet `demand` or fail. It has its own
    /// [`newest_block`](Self::newest_block).
    #[must_use]
    pub fn with_consistency(&self, demand: Consistency) -> Self {
        Self { reads: Reads { demand, newest: Arc::default() }, ..self.clone() }
    }

    /// Returns a client that accepts the last known figures of a node that is cut off or behind.
    #[must_use]
    pub fn accepting_stale(&self) -> Self {
        self.with_consistency(Consistency::STALE)
    }

    /// Returns the highest block that a read of this client or its clones has shown, with its age at
    /// that time.
    pub fn newest_block(&self) -> Option<BlockStamp> {
        *self.reads.newest.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Reads {
    /// Returns `target` with the demand, if there is one and it applies to this request.
    pub(super) fn demanding(&self, method: &Method, target: &str) -> Option<String> {
        let applies = self.demand != Consistency::default()
            && ApiRequest::parse(method.as_str(), target).is_ok_and(|it| it.reads_chain());
        let separator = if target.contains('?') { '&' } else { '?' };
        applies.then(|| format!("{target}{separator}{}", self.demand.query()))
    }

    /// Records the block of a response. Fails if the node has ignored a demand.
    pub(super) fn check<B>(
        &self,
        response: &Response<B>,
        has_demand: bool,
    ) -> Result<(), ClientError> {
        let block = BlockStamp::from_headers(|name| response.headers().get(name)?.to_str().ok());
        let shows_state = matches!(response.status(), StatusCode::OK | StatusCode::NOT_FOUND);
        if has_demand && self.demand.needs_block() && shows_state && block.is_none() {
            return Err(unreadable("the response names no block"));
        }
        let mut newest = self.newest.lock().unwrap_or_else(PoisonError::into_inner);
        *newest = newest.iter().copied().chain(block).max_by_key(|it| it.height);
        Ok(())
    }
}
