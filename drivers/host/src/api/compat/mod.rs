//! Deprecated items of the API. Each stays available at its released path.

#![allow(deprecated, reason = "this module defines them")]

pub(super) mod route;

use std::str::FromStr;

pub use bitcraps_api::{
    Failure, FailureCause, account, game, games, peer, receipt, receipt_material, table,
};
use bitcraps_protocol::beacon::DiceKey;
use bitcraps_protocol::block::Height;
use bitcraps_protocol::identity::Epoch;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

pub use self::route::Route;
use super::{After, Answer, BlocksView, HandLine, Hands, IdempotencyKey, RequestError};

/// The predecessor of [`ErrorBody`](super::ErrorBody).
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `ErrorBody`")]
#[derive(Serialize, Deserialize)]
pub struct FailureBody {
    /// The error.
    pub error: Failure,
}

impl From<Failure> for Answer {
    fn from(failure: Failure) -> Self {
        RequestError::from(failure).into()
    }
}

/// The predecessor of `fill_blocks`.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `fill_blocks`")]
pub fn blocks(
    frame: (Height, BlocksView),
    records: Vec<(Height, Bytes)>,
) -> Result<BlocksView, Failure> {
    Ok(super::fill_blocks(frame, records)?)
}

impl Hands {
    /// The predecessor of `apply`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `apply`")]
    pub fn block(
        &mut self,
        record: &[u8],
        keys: &[(Epoch, DiceKey)],
    ) -> Result<Vec<HandLine>, Failure> {
        Ok(self.apply(record, keys)?)
    }
}

impl IdempotencyKey {
    /// The predecessor of `parse_headers`.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `parse_headers`")]
    pub fn from_headers<'a>(
        values: impl Iterator<Item = &'a [u8]>,
    ) -> Result<Option<Self>, Failure> {
        Ok(Self::parse_headers(values)?)
    }
}

impl FromStr for IdempotencyKey {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        Ok(Self::parse(text)?)
    }
}

impl FromStr for After {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        Ok(Self::parse(text)?)
    }
}
