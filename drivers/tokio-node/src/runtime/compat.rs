//! The deprecated forms of [`Running::redeem_ticket`].

#![allow(deprecated, reason = "this module defines them")]

use bitcraps_host::redeem::{Chips, Claim, TakeError};

use super::Running;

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
}
