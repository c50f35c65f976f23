//! `cancel`: withdraws pending transactions.

use bitcraps_api::{TransactionState, TransactionView};

use crate::cli::output::names::short;
use crate::cli::session::Session;

/// Cancels this node's pending transactions where possible, and prints each outcome.
pub(crate) async fn run(session: &Session) -> anyhow::Result<()> {
    let views = session.client.cancel().await?;
    session.output.answer(&views, || {
        if views.is_empty() {
            return "nothing to cancel: this node has no pending transactions".into();
        }
        views.iter().map(outcome).collect::<Vec<_>>().join("\n")
    })
}

fn outcome(view: &TransactionView) -> String {
    let id = short(&view.id);
    match &view.state {
        TransactionState::Final { height, .. } => {
            format!("{id}: too late, it is final in block {height}")
        }
        TransactionState::Failed { .. } => format!("{id}: cancelled, it will never be executed"),
        TransactionState::Unknown => format!(
            "{id}: not known yet, it may have taken effect. To find out: bitcraps transaction {}",
            view.id
        ),
        TransactionState::Waiting { .. } => format!(
            "{id}: cancelled on this node, but peers may still have a copy. The outcome is decided \
             when the network makes progress; if it does not, see `bitcraps status`."
        ),
    }
}
