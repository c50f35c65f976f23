//! The state of a transaction.

use alloc::string::{String, ToString as _};

use bitcraps_protocol::chain::TransactionId;
use serde::{Deserialize, Serialize};

use crate::Outcome;
use crate::table::pips;

/// A transaction and its state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct TransactionView {
    /// The transaction id.
    pub id: String,
    /// Its state.
    #[serde(flatten)]
    pub state: TransactionState,
}

/// The state of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(tag = "state", rename_all = "snake_case")]
pub enum TransactionState {
    /// This node does not know the outcome.
    Unknown,
    /// Awaiting finalization or, for a roll, settlement.
    Waiting {
        /// A human-readable description of what the node is waiting for.
        waiting_for: String,
    },
    /// Finalized.
    Final {
        /// The height of its block.
        height: u64,
        /// The id of the new table, if the transaction opened one.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        table: Option<u32>,
        /// The dice, if the transaction was a roll.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        dice: Option<[u8; 2]>,
    },
    /// The transaction can no longer be finalized.
    Failed {
        /// The cause.
        reason: String,
    },
}

impl TransactionView {
    /// Converts an outcome to its JSON form. `waiting_for` comes from the node's status.
    pub fn of(id: TransactionId, outcome: Outcome, waiting_for: &str) -> Self {
        let state = match outcome {
            Outcome::Unknown => TransactionState::Unknown,
            Outcome::Waiting => TransactionState::Waiting { waiting_for: waiting_for.into() },
            Outcome::Final { height, table, dice } => TransactionState::Final {
                height: height.0,
                table: table.map(|table| table.0),
                dice: dice.map(pips),
            },
            Outcome::Failed { reason } => TransactionState::Failed { reason },
        };
        Self { id: id.to_string(), state }
    }
}
