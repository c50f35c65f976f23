//! Submits a command's operation on a game, and prints its outcome.

use bitcraps_api::{OperationRequest, TransactionState, TransactionView};

use super::room;
use crate::cli::args::Change;
use crate::cli::output::words;
use crate::cli::replay::Reply;
use crate::cli::session::Session;

pub(crate) async fn execute(
    session: &Session,
    operation: OperationRequest,
    change: Change,
    done: String,
) -> anyhow::Result<()> {
    let reply = submit(session, operation, change).await?;
    session.output.answer(&reply, || outcome(&reply.view, done))
}

pub(crate) async fn submit(
    session: &Session,
    operation: OperationRequest,
    change: Change,
) -> anyhow::Result<Reply<TransactionView>> {
    match session.submit(operation, change).await {
        Ok(reply) => Ok(reply.map(|played| played.transaction)),
        Err(error) => Err(room::explain(session, error).await),
    }
}

/// Returns `done` once the transaction is final, and its id before.
pub(crate) fn outcome(view: &TransactionView, done: String) -> String {
    if matches!(view.state, TransactionState::Final { .. }) {
        done
    } else {
        words::transaction(view)
    }
}
