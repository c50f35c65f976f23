//! Keeps the host from repeating a top-up whose outcome is not known.

use bitcraps_host::api::Effect;
use bitcraps_tokio::api_client::ClientError;

#[derive(Default)]
pub(super) struct TopUpGuard {
    is_blocked: bool,
    has_warned: bool,
}

impl TopUpGuard {
    /// Whether a top-up may be pending after an error, so that another could pay twice.
    pub(super) const fn is_blocked(&self) -> bool {
        self.is_blocked
    }

    /// Notes the error of a top-up. Returns whether to warn the host that it was not paid.
    pub(super) fn on_error(&mut self, error: &anyhow::Error) -> bool {
        self.is_blocked |= error.downcast_ref().map(ClientError::effect) == Some(Effect::Unknown);
        !self.is_blocked && !std::mem::replace(&mut self.has_warned, true)
    }

    /// Notes the number of pending transactions. Call it before reading the balances.
    pub(super) const fn on_pending(&mut self, transactions: u32) {
        self.is_blocked &= transactions > 0;
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_host::api::CauseCode;

    use super::*;
    use crate::cli::exit::refusal;

    #[test]
    fn only_an_unknown_outcome_blocks_and_only_a_refusal_warns() {
        let mut guard = TopUpGuard::default();
        assert!(!guard.on_error(&ClientError::Broken("timed out".into()).into()));
        guard.on_pending(1);
        assert!(guard.is_blocked());
        guard.on_pending(0);
        let refused = refusal(CauseCode::INSUFFICIENT_FUNDS, "no chips").into();
        assert_eq!([guard.on_error(&refused), guard.on_error(&refused)], [true, false]);
        assert!(!guard.is_blocked());
    }
}
