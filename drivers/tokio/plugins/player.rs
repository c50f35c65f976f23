//! A plugin that plays a betting strategy at a table until its bankroll is lost or the table
//! closes.
//!
//! ```toml
//! [[plugin]]
//! name = "molly"
//! run = ["bitcraps-player", "3-point molly", "1", "500"]   # strategy or file, table, bankroll
//! rights = ["read", "play"]
//! budget = 500
//! ```

use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use bitcraps_host::api::{Code, OperationRequest};
use bitcraps_host::strategy::Strategy;
use bitcraps_tokio::client::{Client, ClientError};
use tokio::time::timeout;

/// The polling interval while there are no events.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [strategy, table, bankroll] = &arguments[..] else {
        anyhow::bail!("usage: bitcraps-player STRATEGY TABLE CHIPS (run it as a node's plugin)");
    };
    let strategy = match Strategy::named(strategy) {
        Some(strategy) => strategy,
        None => {
            let names = Strategy::names().collect::<Vec<_>>().join(", ");
            let file = std::fs::read(strategy);
            let file = file.with_context(|| {
                format!("cannot read {strategy}; give a file, or one of: {names}")
            })?;
            Strategy::parse(&file).with_context(|| strategy.clone())?
        }
    };
    let table = table.parse().context("TABLE must be a number")?;
    let bankroll = bankroll.parse().context("CHIPS must be a number")?;
    // The node starts the plugin in the directory that contains its socket.
    let node = Client::new(Path::new(".")).with_retries(u32::MAX);
    play(&node, table, &strategy, bankroll).await
}

async fn play(node: &Client, table: u32, strategy: &Strategy, bankroll: u64) -> anyhow::Result<()> {
    let mut events = node.events().await?;
    let mut seat = node.seat(table, None).await?;
    let initial = seat.balance + seat.on_table;
    let mut ready_for = None;
    loop {
        let (round, has_bets) = (seat.round, !seat.bets.is_empty());
        let left = (bankroll + seat.balance).saturating_sub(initial);
        let next = match strategy.next(&seat) {
            _ if seat.rolling => None,
            _ if seat.hosting.as_ref().is_some_and(|it| it.paused || it.closing) => None,
            _ if !seat.seated || seat.away => Some(OperationRequest::Sit { table }),
            Some((bet, amount)) if amount.0 <= left => {
                Some(OperationRequest::Bet { table, round, bet: bet.to_string(), amount: amount.0 })
            }
            // The next bet is unaffordable, and no open bet can still win.
            Some(_) if !has_bets => {
                node.carry_out(OperationRequest::Stand { table }, |_| {}).await?;
                return Ok(());
            }
            _ if has_bets && seat.cannot_roll.is_none() => {
                Some(OperationRequest::Roll { table, round })
            }
            // A hosted table also waits for players without bets.
            _ if (has_bets || seat.hosting.is_some()) && ready_for != Some(round) => {
                ready_for = Some(round);
                Some(OperationRequest::Ready { table, round })
            }
            _ => None,
        };
        let is_done = match next {
            None => false,
            Some(next) => match node.carry_out(next, |_| {}).await {
                Ok(_) => true,
                Err(ClientError::Refused(why)) if why.code != Code::Forbidden => false,
                Err(error) => return Err(error.into()),
            },
        };
        if !is_done {
            // The action was rejected, or it is another player's turn.
            let _ = timeout(POLL_INTERVAL, events.next()).await;
        }
        seat = match node.seat(table, None).await {
            // The table has closed.
            Err(ClientError::Refused(why)) if why.code == Code::NotFound => return Ok(()),
            seat => seat?,
        };
    }
}
