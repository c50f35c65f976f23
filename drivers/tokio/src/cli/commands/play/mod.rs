//! Playing at a table: `sit`, `stand`, `bet`, `down`, `on`, `off`, `ready`, `roll` and `pass-dice`.

pub(crate) mod chat;
pub(crate) mod hand;
pub(crate) mod odds;
pub(crate) mod take_break;

use bitcraps_api::OperationRequest;
use bitcraps_host::api::IdempotencyKey;
use bitcraps_practice::strategy::calls;
use bitcraps_protocol::craps::{Chips, Number};

use crate::cli::args::{BetName, Call, Change, PartialStake, Play, RoundAction, Seating, Stake};
use crate::cli::exit::Usage;
use crate::cli::output::{aside, dice_wait, grouped, hosting, names};
use crate::cli::session::Session;
use crate::cli::which_table::{or_default, with_call};

pub(crate) async fn run(session: &Session, command: Play) -> anyhow::Result<()> {
    let client = &session.client;
    let mut done = String::new();
    let (table, operation, change) = match command {
        Play::Sit(Seating { table, change }) => {
            let table = or_default(client, table).await?;
            (table, OperationRequest::Sit { table }, change)
        }
        Play::Stand(Seating { table, change }) => {
            let table = or_default(client, table).await?;
            (table, OperationRequest::Stand { table }, change)
        }
        Play::Bet(Call { words, round, change }) => {
            let (table, stake) = with_call(client, &words).await?;
            let round = session.round(table, round).await?;
            return bet(session, table, round, stake, change).await;
        }
        Play::Down(Call { words, round, change }) => {
            let (table, PartialStake { bet, amount }) = with_call(client, &words).await?;
            let round = session.round(table, round).await?;
            (table, OperationRequest::TakeDown { table, round, bet, amount }, change)
        }
        Play::On(call) => return turn(session, call, true).await,
        Play::Off(call) => return turn(session, call, false).await,
        Play::Ready(RoundAction { table, round, change }) => {
            let table = or_default(client, table).await?;
            let round = session.round(table, round).await?;
            done = format!("ready for roll {round}, ");
            (table, OperationRequest::Ready { table, round }, change)
        }
        Play::Roll(RoundAction { table, round, change }) => {
            let table = or_default(client, table).await?;
            let round = session.round(table, round).await?;
            announce_wait(session, table).await;
            (table, OperationRequest::Roll { table, round }, change)
        }
        Play::PassDice(RoundAction { table, round, change }) => {
            let table = or_default(client, table).await?;
            let round = session.round(table, round).await?;
            (table, OperationRequest::PassDice { table, round }, change)
        }
    };
    session.play(table, operation, change, &done).await
}

/// Places the bets of a call, one transaction each, until one fails.
async fn bet(
    session: &Session,
    table: u32,
    round: u64,
    stake: Stake,
    change: Change,
) -> anyhow::Result<()> {
    let stakes = match stake {
        Stake::Known(stakes) => stakes,
        Stake::ByPoint(call) => {
            let point = session.client.table(table).await?.point.and_then(Number::from_total);
            calls::parse_with_point(&call, point).map_err(Usage)?
        }
    };
    let count = stakes.len();
    for (placed, (bet, Chips(amount))) in stakes.into_iter().enumerate() {
        let bet = bet.to_string();
        let mut change = change.clone();
        // A key names one request.
        if let Some(key) = change.idempotency_key.as_mut().filter(|_| count > 1) {
            let own = IdempotencyKey::parse(&format!("{} {bet}", key.as_str()));
            *key =
                own.map_err(|_| Usage("use a shorter idempotency key for several bets".into()))?;
        }
        let name = names::bet_name(&bet);
        let done = format!("{} more on {name}, ", grouped(amount));
        let operation = OperationRequest::Bet { table, round, bet, amount };
        let result = session.play(table, operation, change, &done).await;
        if result.is_err() && placed > 0 {
            aside(&format!("Stopped at {name}, after {placed} of {count} bets."));
        }
        result?;
    }
    Ok(())
}

/// Tells the shooter whom the roll will wait for, if anybody.
pub(crate) async fn announce_wait(session: &Session, table: u32) {
    if let Ok(condition) = session.client.condition().await
        && let Some(wait) = dice_wait::describe(&session.client, &condition).await
    {
        return aside(&wait);
    }
    // The table is cheaper to read than the seat. The roll itself reports any error.
    let Ok(table) = session.client.table(table).await else { return };
    if table.hosting.is_none_or(|hosting| hosting.waiting_for.is_empty()) {
        return;
    }
    let Ok(view) = session.client.seat(table.id, None).await else { return };
    if let (None, Some(ms @ 1..), Some(players)) =
        (&view.cannot_roll, view.betting_left_ms, hosting::awaited(&view))
    {
        aside(&format!("Waiting for {players} to be ready, for {} s at most.", ms.div_ceil(1000)));
    }
}

async fn turn(session: &Session, call: Call, on: bool) -> anyhow::Result<()> {
    let Call { words, round, change } = call;
    let (table, BetName(bet)) = with_call(&session.client, &words).await?;
    let round = session.round(table, round).await?;
    session.play(table, OperationRequest::SetWorking { table, round, bet, on }, change, "").await
}
