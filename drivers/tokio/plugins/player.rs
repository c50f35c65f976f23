//! A plugin that plays a betting strategy at a table until its bankroll is lost, the strategy
//! stops or the table closes.
//!
//! ```toml
//! [[plugin]]
//! name = "molly"
//! run = ["bitcraps-player", "3-point molly", "1", "500"]   # strategy or file, table, bankroll
//! rights = ["read", "play"]
//! budget = 500
//! ```

use std::io::{self, Write as _};
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use bitcraps_api::{Code, Effect, OperationRequest};
use bitcraps_practice::strategy::simulation::Plan;
use bitcraps_practice::strategy::{Order, Seated, Strategy, simulation};
use bitcraps_protocol::craps::{Chips, Rules};
use bitcraps_tokio::api_client::{Client, ClientError};
use tokio::time::timeout;

/// The polling interval while there are no events.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The number of hands that are simulated to find lines that the table would not play as written.
const TRIAL_HANDS: u64 = 1_000;

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [strategy, table, bankroll] = &arguments[..] else {
        anyhow::bail!("usage: bitcraps-player STRATEGY TABLE CHIPS (run it as a node's plugin)");
    };
    let strategy = Strategy::load(strategy).map_err(anyhow::Error::msg)?;
    let table = table.parse().context("TABLE must be a number")?;
    let bankroll = bankroll.parse().context("CHIPS must be a number")?;
    // The node starts the plugin in the directory that contains its socket.
    let node = Client::new(Path::new(".")).with_retries(u32::MAX);
    warn(&strategy, &node.table(table).await?.rules);
    play(&node, table, &strategy, bankroll).await
}

fn warn(strategy: &Strategy, rules: &Rules) {
    let plan = Plan { hands: TRIAL_HANDS, session: 50, bankroll: Chips::ZERO, seed: 1, threads: 1 };
    let warnings = match simulation::run(strategy, rules, &plan, |_| {}) {
        Ok(report) => report.warnings.iter().map(ToString::to_string).collect(),
        Err(bad) => vec![bad.to_string()],
    };
    for warning in warnings {
        log(&format!("warning from {TRIAL_HANDS} simulated hands: {warning}"));
    }
}

/// Writes a line to the node's log.
fn log(line: &str) {
    let _ = writeln!(io::stderr(), "{line}");
}

async fn play(node: &Client, table: u32, strategy: &Strategy, bankroll: u64) -> anyhow::Result<()> {
    let mut events = node.events().await?;
    let mut seat = node.seat(table, None).await?;
    let initial = seat.balance + seat.on_table;
    let mut ready_for = None;
    let mut session = Seated::new(strategy, &seat);
    loop {
        session.observe(&seat);
        let (round, has_bets) = (seat.round, !seat.bets.is_empty());
        let left = (bankroll + seat.balance).saturating_sub(initial);
        let is_paused = seat.hosting.as_ref().is_some_and(|it| it.paused || it.closing);
        let is_seated = seat.seated && !seat.away;
        let can_bet = is_seated && !seat.rolling && !is_paused;
        let order = if can_bet { session.order(&seat, Chips(left)) } else { None };
        let next = match order {
            _ if seat.rolling || is_paused => None,
            _ if !is_seated => Some(OperationRequest::Sit { table }),
            Some(Order::Bet { bet, amount }) if amount.0 <= left => {
                Some(OperationRequest::Bet { table, round, bet: bet.to_string(), amount: amount.0 })
            }
            Some(Order::TakeDown { bet, amount }) => {
                let (bet, amount) = (bet.to_string(), Some(amount.0));
                Some(OperationRequest::TakeDown { table, round, bet, amount })
            }
            // The strategy has stopped or its next bet is unaffordable, and no bet can still win.
            _ if !has_bets && (order.is_some() || session.stop().is_some()) => {
                if let Some(stop) = session.stop() {
                    log(&format!("reached the {stop}"));
                }
                node.execute(OperationRequest::Stand { table }, |_| {}).await?;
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
        let is_bet = matches!(next, Some(OperationRequest::Bet { .. }));
        let is_done = match next {
            None => false,
            Some(next) => match node.execute(next, |_| {}).await {
                Ok(_) => true,
                // It may have been placed, so it must not be repeated.
                Err(ClientError::Refused(why))
                    if why.id().is_some() && why.effect() != Effect::None =>
                {
                    true
                }
                Err(ClientError::Refused(why)) if why.code != Code::Forbidden => false,
                Err(error) => return Err(error.into()),
            },
        };
        if !is_done {
            if is_bet || !has_bets {
                session.retry();
            }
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
