//! The group Account. This file has `balance`, `transfer`, `transaction` and `name`.

pub(crate) mod cancel;
pub(crate) mod history;
pub(crate) mod rebuy;
pub(crate) mod receipt;

use bitcraps_api::{OperationRequest, names, parse_peer};
use bitcraps_protocol::chain::rules;
use bitcraps_protocol::identity::{Address, ProofOfWork};

use crate::cli::args::Change;
use crate::cli::outcome;
use crate::cli::output::labels::label;
use crate::cli::output::{aside, quantity};
use crate::cli::replay::Reply;
use crate::cli::session::Session;

pub(crate) async fn balance(session: &Session, address: Option<String>) -> anyhow::Result<()> {
    let id = match address {
        Some(address) => address,
        None => session.client.status().await?.address,
    };
    let account = session.client.account(&id).await?;
    session.output.answer(&account, || {
        let proved = account.proved_at.map(|height| format!(", proved at block {height}"));
        format!("{}{}", quantity(account.balance, "chip"), proved.unwrap_or_default())
    })
}

pub(crate) async fn transfer(
    session: &Session,
    to: String,
    amount: u64,
    change: Change,
) -> anyhow::Result<()> {
    // A retry must repeat the name, whose owner may have changed since the node paid it.
    if !names::is_label(&to) || change.idempotency_key.is_some() {
        return session.change(OperationRequest::Transfer { to, amount }, change).await;
    }
    let peer = parse_peer(&session.client.account(&to).await?.peer)?;
    let (label, short) = (label(&session.client, &peer.to_string()).await, peer.short());
    let recipient = if label.starts_with(&short) { label } else { format!("{label} ({short})") };
    // The account exists, and only a new account needs a proof of work.
    let to = Address { peer, proof: ProofOfWork(0) }.to_string();
    let done = format!("{} to {recipient}: ", quantity(amount, "chip"));
    session.change_as(OperationRequest::Transfer { to, amount }, change, &done).await
}

/// Prints the outcome of a transaction.
pub(crate) async fn transaction(session: &Session, id: &str) -> anyhow::Result<()> {
    session.report(Reply::new(outcome::look_up(&session.client, id).await?.transaction), "")
}

/// Sets the player's name, or removes it if `name` is `None`.
pub(crate) async fn name(
    session: &Session,
    name: Option<String>,
    change: Change,
) -> anyhow::Result<()> {
    let (name, is_awaited) = (name.unwrap_or_default(), !change.no_wait);
    let chosen = names::visible(&name);
    let changed = session.change(OperationRequest::SetName { name }, change).await;
    if changed.is_err() && session.client.changes().await.is_ok_and(|it| it.rules == 2) {
        aside(&format!(
            "this network allows one change of name a day; with rules {} there is no limit (see: \
             bitcraps network changes)",
            rules::HOSTED
        ));
    }
    changed?;
    if !is_awaited || chosen.is_empty() {
        return Ok(());
    }
    // The name is set even if this query fails.
    let Ok(status) = session.client.status().await else { return Ok(()) };
    let label = label(&session.client, &status.peer).await;
    // A light node may still have the previous name in its cache.
    if label.contains('#') && (!status.light || label.starts_with(&chosen)) {
        aside(&format!(
            "warning: players see you as {label}, because this name resembles another player's, \
             is reserved or has unusual characters; to change it, run: bitcraps name NAME"
        ));
    }
    Ok(())
}
