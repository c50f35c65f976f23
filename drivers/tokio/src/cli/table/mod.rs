//! `table …`: opens, funds, shows, watches and closes tables.

mod open;
mod stats;
pub(super) mod watch;

use anyhow::bail;
use bitcraps_host::api::{OddsView, OperationRequest, PlayerView, TableView};
use serde::Serialize;
use tokio::signal::ctrl_c;

use super::args::Table;
use super::exit::Usage;
use super::odds;
use super::output::{seat, words};
use super::session::Session;

pub(crate) async fn run(session: &Session, command: Table) -> anyhow::Result<()> {
    match command {
        Table::Open(arguments) => open::run(session, arguments).await,
        Table::List => list(session).await,
        Table::Show { table } => show(session, table).await,
        Table::Odds { table } => {
            let odds = session.client.odds(table).await?;
            session.output.answer(&odds, || odds::edges(&odds))
        }
        Table::Watch { table } => tokio::select! {
            watched = watch::run(session, table) => watched,
            interrupted = ctrl_c() => Ok(interrupted?),
        },
        Table::Fund { table, amount, gift, change } => {
            if !gift {
                expect_own(session, table).await?;
            }
            session.change(OperationRequest::Fund { table, amount }, change).await
        }
        Table::Draw { table, amount, change } => {
            session.change(OperationRequest::Draw { table, amount }, change).await
        }
        Table::Stats { table } => stats::run(&session.client, table, session.output).await,
        Table::Close { table, change } => {
            session.change(OperationRequest::CloseTable { table }, change).await
        }
    }
}

/// Fails if someone else owns the bank, because they would keep the chips.
async fn expect_own(session: &Session, table: u32) -> anyhow::Result<()> {
    let owner = session.client.table(table).await?.owner;
    if owner == session.client.status().await?.peer {
        return Ok(());
    }
    let owner = super::labels::label(&session.client, &owner).await;
    bail!(Usage(format!(
        "the bank of table {table} belongs to {owner}, who would keep the chips; to give them \
         away, add --gift"
    )))
}

async fn list(session: &Session) -> anyhow::Result<()> {
    let tables = session.client.tables().await?;
    session.output.answer(&tables, || words::tables(&tables))?;
    // Scripts rely on this exit code: a light node's list may be incomplete.
    if session.client.status().await?.light {
        anyhow::bail!("a light node lists only the newest 512 tables; there may be others");
    }
    Ok(())
}

#[derive(Serialize)]
struct ShowView {
    #[serde(flatten)]
    table: TableView,
    seat: PlayerView,
    odds: Vec<OddsView>,
}

async fn show(session: &Session, table: u32) -> anyhow::Result<()> {
    let Session { client, output } = session;
    let (view, seat) = (client.table(table).await?, client.seat(table, None).await?);
    if output.json {
        let odds = client.odds(table).await?;
        return output.answer(&ShowView { table: view, seat, odds }, String::new);
    }
    let waiting_for = client.status().await?.waiting_for;
    Ok(output.words(&seat::screen(&view, &seat, &waiting_for, 0))?)
}
