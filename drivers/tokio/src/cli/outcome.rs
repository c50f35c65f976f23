//! Follows a submitted transaction to its outcome. If an error leaves that open, it keeps asking for
//! a while, and then says how to find out.

use std::time::Duration;

use bitcraps_api::{
    CauseCode, Code, Effect, OperationRequest, PlayedView, RequestError, TransactionState,
    TransactionView,
};
use bitcraps_tokio::api_client::{Client, ClientError};
use tokio::time::{sleep, timeout};

use super::output::aside;

/// How long to keep asking after an error: enough for a node to restart.
const ASK_TIMEOUT: Duration = Duration::from_secs(10);
const ASK_INTERVAL: Duration = Duration::from_millis(250);
/// The notice for that time.
pub(super) const ASKING: &str = "not known yet; asking again, so do not repeat it";

const BALANCE_TIMEOUT: Duration = Duration::from_secs(1);

/// Called when an outcome becomes uncertain.
pub(super) type OnDoubt<'a> = &'a (dyn Fn() + Sync);

/// The [`OnDoubt`] of a command.
pub(super) fn print_doubt() {
    aside(&format!("The outcome is {ASKING}."));
}

/// Submits a transaction without waiting for it, unless it is refused with an unknown effect.
pub(super) async fn send(
    client: &Client,
    operation: OperationRequest,
    on_doubt: OnDoubt<'_>,
) -> Result<TransactionView, ClientError> {
    let is_harmless = pays_nothing(&operation);
    let error = match client.submit(operation, false).await {
        Ok(view) => return Ok(view),
        Err(error) => error,
    };
    let Some(id) = open_id(&error) else { return Err(explain(error)) };
    if is_harmless
        && let Some(refusal) = unconfirmed_refusal(&error, &id)
        && has_no_chips(client).await
    {
        return Err(refusal.into());
    }
    on_doubt();
    Ok(keep_asking(&id, error, ASK_TIMEOUT, || client.played(&id, false)).await?.transaction)
}

/// Whether an operation is a move at the table that costs no chip, even if it is made twice.
const fn pays_nothing(operation: &OperationRequest) -> bool {
    matches!(
        operation,
        OperationRequest::Sit { .. }
            | OperationRequest::Stand { .. }
            | OperationRequest::TakeDown { .. }
            | OperationRequest::SetWorking { .. }
            | OperationRequest::Ready { .. }
            | OperationRequest::PassDice { .. }
            | OperationRequest::Roll { .. }
            | OperationRequest::RequestRebuy { .. }
            | OperationRequest::WithdrawRebuy { .. }
    )
}

/// Whether the node cannot pay for the no-op that would confirm a refusal.
async fn has_no_chips(client: &Client) -> bool {
    let account = async { client.account(&client.status().await?.peer).await };
    matches!(timeout(BALANCE_TIMEOUT, account).await, Ok(Ok(account)) if account.balance == 0)
}

/// Returns the error for an unconfirmed refusal of an operation that pays nothing.
fn unconfirmed_refusal(error: &ClientError, id: &str) -> Option<RequestError> {
    let ClientError::Refused(error) = error else { return None };
    // With this cause nobody has refused it, and it may well be final.
    let is_lost = error.cause.is(CauseCode::NONCE_USED);
    if error.code != Code::Refused || is_lost {
        return None;
    }
    let mut refusal = error.clone();
    refusal.message = format!(
        "{error}\nNo block has confirmed this refusal, but no payment is at stake. To find out \
         later: bitcraps transaction {id}"
    );
    Some(refusal)
}

/// Waits until a transaction is final and, for a roll, settled.
pub(super) async fn wait_until_final(
    client: &Client,
    id: &str,
    on_doubt: OnDoubt<'_>,
) -> Result<PlayedView, ClientError> {
    let error = loop {
        match client.played(id, true).await {
            Ok(view) if is_decided(&view) => return result(view),
            Ok(view) if matches!(view.transaction.state, TransactionState::Waiting { .. }) => {}
            Ok(view) => break undecided(&view),
            Err(error) => break error,
        }
    };
    on_doubt();
    keep_asking(id, error, ASK_TIMEOUT, || client.played(id, false)).await
}

/// Returns the outcome of a transaction, or an error if it has none yet.
pub(super) async fn look_up(client: &Client, id: &str) -> Result<PlayedView, ClientError> {
    match client.played(id, false).await {
        Ok(view) if is_decided(&view) => result(view),
        Ok(view) => Err(not_known(undecided(&view), Some(id))),
        Err(error) => Err(not_known(error, Some(id))),
    }
}

/// Adds advice to the error of a payment, if it may have been made.
pub(super) fn explain(error: ClientError) -> ClientError {
    let id = open_id(&error);
    if error.effect() == Effect::None { error } else { not_known(error, id.as_deref()) }
}

/// Returns the transaction whose outcome `error` leaves open.
fn open_id(error: &ClientError) -> Option<String> {
    let ClientError::Refused(error) = error else { return None };
    error.id().filter(|_| error.effect() != Effect::None).map(|id| id.to_string())
}

async fn keep_asking<F: Future<Output = Result<PlayedView, ClientError>>>(
    id: &str,
    error: ClientError,
    limit: Duration,
    mut ask: impl FnMut() -> F,
) -> Result<PlayedView, ClientError> {
    let decided = async {
        loop {
            if let Some(view) = ask().await.ok().filter(is_decided) {
                return result(view);
            }
            sleep(ASK_INTERVAL).await;
        }
    };
    timeout(limit, decided).await.unwrap_or_else(|_| Err(not_known(error, Some(id))))
}

fn is_decided(view: &PlayedView) -> bool {
    match view.transaction.state {
        TransactionState::Final { .. } => true,
        TransactionState::Failed { .. } => match view.effect {
            Some(effect) => effect == Effect::None,
            None => !view.cause.as_ref().is_some_and(|cause| cause.is(CauseCode::NONCE_USED)),
        },
        TransactionState::Waiting { .. } | TransactionState::Unknown => false,
    }
}

/// Converts a view that [is decided](is_decided).
fn result(view: PlayedView) -> Result<PlayedView, ClientError> {
    view.error().map_or(Ok(view), |error| Err(error.with_effect(Effect::None, None).into()))
}

fn undecided(view: &PlayedView) -> ClientError {
    let pending = || RequestError::new(Code::Failed, CauseCode::NOT_FINAL, "it is not final");
    view.error().unwrap_or_else(pending).into()
}

/// Keeps the code and cause of `error`, and with them the exit code.
fn not_known(error: ClientError, id: Option<&str>) -> ClientError {
    let mut error = match error {
        ClientError::Refused(error) => error,
        other => {
            RequestError::new(Code::Unreachable, CauseCode::NODE_UNREACHABLE, other.to_string())
        }
    }
    .uncertain(id.and_then(|id| id.parse().ok()));
    let command = id.map_or("history".into(), |id| format!("transaction {id}"));
    error.message = format!(
        "not known yet: it may still take effect, so do not repeat it.\n\
         To find out later: bitcraps {command}\nCause: {error}"
    );
    error.into()
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    fn broken() -> ClientError {
        ClientError::Broken("closed".into())
    }

    #[test]
    fn only_a_refusal_ends_the_wait_and_its_effect_stays_unknown() {
        let id = "ab".repeat(32);
        let worded = |code, cause| {
            let error = RequestError::new(code, cause, "no").uncertain(id.parse().ok());
            unconfirmed_refusal(&error.into(), &id)
        };
        let refusal = worded(Code::Refused, CauseCode::PEERS_REFUSED).unwrap();
        assert_eq!(refusal.effect(), Effect::Unknown);
        assert!(refusal.message.contains("no payment is at stake"), "{refusal}");
        assert!(worded(Code::Refused, CauseCode::NONCE_USED).is_none());
        assert!(worded(Code::Halted, CauseCode::HALTED).is_none());
    }

    #[tokio::test]
    async fn asking_a_silent_node_ends_with_the_id() {
        let id = "ab".repeat(32);
        let error = keep_asking(&id, broken(), Duration::ZERO, pending).await.unwrap_err();
        assert_eq!(open_id(&error), Some(id));
        assert!(matches!(error, ClientError::Refused(it) if it.code == Code::Unreachable));
    }

    #[tokio::test]
    async fn asking_outlasts_errors_and_failures_of_unknown_effect() {
        let view = |state| PlayedView::from(TransactionView { id: String::new(), state });
        let done = view(TransactionState::Final { height: 3, table: None, dice: None });
        let mut failed = view(TransactionState::Failed { reason: String::new() });
        failed.effect = Some(Effect::Unknown);
        let mut responses = [Err(broken()), Ok(failed), Ok(done.clone())].into_iter();
        let ask = || ready(responses.next().unwrap());
        assert_eq!(keep_asking("", broken(), Duration::MAX, ask).await.unwrap(), done);
    }
}
