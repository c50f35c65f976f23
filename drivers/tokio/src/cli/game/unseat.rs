//! Frees a player's seat without barring them, which also passes the dice on.
//!
//! A table's owner has no such operation, so the player is removed and readmitted. Both are
//! submitted before either is awaited: the node then completes them even if this command ends.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use bitcraps_api::{CauseCode, OperationRequest, TableView, TransactionView, parse_peer};
use bitcraps_host::api::{NightRequest, NightSettings};
use bitcraps_tokio::api_client::Client;
use serde::Serialize;
use tokio::time::{Instant, sleep};

use crate::cli::exit::refusal;
use crate::cli::outcome::wait_until_final;
use crate::cli::output::aside;
use crate::cli::output::labels::label;
use crate::cli::requests::{RETRIES, execute, found};

/// The time after which [`unseat`] stops waiting for a roll to end.
const TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const ROLLING: &str = "the dice are rolling, so the shooter keeps them; try again after the roll";

/// The result of a skip, as JSON.
#[derive(Serialize)]
#[serde(untagged)]
pub(crate) enum Skipped {
    /// The last transaction.
    Sent(Box<TransactionView>),
    /// The response of the program that runs a tournament.
    Requested(NightSettings),
}

/// Whether `table` is that of this node's own tournament, whose program must free its seats.
pub(crate) async fn is_tournament_table(client: &Client, table: u32) -> anyhow::Result<bool> {
    let game = found(client.game(&client.status().await?.peer).await)?;
    Ok(game.is_some_and(|game| {
        game.table == table && game.round.is_some() && game.tournament().is_some()
    }))
}

/// Passes the dice on from the shooter, who must be `expected` if that is given. Returns the response,
/// and a description of the result.
pub(crate) async fn skip_shooter(
    client: &Client,
    table: u32,
    expected: Option<&str>,
) -> anyhow::Result<(Skipped, String)> {
    let view = client.table(table).await?;
    let shooter = view
        .shooter
        .as_deref()
        .ok_or_else(|| refusal(CauseCode::CANNOT_SKIP, "nobody has the dice"))?;
    ensure!(
        expected.is_none_or(|key| key == shooter),
        refusal(CauseCode::CANNOT_SKIP, "the dice have already passed on")
    );
    ensure!(!view.rolling, refusal(CauseCode::ROLLING, ROLLING));
    ensure!(
        seated(&view).any(|key| key != shooter),
        refusal(CauseCode::NOBODY_ELSE, "nobody else is seated to take the dice")
    );
    if shooter == client.status().await?.peer {
        let pass = client.submit(OperationRequest::PassDice { table, round: view.round }, false);
        let passed = wait_for(client, &pass.await?).await?;
        return Ok((Skipped::Sent(Box::new(passed)), "passed the dice on".to_owned()));
    }
    let skipped = if is_tournament_table(client, table).await? {
        let settings =
            client.change_night(NightRequest::Skip { player: parse_peer(shooter)? }).await?;
        if settings.waits_for_roll {
            let waits = format!(
                "{} has the stake up, which must have its roll: the house throws when the shooter's \
                 time is up, and the dice then pass on",
                label(client, shooter).await
            );
            return Ok((Skipped::Requested(settings), waits));
        }
        Skipped::Requested(settings)
    } else {
        let readmitted = remove_and_readmit(client, table, shooter).await?;
        ensure!(
            client.table(table).await?.shooter != view.shooter,
            refusal(CauseCode::ROLLING, ROLLING)
        );
        Skipped::Sent(Box::new(readmitted))
    };
    let done = format!(
        "passed the dice on from {}; their seat is free and their removable bets are returned, \
         and they can sit down again at once",
        label(client, shooter).await
    );
    Ok((skipped, done))
}

/// Unseats `player`, whose bets are returned or play out. A player whose seat is not free within
/// [`TIMEOUT`] stays removed.
pub(crate) async fn unseat(
    client: &Client,
    own: &str,
    table: u32,
    player: &str,
) -> anyhow::Result<()> {
    let deadline = Instant::now() + TIMEOUT;
    let is_seated = async || {
        let view = found(client.table(table).await)?;
        anyhow::Ok(view.is_some_and(|view| seated(&view).any(|key| key == player)))
    };
    if player == own {
        while is_seated().await? && Instant::now() < deadline {
            // This is refused during a roll, and then repeated.
            let _ = execute(client, OperationRequest::Stand { table }).await;
            sleep(POLL_INTERVAL).await;
        }
        return Ok(());
    }
    if let Err(error) = remove_and_readmit(client, table, player).await
        && found(client.table(table).await)?.is_some()
    {
        return Err(error);
    }
    if !is_seated().await? {
        return Ok(());
    }
    // The dice were in the air. Trying again would let a player keep the seat by rolling on.
    let player = player.to_owned();
    execute(client, OperationRequest::Remove { table, player: player.clone() }).await?;
    while is_seated().await? {
        if Instant::now() >= deadline {
            aside(&format!("warning: a player is removed; to undo that, type: readmit {player}"));
            return Ok(());
        }
        sleep(POLL_INTERVAL).await;
    }
    if found(client.table(table).await)?.is_some() {
        execute(client, OperationRequest::Readmit { table, player }).await?;
    }
    Ok(())
}

/// Returns the keys of the players who have a seat and have not left.
pub(crate) fn seated(view: &TableView) -> impl Iterator<Item = &str> {
    view.seats.iter().filter(|seat| !seat.leaving).map(|seat| seat.player.as_str())
}

/// Has no effect if both operations fall into one roll, during which a table unseats nobody.
async fn remove_and_readmit(
    client: &Client,
    table: u32,
    player: &str,
) -> anyhow::Result<TransactionView> {
    let remove = OperationRequest::Remove { table, player: player.to_owned() };
    let readmit = OperationRequest::Readmit { table, player: player.to_owned() };
    let removal = client.submit(remove, false).await;
    // This follows even an error, because a request that timed out may have been accepted.
    let readmission = client.with_retries(RETRIES).submit(readmit, false).await;
    let removal = removal?;
    let advice =
        || format!("the player may still be removed: run `bitcraps game readmit {player}`");
    let readmitted = wait_for(client, &readmission.with_context(advice)?).await;
    wait_for(client, &removal).await?;
    readmitted.with_context(advice)
}

async fn wait_for(client: &Client, sent: &TransactionView) -> anyhow::Result<TransactionView> {
    // The terminal table calls this too, so nothing may be printed.
    Ok(wait_until_final(client, &sent.id, &|| {}).await?.transaction)
}
