//! A command's connection to the running node, and its output.

use std::convert::Infallible;
use std::time::Duration;

use anyhow::Context as _;
use bitcraps_api::{CauseCode, OperationRequest, PlayedView, TransactionState, TransactionView};
use bitcraps_host::api::Timeline;
use bitcraps_protocol::node::EXPIRES_AFTER_BLOCKS;
use bitcraps_store::data_dir::DataDir;
use bitcraps_tokio::api_client::{Client, ClientError};
use serde::Serialize;
use tokio::time::{Instant, sleep_until};

use super::args::{Change, Round};
use super::exit::{Interrupted, cause};
use super::outcome::{explain, print_doubt, send, wait_until_final};
use super::output::hosting::LOBBY;
use super::output::labels::Labels;
use super::output::{Output, absence, aside, grouped, seat, words};
use super::replay::Reply;

/// The interval between checks for a stalled network while a transaction is pending.
const STALL_CHECK_INTERVAL: Duration = Duration::from_secs(3);

/// The JSON result of a player's command.
#[derive(Serialize)]
struct Played<'a> {
    #[serde(flatten)]
    view: &'a PlayedView,
    #[serde(flatten)]
    standing: Option<Standing>,
}

/// The player's position after a command. Omitted for a roll, whose result includes it.
#[derive(Serialize)]
struct Standing {
    balance: u64,
    on_table: u64,
    betting_left_ms: Option<u64>,
}

/// The API client for the data directory's node, and this command's output.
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
        self.change_as(operation, change, "").await
    }

    /// As [`change`](Self::change), and prints `done` before the outcome if it is final.
    pub(crate) async fn change_as(
        &self,
        operation: OperationRequest,
        change: Change,
        done: &str,
    ) -> anyhow::Result<()> {
        self.report(self.submit(operation, change).await?.map(|played| played.transaction), done)
    }

    /// Prints a transaction's outcome, after `done` if it is final. Fails if the transaction did.
    pub(crate) fn report(&self, reply: Reply<TransactionView>, done: &str) -> anyhow::Result<()> {
        let view = &reply.view;
        let done = if matches!(view.state, TransactionState::Final { .. }) { done } else { "" };
        self.output.answer(&reply, || format!("{done}{}", words::transaction(view)))?;
        failure(reply.view.state)
    }

    /// Submits a table action, then prints `done`, the outcome and the player's position.
    pub(crate) async fn play(
        &self,
        table: u32,
        operation: OperationRequest,
        change: Change,
        done: &str,
    ) -> anyhow::Result<()> {
        let submitted = self.submit(operation, change).await;
        if submitted.as_ref().is_err_and(|error| cause(error) == CauseCode::PAUSED.into()) {
            self.explain_pause(table).await;
        }
        let Reply { view, replayed } = submitted?;
        let is_final = matches!(view.transaction.state, TransactionState::Final { .. });
        let seat = match is_final && view.roll.is_none() {
            // The action succeeded even if this query fails.
            true => self.client.seat(table, None).await.ok(),
            false => None,
        };
        let standing = seat.as_ref().map(|seat| Standing {
            balance: seat.balance,
            on_table: seat.on_table,
            betting_left_ms: seat.betting_left_ms,
        });
        let shooter =
            view.roll.iter().flat_map(|it| it.shooter.iter().filter(|next| **next != it.player));
        let labels = Labels::fetch(&self.client, shooter.collect::<Vec<_>>()).await;
        let reply = Reply { view: Played { view: &view, standing }, replayed };
        self.output.answer(&reply, || match (&view.roll, &seat) {
            (Some(roll), _) => seat::after_roll(roll, &labels),
            (None, Some(seat)) => {
                let outcome = words::transaction(&view.transaction);
                format!("{done}{outcome}. {}", seat::standing(seat))
            }
            (None, None) => words::transaction(&view.transaction),
        })?;
        if seat.and_then(|seat| seat.hosting).is_some_and(|hosting| hosting.paused) {
            self.explain_pause(table).await;
        }
        failure(view.transaction.state)
    }

    /// Prints a note if a table is paused because its night has not started.
    pub(crate) async fn explain_pause(&self, table: u32) {
        if let Ok(view) = self.client.table(table).await
            && let Ok(game) = self.client.game(&view.owner).await
            && game.table == table
            && game.is_in_lobby()
        {
            aside(&format!("note: {LOBBY}"));
        }
    }

    /// Submits a transaction and, unless `change` says otherwise, waits for its outcome.
    pub(crate) async fn submit(
        &self,
        operation: OperationRequest,
        change: Change,
    ) -> anyhow::Result<Reply<PlayedView>> {
        let until = validity(&operation);
        let client = self.client.with_idempotency_key(change.idempotency_key);
        if change.no_wait {
            let sent = client.submit(operation, false).await.map_err(explain);
            return Ok(Reply::of(&client, sent)?.map(PlayedView::from));
        }
        let sent = Reply::of(&client, send(&client, operation, &print_doubt).await)?;
        match self.settled(&sent.view.id, &until).await {
            Ok(view) => Ok(Reply { view, replayed: sent.replayed }),
            // A repeated idempotency key can name a transaction that the node no longer tracks.
            Err(_) if matches!(sent.view.state, TransactionState::Final { .. }) => {
                Ok(sent.map(PlayedView::from))
            }
            Err(error) => Err(error),
        }
    }

    /// Waits until a transaction is final and, for a roll, settled. Reports stalls, and explains
    /// the consequences if the user presses Ctrl-C.
    async fn settled(&self, id: &str, until: &str) -> anyhow::Result<PlayedView> {
        let interrupted = tokio::signal::ctrl_c();
        tokio::select! {
            view = wait_until_final(&self.client, id, &print_doubt) => Ok(view?),
            never = self.report_stalls() => match never {},
            signal = interrupted => {
                signal.context("cannot wait for Ctrl-C")?;
                aside(&format!(
                    "\nThe transaction was sent but is not final yet. It remains valid {until}.\n\
                     To find out later: bitcraps transaction {id}\n\
                     To cancel it: bitcraps cancel"
                ));
                Err(Interrupted.into())
            }
        }
    }

    /// Prints why the network is not producing blocks, each time the reason changes.
    pub(crate) async fn report_stalls(&self) -> Infallible {
        let (mut reported, mut height, mut next) = (String::new(), None, Instant::now());
        loop {
            next += STALL_CHECK_INTERVAL;
            sleep_until(next).await;
            // The caller's wait for the transaction reports an unreachable node.
            let Ok(condition) = self.client.condition().await else { continue };
            let before = height.replace(condition.status.height);
            let sentence = absence::waiting_for_whom(&self.client, &condition).await;
            if before == height && !sentence.is_empty() && sentence != reported {
                aside(&sentence);
                reported = sentence;
            }
        }
    }

    /// Returns the roll given with `--round`, or the table's current roll.
    pub(crate) async fn round(&self, table: u32, round: Round) -> Result<u64, ClientError> {
        match round.round {
            Some(round) => Ok(round),
            None => Ok(self.client.table(table).await?.round),
        }
    }
}

/// Reads the node's conversion of block time to this machine's time.
pub(crate) fn timeline(client: &Client) -> Timeline {
    Timeline::load(&DataDir::new(client.data_dir()))
}

/// Describes how long a submitted transaction remains valid.
fn validity(operation: &OperationRequest) -> String {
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
        | OperationRequest::Remove { .. }
        | OperationRequest::Readmit { .. }
        | OperationRequest::Mute { .. }
        | OperationRequest::Unmute { .. }
        | OperationRequest::Pause { .. }
        | OperationRequest::Resume { .. }
        | OperationRequest::LastHand { .. }
        | OperationRequest::CancelLastHand { .. }
        | OperationRequest::StartNight { .. }
        | OperationRequest::Revoke {}
        | OperationRequest::Admit { .. }
        | OperationRequest::RequestRebuy { .. }
        | OperationRequest::WithdrawRebuy { .. }
        | OperationRequest::Grant { .. }
        | OperationRequest::Decline { .. }
        | OperationRequest::Forget { .. }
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
