//! `table close`: closes a table, and waits while its remaining bets play out.

use std::time::Duration;

use bitcraps_api::{OperationRequest, TransactionState, TransactionView};
use bitcraps_tokio::api_client::Client;
use serde::Serialize;
use tokio::time::sleep;

use crate::cli::args::Change;
use crate::cli::output::{aside, grouped, words};
use crate::cli::replay::Reply;
use crate::cli::session::Session;
use crate::cli::which_table::find;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Serialize)]
struct Closed {
    #[serde(flatten)]
    transaction: Reply<TransactionView>,
    /// The bank that went back to the owner, if this node knows it.
    #[serde(skip_serializing_if = "Option::is_none")]
    bank: Option<u64>,
}

pub(super) async fn run(session: &Session, table: u32, change: Change) -> anyhow::Result<()> {
    let Session { client, output } = session;
    let close = OperationRequest::CloseTable { table };
    let transaction = session.submit(close, change).await?.map(|played| played.transaction);
    let TransactionState::Final { height, .. } = transaction.view.state else {
        return session.report(transaction, "");
    };
    if find(client, table).await?.is_some() {
        aside(&format!(
            "Table {table} is closing: the house rolls until its remaining bets are decided. It \
             closes even if you stop waiting."
        ));
        let closed = async {
            while find(client, table).await?.is_some() {
                sleep(POLL_INTERVAL).await;
            }
            anyhow::Ok(())
        };
        tokio::select! {
            closed = closed => closed?,
            never = session.report_stalls() => match never {},
            signal = tokio::signal::ctrl_c() => {
                signal?;
                return Err(crate::cli::exit::Interrupted.into());
            }
        }
    }
    let view = Closed { transaction, bank: final_bank(client, table, height).await };
    output.answer(&view, || {
        let bank = view.bank.map_or(String::new(), |bank| format!(" of {}", grouped(bank)));
        let outcome = words::transaction(&view.transaction.view);
        format!("{outcome}. Table {table} is closed, and its bank{bank} is in your account.")
    })
}

/// Returns the bank of a table that closed at `height` or later. It is unknown on light nodes and
/// under rules 1 and 2.
async fn final_bank(client: &Client, table: u32, height: u64) -> Option<u64> {
    let mut after = height.saturating_sub(1);
    loop {
        let page = client.activity(after).await.ok()?;
        let closed = page.events.iter().find(|it| it.kind == "closed" && it.table == Some(table));
        if closed.is_some() || page.height <= after || page.height >= page.newest {
            return closed?.chips;
        }
        after = page.height;
    }
}
