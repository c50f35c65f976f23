//! Refuses reads of the chain on a node that is not current, unless they accept old figures.

use bitcraps_protocol::light::Query;

use super::{ApiRequest, CauseCode, Code, Reader, RequestError, Service};
use crate::runtime::currency::Lag;

const LAST_KNOWN: &str = "For the last known figures, add --stale to a command that only reads, \
                          such as `balance`, or ?stale to an API request";

impl Service {
    /// Returns whether `request` must not be answered from the node's latest block now.
    pub(super) fn is_too_stale_for(&self, reader: &Reader<'_>, request: &ApiRequest) -> bool {
        // The status says itself that it is stale. A fresh read has just had a block of its own.
        let is_exempt = matches!(request, ApiRequest::Status)
            || reader.demand.stale
            || reader.demand.fresh
            || self.is_relay;
        request.reads_chain() && !is_exempt && self.handle.currency().stale().is_some()
    }

    /// Waits until the node is current, for as long as that is likely to happen soon.
    pub(super) async fn await_current(&self) -> Result<(), RequestError> {
        let currency = self.handle.currency();
        loop {
            let changed = currency.watch();
            let Some(stale) = currency.stale() else { return Ok(()) };
            if self.handle.has_stopped() {
                return Err(RequestError::halted());
            }
            // An idle light node polls rarely.
            if self.is_light && stale.lag != Lag::NoPeer {
                self.handle.prove(Query::Headers, drop);
            }
            match changed {
                Some(changed) if stale.is_transient => _ = changed.await,
                Some(_) | None => return Err(self.refusal(stale.lag)),
            }
        }
    }

    fn refusal(&self, lag: Lag) -> RequestError {
        let cause = match lag {
            Lag::NoPeer => CauseCode::NO_PEER,
            Lag::NoBlocks => CauseCode::NO_NEW_BLOCKS,
            Lag::CatchingUp | Lag::Restored => CauseCode::CATCHING_UP,
        };
        let mut message = format!("{}; {}", lag.describe(&self.handle), lag.advice());
        // A light node has no figures without a peer to prove them.
        if !(self.is_light && lag == Lag::NoPeer) {
            message = format!("{message}. {LAST_KNOWN}");
        }
        RequestError::new(Code::Busy, cause, message)
    }
}
