//! The deprecated forms of claims, whose error has no cause.

#![allow(deprecated, reason = "this module defines them")]

use std::time::Duration;

use bitcraps_protocol::identity::Address;
use bitcraps_store::data_dir::{DataDir, DataDirError};

use super::{Claim, ClaimError, redeem_ticket};
use crate::api::{Failure, Hub};
use crate::launch::group::{ClaimState, GroupClaim};
use crate::runtime::Handle;

/// The result of claiming the chips of an invitation.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `Claim`")]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Chips {
    /// There is no invitation with chips, or they were claimed earlier.
    None,
    /// This many chips were credited to the node's account.
    Received(u64),
    /// The chips were already claimed. [`claim`] reports by whom.
    TakenBefore,
}

/// The predecessor of [`ClaimError`].
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `ClaimError`")]
#[derive(Debug, thiserror::Error)]
pub enum TakeError {
    /// The stored invitation cannot be read or removed.
    #[error(transparent)]
    Home(#[from] DataDirError),
    /// The node refuses the payment.
    #[error(transparent)]
    Failure(#[from] Failure),
}

impl From<ClaimError> for TakeError {
    fn from(error: ClaimError) -> Self {
        match error {
            ClaimError::DataDir(error) => Self::Home(error),
            ClaimError::Refused(error) => Self::Failure(error.into()),
        }
    }
}

impl From<Claim> for Chips {
    fn from(claim: Claim) -> Self {
        match claim {
            Claim::None => Self::None,
            Claim::Received(amount) => Self::Received(amount),
            Claim::ReceivedBefore(_) | Claim::TakenBefore | Claim::Gone => Self::TakenBefore,
        }
    }
}

/// The predecessor of `redeem_ticket`.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `redeem_ticket`")]
pub async fn take_chips<S: Future<Output = ()> + Send>(
    data_dir: &DataDir,
    handle: &Handle,
    hub: &Hub,
    to: Address,
    sleep: impl Fn(Duration) -> S,
) -> Result<Chips, TakeError> {
    Ok(redeem_ticket(data_dir, handle, hub, to, sleep).await?.into())
}

/// The predecessor of `redeem_ticket`.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `redeem_ticket`")]
pub async fn claim<S: Future<Output = ()> + Send>(
    data_dir: &DataDir,
    handle: &Handle,
    hub: &Hub,
    to: Address,
    sleep: impl Fn(Duration) -> S,
) -> Result<Claim, TakeError> {
    Ok(redeem_ticket(data_dir, handle, hub, to, sleep).await?)
}

impl GroupClaim {
    /// The predecessor of `advance`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `advance`")]
    pub async fn next<S: Future<Output = ()> + Send>(
        &mut self,
        sleep: impl Fn(Duration) -> S,
    ) -> Result<Option<ClaimState>, TakeError> {
        Ok(self.advance(sleep).await?)
    }
}
