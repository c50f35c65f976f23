//! Brings a tournament's scores up to date from the receipts of its rolls.

use bitcraps_host::api::night::Tournament;
use bitcraps_host::api::{Code, ReceiptView};
use bitcraps_protocol::craps::{Dice, Table};
use bitcraps_protocol::receipt::Receipt;
use bitcraps_tokio::api_client::{Client, ClientError};

use crate::cli::output::aside;

/// Scores the rolls before `round`, or all rolls of a table that has closed. Returns `false` if the
/// node cannot supply one yet.
pub(super) async fn catch_up(
    client: &Client,
    tournament: &mut Tournament,
    table: u32,
    round: Option<u64>,
) -> bool {
    // The next step retries, and serves the host's requests meanwhile.
    let client = client.with_retries(0);
    while let Some(next) = tournament.next_roll
        && !tournament.is_over()
        && round.is_none_or(|round| next < round)
    {
        match client.receipt(table, next, None).await {
            Ok(view) => {
                let (mut rolling, dice) =
                    roll_of(&view).expect("the node has verified its receipt");
                tournament.settle(&mut rolling, dice);
            }
            Err(ClientError::Refused(failure)) if failure.code == Code::NotFound => {
                if round.is_none() {
                    break;
                }
                // Waiting for blocks that this node never had would stop the tournament for good.
                aside(&format!(
                    "warning: roll {next} does not count for the tournament: {failure}"
                ));
                tournament.next_roll = Some(next + 1);
            }
            Err(error) => {
                tracing::info!(%error, roll = next, "the tournament's scores wait for a receipt");
                return false;
            }
        }
    }
    true
}

fn roll_of(view: &ReceiptView) -> Option<(Table, Dice)> {
    let receipt = Receipt::decode(&view.bytes()?).ok()?;
    Some((receipt.table.table, Dice::new(view.dice[0], view.dice[1])?))
}
