//! Conversions to deprecated types.

#![allow(deprecated, reason = "this module converts to them")]

use bitcraps_api::{Failure, RequestError};

use super::HistoryError;

impl From<HistoryError> for Failure {
    fn from(error: HistoryError) -> Self {
        RequestError::from(error).into()
    }
}
