//! The running node that a command talks to, and the output for its answers.

use std::convert::Infallible;
use std::time::Duration;

use anyhow::Context as _;
use bitcraps_host::api::{Code, Failure, OperationRequest, PlayedView, TransactionState};
use bitcraps_protocol::node::EXPIRES_AFTER_BLOCKS;
use bitcraps_tokio::client::{Client, ClientError};
use serde::Serialize;
use tokio::time::{Instant, sleep_until};

use super::args::{Change, Round};
use super::exit::Interrupted;
use super::output::{Output, absence, aside, grouped, seat, words};

/// How long a transaction may take before people are told what it waits for, and how often they are
/// told what has changed.
const TELL_EVERY: Duration = Duration::from_secs(3);

/// What became of a player's command, for programs.
#[derive(Serialize)]
struct Played<'a> {
    #[serde(flatten)]
    view: &'a PlayedView,
    #[serde(flatten)]
    standing: Option<Standing>,
}

/// How the player stands after a command; of a roll the answer itself says it.
#[derive(Serialize)]
struct Standing {
    balance: u64,
    on_table: u64,
    betting_left_ms: Option<u64>,
}

/// The node of the data directory, and the output of this command.
pub(crate) struct Session {
    pub(crate) client: Client,
    pub(crate) output: Output,
}

impl Session {
    /// Submits a transaction and prints its outcome.
    pub(crate) async fn change(
        &self,
        operation: OperationRequest,
        change: Change,
    ) -> anyhow::Result<()> {
        let view = self.carry_out(operation, change).await?.transaction;
        self.output.answer(&view, || words::transaction(&view))?;
        failure(view.state)
    }

    /// Submits what a player does at a table, and prints what became of it: `done` in words, and how
    /// the player then stands.
    pub(crate) async fn play(
        &self,
        table: u32,
        operation: OperationRequest,
        change: Change,
        done: &str,
    ) -> anyhow::Result<()> {
        let view = self.carry_out(operation, change).await?;
        let is_final = matches!(view.transaction.state, TransactionState::Final { .. });
        let seat = match is_final && view.roll.is_none() {
            // It is done, whether the node can say more or not.
            true => self.client.seat(table, None).await.ok(),
            false => None,
        };
        let standing = seat.as_ref().map(|seat| Standing {
            balance: seat.balance,
            on_table: seat.on_table,
            betting_left_ms: seat.betting_left_ms,
        });
        self.output.answer(&Played { view: &view, standing }, || match (&view.roll, &seat) {
            (Some(roll), _) => seat::after_roll(roll),
            (None, Some(seat)) => {
                let outcome = words::transaction(&view.transaction);
                format!("{done}{outcome}. {}", seat::standing(seat))
            }
            (None, None) => words::transaction(&view.transaction),
        })?;
        failure(view.transaction.state)
    }

    async fn carry_out(
        &self,
        operation: OperationRequest,
        change: Change,
    ) -> anyhow::Result<PlayedView> {
        let until = counts_until(&operation);
        let client = self.client.with_idempotency_key(change.idempotency_key);
        let sent = client.submit(operation, false).await?;
        if change.no_wait { Ok(sent.into()) } else { self.settled(&sent.id, &until).await }
    }

    /// Waits until a transaction is final, and for a roll until the bets are paid. Says what it waits
    /// for if that takes long, and what comes of the transaction if the player stops waiting.
    async fn settled(&self, id: &str, until: &str) -> anyhow::Result<PlayedView> {
        let interrupted = tokio::signal::ctrl_c();
        tokio::select! {
            view = end_of(&self.client, id) => Ok(view?),
            never = self.tell_what_it_waits_for() => match never {},
            signal = interrupted => {
                signal.context("cannot wait for Ctrl-C")?;
                aside(&format!(
                    "\nIt was sent, and is not final yet. It can still count {until}.\n\
                     To take it back: bitcraps cancel"
                ));
                Err(Interrupted.into())
            }
        }
    }

    /// Says who or what the network waits for while it makes no blocks, whenever that has changed.
    async fn tell_what_it_waits_for(&self) -> Infallible {
        let (mut told, mut height, mut next) = (String::new(), None, Instant::now());
        loop {
            next += TELL_EVERY;
            sleep_until(next).await;
            // If the node does not answer, whoever waits for the transaction hears why.
            let Ok(condition) = self.client.condition().await else { continue };
            let before = height.replace(condition.status.height);
            let sentence = absence::waiting_for(&condition);
            if before == height && !sentence.is_empty() && sentence != told {
                aside(&sentence);
                told = sentence;
            }
        }
    }

    /// The roll that a command is for: the one that was named, or the table's current one.
    pub(crate) async fn round(&self, table: u32, round: Round) -> Result<u64, ClientError> {
        match round.round {
            Some(round) => Ok(round),
            None => Ok(self.client.table(table).await?.round),
        }
    }
}

/// Waits until a transaction is final, and for a roll until the bets are paid.
pub(crate) async fn end_of(client: &Client, id: &str) -> Result<PlayedView, ClientError> {
    loop {
        let view = client.played(id, true).await?;
        match view.transaction.state {
            TransactionState::Waiting { .. } => {}
            TransactionState::Failed { reason } => {
                return Err(Failure::new(Code::Failed, reason).into());
            }
            TransactionState::Final { .. } | TransactionState::Unknown => return Ok(view),
        }
    }
}

/// Until when a transaction that was sent may become final.
fn counts_until(operation: &OperationRequest) -> String {
    let blocks = grouped(EXPIRES_AFTER_BLOCKS);
    match operation {
        OperationRequest::Bet { table, round, .. }
        | OperationRequest::TakeDown { table, round, .. }
        | OperationRequest::SetWorking { table, round, .. }
        | OperationRequest::Ready { table, round }
        | OperationRequest::PassDice { table, round }
        | OperationRequest::Roll { table, round } => {
            format!("until roll {round} of table {table} is thrown, for {blocks} blocks at most")
        }
        OperationRequest::Transfer { .. }
        | OperationRequest::OpenTable { .. }
        | OperationRequest::CloseTable { .. }
        | OperationRequest::Sit { .. }
        | OperationRequest::Stand { .. }
        | OperationRequest::Fund { .. }
        | OperationRequest::SetName { .. }
        | OperationRequest::Draw { .. } => format!("for {blocks} blocks"),
    }
}

fn failure(state: TransactionState) -> anyhow::Result<()> {
    match state {
        TransactionState::Failed { reason } => Err(anyhow::Error::msg(reason)),
        TransactionState::Final { .. }
        | TransactionState::Waiting { .. }
        | TransactionState::Unknown => Ok(()),
    }
}
