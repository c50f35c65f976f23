//! `table …`: opens, funds, shows, watches and closes tables.

mod close;
mod open;
mod stats;
pub(crate) mod watch;

use anyhow::bail;
use bitcraps_api::{OddsView, OperationRequest, PlayerView, TableView};
use serde::Serialize;
use tokio::signal::ctrl_c;

use crate::cli::args::{Change, Table};
use crate::cli::commands::play::odds;
use crate::cli::exit::Usage;
use crate::cli::output::{aside, grouped, seat, words};
use crate::cli::session::Session;
use crate::cli::which_table;

pub(crate) async fn run(session: &Session, command: Table) -> anyhow::Result<()> {
    let chosen = |table| which_table::or_default(&session.client, table);
    match command {
        Table::Open(arguments) => open::run(session, arguments).await,
        Table::List => list(session).await,
        Table::Show { table } => show(session, chosen(table).await?).await,
        Table::Odds { table } => {
            let odds = session.client.odds(chosen(table).await?).await?;
            session.output.answer(&odds, || odds::edges(&odds))
        }
        Table::Watch { table } => {
            let table = chosen(table).await?;
            tokio::select! {
                watched = watch::run(session, table) => watched,
                interrupted = ctrl_c() => Ok(interrupted?),
            }
        }
        Table::Fund { table, amount, gift, change } => {
            if !gift {
                expect_own(session, table).await?;
            }
            session.change(OperationRequest::Fund { table, amount }, change).await
        }
        Table::Draw { table, amount, change } => draw(session, table, amount, change).await,
        Table::Stats { table } => {
            stats::run(&session.client, chosen(table).await?, session.output).await
        }
        Table::Close { table, change } => close::run(session, table, change).await,
    }
}

/// Withdraws chips from a bank, and explains the limit if the amount exceeds it.
async fn draw(session: &Session, table: u32, amount: u64, change: Change) -> anyhow::Result<()> {
    let drawn = session.change(OperationRequest::Draw { table, amount }, change).await;
    if drawn.is_err()
        && !session.output.json
        && let Ok(table) = session.client.table(table).await
        && let Some(hosting) = &table.hosting
        && amount > hosting.drawable
        && session.client.status().await.is_ok_and(|status| status.peer == table.owner)
    {
        aside(&format!(
            "The bank has {}. It keeps {} to pay the current bets and the odds that players may \
             still take, and never less than one chip. To get all of it: bitcraps table close {}",
            grouped(table.bank),
            grouped(table.bank - hosting.drawable),
            table.id
        ));
    }
    drawn
}

/// Fails if someone else owns the bank, because they would keep the chips.
async fn expect_own(session: &Session, table: u32) -> anyhow::Result<()> {
    let owner = session.client.table(table).await?.owner;
    if owner == session.client.status().await?.peer {
        return Ok(());
    }
    let owner = crate::cli::output::labels::label(&session.client, &owner).await;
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
    output.words(&seat::screen(&view, &seat, &waiting_for, 0))?;
    if view.hosting.is_some_and(|hosting| hosting.paused) {
        session.explain_pause(table).await;
    }
    Ok(())
}
