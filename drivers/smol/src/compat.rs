//! Deprecated forms of [`Running`]'s methods, with the released types.

#![allow(deprecated, reason = "this module defines them")]

use std::sync::Arc;

use bitcraps_host::config::Config;
use bitcraps_host::identity::Passphrase;
use bitcraps_host::redeem::{Chips, Claim, TakeError};

use crate::runtime::{Executor, RunError, Running};

impl Running {
    /// The predecessor of `redeem_ticket`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `redeem_ticket`")]
    pub async fn take_chips(&self) -> Result<Chips, TakeError> {
        Ok(self.redeem_ticket().await?.into())
    }

    /// The predecessor of `redeem_ticket`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `redeem_ticket`")]
    pub async fn claim_chips(&self) -> Result<Claim, TakeError> {
        Ok(self.redeem_ticket().await?)
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `launch`")]
    pub fn start(
        executor: &Arc<Executor>,
        config: &Config,
        passphrase: Option<&Passphrase>,
        accept_lost_journal: bool,
    ) -> Result<Self, RunError> {
        Self::launch(executor, &config.into(), passphrase, accept_lost_journal)
    }
}
