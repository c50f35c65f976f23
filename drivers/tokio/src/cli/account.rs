//! `balance` and `transfer`.

use bitcraps_host::api::OperationRequest;

use super::args::Change;
use super::output::grouped;
use super::session::Session;

pub(crate) async fn balance(session: &Session, address: Option<String>) -> anyhow::Result<()> {
    let id = match address {
        Some(address) => address,
        None => session.client.status().await?.address,
    };
    let account = session.client.account(&id).await?;
    session.output.answer(&account, || {
        let proved = account.proved_at.map(|height| format!(", proved at block {height}"));
        format!("{} chips{}", grouped(account.balance), proved.unwrap_or_default())
    })
}

pub(crate) async fn transfer(
    session: &Session,
    address: String,
    amount: u64,
    change: Change,
) -> anyhow::Result<()> {
    session.change(OperationRequest::Transfer { to: address, amount }, change).await
}
