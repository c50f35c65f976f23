//! Helpers for the requests that the program sends on its own, without printing their results.

use anyhow::bail;
use bitcraps_api::{CauseCode, Code, OperationRequest, RequestError, TransactionState};
use bitcraps_tokio::api_client::{Client, ClientError};

use super::exit::refusal;

/// The number of retries for a request that a starting node rejects as too early.
pub(crate) const RETRIES: u32 = 60;

/// Executes an operation, and returns the table that it opened, if any. `halt` reports delays.
pub(crate) async fn execute(
    client: &Client,
    operation: OperationRequest,
) -> anyhow::Result<Option<u32>> {
    let view = client.execute(operation, |_| {}).await?;
    match view.state {
        TransactionState::Final { table, .. } => Ok(table),
        TransactionState::Failed { reason } => {
            let error = client.played(&view.id, false).await.ok().and_then(|played| played.error());
            bail!(refusal(error.map_or(CauseCode::UNKNOWN.into(), |error| error.cause), reason))
        }
        TransactionState::Waiting { .. } | TransactionState::Unknown => {
            let message = "the node lost track of a transaction; run the command again";
            let error = RequestError::new(Code::Failed, CauseCode::UNKNOWN_TRANSACTION, message);
            bail!(ClientError::from(error.uncertain(view.id.parse().ok())))
        }
    }
}

/// Maps "not found" to `None`.
pub(crate) fn found<T>(result: Result<T, ClientError>) -> Result<Option<T>, ClientError> {
    match result {
        Err(ClientError::Refused(failure)) if failure.code == Code::NotFound => Ok(None),
        result => result.map(Some),
    }
}
