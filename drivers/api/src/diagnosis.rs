//! Why play waits, for `GET /v1/status`, and what has happened recently, for `GET /v1/diagnostics`.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

/// The reason why no table can roll.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct DiceWaitView {
    /// `key_generation`, or `confirmation` while validators have yet to confirm a new dice key.
    pub cause: String,
    /// The indexes of the validators that the dice wait for.
    pub validators: Vec<u16>,
    /// The longest remaining wait in milliseconds, if known.
    pub remaining_ms: Option<u64>,
    /// A one-line description.
    pub description: String,
}
